// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// `promtact chaos` as a user runs it.
#include <csignal>

#include <sys/syscall.h>

#include <promtact/block/volume.hpp>
#include <promtact/chaos/network.hpp>
#include <promtact/trace/seccomp_filter.hpp>

#include "command_fixture_internal.hpp"

namespace promtact::chaos {
namespace command_test {

using namespace std::chrono_literals;

TEST_F(ChaosCommand, AFaultThatNeverFiresMakesTheRunVacuous) {
    expect(
        scenario(R"({"type": "restart", "nodes": 2})"), 0, {"1 node restarted", "verdict: pass"});
    expect(scenario(R"({"type": "isolate", "nodes": 2})"), 1, {"\"isolate 2\" never fired"});
    EXPECT_EQ(report().find("verdict")->text, "vacuous");
}

TEST_F(ChaosCommand, OnlyFaultsOnPacketsNeedBpf) {
    const auto without_bpf = [this](const std::string& fault) {
        process::Options options = command(scenario(fault));
        trace::SeccompFilter filter;
        filter.refuse(SYS_bpf, ENOSYS);
        options.before_exec = [program = filter.compile()] { return program.install(); };
        return *process::run(options, {.timeout = 120s});
    };
    const process::Output restart = without_bpf(R"({"type": "restart", "nodes": 2})");
    ASSERT_EQ(restart.exit_code, 0) << restart.out << restart.err;
    EXPECT_EQ(report().find("network")->find("packets")->kind, JsonKind::null);
    for (const char* fault :
         {R"({"type": "isolate", "nodes": 2})", R"({"type": "port", "nodes": 2, "port": 9})"}) {
        const process::Output refused = without_bpf(fault);
        EXPECT_EQ(refused.exit_code, 77);
        EXPECT_THAT(refused.out + refused.err, HasSubstr("CONFIG_BPF_SYSCALL"));
    }
}

TEST_F(ChaosCommand, ALostWriteFailsTheRun) {
    expect(scenario("", "value=null"), 1, {"verdict: fail", "not linearizable"});
    EXPECT_EQ(check_history(), 1);
}

TEST_F(ChaosCommand, ANodeThatExitsFailsTheRunAndItsLogStaysText) {
    const Words words = scenario("", ":", 6000);
    ASSERT_TRUE(write_file_atomic(
        directory / "node.sh", R"(: >"$1/beats"; until [ -e "$1/../key-k0" ]; do sleep 0.02; done
            printf '<i>\033c'; exit 0)"));
    expect(words, 1, {"verdict: fail", "exited with code 0", "<i>\\x1"});
    EXPECT_THAT(text_of(out + "/report.html"), HasSubstr("&lt;i&gt;"));
}

TEST_F(ChaosCommand, AClusterThatDoesNotRecoverIsStuck) {
    patience = "3s";
    expect(scenario("", "type=info"), 1, {"verdict: stuck", "waited 3s for client 0 of node"});
}

TEST_F(ChaosCommand, AClusterThatOnlyAnswersReadsIsStuck) {
    patience = "3s";
    const Words words = scenario("");
    ASSERT_TRUE(write_file_atomic(directory / "client.sh", R"sh(
        while read -r line; do
          case $line in *write*) type=fail;; *) type=ok;; esac
          echo "{\"type\": \"$type\", \"value\": null}"
        done)sh"));
    expect(words, 1, {"verdict: stuck"});
}

TEST_F(ChaosCommand, ABrokenClientIsAnErrorAndAHungOneIsRestarted) {
    expect(scenario("", "echo oops >&2; exit 3"), 1, {"verdict: error", "code 3", "oops"});
    expect(scenario("", "echo hello"), 1, {"verdict: error", "printed `hello`"});
    const std::string hang = "case $file in *key-k?) mkdir once && sleep 600;; esac";
    expect(scenario("", hang), 0, {"verdict: pass"});
    EXPECT_THAT(text_of(out + "/history.edn"), HasSubstr(":info"));
}

TEST_F(ChaosCommand, CrashAndPauseReachEveryProcessOfANode) {
    // The faults of step 0 are in force when the command starts.
    const std::string silent = R"sh(cd "$CHAOS_OUT/data"; rm */beats; touch 2/beats
        until [ $(wc -l <2/beats) -ge 10 ]; do sleep 0.02; done; [ ! -e 1/beats ])sh";
    expect(shell(scenario(R"({"type": "crash", "nodes": 1})"), silent), 0, {"1 node killed"});
    expect(shell(scenario(R"({"type": "pause", "nodes": 1})"), silent), 0, {"1 node stopped"});
    const std::string back = R"sh(cd "$CHAOS_OUT/data"; rm */beats
        until [ -e 1/beats -a -e 2/beats -a $(wc -l <1/starts) = 2 ]; do sleep 0.02; done
        cat 1/starts)sh";
    const Words both = scenario(R"({"type": "crash", "nodes": 1, "end": 20},
                                   {"type": "pause", "nodes": 2, "end": 20})");
    expect(shell(both, back), 0, {"1 1@192.0.2.1,2@192.0.2.2\n1 1@"});
}

TEST_F(ChaosCommand, ACommandRunsOnTheClientsHostAndGivesItsExitCode) {
    const Words words = shell(scenario(""), "echo $CHAOS_NODES; cat /proc/net/fib_trie; exit 42");
    expect(words, 42, {"192.0.2.1 192.0.2.2\n", "192.0.2.254"});
}

TEST_F(ChaosCommand, ACommandDoesNotHideAFaultThatNeverFired) {
    const std::string fault = R"({"type": "isolate", "nodes": 2, "end": )";
    expect(shell(scenario(fault + "5}"), "sleep 0.2"), 1, {"never fired"});
    expect(shell(scenario(fault + "0}", ":", 5), "sleep 0.2"), 1, {"never fired"});
    expect(shell(scenario(fault + "5000}", ":", 5), "sleep 0.2"), 1, {"never fired"});
    expect(shell(scenario(fault + "5000}", ":", 6000), "true"), 1, {"never fired"});
}

TEST_F(ChaosCommand, LeavesAForeignOutputDirectoryAlone) {
    std::filesystem::create_directory(out);
    ASSERT_TRUE(write_file_atomic(out + "/data", "mine"));
    expect(scenario(""), 3, {"is not empty"});
    EXPECT_EQ(*list_directory(out), Words{"data"});
}

TEST_F(ChaosCommand, OneRunEndsWithoutDisturbingAnother) {
    process::Options first = command(shell(
        {"-loss", "100"},
        ": >up; until [ -e go ]; do sleep 0.02; done; echo >/dev/udp/192.0.2.2/9"));
    first.directory = directory.path();
    process::Process waiting = *process::Process::start(first);
    ASSERT_TRUE(eventually([&] { return std::filesystem::exists(directory / "up"); }));
    expect(shell({}, "echo >/dev/udp/192.0.2.2/9"), 0, {"loss=0"});
    ASSERT_TRUE(write_file_atomic(directory / "go", ""));
    EXPECT_EQ(waiting.wait(30s).value().code, 0);
    EXPECT_THAT(text_of(directory / "log"), HasSubstr("loss=1"));
}

TEST_F(ChaosCommand, OnlyBpfObjectsThatNoOtherProcessHoldsCountAsLeftOver) {
    const netns::Inventory before = *netns::take_inventory(netns::Part::bpf_objects);
    process::Options other = command(shell(
        custom(R"("nodes": 1, "steps": 1, "cluster": {"command": ["sleep", "600"]})"),
        ": >up; sleep 600"));
    other.directory = directory.path();
    const process::Process running = *process::Process::start(other);
    ASSERT_TRUE(eventually([&] { return std::filesystem::exists(directory / "up"); }));
    Words theirs = bpf_objects_since(before);
    ASSERT_THAT(theirs, testing::Contains(HasSubstr("promtact_port")));
    EXPECT_TRUE(eventually([&] { return keep_leftovers(theirs).empty(); }));
    const Network ours = *Network::create({.nodes = 1});
    Words all = bpf_objects_since(before);
    EXPECT_THAT(keep_leftovers(all), testing::Contains(HasSubstr("promtact_port")));
}

TEST_F(ChaosCommand, NothingRemainsAfterSigintOrSigkill) {
    const Words words =
        scenario(R"({"type": "delay", "base": 1}, {"type": "pause", "nodes": 1})", ":", 6000);
    for (const int signal : {SIGKILL, SIGINT}) {
        std::filesystem::remove(directory / "log");
        process::Process runner = *process::Process::start(command(words));
        ASSERT_TRUE(eventually([&] {
            return text_of(directory / "log").find("pause 1\n") != std::string::npos;
        })) << text_of(directory / "log");
        EXPECT_GT(processes(), 6);
        ASSERT_TRUE(runner.signal(signal));
        EXPECT_EQ(runner.wait(30s).value().code, 128 + signal);
        EXPECT_TRUE(eventually([&] { return processes() == 0; }));
    }
    EXPECT_EQ(report().find("verdict")->text, "invalid");
}

TEST_F(ChaosCommand, NothingRemainsAfterAKillAtEachStep) {
    process::Options options = command(
        scenario(R"({"type": "delay", "base": 1}, {"type": "restart", "nodes": 1})", ":", 1));
    options.environment.emplace_back();
    int step = 0;
    do {
        options.environment.back() = "PROMTACT_KILL_AT=" + std::to_string(++step);
    } while (process::run(options)->exit_code == 128 + SIGKILL);
    EXPECT_GT(step, 20);
}

TEST_F(ChaosCommand, SingleLinkFlagsActOnPackets) {
    // The peer answers each datagram to a closed port with one ICMP error.
    const std::string probe = "for i in 1 2 3; do echo x >/dev/udp/192.0.2.2/9; done; sleep 0.2";
    for (const Words& flag : std::vector<Words>{
             {"-xdp-drop", "100"},
             {"-tc-drop", "100.0"},
             {"-tc-corrupt", "100"},
             {"-loss", "100"},
             {"-delay", "1.5ms"},
             {"-block-source", "192.0.2.1"},
             {"-block-destination", "192.0.2.2"}})
        expect(shell(flag, probe), 0, {flag[0].substr(1) + "=3"});
    for (const Words& flag : std::vector<Words>{
             {"-loss", "NaN"},
             {"-xdp-drop", "100.1"},
             {"-delay", "61s"},
             {"-delay", "25"},
             {"-block-source", "peer"}})
        expect(flag, 2, {flag[0], flag[1]});
}

TEST_F(ChaosCommand, SingleLinkCorruptionNeverReachesATcpReader) {
    // The peer's namespace is the last one that the banner names.
    const std::string script = R"py(
import re, socket, subprocess, sys
link = subprocess.Popen([sys.argv[1], "chaos", "-yes-really", "-tc-corrupt", "3"],
                        stderr=subprocess.PIPE, text=True)
try:
    host, peer = re.findall(r"--net=\S+", "".join(link.stderr.readline() for _ in range(3)))
    send = "s = S.create_server(('', 9)); print(flush=True); s.accept()[0].sendall(bytes(1 << 20))"
    read = "d = S.create_connection(('192.0.2.2', 9)).makefile('rb').read(); print(d.count(0))"
    python = [sys.executable, "-c"]
    with subprocess.Popen(["nsenter", peer, *python, "import socket as S; " + send],
                          stdout=subprocess.PIPE) as sender:
        sender.stdout.readline()
        subprocess.run(["nsenter", host, *python, "import socket as S; " + read])
finally:
    link.terminate()
hit = int(re.search(r"tc-corrupt=(\d+)", link.communicate()[1])[1])
print("of segments" if 8 <= hit <= 50 else hit)
)py";
    const auto ran =
        process::run({.argv = {"python3", "-c", script, test_build_path("bin/promtact")}});
    ASSERT_TRUE(ran) << describe(ran.error());
    EXPECT_EQ(ran->out, "1048576\nof segments\n") << ran->err;
}

using ChaosExample = ChaosCommand;

TEST_F(ChaosExample, PromtactdPassesTheSmokeScenario) {
    expect(example("smoke"), 0, {"verdict: pass"});
    EXPECT_GE(report().find("leader_changes")->integer, 2U);
    EXPECT_EQ(check_history(), 0);
}

TEST_F(ChaosExample, EtcdPasses) {
    if (!process::find_program("etcd")) GTEST_SKIP() << "needs etcd-server";
    expect(example("etcd"), 0, {"verdict: pass"});
    EXPECT_GE(report().find("leader_changes")->integer, 1U);
}

TEST_F(ChaosExample, EtcdReplacesAMember) {
    if (!process::find_program("etcd")) GTEST_SKIP() << "needs etcd-server";
    expect(example("etcd-replace"), 0, {"through 3 of 4 nodes", "node 3 was retired"});
}

TEST_F(ChaosExample, SerializableReadsOfEtcdAreCaught) {
    if (!process::find_program("etcd")) GTEST_SKIP() << "needs etcd-server";
    expect(example("etcd-stale-reads"), 1, {"verdict: fail", "not linearizable"});
    EXPECT_GT(report().find("faults")->children.at(0).find("fired")->integer, 0U);
    EXPECT_EQ(check_history(), 1);
}

TEST_F(ChaosExample, PromtactdSurvivesPowerCutsAndSoDoesItsSimulation) {
    if (!block::check_host(block::FileSystem::ext4)) GTEST_SKIP() << "needs FUSE and loop devices";
    expect(example("power"), 0, {"3 nodes lost power", "verdict: pass"});
    const auto simulated = process::run(
        {.argv = {test_build_path("bin/promtact"), "simulate", "-c", example("power")[1]}});
    EXPECT_EQ(simulated->exit_code, 0) << simulated->out << simulated->err;
}

TEST_F(ChaosExample, EtcdSurvivesPowerCutsOnlyWithFsync) {
    if (!process::find_program("etcd")) GTEST_SKIP() << "needs etcd-server";
    if (!block::check_host(block::FileSystem::ext4)) GTEST_SKIP() << "needs FUSE and loop devices";
    expect(example("etcd-power"), 0, {"3 nodes lost power", "verdict: pass"});
    expect(example("etcd-no-fsync"), 1, {"verdict: fail", "writes were lost"});
}

} // namespace command_test
} // namespace promtact::chaos
