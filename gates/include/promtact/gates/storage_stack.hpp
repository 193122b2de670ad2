// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The filesystem and device below a directory, and what is known to stop them from being durable.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include <promtact/base/host/block_device.hpp>

namespace promtact::gates {

struct StorageStack {
    Mount mount{}; // filesystem "unknown" if it cannot be seen
    /// For an overlay, that of its upper layer. Nothing for NFS, ZFS, FUSE and the like.
    std::optional<BlockDeviceFacts> device{};
    /// Why fsync cannot make data durable here; empty if the configuration shows no reason.
    std::string not_durable{};
    /// Why a flush that reaches `device` is lost below it, in a RAM disk or in the file of a loop
    /// device; empty if nothing that is visible says so.
    std::string lost_below{};
};

/// Reads the mount table and sysfs; writes nothing.
StorageStack inspect_storage(const std::filesystem::path& directory, const SystemRoots& roots = {});

} // namespace promtact::gates
