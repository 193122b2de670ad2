// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/choice.hpp>
#include <promtact/sim/program_wire.hpp>
#include <promtact/sim/protocol.hpp>

#include "kills_internal.hpp"

namespace promtact::sim::program {
namespace {

constexpr Purpose kill_purpose = user_purpose(11);

/// Only a power cut can tear a write.
bool needs_power_cut(const Fault& fault) {
    const auto* disk = std::get_if<DiskParams>(&fault.params);
    return fault.cuts_power || (disk != nullptr && disk->fault == DiskFault::torn);
}

} // namespace

Kills::Kills(const Case& run)
    : seed_(run.scenario.seed), percent_(setting_of(run.scenario, std::string(kill_setting), 50)),
      keeps_files_(run.revision != Revision::first) {
    for (const Fault& fault : run.scenario.faults)
        expect(fault);
}

void Kills::expect(const Fault& fault) {
    if (keeps_files_ && needs_power_cut(fault)) power_faults_.push_back(fault);
}

EventSink* Kills::intercept(EventSink* sink) {
    next_ = sink;
    return this;
}

void Kills::tell_nodes() {
    const auto tell = [this](std::string_view event, std::set<std::pair<NodeId, NodeId>>& pairs) {
        for (const auto& [node, peer] : std::exchange(pairs, {}))
            if (running_.contains(node)) running_[node](event, peer);
    };
    tell("killed", deaths_);
    tell("refused", refusals_);
}

bool Kills::note_crash(NodeId node, Step now) {
    running_.erase(node);
    const auto is_for_it = [node](const auto& pair) { return pair.first == node; };
    std::erase_if(deaths_, is_for_it);
    std::erase_if(refusals_, is_for_it);
    const ChoiceStream draws(seed_, kill_purpose, node.value());
    if (draws.between({crashes_[node]++}, 0, 99) >= percent_) return false;
    for (const Fault& fault : power_faults_)
        if (fault.active(now) && std::ranges::count(fault.a, node) > 0) return false;
    if (keeps_files_ && disks_.contains(node)) disks_[node]->keep_power();
    killed_.insert(node);
    for (const auto& other : running_)
        deaths_.emplace(other.first, node);
    return true;
}

void Kills::on_event(const engine::Event& event, std::string_view words) {
    if (event.kind == engine::EventKind::crash) {
        const bool is_kill = note_crash(event.from, event.time);
        if (keeps_files_) words = is_kill ? "kill" : "power cut";
    }
    if (event.kind == engine::EventKind::restart) {
        killed_.erase(event.from);
        // The news would come too late, and hit connections to the new incarnation.
        std::erase_if(refusals_, [&event](const auto& pair) { return pair.second == event.from; });
    }
    if (event.kind == engine::EventKind::purge && killed_.contains(event.to) &&
        running_.contains(event.from))
        refusals_.emplace(event.from, event.to);
    if (next_ != nullptr) next_->on_event(event, words);
}

bool Kills::wants_words() const {
    return next_ != nullptr && next_->wants_words();
}

void Kills::on_send(Step step, std::uint64_t number) {
    if (next_ != nullptr) next_->on_send(step, number);
}

void Kills::on_step(Step step) {
    if (next_ != nullptr) next_->on_step(step);
}

void Kills::on_client_request(const engine::ClientOperation& request) {
    if (next_ != nullptr) next_->on_client_request(request);
}

void Kills::on_client_answer(const engine::ClientAnswer& answer) {
    if (next_ != nullptr) next_->on_client_answer(answer);
}

} // namespace promtact::sim::program
