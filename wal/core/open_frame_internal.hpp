// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the threaded log knows of a core's open frame, beyond the public interface.
#pragma once

#include <promtact/wal/log_core.hpp>

#include "format/record_slot_internal.hpp"

namespace promtact::wal {

/// Used by whoever may use the core.
class OpenFrame {
  public:
    explicit OpenFrame(LogCore& core) noexcept : core_(core) {}

    /// Whether append() would succeed, and do nothing but fill a slot of the open frame.
    [[nodiscard]] bool takes(std::size_t payload_bytes) const noexcept {
        return core_.open_buffer_ && core_.state_ == LogCore::State::ready && !core_.disk_full_ &&
               core_.next_lsn_ <= lsn_last && RecordSlot::fits(core_.builder_, payload_bytes);
    }

    /// Appends a record without its bytes. Fill the slot before the core's next append(),
    /// truncate_suffix() or pump(), which may move or finish the frame. Requires: takes()
    RecordSlot reserve(std::size_t payload_bytes) noexcept {
        const RecordSlot slot(core_.builder_, payload_bytes);
        PROMTACT_ASSERT(slot.lsn() == core_.next_lsn_);
        ++core_.next_lsn_;
        return slot;
    }

  private:
    LogCore& core_;
};

} // namespace promtact::wal
