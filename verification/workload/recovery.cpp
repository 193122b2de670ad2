// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A cluster has recovered only if it takes and keeps a new update. That update follows the
// read-back, so that it hides no loss, and stays out of the history, so that a replica may lag.
#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include <promtact/workload/driver.hpp>

namespace promtact::workload {
namespace {

constexpr std::uint64_t recovery_pause_ns = 100'000'000;
constexpr int recovery_reads_max = 100;

Call read_of(const Call& update) {
    if (update.action == Action::enqueue) return {.action = Action::dequeue};
    if (update.action != Action::txn) return {};
    return {.action = Action::txn, .steps = {{.key = update.steps.at(0).key}}};
}

bool shows_update(Type type, const Call& update, const Call& before, const Call& after) {
    const auto has = [](const std::vector<std::int64_t>& all, std::int64_t value) {
        return std::ranges::count(all, value) > 0;
    };
    if (type == Type::set) return has(after.result, update.value);
    if (type == Type::queue) return !after.result.empty();
    if (type == Type::list_append) return has(after.steps.at(0).list, *update.steps[0].append);
    if (type == Type::rw_register) return after.steps.at(0).list != before.steps.at(0).list;
    return after.result != before.result;
}

// Without real-time or session order, a transaction that only reads may see old data for ever.
bool reads_own_updates(const Spec& spec) {
    if (spec.type != Type::list_append && spec.type != Type::rw_register) return true;
    const std::string& level = spec.consistency;
    return level.empty() || level.starts_with("strict-") || level.starts_with("strong-");
}

} // namespace

std::optional<UnseenUpdate> Driver::unseen_update() {
    const std::lock_guard lock(mutex_);
    return unseen_;
}

// It counts answers and not time, so that a slow host accuses no server.
Result<void> Driver::await_update(
    Worker& worker, const std::string& update, const std::function<Result<bool>()>& shows) {
    for (int reads = 0; reads < recovery_reads_max; ++reads) {
        PROMTACT_TRY_ASSIGN(const bool shown, shows());
        if (shown || phase_ == Phase::stopped || has_given_up(worker)) return {};
        ++completed_;
        sleep(Phase::finishing, recovery_pause_ns);
    }
    const std::lock_guard lock(mutex_);
    if (unseen_) return {};
    unseen_ = {
        worker.connections[worker.turn].node,
        fmt::format(
            "it acknowledged client {}'s {}, and none of the next {} reads showed that", worker.id,
            update, recovery_reads_max)};
    return {};
}

Result<void> Driver::write_once(Worker& worker) {
    std::string key = "recovered";
    const auto write = [&] {
        return retry_until_answered(worker, {.function = history::Function::write, .key = key});
    };
    PROMTACT_TRY(write());
    if (!verifies_recovery_ || phase_ == Phase::stopped || has_given_up(worker)) return {};
    PROMTACT_TRY_ASSIGN(const bool answered, perform(worker, {.key = key}));
    if (answered && worker.last_seen[key]) return {};
    std::optional<std::string> before;
    if (worker.mix.fresh_interval_ns == 0) { // the store may keep only the workload's keys
        key = "k0";
        PROMTACT_TRY(retry_until_answered(worker, {.key = key}));
        before = worker.last_seen[key];
        PROMTACT_TRY(write());
    }
    return await_update(worker, "write of " + key, [&]() -> Result<bool> {
        PROMTACT_TRY(retry_until_answered(worker, {.key = key}));
        return worker.last_seen[key] != before;
    });
}

// Returns false if the run ended first. `before` gets a read of what the update changes.
Result<bool> Driver::send_new_update(Worker& worker, std::optional<Call>* before) {
    for (Phase phase = phase_; phase != Phase::stopped && !has_given_up(worker); phase = phase_) {
        std::unique_lock lock(mutex_);
        Call update = generator_->next(Ppm{});
        lock.unlock();
        if (before != nullptr) {
            PROMTACT_TRY_ASSIGN(const bool read, send_until_answered(worker, read_of(update)));
            if (!read) break;
            *before = worker.calls.back();
        }
        PROMTACT_TRY(send(worker, std::move(update)));
        if (worker.calls.back().record.completed()) return true;
        sleep(phase, recovery_pause_ns);
    }
    return false;
}

// A lock has shown that it works in the read-back, and a log that it keeps new entries.
Result<void> Driver::update_once(Worker& worker) {
    const Type type = generator_->spec().type;
    if (type == Type::lock || worker.mix.read_only) return {};
    std::optional<Call> before;
    const bool verifies =
        verifies_recovery_ && type != Type::log && reads_own_updates(generator_->spec());
    PROMTACT_TRY_ASSIGN(const bool sent, send_new_update(worker, verifies ? &before : nullptr));
    if (!sent || !verifies || !worker.calls.back().ok()) return {};
    PROMTACT_ASSERT(before.has_value());
    const Call update = worker.calls.back();
    return await_update(worker, std::string(to_string(update.action)), [&]() -> Result<bool> {
        PROMTACT_TRY_ASSIGN(const bool read, send_until_answered(worker, read_of(update)));
        if (read && shows_update(type, update, *before, worker.calls.back())) return true;
        // Another client may have taken the element, or moved the money back.
        if (type == Type::queue || type == Type::bank) PROMTACT_TRY(send_new_update(worker));
        return false;
    });
}

} // namespace promtact::workload
