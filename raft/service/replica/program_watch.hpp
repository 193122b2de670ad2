// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Decides whether a member may trust the state that its application has rebuilt from the log.
// Another build may give an old command another effect, which need not show in any reply.
#pragma once

#include <cstdint>

#include <promtact/raft/recovered.hpp>

#include "disk/data_directory.hpp"
#include "disk/program_file.hpp"

namespace promtact::service {

/// Used by the replica's thread. Lifetime: the directory outlives it.
class ProgramWatch {
  public:
    ProgramWatch(
        const DataDirectory& directory, const MachineType& type, const raft::Recovered& recovered);

    /// False while the state comes from commands that another build had executed before.
    [[nodiscard]] bool trusted() const noexcept { return trusted_; }
    [[nodiscard]] const ProgramRecord& record() const noexcept { return record_; }

    /// A peer has vouched for the state or replaced it, or the operator has accepted it.
    void trust();
    void on_ready(raft::Index applied);
    /// `wrote_snapshot`: during this run. Requires: the newest snapshot holds the state
    void on_clean_stop(bool wrote_snapshot);
    /// Writes the record if it has changed. An untrusted member keeps the earlier build's.
    void save();

  private:
    const DataDirectory& directory_;
    ProgramRecord record_{};
    ProgramRecord stored_{};
    bool replays_ = false; // commands that some build had executed before this start
    bool trusted_ = true;
    bool warned_ = false;
};

} // namespace promtact::service
