// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Ordinary programs run as nodes without disturbing each other or the host.
#include <algorithm>

#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>

#include <promtact/chaos/network.hpp>
#include <promtact/sandbox/pid_namespace.hpp>
#include <promtact/sandbox/sandbox.hpp>

#include "command_fixture_internal.hpp"

namespace promtact::chaos {
namespace isolation_test {

class ChaosIsolation : public ChaosCommand {
  protected:
    // Two nodes run `script` with their id as $1. They are ready once it has ended well.
    Words nodes_run(const std::string& script, const std::string& faults = "") {
        Words words = custom(
            R"("nodes": 2, "steps": 6000, "cluster": {"peer": "{hostname}",
            "command": ["sh", "node.sh", "{id}", "{data}", "{peers}"],
            "ready": {"command": ["test", "-e", "{data}/done"]}}, "faults": [)" +
            faults + "]");
        const std::string text = "set -ex\n" + script + "\n: >\"$2/done\"; exec sleep 600";
        EXPECT_TRUE(write_file_atomic(directory / "node.sh", text));
        return words;
    }
    Words readiness(const std::string& script, const std::string& timeout) {
        return shell(
            custom(
                R"("nodes": 1, "steps": 1, "cluster": {"command": ["sleep", "600"], "ready": {
                "timeout": ")" +
                timeout + R"(", "command": ["sh", "-c", ")" + script + R"("]}})"),
            "true");
    }
    std::string name = "promtact-test-" + std::to_string(::getpid());
};

TEST_F(ChaosIsolation, EachNodeHasItsOwnRunSharedMemoryAndIpc) {
    const std::string segments = text_of("/proc/sysvipc/shm");
    const std::string script = "mkdir /run/" + name + " /dev/shm/" + name + R"sh(
        ipcmk -M 54321; [ $(wc -l </proc/sysvipc/shm) = 2 ])sh";
    expect(shell(nodes_run(script), "[ ! -e /run/" + name + " ]"), 0, {"verdict: pass"});
    EXPECT_FALSE(std::filesystem::exists("/run/" + name));
    EXPECT_FALSE(std::filesystem::exists("/dev/shm/" + name));
    EXPECT_EQ(text_of("/proc/sysvipc/shm").find(" 54321 "), segments.find(" 54321 "));
}

TEST_F(ChaosIsolation, ACrashKeepsTheSharedMemoryOfItsNode) {
    const Words words = nodes_run(
        R"(echo >>/dev/shm/starts; cp /dev/shm/starts "$2")", R"({"type": "restart", "nodes": 1})");
    const std::string wait = R"sh(cd "$CHAOS_OUT/data/1"
        for i in $(seq 1000); do [ $(wc -l <starts) = 2 ] && exit; sleep 0.02; done; exit 1)sh";
    expect(shell(words, wait), 0, {"verdict: pass"});
}

TEST_F(ChaosIsolation, HostNamesDifferAndResolve) {
    const std::string script = R"sh([ $(uname -n) = promtact-$1 -a $3 = promtact-1,promtact-2 ]
        getent ahostsv4 localhost
        for id in 1 2; do getent hosts promtact-$id | grep "^192.0.2.$id "; done)sh";
    expect(shell(nodes_run(script), "getent hosts $(uname -n)"), 0, {"192.0.2.254 "});
}

TEST_F(ChaosIsolation, ASocketOfTheHostCannotBeTakenOverAndItsFilesStayUsable) {
    const std::string socket = "/tmp/" + name + ".sock";
    const std::string files = "/tmp/" + name;
    const UniqueFd server(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
    socket.copy(address.sun_path, sizeof address.sun_path - 1);
    ASSERT_EQ(::bind(server.get(), reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    std::filesystem::create_directory(files);
    const std::string script = "rm -f " + socket + "; : >" + socket + "; : >" + files + "/$1";
    expect(shell(nodes_run(script), "true"), 0, {"verdict: pass"});
    EXPECT_TRUE(std::filesystem::is_socket(socket));
    EXPECT_EQ(*list_directory(files), Words{});
    std::filesystem::remove(socket);
    std::filesystem::remove_all(files);
    // A path that the test names is the host's.
    expect(shell(nodes_run(""), "echo >" + files), 0, {"verdict: pass"});
    EXPECT_TRUE(std::filesystem::remove(files));
}

TEST_F(ChaosIsolation, ProgramsHaveDifferentProcessIds) {
    if (::access("/proc/sys/kernel/ns_last_pid", F_OK) != 0)
        GTEST_SKIP() << "needs CONFIG_CHECKPOINT_RESTORE";
    const Words words = nodes_run(R"(mkdir "$2/../pid-$$")");
    expect(shell(words, R"(mkdir "$CHAOS_OUT/data/pid-$$")"), 0, {"verdict: pass"});
}

TEST_F(ChaosIsolation, NodesFindEachOtherByMulticastAndBroadcast) {
    ASSERT_TRUE(write_file_atomic(directory / "find.py", R"py(
import socket, sys, time
group, me = "239.255.7.7", sys.argv[1]
s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.bind(("", 9000))
s.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
s.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton(group) + bytes(4))
while True:
    for way, to in (("multicast", group), ("broadcast", "255.255.255.255")):
        s.sendto(f"{way}-{me}".encode(), (to, 9000))
    for _ in range(4):
        heard = s.recv(99).decode()
        if not heard.endswith(me):
            open(heard, "w").close()
    time.sleep(0.02)
)py"));
    const std::string script = R"sh(python3 find.py $1 &
        until [ -e multicast-$1 -a -e broadcast-$1 ]; do kill -0 $!; sleep 0.05; done)sh";
    expect(shell(nodes_run(script), "true"), 0, {"verdict: pass"});
}

TEST_F(ChaosIsolation, ANodeUnderRunuserRunsAgainAfterEveryPause) {
    if (!process::find_program("runuser")) GTEST_SKIP() << "needs runuser";
    const Network network = *Network::create({.nodes = 1});
    const std::string report_parent =
        "while read -r _ _ state _ </proc/$PPID/stat; do echo $state; sleep 0.01; done";
    const process::Options program{
        .argv = {"runuser", "-u", "nobody", "--", "sh", "-c", report_parent},
        .directory = "/",
        .log = directory / "beats"};
    sandbox::Sandbox sandbox = *sandbox::Sandbox::start(network.fabric().host(1), program);
    const auto lines = [&] { return std::ranges::count(text_of(program.log), '\n'); };
    ASSERT_TRUE(eventually([&] { return lines() > 0; }));
    for (int round = 0; round < 30; ++round) {
        ASSERT_TRUE(sandbox.pause());
        sandbox.resume();
        const auto before = lines();
        ASSERT_TRUE(eventually([&] { return lines() > before + 1; }));
    }
    EXPECT_TRUE(eventually([&] { return text_of(program.log).ends_with("S\n"); }));
}

TEST_F(ChaosIsolation, AProgramStartsWhenItsPidEqualsThatOfItsKeeperOnTheHost) {
    if (::access("/proc/sys/kernel/ns_last_pid", F_OK) != 0)
        GTEST_SKIP() << "needs CONFIG_CHECKPOINT_RESTORE";
    const Network network = *Network::create({.nodes = 1});
    pid_t keeper = 0;
    const auto note_keeper = [&] {
        keeper = ::getpid();
        return 0;
    };
    const auto take_its_pid = [&] {
        if (::getpid() == keeper) return 0;
        const std::string last = std::to_string(keeper - 1); // too short to allocate
        if (const int error = sandbox::prepare_init(last); error != 0) return error;
        const pid_t child = ::fork();
        if (child < 0) return errno;
        if (child == 0) return ::getpid() == keeper ? 0 : ESRCH;
        int status = 0;
        ::waitpid(child, &status, 0);
        ::_exit(WEXITSTATUS(status));
    };
    const process::Options program{.argv = {"sh", "-c", "exit 7"}, .before_exec = note_keeper};
    Result<sandbox::Sandbox> sandbox =
        sandbox::Sandbox::start(network.fabric().host(1), program, -1, take_its_pid);
    ASSERT_TRUE(sandbox) << describe(sandbox.error());
    EXPECT_EQ(sandbox->exit_code(std::chrono::seconds(60)), 7);
}

TEST_F(ChaosIsolation, AHungReadinessCheckIsRetriedAndASlowOneMayFinish) {
    expect(readiness("! mkdir hung || sleep 600", "12s"), 0, {"verdict: pass"});
    expect(readiness("sleep 2", "12s"), 0, {"verdict: pass"});
}

TEST_F(ChaosIsolation, AFailingReadinessCheckShowsItsOutput) {
    expect(
        readiness("echo no such table; exit 7", "2s"), 1,
        {"verdict: stuck", "sh exited with code 7", "no such table"});
    EXPECT_THAT(text_of(out + "/report.html"), HasSubstr("Readiness check of node 1"));
}

} // namespace isolation_test
} // namespace promtact::chaos
