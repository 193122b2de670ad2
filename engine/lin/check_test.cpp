// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <numeric>
#include <set>

#include <gtest/gtest.h>

#include <promtact/base/choice.hpp>
#include <promtact/lin/decide.hpp>

#include "conflict_internal.hpp"
#include "generator_internal.hpp"

namespace promtact::lin {
namespace {

HistoryEvent event(
    std::uint64_t client, std::uint64_t id, HistoryPhase phase, std::string f, std::string value) {
    return {
        .client = client,
        .op_id = id,
        .phase = phase,
        .f = std::move(f),
        .value = std::move(value)};
}

Decision check(std::span<const Operation> operations, const CheckOptions& options = {}) {
    return decide(view_of(operations), options);
}

Decision check_events(const std::vector<HistoryEvent>& events) {
    const auto operations = operations_of(events);
    EXPECT_TRUE(operations) << operations.error().context;
    return check(*operations);
}

constexpr auto invoke = HistoryPhase::invoke;
constexpr auto ok = HistoryPhase::ok;
constexpr auto info = HistoryPhase::info;
constexpr auto fail = HistoryPhase::fail;

TEST(Linearizability, AStaleReadIsAViolationAndNamed) {
    const Decision report = check_events({
        event(1, 1, invoke, "write", "x 1"),
        event(1, 1, ok, "write", ""),
        event(2, 2, invoke, "write", "x 2"),
        event(2, 2, ok, "write", ""),
        event(3, 3, invoke, "read", "x"),
        event(3, 3, ok, "read", "1"),
    });
    EXPECT_EQ(report.verdict, Verdict::violation);
    EXPECT_EQ(report.key, "x");
    EXPECT_TRUE(report.isolated);
    EXPECT_EQ(report.conflict, (std::vector<std::size_t>{1, 2}));
}

TEST(Linearizability, OverlappingOperationsMayTakeEitherOrder) {
    for (const char* seen : {"1", "2"}) {
        const Decision report = check_events({
            event(1, 1, invoke, "write", "x 1"),
            event(2, 2, invoke, "write", "x 2"),
            event(1, 1, ok, "write", ""),
            event(2, 2, ok, "write", ""),
            event(3, 3, invoke, "read", "x"),
            event(3, 3, ok, "read", seen),
        });
        EXPECT_EQ(report.verdict, Verdict::linearizable) << seen;
    }
}

TEST(Linearizability, AnUnknownOutcomeMayHaveHappenedLateOrNever) {
    const auto seen = [](const char* first, const char* second) {
        return check_events({
                                event(1, 1, invoke, "write", "x 1"),
                                event(1, 1, info, "write", ""),
                                event(2, 2, invoke, "read", "x"),
                                event(2, 2, ok, "read", first),
                                event(2, 3, invoke, "read", "x"),
                                event(2, 3, ok, "read", second),
                            })
            .verdict;
    };
    EXPECT_EQ(seen("", ""), Verdict::linearizable);
    EXPECT_EQ(seen("", "1"), Verdict::linearizable);
    EXPECT_EQ(seen("1", "1"), Verdict::linearizable);
    EXPECT_EQ(seen("1", ""), Verdict::violation);
}

TEST(Linearizability, WhatFailedDidNotHappen) {
    const Decision report = check_events({
        event(1, 1, invoke, "write", "x 1"),
        event(1, 1, fail, "write", ""),
        event(2, 2, invoke, "read", "x"),
        event(2, 2, ok, "read", "1"),
    });
    EXPECT_EQ(report.verdict, Verdict::violation);
}

TEST(Linearizability, CompareAndSetMustMeanWhatItSays) {
    const auto verdict = [](const char* old, const char* answer) {
        return check_events({
                                event(1, 1, invoke, "write", "x 1"),
                                event(1, 1, ok, "write", ""),
                                event(1, 2, invoke, "cas", std::string("x ") + old + " 5"),
                                event(1, 2, ok, "cas", answer),
                            })
            .verdict;
    };
    EXPECT_EQ(verdict("1", "true"), Verdict::linearizable);
    EXPECT_EQ(verdict("1", "false"), Verdict::violation);
    EXPECT_EQ(verdict("2", "false"), Verdict::linearizable);
    EXPECT_EQ(verdict("-", "true"), Verdict::violation);
}

TEST(Linearizability, AnEmptyHistoryProvesNothing) {
    EXPECT_EQ(check({}).verdict, Verdict::vacuous); // T8
    EXPECT_EQ(check_events({event(1, 1, invoke, "read", "x")}).verdict, Verdict::vacuous);
}

TEST(Linearizability, ACutOffSearchSaysSo) {
    std::vector<HistoryEvent> events;
    // Values repeat, so only a search can tell that the two reads cannot both be right.
    for (std::uint64_t client = 1; client <= 12; ++client)
        events.push_back(event(client, client, invoke, "write", "x " + std::to_string(client % 6)));
    for (std::uint64_t client = 1; client <= 12; ++client)
        events.push_back(event(client, client, ok, "write", ""));
    events.push_back(event(1, 99, invoke, "read", "x"));
    events.push_back(event(2, 100, invoke, "read", "x"));
    events.push_back(event(1, 99, ok, "read", "1"));
    events.push_back(event(2, 100, ok, "read", "2"));
    const auto operations = operations_of(events);
    ASSERT_TRUE(operations);
    EXPECT_EQ(check(*operations, {.states_max = 10}).verdict, Verdict::budget_exhausted);
    EXPECT_EQ(check(*operations, {.looks_max = 1000}).verdict, Verdict::budget_exhausted);
    const auto verdict = [&](bool give_up) {
        return check(*operations, {.give_up = [give_up] { return give_up; }}).verdict;
    };
    EXPECT_EQ(verdict(true), Verdict::budget_exhausted);
    EXPECT_EQ(verdict(false), Verdict::violation);
    EXPECT_EQ(check(*operations).verdict, Verdict::violation);
}

TEST(Linearizability, MalformedHistoriesAreNamed) {
    const auto error = [](std::vector<HistoryEvent> events) {
        const auto operations = operations_of(events);
        EXPECT_FALSE(operations);
        return operations ? std::string() : operations.error().context;
    };
    EXPECT_EQ(
        error({event(1, 1, ok, "read", "")}),
        "event 1: an answer to client 1 without its question");
    EXPECT_EQ(
        error({event(1, 1, invoke, "read", "x"), event(1, 2, invoke, "read", "x")}),
        "event 2: client 1 asks again without an answer");
    EXPECT_EQ(
        error({event(1, 1, invoke, "increment", "x")}), "event 1: \"increment x\" is no operation");
    EXPECT_EQ(
        error({event(1, 1, invoke, "cas", "x 1 2"), event(1, 1, ok, "cas", "maybe")}),
        "event 2: the answer of a cas is \"true\" or \"false\"");
}

// Forty writes that nobody answered and nobody saw are 2^40 orders to a search that tries them all.
TEST(Linearizability, UnansweredWritesThatNobodySawCostNothing) {
    std::vector<HistoryEvent> events;
    for (std::uint64_t client = 1; client <= 40; ++client)
        events.push_back(event(client, client, invoke, "write", "x " + std::to_string(client)));
    for (std::uint64_t id = 41; id <= 60; ++id) {
        events.push_back(event(99, id, invoke, "read", "x"));
        events.push_back(event(99, id, ok, "read", id == 50 ? "" : "7"));
    }
    const Decision report = check_events(events);
    EXPECT_EQ(report.verdict, Verdict::violation) << "7 was overwritten by nothing";
    EXPECT_LT(report.states, 100U);
}

/// By trying every order of every subset of the unknown ones: no search worth the name.
class BruteForce {
  public:
    explicit BruteForce(std::vector<Operation> operations) : operations_(std::move(operations)) {}
    bool linearizable() { return extend({}, 0); }

  private:
    bool extend(const std::optional<std::string>& value, std::uint64_t done) {
        bool complete = true;
        for (std::size_t i = 0; i < operations_.size(); ++i)
            complete = complete && ((done >> i & 1) != 0 || !operations_[i].answered);
        if (complete) return true;
        if (!tried_.emplace(done, value).second) return false;
        for (std::size_t i = 0; i < operations_.size(); ++i) {
            if ((done >> i & 1) != 0 || !may_be_next(i, done)) continue;
            std::optional<std::string> after;
            if (fits(operations_[i], value, after) && extend(after, done | std::uint64_t{1} << i))
                return true;
        }
        return false;
    }
    bool may_be_next(std::size_t index, std::uint64_t done) const {
        for (std::size_t i = 0; i < operations_.size(); ++i)
            if ((done >> i & 1) == 0 && operations_[i].end < operations_[index].begin) return false;
        return true;
    }
    static bool fits(
        const Operation& operation, const std::optional<std::string>& before,
        std::optional<std::string>& after) {
        after = before;
        if (operation.kind == OperationKind::read)
            return !operation.answered || operation.value == before;
        if (operation.kind == OperationKind::compare_and_set) {
            const bool same = before == operation.expected;
            if (same) after = operation.argument;
            return !operation.answered || operation.succeeded == same;
        }
        after = operation.kind == OperationKind::erase ? std::nullopt : operation.argument;
        if (operation.kind == OperationKind::append) after = before.value_or("") + *after;
        return true;
    }
    std::vector<Operation> operations_;
    std::set<std::pair<std::uint64_t, std::optional<std::string>>> tried_{};
};

std::vector<Operation> random_history(std::uint64_t seed, std::size_t count) {
    std::vector<Operation> operations;
    const auto draw = [&](std::uint64_t i, std::uint64_t n, std::uint64_t bound) {
        return promtact_choose(seed, PROMTACT_PURPOSE_WORKLOAD, i, n) % bound;
    };
    std::vector<std::uint64_t> times;
    for (std::uint64_t i = 0; i < 2 * count; ++i)
        times.push_back(i);
    for (std::uint64_t i = 2 * count; i-- > 1;)
        std::swap(times[i], times[draw(1000 + i, 0, i + 1)]);
    for (std::uint64_t i = 0; i < count; ++i) {
        Operation one{.client = i, .id = i, .key = "x"};
        one.kind = static_cast<OperationKind>(draw(i, 1, 4));
        one.begin = std::min(times[2 * i], times[2 * i + 1]);
        one.answered = draw(i, 2, 5) != 0;
        if (one.answered) one.end = std::max(times[2 * i], times[2 * i + 1]);
        const auto value = [&](std::uint64_t n) -> std::optional<std::string> {
            const std::uint64_t drawn = draw(i, n, 3);
            return drawn == 0 ? std::nullopt : std::optional(std::to_string(drawn));
        };
        one.argument = std::to_string(1 + draw(i, 3, 2));
        one.expected = value(4);
        one.value = value(5);
        one.succeeded = draw(i, 6, 2) == 0;
        operations.push_back(std::move(one));
    }
    return operations;
}

TEST(Linearizability, AgreesWithBruteForceOnSmallHistories) {
    std::size_t good = 0;
    constexpr std::size_t histories = 20'000;
    for (std::uint64_t seed = 0; seed < histories; ++seed) {
        const auto operations = random_history(seed, 2 + seed % 5);
        const Verdict verdict = check(operations, {.answered_min = 0}).verdict;
        const bool expected = BruteForce(operations).linearizable();
        ASSERT_EQ(verdict, expected ? Verdict::linearizable : Verdict::violation)
            << "seed " << seed;
        good += expected ? 1 : 0;
    }
    EXPECT_GT(good, histories / 10);
    EXPECT_LT(good, histories * 9 / 10) << "both answers must be met";
}

/// Nearly correct histories reach deeper into the search than arbitrary ones.
std::vector<Operation> noisy_history(std::uint64_t seed) {
    return generate(
        {.operations = 2 + seed % 11,
         .clients = 1 + seed % 4,
         .values = seed % 5,
         .unknown_percent = seed % 3 * 15,
         .wrong_percent = 25,
         .erases = seed % 7 < 2,
         .appends = seed % 13 < 4,
         .seed = seed});
}

TEST(Linearizability, AgreesWithBruteForceOnUniqueValuesAppendsAndTimeouts) {
    constexpr std::uint64_t histories = 20'000;
    std::uint64_t violations = 0;
    for (std::uint64_t seed = 0; seed < histories; ++seed) {
        const auto operations = noisy_history(seed);
        const Decision decision = decide(view_of(operations), {.answered_min = 0});
        const bool legal = BruteForce(operations).linearizable();
        ASSERT_EQ(decision.verdict, legal ? Verdict::linearizable : Verdict::violation) << seed;
        ASSERT_EQ(decision.conflict.empty(), legal) << seed;
        violations += legal ? 0 : 1;
    }
    EXPECT_GT(violations, histories / 10);
    EXPECT_LT(violations, histories * 4 / 5);
}

// Small histories never get as far as the guided searches, so this runs them directly.
TEST(Linearizability, EveryGuideAgreesWithBruteForce) {
    using detail::Guide;
    const std::function<bool()> no_interruption;
    for (std::uint64_t seed = 0; seed < 12'000; ++seed) {
        const auto operations =
            seed % 3 == 0 ? random_history(seed, 2 + seed % 7) : noisy_history(seed);
        const bool legal = BruteForce(operations).linearizable();
        std::vector<detail::Index> all(operations.size());
        std::iota(all.begin(), all.end(), 0U);
        detail::Problem problem = detail::make_problem(view_of(operations), all);
        const detail::Zones zones = detail::test_zones(problem);
        if (zones.linearizable || !zones.conflict.empty()) continue;
        for (const Guide guide : {Guide::deadline, Guide::invocation, Guide::completion}) {
            detail::Meter meter(no_interruption);
            const detail::Work limit{1'000'000, 1'000'000'000};
            ASSERT_EQ(
                detail::Search(problem, zones, meter, guide).run(limit),
                legal ? Verdict::linearizable : Verdict::violation)
                << seed;
            ASSERT_TRUE(legal || !detail::Search(problem, zones, meter, guide).probe(limit))
                << seed;
        }
    }
}

TEST(Linearizability, AgreesWithBruteForceWhenManyClientsRepeatValues) {
    std::uint64_t violations = 0;
    constexpr std::uint64_t histories = 2'000;
    for (std::uint64_t seed = 0; seed < histories; ++seed) {
        const auto operations = generate(
            {.operations = 16 + seed % 9,
             .clients = 3 + seed % 4,
             .values = 2 + seed % 5,
             .unknown_percent = seed % 3 * 8,
             .wrong_percent = 15,
             .seed = seed,
             .swaps = seed % 7 < 4});
        const bool legal = BruteForce(operations).linearizable();
        ASSERT_EQ(
            decide(view_of(operations)).verdict, legal ? Verdict::linearizable : Verdict::violation)
            << seed;
        violations += legal ? 0 : 1;
    }
    EXPECT_GT(violations, histories / 10);
    EXPECT_LT(violations, histories * 4 / 5);
}

// A conflict decides the verdict when the search is stuck, which small histories never are.
TEST(Linearizability, NoPartOfALinearizableHistoryIsAConflict) {
    const std::function<bool()> no_interruption;
    for (std::uint64_t seed = 0; seed < 4'000; ++seed) {
        const auto operations = noisy_history(seed);
        if (!BruteForce(operations).linearizable()) continue;
        const HistoryView history = view_of(operations);
        std::vector<detail::Index> all(operations.size());
        std::iota(all.begin(), all.end(), 0U);
        const detail::Problem problem = detail::make_problem(history, all);
        detail::Meter meter(no_interruption);
        detail::ConflictFinder finder(history, problem, meter, {10'000'000, 1'000'000'000});
        for (detail::Index i = 0; i < problem.steps.size(); ++i)
            ASSERT_TRUE(finder.find(std::vector{i, i / 3}).empty()) << seed;
    }
}

TEST(Linearizability, LongCorrectHistoriesTakeFewStatesPerOperation) {
    for (const Shape& shape :
         {Shape{}, Shape{.unknown_percent = 5}, Shape{.clients = 64},
          Shape{.clients = 64, .unknown_percent = 5}, Shape{.unknown_percent = 5, .erases = true},
          Shape{.values = 5}, Shape{.appends = true}}) {
        const Decision report = check(generate(shape), {.states_max = 10 * shape.operations});
        EXPECT_EQ(report.verdict, Verdict::linearizable) << shape.clients << " clients";
    }
}

TEST(Linearizability, ManyClientsAndRepeatedValuesTakeFewStatesIfAPlainOrderIsLegal) {
    for (const Applies applies : {Applies::at_invocation, Applies::at_completion}) {
        for (Shape shape :
             {Shape{}, Shape{.unknown_percent = 5}, Shape{.erases = true}, Shape{.appends = true},
              Shape{.swaps = false}, Shape{.swaps = false, .stray_percent = 5},
              Shape{.unknown_percent = 5, .swaps = false, .stray_percent = 100}}) {
            shape.operations = 2000;
            shape.clients = 64;
            shape.applies = applies;
            for (const std::uint64_t values : {5U, 50U, 500U}) {
                shape.values = shape.seed = values;
                EXPECT_EQ(
                    decide(view_of(generate(shape)), {.states_max = 60'000}).verdict,
                    Verdict::linearizable)
                    << values << " values";
            }
        }
    }
}

TEST(Linearizability, AStaleReadIsFoundWhereInvocationOrderIsOtherwiseLegal) {
    for (const bool swaps : {false, true}) {
        auto operations = generate(
            {.operations = 2000,
             .clients = 64,
             .values = 500,
             .swaps = swaps,
             .applies = Applies::at_invocation});
        const std::size_t stale = plant_stale_read(operations);
        const Decision decision = decide(view_of(operations), {.states_max = 1});
        ASSERT_EQ(decision.verdict, Verdict::violation);
        EXPECT_EQ(std::ranges::count(decision.conflict, stale), 1);
    }
}

TEST(Linearizability, UniqueWritesNeedNoSearch) {
    auto operations = generate({.clients = 64, .unknown_percent = 5});
    std::erase_if(operations, [](const Operation& one) { return one.answered && !one.succeeded; });
    const Decision report = check(operations);
    EXPECT_EQ(report.verdict, Verdict::linearizable);
    EXPECT_EQ(report.states, 0U);
}

TEST(Linearizability, AStaleReadAmongManyClientsIsReducedToTwoOperations) {
    auto operations = generate({.operations = 2000, .clients = 64});
    const std::size_t stale = plant_stale_read(operations);
    const Decision decision = decide(view_of(operations), {.states_max = 1});
    EXPECT_EQ(decision.verdict, Verdict::violation);
    EXPECT_TRUE(decision.isolated);
    ASSERT_EQ(decision.conflict.size(), 2U);
    EXPECT_EQ(decision.conflict.back(), stale);
}

TEST(Linearizability, AHardKeyDoesNotHideAViolationOnAnother) {
    auto operations = generate({.clients = 64, .values = 20, .appends = true});
    const CheckOptions options{.states_max = 10'000};
    ASSERT_EQ(check(operations, options).verdict, Verdict::budget_exhausted);
    // Appends, because they too need a share of the search budget.
    for (Operation one : generate({.operations = 30, .wrong_percent = 50, .appends = true})) {
        one.key = "z";
        operations.push_back(std::move(one));
    }
    const Decision report = check(operations, options);
    EXPECT_EQ(report.verdict, Verdict::violation);
    EXPECT_EQ(report.key, "z");
}

/// What forty clients see of one true order: most of them write, and what they write is seldom
/// seen.
std::vector<Operation> busy_history(std::uint64_t seed, std::uint64_t count) {
    std::vector<Operation> operations;
    std::optional<std::string> value;
    constexpr std::uint64_t apart = 10;
    constexpr std::uint64_t longest = 400; // forty at a time
    for (std::uint64_t i = 0; i < count; ++i) {
        const auto draw = [&](std::uint64_t n, std::uint64_t bound) {
            return promtact_choose(seed, PROMTACT_PURPOSE_WORKLOAD, i, n) % bound;
        };
        const std::uint64_t now = longest + i * apart;
        Operation one{.client = i, .id = i, .key = "x", .answered = true};
        one.begin = now - draw(0, longest / 2);
        one.end = now + 1 + draw(1, longest / 2);
        one.argument = std::to_string(i);
        one.expected = std::to_string(draw(2, i + 1));
        const std::uint64_t kind = draw(3, 10);
        one.kind = kind == 0   ? OperationKind::read
                   : kind <= 3 ? OperationKind::compare_and_set
                               : OperationKind::write;
        one.succeeded = one.expected == value;
        if (one.kind == OperationKind::read) one.value = value;
        if (one.kind == OperationKind::write || (kind != 0 && one.succeeded)) value = one.argument;
        operations.push_back(std::move(one));
    }
    return operations;
}

TEST(Linearizability, ManyWritersAndFewReadersAreJudgedInFewStates) {
    constexpr std::uint64_t count = 2000;
    for (std::uint64_t seed = 1; seed <= 20; ++seed) {
        std::vector<Operation> operations = busy_history(seed, count);
        const Decision good = check(operations, {.states_max = 20 * count});
        EXPECT_EQ(good.verdict, Verdict::linearizable) << seed;
        const auto stale = std::find_if(
            operations.begin() + count / 2, operations.end(),
            [](const Operation& one) { return one.kind == OperationKind::read; });
        ASSERT_NE(stale, operations.end());
        stale->value = operations[3].argument;
        EXPECT_NE(check(operations, {.states_max = 20 * count}).verdict, Verdict::linearizable);
    }
}

} // namespace
} // namespace promtact::lin
