// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "replica/founding.hpp"

#include <algorithm>
#include <chrono>

#include <promtact/base/os/log.hpp>
#include <promtact/base/text.hpp>

namespace promtact::service {
namespace {

// In election timeouts. A founder is awaited without limit, but a joining node may not be installed
// yet. A refused connection suggests that; silence may as well be a partition or a paused process.
constexpr std::uint64_t wait_for_absent = 4;
constexpr std::uint64_t wait_for_silent = 60;

} // namespace

Result<void>
Founding::begin(const wire::ClusterFile& cluster, const Identity& identity, bool empty) {
    const wire::NodeConfig& self = *cluster.find(identity.member);
    if (self.join) return {};
    if (empty && cluster.founded) return founding_is_over(self);
    for (const wire::NodeConfig& node : cluster.nodes) {
        if (node.peer != self.peer && (empty || !identity.instances.contains(node.id)))
            unanswered_[node.id] = node.peer;
    }
    if (!empty) return {};
    reason_ = "asking the other nodes before founding the cluster";
    // A sole founder wins its election at once. Members that its file does not list dial it every
    // second tick, and need time to get through.
    if (std::ranges::count(cluster.nodes, false, &wire::NodeConfig::join) == 1) {
        const auto ticks = std::chrono::milliseconds(400) / cluster.tick;
        ticks_min_ = std::min<std::uint64_t>(4, static_cast<std::uint64_t>(ticks));
    }
    return {};
}

void Founding::tick(const wire::ClusterFile& cluster, const Network& network, bool empty) {
    if (!waiting()) return;
    const std::uint64_t waited = ticks_++;
    if (empty && waited < ticks_min_) return;
    if (!empty || unanswered_.empty()) return reason_.clear();
    const bool silent = std::ranges::any_of(
        unanswered_, [&network](const auto& node) { return network.silent(node.first); });
    const bool founder = std::ranges::any_of(
        unanswered_, [&cluster](const auto& node) { return !cluster.find(node.first)->join; });
    if (!founder && waited >= (silent ? wait_for_silent : wait_for_absent) * cluster.election_ticks)
        return go_on();
    reason_ = "waiting for node " + unanswered_ids() + " before founding the cluster";
    if (founder) {
        reason_ += "; if this member had data, stop it and mount its volume. If the cluster is "
                   "new, `ctl accept-loss` founds it without waiting";
    }
    if (waited == cluster.election_ticks) log_event(LogLevel::info, reason_);
}

void Founding::go_on() {
    log_event(
        LogLevel::warn, "founding the cluster without an answer from every node",
        {{"missing", unanswered_ids()}});
    reason_.clear();
}

std::string Founding::unanswered_ids() const {
    return strings::joined(unanswered_, ", ", [](const auto& node) { return node.first; });
}

} // namespace promtact::service
