// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/scenario/read_scenario.hpp>
#include <promtact/sim/model.hpp>
#include <promtact/sim/shrink.hpp>
#include <promtact/sim/workloads.hpp>

#include "report/report_internal.hpp"
#include "testing/disk_register.hpp"

namespace promtact::sim {
namespace model_test {

using engine::Verdict;
using ::testing::HasSubstr;

Case workload_case(const std::string& workload, const std::string& more = "") {
    const auto read = scenario::read_scenario(
        R"({"seed": 1, "nodes": 2, "steps": 80, "workload": {)" + workload + "}" + more + "}",
        "test");
    EXPECT_TRUE(read) << read.error().context;
    return {.scenario = *read};
}
constexpr const char* restart = R"(, "faults": [{"type": "restart", "nodes": [1], "start": 40}])";

/// One lock per key. A client releases what it has acquired.
struct Locks {
    static constexpr std::string_view name = "locks";
    struct Input {
        bool release = false;
        std::uint64_t key = 0;
        [[nodiscard]] std::string describe() const {
            return (release ? "release " : "acquire ") + std::to_string(key);
        }
    };
    struct Output {
        bool granted = true;
        bool operator==(const Output&) const = default;
        [[nodiscard]] std::string describe() const { return granted ? "ok" : "busy"; }
    };
    using State = bool;

    Input generate(Draw& draw) {
        if (const auto held = held_by.extract(draw.client)) return {true, held.mapped()};
        return {false, draw.key};
    }
    void observe(std::uint64_t client, const Input& input, const std::optional<Output>& output) {
        if (!input.release && output && output->granted) held_by[client] = input.key;
    }
    static Access access(const Input& input) {
        return input.release ? Access::write : Access::update;
    }
    static std::uint64_t partition(const Input& input) { return input.key; }
    static Output apply(State& held, const Input& input) {
        return {!std::exchange(held, !input.release) || input.release};
    }

    std::map<std::uint64_t, std::uint64_t> held_by{};
    std::uint64_t states_max = 100'000;
};

struct Forward {
    Request request{};
    [[nodiscard]] std::string describe() const { return std::to_string(request.id); }
};

enum class Flaw : std::uint8_t {
    none,
    unshared,
    rejects_releases,
    rejects_late,
    unknown,
    plain_reply
};

/// Node 1 serves every request from memory.
class Locker : public ModelNode<Locks, Node<Forward>> {
  public:
    explicit Locker(Flaw flaw) : flaw_(flaw) {}
    void on_start() override {}
    void on_timer(std::uint64_t) override {}
    void on_operation(const Request& request, const Input&) override {
        send(flaw_ == Flaw::unshared ? id() : NodeId(1), {request});
    }
    void on_message(NodeId, const Forward& message) override {
        const Request& request = message.request;
        const auto& input = std::any_cast<const Input&>(*input_of(request));
        if (flaw_ == Flaw::plain_reply) return NodeBase::reply(request);
        if (flaw_ == Flaw::rejects_releases && input.release) return reject(request);
        const Output output = Locks::apply(held_[input.key], input);
        if (flaw_ == Flaw::rejects_late && request.id % 7 == 0) return reject(request);
        if (flaw_ == Flaw::unknown && request.id % 7 == 0) return reply_unknown(request);
        reply(request, output);
    }
    [[nodiscard]] std::string describe() const override { return {}; }

  private:
    Flaw flaw_;
    std::map<std::uint64_t, bool> held_{};
};

Protocol locker(Flaw flaw, const Locks& model = {}) {
    return model_protocol<Locker>("locker", {.workloads = {workload_of(model)}}, flaw);
}
const std::string lock_clients = R"("clients": 3, "keys": 4)";

TEST(OwnModel, ACorrectServicePassesAlsoWithUnknownOutcomes) {
    for (const Flaw flaw : {Flaw::none, Flaw::unknown}) {
        const RunReport report = run_case(locker(flaw), workload_case(lock_clients));
        EXPECT_EQ(report.verdict, Verdict::pass) << report.text;
        EXPECT_GT(report.clients.answered, 100U);
    }
}

TEST(OwnModel, AViolationIsShrunkAndExplained) {
    const Protocol protocol = locker(Flaw::unshared);
    const ShrinkReport report = shrink(protocol, workload_case(lock_clients));
    EXPECT_EQ(report.after.commands, 2U);
    const std::string story = story_of(protocol, report.small);
    EXPECT_THAT(
        story,
        ::testing::ContainsRegex(
            "fail: not linearizable: client .'s \"acquire .: ok\" at step [0-9]+ fits no legal "
            "order; after client .'s \"acquire .: ok\" at step [0-9]+ the model returns \"busy\""));
    EXPECT_THAT(
        story, ::testing::ContainsRegex("\\* step [0-9]+  client . <- node 2  acquire .: ok"));
}

TEST(OwnModel, LostStateAndARejectionThatTookEffectAreFound) {
    EXPECT_EQ(
        run_case(locker(Flaw::rejects_late), workload_case(lock_clients)).verdict, Verdict::fail);
    const Case crash = workload_case(R"("clients": 8)", restart);
    EXPECT_EQ(run_case(locker(Flaw::rejects_releases), crash).verdict, Verdict::fail);
}

TEST(OwnModel, WhatWasNotCheckedIsNoPass) {
    const RunReport rejected =
        run_case(locker(Flaw::rejects_releases), workload_case(lock_clients));
    EXPECT_EQ(rejected.verdict, Verdict::vacuous);
    EXPECT_EQ(rejected.text, "no release succeeded");
    EXPECT_EQ(
        run_case(locker(Flaw::none), workload_case(R"("start": 500)")).text,
        "no operation succeeded");
    EXPECT_EQ(
        run_case(locker(Flaw::none, {.states_max = 3}), workload_case(lock_clients)).verdict,
        Verdict::budget_exhausted);
    const RunReport misused = run_case(locker(Flaw::plain_reply), workload_case(lock_clients));
    EXPECT_EQ(misused.verdict, Verdict::fail);
    EXPECT_THAT(misused.text, HasSubstr("reply() in the locks workload"));
}

/// What a program in another language does: it sees JSON only. Node 1 commits to a file.
class JsonStore : public Node<Forward> {
  public:
    struct Flaws {
        bool loses = false;
        bool stale_reads = false; // node 2 answers read-only requests from an empty copy
    };
    explicit JsonStore(Flaws flaws) : flaws_(flaws) {}
    void on_start() override {}
    void on_timer(std::uint64_t) override {}
    void on_request(const Request& request) override {
        const bool writes = json_of(request).value.find("append") != std::string::npos;
        send(flaws_.stale_reads && !writes ? id() : NodeId(1), {request});
    }
    void on_message(NodeId, const Forward& message) override {
        const JsonRequest json = json_of(message.request);
        std::string value;
        if (json.f == "add") append("set", json.value);
        if (json.f == "read") value = list("set");
        if (json.f == "txn") value = transact(read_json(json.value, "request").value());
        const JsonValue parsed = read_json(value.empty() ? "null" : value, "reply").value();
        reply_with(message.request, output_from_json(*input_of(message.request), &parsed).value());
    }
    [[nodiscard]] std::string describe() const override { return {}; }

  private:
    [[nodiscard]] JsonRequest json_of(const Request& request) const {
        return to_json(*input_of(request));
    }
    [[nodiscard]] std::string list(const std::string& key) const {
        return "[" + files().read(key).value_or(" ").substr(1) + "]";
    }
    void append(const std::string& key, const std::string& element) {
        const std::string bytes = files().read(key).value_or("") + "," + element;
        if (!flaws_.loses) files().save(key, bytes);
    }
    std::string transact(const JsonValue& steps) {
        std::string text;
        for (const JsonValue& step : steps.children) {
            const std::string key = std::to_string(step.children[1].integer);
            const std::string element = std::to_string(step.children[2].integer);
            const std::string& f = step.children[0].text;
            if (f == "append") append(key, element);
            text += ",[\"" + f + "\"," + key + "," + (f == "r" ? list(key) : element) + "]";
        }
        return "[" + text.substr(1) + "]";
    }

    Flaws flaws_;
};

Protocol json_store(JsonStore::Flaws flaws = {}) {
    return node_protocol<JsonStore>("store", {.workloads = built_in_workloads()}, flaws);
}

TEST(BuiltInWorkloads, ASetMustKeepItsElements) {
    const std::string set = R"("type": "set", "clients": 3)";
    const RunReport correct = run_case(json_store(), workload_case(set, restart));
    EXPECT_EQ(correct.verdict, Verdict::pass) << correct.text;
    const Protocol lossy = json_store({.loses = true});
    const ShrinkReport report = shrink(lossy, workload_case(set));
    EXPECT_EQ(report.after.commands, 2U);
    EXPECT_THAT(
        story_of(lossy, report.small), HasSubstr("fail: violated \"set semantics\": lost: "));
    for (const std::string reads : {"0", "1000000"}) {
        const Case one_sided = workload_case(set + R"(, "reads": )" + reads);
        EXPECT_EQ(run_case(lossy, one_sided).verdict, Verdict::vacuous) << reads;
    }
}

TEST(BuiltInWorkloads, ListAppendIsCheckedAtTheLevelOfTheScenario) {
    const std::string lists = R"("type": "list-append", "clients": 3, "keys": 2)";
    Case run = workload_case(lists);
    run.scenario.steps = 700; // long enough to replace a key
    const RunReport correct = run_case(json_store(), run);
    EXPECT_EQ(correct.verdict, Verdict::pass) << correct.text;

    const Protocol stale = json_store({.stale_reads = true});
    const ShrinkReport report = shrink(stale, workload_case(lists));
    EXPECT_LE(report.after.commands, 3U);
    EXPECT_THAT(
        story_of(stale, report.small),
        HasSubstr("fail: violated \"isolation level strict-serializable\": G-single-realtime"));
    const RunReport weaker =
        run_case(stale, workload_case(lists + R"(, "consistency": "serializable")"));
    EXPECT_EQ(weaker.verdict, Verdict::pass) << weaker.text;
    const auto read = read_recording(write_recording(report.small), "case");
    ASSERT_TRUE(read) << read.error().context;
    EXPECT_EQ(read->run.scenario.workload, report.small.run.scenario.workload);
}

TEST(BuiltInWorkloads, AMalformedReplyIsRefused) {
    const std::any read = SetModel::Input{.read = true};
    const std::any txn = ListAppendModel::Input{{{false, 1, 7}, {true, 2, 0}}};
    EXPECT_EQ(to_json(txn).value, R"([["append",1,7],["r",2,null]])");
    const auto fits = [](const std::any& input, const std::string& text) {
        const JsonValue value = read_json(text, "reply").value();
        return output_from_json(input, &value).has_value();
    };
    EXPECT_FALSE(output_from_json(read, nullptr));
    EXPECT_FALSE(output_from_json(txn, nullptr));
    EXPECT_TRUE(fits(read, "[3, -1]"));
    for (const char* text : {"3", "[\"3\"]", "[1.5]", "[9223372036854775808]", "{}"})
        EXPECT_FALSE(fits(read, text)) << text;
    EXPECT_TRUE(fits(txn, R"([["append",1,7],["r",2,[4]]])"));
    for (const char* text :
         {R"([["append",1,7]])", R"([["append",1,8],["r",2,[]]])", R"([["append",1,7],["r",1,[]]])",
          R"([["append",1,7],["r",2,4]])", R"([["r",1,7],["r",2,[]]])", R"([7,["r",2]])"})
        EXPECT_FALSE(fits(txn, text)) << text;
}

TEST(BuiltInWorkloads, WhatAProtocolCannotRunIsRefused) {
    const Protocol adapter = testing::disk_register();
    const Protocol store = json_store();
    const Protocol locks = locker(Flaw::none);
    const std::tuple<const Protocol*, const char*, const char*> refused[] = {
        {&adapter, R"("type": "set")", "only the workload \"register\""},
        {&adapter, R"("consistency": "serializable")", "no consistency levels"},
        {&locks, R"("type": "register")", "no workload \"register\"; it has locks"},
        {&locks, R"("deletes": 5)", "\"deletes\" does not apply"},
        {&store, R"("consistency": "serializable")", "does not apply to the register"},
        {&store, R"("type": "set", "keys": 2)", "one key"},
        {&store, R"("type": "list-append", "consistency": "x")", "one of read-committed"}};
    for (const auto& [protocol, workload, text] : refused) {
        const auto problems = protocol->problems(workload_case(workload));
        ASSERT_EQ(problems.size(), 1U) << workload;
        EXPECT_THAT(problems[0].text, HasSubstr(text));
    }
}

} // namespace model_test
} // namespace promtact::sim
