// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Recognises a disk whose device name has changed, and tells it from another of its model.
#pragma once

#include <string>
#include <string_view>

#include <promtact/base/host/mount_table.hpp>
#include <promtact/gates/host_facts.hpp>

namespace promtact::gates {

/// The parameter in which a result names its disk.
inline constexpr std::string_view disk_fingerprint_parameter = "disk_fingerprint";

/// 8 hexadecimal digits of a hash over the disk's WWID, UUID or serial number, its model and its
/// size. Empty if the disk, which must be one of this host, has no such identifier.
std::string disk_fingerprint(const StorageFacts& disk, const SystemRoots& roots = {});

} // namespace promtact::gates
