// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Writes a file of an overlay to the host, and destroys nothing that the host has.
#pragma once

#include <ctime>
#include <functional>

#include <promtact/sandbox/layer.hpp>

namespace promtact::sandbox {

/// Extended attributes by name, with ACLs but without security labels.
using Attributes = std::map<std::string, std::string>;

/// Follows no final symbolic link, and leaves out what it may not read.
Attributes attributes_of(const std::filesystem::path& path);
/// Sets those that it can, and removes any other ACL. False if the access ACL was refused.
bool set_attributes(const std::filesystem::path& path, const Attributes& attributes);
/// Whether the file, or anything below the directory, was changed after `time`.
bool changed_since(const std::filesystem::path& path, const timespec& time);

/// A file for the host.
struct Delivery {
    LayerFile file{};
    Attributes attributes{};
    bool appends = false; // the content goes after that of the host's file
};

/// What deliver() did. Each path is empty if there is no such file.
struct Delivered {
    std::string written{};
    std::string previous{}; // has what was replaced
};

/// What it replaces is kept as PATH.~N~, with the first N that is free and not `reserved`. The new
/// file gets that name instead if the host's has hard links, or was changed after `began`.
/// Follows no symbolic link. Errors: refused for a directory in that case; by errno
Result<Delivered> deliver(
    const std::filesystem::path& path, const Delivery& delivery, const timespec& began,
    const std::function<bool(const std::string&)>& reserved);

} // namespace promtact::sandbox
