// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "replica/witness.hpp"

#include <algorithm>

#include <promtact/base/assert.hpp>

namespace promtact::service {
namespace {

constexpr std::size_t earlier_starts_max = 32;
constexpr std::size_t witnessed_peers_max = wire::sightings_max - earlier_starts_max - 1;

} // namespace

void Witness::note_reached(const wire::Report& report) {
    for (const wire::Sighting& seen : report.sightings) {
        if (reached_.size() < wire::instances_max || reached_.contains(seen.member))
            reached_[seen.member] = std::max(reached_[seen.member], seen.committed);
    }
}

void Witness::restore(const wire::Report& stored) {
    note_reached(stored);
    for (const wire::Sighting& seen : stored.sightings) {
        if (seen.member != own_.member) {
            if (peers_.size() < witnessed_peers_max) peers_[seen.member] = seen;
            continue;
        }
        if (seen.start < own_.start && earlier_starts_.size() < earlier_starts_max)
            earlier_starts_.push_back(seen);
        // The log stores the commit index only with the next batch.
        if (core_.log().matches(seen.committed.index, seen.committed.term))
            own_.committed = std::max(own_.committed, seen.committed);
    }
    advance(0);
}

void Witness::advance(raft::Term durable_term) {
    const raft::Index index = std::min(core_.commit(), core_.log().stable());
    if (const auto term = core_.log().term(index))
        own_.committed = std::max(own_.committed, {*term, index});
    own_.term = std::max({own_.term, durable_term, own_.committed.term});
    PROMTACT_ASSERT(own_.term <= core_.term());
}

void Witness::hear(raft::NodeId peer, const wire::Report& report) {
    const auto now = std::ranges::find(report.sightings, peer, &wire::Sighting::member);
    if (now == report.sightings.end()) return;
    note_reached(report);
    if (peers_.size() == witnessed_peers_max) {
        std::erase_if(
            peers_, [this](const auto& one) { return !core_.configuration().contains(one.first); });
    }
    wire::Sighting& seen = peers_.try_emplace(peer, wire::Sighting{.member = peer}).first->second;
    // A peer raises its term when it records a rollback. Until then it must be told again.
    if (now->term > seen.term || now->start > seen.start) {
        seen.start = now->start;
        seen.process = now->process;
        news_ = true;
    }
    seen.term = std::max(seen.term, now->term);
    seen.committed = std::max(seen.committed, now->committed);
}

/// A copy counts its starts again from where it was taken, but draws other process numbers.
bool Witness::forgot_start(const wire::Sighting& seen) const {
    if (seen.start >= own_.start) return seen.process != own_.process;
    const auto ours = std::ranges::find(earlier_starts_, seen.start, &wire::Sighting::start);
    return ours != earlier_starts_.end() && ours->process != seen.process;
}

std::optional<wire::Sighting>
Witness::proof_of_rollback(const wire::Report& report, raft::LogPosition lost) const {
    const auto seen = std::ranges::find(report.sightings, own_.member, &wire::Sighting::member);
    if (seen == report.sightings.end()) return std::nullopt;
    const raft::LogPosition end{core_.log().last_term(), core_.log().last()};
    const bool damaged = core_.possible_loss();
    if (seen->term > core_.term() || seen->committed > (damaged ? std::max(end, lost) : end))
        return *seen;
    const bool dealt_with = (damaged ? core_.term() : end.term) > seen->term;
    return !dealt_with && forgot_start(*seen) ? std::optional(*seen) : std::nullopt;
}

void Witness::add_to(wire::Report& report) const {
    report.sightings.push_back(own_);
    for (const auto& peer : peers_)
        report.sightings.push_back(peer.second);
}

wire::Report Witness::to_store() const {
    wire::Report stored;
    add_to(stored);
    stored.sightings.insert(stored.sightings.end(), earlier_starts_.begin(), earlier_starts_.end());
    return stored;
}

} // namespace promtact::service
