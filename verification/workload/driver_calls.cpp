// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The parts of Driver that run the workloads of call.hpp.
#include <algorithm>
#include <iterator>
#include <utility>

#include <promtact/workload/driver.hpp>

#include "log_generator_internal.hpp"

namespace promtact::workload {
namespace {

constexpr std::uint64_t call_pause_ns = 50'000'000;
constexpr std::uint64_t final_hold_ns_max = 100'000'000;

} // namespace

void Driver::use(const Spec& spec) {
    PROMTACT_ASSERT(workers_.empty());
    generator_.emplace(spec, seed_);
    // Nobody shares it, but a unique_ptr would need the complete type in the installed header.
    if (spec.type == Type::log) log_ = std::make_shared<detail::LogGenerator>(*generator_, seed_);
}

std::vector<Call> Driver::take_calls() {
    PROMTACT_ASSERT(threads_.empty());
    std::vector<Call> all;
    for (Worker& worker : workers_)
        std::ranges::move(std::exchange(worker.calls, {}), std::back_inserter(all));
    return all;
}

// The call becomes the last of worker.calls, even if the client broke.
Result<void> Driver::send(Worker& worker, Call call) {
    const Connection& connection = worker.connections[worker.turn];
    PROMTACT_TRY(connection.client->prepare());
    Call& sent = worker.calls.emplace_back(std::move(call));
    sent.record.client = worker.id;
    sent.record.node = std::to_string(connection.node);
    if (sent.updates() && phase_ == Phase::running) sent.pad_bytes = padding_.take(now_ns());
    sent.record.begin_ns = now_ns();
    Result<void> invoked = connection.client->call(generator_->spec(), sent);
    sent.record.end_ns = now_ns();
    if (sent.ok() && sent.updates()) worker.writable.insert(worker.turn);
    const std::lock_guard lock(mutex_);
    worker.last_error = sent.record.error;
    note_answer(connection.node, sent.record, sent.updates());
    if (log_) log_->observe(sent);
    return invoked;
}

// Returns false if the run ended first.
Result<bool> Driver::send_until_answered(Worker& worker, const Call& call) {
    for (Phase phase = phase_; phase != Phase::stopped && !has_given_up(worker); phase = phase_) {
        PROMTACT_TRY(send(worker, call));
        if (worker.calls.back().record.completed()) return true;
        sleep(phase, call_pause_ns);
    }
    return false;
}

Result<void> Driver::warm_up_calls(Worker& worker) {
    const bool bank = generator_->spec().type == Type::bank;
    for (; phase_ != Phase::stopped && !has_given_up(worker);
         sleep(Phase::warming_up, call_pause_ns)) {
        if (bank && !worker.mix.read_only && !setup_claimed_.exchange(true)) {
            // A follower that refuses it leaves it to a client of the leader.
            PROMTACT_TRY_ASSIGN(
                setup_claimed_, send_until_answered(worker, {.action = Action::setup}));
        }
        PROMTACT_TRY(send(worker, generator_->probe()));
        if (!worker.calls.back().record.completed()) continue;
        if (generator_->is_initial(worker.calls.back())) break;
        if (!bank) return Error{Errc::exists, 0, "found data; the cluster must start empty"};
        const std::lock_guard lock(mutex_);
        worker.last_error = "the balances are not those of \"setup\"";
    }
    return {};
}

// The history shows who was in the critical section: a client enters it when an acquire returns
// `ok`, and has left it when it asks for the release, whatever the answer. Unknown outcomes would
// each excuse one overlap of two holders.
Result<bool> Driver::lock_and_unlock(
    Worker& worker, const Call& acquire, const std::function<void()>& while_held) {
    PROMTACT_TRY(send(worker, acquire));
    const history::Outcome outcome = worker.calls.back().record.outcome;
    const bool held = outcome == history::Outcome::ok;
    if (!held && outcome != history::Outcome::info) return false;
    if (held) while_held();
    const std::size_t release = worker.calls.size();
    const Call unlock{.action = Action::release, .value = acquire.value, .key = acquire.key};
    const Result<bool> released = send_until_answered(worker, unlock);
    // Even if its node has gone out of service, the history must show that the client has left.
    if (released && worker.calls.size() == release && has_given_up(worker))
        PROMTACT_TRY(send(worker, unlock));
    worker.calls.resize(std::min(worker.calls.size(), release + (held ? 1 : 0)));
    if (worker.calls.size() > release) worker.calls.back().record.outcome = history::Outcome::ok;
    if (!released) return released.error();
    return held;
}

void Driver::hold_lock() {
    const Phase phase = phase_;
    const std::uint64_t hold_ns = generator_->spec().hold_ns;
    sleep(phase, phase == Phase::running ? hold_ns : std::min(hold_ns, final_hold_ns_max));
}

Call Driver::new_acquire(std::uint64_t key) {
    const std::lock_guard lock(mutex_);
    return {.action = Action::acquire, .value = generator_->unique(), .key = key};
}

// Returns false if the run ended first, or the node went out of service.
Result<bool>
Driver::await_lock(Worker& worker, std::uint64_t key, const std::function<void()>& while_held) {
    bool held = false;
    for (Phase phase = phase_; !held && phase != Phase::stopped && !has_given_up(worker);
         phase = phase_) {
        PROMTACT_TRY_ASSIGN(held, lock_and_unlock(worker, new_acquire(key), while_held));
        if (!held) sleep(phase, call_pause_ns);
    }
    ++completed_;
    return held;
}

Result<std::uint64_t> Driver::perform_next_call(Worker& worker) {
    Call call;
    {
        const std::lock_guard lock(mutex_);
        call = log_ ? log_->next(worker.id, worker.turn, worker.mix)
                    : generator_->next(worker.mix.reads);
    }
    const bool updates = call.updates() || call.action == Action::dequeue;
    if (updates && withholding_ > 0) {
        ++withheld_;
        return std::uint64_t{0};
    }
    const std::size_t position = worker.calls.size();
    if (call.action == Action::acquire) {
        PROMTACT_TRY(lock_and_unlock(worker, call, [this] { hold_lock(); }));
    } else {
        PROMTACT_TRY(send(worker, std::move(call)));
    }
    if (!worker.calls[position].record.completed()) return std::uint64_t{0};
    ++completed_;
    return std::uint64_t{1};
}

Result<void> Driver::drain(Worker& worker) {
    std::uint64_t left = 0; // bounds the drain of a queue that repeats its elements for ever
    {
        const std::lock_guard lock(mutex_);
        left = 2 * static_cast<std::uint64_t>(generator_->unique()) + 100;
    }
    for (; left > 0; --left) {
        PROMTACT_TRY_ASSIGN(
            const bool answered, send_until_answered(worker, {.action = Action::dequeue}));
        if (!answered || worker.calls.back().result.empty()) break;
        ++completed_;
    }
    return {};
}

Result<void> Driver::perform_final_call(Worker& worker, const Call& call) {
    if (call.action == Action::dequeue) return drain(worker);
    if (call.action != Action::acquire) {
        PROMTACT_TRY(send_until_answered(worker, call));
        ++completed_;
        return {};
    }
    PROMTACT_TRY(await_lock(worker, call.key, [] {}));
    return {};
}

// The clients of one node divide the final calls between them.
Result<void> Driver::read_back_calls(Worker& worker) {
    if (read_back_ns_ == UINT64_MAX) return {};
    if (log_) return read_back_log(worker);
    const std::vector<Call> calls = generator_->final_calls();
    for (std::size_t turn = 0; turn < worker.connections.size(); ++turn) {
        take_turn(worker, turn);
        const std::vector<std::uint64_t> sharing = clients_of(worker.connections[turn].node);
        for (std::size_t i = 0; i < calls.size(); ++i) {
            if (sharing[i % sharing.size()] == worker.id)
                PROMTACT_TRY(perform_final_call(worker, calls[i]));
        }
    }
    return {};
}

} // namespace promtact::workload
