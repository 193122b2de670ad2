// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The update after the recovery, on a store in memory of which one node changes its habits after
// the load. log_workload_test.cpp has the logs.
#include <algorithm>
#include <numeric>
#include <thread>

#include <gtest/gtest.h>

#include <promtact/workload/driver.hpp>

namespace promtact::chaos::recovery_test {

using history::Outcome;
using workload::Action;
using workload::Call;
using workload::Type;

enum class Habit : std::uint8_t {
    correct,
    drops,
    lags,      // its updates take effect 5 requests later
    straggles, // its first update times out, and takes effect just after the next one
    standby,   // it has never taken an update
    read_only
};

struct Store {
    workload::Driver* driver = nullptr;
    Habit habit = Habit::correct;
    std::uint32_t odd_node = 0;
    std::mutex mutex{}; // guards the members below
    std::map<std::string, std::optional<std::string>> registers{};
    std::map<std::uint64_t, std::vector<std::int64_t>> lists{};
    std::vector<std::int64_t> items{};
    std::multimap<int, std::function<void()>> late{}; // by request
    std::function<void()> straggler{};
    int requests = 0;
    std::atomic<int> odd_updates = 0;

    void begin_request() {
        for (++requests; !late.empty() && late.begin()->first <= requests;)
            late.extract(late.begin()).mapped()();
    }

    Outcome update(std::uint32_t node, const std::function<void()>& effect) {
        if (node == odd_node && habit == Habit::standby) return Outcome::fail;
        const bool odd = node == odd_node && driver->read_back_ns() != UINT64_MAX;
        const Habit now = odd ? habit : Habit::correct;
        if (odd && ++odd_updates == 1 && now == Habit::straggles) {
            straggler = effect;
            return Outcome::info;
        }
        if (now == Habit::read_only) return Outcome::fail;
        if (now != Habit::drops) late.emplace(requests + (now == Habit::lags ? 5 : 0), effect);
        if (straggler) late.emplace(requests, std::exchange(straggler, {}));
        return Outcome::ok;
    }

    void apply(const Call& call) {
        for (const workload::ListStep& step : call.steps)
            if (step.append) lists[step.key].push_back(*step.append);
        if (call.action != Action::transfer) return items.push_back(call.value);
        items[call.key] -= call.value;
        items[call.to] += call.value;
    }
};

class NodeClient final : public workload::Client {
  public:
    NodeClient(Store& store, std::uint32_t node) : store_(store), node_(node) {}

    Result<std::optional<std::uint64_t>> leader_term() override { return Error{Errc::unsupported}; }

    Result<void> invoke(history::Operation& one) override {
        const std::lock_guard lock(store_.mutex);
        store_.begin_request();
        const bool reads = one.function == history::Function::read;
        if (reads) one.value = store_.registers[one.key];
        const auto write = [this, one] { store_.registers[one.key] = one.value; };
        one.outcome = reads ? Outcome::ok : store_.update(node_, write);
        return {};
    }

    Result<void> call(const workload::Spec& spec, Call& call) override {
        const std::lock_guard lock(store_.mutex);
        store_.begin_request();
        std::vector<std::int64_t>& items = store_.items;
        call.record.outcome = Outcome::ok;
        for (workload::ListStep& step : call.steps)
            if (!step.append) step.list = store_.lists[step.key];
        if (call.action == Action::setup) {
            items.assign(spec.keys, spec.balance);
        } else if (call.action == Action::release) {
            std::erase(items, call.value);
        } else if (call.action == Action::acquire && !items.empty()) {
            call.record.outcome = Outcome::mismatch;
        } else if (call.updates()) {
            call.record.outcome = store_.update(node_, [this, call] { store_.apply(call); });
        } else if (spec.type == Type::counter) {
            call.result = {std::reduce(items.begin(), items.end())};
        } else if (call.action == Action::read) {
            call.result = items;
        } else if (call.action == Action::dequeue && !items.empty()) {
            call.result = {items[0]};
            items.erase(items.begin());
        }
        return {};
    }

  private:
    Store& store_;
    std::uint32_t node_;
};

struct Load {
    std::string name;
    std::optional<workload::Spec> spec{};
    std::uint64_t fresh_interval_ns = 0;
};
using Seats = std::vector<std::vector<std::uint32_t>>; // the nodes of each client

constexpr std::uint32_t stuck = 99;

// The node through which a client had the lock when another got it, or 0.
std::uint32_t overrun_holder(std::vector<Call> calls) {
    std::ranges::sort(calls, {}, [](const Call& one) {
        return one.action == Action::acquire ? one.record.end_ns : one.record.begin_ns;
    });
    for (std::string holder; const Call& one : calls) {
        if (!one.ok()) continue;
        if (one.action == Action::acquire && !holder.empty())
            return static_cast<std::uint32_t>(std::stoul(holder));
        holder = one.action == Action::acquire ? one.record.node : "";
    }
    return 0;
}

// The node that is accused, 0 for none, or `stuck`.
std::uint32_t accused(const Load& load, const Seats& seats, Habit habit, std::uint32_t node) {
    Store store{.habit = habit, .odd_node = node};
    workload::Driver driver(node);
    store.driver = &driver;
    if (load.spec) driver.use(*load.spec);
    for (const std::vector<std::uint32_t>& nodes : seats) {
        std::vector<workload::Connection> connections;
        connections.reserve(nodes.size());
        for (const std::uint32_t id : nodes)
            connections.push_back({std::make_unique<NodeClient>(store, id), id});
        driver.add_client(
            std::move(connections),
            {.end_ns = 0, .completed_min = 4, .fresh_interval_ns = load.fresh_interval_ns});
    }
    const auto wait = [&] {
        while (!driver.waiting_for().empty() &&
               (habit != Habit::read_only || store.odd_updates < 10))
            std::this_thread::sleep_for(std::chrono::milliseconds(1));
    };
    wait();
    driver.begin();
    driver.verify_recovery(0);
    driver.finish();
    wait();
    if (!driver.waiting_for().empty()) return stuck;
    driver.stop();
    if (load.name == "lock") return overrun_holder(driver.take_calls());
    return driver.unseen_update().value_or(workload::UnseenUpdate{}).node;
}

TEST(ChaosRecovery, EachNodeMustKeepANewUpdateUnderEveryWorkload) {
    std::vector<Load> loads{{"fixed registers"}, {"fresh keys", {}, 1}};
    for (const Type type :
         {Type::set, Type::counter, Type::queue, Type::bank, Type::list_append,
          Type::rw_register}) {
        const std::string name(to_string(type));
        loads.push_back({name, {{.type = type, .keys = 2}}});
        if (has_transactions(type))
            loads.push_back({"weak " + name, {{.type = type, .consistency = "serializable"}}});
    }
    for (const Load& load : loads) {
        for (std::uint32_t node = 1; node <= 3; ++node) {
            SCOPED_TRACE(load.name + ", node " + std::to_string(node));
            for (const Seats& seats : {Seats{{1}, {2}, {3}, {1}}, Seats{{1, 2, 3}}}) {
                EXPECT_EQ(accused(load, seats, Habit::drops, node), node);
                EXPECT_EQ(accused(load, seats, Habit::read_only, node), stuck);
                EXPECT_EQ(accused(load, seats, Habit::lags, node), 0U);
                EXPECT_EQ(accused(load, seats, Habit::straggles, node), 0U);
            }
            if (load.name == "bank" && node == 1) continue; // the first node must take the setup
            EXPECT_EQ(accused(load, {{1, 2, 3}}, Habit::standby, node), 0U);
        }
    }
}

TEST(ChaosRecovery, ALockThatANodeForgetsGetsASecondHolder) {
    const Load load{"lock", {{.type = Type::lock, .hold_ns = 100'000'000}}};
    for (std::uint32_t node = 1; node <= 3; ++node)
        EXPECT_NE(accused(load, {{1, 3}, {2}}, Habit::drops, node), 0U) << node;
    EXPECT_EQ(accused(load, {{1}, {2}, {1}}, Habit::correct, 1), 0U);
}

} // namespace promtact::chaos::recovery_test
