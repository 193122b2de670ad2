// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reads an image from a directory: an OCI layout, or the unpacked output of `docker save`.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include <promtact/sandbox/root.hpp>

namespace promtact::sandbox {

struct ImageBlob {
    std::string file{};   // relative to the layout
    std::string digest{}; // "sha256:..."; empty where the format has none
};

struct Image {
    std::vector<std::string> names{};
    std::string id{}; // the hexadecimal digest of the configuration, which determines all files
    std::string configuration{}; // JSON
    std::vector<ImageBlob> layers{};
    std::vector<std::string> diff_ids{}; // one for each layer
};

/// A root with only what an image's configuration says. Errors: format
Result<Root> read_configuration(std::string_view json);

bool is_image_layout(const std::filesystem::path& directory);

/// The image for this machine's architecture. `tag` may be empty if there is only one.
/// Errors: format, saying what is damaged or which images there are
Result<Image> select_image(const std::filesystem::path& layout, const std::string& tag);

/// Checks each layer's digests. Errors: those of unpack_layer()
Result<void> unpack_image(
    const std::filesystem::path& layout, const Image& image,
    const std::filesystem::path& directory);

/// `name` stands for the archive in messages. Device files are left out.
/// Errors: format if it is damaged, or naming an entry that has no place; by errno
Result<void> unpack_archive(
    const std::filesystem::path& file, const std::string& name,
    const std::filesystem::path& directory);

/// The same for a layer of an image, whose whiteouts remove files of the earlier layers. `diff_id`
/// is "sha256:" and the digest that the uncompressed archive must have.
Result<void> unpack_layer(
    const std::filesystem::path& file, const std::string& name, const std::string& diff_id,
    const std::filesystem::path& directory);

} // namespace promtact::sandbox
