// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Changes of a case that leave everything else in it with the name it has.
#pragma once

#include <functional>
#include <vector>

#include <promtact/sim/case.hpp>
#include <promtact/sim/session.hpp>

namespace promtact::sim {

/// A restart is a short crash.
inline bool is_crash_kind(FaultKind kind) {
    return kind == FaultKind::crash || kind == FaultKind::restart;
}

/// With an id for every fault, as a file has them.
Case numbered(Case run);

/// Leaves out the faults for which keep() is false; it may change the others.
void keep_faults(Case& run, const std::function<bool(Fault&)>& keep);

/// Ends the run at `last`, without the faults and operations that would begin later, and without
/// the later fates if they are named by time.
Case truncated(Case run, Step last);

/// Adds a fault behind the others.
void add_fault(Case& run, Fault fault);

/// One node leaves, with whatever faults, operations and fates name it. Those above it move down by
/// one, since ids have no gap.
Case without_node(const Case& all, NodeId node);

/// When the message was sent. Requires: fates are named by time
std::uint64_t step_of(const engine::FateKey& key);
/// The same run, with its fates named by time, so that cuts can explain them.
Case with_fates_by_time(const Protocol& protocol, const Case& run);
/// The same run, with its fates named by the index on their link. Where one is left out, the others
/// keep their names even when what happens shifts in time.
Case with_fates_by_index(const Protocol& protocol, const Case& run);

/// Cuts of a link or of a node, each of which can take the place of two or more messages that were
/// lost one by one; those that explain most come first. None when fates are named by their index,
/// which says nothing about time.
std::vector<Fault> cuts_for_losses(const Case& run);
/// With the cut instead of what it explains.
Case with_cut(const Case& run, const Fault& cut);

} // namespace promtact::sim
