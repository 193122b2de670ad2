// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <csignal>
#include <ctime>
#include <fstream>

#include <sched.h>
#include <unistd.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/scenario/read_scenario.hpp>
#include <promtact/sim/node.hpp>
#include <promtact/sim/shrink.hpp>
#include <promtact/sim/testing/gtest.hpp>

#include "run/active_time_internal.hpp"
#include "run/processes_internal.hpp"
#include "temporary_directory.hpp"

namespace promtact::sim {
namespace progress_test {

using engine::Verdict;
using ::testing::HasSubstr;

struct Nothing {
    [[nodiscard]] std::string describe() const { return {}; }
};

/// All nodes of a run share one register, so what they serve is linearizable. Twin runs would
/// share it too.
class Server : public Node<Nothing> {
  public:
    using Handler = std::function<void(Server&, const Request&)>;
    Server(Handler handler, std::optional<std::uint64_t>* value)
        : handler_(std::move(handler)), value_(*value) {}
    void on_start() override {
        if (now() == 1) value_.reset();
    }
    void on_timer(std::uint64_t) override {}
    void on_message(NodeId, const Nothing&) override {}
    void on_request(const Request& request) override { handler_(*this, request); }
    [[nodiscard]] std::string describe() const override { return {}; }

    void apply(const Request& request) {
        if (request.command == Command::write) value_ = request.value;
    }
    void serve(const Request& request) {
        apply(request);
        reply(request, value_);
    }
    using Node::id, Node::now, Node::random, Node::reject, Node::reply, Node::reply_cas,
        Node::reply_unknown;

  private:
    Handler handler_;
    std::optional<std::uint64_t>& value_;
};

class Progress : public ::testing::Test {
  protected:
    Protocol servers(const Server::Handler& handler, std::uint64_t within = 50) {
        return node_protocol<Server>("servers", {.answer_within = within}, handler, &value_);
    }
    static std::string text_with(int nodes, const std::string& workload, const std::string& fault) {
        return R"({"seed": 1, "steps": 1000, "nodes": )" + std::to_string(nodes) +
               R"(, "workload": {"clients": 3, "keys": 1, "compareAndSets": 0)" + workload +
               R"(}, "faults": [{"type": "restart", "nodes": "all", "start": 30})" + fault + "]}";
    }
    static Case
    case_with(int nodes, const std::string& workload = "", const std::string& fault = "") {
        return {.scenario = *scenario::read_scenario(text_with(nodes, workload, fault), "s")};
    }
    static Server::Handler deaf_in(std::uint64_t from, std::uint64_t to) {
        return [from, to](Server& node, const Request& request) {
            if (node.now() < from || node.now() >= to) node.serve(request);
        };
    }
    std::string saved(const std::string& text) {
        std::string file = temporary_.path() / "scenario.json";
        std::ofstream(file) << text;
        return file;
    }

    std::optional<std::uint64_t> value_{};
    test_support::TemporaryDirectory temporary_{};
};

TEST_F(Progress, AStallAfterTheFirstSuccessIsStuckEvenIfItEnds) {
    for (const std::uint64_t end : {2000U, 110U}) {
        const RunReport report = run_case(servers(deaf_in(100, end)), case_with(1));
        ASSERT_EQ(report.verdict, Verdict::stuck) << end;
        EXPECT_EQ(report.stop->violation->property, "requests keep succeeding");
        EXPECT_EQ(report.stop->place.step, Step(150)) << report.text;
    }
    EXPECT_EQ(run_case(servers(deaf_in(100, 110), 250), case_with(1)).verdict, Verdict::pass);
}

TEST_F(Progress, AKindOfRequestThatStopsSucceedingIsStuck) {
    for (const bool rejects : {true, false}) {
        const auto read_only = [rejects](Server& node, const Request& request) {
            if (node.now() < 30 || request.command == Command::read) return node.serve(request);
            rejects ? node.reject(request) : void();
        };
        const RunReport report = run_case(servers(read_only, 600), case_with(2));
        EXPECT_EQ(report.verdict, Verdict::stuck);
        EXPECT_THAT(report.text, HasSubstr("no write has succeeded since step 29"));
    }
}

TEST_F(Progress, AWrittenKeyMustStayReadable) {
    const auto locked = [this](std::uint64_t key, std::uint64_t from, std::uint64_t to) {
        std::map<std::uint64_t, std::optional<std::uint64_t>> data;
        const auto handler = [=](Server& node, const Request& request) mutable {
            const bool refuses = request.key == key && node.now() >= from && node.now() < to;
            if (refuses || node.id() != NodeId(1) || node.now() <= 31) return node.reject(request);
            if (request.command == Command::write) data[request.key] = request.value;
            node.reply(request, data[request.key]);
        };
        Case run = case_with(2);
        run.scenario.workload->keys = 4;
        return run_case(servers(handler, 200), run);
    };
    for (std::uint64_t key = 1; key <= 4; ++key) {
        EXPECT_EQ(locked(key, 0, 9000).verdict, Verdict::stuck);
        EXPECT_THAT(
            locked(key, 100, 9000).text, HasSubstr("every read of key " + std::to_string(key)));
        EXPECT_THAT(locked(key, 900, 9000).text, HasSubstr("the run ended in a stall"));
        EXPECT_EQ(locked(key, 900, 1050).verdict, Verdict::pass);
    }
}

TEST_F(Progress, ManyKeysAndShortRunsHideNoUnreadableKey) {
    const auto verdict = [this](int nodes, std::uint32_t keys, std::uint64_t steps, bool wedged) {
        std::map<std::uint64_t, std::optional<std::uint64_t>> data;
        const auto handler = [=](Server& node, const Request& request) mutable {
            const bool refuses = wedged ? request.key % 2 == 0 : node.random(0, 3) == 0;
            if (refuses || node.id() != NodeId(1) || node.now() <= 31) return node.reject(request);
            if (request.command == Command::write) data[request.key] = request.value;
            node.reply(request, data[request.key]);
        };
        Case run = case_with(nodes);
        run.scenario.workload->keys = keys;
        run.scenario.steps = steps;
        return run_case(servers(handler, 100), run).verdict;
    };
    for (const auto& [nodes, keys, steps] :
         {std::tuple{2, 8U, 150U}, {5, 64U, 200U}, {3, 500U, 1000U}, {1, 10'000U, 2000U}}) {
        EXPECT_EQ(verdict(nodes, keys, steps, true), Verdict::vacuous) << keys;
        EXPECT_EQ(verdict(nodes, keys, steps, false), Verdict::pass) << keys;
    }
}

TEST_F(Progress, ACaseWithoutEventsReplaysByItsTraceHash) {
    const Protocol protocol = servers(deaf_in(100, 2000));
    Recording kept = record(protocol, case_with(1));
    ASSERT_FALSE(std::exchange(kept.events, {}).empty());
    const std::string file = saved(write_recording(kept));
    EXPECT_EQ(run_captured(run_replay, protocol, {file}).exit, 0);
    EXPECT_EQ(run_captured(run_replay, servers(deaf_in(101, 2000)), {file}).exit, 1);
}

TEST_F(Progress, ANodeThatNeverAnswersAgainIsNamedUnlessAFaultStaysOnIt) {
    const auto one_hangs = [](Server& node, const Request& request) {
        if (node.now() < 40 || node.id() != NodeId(2)) node.serve(request);
    };
    EXPECT_THAT(
        run_case(servers(one_hangs, 500), case_with(3)).text,
        HasSubstr("node 2 has answered none of its requests"));
    const std::string slow = R"(, {"type": "clock", "nodes": 2, "rate": 1000})";
    EXPECT_EQ(run_case(servers(one_hangs, 500), case_with(3, "", slow)).verdict, Verdict::pass);
}

TEST_F(Progress, ANodeThatHasNeverAnsweredKeepsRunsAndSweepsFromPassing) {
    const auto one_is_mute = [](Server& node, const Request& request) {
        if (node.id() != NodeId(2)) node.serve(request);
    };
    // The shorter run ends before its requests are overdue.
    for (const std::uint64_t steps : {1000U, 500U}) {
        Case run = case_with(5);
        run.scenario.steps = steps;
        const RunReport report = run_case(servers(one_is_mute, 450), run);
        EXPECT_EQ(report.verdict, Verdict::vacuous) << steps;
        EXPECT_THAT(report.text, HasSubstr("node 2 has never answered")) << steps;
    }
    const auto swept = sweep_passes(
        servers(one_is_mute, 450), saved(text_with(5, "", "")),
        {"--runs", "4", "--jobs", "1", "--twin-every", "0"});
    EXPECT_FALSE(swept);
    EXPECT_THAT(swept.message(), HasSubstr("in 4 of the runs a node never answered"));

    Case waived = case_with(5);
    waived.scenario.settings.push_back({"requireLiveness", 0});
    EXPECT_EQ(run_case(servers(one_is_mute, 450), waived).verdict, Verdict::pass);
}

TEST_F(Progress, ANodeThatOnlyAnswersUnknownDoesNotPass) {
    const auto from =
        [this](std::uint64_t step, bool rejects_reads, const std::string& fault = "") {
            const auto gives_up = [=](Server& node, const Request& request) {
                if (node.now() < step || node.id() != NodeId(2)) return node.serve(request);
                const bool rejects = rejects_reads && request.command == Command::read;
                rejects ? node.reject(request) : node.reply_unknown(request);
            };
            return run_case(servers(gives_up), case_with(3, "", fault));
        };
    for (const bool rejects_reads : {false, true}) {
        const RunReport report = from(100, rejects_reads);
        EXPECT_EQ(report.verdict, Verdict::stuck);
        EXPECT_THAT(report.text, HasSubstr("node 2 has answered \"unknown\" to"));
        EXPECT_THAT(from(970, rejects_reads).text, HasSubstr("the run ended in a stall"));
    }
    const RunReport never = from(0, false);
    EXPECT_EQ(never.verdict, Verdict::vacuous);
    EXPECT_THAT(never.text, HasSubstr("node 2 has never answered other than \"unknown\""));
    EXPECT_EQ(
        from(100, false, R"(, {"type": "clock", "nodes": 2, "rate": 1000})").verdict,
        Verdict::pass);
}

TEST_F(Progress, FrequentUnknownsOfALeaderOrAFollowerPass) {
    const auto unsure = [](Server& node, const Request& request) {
        if (node.random(0, 1) == 0) return node.reply_unknown(request);
        node.id() == NodeId(1) ? node.serve(request) : node.reject(request);
    };
    for (std::uint64_t seed = 1; seed <= 5; ++seed) {
        Case run = case_with(2);
        run.scenario.seed = seed;
        EXPECT_EQ(run_case(servers(unsure), run).text, "") << seed;
    }
}

TEST_F(Progress, TheReplayOfARunThatEndedInAStallDoesNotPass) {
    const Protocol protocol = servers(deaf_in(990, 9000));
    const std::string file = temporary_.path() / "case.json";
    static_cast<void>(
        run_captured(run_simulate, protocol, {"-c", saved(text_with(1, "", "")), "--out", file}));
    const Captured replayed = run_captured(run_replay, protocol, {file});
    EXPECT_THAT(replayed.output, HasSubstr("the run ended in a stall"));
    EXPECT_THAT(replayed.output, HasSubstr("the same, event by event"));
}

TEST_F(Progress, RefusalsAbortsAndLostRequestsOfACorrectProtocolPass) {
    const auto leader_only = [](Server& node, const Request& request) {
        const bool aborts = request.command == Command::write && node.random(0, 1) == 0;
        node.id() != NodeId(1) || aborts ? node.reject(request) : node.serve(request);
    };
    for (std::uint64_t seed = 1; seed <= 5; ++seed) {
        Case rare_writes = case_with(5, R"(, "reads": 950000)");
        rare_writes.scenario.seed = seed;
        EXPECT_EQ(run_case(servers(leader_only), rare_writes).verdict, Verdict::pass) << seed;
    }
    EXPECT_EQ(
        run_case(servers(deaf_in(99, 100)), case_with(1, R"(, "end": 100)")).verdict, Verdict::pass)
        << "the clients have left";
}

TEST_F(Progress, ARunThatEndsInAStallDoesNotPass) {
    const std::vector<Server::Handler> stalls{
        deaf_in(990, 9000),
        [](Server& node, const Request& request) {
            node.now() < 990 ? node.serve(request) : node.reject(request);
        },
        [](Server& node, const Request& request) {
            if (node.now() < 980 || node.id() != NodeId(2)) node.serve(request);
        },
        [](Server& node, const Request& request) {
            const bool refuses = node.now() >= 990 && request.command == Command::read;
            refuses ? node.reject(request) : node.serve(request);
        }};
    for (const Server::Handler& stall : stalls) {
        const RunReport report = run_case(servers(stall), case_with(2));
        EXPECT_EQ(report.verdict, Verdict::vacuous);
        EXPECT_THAT(report.text, HasSubstr("the run ended in a stall"));
        EXPECT_EQ(report.end.step, Step(1000));
    }
    Case run = case_with(1);
    EXPECT_THAT(run_case(servers(stalls[0]), run).text, HasSubstr("raise \"steps\" to 1040"));
    run.scenario.steps = 1040;
    EXPECT_EQ(run_case(servers(stalls[0]), run).verdict, Verdict::stuck);
    EXPECT_EQ(run_case(servers(deaf_in(990, 1010), 250), case_with(1)).verdict, Verdict::pass)
        << "a wait that ends within the bound";
}

TEST_F(Progress, OneRunThatEndsInAStallKeepsASweepFromPassing) {
    const auto sometimes = [hangs =
                                std::make_shared<bool>()](Server& node, const Request& request) {
        if (node.now() < 990) *hangs = node.random(0, 3) == 0;
        if (node.now() < 990 || !*hangs) node.serve(request);
    };
    const auto swept = sweep_passes(
        servers(sometimes), saved(text_with(1, "", "")),
        {"--runs", "16", "--jobs", "1", "--twin-every", "0", "--strategy", "random"});
    EXPECT_FALSE(swept);
    EXPECT_THAT(swept.message(), ::testing::ContainsRegex(": [1-9] of the runs ended in a stall"));
}

TEST_F(Progress, AStallHidesNoSafetyViolation) {
    const auto stalls_then_lies = [](Server& node, const Request& request) {
        if (node.now() < 100) node.serve(request);
        if (node.now() > 200) node.reply(request);
    };
    EXPECT_EQ(run_case(servers(stalls_then_lies), case_with(1)).verdict, Verdict::fail);
}

TEST_F(Progress, ASavedStallEndsAtItsDeadlineAndPassesOnlyOnceItIsFixed) {
    const std::string found = temporary_.path() / "found";
    const auto swept = sweep_passes(
        servers(deaf_in(100, 2000)), saved(text_with(1, "", "")),
        {"--corpus", found, "--jobs", "1", "--twin-every", "0"});
    EXPECT_THAT(swept.message(), HasSubstr("steps 1000 -> 150"));
    EXPECT_FALSE(regressions_pass(servers(deaf_in(100, 2000)), found));
    EXPECT_FALSE(regressions_pass(servers(deaf_in(100, 2000), 100), found)) << "a raised bound";
    EXPECT_TRUE(regressions_pass(servers(deaf_in(0, 0)), found));
}

TEST_F(Progress, OnlyAnswersThatDisagreeAboutTheEffectAreAContradiction) {
    const auto text = [this](void (*again)(Server&, const Request&)) {
        const auto twice = [again](Server& node, const Request& request) {
            node.serve(request);
            again(node, request);
        };
        return run_case(servers(twice), case_with(1)).text;
    };
    EXPECT_THAT(
        text([](Server& node, const Request& request) { node.reject(request); }),
        ::testing::ContainsRegex(
            R"(\(write\).*acknowledged it at step 1, and node 1 rejected it)"));
    EXPECT_EQ(text([](Server& node, const Request& request) { node.serve(request); }), "");
    EXPECT_EQ(text([](Server& node, const Request& request) { node.reply_unknown(request); }), "");

    const auto swaps_once = [](Server& node, const Request& request) {
        if (request.command != Command::compare_and_set) return node.serve(request);
        node.reply_cas(request, true);
        node.reply_cas(request, false);
    };
    Case swaps = case_with(1);
    swaps.scenario.workload->compare_and_sets.reset();
    EXPECT_THAT(run_case(servers(swaps_once), swaps).text, HasSubstr("reported a mismatch"));
}

TEST_F(Progress, ALaterResultOfAReadMustBeLegalToo) {
    // Each read is answered again when the next request arrives, after that has been applied.
    const auto again_with = [this](auto result) {
        const auto last = std::make_shared<std::optional<Request>>();
        const auto handler = [this, last, result](Server& node, const Request& request) {
            node.serve(request);
            if (*last && (*last)->id < request.id) node.reply(**last, result(node, value_));
            if (request.command == Command::read) *last = request;
        };
        return run_case(servers(handler), case_with(1));
    };
    using Value = std::optional<std::uint64_t>;
    EXPECT_EQ(again_with([](Server&, Value now) { return now; }).verdict, Verdict::pass);
    const RunReport invented = again_with([](Server&, Value) { return Value(999'999); });
    ASSERT_EQ(invented.verdict, Verdict::fail);
    EXPECT_EQ(invented.stop->violation->property, "a request has one outcome");
    EXPECT_THAT(invented.text, ::testing::ContainsRegex("answered request .* again.*999999"));
    const RunReport stale =
        again_with([](Server& node, Value now) { return node.now() == 500 ? Value() : now; });
    EXPECT_EQ(stale.verdict, Verdict::fail);
}

TEST_F(Progress, ARejectedWriteThatIsReadIsNamed) {
    const auto rejects_but_applies = [](Server& node, const Request& request) {
        if (node.now() < 5 || request.command == Command::read) return node.serve(request);
        node.apply(request);
        node.reject(request);
    };
    EXPECT_THAT(
        run_case(servers(rejects_but_applies), case_with(1)).text,
        ::testing::ContainsRegex("comes from client .'s write of k1, which was rejected at step"));
}

TEST_F(Progress, AChaosScenarioSaysThatItsServersDidNotRun) {
    const Protocol protocol = servers(deaf_in(0, 0));
    const std::string plain = text_with(1, "", "");
    // It also begins with a byte order mark.
    const std::string chaos = "\xEF\xBB\xBF"
                              R"({"cluster": {}, )" +
                              plain.substr(1);
    const std::string note = "the servers under \"cluster\" did not run";
    EXPECT_THAT(run_captured(run_simulate, protocol, {"-c", saved(chaos)}).output, HasSubstr(note));
    const Captured swept = run_captured(
        run_sweep, protocol,
        {"-c", saved(chaos), "--seed", "7", "--runs", "1", "--twin-every", "0"});
    EXPECT_EQ(swept.exit, 0);
    EXPECT_THAT(swept.output, HasSubstr(note));
    EXPECT_THAT(
        run_captured(run_simulate, protocol, {"-c", saved(plain)}).output,
        ::testing::Not(HasSubstr("cluster")));
}

/// A process that never sleeps, on the CPU that is given.
int start_spinner(const cpu_set_t& cpu) {
    if (const int pid = fork_tied(); pid != 0) return pid;
    if (::sched_setaffinity(0, sizeof cpu, &cpu) != 0) ::_exit(1);
    for (volatile bool on = true; on;) {
    }
    ::_exit(0);
}

// Each of the two gets half of a CPU at best, so wall time would reach the limit too early.
TEST(ActiveTime, DoesNotCountTheWaitForACpu) {
    cpu_set_t cpu{};
    CPU_SET(static_cast<std::size_t>(::sched_getcpu()), &cpu);
    const std::array spinners{start_spinner(cpu), start_spinner(cpu)};
    ASSERT_GT(std::min(spinners[0], spinners[1]), 0);
    ActiveTime active(spinners[0]);
    for (int polls = 0; polls < 20'000 && active.elapsed() < std::chrono::seconds(1); ++polls)
        ::usleep(10'000);
    clockid_t clock{};
    timespec used{};
    EXPECT_EQ(::clock_getcpuclockid(spinners[0], &clock), 0);
    EXPECT_EQ(::clock_gettime(clock, &used), 0);
    EXPECT_GE(active.elapsed(), std::chrono::seconds(1));
    EXPECT_GE(used.tv_sec * 1000 + used.tv_nsec / 1'000'000, 700);
    for (const int pid : spinners) {
        ::kill(pid, SIGKILL);
        wait_for_exit(pid);
    }
}

} // namespace progress_test
} // namespace promtact::sim
