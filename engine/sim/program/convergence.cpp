// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <fmt/format.h>

#include "convergence_internal.hpp"
#include "node/host_internal.hpp"

namespace promtact::sim::program {
namespace {

constexpr std::string_view convergence_property = "replicas converge";
constexpr std::uint64_t final_read_retry_steps = 20;

} // namespace

Convergence::Convergence(const detail::ClusterAccess& cluster, QuietTime& quiet)
    : cluster_(cluster), quiet_(quiet), updates_(cluster.world->calls->name() == register_workload),
      steps_needed_(quiet.within()) {}

void Convergence::sent(NodeId node, const Request& request) {
    const Call* call = cluster_.world->calls->find(request.id);
    PROMTACT_ASSERT(call != nullptr);
    const Step now = cluster_.world->now();
    unanswered_[request.id] = {call, node, now};
    for (const KeyUpdate& one : updates_of(call->invocation.input)) {
        updates_.sent(
            {one.key, one.element},
            {node.value(), now.value(), call->invocation.text, one.deletes});
    }
}

void Convergence::answered(const engine::ClientAnswer& answer) {
    const auto entry = unanswered_.extract(answer.id);
    if (!entry) return;
    const Receipt& request = entry.mapped();
    detail::NodeWorld& world = *cluster_.world;
    const Step now = world.now();
    const bool is_final = answer.client == detail::supervisor_client;
    if (is_final) world.calls->complete(answer, now);
    for (const KeyUpdate& one : updates_of(request.call->invocation.input)) {
        if (answer.done) {
            updates_.acknowledged(
                {one.key, one.element}, now.value(), fmt::format("step {}", now.value()));
        } else if (!answer.unknown) {
            updates_.rejected({one.key, one.element});
        }
    }
    if (!answer.done) return;
    servers_.insert(request.node);
    const std::any& output = world.calls->output_of(answer);
    std::vector<KeyView> views = views_of(request.call->invocation.input, output);
    for (const KeyView& view : views) {
        if (!view.elements.empty())
            updates_.returned({view.key, view.elements[0]}, request.node.value(), now.value());
    }
    if (request.call->invocation.changes) quiet_.disturb(now);
    if (!is_final || !round_ || request.step < round_->began) return;
    world.last_read = request.step;
    ++world.successes; // the clients may have stopped before the faults did
    Replica& replica = round_->replicas.at(request.node);
    replica.answered = now;
    for (KeyView& view : views)
        replica.values.emplace(view.key, std::move(view.elements));
}

void Convergence::send_reads(Step now) {
    detail::CallLog& calls = *cluster_.world->calls;
    for (const auto& [node, replica] : round_->replicas) {
        const std::uint64_t waited = now - replica.answered;
        const bool due = waited == 0 ? now == round_->began : waited % final_read_retry_steps == 0;
        if (!due || !cluster_.runs(node)) continue;
        for (const std::int64_t key : round_->keys) {
            if (replica.values.contains(key)) continue;
            cluster_.submit(
                node, calls.invoke_last(detail::supervisor_client, read_of(calls.name(), key)));
        }
    }
}

std::string Convergence::when() const {
    return fmt::format(
        "{} quiet steps after step {}", round_->began - *quiet_since_, quiet_since_->value());
}

std::optional<Breach> Convergence::divergence() const {
    using consistency::Reading;
    std::map<std::int64_t, Reading> first; // by key
    for (const auto& [node, replica] : round_->replicas) {
        for (const auto& [key, elements] : replica.values) {
            const Reading& other =
                first.try_emplace(key, Reading{node.value(), elements}).first->second;
            if (std::ranges::equal(other.elements, elements)) continue;
            const std::string text = fmt::format(
                "{}, {}{}", when(), key == 0 ? "" : fmt::format("in k{} ", key),
                difference_of(other, {node.value(), elements}));
            return Breach{
                .property = std::string(convergence_property), .broken = {text, "differ"}};
        }
    }
    return std::nullopt;
}

std::optional<Breach> Convergence::lost_update() const {
    for (const auto& [key, elements] : round_->replicas.begin()->second.values) {
        if (const std::optional<std::string> lost = updates_.lost(key, elements)) {
            return Breach{
                engine::Verdict::fail,
                std::string(convergence_property),
                {fmt::format("an update is lost: {}, {}", when(), *lost), "lost"}};
        }
    }
    return std::nullopt;
}

/// A node that has never served a request may not be meant to, which leaves the run vacuous.
std::optional<Breach> Convergence::silence(Step now) const {
    for (const auto& [node, replica] : round_->replicas) {
        if (replica.values.size() == round_->keys.size() || !servers_.contains(node) ||
            now - replica.answered < std::max(quiet_.within(), Clients::patience))
            continue;
        const std::string text = fmt::format(
            "node {} has served none of the final reads since step {}", node.value(),
            replica.answered.value());
        return Breach{.property = std::string(convergence_property), .broken = {text, "silent"}};
    }
    return std::nullopt;
}

std::optional<NodeId> Convergence::unread_member() const {
    for (const auto& [node, replica] : round_->replicas)
        if (replica.values.size() < round_->keys.size()) return node;
    return std::nullopt;
}

std::optional<Breach> Convergence::end_step(const std::set<NodeId>& members) {
    if (std::exchange(quiet_since_, quiet_.since()) != quiet_.since()) {
        round_.reset();
        decided_.reset();
    }
    if (!quiet_since_ || quiet_.has_endless_clients() || updates_.count() == 0) return std::nullopt;
    const Step now = cluster_.world->now();
    if (!round_) {
        // Rounds repeat, because replicas can part again, as when they drop their tombstones.
        if (now < decided_.value_or(*quiet_since_) + quiet_.within()) return std::nullopt;
        round_ = Round{now, updates_.keys()};
        for (const NodeId node : members)
            round_->replicas[node].answered = now;
    }
    send_reads(now);
    if (quiet_since_ != quiet_.since()) return std::nullopt;
    std::optional<Breach> breach = divergence();
    if (!breach) breach = unread_member() ? silence(now) : lost_update();
    if (!breach && unread_member()) return std::nullopt;
    if (breach) steps_needed_ = now - *quiet_since_;
    ++evaluations_;
    decided_ = now;
    round_.reset();
    return breach;
}

PropertyCount Convergence::count() const {
    PropertyCount count = quiet_.count(
        std::string(convergence_property), quiet_.since(), steps_needed_, decided_.has_value());
    count.evaluations = evaluations_;
    if (decided_ || !count.from) return count;
    if (quiet_.has_endless_clients()) {
        count.unchecked = R"(the clients never stop; give the workload an "end")";
    } else if (updates_.count() == 0) {
        count.unchecked = "no update was acknowledged";
    } else if (const std::optional<NodeId> node = round_ ? unread_member() : std::nullopt) {
        count.unchecked = fmt::format(
            "the run ended before node {} served the final reads of step {}", node->value(),
            round_->began.value());
    }
    return count;
}

} // namespace promtact::sim::program
