// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <fstream>
#include <map>
#include <memory>

#include <unistd.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/os/process.hpp>
#include <promtact/scenario/read_scenario.hpp>
#include <promtact/sim/node.hpp>
#include <promtact/sim/recording.hpp>
#include <promtact/sim/testing/gtest.hpp>

#include "run/forwarding_session_internal.hpp"
#include "skeleton/register/register.hpp"
#include "temporary_directory.hpp"
#include "test_paths.hpp"

namespace promtact::sim {
namespace node_test {

using engine::Verdict;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

struct Note {
    [[nodiscard]] std::string describe() const { return "note"; }
};

/// A node whose handlers a test supplies.
class Puppet : public Node<std::variant<Note>> {
  public:
    struct Script {
        std::function<void(Puppet&)> start = [](Puppet&) {};
        std::function<void(Puppet&, std::uint64_t)> timer = [](Puppet&, std::uint64_t) {};
        std::function<void(Puppet&)> message = [](Puppet&) {};
        std::function<void(Puppet&, const Request&)> request{};
    };
    explicit Puppet(Script script) : script_(std::move(script)) {}
    void on_start() override { script_.start(*this); }
    void on_timer(std::uint64_t timer) override { script_.timer(*this, timer); }
    void on_message(NodeId, const std::variant<Note>&) override { script_.message(*this); }
    void on_request(const Request& request) override { script_.request(*this, request); }
    [[nodiscard]] std::string describe() const override { return name_; }

    using Node::broadcast, Node::cancel_timer, Node::check, Node::files, Node::now, Node::random,
        Node::reach, Node::reply, Node::reply_cas, Node::set_leader_term, Node::set_timer,
        Node::setting;

  private:
    Script script_;
    std::string name_ = std::to_string(id().value());
};

Protocol puppet(const Puppet::Script& script, const NodeOptions<Puppet>& options = {}) {
    return node_protocol<Puppet>("puppet", options, script);
}

Case case_with(const std::string& fields) {
    const auto read =
        scenario::read_scenario(R"({"seed": 1, "steps": 200, )" + fields + "}", "test");
    EXPECT_TRUE(read) << read.error().context;
    return {.scenario = *read};
}

using Store =
    std::function<void(Puppet&, const std::string& bytes, const std::function<void()>& ack)>;

/// One register on one node, which `store` writes to the file "f".
Protocol cell(const Store& store) {
    const auto serve = [store](Puppet& node, const Request& request) {
        const auto value = from_bytes<std::uint64_t>(node.files().read("f"));
        if (request.command == Command::read) return node.reply(request, value);
        const bool cas = request.command == Command::compare_and_set;
        if (cas) node.reach("cas");
        if (cas && value != request.expected) return node.reply_cas(request, false);
        node.reach(cas ? "swap" : "write");
        store(node, to_bytes(request.value), [&] {
            cas ? node.reply_cas(request, true) : node.reply(request);
        });
    };
    return puppet({.request = serve}, {.goals = {"write", "cas", "swap"}});
}
void store_safely(Puppet& node, const std::string& bytes, const std::function<void()>& ack) {
    node.files().save("f", bytes);
    ack();
}
void ack_early(Puppet& node, const std::string& bytes, const std::function<void()>& ack) {
    ack();
    node.files().save("f", bytes);
}
const std::string restarts =
    R"("nodes": 1, "restartEvery": 7, "workload": {"clients": 2, "expectSeen": 900000})";

int failing_seeds(const Protocol& protocol, Case run) {
    int failures = 0;
    for (run.scenario.seed = 1; run.scenario.seed <= 10; ++run.scenario.seed) {
        const RunReport report = run_case(protocol, run);
        EXPECT_THAT(report.verdict, ::testing::AnyOf(Verdict::pass, Verdict::fail)) << report.text;
        failures += report.verdict == Verdict::fail ? 1 : 0;
    }
    return failures;
}

TEST(Node, CrashesInsideAHandlerExposeOrderingBugs) {
    EXPECT_EQ(failing_seeds(cell(store_safely), case_with(restarts)), 0);
    const Store rename_first = [](Puppet& node, const auto& bytes, const auto& ack) {
        node.files().write("t", bytes);
        node.files().rename("t", "f");
        node.files().sync("f");
        node.files().sync_directory();
        ack();
    };
    const Store in_place = [](Puppet& node, const auto& bytes, const auto& ack) {
        node.files().write("f", bytes);
        node.files().sync("f");
        node.files().sync_directory();
        ack();
    };
    for (const Store& bug : {Store(ack_early), rename_first, in_place})
        EXPECT_GT(failing_seeds(cell(bug), case_with(restarts)), 0);
}

TEST(Node, SurvivesDiskErrorsButNotADiskThatLies) {
    const auto failures = [](const std::string& fault) {
        return failing_seeds(
            cell(store_safely),
            case_with(
                restarts + R"(, "faults": [{"type": "disk", "nodes": 1, "end": 150, "fault": )" +
                fault + "}]"));
    };
    EXPECT_EQ(failures(R"("eio", "probability": 100000)"), 0);
    EXPECT_EQ(failures(R"("slow", "delay": 1)"), 0);
    EXPECT_EQ(failures(R"("full")"), 0);
    EXPECT_GT(failures(R"("lost")"), 0);
}

TEST(Node, ARestartKeepsSyncedFilesAndDropsTimers) {
    std::vector<std::string> seen;
    const auto start = [&](Puppet& node) {
        Files& files = node.files();
        for (const std::string& name : files.list())
            seen.push_back(name + "=" + *files.read(name));
        if (node.now() > 1) return;
        files.save("old", "x");
        files.append("log", "a");
        files.append("log", "b");
        files.sync("log");
        files.remove("old");
        files.sync_directory();
        for (const std::uint64_t timer : {0U, 1U, 2U, 3U})
            node.set_timer(timer, timer * 20);
        node.set_timer(1, 10);
        node.cancel_timer(2);
    };
    const auto timer = [&](Puppet& node, std::uint64_t which) {
        seen.push_back(std::to_string(which) + "@" + std::to_string(node.now()));
    };
    run_case(
        puppet({start, timer}),
        case_with(R"("nodes": 1, "faults": [{"type": "restart", "nodes": 1, "start": 50}])"));
    EXPECT_THAT(seen, ElementsAre("0@5", "1@11", "log=ab")) << "timer 0 waits for four syncs";
}

TEST(Node, MisuseFailsTheRunAndNamesTheCause) {
    const auto text = [](const Puppet::Script& script) {
        const RunReport report =
            run_case(puppet(script), case_with(script.request ? restarts : R"("nodes": 1)"));
        EXPECT_EQ(report.verdict, Verdict::fail);
        return report.text;
    };
    const auto echo = [](Puppet& n) { n.broadcast(Note{}); };
    EXPECT_THAT(text({[](Puppet& n) { n.files().sync("x"); }}), HasSubstr("no such file"));
    EXPECT_THAT(text({[](Puppet& n) { n.files().write("a/b", ""); }}), HasSubstr("a/b"));
    EXPECT_THAT(text({[](Puppet& n) { n.reach("gaol"); }}), HasSubstr("gaol"));
    EXPECT_THAT(text({[](Puppet& n) { n.random(2, 1); }}), HasSubstr("low above high"));
    EXPECT_THAT(text({[](Puppet& n) { n.set_timer(0, n.setting("t", 1)); }}), HasSubstr("\"t\""));
    EXPECT_THAT(text({.start = echo, .message = echo}), HasSubstr("endless"));
    EXPECT_THAT(
        text({.request = [](Puppet& n, const Request& r) { n.reply(r); }}), HasSubstr("reply_cas"));
}

TEST(Node, PropertiesAreCheckedAndStartEachRunAfresh) {
    const Case run = case_with(R"("nodes": 2)");
    const auto for_a_while = [calls = 0](const auto& nodes) mutable {
        return nodes[1]->describe() == "2" && ++calls < 20;
    };
    const Protocol unsafe = puppet({}, {.invariants = {{"young", for_a_while}}});
    const Outcome first = outcome_of(run_case(unsafe, run));
    EXPECT_EQ(first.property, "young");
    EXPECT_GT(first.step, 5U);
    EXPECT_EQ(outcome_of(run_case(unsafe, run)), first);
    const auto late = [](const auto& nodes) { return nodes[0]->now() > 50; };
    EXPECT_EQ(run_case(puppet({}, {.eventually = {{"late", late}}}), run).verdict, Verdict::pass);
    EXPECT_EQ(
        run_case(puppet({}, {.eventually = {{"late", late}}, .within = 9}), run).verdict,
        Verdict::stuck);
    EXPECT_EQ(
        outcome_of(run_case(puppet({[](Puppet& n) { n.check(false, "p"); }}), run)).property, "p");
}

TEST(Roles, FaultsWaitForALeaderAndFollowIt) {
    // Node n leads from step 20 n + 1, in term n.
    const Protocol relay = puppet(
        {[](Puppet& n) { n.set_timer(n.id().value(), std::uint64_t{20} * n.id().value()); },
         [](Puppet& n, std::uint64_t term) { n.set_leader_term(term); }});
    Case run = case_with(R"("nodes": 4, "faults": [
        {"type": "crash", "nodes": "leader", "start": 2, "end": 9},
        {"type": "split", "a": ["leader", "follower"], "b": "others", "start": 90},
        {"type": "crash", "nodes": "leader", "start": 5}])");
    ASSERT_TRUE(relay.problems(run).empty());
    aim_faults(relay, run);
    const std::vector<Fault>& faults = run.scenario.faults;
    EXPECT_THAT(faults[2].a, ElementsAre(NodeId(1)));
    EXPECT_EQ(faults[2].start, Step(22));
    EXPECT_THAT(faults[1].a, ElementsAre(NodeId(2), NodeId(4))) << "node 1 is down";
    EXPECT_THAT(faults[1].b, ElementsAre(NodeId(1), NodeId(3)));
    const RunReport report = run_case(relay, run);
    EXPECT_EQ(report.verdict, Verdict::vacuous);
    EXPECT_THAT(report.text, HasSubstr("crash [leader]"));
}

TEST(Roles, OneRunResolvesThemAllAsRepeatedRunsWould) {
    // A node that hears nothing for a while takes over, so each fault moves the leadership.
    const Protocol takeover = puppet(
        {[](Puppet& n) { n.set_timer(1, 4 + n.id().value()); },
         [](Puppet& n, std::uint64_t timer) {
             if (timer == 1) n.set_leader_term(n.now());
             n.broadcast(Note{});
             n.set_timer(2, 1);
         },
         [](Puppet& n) { n.set_timer(1, n.random(4, 12)); }});
    class Unaimed final : public ForwardingSession {
        using ForwardingSession::ForwardingSession;
        bool step() override { return inner().step(); }
        void finish(const std::function<bool()>& give_up) override { inner().finish(give_up); }
        bool aim(std::size_t, const Fault&) override { return false; }
    };
    const std::array kinds{
        R"("isolate", "nodes")", R"("crash", "nodes")", R"("pause", "nodes")",
        R"("loss", "probability": 1000000, "to")"};
    std::string faults;
    for (std::size_t i = 0; i < 20; ++i) {
        faults += std::string(i == 0 ? "" : ",") + R"({"type": )" + kinds[i % kinds.size()] +
                  R"(: "leader"})";
    }
    Case run = case_with(R"("nodes": 4, "faults": [)" + faults + "]");
    run.scenario.steps = 700;
    for (std::size_t i = 0; i < run.scenario.faults.size(); ++i) {
        run.scenario.faults[i].start = Step(30 * i + 2);
        run.scenario.faults[i].end = Step(30 * i + 22);
    }
    const auto aimed = [&](bool repeats, std::size_t runs) {
        std::size_t started = 0;
        Protocol counted = takeover;
        counted.start = [&](const Case& one) -> std::unique_ptr<Session> {
            ++started;
            return repeats ? std::make_unique<Unaimed>(takeover.start(one)) : takeover.start(one);
        };
        Case resolved = run;
        aim_faults(counted, resolved);
        EXPECT_EQ(started, runs);
        std::set<NodeId> targets;
        for (const Fault& fault : resolved.scenario.faults)
            targets.insert(fault.a.begin(), fault.a.end());
        EXPECT_GT(targets.size(), 1U);
        return scenario::write_scenario(resolved.scenario);
    };
    EXPECT_EQ(aimed(false, 1), aimed(true, 20));
}

TEST(Workload, ControlsTheShareAndSuccessOfCompareAndSets) {
    const auto run = [](const std::string& fields) {
        Case one =
            case_with(R"("nodes": 1, "settings": {"syncSteps": 0}, "workload": {)" + fields + "}");
        one.scenario.steps = 1000;
        RunReport report = run_case(cell(store_safely), one);
        EXPECT_EQ(report.verdict, Verdict::pass) << report.text;
        return report;
    };
    const RunReport usual = run("");
    EXPECT_LT(usual.goals[2].times * 10, usual.goals[1].times);
    EXPECT_EQ(run(R"("compareAndSets": 250000, "expectSeen": 0)").end.trace, usual.end.trace);
    EXPECT_EQ(run(R"("compareAndSets": 0)").goals[1].times, 0U);
    const RunReport seen = run(R"("compareAndSets": 800000, "expectSeen": 1000000)");
    EXPECT_GT(seen.goals[1].times, 3 * seen.goals[0].times);
    EXPECT_LT(seen.goals[1].times, 5 * seen.goals[0].times);
    EXPECT_EQ(seen.goals[2].times, seen.goals[1].times) << "a lone client is never overtaken";
}

TEST(GoogleTestHelper, TheRegisterTemplatePasses) {
    const auto file = test_build_path("engine/sim/skeleton/register/scenario.json");
    const Protocol abd = node_protocol<abd::Register>("@PROJECT@", {.answer_within = 75});
    EXPECT_TRUE(sweep_passes(abd, file, {"--seeds", "10"}));
    EXPECT_FALSE(sweep_passes(abd, "absent.json"));
}

TEST(GoogleTestHelper, APrintedCommandRunsInTheTestProgramItself) {
    const test_support::TemporaryDirectory temporary;
    const auto file = temporary.path() / "scenario.json";
    std::ofstream(file) << scenario::write_scenario(case_with(restarts).scenario);
    const std::vector<std::string> flags{
        "--corpus", temporary.path() / "found", "--shrink-runs", "0", "--jobs", "1"};
    // The command must pick the second of two protocols with one name.
    EXPECT_FALSE(sweep_passes(cell(store_safely), "absent.json"));
    const std::string report = sweep_passes(cell(ack_early), file, flags).message();
    const std::size_t label = report.find("\nagain:");
    ASSERT_NE(label, std::string::npos) << report;
    const std::size_t start = report.find(':', label) + 1;
    const auto replayed = process::run(
        {.argv = {"sh", "-c", report.substr(start, report.find('\n', start) - start)}});
    ASSERT_TRUE(replayed);
    EXPECT_THAT(replayed->out, HasSubstr("the same, event by event")) << replayed->err;
}

class Regress : public ::testing::Test {
  protected:
    void SetUp() override {
        const auto file = temporary_.path() / "scenario.json";
        std::ofstream(file) << scenario::write_scenario(case_with(restarts).scenario);
        const auto result = sweep_passes(
            cell(ack_early), file, {"--corpus", found_ + "/disk", "--shrink-runs", "50"});
        ASSERT_FALSE(result);
        EXPECT_THAT(result.message(), HasSubstr("linearizable"));
    }
    test_support::TemporaryDirectory temporary_{};
    std::string found_ = temporary_.path() / "found";
};

TEST_F(Regress, FailsUntilTheBugIsFixed) {
    const Captured broken = run_captured(run_regress, cell(ack_early), {found_, "--json"});
    EXPECT_EQ(broken.exit, 1);
    EXPECT_THAT(broken.output, HasSubstr(R"("verdict": "fail")"));
    std::ofstream(found_ + "/README.md") << "not a case";
    EXPECT_TRUE(regressions_pass(cell(store_safely), found_));
}

TEST_F(Regress, ANodeThatNeverAnswersIsNoFix) {
    const Protocol mute = puppet({.request = [](Puppet&, const Request&) {}});
    const Captured run = run_captured(run_regress, mute, {found_});
    EXPECT_EQ(run.exit, 1);
    EXPECT_THAT(run.output, HasSubstr("verdict   vacuous"));
}

/// A register that answers after 20 steps, and forgets each write unless it `keeps` them.
Protocol late_cell(
    bool keeps, void (*start)(Puppet&) = [](Puppet&) {}) {
    const auto waiting = std::make_shared<std::map<std::uint64_t, Request>>();
    const auto request = [waiting](Puppet& node, const Request& one) {
        (*waiting)[one.id] = one;
        node.set_timer(one.id, 20);
    };
    const auto timer = [waiting, keeps](Puppet& node, std::uint64_t id) {
        const Request& one = waiting->at(id);
        const auto value = from_bytes<std::uint64_t>(node.files().read("f"));
        if (one.command == Command::read) return node.reply(one, value);
        const bool cas = one.command == Command::compare_and_set;
        if (cas && value != one.expected) return node.reply_cas(one, false);
        if (keeps) node.files().save("f", to_bytes(one.value));
        cas ? node.reply_cas(one, true) : node.reply(one);
    };
    return puppet({.start = start, .timer = timer, .request = request});
}

TEST_F(Regress, ANodeThatAnswersAfterTheEndOfTheCaseIsAFix) {
    EXPECT_TRUE(regressions_pass(late_cell(true), found_));
    EXPECT_THAT(
        run_captured(run_regress, late_cell(false), {found_}).output,
        HasSubstr("steps without faults: "));
}

// The 6 runs sleep for 1 s each. The limit leaves out the wait for a CPU, so load is harmless.
TEST_F(Regress, EachRunOfACaseHasTheWholeTimeLimit) {
    const Protocol sleepy = late_cell(true, [](Puppet& node) {
        if (node.now() <= 1) ::usleep(500'000);
    });
    const Captured run = run_captured(run_regress, sleepy, {found_, "--timeout", "4s"});
    EXPECT_EQ(run.exit, 0) << run.output;
    EXPECT_THAT(run.output, HasSubstr("with its faults repeated"));
}

TEST_F(Regress, ReportsCrashesExitsAndHangs) {
    const auto output = [this](void (*bug)(), const std::string& seconds) {
        const Protocol broken = cell([bug](auto&&...) { bug(); });
        const Captured run =
            run_captured(run_regress, broken, {found_, "--timeout", seconds + "s"});
        EXPECT_EQ(run.exit, 1);
        return run.output;
    };
    EXPECT_THAT(
        output([] { std::abort(); }, "0"), ::testing::ContainsRegex("step [1-9].*verdict   error"));
    EXPECT_THAT(output([] { std::_Exit(0); }, "0"), HasSubstr("verdict   error"));
    EXPECT_THAT(output([] { ::pause(); }, "1"), HasSubstr("verdict   stuck"));
}

TEST_F(Regress, ABadFileOrAnEmptyFolderIsNoPass) {
    std::ofstream(found_ + "/bad.json") << "{";
    const Captured run = run_captured(run_regress, cell(store_safely), {found_});
    EXPECT_EQ(run.exit, 2);
    EXPECT_THAT(run.output, HasSubstr("1 of 2 cases passed"));
    std::filesystem::create_directory(found_ + "/empty");
    EXPECT_FALSE(regressions_pass(cell(store_safely), found_ + "/empty"));
}

TEST(SimNode, ANodeThatStopsAnsweringIsStuck) {
    const auto verdict = [](std::uint64_t until) {
        const auto serve = [until](Puppet& node, const Request& request) {
            if (node.now() < until) node.reply(request);
        };
        const Case run = case_with(R"("nodes": 1, "workload": {"clients": 1, "reads": 1000000},
            "faults": [{"type": "restart", "nodes": 1, "start": 50}])");
        return run_case(puppet({.request = serve}, {.answer_within = 20}), run).verdict;
    };
    EXPECT_EQ(verdict(40), Verdict::stuck);
    EXPECT_NE(verdict(1000), Verdict::stuck);
}

} // namespace node_test
} // namespace promtact::sim
