// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The read-back of the workload `log`: every reader must catch up.
#include <algorithm>
#include <utility>

#include <promtact/workload/driver.hpp>

#include "log_generator_internal.hpp"

namespace promtact::workload {
namespace {

constexpr std::uint64_t poll_pause_ns = 50'000'000;
// A poll counts for at most this much silence, so that a host that freezes accuses no server.
constexpr std::uint64_t poll_silence_ns_max = 250'000'000;

} // namespace

// Returns whether the reader caught up. Its last poll is marked as final, for the checker to
// decide. A reader whose watch keeps breaking has no such poll, and the run ends as stuck.
Result<bool> Driver::catch_up(Worker& worker, std::uint64_t number) {
    const std::uint64_t patience_ns = generator_->spec().catch_up_ns;
    std::unique_lock lock(mutex_);
    const auto id = log_->reader(worker.id, worker.turn, number);
    if (number < generator_->spec().readers && !log_->was_used(id)) return true;
    lock.unlock();
    std::uint64_t silent_ns = 0; // of the open watch
    std::uint64_t waited_ns = 0; // at this position, through all watches
    for (Phase phase = phase_; phase != Phase::stopped && !has_given_up(worker); phase = phase_) {
        lock.lock();
        Call next = log_->follow(id);
        const std::optional<std::int64_t> before = log_->cursor(id);
        lock.unlock();
        PROMTACT_TRY(send(worker, std::move(next)));
        Call& call = worker.calls.back();
        lock.lock();
        const bool moved = log_->cursor(id) != before;
        const bool caught_up = log_->has_caught_up(id);
        const bool beyond_end = before > log_->newest() + 1;
        if (call.ok() && !caught_up) worker.last_error = "a reader has not caught up";
        lock.unlock();
        // A log may refuse a position that it does not have yet.
        if (!call.ok() && beyond_end && number < generator_->spec().readers) return true;
        const bool polled = call.ok() && call.action == Action::poll;
        const std::uint64_t spent_ns = std::min(
            call.record.end_ns - call.record.begin_ns + poll_pause_ns, poll_silence_ns_max);
        silent_ns = polled && !moved ? silent_ns + spent_ns : 0;
        waited_ns = moved ? 0 : waited_ns + spent_ns;
        if (call.ok() && waited_ns <= 2 * patience_ns) ++completed_;
        call.is_final = polled && (caught_up || silent_ns > patience_ns);
        if (call.is_final) return caught_up;
        if (!moved) sleep(phase, poll_pause_ns);
    }
    return false;
}

Result<void> Driver::read_back_log(Worker& worker) {
    const std::uint64_t readers = generator_->spec().readers;
    for (std::size_t turn = 0; turn < worker.connections.size(); ++turn) {
        take_turn(worker, turn);
        // A node that has not rejoined the cluster owes its readers nothing yet.
        PROMTACT_TRY_ASSIGN(bool goes_on, send_until_answered(worker, {.action = Action::end}));
        if (!goes_on) continue;
        ++completed_;
        {
            // If the log has lost its end, the history shows that, and readers would wait in vain.
            const std::lock_guard lock(mutex_);
            goes_on = *worker.calls.back().position >= log_->newest();
        }
        if (goes_on && clients_of(worker.connections[turn].node).front() == worker.id) {
            PROMTACT_TRY_ASSIGN(goes_on, catch_up(worker, readers)); // from the start of the log
        }
        for (std::uint64_t number = 0; goes_on && number < readers; ++number) {
            PROMTACT_TRY_ASSIGN(goes_on, catch_up(worker, number));
        }
    }
    return {};
}

} // namespace promtact::workload
