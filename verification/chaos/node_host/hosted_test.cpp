// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/choice.hpp>
#include <promtact/search/program_scenario.hpp>

#include "chaos/hosted/control_internal.hpp"
#include "chaos/hosted/session_internal.hpp"
#include "chaos/search/kinds_internal.hpp"
#include "datagrams_internal.hpp"

namespace promtact::chaos::hosted::host_test {

using history::Outcome;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

JsonValue json(const std::string& text) {
    return *read_json(text, "test");
}

Result<std::string> scenario(const std::string& fields, const std::string& maelstrom = "") {
    return scenario_with(
        {{"node", "{x}", "${y}", "{}"}, maelstrom},
        R"({"seed": 1, "nodes": 4, "steps": 100,)"
        "\n" +
            fields + "}",
        "s.json");
}

Plan plan_with(const std::string& fields) {
    return *read_plan(*scenario(fields), "s.json");
}

std::set<std::string> drawn_kinds(const std::string& text) {
    std::set<std::string> names;
    const auto kinds = choose_kinds(*ScenarioFile::read(text, "s.json"), "");
    for (const Kind& one : *kinds)
        names.insert(one.name);
    return names;
}

TEST(HostedPlan, KeepsTheMeaningOfASimulatedScenario) {
    const Plan plan =
        plan_with(R"("restartEvery": 60, "faults": [{"type": "crash", "nodes": "leader"}])");
    ASSERT_EQ(plan.faults.size(), 2U);
    for (const auto& entry : plan.faults)
        EXPECT_EQ(plan.disk_actions.at(entry.first), DiskAction::power);
    EXPECT_THAT(client_seats(plan), IsEmpty());
    EXPECT_THAT(plan.cluster.command, ElementsAre("node", "{{x}}", "${y}", "{}"));
}

TEST(HostedPlan, RefusesWhatItCannotRunAtItsPlace) {
    for (const char* fields :
         {R"("workload": {"type": "bank"})", R"("workload": {"sessions": true})",
          R"("crashLosesSent": true)", R"("cluster": {"client": {"command": ["x"]}})",
          R"("faults": [{"type": "reset", "probability": 1}])",
          R"("faults": [{"type": "clock", "nodes": 1, "rate": 1}])",
          R"("faults": [{"type": "link", "from": 1, "to": "clients"}])",
          R"("faults": [{"type": "corrupt", "probability": 1, "detected": false}])"}) {
        const auto refused = scenario(fields);
        ASSERT_FALSE(refused) << fields;
        EXPECT_THAT(refused.error().context, HasSubstr("s.json:2:")) << fields;
    }
}

TEST(HostedPlan, LeavesTheCommandOfAnEarlierScenarioItsWorkload) {
    EXPECT_FALSE(wants_program(R"({"tick": "1s"})", false));
    EXPECT_FALSE(wants_program(R"({"protocol": "program.a", "cluster": {"command": []}})", false));
    EXPECT_TRUE(wants_program(R"({"tick": "1s", "protocol": "program.a"})", false));
    EXPECT_TRUE(wants_program("{}", false));
}

TEST(HostedPlan, ASearchDrawsOnlyWhatTheProgramMustSurvive) {
    const auto maelstrom = drawn_kinds(*scenario(R"("name": "m")", "lin-kv"));
    for (const char* kind :
         {"crash", "restart", "stop", "power", "duplicate", "reset", "client-link"})
        EXPECT_FALSE(maelstrom.contains(kind)) << kind;
    EXPECT_TRUE(maelstrom.contains("split"));
    const std::string ordered =
        *scenario(R"("faults": [{"type": "delay", "base": 1, "keepOrder": true}])");
    EXPECT_FALSE(drawn_kinds(ordered).contains("duplicate"));
    ScenarioFile file = *ScenarioFile::read(ordered, "s.json");
    file.pin_hosting(false);
    EXPECT_TRUE(read_plan(file.text({}, "s.json"), "s.json")->hosting.ordered) << "after shrinking";
}

TEST(HostedLedger, AnUpdateHasOneOutcome) {
    const Declaration declared;
    Ledger ledger(declared);
    ledger.add_request({"cas", "", true});
    EXPECT_TRUE(ledger.note_answer(1, json(R"({"do":"reject","request":1})")));
    EXPECT_TRUE(ledger.note_answer(2, json(R"({"do":"reply","request":1,"value":false})")));
    EXPECT_THAT(ledger.violations(), IsEmpty());
    EXPECT_TRUE(ledger.note_answer(2, json(R"({"do":"reply","request":1,"value":true})")));
    EXPECT_EQ(ledger.violations().size(), 1U);
    EXPECT_FALSE(ledger.note_answer(1, json(R"({"do":"reject","request":2})")));
}

TEST(HostedOperator, OffersUntilAcceptedAndWaitsForTheNewMembers) {
    const Plan plan =
        plan_with(R"("settings": {"members": 3}, "operations": [{"do": "add", "start": 5}])");
    EXPECT_FALSE(declare(json("{}"), plan));
    const Declaration declared = *declare(json(R"({"operations":["add"]})"), plan);
    Operator hands(plan.scenario, declared);
    const NodeIds all{1, 2, 3, 4};
    EXPECT_THAT(hands.offers(4, 2, all), IsEmpty());
    EXPECT_THAT(hands.offers(5, 2, all).at(0).event, HasSubstr(R"("targets":[4])"));
    EXPECT_THAT(hands.offers(6, 2, all), IsEmpty());
    hands.settle(0, 2, Decision::later);
    EXPECT_EQ(hands.offers(7, 3, all).at(0).node, 3U);
    hands.settle(0, 3, Decision::accepted);
    EXPECT_THAT(hands.offers(8, 3, all), IsEmpty());
    EXPECT_THAT(hands.untested(), ElementsAre(HasSubstr("never showed")));
    hands.note_members(1, all, 9);
    hands.note_members(1, {1}, 8);
    EXPECT_EQ(hands.members(), all);
    EXPECT_THAT(hands.untested(), IsEmpty());
}

TEST(HostedConvergence, NeedsEqualAndCompleteReplicas) {
    std::vector<workload::Call> calls;
    for (const Outcome outcome : {Outcome::ok, Outcome::info, Outcome::fail}) {
        calls.push_back(
            {.action = workload::Action::add,
             .value = std::ssize(calls) + 1,
             .record = {.outcome = outcome}});
    }
    const auto problem = [&](const std::vector<std::int64_t>& values) {
        return Convergence(calls).problem({{0, values}});
    };
    EXPECT_EQ(problem({1}), "");
    EXPECT_EQ(problem({1, 2}), "");
    EXPECT_THAT(problem({2}), HasSubstr("lack 1"));
    EXPECT_THAT(problem({1, 3}), HasSubstr("rejected"));
    EXPECT_THAT(problem({1, 1}), HasSubstr("twice"));
    std::map<std::uint32_t, Contents> nodes;
    nodes[1][0] = nodes[2][0] = {1};
    EXPECT_EQ(difference(nodes), "");
    nodes[2][0].push_back(2);
    EXPECT_THAT(difference(nodes), HasSubstr("node 2 has 2, which node 1 lacks"));
    nodes[1][0] = {2, 1};
    EXPECT_THAT(difference(nodes), HasSubstr("node 2 has 1 before 2"));
    calls.push_back({.result = {2}, .record = {.outcome = Outcome::ok}});
    EXPECT_EQ(Convergence(calls).bad_read().text, "");
    calls.back().result.push_back(3);
    EXPECT_THAT(Convergence(calls).bad_read().text, HasSubstr("has 3, which was rejected"));
}

TEST(HostedConvergence, ARegisterKeepsTheLastUpdateOfSomeNode) {
    std::vector<history::Operation> all;
    const auto update = [&all](const char* node, const std::optional<std::string>& value) {
        all.push_back(
            {.function = value ? history::Function::write : history::Function::erase,
             .outcome = Outcome::ok,
             .key = "k0",
             .value = value,
             .begin_ns = 2 * all.size(),
             .end_ns = 2 * all.size() + 1,
             .node = node});
    };
    const auto problem = [&all](const std::vector<std::int64_t>& values) {
        return Convergence(all).problem({{0, values}});
    };
    update("1", "1");
    update("2", "2");
    EXPECT_EQ(problem({1}), "");
    EXPECT_THAT(problem({}), HasSubstr("nil despite"));
    update("1", std::nullopt);
    EXPECT_EQ(problem({}), "");
    EXPECT_EQ(problem({2}), "");
    EXPECT_THAT(problem({1}), HasSubstr("despite \"delete"));
    update("1", "3");
    update("2", "4");
    EXPECT_THAT(problem({}), HasSubstr("nil despite"));
    EXPECT_THAT(problem({2}), HasSubstr("despite \"write 4"));
}

TEST(HostedOperator, DrawsOperationsAndCountsThoseThatTookEffect) {
    Plan plan = plan_with(R"("settings": {"members": 2, "nemesis": 9})");
    const Declaration declared = *declare(json(R"({"operations":["remove","snapshot"]})"), plan);
    EXPECT_THAT(declared.unchecked, IsEmpty());
    std::set<std::size_t> counts;
    for (plan.scenario.seed = 0; plan.scenario.seed < 200; ++plan.scenario.seed) {
        Operator hands(plan.scenario, declared);
        const auto offers = hands.offers(60, 1, {1, 2});
        counts.insert(offers.size());
        for (const Operator::Offer& one : offers) {
            hands.settle(
                one.operation, one.node,
                one.operation == 0 ? Decision::declined : Decision::accepted);
        }
        EXPECT_EQ(hands.goals().at("operation snapshot"), offers.size() - 1);
        EXPECT_EQ(hands.goals().at("operation remove"), 0U);
        EXPECT_THAT(hands.untested(), IsEmpty());
    }
    EXPECT_THAT(counts, ElementsAre(1, 2, 3, 4, 5, 6, 7, 8, 9));
}

TEST(Maelstrom, OnlyDefiniteErrorsMeanThatNothingHappened) {
    const auto outcome = [](const char* f, int code) {
        return *maelstrom_outcome(
            f, json(R"({"type":"error","code":)" + std::to_string(code) + "}"));
    };
    for (const int code : {0, 13, 1000, -11})
        EXPECT_EQ(outcome("write", code), Outcome::info) << code;
    for (const int code : {1, 10, 11, 12, 14, 20, 21, 22, 30})
        EXPECT_EQ(outcome("txn", code), Outcome::fail) << code;
    EXPECT_EQ(outcome("read", 20), Outcome::ok);
    EXPECT_EQ(outcome("cas", 22), Outcome::mismatch);
    EXPECT_FALSE(maelstrom_outcome("read", json(R"({"type":"read_ok"})")));
    EXPECT_FALSE(maelstrom_outcome("cas", json(R"({"type":"write_ok"})")));
}

TEST(Maelstrom, EachServiceIsAsWeakAsItsName) {
    for (const std::string service : {"lin-kv", "seq-kv", "lww-kv"}) {
        MaelstromServices services(1);
        const auto read = [&](const char* client) {
            const auto reply = services.handle(service, client, json(R"({"type":"read","key":1})"));
            return field(json(std::string("{").append(*reply) + "}"), "value").integer;
        };
        bool stale = false;
        bool out_of_order = false;
        for (std::uint64_t value = 1, last = 0; value < 100; ++value) {
            services.handle(
                service, "n0",
                json(R"({"type":"write","key":1,"value":)" + std::to_string(value) + "}"));
            const std::uint64_t seen = read("n1");
            stale |= seen != value;
            out_of_order |= seen < std::exchange(last, seen) || read("n0") != value;
        }
        EXPECT_EQ(stale, service != "lin-kv") << service;
        EXPECT_EQ(out_of_order, service == "lww-kv") << service;
    }
}

TEST(NodeDatagrams, AnOrderedLinkDeliversEveryCompleteMessageInOrder) {
    for (std::uint64_t seed = 0; seed < 50; ++seed) {
        const ChoiceStream choices(seed, Purpose::delay, 0);
        std::uint64_t draws = 0;
        std::multimap<std::uint64_t, std::string> arrivals;
        std::vector<std::string> expected;
        for (std::uint64_t index = 0; index < 40; ++index) {
            const std::string message =
                std::string(700 * choices.below({draws++}, 6), static_cast<char>('0' + index));
            std::vector<std::string> parts = node_host::to_datagrams({1, index}, message);
            choices.below({draws++}, 8) == 0 ? parts.pop_back() : expected.push_back(message);
            for (const std::string& part : parts)
                arrivals.emplace(index + choices.below({draws++}, 10), part);
        }
        arrivals.emplace(1000, "malformed");
        node_host::Inbox inbox(10);
        std::vector<std::string> delivered;
        for (const auto& [time, datagram] : arrivals) {
            inbox.add(datagram, time);
            std::ranges::copy(inbox.take(time), std::back_inserter(delivered));
        }
        EXPECT_TRUE(delivered == expected) << "seed " << seed;
    }
}

} // namespace promtact::chaos::hosted::host_test
