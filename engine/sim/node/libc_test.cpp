// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include <sys/syscall.h>
#include <unistd.h>

#include <gtest/gtest.h>

#include <promtact/scenario/read_scenario.hpp>
#include <promtact/sim/node.hpp>
#include <promtact/sim/run.hpp>

#include "testing/libc_caller.hpp"

namespace promtact::sim::libc_test {

using testing::Readings;

struct Nothing {
    [[nodiscard]] static std::string describe() { return ""; }
};

/// Calls the shared library in its constructor, 10 ticks later, and in its destructor.
class Caller : public Node<Nothing> {
  public:
    Caller(Readings (*call)(), std::vector<Readings>* results) : call_(call), results_(results) {
        note();
    }
    ~Caller() override { note(); }
    void on_start() override { set_timer(0, 10); }
    void on_timer(std::uint64_t /*timer*/) override { note(); }
    void on_message(NodeId /*from*/, const Nothing& /*message*/) override {}
    void on_request(const Request& /*request*/) override {}
    [[nodiscard]] std::string describe() const override { return ""; }

  private:
    void note() { results_->push_back(call_()); }
    Readings (*call_)();
    std::vector<Readings>* results_;
};

std::vector<Readings> results_of(Readings (*call)(), const std::string& fields) {
    const auto scenario = scenario::read_scenario(R"({"steps": 30, )" + fields + "}", "test");
    EXPECT_TRUE(scenario) << scenario.error().context;
    std::vector<Readings> results;
    const RunReport report =
        run_case(node_protocol<Caller>("caller", {}, call, &results), {.scenario = *scenario});
    EXPECT_FALSE(report.stop.has_value()) << report.text;
    EXPECT_FALSE(report.read_host);
    return results;
}

TEST(SimLibc, ClocksInASharedLibraryShowTheNodesTime) {
    const auto results =
        results_of(testing::read_clocks, R"("seed": 1, "nodes": 1, "tick": "250ms")");
    ASSERT_EQ(results.size(), 3U);
    const Readings at_tick_11{
        {"time", 1'704'067'202},
        {"clock_gettime", 1'002'750'000'000},
        {"timespec_get", 1'704'067'202'750'000'000},
        {"gettimeofday", 1'704'067'202'750'000},
        {"clock", 1'002'750'000},
        {"times", 100'275},
        {"steady_clock", 1'002'750'000'000}};
    EXPECT_EQ(results[1], at_tick_11);
    EXPECT_EQ(results[0].at("clock_gettime"), 1'000'250'000'000);
    EXPECT_EQ(results[2].at("clock_gettime"), 1'007'500'000'000);
}

TEST(SimLibc, ATickIsAMillisecondByDefaultAndClockFaultsApply) {
    const auto results = results_of(
        testing::read_clocks,
        R"("seed": 1, "nodes": 2, "faults": [{"type": "clock", "nodes": 2, "rate": 500000}])");
    ASSERT_EQ(results.size(), 6U);
    const std::set last{results[4].at("clock_gettime"), results[5].at("clock_gettime")};
    EXPECT_EQ(last, (std::set<std::int64_t>{1'000'030'000'000, 1'000'045'000'000}));
}

TEST(SimLibc, RandomNumbersDependOnlyOnTheSeedAndNeverRepeatAfterARestart) {
    const std::string fields = R"("nodes": 2, "restartEvery": 14, "seed": )";
    std::vector<Readings> results = results_of(testing::draw_numbers, fields + "1");
    EXPECT_EQ(results_of(testing::draw_numbers, fields + "1"), results);
    for (const Readings& other : results_of(testing::draw_numbers, fields + "2"))
        results.push_back(other);
    for (const auto& source : results.front()) {
        std::set<std::int64_t> distinct;
        for (const Readings& one : results)
            distinct.insert(one.at(source.first));
        EXPECT_EQ(distinct.size(), results.size()) << source.first;
    }
    for (const Readings& one : results) {
        EXPECT_GE(one.at("rand"), 0);
        EXPECT_LT(one.at("random"), std::int64_t{1} << 31);
        EXPECT_LT(one.at("drand48"), 1'000'000'000'000'000);
    }
}

TEST(SimLibc, CodeOutsideOfNodesGetsTheHostsValues) {
    results_of(testing::read_clocks, R"("seed": 1, "nodes": 1)");
    const auto kernel_ns = [] {
        timespec now{};
        ::syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &now);
        return now.tv_sec * 1'000'000'000 + now.tv_nsec;
    };
    const std::int64_t before = kernel_ns();
    const std::int64_t read = testing::read_clocks().at("clock_gettime");
    EXPECT_LE(before, read);
    EXPECT_LE(read, kernel_ns());
    ::srandom(1);
    EXPECT_EQ(testing::draw_numbers().at("rand"), 1'804'289'383) << "glibc's first for that seed";
}

} // namespace promtact::sim::libc_test
