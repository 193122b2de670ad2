// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/choice.hpp>
#include <promtact/workload/driver.hpp>

namespace promtact::workload {
namespace {

using history::Function;
using history::Operation;

constexpr std::uint64_t retry_pause_ns = 50'000'000;
constexpr std::uint64_t observe_interval_ns = 100'000'000;
constexpr std::uint64_t idle_ns = 1'000'000'000;
constexpr std::size_t final_reads_max = 256;

} // namespace

void Driver::spawn(std::string name, std::function<Result<void>()> body) {
    threads_.emplace_back([this, who = std::move(name), run = std::move(body)] {
        const Result<void> ended = run();
        const std::lock_guard lock(mutex_);
        if (ended || !status_) return;
        const Error& error = ended.error();
        status_ = Error{error.code, error.sys_errno, who + ": " + error.context};
    });
}

void Driver::add_client(std::unique_ptr<Client> client, std::uint32_t node, const Mix& mix) {
    Worker& worker = workers_.emplace_back(Worker{std::move(client), workers_.size(), node, mix});
    spawn("client " + std::to_string(worker.id), [this, &worker] { return work(worker); });
}

void Driver::add_observer(std::unique_ptr<Client> client, std::uint32_t node) {
    Client& own = *observers_.emplace_back(std::move(client));
    spawn("status client of node " + std::to_string(node), [this, &own, node] {
        return observe(own, node);
    });
}

void Driver::enter(Phase phase) {
    const std::lock_guard lock(mutex_);
    phase_ = phase;
    for (Worker& worker : workers_)
        worker.waiting = true;
    phase_changed_.notify_all();
}

void Driver::begin() {
    origin_ = std::chrono::steady_clock::now();
    enter(Phase::running);
}

void Driver::finish() {
    enter(Phase::finishing);
}

void Driver::stop() {
    enter(Phase::stopped);
    for (std::thread& thread : threads_)
        thread.join();
    threads_.clear();
}

void Driver::sleep(Phase during, std::uint64_t ns) {
    std::unique_lock lock(mutex_);
    phase_changed_.wait_for(lock, std::chrono::nanoseconds(ns), [&] {
        return phase_ != during || during == Phase::stopped;
    });
}

std::uint64_t Driver::now_ns() const noexcept {
    const std::chrono::nanoseconds elapsed = std::chrono::steady_clock::now() - origin_;
    return static_cast<std::uint64_t>(elapsed.count());
}

std::string Driver::waiting_for() {
    const std::lock_guard lock(mutex_);
    const auto worker = std::ranges::find(workers_, true, &Worker::waiting);
    if (worker == workers_.end()) return {};
    return "client " + std::to_string(worker->id) + " of node " + std::to_string(worker->node) +
           (worker->last_error.empty() ? "" : " (" + worker->last_error + ")");
}

std::vector<Claim> Driver::claims() {
    const std::lock_guard lock(mutex_);
    std::vector<Claim> all;
    all.reserve(claims_.size());
    for (const auto& entry : claims_)
        all.push_back(entry.second);
    return all;
}

Result<void> Driver::status() {
    const std::lock_guard lock(mutex_);
    return status_;
}

std::vector<Operation> Driver::take_operations() {
    PROMTACT_ASSERT(threads_.empty());
    std::vector<Operation> all;
    for (Worker& worker : workers_)
        std::ranges::move(std::exchange(worker.operations, {}), std::back_inserter(all));
    return all;
}

Result<void> Driver::work(Worker& worker) {
    const auto done = [&] {
        const std::lock_guard lock(mutex_);
        worker.waiting = false;
    };
    const Result<void> first = retry_until_answered(worker, {.key = "k0"});
    worker.operations.clear();
    PROMTACT_TRY(first);
    if (worker.last_seen["k0"])
        return Error{Errc::exists, 0, "key k0 has a value; the cluster must start empty"};
    done();
    while (phase_ == Phase::warming_up)
        sleep(Phase::warming_up, idle_ns);
    PROMTACT_TRY(load(worker));
    std::size_t reads = 0;
    for (const auto& entry : worker.last_seen) {
        if (++reads <= final_reads_max)
            PROMTACT_TRY(retry_until_answered(worker, {.key = entry.first}));
    }
    // A cluster that came back read-only has not recovered. The key is outside the workload, so
    // that this write cannot cover a lost one before the other clients have read it back.
    const std::size_t recorded = worker.operations.size();
    const auto wrote =
        retry_until_answered(worker, {.function = Function::write, .key = "recovered"});
    worker.operations.resize(recorded);
    PROMTACT_TRY(wrote);
    done();
    return {};
}

Result<void> Driver::load(Worker& worker) {
    const Mix& mix = worker.mix;
    std::uint64_t answers = 0;
    std::uint64_t next_ns = mix.start_ns;
    for (Phase phase = phase_; phase != Phase::stopped; phase = phase_) {
        const std::uint64_t now = now_ns();
        if (phase == Phase::finishing && answers >= mix.completed_min) break;
        if (now < next_ns || (phase == Phase::running && now >= mix.end_ns)) {
            sleep(phase, now < next_ns ? next_ns - now : idle_ns);
            continue;
        }
        PROMTACT_TRY_ASSIGN(const bool answered, perform(worker, generate(worker)));
        answers += answered ? 1 : 0;
        // A dead node refuses at once, and must not fill the history with failures.
        next_ns = now + std::max(mix.interval_ns, answered ? 0 : retry_pause_ns);
    }
    return {};
}

std::string Driver::unique_value(const Worker& worker) const {
    return std::to_string(worker.operations.size() * workers_.size() + worker.id + 1);
}

Operation Driver::generate(Worker& worker) const {
    const ChoiceStream choices(seed_, Purpose::workload, worker.id);
    const std::uint64_t number = worker.operations.size();
    const Mix& mix = worker.mix;
    Operation operation{.key = std::to_string(choices.below({4 * number}, mix.keys))};
    operation.key.insert(0, 1, 'k');
    if (choices.chance({4 * number + 1}, mix.reads)) return operation;
    const bool conditional = choices.chance({4 * number + 3}, mix.compare_and_sets);
    if (!conditional && choices.chance({4 * number + 2}, mix.deletes)) {
        operation.function = Function::erase;
        return operation;
    }
    operation.function = conditional ? Function::cas : Function::write;
    operation.value = unique_value(worker);
    if (conditional) operation.expected = worker.last_seen[operation.key];
    return operation;
}

Result<bool> Driver::perform(Worker& worker, Operation operation) {
    PROMTACT_TRY(worker.client->prepare());
    operation.client = worker.id;
    operation.node = std::to_string(worker.node);
    operation.begin_ns = now_ns();
    const Result<void> invoked = worker.client->invoke(operation);
    operation.end_ns = now_ns();
    // Recorded even if the client broke: its write may have taken effect.
    const Operation& recorded = worker.operations.emplace_back(std::move(operation));
    PROMTACT_TRY(invoked);
    if (recorded.completed()) ++completed_;
    if (recorded.outcome == history::Outcome::ok) worker.last_seen[recorded.key] = recorded.value;
    const std::lock_guard lock(mutex_);
    worker.last_error = recorded.error;
    return recorded.completed();
}

Result<void> Driver::retry_until_answered(Worker& worker, Operation operation) {
    for (Phase phase = phase_; phase != Phase::stopped; phase = phase_) {
        if (operation.function == Function::write) operation.value = unique_value(worker);
        PROMTACT_TRY_ASSIGN(const bool answered, perform(worker, operation));
        if (answered) break;
        sleep(phase, retry_pause_ns);
    }
    return {};
}

Result<void> Driver::observe(Client& client, std::uint32_t node) {
    for (; phase_ != Phase::stopped; sleep(phase_, observe_interval_ns)) {
        PROMTACT_TRY(client.prepare());
        PROMTACT_TRY_ASSIGN(const auto term, client.leader_term());
        const std::lock_guard lock(mutex_);
        if (term) {
            claims_.try_emplace(node, Claim{0, ++claims_seen_, node}).first->second.term = *term;
        } else {
            claims_.erase(node);
        }
    }
    return {};
}

} // namespace promtact::workload
