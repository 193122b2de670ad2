// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What programs have changed among the host's files, as a value.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <promtact/base/os/path_prefix.hpp>
#include <promtact/base/result.hpp>

namespace promtact::sandbox {

/// A file of any type, or its removal.
struct LayerFile {
    std::uint32_t mode = 0; // with the type; 0 if the host's file was removed
    std::uint32_t user = 0;
    std::uint32_t group = 0;
    std::int64_t modified_ns = 0; // of a regular file
    bool replaces = false;        // a directory that has none of the entries of the host's
    /// Or a link's target. Shared, because most layers have most files in common.
    std::shared_ptr<const std::string> content{};

    [[nodiscard]] std::string_view bytes() const {
        return content ? std::string_view(*content) : "";
    }
    [[nodiscard]] bool operator==(const LayerFile& other) const;
};

/// By absolute path, without symbolic links.
using Layer = std::map<std::string, LayerFile>;

using promtact::is_within;

/// Makes `path` below the directory `root` equal to `file`. Removes what is in the way, and follows
/// no symbolic link. Errors: by errno
Result<void> put_file(int root, const std::filesystem::path& path, const LayerFile& file);

/// The format `promtact-layer/1`. Paths below `home` are stored relative to it.
std::string encode_layer(const Layer& layer, const std::filesystem::path& home);
/// Errors: format, with the offset of the damage
Result<Layer> decode_layer(std::string_view bytes, const std::filesystem::path& home);

/// The versions of a layer. Of each it stores only the changed blocks. Threads may share at().
class LayerHistory {
  public:
    /// `layer` holds from `point` on. Requires: points do not decrease
    void add(std::uint64_t point, const Layer& layer);
    [[nodiscard]] Layer at(std::uint64_t point) const;
    [[nodiscard]] const Layer& last() const noexcept { return last_; }
    [[nodiscard]] bool empty() const noexcept { return versions_.empty(); }
    [[nodiscard]] std::uint64_t bytes() const noexcept { return bytes_; }

  private:
    struct Version {
        std::uint64_t point = 0;
        std::optional<LayerFile> file{}; // without content if it is patched
        std::optional<std::size_t> patched_size{};
        std::vector<std::pair<std::size_t, std::string>> patches{};
    };

    std::map<std::string, std::vector<Version>> versions_{};
    Layer last_{};
    std::uint64_t point_ = 0;
    std::uint64_t bytes_ = 0;
};

} // namespace promtact::sandbox
