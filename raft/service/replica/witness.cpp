// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "replica/witness.hpp"

#include <algorithm>

#include <promtact/base/assert.hpp>
#include <promtact/raft/quorum.hpp>

namespace promtact::service {
namespace {

constexpr std::size_t earlier_starts_max = 32;
constexpr std::size_t witnessed_peers_max = wire::sightings_max - earlier_starts_max - 1;

/// Whether no log can hold both the entry and these beginnings of terms.
bool excludes(const std::vector<wire::TermStart>& terms, raft::LogPosition entry) {
    return std::ranges::any_of(terms, [entry](const wire::TermStart& start) {
        return (entry.term < start.entry.term) != (entry.index < start.entry.index);
    });
}

bool contradicts(
    const std::vector<wire::TermStart>& ours, const std::vector<wire::TermStart>& theirs,
    raft::LogPosition their_end) {
    for (const wire::TermStart& start : theirs) {
        const auto same = std::ranges::find(ours, start.entry, &wire::TermStart::entry);
        const bool two_leaders = same != ours.end() && same->leader != raft::no_node &&
                                 start.leader != raft::no_node && same->leader != start.leader;
        if (two_leaders || excludes(ours, start.entry)) return true;
    }
    return excludes(ours, their_end);
}

} // namespace

void Witness::restore(const wire::Report& stored) {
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
    for (const wire::TermStart& start : stored.terms)
        if (start.entry.index <= own_.committed.index) terms_.push_back(start);
}

void Witness::advance(raft::Term durable_term) {
    const raft::Index index = std::min(core_.commit(), core_.log().stable());
    if (const auto term = core_.log().term(index))
        own_.committed = std::max(own_.committed, {*term, index});
    own_.term = std::max({own_.term, durable_term, own_.committed.term});
    PROMTACT_ASSERT(own_.term <= core_.term());
}

void Witness::on_term_start(raft::LogPosition entry) {
    if (!terms_.empty() && entry.term <= terms_.back().entry.term) return; // a replay
    if (terms_.size() == wire::term_starts_max) terms_.erase(terms_.begin());
    terms_.push_back({entry, entry.term == core_.term() ? core_.leader() : raft::no_node});
}

void Witness::hear(raft::NodeId peer, const wire::Report& report) {
    const auto now = std::ranges::find(report.sightings, peer, &wire::Sighting::member);
    if (now == report.sightings.end()) return; // an earlier release
    if (contradicts(terms_, report.terms, now->committed) ||
        contradicts(report.terms, terms_, own_.committed)) {
        forked_.insert(peer);
        return;
    }
    forked_.erase(peer);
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

bool Witness::outvoted() const {
    return !forked_.empty() && !raft::has_quorum(core_.configuration(), [this](raft::NodeId voter) {
        return !forked_.contains(voter);
    });
}

void Witness::add_to(wire::Report& report) const {
    report.sightings.push_back(own_);
    for (const auto& peer : peers_)
        report.sightings.push_back(peer.second);
    report.terms = terms_;
}

wire::Report Witness::to_store() const {
    wire::Report stored;
    add_to(stored);
    stored.sightings.insert(stored.sightings.end(), earlier_starts_.begin(), earlier_starts_.end());
    return stored;
}

} // namespace promtact::service
