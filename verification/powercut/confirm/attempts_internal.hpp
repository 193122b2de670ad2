// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The ways in which a real file system may come to a crash state.
#pragma once

#include <vector>

#include <promtact/powercut/plan.hpp>
#include <promtact/crash_model/model.hpp>

namespace promtact::durability {

struct Attempt {
    enum class WriteBack : std::uint8_t { nothing, what_is_kept, other_files, everything };
    /// How the file system is made to return the recording's error. With `flush`, the data of a
    /// failed sync has already been written back.
    enum class Provoke : std::uint8_t { nothing, call, flush };
    WriteBack write_back = WriteBack::nothing;
    bool commit = false;
    powercut::Keep keep = powercut::Keep::everything;
    std::uint64_t seed = 0;
    posix::Index delayed = posix::never;   // the disk delays the writes that this operation starts
    posix::Index in_flight = posix::never; // the commit overtakes the write-back of this write
    Provoke provoke = Provoke::nothing;
    posix::Index point = 0; // of the cut
};

/// Each choice of write-back and commit, and then `tears` cuts within the disk's cache.
std::vector<Attempt> write_backs(const Plan& plan, std::uint64_t tears);
/// Every attempt that may bring this crash about, the plainest first.
std::vector<Attempt> confirmation_plan(
    const Plan& plan, const posix::Model& model, const posix::Crash& crash,
    powercut::FileSystem kind);

} // namespace promtact::durability
