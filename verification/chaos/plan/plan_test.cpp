// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gmock/gmock.h>

#include <promtact/base/choice.hpp>
#include <promtact/chaos/plan.hpp>
#include <promtact/scenario/read_scenario.hpp>
#include <promtact/workload/json_lines.hpp>

#include "test_paths.hpp"

namespace promtact::chaos {
namespace plan_test {

using testing::HasSubstr;
using Rows = std::vector<std::pair<std::string, std::string>>;

std::string file_with(const std::string& fields) {
    return R"({"seed": "1", "nodes": 3, "steps": 1000, "tick": "10ms",)" + ("\n" + fields) + "}";
}

TEST(ChaosPlan, ReadsTheExamples) {
    for (const char* name :
         {"smoke", "etcd", "etcd-stale-reads", "power", "etcd-power", "etcd-no-fsync",
          "etcd-replace", "etcd-upgrade", "etcd-search", "redis-search", "nats-log",
          "postgres-serializable"}) {
        const auto plan = load_plan(test_source_path("examples/chaos/") + name + ".json");
        EXPECT_TRUE(plan) << plan.error().context;
    }
}

TEST(ChaosPlan, RefusesWhatItCannotHonourByNameAndPlace) {
    std::string many = R"("dropPpm": 1, "faults": [)";
    for (int i = 0; i < 32; ++i)
        many += std::string(R"({"type": "isolate", "nodes": 1})") + (i < 31 ? "," : "]");
    const Rows rows{
        {many, "more than 32"},
        {R"("settings": {"voters": 3})", "\"settings\""},
        {R"("operations": [{"do": "transfer"}])", "\"operations\""},
        {R"("expect": {"goals": ["x"]})", "\"expect\""},
        {R"("key": "time")", "\"key\""},
        {R"("crashLosesSent": true)", "\"crashLosesSent\""},
        {R"("protocol": "paxos")", "\"protocol\""},
        {R"("maxDelay": 6001)", "\"maxDelay\""},
        {R"("workload": {"sessions": true, "repeats": 1})", "\"repeats\""},
        {R"("workload": {"expectSeen": 5})", "\"expectSeen\""},
        {R"("workload": {"compareAndSets": 5}, "cluster": {"client": {"cas": false}})",
         "\"compareAndSets\""},
        {R"("workload": {"clients": 257})", "\"clients\""},
        {R"("workload": {"valueBytes": 102401})", "\"valueBytes\""},
        {R"("workload": {"burst": 0})", "\"burst\""},
        {R"("workload": {"vary": 1})", "must be false, or an object"},
        {R"("workload": {"vary": {"keys": [9, 1]}})", "[LEAST, MOST], from 1 to 50000"},
        {R"("workload": {"vary": {"rate": [1, 9]}})", "\"rate\""},
        {R"("cluster": {"alternatives": {"data": ["a"]}})", "not a built-in name"},
        {R"("cluster": {"alternatives": {"sync": []}})", "1 to 64 strings"},
        {R"("cluster": {"alternatives": {"sync": ["a"]}})", "uses {sync}"},
        {R"("faults": [{"type": "clock", "nodes": 1, "rate": 5}])", "\"clock\""},
        {R"("faults": [{"type": "disk", "nodes": 1, "fault": "latent"}])", "\"latent\""},
        {R"("faults": [{"type": "disk", "nodes": 1, "fault": "slow", "delay": "61s"}])",
         "\"delay\""},
        {R"("settings": {"store": 0})", "\"settings\""},
        {R"("cluster": {"disk": {"fileSystem": "zfs"}})", "\"fileSystem\""},
        {R"("cluster": {"disk": {"size": "1MiB"}})", "\"size\""},
        {R"("faults": [{"type": "clock", "nodes": 1, "jump": "0s"}])", "\"jump\""},
        {R"("faults": [{"type": "clock", "nodes": 1, "jump": "-87601h"}])", "87600h"},
        {R"("cluster": {"clockOffset": "soon"})", "\"clockOffset\""},
        {R"("faults": [{"type": "crash", "nodes": "clients"}])", "only in network faults"},
        {R"("faults": [{"type": "split", "a": "clients", "b": ["clients"]}])", "both sides"},
        {R"("faults": [{"type": "corrupt", "probability": 1, "bits": 2}])", "\"bits\""},
        {R"("faults": [{"type": "delay", "base": "61s"}])", "\"base\""},
        {R"("faults": [{"type": "crash", "nodes": "primary"}])", "\"leader\""},
        {R"("faults": [{"type": "split", "a": "leader", "b": "leader"}])", "both sides"},
        {R"("cluster": {"command": ["x"]}, "faults": [{"type": "crash", "nodes": "leader"}])",
         "\"status\""},
        {R"("cluster": {"command": "x --y"})", "\"command\""},
        {R"("cluster": {"command": []})", "must start with a program"},
        {R"("cluster": {"command": ["x", "{ip}"]})", "{ip}; use {address}"},
        {R"("cluster": {"peer": "{peers}"})", "{peers}"},
        {R"("cluster": {"mayExit": ["*"]})", "needs words of the log line"},
        {R"("cluster": {"failOnLog": [""]})", "needs words of one log line"},
        {R"("cluster": {"failOnLog": ["hash.*differs"]})", "no regular expression"},
        {R"("cluster": {"maxOutage": "0"})", "between 1ms and 24h"},
        {R"("cluster": {"checks": ["./check"]})", "a check is an object"},
        {R"("cluster": {"checks": [{"name": "a"}]})", "is missing"},
        {R"("cluster": {"checks": [{"command": ["a"]}, {"name": "1"}]})", "another check"},
        {R"("cluster": {"command": ["x", "{history}"]})", "{history}"},
        {R"("cluster": {"ready": {"url": "x"}})", "\"url\""},
        {R"("cluster": {"client": {"timeout": "0"}})", "\"timeout\""}};
    for (const auto& [fields, named] : rows) {
        const auto plan = read_plan(file_with(fields), "s.json");
        ASSERT_FALSE(plan) << fields;
        EXPECT_THAT(plan.error().context, AllOf(HasSubstr("s.json:2:"), HasSubstr(named)));
    }
    EXPECT_THAT(
        read_plan(R"({"seed": "1", "nodes": 3, "steps": 9})", "s").error().context,
        HasSubstr("\"tick\""));
    EXPECT_THAT(
        read_plan(file_with(R"("cluster": {"client": {"rate": 100000}})"), "s").error().context,
        HasSubstr("3000000 operations"));
}

TEST(ChaosPlan, AWorkloadHasOneClientPerNodeUnlessItSaysOtherwise) {
    const std::string text = file_with(R"("workload": {"keys": 4})");
    EXPECT_EQ(read_plan(text, "s")->scenario.workload->clients, 3U);
    EXPECT_EQ(scenario::read_scenario(text, "s")->workload->clients, 1U);
    const std::string one = file_with(R"("workload": {"clients": 1})");
    EXPECT_EQ(read_plan(one, "s")->scenario.workload->clients, 1U);
}

TEST(ChaosPlan, RefusesAReadBackThatWouldNotFitInMemory) {
    const auto plan = read_plan(
        R"({"seed": 1, "nodes": 64, "steps": 100, "tick": "1s", "workload": {"keys": 1000000}})",
        "s");
    EXPECT_THAT(plan.error().context, HasSubstr("use fewer keys"));
}

TEST(ChaosPlan, PeriodicRestartsSkipANodeThatIsDown) {
    const Plan plan = *read_plan(
        file_with(R"("restartEvery": 400,
        "faults": [{"type": "crash", "nodes": 2, "start": 300, "end": 500}])"),
        "s");
    ASSERT_EQ(plan.faults.size(), 2U);
    EXPECT_EQ(plan.faults.rbegin()->second.start, Step(800));
    EXPECT_EQ(plan.faults.rbegin()->second.a, std::vector{NodeId(3)});
}

TEST(ChaosPlan, TheSimulatorReadsTheSameFile) {
    const std::string text = file_with(R"("cluster": {"command": ["x"]}, "dropPermille": 20,
        "maxDelay": 4, "restartEvery": 400, "faults": [{"type": "isolate", "nodes": 1}])");
    EXPECT_TRUE(scenario::read_scenario(text, "s"));
    const Plan plan = *read_plan(text, "s");
    std::vector<std::string_view> kinds;
    kinds.reserve(plan.faults.size());
    for (const auto& entry : plan.faults)
        kinds.push_back(to_string(entry.second.kind));
    EXPECT_THAT(kinds, testing::ElementsAre("isolate", "loss", "delay", "restart", "restart"));

    const std::string role = file_with(R"("faults": [{"type": "crash", "nodes": "leader"}])");
    EXPECT_TRUE(read_plan(role, "s"));
    EXPECT_TRUE(scenario::read_scenario(role, "s"));
}

TEST(ChaosPlan, PlaceholdersExpandOnceAndOtherBracesStay) {
    const Rows pieces{
        {"{id}", "7"}, {"{data}", "/a b/{id}"}, {"{{id}}", "{id}"}, {"${HOME}", "${HOME}"},
        {"{}", "{}"},  {"{1,2}", "{1,2}"},      {"-x", "-x"},       {"{\"n\":{id}}", "{\"n\":7}"}};
    for (std::uint64_t seed = 0; seed < 500; ++seed) {
        std::string text;
        std::string expected;
        for (std::uint64_t i = 0; i < seed % 8; ++i) {
            const auto& piece =
                pieces[ChoiceStream(seed, Purpose::workload, 0).below({i}, pieces.size())];
            text += piece.first;
            expected += piece.second;
        }
        EXPECT_EQ(*expand(text, {{"id", "7"}, {"data", "/a b/{id}"}}), expected) << text;
    }
}

TEST(ChaosClientProtocol, AcceptsWhatJsonLibrariesWriteAndRefusesAmbiguity) {
    const workload::Request read{.id = 3, .function = "read"};
    EXPECT_EQ(parse_reply("{\"type\":\"ok\",\"value\":\"5\"}\r", read)->value, "5");
    EXPECT_EQ(parse_reply(R"({"id":3,"f":"read","type":"ok","value":5})", read)->value, "5");
    EXPECT_EQ(parse_reply(R"({"type":"ok","value":null,"error":null})", read)->value, std::nullopt);
    const Rows refused{
        {R"({"type":"ok"})", "\"value\""},
        {R"({"type":"mismatch"})", "\"type\""},
        {R"({"id":2,"type":"fail"})", "\"id\""},
        {"[]", "not an object"},
        {"connecting...", ":1:"}};
    for (const auto& [line, named] : refused)
        EXPECT_THAT(parse_reply(line, read).error().context, HasSubstr(named)) << line;
}

} // namespace plan_test
} // namespace promtact::chaos
