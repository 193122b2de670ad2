// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Stores whose followers refuse requests, as MongoDB's do. A follower is excused only while it
// answers its status, and only if no follower has ever served that kind of request. So one that
// should forward requests, and has not recovered, still makes the run stuck.
#include <algorithm>

#include <promtact/workload/driver.hpp>

namespace promtact::workload {

// A status lags behind an election, so a request counts as served by a follower only if it lies
// between two answers that say so.
Result<std::optional<std::uint64_t>> Driver::ask_status(Client& client, std::uint32_t node) {
    std::unique_lock lock(mutex_);
    const Follower before = followers_.contains(node) ? followers_.at(node) : Follower{};
    lock.unlock();
    PROMTACT_TRY_ASSIGN(const auto term, client.leader_term());
    lock.lock();
    if (!client.is_follower()) {
        followers_.erase(node);
        return term;
    }
    followers_.try_emplace(node, Follower{Clock::now()});
    followers_read_ |= before.read;
    followers_update_ |= before.updated;
    leader_only_ &= !followers_read_;
    return term;
}

void Driver::note_answer(std::uint32_t node, const history::Operation& sent, bool updates) {
    if (!followers_.contains(node)) return;
    Follower& follower = followers_.at(node);
    const Clock::time_point now = Clock::now();
    if (!sent.completed()) {
        const bool refused = sent.outcome == history::Outcome::fail && !claims_.empty();
        if (refused && !follower.refusing) follower.refusing = now;
        return;
    }
    follower.refusing.reset();
    if (now - std::chrono::nanoseconds(sent.end_ns - sent.begin_ns) > follower.since)
        (updates ? follower.updated : follower.read) = true;
}

// Under load every node gets requests, since a deposed leader may wrongly serve them.
bool Driver::refuses_reads(std::uint32_t node) {
    // A follower that forwards requests needs a moment to learn of the first leader.
    constexpr std::chrono::seconds patience(3);
    if (phase_ == Phase::running || followers_read_ || claims_.empty()) return false;
    const auto follower = followers_.find(node);
    if (follower == followers_.end() || !follower->second.refusing) return false;
    if (phase_ == Phase::warming_up && Clock::now() > *follower->second.refusing + patience)
        leader_only_ = true;
    return leader_only_;
}

// A client of the leader must then show that the cluster takes updates.
bool Driver::refuses_updates(std::uint32_t node) {
    const std::lock_guard lock(mutex_);
    const auto leads = [this](const Connection& one) { return claims_.contains(one.node); };
    // At startup, a follower's first status may come later than the leader's.
    const bool follows =
        phase_ == Phase::warming_up ? !claims_.contains(node) : followers_.contains(node);
    return !followers_update_ && follows &&
           std::ranges::any_of(workers_, [&leads](const Worker& one) {
               return !one.mix.read_only && std::ranges::any_of(one.connections, leads);
           });
}

bool Driver::followers_refuse() {
    const std::lock_guard lock(mutex_);
    return leader_only_;
}

// If the leader changes meanwhile, each node has skipped a part of the keys.
Result<void> Driver::read_back_until_complete(Worker& worker) {
    constexpr int passes_max = 3;
    rendezvous(worker);
    for (int pass = 0; pass < passes_max && (pass == 0 || all_skipped_); ++pass) {
        PROMTACT_TRY(generator_ ? read_back_calls(worker) : read_back(worker));
        rendezvous(worker);
    }
    return {};
}

} // namespace promtact::workload
