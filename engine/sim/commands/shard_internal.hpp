// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// sweep --shard: a part given by hand, or taken from the job launcher's environment.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include <promtact/sim/shard.hpp>

namespace promtact::sim {

/// The part of a sweep that this process runs.
struct Placement {
    Shard shard{};
    std::optional<JobArray> array{}; // if it is a task of one
};

/// text: "I/N", "auto" or "auto/N". Slurm numbers the resubmitted tasks of an array as a new array,
/// so a task looks for the original one in the results that match `out`, the pattern of --out.
/// is_own: whether a result is of this sweep.
/// Errors: invalid_argument, naming the flag or the variable; exists, if `out` would replace the
/// result of another shard
Result<Placement> place_shard(
    const std::string& text, const std::string& out,
    const std::function<bool(const SweepReport&)>& is_own);

/// The cores that the launcher leaves to this process.
std::uint64_t shard_cores();

} // namespace promtact::sim
