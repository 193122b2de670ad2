// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A tree of directories on a node's flat disk, as the runtimes keep it. The file data/log has the
// name "data%2Flog", the directory data is an empty file "data%2F", and the top directory is ".".
#pragma once

#include <set>
#include <string_view>

#include <promtact/base/storage/disk_model.hpp>

namespace promtact::sim::detail {

[[nodiscard]] bool names_directory(std::string_view name);

/// The pending changes that a sync of the directory covers: those of its own names, and the earlier
/// ones that they depend on. A rename belongs to its target.
[[nodiscard]] std::set<disk::Ticket>
changes_of_directory(const disk::DiskModel& model, std::string_view directory);

/// `left` is what a power cut leaves of the model. Removes the names below each directory that it
/// has lost. A file that had been moved there without a sync stays where it was.
void drop_orphans(const disk::DiskModel& model, disk::Image& left);

} // namespace promtact::sim::detail
