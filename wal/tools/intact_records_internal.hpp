// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Finds the records of a damaged frame whose own checksums are still valid.
#pragma once

#include <span>
#include <vector>

#include <promtact/wal/frame.hpp>

namespace promtact::wal {

/// `blocks` starts at a frame whose first LSN is `first`; its header is not read. `end` is the LSN
/// after the last record in `blocks`. Checksums cover the LSN, so a wrong guess only finds less.
/// Returns views into `blocks`, in LSN order.
std::vector<RecordView>
intact_records(std::span<const std::byte> blocks, Layout layout, Lsn first, Lsn end);

} // namespace promtact::wal
