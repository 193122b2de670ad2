// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The ways in which a real file system may come to a crash state.
#pragma once

#include <vector>

#include <promtact/crash_model/model.hpp>
#include <promtact/powercut/plan.hpp>

namespace promtact::powercut {

struct Attempt {
    enum class WriteBack : std::uint8_t { nothing, what_is_kept, other_files, everything };
    /// How the file system is made to return the recording's error. With `flush`, the data of a
    /// failed sync has already been written back.
    enum class Provoke : std::uint8_t { nothing, call, flush };
    WriteBack write_back = WriteBack::nothing;
    bool commit = false;
    block::Keep keep = block::Keep::everything;
    std::uint64_t seed = 0;
    crash_model::Index delayed =
        crash_model::never; // the disk delays the writes that this operation starts
    crash_model::Index in_flight =
        crash_model::never; // the commit overtakes the write-back of this write
    Provoke provoke = Provoke::nothing;
    crash_model::Index point = 0; // of the cut
};

/// Each choice of write-back and commit, and then `tears` cuts within the disk's cache.
std::vector<Attempt> write_backs(const Plan& plan, std::uint64_t tears);
/// Every attempt that may bring this crash about, the plainest first.
std::vector<Attempt> confirmation_plan(
    const Plan& plan, const crash_model::Model& model, const crash_model::Crash& crash,
    block::FileSystem kind);

} // namespace promtact::powercut
