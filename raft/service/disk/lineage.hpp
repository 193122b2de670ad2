// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What tells two histories apart after their logs are compacted. A history can only fork at an
// election, so it is enough to keep how the latest terms began.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include <promtact/raft/entries.hpp>
#include <promtact/wire/peer.hpp>

namespace promtact::service {

/// Oldest first. Terms that an earlier release has compacted are missing.
using Lineage = std::vector<wire::TermStart>;

/// For each committed entry, in order.
void extend_lineage(Lineage& lineage, const raft::Entry& entry);

/// What is known of one member's committed entries.
struct History {
    const Lineage& terms;
    raft::LogPosition end{};
};

/// Whether no log can contain both.
[[nodiscard]] bool contradict(const History& ours, const History& theirs);

/// The form in a snapshot.
[[nodiscard]] std::string encode_lineage(const Lineage& lineage);
/// Errors: corrupt
Result<Lineage> decode_lineage(std::string_view bytes);

} // namespace promtact::service
