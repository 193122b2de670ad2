// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Keys that are written once, so that no later write can hide their loss, and the trials at
// startup of whether the store takes such keys and padded values.
#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <thread>

#include <promtact/workload/driver.hpp>

namespace promtact::workload {
namespace {

// Not of the form k<n>, which a client may take for an index into its registers.
constexpr std::string_view fresh_prefix = "once";
constexpr std::uint64_t answers_per_fresh_write = 10;

constexpr std::uint32_t trial_keys = 24;

// Above every value of a workload.
std::string trial_value(std::uint32_t number) {
    return std::to_string(1'000'000'000 + number);
}

// The workload's fresh keys start with 1 to 9, so these are never used again.
std::string trial_key(std::uint32_t number) {
    return std::string(fresh_prefix) + "0" + std::to_string(number);
}

std::string workload_key(std::uint32_t number) {
    return std::string("k").append(std::to_string(number));
}

// Finds out, without faults and outside the history, whether a store takes new keys.
class KeyTrial {
  public:
    KeyTrial(Client& client, std::chrono::nanoseconds patience, const std::function<bool()>& go_on)
        : client_(client), patience_(patience), go_on_(go_on) {}

    Result<void> run(std::uint32_t workload_keys) {
        constexpr std::uint32_t workload_keys_max = 64;
        PROMTACT_TRY(expect(trial_key(0), std::nullopt));
        PROMTACT_TRY(await(known(history::Function::write)));
        for (std::uint32_t number = 0; number < trial_keys; ++number) {
            PROMTACT_TRY(perform(
                {.function = history::Function::write,
                 .key = trial_key(number),
                 .value = trial_value(number)}));
        }
        for (std::uint32_t number = 0; number < trial_keys; ++number)
            PROMTACT_TRY(expect(trial_key(number), trial_value(number)));
        for (std::uint32_t number = 0; number < std::min(workload_keys, workload_keys_max);
             ++number)
            PROMTACT_TRY(expect(workload_key(number), std::nullopt));
        return {};
    }

    Result<history::Operation> read(const std::string& key) { return perform({.key = key}); }

  private:
    static constexpr std::chrono::milliseconds pause{50};

    static Error refusal(std::string why) { return {Errc::unsupported, 0, std::move(why)}; }
    // On a key that every client has to support.
    static history::Operation known(history::Function function) {
        if (function == history::Function::read) return {.key = "k0"};
        return {.function = function, .key = "recovered", .value = trial_value(trial_keys)};
    }

    Result<history::Operation> attempt(history::Operation operation) {
        if (!client_.prepare() || !client_.invoke(operation))
            return refusal("the client broke on key " + operation.key);
        if (!go_on_()) return refusal("a process exited after a request for key " + operation.key);
        return operation;
    }

    Result<void> await(const history::Operation& operation) {
        const auto deadline = std::chrono::steady_clock::now() + patience_;
        do {
            PROMTACT_TRY_ASSIGN(const history::Operation done, attempt(operation));
            if (done.completed()) return {};
            std::this_thread::sleep_for(pause);
        } while (std::chrono::steady_clock::now() < deadline);
        return refusal("no request for key " + operation.key + " succeeded at startup");
    }

    // A failure is blamed on the key only if it recurs while a known key works.
    Result<history::Operation> perform(const history::Operation& operation) {
        constexpr int attempts_max = 5;
        for (int attempts = 0; attempts < attempts_max; ++attempts) {
            PROMTACT_TRY_ASSIGN(history::Operation done, attempt(operation));
            if (done.completed()) return done;
            PROMTACT_TRY(await(known(operation.function)));
        }
        return refusal("the store refused key " + operation.key);
    }

    Result<void> expect(const std::string& key, const std::optional<std::string>& value) {
        constexpr int stale_reads_max = 20;
        for (int reads = 0; reads < stale_reads_max; ++reads) {
            PROMTACT_TRY_ASSIGN(const history::Operation found, read(key));
            if (found.value == value) return {};
            if (found.value) return refusal("key " + key + " had a value that was not its own");
            std::this_thread::sleep_for(pause);
        }
        // A store with a fixed set of keys may ignore the others, but then it ignores them all.
        const std::string lost = "the store did not keep key " + key;
        for (std::uint32_t number = 0; number < trial_keys; ++number) {
            PROMTACT_TRY_ASSIGN(const history::Operation other, read(trial_key(number)));
            if (other.value != trial_value(number)) continue;
            if (other.key == key) return {};
            return Error{
                Errc::corrupt, 0, lost + ", although it acknowledged it and kept " + other.key};
        }
        return refusal(lost);
    }

    Client& client_;
    std::chrono::nanoseconds patience_;
    const std::function<bool()>& go_on_;
};

Result<void> attempt_padded(
    const Padding& padding, const Connection& connection, history::Operation& operation,
    const std::function<bool()>& go_on) {
    if (!connection.client->prepare() || !padding.invoke(*connection.client, operation))
        return Error{Errc::unsupported, 0, "the client broke"};
    if (!go_on()) return Error{Errc::unsupported, 0, "a process exited"};
    return {};
}

// A replica that lags for longer than this costs the run only its large values.
Result<void> await_padded(
    const Padding& padding, const Connection& connection, const std::string& value,
    const std::function<bool()>& go_on) {
    constexpr std::chrono::seconds patience{3};
    constexpr std::chrono::milliseconds pause{50};
    const auto deadline = std::chrono::steady_clock::now() + patience;
    for (;; std::this_thread::sleep_for(pause)) {
        history::Operation read{.key = "k0"};
        PROMTACT_TRY(attempt_padded(padding, connection, read, go_on));
        if (read.value == value) return {};
        const bool damaged = read.value && read.value->size() != value.size();
        if (!damaged && std::chrono::steady_clock::now() < deadline) continue;
        return Error{
            Errc::unsupported, 0,
            "a read through node " + std::to_string(connection.node) +
                (read.completed() ? " returned " + read.value.value_or("nothing")
                                  : " failed: " + read.error)};
    }
}

} // namespace

bool is_fresh_key(std::string_view key) noexcept {
    return key.starts_with(fresh_prefix);
}

Result<void>
Driver::try_fresh_keys(std::chrono::nanoseconds patience, const std::function<bool()>& go_on) {
    PROMTACT_ASSERT(phase_ == Phase::warming_up);
    PROMTACT_ASSERT(waiting_for().empty());
    for (Worker& worker : workers_) {
        for (std::size_t turn = 0; turn < worker.connections.size(); ++turn) {
            if (!worker.mix.checks_fresh_keys || !take_served_turn(worker, turn)) break;
            const Connection& connection = worker.connections[worker.turn];
            if (!refuses_updates(connection.node))
                return KeyTrial(*connection.client, patience, go_on).run(worker.mix.keys);
        }
    }
    return {};
}

bool Driver::is_trial_value(std::string_view value) {
    return value.size() == trial_value(0).size() && value >= trial_value(0) &&
           value <= trial_value(trial_keys);
}

void Driver::record_trial_values(
    std::chrono::nanoseconds patience, const std::function<bool()>& go_on) {
    constexpr std::uint32_t keys_max = 1024;
    PROMTACT_ASSERT(phase_ == Phase::warming_up);
    const auto worker = std::ranges::find_if(
        workers_, [this](Worker& one) { return !one.mix.read_only && take_served_turn(one, 0); });
    if (worker == workers_.end()) return;
    const Connection& connection = worker->connections[worker->turn];
    KeyTrial trial(*connection.client, patience, go_on);
    for (std::uint32_t number = 0; number < std::min(worker->mix.keys, keys_max); ++number) {
        const Result<history::Operation> found = trial.read(workload_key(number));
        if (!found) return; // the workload will meet the same problem, and report it
        if (!found->value || !is_trial_value(*found->value)) continue;
        record_trial_write(*worker, found->key, *found->value);
    }
}

// With an unknown outcome, the write does not count as one that the run has covered.
void Driver::record_trial_write(Worker& worker, const std::string& key, const std::string& value) {
    worker.operations.push_back(
        {.client = worker.id,
         .function = history::Function::write,
         .outcome = history::Outcome::info,
         .key = key,
         .value = value,
         .node = std::to_string(worker.connections[worker.turn].node)});
    const std::lock_guard lock(mutex_);
    written_.try_emplace(key, 0);
}

// Every store has the key k0. Some nodes may take no writes, so each has its turn.
Result<std::string> Driver::write_padded_value(const std::function<bool()>& go_on) {
    constexpr int rounds = 3; // the first writes of a new cluster may time out
    std::uint32_t number = trial_keys;
    std::string error;
    for (int round = 0; round < rounds; ++round) {
        for (Worker& worker : workers_) {
            for (std::size_t turn = 0; turn < worker.connections.size(); ++turn) {
                if (worker.mix.read_only || !take_served_turn(worker, turn)) break;
                history::Operation write{
                    .function = history::Function::write,
                    .key = "k0",
                    .value = trial_value(++number)};
                padding_.add(*write.value);
                record_trial_write(worker, write.key, *write.value);
                PROMTACT_TRY(
                    attempt_padded(padding_, worker.connections[worker.turn], write, go_on));
                if (write.completed()) return *write.value;
                error = write.error;
            }
        }
    }
    return Error{Errc::unsupported, 0, "no write succeeded" + (error.empty() ? "" : ": " + error)};
}

Result<void> Driver::try_padding(const std::function<bool()>& go_on) {
    PROMTACT_ASSERT(phase_ == Phase::warming_up);
    if (padding_.value_bytes() == 0 || workers_.empty()) return {};
    if (generator_) {
        const auto stores = [](const Connection& one) { return one.client->stores_pad(); };
        for (const Worker& worker : workers_) {
            if (!worker.mix.read_only && std::ranges::none_of(worker.connections, stores))
                return Error{Errc::unsupported, 0, R"(the client does not say "storesPad")"};
        }
        return {};
    }
    PROMTACT_TRY_ASSIGN(const std::string value, write_padded_value(go_on));
    for (Worker& worker : workers_) {
        for (std::size_t turn = 0; turn < worker.connections.size(); ++turn) {
            if (!take_served_turn(worker, turn)) break;
            PROMTACT_TRY(await_padded(padding_, worker.connections[worker.turn], value, go_on));
        }
    }
    return {};
}

// Follows an operation that was answered. Returns how many more it got answered.
Result<std::uint64_t> Driver::write_fresh_key(Worker& worker) {
    FreshKeys& fresh = worker.fresh;
    if (worker.mix.fresh_interval_ns == 0) return std::uint64_t{0};
    const bool due = ++fresh.answers >= answers_per_fresh_write && now_ns() >= fresh.next_ns;
    if (!due && fresh.any_written) return std::uint64_t{0};
    fresh.answers = 0;
    fresh.next_ns = now_ns() + worker.mix.fresh_interval_ns;
    const std::string key =
        std::string(fresh_prefix) + std::to_string(fresh.used++ * workers_.size() + worker.id + 1);
    std::uint64_t answered = 0;
    if (worker.mix.checks_fresh_keys) {
        PROMTACT_TRY_ASSIGN(const bool read, perform(worker, {.key = key}));
        if (!read) return answered;
        ++answered;
        // A store that hashes keys to a fixed set of registers can pass the trial.
        if (worker.operations.back().value) {
            worker.operations.pop_back();
            return answered;
        }
    }
    PROMTACT_TRY_ASSIGN(
        const bool written,
        perform(
            worker,
            {.function = history::Function::write, .key = key, .value = unique_value(worker)}));
    fresh.any_written |= written;
    return answered + (written ? 1 : 0);
}

} // namespace promtact::workload
