// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include <promtact/base/choice.hpp>
#include <promtact/workload/driver.hpp>

namespace promtact::workload {
namespace {

using history::Function;
using history::Operation;

constexpr std::uint64_t retry_pause_ns = 50'000'000;
constexpr std::uint64_t observe_interval_ns = 100'000'000;
constexpr std::uint64_t idle_ns = 1'000'000'000;
// A node may drop data a little after it has restarted, or after a failover.
constexpr std::uint64_t settle_ns = 1'000'000'000;

std::uint64_t steady_ns(std::chrono::steady_clock::time_point time) {
    return static_cast<std::uint64_t>(std::chrono::nanoseconds(time.time_since_epoch()).count());
}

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

void Driver::add_client(std::vector<Connection> connections, const Mix& mix) {
    PROMTACT_ASSERT(!connections.empty());
    Worker& worker = workers_.emplace_back(Worker{std::move(connections), workers_.size(), mix});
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

void Driver::expect_loss() {
    const std::lock_guard lock(mutex_);
    if (phase_ != Phase::warming_up) loss_ns_ = now_ns();
}

void Driver::give_up_on(std::uint32_t node) {
    const std::lock_guard lock(mutex_);
    given_up_.insert(node);
}

void Driver::take_back(std::uint32_t node) {
    const std::lock_guard lock(mutex_);
    PROMTACT_ASSERT(phase_ != Phase::finishing);
    given_up_.erase(node);
}

bool Driver::take_served_turn(Worker& worker, std::size_t turn) {
    for (std::size_t skipped = 0; skipped < worker.connections.size(); ++skipped) {
        take_turn(worker, turn + skipped);
        if (!has_given_up(worker)) return true;
    }
    return false;
}

// On the node of the connection in use.
bool Driver::has_given_up(const Worker& worker) {
    const std::lock_guard lock(mutex_);
    const std::uint32_t node = worker.connections[worker.turn].node;
    if (!given_up_.contains(node) && !refuses_reads(node)) return false;
    skipped_.insert(node);
    return true;
}

void Driver::finish() {
    enter(Phase::finishing);
}

void Driver::finish_without_read_back() {
    reads_back_ = false;
    finish();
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
    const auto busy = [](const Worker& one) { return one.waiting && !one.idle; };
    const auto worker = std::ranges::find_if(workers_, busy);
    if (worker == workers_.end()) return {};
    return "client " + std::to_string(worker->id) + " of node " +
           std::to_string(worker->connections[worker->turn].node) +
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

std::vector<Tenure> Driver::tenures() const {
    PROMTACT_ASSERT(threads_.empty());
    const std::uint64_t origin = steady_ns(origin_);
    std::vector<Tenure> all;
    for (const auto& [order, one] : tenures_) {
        const std::uint64_t begin = std::max(one.begin_ns, origin);
        if (one.end_ns > begin) all.push_back({one.node, begin - origin, one.end_ns - origin});
    }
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

void Driver::stop_waiting(Worker& worker) {
    const std::lock_guard lock(mutex_);
    worker.waiting = false;
    phase_changed_.notify_all();
}

Result<void> Driver::work(Worker& worker) {
    for (std::size_t turn = 0; turn < worker.connections.size(); ++turn) {
        take_turn(worker, turn);
        const Result<void> first =
            generator_ ? warm_up_calls(worker) : retry_until_answered(worker, {.key = "k0"});
        worker.operations.clear();
        worker.calls.clear();
        PROMTACT_TRY(first);
        if (const auto& value = worker.last_seen["k0"]; value && !is_trial_value(*value)) {
            return Error{
                Errc::exists, 0,
                "key k0 has the value \"" + value->substr(0, 200) +
                    "\"; the cluster must start empty"};
        }
    }
    stop_waiting(worker);
    while (phase_ == Phase::warming_up)
        sleep(Phase::warming_up, idle_ns);
    PROMTACT_TRY(load(worker));
    if (!reads_back_) {
        stop_waiting(worker);
        return {};
    }
    // A node that has just recovered may keep its old entries and drop every new one.
    if (log_) PROMTACT_TRY(update_through_each_node(worker));
    PROMTACT_TRY(read_back_until_complete(worker));
    if (generator_ && generator_->spec().type == Type::lock) PROMTACT_TRY(contest_locks(worker));
    return prove_recovery(worker);
}

void Driver::take_turn(Worker& worker, std::size_t turn) {
    const std::lock_guard lock(mutex_);
    worker.turn = turn % worker.connections.size();
}

// Waits for all other workers, or for stop().
void Driver::rendezvous(Worker& worker) {
    std::unique_lock lock(mutex_);
    if (phase_ == Phase::stopped) return;
    worker.idle = true;
    if (!std::ranges::all_of(workers_, &Worker::idle)) {
        const std::uint64_t meeting = meetings_;
        phase_changed_.wait(lock, [&] { return meetings_ != meeting || phase_ == Phase::stopped; });
        return;
    }
    if (meetings_++ == 0) read_back_ns_ = now_ns();
    bool all_skipped = leader_only_;
    for (Worker& one : workers_) {
        one.idle = false;
        for (const Connection& connection : one.connections)
            all_skipped = all_skipped && skipped_.contains(connection.node);
    }
    all_skipped_ = all_skipped;
    skipped_.clear();
    phase_changed_.notify_all();
}

std::vector<std::uint64_t> Driver::clients_of(std::uint32_t node) const {
    std::vector<std::uint64_t> ids;
    for (const Worker& one : workers_)
        if (std::ranges::count(one.connections, node, &Connection::node) > 0) ids.push_back(one.id);
    return ids;
}

// The clients of one node divide the keys between them. No key is added after the load.
Result<void> Driver::read_back(Worker& worker) {
    if (read_back_ns_ == UINT64_MAX) return {};
    for (std::size_t turn = 0; turn < worker.connections.size(); ++turn) {
        take_turn(worker, turn);
        const std::vector<std::uint64_t> sharing = clients_of(worker.connections[turn].node);
        std::size_t position = 0;
        for (const auto& entry : written_) {
            if (sharing[position++ % sharing.size()] == worker.id)
                PROMTACT_TRY(retry_until_answered(worker, {.key = entry.first}));
        }
    }
    return {};
}

// Returns how many operations it got answered, or 0 if the last one was not.
Result<std::uint64_t> Driver::perform_next(Worker& worker) {
    if (generator_) return perform_next_call(worker);
    Operation operation = generate(worker);
    if (withholding_ > 0) {
        if (operation.function != Function::read) ++withheld_;
        PROMTACT_TRY_ASSIGN(const bool answered, perform(worker, {.key = operation.key}));
        return std::uint64_t{answered ? 1U : 0U};
    }
    bool unchecked = false;
    bool settling = false;
    // A compare-and-set cannot hide a loss, since it tests the old value.
    if (operation.function == Function::write || operation.function == Function::erase) {
        const std::lock_guard lock(mutex_);
        if (const auto key = written_.find(operation.key); loss_ns_ && key != written_.end()) {
            unchecked = key->second <= *loss_ns_;
            settling = now_ns() < *loss_ns_ + settle_ns;
        }
    }
    bool read = false;
    if (unchecked || settling) {
        PROMTACT_TRY_ASSIGN(read, perform(worker, {.key = operation.key}));
        if (unchecked && !read) return std::uint64_t{0};
    }
    PROMTACT_TRY_ASSIGN(const bool answered, perform(worker, std::move(operation)));
    if (!answered) return std::uint64_t{0};
    PROMTACT_TRY_ASSIGN(const std::uint64_t more, write_fresh_key(worker));
    return more + (read ? 2 : 1);
}

Result<void> Driver::load(Worker& worker) {
    const Mix& mix = worker.mix;
    std::uint64_t answers = 0;
    std::uint64_t next_ns = mix.start_ns;
    std::uint64_t in_burst = 0; // answers since the last pause
    std::uint64_t burst_ns = 0; // when the first of them was sent
    for (Phase phase = phase_; phase != Phase::stopped; phase = phase_) {
        const std::uint64_t now = now_ns();
        if (phase == Phase::finishing && (answers >= mix.completed_min || has_given_up(worker)))
            break;
        const std::uint64_t load_time = std::min(now, load_time_ns_.load());
        if (phase == Phase::running && load_time < mix.start_ns)
            next_ns = now + (mix.start_ns - load_time);
        if (now < next_ns || (phase == Phase::running && load_time >= mix.end_ns)) {
            sleep(phase, now < next_ns ? next_ns - now : idle_ns);
            continue;
        }
        if (!take_served_turn(worker, worker.turn + 1)) {
            next_ns = now + retry_pause_ns;
            continue;
        }
        PROMTACT_TRY_ASSIGN(const std::uint64_t answered, perform_next(worker));
        if (withholding_ == 0) answers += answered;
        if (in_burst == 0) burst_ns = now;
        in_burst += answered;
        if (answered == 0) {
            // A dead node refuses at once, and must not fill the history with failures.
            next_ns = now + std::max(mix.interval_ns, retry_pause_ns);
        } else if (in_burst >= mix.burst) {
            next_ns = burst_ns + std::exchange(in_burst, 0) * mix.interval_ns;
        }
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
    const Connection& connection = worker.connections[worker.turn];
    PROMTACT_TRY(connection.client->prepare());
    operation.client = worker.id;
    operation.node = std::to_string(connection.node);
    if (operation.value && phase_ == Phase::running && padding_.take(now_ns()) > 0)
        padding_.add(*operation.value);
    operation.begin_ns = now_ns();
    const Result<void> invoked = padding_.invoke(*connection.client, operation);
    operation.end_ns = now_ns();
    // Recorded even if the client broke: its write may have taken effect.
    const Operation& recorded = worker.operations.emplace_back(std::move(operation));
    PROMTACT_TRY(invoked);
    if (recorded.completed()) ++completed_;
    if (recorded.outcome == history::Outcome::ok) worker.last_seen[recorded.key] = recorded.value;
    if (recorded.outcome == history::Outcome::ok && recorded.function != Function::read)
        worker.writable.insert(worker.turn);
    const std::lock_guard lock(mutex_);
    worker.last_error = recorded.error;
    note_answer(connection.node, recorded, recorded.function != Function::read);
    if (read_back_ns_ != UINT64_MAX) return recorded.completed();
    if (recorded.function != Function::read) {
        written_.try_emplace(recorded.key, recorded.begin_ns);
    } else if (const auto key = written_.find(recorded.key); key != written_.end()) {
        if (recorded.completed()) key->second = std::max(key->second, recorded.begin_ns);
    }
    return recorded.completed();
}

Result<void> Driver::retry_until_answered(Worker& worker, Operation operation) {
    for (Phase phase = phase_; phase != Phase::stopped && !has_given_up(worker); phase = phase_) {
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
        const std::uint64_t asked = steady_ns(std::chrono::steady_clock::now());
        PROMTACT_TRY_ASSIGN(const auto term, ask_status(client, node));
        const std::lock_guard lock(mutex_);
        if (term) {
            claims_.try_emplace(node, Claim{0, ++claims_seen_, node}).first->second.term = *term;
            const Tenure first{node, steady_ns(std::chrono::steady_clock::now())};
            tenures_.try_emplace(claims_.at(node).order, first).first->second.end_ns = asked;
        } else {
            claims_.erase(node);
        }
    }
    return {};
}

} // namespace promtact::workload
