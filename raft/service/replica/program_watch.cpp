// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "replica/program_watch.hpp"

#include <algorithm>
#include <utility>

#include <promtact/base/bytes.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/os/log.hpp>
#include <promtact/base/trace_hash.hpp>

namespace promtact::service {
namespace {

bool holds_commands(const raft::Recovered& recovered) {
    for (const raft::Entries& run : recovered.entries) {
        for (const raft::Entry& entry : run)
            if (entry.kind == raft::EntryKind::command) return true;
    }
    return recovered.snapshot.index > 0;
}

} // namespace

ProgramWatch::ProgramWatch(
    const DataDirectory& directory, const MachineType& type, const raft::Recovered& recovered)
    : directory_(directory) {
    Host& host = directory.host();
    record_.build =
        (type.build.empty() ? host.executable_hash() : digest128(bytes_of(type.build)).low) | 1U;
    const std::optional<ProgramRecord> earlier = read_program_record(host, directory.path());
    if (!earlier) return;
    stored_ = *earlier;
    replays_ = !earlier->stopped && holds_commands(recovered);
    if (earlier->build == record_.build) {
        record_.since = earlier->since;
        return;
    }
    trusted_ = !replays_;
    log_event(
        trusted_ ? LogLevel::info : LogLevel::warn,
        trusted_ ? "the program has changed"
                 : "the program has changed without a clean stop; a peer must check its state");
}

void ProgramWatch::trust() {
    trusted_ = true;
    save();
}

void ProgramWatch::on_ready(raft::Index applied) {
    if (record_.since != 0 || !trusted_) return;
    record_.since = applied;
    save();
}

/// The snapshot of a restored member may hold commands that are executed at each start.
void ProgramWatch::on_clean_stop(bool wrote_snapshot) {
    record_.stopped = wrote_snapshot || !replays_;
    save();
}

void ProgramWatch::save() {
    if (!trusted_ || record_ == stored_) return;
    const Result<void> written =
        write_program_record(directory_.host(), directory_.path(), record_);
    if (written) stored_ = record_;
    if (std::exchange(warned_, !written) || written) return;
    log_event(
        LogLevel::warn, "cannot record the program's build",
        {{"reason", describe(written.error())}});
}

} // namespace promtact::service
