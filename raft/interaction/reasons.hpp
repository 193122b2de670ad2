// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Why our nodes may differ from etcd's on purpose. A reason holds by a rule about states and
// commands, never for a file; what no rule covers is a difference that nobody has explained.
#pragma once

#include <set>
#include <string_view>
#include <vector>

#include <promtact/raft/ids.hpp>

#include "datadriven.hpp"
#include "node_state.hpp"

namespace promtact::raft::interaction {

/// One node after a stanza.
struct NodePair {
    NodeId id = no_node;
    const KnownState* known = nullptr;
    NodeState node{};
};

/// Follows a file from its beginning, since some differences stay until its end.
class Explainer {
  public:
    /// Takes a stanza in, whether anything differs after it or not.
    void see(const Stanza& stanza, const std::vector<NodePair>& pairs);
    /// The reason for the differences after the last stanza, as README.md names it. Empty when no
    /// rule covers all.
    [[nodiscard]] std::string_view explain(const std::vector<NodePair>& pairs) const;

  private:
    Index last_configuration_ = 0; // the highest index of such an entry, theirs or ours
    std::set<NodeId> leaders_{};   // of ours
    bool leader_removed_ = false;  // and ours has stepped down
    bool unchecked_ = false;       // changes are not checked in theirs
    bool answers_late_ = false;    // one of ours did
};

} // namespace promtact::raft::interaction
