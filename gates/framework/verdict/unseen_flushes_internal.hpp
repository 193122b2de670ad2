// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Where the kernel counts no flushes, as on ZFS, a plug-pull test of the same filesystem shows what
// the counters would have.
#pragma once

#include <filesystem>

#include <promtact/gates/record.hpp>

namespace promtact::gates {

/// Marks a result of durable writes that lacks only the evidence of its flushes.
inline constexpr const char* unseen_flushes_parameter = "flushes_unseen";
/// Marks a result of durable writes, or of a plug-pull test, that were made with a HiddenCache.
inline constexpr const char* withheld_flushes_parameter = "flushes_withheld";

/// FUSE and some network filesystems have no id, so all their mounts have one fingerprint. For
/// those, this records a digest of the mount's type, source and place.
void add_anonymous_mount(GateReport& report, const std::filesystem::path& directory);

/// Turns such a result into a pass if `cut` is a passed plug-pull test of its filesystem.
void answer_unseen_flushes(GateRecord& writes, const GateRecord& cut);

} // namespace promtact::gates
