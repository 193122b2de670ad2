// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Shrinks a crash that the program does not survive, and says what the program did wrong.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include <promtact/crash_model/model.hpp>

namespace promtact::crash_model {

/// The first three were not durable at an acknowledgement.
enum class CauseKind : std::uint8_t {
    unsynced_data,
    unsynced_name,
    unsynced_attributes,
    ordering,
    torn_write,
    size_without_data,
    not_atomic,
    failed_sync,
    not_written,   // no operation of the recording holds what was acknowledged
    io_error,      // the culprit failed or came up short, and no crash is needed
    trusted_cache, // a restart built on what a failed sync had dropped
};
/// The enumerator's name.
std::string_view to_string(CauseKind kind) noexcept;

/// A failing crash from which no loss can be taken, and which passes one event earlier.
struct Cause {
    CauseKind kind = CauseKind::not_written;
    Crash crash{};
    Index culprit = never; // the operation to blame; it may come after the crash
    Index witness = never; // the acknowledgement or operation that should have waited for it
    Index passes_at = 0;   // a point at which the program survives a crash that loses nothing
    bool at_exit = false;  // the program acknowledges by exiting with 0
    /// The truncation with which the program rewrites the culprit's file, if it does not survive
    /// that even with nothing lost. No sync can then make the file safe.
    Index emptied = never;
};

/// Whether the program fails on the disk of a crash, given the lines acknowledged before `lines`.
using Probe = std::function<bool(const Crash& crash, Index lines)>;

/// Tries no point below `floor`. Requires: fails(crash, crash.point)
Cause shrink(const Model& model, const Crash& crash, Index floor, const Probe& fails);

/// Blames the recording's injected error instead, if that led to the shrunk cause of `found`.
Cause blame_error(const Model& model, const Crash& found, Cause cause);

/// The closest crash that ext4, XFS or btrfs can leave, which is closed. docs/powercut/model.md
/// states the rules.
Crash on_linux(const Model& model, const Crash& crash);

/// "short", "ENOSPC" or "EIO"; empty for a call that succeeded.
std::string_view error_name(const Op& op);
/// The system call's name, such as "mkdir".
std::string_view call_name(const Model& model, Index index);
/// Such as `rename("tmp", "db")`. Control characters are escaped.
std::string call_text(const Model& model, Index index);
/// What became of a lost operation, such as "lost" or "bytes 512 to 1024 lost".
std::string loss_text(const Model& model, const Loss& loss);
/// What makes the operation durable, such as "sync the directory snap/".
std::string sync_text(const Model& model, Index index);
/// What went wrong, as one clause.
std::string explanation(const Model& model, const Cause& cause);
/// How to repair it, as one clause.
std::string remedy(const Model& model, const Cause& cause);

/// Whether the culprit follows the crash. It may be a write that came too late, or one that happens
/// to replace data that the program had written wrongly.
bool is_late(const Model& model, const Cause& cause);
/// Whether an error on one file stopped the program after its witness had begun to change another.
bool strands_another_file(const Model& model, const Cause& cause);

} // namespace promtact::crash_model
