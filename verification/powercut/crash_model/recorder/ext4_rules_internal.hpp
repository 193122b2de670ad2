// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Answers that POSIX leaves to the file system, as ext4 gives them.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include <sys/stat.h>

#include <promtact/crash_model/tree.hpp>

namespace promtact::crash_model {

/// A time as a Node has it.
std::int64_t clamped_ns(timespec time);
/// What stat() shows.
struct stat file_status(const Tree& tree, Inode inode);
/// The first offset from `offset` on that lies in a block with data, or else the size.
std::uint64_t next_data(const Content& content, std::uint64_t offset);
/// The same for a block without data.
std::uint64_t next_hole(const Content& content, std::uint64_t offset);

/// Whether the name of an extended attribute is that of an ACL.
bool is_acl(std::string_view name);
/// Whether it is that, or has a namespace that stores values.
bool is_attribute_name(std::string_view name);
/// The permission bits of an access ACL that says no more than those, as `cp -p` sets it.
std::optional<std::uint32_t> mode_of_acl(std::string_view name, std::string_view value);

} // namespace promtact::crash_model
