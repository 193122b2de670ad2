// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What makes a failure short and readable: headlines, cuts of idle steps, and folds.
#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/scenario/read_scenario.hpp>
#include <promtact/sim/node.hpp>
#include <promtact/sim/shrink.hpp>
#include <promtact/sim/sweep.hpp>

#include "report_internal.hpp"

namespace promtact::sim {
namespace readable_test {

using engine::Verdict;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;

Case case_with(const std::string& fields, std::uint64_t seed = 1) {
    const auto read = scenario::read_scenario(R"({"seed": 1, )" + fields + "}", "test");
    EXPECT_TRUE(read) << read.error().context;
    Case run{.scenario = *read};
    run.scenario.seed = seed;
    return run;
}

/// The first seed that fails after step 150.
Case late_failure(const Protocol& protocol, const std::string& fields) {
    for (std::uint64_t seed = 1; seed < 500; ++seed) {
        Case run = case_with(fields, seed);
        const RunReport report = run_case(protocol, run);
        if (report.verdict == Verdict::fail && failure_step(report) > Step(150)) return run;
    }
    ADD_FAILURE() << "no seed fails late";
    return {};
}

struct Word {
    std::string name{};
    std::uint64_t number = 0;
    [[nodiscard]] std::string describe() const { return name + " " + std::to_string(number); }
};

struct Quiet : Node<Word> {
    void on_start() override { set_timer(0, 1); }
    void on_timer(std::uint64_t) override {}
    void on_message(NodeId, const Word&) override {}
    void on_request(const Request& request) override { reject(request); }
    [[nodiscard]] std::string describe() const override { return {}; }
    using Node::now;
};

using Predicate = std::function<Holds(const std::vector<const Quiet*>&)>;
RunReport run_with(const Predicate& predicate) {
    return run_case(
        node_protocol<Quiet>("quiet", {.invariants = {{"early", predicate}}}),
        case_with(R"("nodes": 1, "steps": 9)"));
}

TEST(Headline, IsTheTextThatAnInvariantReturns) {
    const auto late = [](const auto& nodes) { return nodes[0]->now() >= 5; };
    const Predicate predicates[] = {
        [late](const auto& nodes) { return late(nodes) ? "it is late" : ""; },
        [late](const auto& nodes) { return std::string(late(nodes) ? "it is late" : ""); },
        [late](const auto& nodes) {
            return late(nodes) ? std::optional<std::string>("it is late") : std::nullopt;
        },
        [late](const auto& nodes) -> Holds {
            if (late(nodes)) return "it is late";
            return true;
        }};
    for (const Predicate& predicate : predicates) {
        const RunReport report = run_with(predicate);
        EXPECT_EQ(report.end.step, Step(5));
        EXPECT_EQ(headline(report), "violated \"early\": it is late");
    }
    const RunReport plain = run_with([late](const auto& nodes) { return !late(nodes); });
    EXPECT_EQ(headline(plain), "violated \"early\"");
    EXPECT_EQ(plain.text, "the invariant does not hold") << "as in saved cases";
}

TEST(Headline, HasTheTextOfALivenessPredicate) {
    const auto text_of_bound = [](const Predicate& predicate) {
        return headline(run_case(
            node_protocol<Quiet>("quiet", {.eventually = {{"done", predicate}}, .within = 5}),
            case_with(R"("nodes": 1, "steps": 9)")));
    };
    EXPECT_THAT(
        text_of_bound([](const auto&) { return "2 are open"; }), EndsWith("ended: 2 are open"));
    EXPECT_THAT(text_of_bound([](const auto&) { return false; }), EndsWith("ended"));
}

TEST(Headline, OfASweepDoesNotClaimThatTheHistoryIsLinearizable) {
    SweepReport report;
    report.failures.push_back(
        {.outcome = {
             .verdict = Verdict::fail, .property = std::string(history_property), .text = "why"}});
    EXPECT_EQ(report.text(), "not linearizable: why");
}

/// Node 1 sends 1, 2, 3, ... and node 2 relies on getting each once.
struct Counting : Quiet {
    void on_timer(std::uint64_t) override {
        if (id() != NodeId(1)) return;
        send(NodeId(2), {"count", ++count});
        set_timer(0, 1);
    }
    void on_message(NodeId, const Word& word) override {
        check(word.number > std::exchange(count, word.number), "in order");
    }
    std::uint64_t count = 0;
};

TEST(IdleSteps, OneDuplicateMovesToTheStart) {
    const Protocol protocol = node_protocol<Counting>("counting");
    for (const std::string key : {"", R"(, "key": "index")"}) {
        const Case run =
            late_failure(protocol, R"("nodes": 2, "steps": 1000, "duplicatePpm": 1000)" + key);
        const ShrinkReport report = shrink(protocol, run);
        EXPECT_EQ(report.after.fates, 1U);
        EXPECT_LE(report.after.steps, 3U);
    }
}

/// Two-phase commit of each write. A participant that hears no decision aborts on its own.
struct Committing : Quiet {
    static constexpr std::uint64_t patience = 6;
    void on_start() override {}
    void on_request(const Request& request) override {
        if (id() != NodeId(1) || request.command != Command::write || open) return reject(request);
        open = request;
        send(NodeId(2), {"prepare", request.id});
    }
    void on_message(NodeId from, const Word& word) override {
        if (word.name == "prepare") {
            send(from, {"yes", word.number});
            set_timer(word.number, patience);
        } else if (word.name == "yes") {
            send(from, {"commit", word.number});
            reply(*std::exchange(open, std::nullopt));
        } else {
            cancel_timer(word.number);
        }
    }
    void on_timer(std::uint64_t) override { check(false, "all decide alike"); }
    std::optional<Request> open{};
};

TEST(IdleSteps, ARequestMovesWithTheLossOfItsMessageAndSurvivesSaving) {
    const Protocol protocol = node_protocol<Committing>("committing");
    const Case run = late_failure(
        protocol, R"("nodes": 2, "steps": 400, "dropPpm": 3000, "workload": {"clients": 2})");
    const ShrinkReport report = shrink(protocol, run);
    EXPECT_EQ(report.after.weight(), 2U);
    EXPECT_LE(report.after.steps, 10U);

    Recording skipping = report.small;
    skipping.run.skipped_turns[1] += 3;
    const Digest128 trace = run_case(protocol, skipping.run).end.trace;
    ASSERT_NE(trace, report.small.outcome.trace);
    std::string text = write_recording(skipping);
    const auto read = read_recording(text, "case");
    ASSERT_TRUE(read) << read.error().context;
    EXPECT_EQ(run_case(protocol, read->run).end.trace, trace);
    const std::string field = "\"skippedTurns\": [";
    text.insert(text.find(field) + field.size(), "[1],");
    EXPECT_THAT(read_recording(text, "case").error().context, HasSubstr("must be 2 numbers"));
}

TEST(IdleSteps, AProposalKeepsItsNumber) {
    struct Alone {
        using Message = int;
        [[nodiscard]] std::span<const NodeId> nodes() const { return {&id, 1}; }
        void tick(NodeId) {}
        void deliver(NodeId, const int&) {}
        void drain(NodeId, engine::Outbox<int>&) {}
        [[nodiscard]] engine::Route route(const int&) const { return {id, id}; }
        [[nodiscard]] Digest128 digest(const int&) const { return {}; }
        NodeId id{1};
    };
    Parts<Alone> parts;
    parts.make = [](const Scenario&) { return std::make_unique<Alone>(); };
    parts.propose = [](auto& engine, Alone&, std::uint64_t number) {
        if (number == 40) engine.violate("no 40", {});
    };
    const ShrinkReport report = shrink(
        protocol<Alone>("alone", parts),
        case_with(R"("nodes": 1, "steps": 400, "proposeEvery": 7)"));
    EXPECT_EQ(report.after.commands, 1U);
    EXPECT_EQ(report.after.steps, 7U);
}

/// Beats and syncs in every step, says something else once, and fails at tick 200.
struct Beating : Quiet {
    void on_timer(std::uint64_t) override {
        set_timer(0, 1);
        if (id() != NodeId(1)) return;
        send(NodeId(2), {now() == 50 ? "news" : "heartbeat", now()});
        files().append("log", "x");
        files().sync("log");
        check(now() < 200, "it is early");
    }
};

TEST(Folds, HideRepeatsButNotWhatIsNewOrCloseToAFailure) {
    const Protocol protocol = node_protocol<Beating>("beating");
    const Recording recording = record(protocol, case_with(R"("nodes": 2, "steps": 300,
        "faults": [{"type": "restart", "nodes": [1], "start": 100}])"));
    const std::string story = story_of(protocol, recording);
    EXPECT_LT(std::ranges::count(story, '\n'), 50) << story;
    EXPECT_THAT(story, Not(HasSubstr("not shown")));
    EXPECT_THAT(
        story,
        ::testing::ContainsRegex("repeats until step [0-9]+: [0-9]+ disk, [0-9]+ heartbeat"));
    EXPECT_THAT(story, HasSubstr("news 50"));
    EXPECT_THAT(story, HasSubstr("step 99  node 1 disk: sync"));
    EXPECT_THAT(story, HasSubstr("heartbeat 199"));
    EXPECT_THAT(story, Not(HasSubstr("heartbeat 150")));
    EXPECT_THAT(story_of(protocol, recording, true), HasSubstr("heartbeat 150"));
}

} // namespace readable_test
} // namespace promtact::sim
