// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "replica/queues.hpp"

#include <algorithm>
#include <iterator>

#include <promtact/base/assert.hpp>

namespace promtact::service {

void ReadQueue::add(Read read, bool stale) {
    read.round = round_;
    (stale ? confirmed_ : unconfirmed_).push_back(std::move(read));
    if (!stale) round_due_ = true;
}

std::uint64_t ReadQueue::begin_round() noexcept {
    round_due_ = false;
    return round_++;
}

auto ReadQueue::reads_of(std::uint64_t round) -> std::pair<Reads::iterator, Reads::iterator> {
    const auto first = std::ranges::lower_bound(unconfirmed_, round, {}, &Read::round);
    const auto last = std::ranges::upper_bound(unconfirmed_, round, {}, &Read::round);
    return {first, last};
}

void ReadQueue::confirm(std::uint64_t round) {
    const auto [first, last] = reads_of(round);
    std::move(first, last, std::back_inserter(confirmed_));
    unconfirmed_.erase(first, last);
}

Callers ReadQueue::fail(std::uint64_t round) {
    const auto [first, last] = reads_of(round);
    Callers failed;
    for (auto read = first; read != last; ++read)
        failed.push_back(read->caller);
    unconfirmed_.erase(first, last);
    return failed;
}

Callers ReadQueue::expire(std::chrono::nanoseconds arrived_before) {
    Callers expired;
    while (!unconfirmed_.empty() && unconfirmed_.front().caller.arrived < arrived_before) {
        expired.push_back(unconfirmed_.front().caller);
        unconfirmed_.pop_front();
    }
    return expired;
}

Callers ReadQueue::expire_confirmed(std::chrono::nanoseconds arrived_before) {
    Callers expired;
    std::erase_if(confirmed_, [&](const Read& read) {
        if (read.caller.arrived >= arrived_before) return false;
        expired.push_back(read.caller);
        return true;
    });
    return expired;
}

ReadQueue::Read ReadQueue::take_confirmed() {
    PROMTACT_ASSERT(has_confirmed());
    Read read = std::move(confirmed_.front());
    confirmed_.pop_front();
    return read;
}

void WriteQueue::stage(const Caller& caller, wire::Bytes command) {
    staged_bytes_ += command.size();
    staged_.push_back({caller, std::move(command)});
}

void WriteQueue::clear_staged() noexcept {
    staged_.clear();
    staged_bytes_ = 0;
}

Callers WriteQueue::expire_staged(std::chrono::nanoseconds arrived_before) {
    Callers expired;
    std::erase_if(staged_, [&](const Write& write) {
        if (write.caller.arrived >= arrived_before) return false;
        expired.push_back(write.caller);
        staged_bytes_ -= write.command.size();
        return true;
    });
    return expired;
}

void WriteQueue::add_proposal(raft::Index index, const Proposal& proposal) {
    const std::size_t before = proposals_.size();
    proposals_.emplace_hint(proposals_.end(), index, proposal);
    PROMTACT_ASSERT(proposals_.size() > before);
}

std::optional<WriteQueue::Proposal> WriteQueue::take_proposal(raft::Index index) {
    const auto taken = proposals_.extract(index);
    return taken ? std::optional(taken.mapped()) : std::nullopt;
}

Callers WriteQueue::fail_proposals(raft::Index first, raft::Index last) {
    Callers failed;
    auto at = proposals_.lower_bound(first);
    for (; at != proposals_.end() && at->first <= last; at = proposals_.erase(at))
        failed.push_back(at->second.caller);
    return failed;
}

Callers WriteQueue::expire_proposals(std::chrono::nanoseconds arrived_before) {
    Callers expired;
    std::erase_if(proposals_, [&](const auto& proposal) {
        if (proposal.second.caller.arrived >= arrived_before) return false;
        expired.push_back(proposal.second.caller);
        return true;
    });
    return expired;
}

} // namespace promtact::service
