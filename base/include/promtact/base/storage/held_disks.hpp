// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A new mount namespace has a copy of every mount. Where mounts do not propagate, the host's umount
// then succeeds while the copy keeps the file system alive, with its data unwritten.
#pragma once

#include <vector>

#include <promtact/base/unique_fd.hpp>

namespace promtact {

/// While the result lives, umount fails with EBUSY for one mount of each writable disk that the
/// calling thread can reach, and fuser names this process. Call it before copying the namespace.
[[nodiscard]] std::vector<UniqueFd> hold_mounted_disks();

} // namespace promtact
