// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/scenario/read_scenario.hpp>
#include <promtact/sim/node.hpp>
#include <promtact/sim/run.hpp>

namespace promtact::sim::async_test {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using namespace std::string_literals;

struct Nothing {
    [[nodiscard]] static std::string describe() { return ""; }
};

class Writer : public Node<Nothing> {
  public:
    struct Script {
        std::function<void(Writer&)> first{};
        std::function<void(Writer&)> restarted = [](Writer&) {};
        std::function<void(Writer&)> timer{};
        std::function<void(Writer&, const Request&)> request{};
    };
    explicit Writer(Script script) : script_(std::move(script)) {}
    void on_start() override { (now() == 1 ? script_.first : script_.restarted)(*this); }
    void on_timer(std::uint64_t /*timer*/) override { script_.timer(*this); }
    void on_message(NodeId /*from*/, const Nothing& /*message*/) override {}
    void on_request(const Request& request) override { script_.request(*this, request); }
    [[nodiscard]] std::string describe() const override { return ""; }

    using Node::append_async, Node::files, Node::now, Node::random, Node::reject, Node::reply,
        Node::reply_unknown, Node::set_timer, Node::sync_async, Node::sync_directory_async,
        Node::write_async;

  private:
    Script script_;
};

RunReport run(const Writer::Script& script, const std::string& fields, std::uint64_t seed = 1) {
    auto scenario =
        scenario::read_scenario(R"({"seed": 1, "nodes": 1, "steps": 300)" + fields + "}", "test");
    EXPECT_TRUE(scenario) << scenario.error().context;
    scenario->seed = seed;
    return run_case(node_protocol<Writer>("writer", {}, script), {.scenario = *scenario});
}

std::string restart_at(int step, const std::string& more_faults = "") {
    return R"(, "faults": [{"type": "restart", "nodes": 1, "start": )" + std::to_string(step) +
           "}" + more_faults + "]";
}

/// Every content of the durable and empty file "f" that a crash leaves, over many seeds.
std::set<std::string> survivors(const std::function<void(Writer&)>& action, int crash_step = 30) {
    std::set<std::string> found;
    const Writer::Script script{
        .first =
            [](Writer& node) {
                node.files().save("f", "");
                node.set_timer(0, 9);
            },
        .restarted = [&](Writer& node) { found.insert(node.files().read("f").value_or("none")); },
        .timer = action};
    for (std::uint64_t seed = 1; seed <= 60; ++seed)
        EXPECT_NE(run(script, restart_at(crash_step), seed).verdict, engine::Verdict::fail);
    return found;
}

TEST(AsyncIo, ASyncCoversOnlyWritesThatCompletedBeforeIt) {
    EXPECT_THAT(
        survivors([](Writer& n) { n.append_async("f", "a", [&n] { n.sync_async("f", {}); }); }),
        ElementsAre("a"));
    EXPECT_THAT(survivors([](Writer& n) { n.append_async("f", "a", {}); }), ElementsAre("", "a"));
    // Only the seeds count in which the write completes while the sync is in flight.
    int lost = 0;
    for (const bool blocking : {false, true}) {
        for (std::uint64_t seed = 1; seed <= 40; ++seed) {
            std::string order;
            const auto first = [&](Writer& node) {
                node.files().append("f", "");
                node.sync_directory_async({});
                node.append_async("f", "a", [&] { order += 'w'; });
                if (blocking) return node.files().sync("f");
                node.sync_async("f", [&] { order += 's'; });
            };
            const auto restarted = [&](Writer& node) {
                lost += order[0] == 'w' && node.files().read("f") == "" ? 1 : 0;
            };
            run({first, restarted}, restart_at(30) + R"(, "settings": {"syncSteps": 9})", seed);
        }
        EXPECT_GT(std::exchange(lost, 0), 0) << blocking;
    }
}

TEST(AsyncIo, ACrashKeepsOrLosesEachWriteInFlightAndDropsItsCompletion) {
    const auto two_writes = [](Writer& node) {
        node.append_async("f", "a", [] { ADD_FAILURE(); });
        node.write_async("f", 512, "b", [] { ADD_FAILURE(); });
    };
    const std::string tail = std::string(511, '\0') + "b";
    EXPECT_THAT(survivors(two_writes, 11), ElementsAre("", "\0"s + tail, "a", "a" + tail));
}

TEST(AsyncIo, ASyncPromisesNothingUntilItCompletes) {
    const auto write_and_sync = [](Writer& node) {
        node.files().append("f", "a");
        node.sync_async("f", {});
    };
    EXPECT_THAT(survivors(write_and_sync, 11), ElementsAre("", "a"));
    EXPECT_THAT(survivors(write_and_sync, 14), ElementsAre("a"));
}

TEST(AsyncIo, TheNodeRunsWhileRequestsCompleteInAnyOrder) {
    std::set<std::string> orders;
    for (std::uint64_t seed = 1; seed <= 60; ++seed) {
        std::string order;
        const auto first = [&](Writer& node) {
            node.append_async("f", "a", [&] { order += 'a'; });
            node.append_async("f", "b", [&] { order += 'b'; });
            node.set_timer(0, 1);
            EXPECT_EQ(node.files().read("f"), "ab");
        };
        run({.first = first, .timer = [&](Writer&) { order += 't'; }}, "", seed);
        orders.insert(order);
    }
    EXPECT_THAT(orders, ElementsAre("tab", "tba"));
}

TEST(AsyncIo, ATruncationIsDurableAfterASync) {
    const auto shorten = [](Writer& node) {
        node.files().append("f", "abc");
        node.files().sync("f");
        node.files().truncate("f", 1);
    };
    EXPECT_THAT(survivors(shorten), ElementsAre("a", "abc"));
    const auto shorten_and_extend = [&](Writer& node) {
        shorten(node);
        node.files().truncate("f", 2);
        node.files().sync("f");
    };
    EXPECT_THAT(survivors(shorten_and_extend), ElementsAre("a\0"s));
}

/// Random requests on a few files, then a sync of each once all have completed.
struct RandomWorkload {
    int in_flight = 0;
    int rounds = 12;
    std::map<std::string, std::string> synced{};

    void request(Writer& node) {
        const std::string name(1, static_cast<char>('a' + node.random(0, 2)));
        const std::string bytes(node.random(0, 700), static_cast<char>(node.random(1, 255)));
        const std::uint64_t kind = node.files().read(name) ? node.random(0, 9) : 0;
        if (kind == 9) return node.files().rename(name, "a");
        if (kind == 8) return node.files().truncate(name, node.random(0, 900));
        if (kind == 7) return node.files().append(name, bytes);
        ++in_flight;
        const auto done = [this] { --in_flight; };
        if (kind == 6) return node.sync_async(name, done);
        if (kind >= 3) return node.append_async(name, bytes, done);
        node.write_async(name, node.random(0, 1500), bytes, done);
    }
    void tick(Writer& node) {
        for (int i = 0; i < 4 && rounds > 0; ++i)
            request(node);
        if (--rounds >= 0 || in_flight > 0) return node.set_timer(0, 1);
        for (const std::string& name : node.files().list()) {
            synced[name] = node.files().read(name).value_or("");
            node.files().sync(name);
        }
        node.files().sync_directory();
    }
};

TEST(AsyncIo, TheDiskEndsUpWithWhatTheNodeReads) {
    const std::string slow = R"(, {"type": "disk", "nodes": 1, "fault": "slow", "delay": 2,
        "probability": 300000, "end": 280})";
    for (std::uint64_t seed = 1; seed <= 120; ++seed) {
        RandomWorkload workload;
        std::map<std::string, std::string> recovered;
        const auto tick = [&](Writer& node) { workload.tick(node); };
        const auto restarted = [&](Writer& node) {
            for (const std::string& name : node.files().list())
                recovered[name] = node.files().read(name).value_or("");
        };
        run({tick, restarted, tick},
            restart_at(290, seed % 2 == 0 ? slow : "") + R"(, "settings": {"asyncSteps": )" +
                std::to_string(seed % 5) + "}",
            seed);
        ASSERT_FALSE(recovered.empty()) << "seed " << seed;
        ASSERT_TRUE(recovered == workload.synced) << "seed " << seed;
    }
}

TEST(AsyncIo, AnIoErrorRestartsTheNodeWithoutTheCompletion) {
    int restarts = 0;
    const auto first = [](Writer& node) {
        node.append_async("f", "a", [&node] { node.set_timer(0, 10); });
    };
    const auto timer = [](Writer& node) { node.append_async("f", "b", [] { ADD_FAILURE(); }); };
    run({first, [&](Writer&) { ++restarts; }, timer},
        R"(, "faults": [{"type": "disk", "nodes": 1, "fault": "eio", "start": 8, "end": 30}])");
    EXPECT_EQ(restarts, 1);
}

TEST(AsyncIo, MisuseFailsTheRun) {
    const auto text = [](const std::function<void(Writer&)>& first) {
        const RunReport report = run({first}, "");
        EXPECT_EQ(report.verdict, engine::Verdict::fail);
        return report.text;
    };
    EXPECT_THAT(text([](Writer& n) { n.sync_async("f", {}); }), HasSubstr("no such file"));
    EXPECT_THAT(text([](Writer& n) { n.files().truncate("f", 0); }), HasSubstr("no such file"));
    EXPECT_THAT(text([](Writer& n) { n.write_async("f", ~0ULL, "a", {}); }), HasSubstr("1 GiB"));
    const auto flood = [](Writer& node) {
        for (int i = 0; i < 1025; ++i)
            node.append_async("f" + std::to_string(i % 100), "a", {});
    };
    EXPECT_THAT(text(flood), HasSubstr("1024 asynchronous requests"));
}

TEST(UnknownOutcome, AllowsAWriteThatARejectionRulesOut) {
    const auto verdict = [](void (*answer)(Writer&, const Request&)) {
        std::optional<std::uint64_t> value;
        int writes = 0;
        const auto serve = [&](Writer& node, const Request& request) {
            if (request.command == Command::read) return node.reply(request, value);
            value = request.value;
            ++writes % 8 == 0 ? answer(node, request) : node.reply(request);
        };
        const RunReport report =
            run({.first = [](Writer&) {}, .request = serve},
                R"(, "workload": {"clients": 1, "keys": 1, "compareAndSets": 0})");
        EXPECT_GT(writes, 24) << "the client does not wait for its timeout";
        return report.verdict;
    };
    EXPECT_EQ(
        verdict([](Writer& n, const Request& r) { n.reply_unknown(r); }), engine::Verdict::pass);
    EXPECT_EQ(verdict([](Writer& n, const Request& r) { n.reject(r); }), engine::Verdict::fail);
}

} // namespace promtact::sim::async_test
