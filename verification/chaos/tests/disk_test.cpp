// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Power cuts and disk faults, with shell programs as nodes.
#include <csignal>

#include <promtact/base/choice.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/text.hpp>
#include <promtact/block/volume.hpp>

#include "command_fixture_internal.hpp"

namespace promtact::chaos {
namespace disk_test {

// Stores each key in a file of argv[1], with or without syncing.
constexpr std::string_view store_script = R"py(
import json, os, sys
for line in sys.stdin:
    request, reply = json.loads(line), {"type": "ok"}
    path = os.path.join(sys.argv[1], request.get("key", ""))
    try:
        if request["f"] == "write":
            with open(path + ".new", "w") as file:
                file.write(request["value"])
                file.flush()
                if sys.argv[2] == "sync":
                    os.fsync(file.fileno())
            os.rename(path + ".new", path)
        if sys.argv[2] == "sync":
            directory = os.open(sys.argv[1], os.O_RDONLY)
            os.fsync(directory)
            os.close(directory)
        if request["f"] == "read":
            reply["value"] = open(path).read() if os.path.exists(path) else None
    except OSError:
        reply["type"] = "info"
    print(json.dumps(reply), flush=True)
)py";

// Appends a block and syncs it, until that fails.
constexpr std::string_view appender = R"sh(cd "$1"
    while head -c 8192 /dev/urandom >>log && sync log; do echo >>"$OLDPWD/beats"; sleep 0.01; done
    exit 9)sh";

class ChaosDisk : public ChaosCommand {
  protected:
    void SetUp() override {
        ChaosCommand::SetUp();
        share_directory();
        const auto host = block::check_host(block::FileSystem::ext4);
        if (!host) GTEST_SKIP() << host.error().context;
    }
    Words store(const std::string& mode, const std::string& faults) {
        Words words = custom(
            R"("nodes": 1, "steps": 120, "workload": {"keys": 1000, "reads": 0},
            "cluster": {"command": ["sleep", "600"], "client": {"timeout": "20s",
              "command": ["python3", "store.py", "{data}", ")" +
            mode + R"("]}},
            "faults": [)" +
            faults + "]");
        EXPECT_TRUE(write_file_atomic(directory / "store.py", store_script));
        return words;
    }
    // The sidecar is down until step 100, so its second start shows that the faults have ended.
    Words node(std::string_view script, const std::string& faults, const std::string& disk = "") {
        Words words = custom(
            R"("nodes": 1, "steps": 6000, "cluster": {"disk": {)" + disk + R"(},
            "command": ["sh", "node.sh", "{data}"],
            "ready": {"command": ["test", "-s", "beats"]},
            "sidecars": {"timer": {"command": ["sh", "-c", "echo >>starts; exec sleep 600"],
              "ready": {"command": ["test", "-s", "starts"]}}}},
            "faults": [{"type": "crash", "nodes": 1, "process": "timer", "end": 100})" +
            (faults.empty() ? "" : ",") + faults + "]");
        std::filesystem::remove(directory / "beats");
        std::filesystem::remove(directory / "starts");
        EXPECT_TRUE(write_file_atomic(directory / "node.sh", script));
        return words;
    }
    static Words after_the_faults(const Words& words, const std::string& script) {
        return shell(
            words, R"sh(cd "$CHAOS_OUT"
            until [ $(wc -l <starts) -ge 2 ]; do sleep 0.02; done; )sh" +
                       script);
    }
    static Words until_it_works(const Words& words) {
        return after_the_faults(words, R"sh(rm beats
            for i in $(seq 1500); do [ -e beats ] && exit; sleep 0.02; done; exit 42)sh");
    }
    static std::string disk_fault(const std::string& fields, int end = 100) {
        return R"({"type": "disk", "nodes": 1, "start": 5, "end": )" + std::to_string(end) +
               R"(, "fault": )" + fields + "}";
    }
    static int disks_of(int pid) {
        int count = 0;
        for (const std::string& name : list_directory("/sys/block").value_or(Words{})) {
            const std::string file = text_of("/sys/block/" + name + "/loop/backing_file");
            if (file.find("promtact-disk-" + std::to_string(pid) + "-") != std::string::npos)
                ++count;
        }
        return count;
    }
    std::string cut = R"({"type": "power", "nodes": "all", "start": 100, "end": 101})";
};

TEST_F(ChaosDisk, OnlyAPowerCutLosesWhatWasNotSynced) {
    expect(store("sync", cut), 0, {"1 node lost power", "verdict: pass"});
    EXPECT_FALSE(std::filesystem::exists(out + "/disks"));
    expect(
        store("cache", R"({"type": "restart", "nodes": 1, "start": 100})"), 0, {"verdict: pass"});
    expect(store("cache", cut), 1, {"verdict: fail", "not linearizable"});
    EXPECT_TRUE(std::filesystem::exists(out + "/disks/1.img"));
    EXPECT_FALSE(std::filesystem::is_empty(out + "/data/1"));
}

TEST_F(ChaosDisk, ACutThatCouldLoseNothingIsVacuous) {
    const std::string at_once = R"({"type": "power", "nodes": 1, "end": 5})";
    expect(store("sync", at_once), 1, {"verdict: vacuous"});
    const Words elsewhere = node("while echo >>beats; do sleep 0.02; done", at_once);
    expect(
        until_it_works(elsewhere), 1,
        {"verdict: vacuous", "no node had written to {data}", "\"power 1\" never fired"});
}

TEST_F(ChaosDisk, IgnoredFlushesCountOnceACutFollows) {
    expect(store("sync", disk_fault(R"("lost")")), 1, {"verdict: vacuous", "no power cut came"});
    // Whatever becomes of the file system, the run must not pass. This seed keeps nothing.
    Words words = store("sync", disk_fault(R"("lost")", 110) + "," + cut);
    std::uint64_t seed = 0;
    while (block::draw_keep(ChoiceStream(seed, Purpose::disk_tear, 1).bits({1})) !=
           block::Keep::nothing)
        ++seed;
    words.insert(words.end(), {"--seed", std::to_string(seed)});
    expect(words, 1, {"verdict: fail", "flushes ignored\n", "were lost"});
}

TEST_F(ChaosDisk, SlowAndStalledDisksHoldRequestsAndLetACrashHappen) {
    const std::string slow = disk_fault(R"("slow", "delay": "20ms", "probability": 500000)");
    expect(until_it_works(node(appender, slow)), 0, {" delayed", "verdict: pass"});
    const std::string faults =
        disk_fault(R"("stall")") + R"(, {"type": "restart", "nodes": 1, "start": 50})";
    expect(until_it_works(node(appender, faults)), 0, {"1 request held", "1 node restarted"});
}

TEST_F(ChaosDisk, ANodeMayExitUnderADiskFaultOnlyIfTheScenarioSaysSo) {
    const std::string allowed = "allowed: node 1 exited with code 9 under a disk fault";
    const std::string may_exit = R"("mayExit": true)";
    const std::string eio = disk_fault(R"("eio")");
    expect(until_it_works(node(appender, eio)), 1, {"verdict: fail", "mayExit would allow"});
    expect(until_it_works(node(appender, eio, may_exit)), 0, {" failed", allowed});
    const Words full = node(appender, disk_fault(R"("full")"), may_exit);
    expect(until_it_works(full), 0, {"1 node ran out of space", allowed});
    const Words unprovoked =
        node("echo >>beats; until [ -e go ]; do sleep 0.02; done; exit 9", "", may_exit);
    expect(shell(unprovoked, R"(: >"$CHAOS_OUT/go"; sleep 60)"), 1, {"verdict: fail"});
}

TEST_F(ChaosDisk, AFullDiskThatTheNodeNeverNoticesIsVacuous) {
    const Words words = node(appender, disk_fault(R"("full", "capacity": "200MiB")"));
    expect(until_it_works(words), 1, {"verdict: vacuous", "0 nodes ran out of space"});
}

TEST_F(ChaosDisk, TheCapacityOfAFullDiskIsThereAtEveryMomentAndNoMore) {
    // Watches the free space without a pause, so it sees the moment of filling.
    const std::string eager = R"sh(exec python3 -c '
import os, sys
while all(os.statvfs(sys.argv[1]).f_bavail >= 1024 for _ in range(1000)):
    with open("beats", "a") as beats:
        beats.write("x")' "$1")sh";
    const Words roomy = node(eager, disk_fault(R"("full", "capacity": "8MiB")"));
    expect(until_it_works(roomy), 1, {"verdict: vacuous", "0 nodes ran out of space"});
    const std::string tight = disk_fault(R"("full", "capacity": "16KiB")", 6000);
    expect(shell(node(appender, tight), "sleep 60"), 1, {"1 node ran out of space", "code 9"});
}

TEST_F(ChaosDisk, APowerCutNeitherBringsBackAFullDiskNorEndsIt) {
    const std::string script = R"sh(: >"$1/file"; stat -f -c %a "$1" >>beats; exec sleep 600)sh";
    const auto free_blocks_after_cut = [&](const std::string& fields, int end) {
        const std::string power = R"(, {"type": "power", "nodes": 1, "start": 60, "end": 61})";
        const Words words = after_the_faults(
            node(script, disk_fault(fields, end) + power),
            "until [ $(wc -l <beats) = 2 ]; do sleep 0.02; done");
        expect(words, 1, {"1 node lost power", "0 nodes ran out of space", "verdict: vacuous"});
        const std::string beats = text_of(directory / "beats");
        return parse_u64(strings::trimmed(beats.substr(beats.find('\n')))).value();
    };
    // Only a complete filling reaches the disk at once.
    EXPECT_GT(free_blocks_after_cut(R"("full")", 50), 100'000U);
    EXPECT_LT(free_blocks_after_cut(R"("full", "capacity": "1MiB")", 6000), 1000U);
}

// Node 1 is ready only once node 2 has connected, and node 2 reconnects only after an error.
TEST_F(ChaosDisk, ANodeIsNotStuckWhileItsPeerWaitsForAKeepaliveProbe) {
    ASSERT_TRUE(write_file_atomic(directory / "node.py", R"py(
import os, socket, sys, time
open(sys.argv[2] + "/file", "w").close()
if sys.argv[1] == "1":
    peer = socket.create_server(("", 9001)).accept()
ready = socket.create_server(("", 9000))
while sys.argv[1] == "2":
    with socket.socket() as link:
        link.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, os.path.exists("keepalive"))
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 12)
        try:
            link.connect(("192.0.2.1", 9001))
            link.recv(1)
        except OSError:
            time.sleep(0.02)
time.sleep(600)
)py"));
    const Words words = custom(R"("nodes": 2, "steps": 5, "workload": {"clients": 1}, "cluster": {
        "command": ["python3", "-S", "node.py", "{id}", "{data}"],
        "ready": {"port": 9000, "timeout": "8s"},
        "client": {"command": ["sh", "client.sh", ":", "."], "minOperations": 20}},
        "faults": [{"type": "power", "nodes": 1, "end": 1}])");
    expect(
        words, 1,
        {"verdict: stuck", "node 2 still has a TCP connection that node 1 has lost, and no keep"});
    ASSERT_TRUE(write_file_atomic(directory / "keepalive", ""));
    const Words names = *list_directory(directory.path());
    for (const std::string& name : names)
        if (name.starts_with("key-")) std::filesystem::remove(directory.path() / name);
    // The cut comes before the first write, which leaves the run vacuous.
    expect(words, 1, {"were read back through 2 of 2 nodes\n", "verdict: vacuous"});
}

// Node 2 has an idle connection to node 1, which loses power at step 0.
TEST_F(ChaosDisk, ANodeWithoutPowerSendsNothingAndReturnsWithoutSockets) {
    ASSERT_TRUE(write_file_atomic(directory / "node.py", R"py(
import os, select, socket, sys, time
open(sys.argv[2] + "/file", "w").close()
if sys.argv[1] == "1":
    sockets = len(open("/proc/net/tcp").readlines()) - 1
    with open("boots", "a") as boots:
        print(sockets, open("/proc/sys/kernel/random/boot_id").read(), end="", file=boots)
else:
    idle = socket.create_connection(("192.0.2.1", 9000))
listener = socket.create_server(("", 9000))
if sys.argv[1] == "2":
    while not os.path.exists("go"):
        time.sleep(0.02)
    socket.create_connection(("192.0.2.1", 9000)).close() # after any FIN or RST on this link
    print("heard" if select.select([idle], [], [], 0)[0] else "silent", flush=True)
    idle.send(b"x")
    try:
        idle.recv(1)
    except ConnectionResetError:
        print("reset", flush=True)
    open("done", "w").close()
kept = []
while True:
    kept.append(listener.accept())
)py"));
    const auto cut_until = [&](const std::string& end) {
        std::filesystem::remove(directory / "boots");
        return custom(
            R"("nodes": 2, "steps": 6000, "cluster": {
            "command": ["python3", "-S", "node.py", "{id}", "{data}"], "ready": {"port": 9000},
            "overrides": [{"nodes": 2, "after": 1}]},
            "faults": [{"type": "power", "nodes": 1, "end": )" +
            end + "}]");
    };
    // A refusal would be exit code 1, however busy the host is.
    const std::string knock = "timeout 0.3 bash -c ': </dev/tcp/192.0.2.1/9000'; [ $? = 124 ]";
    expect(shell(cut_until("6000"), knock), 0, {"verdict: pass"});
    const std::string script = R"sh(cd "$CHAOS_OUT"
        until timeout 0.2 bash -c ': </dev/tcp/192.0.2.1/9000'; do sleep 0.02; done 2>/dev/null
        : >go; until [ -e done ]; do sleep 0.02; done
        echo sockets $(cut -c1-2 boots) boots $(sort -u -k2 boots | wc -l))sh";
    expect(shell(cut_until("10"), script), 0, {"sockets 0 0 boots 2\n"});
    EXPECT_EQ(text_of(out + "/logs/node-2.log"), "silent\nreset\n");
}

TEST_F(ChaosDisk, BitRotCountsWhenTheNodeReadsIt) {
    const std::string write = R"sh(head -c 65536 /dev/urandom | tee copy >"$1/f"; sync "$1/f"; )sh";
    const std::string rot = disk_fault(R"("bitrot", "probability": 100000)", 20);
    const Words reads = node(
        write + R"sh(echo >>beats
        while cmp copy "$1/f"; do sleep 0.05; done; : >noticed; sleep 600)sh",
        rot);
    const std::string wait = R"sh(cd "$CHAOS_OUT"
        for i in $(seq 1500); do [ -e noticed ] && exit; sleep 0.02; done; exit 42)sh";
    expect(shell(reads, wait), 0, {"2 bits flipped", "verdict: pass"});
    const Words never = node(write + "echo >>beats; sleep 600", rot);
    expect(after_the_faults(never, ":"), 1, {"0 reads returned one", "verdict: vacuous"});
}

TEST_F(ChaosDisk, ANodeThatRefusesItsDamagedFilesMayStayDown) {
    const Words words = custom(R"("nodes": 2, "steps": 50, "workload": {"clients": 1},
        "faults": [{"type": "disk", "nodes": 1, "fault": "bitrot", "probability": 1},
                   {"type": "restart", "nodes": 1, "start": 20}],
        "cluster": {"disk": {"mayExit": true}, "command": ["sh", "node.sh", "{data}"],
          "ready": {"command": ["test", "-e", "/run/up"]},
          "client": {"timeout": "20s", "minOperations": 20,
            "command": ["sh", "client.sh", ":", "."]}})");
    ASSERT_TRUE(write_file_atomic(directory / "node.sh", R"sh(rm -f /run/up
        [ -e "$1/f" ] || { cp client.sh "$1/f"; sync "$1/f"; }
        cmp client.sh "$1/f" && : >/run/up && exec sleep 600)sh"));
    expect(words, 0, {"and stays down", "read back through 1 of 2 nodes"});
}

TEST_F(ChaosDisk, NothingRemainsAfterAKillWhileTheDiskIsStalled) {
    const Words words = shell(node(appender, disk_fault(R"("stall")", 6000)), "sleep 600");
    for (const int signal : {SIGKILL, SIGINT}) {
        std::filesystem::remove(directory / "log");
        process::Process runner = *process::Process::start(command(words));
        ASSERT_TRUE(eventually([&] { return text_of(directory / "log").ends_with("stall 1\n"); }));
        EXPECT_EQ(disks_of(runner.pid()), 1);
        EXPECT_THAT(
            text_of("/proc/self/mountinfo"), testing::Not(HasSubstr(directory.path().string())));
        // The appender blocks in one of its programs.
        ASSERT_TRUE(eventually([&] {
            return processes("(sync) D") + processes("(head) D") + processes("(sh) D") > 0;
        }));
        ASSERT_TRUE(runner.signal(signal));
        EXPECT_EQ(runner.wait(std::chrono::seconds(30)).value().code, 128 + signal);
        EXPECT_TRUE(eventually([&] { return processes() + disks_of(runner.pid()) == 0; }));
    }
}

TEST_F(ChaosDisk, WithoutFuseItIsUnsupported) {
    process::Options hidden = command(store("sync", cut));
    const std::string script = R"(mount -t tmpfs none /dev && exec "$@")";
    hidden.argv.insert(hidden.argv.begin(), {"unshare", "-m", "sh", "-c", script, "sh"});
    const auto ran = process::run(hidden);
    EXPECT_EQ(ran->exit_code, 77);
    EXPECT_THAT(ran->err, HasSubstr("/dev/fuse"));
}

} // namespace disk_test
} // namespace promtact::chaos
