// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Clock faults, as ordinary programs see them.
#include "tests/command_fixture_internal.hpp"

namespace promtact::chaos {
namespace wall_clock_test {

class ChaosClock : public ChaosCommand {
  protected:
    // Each node runs `loop` with sh in its data directory, and the clients' host runs `script`.
    Words run(const std::string& fields, const std::string& loop, const std::string& script) {
        const Words words = custom(R"("steps": 100, )" + fields);
        EXPECT_TRUE(write_file_atomic(directory / "node.sh", "cd \"$1\"\n" + loop));
        return shell(words, "cd \"$CHAOS_OUT/data\"\n" + script);
    }
    const std::string node = R"("command": ["sh", "node.sh", "{data}"])";
};

// `hours FILE` is the lead of a recorded time over the host's clock, rounded. Node 4 is not traced.
TEST_F(ChaosClock, OffsetsAndJumpsAddUpOnTheirNodesAndSurviveARestart) {
    const Words words = run(
        R"("nodes": 4, "cluster": {)" + node +
            R"(, "ready": {"command": ["test", "-e", "{data}/first"]},
            "overrides": [{"nodes": [1, 2], "clockOffset": "-5h"}]},
        "faults": [{"type": "clock", "nodes": [2, 3], "jump": "+48h"},
                   {"type": "restart", "nodes": 2}, {"type": "pause", "nodes": 3, "end": 10}])",
        R"([ -e first ] || { date +%s >t; mv t first; }
           while :; do date +%s >t; mv t now; sleep 0.05; done)",
        R"sh(hours() { for f; do echo $((($(cat $f) - $(date +%s) + 361800) / 3600 - 100)); done; }
        for round in 1 2; do
          rm -f */now; until [ $(ls */now 2>/dev/null | wc -l) = 4 ]; do sleep 0.02; done
        done
        [ "$(hours */first */now | xargs)" = '-5 -5 0 0 -5 43 48 0' ])sh");
    expect(words, 0, {"verdict: pass", "clock +48h 2,3", "clock -5h 1", "reads of the clock"});
}

TEST_F(ChaosClock, ReachesStaticAndGoPrograms) {
    if (!process::find_program("busybox") || !process::find_program("etcd"))
        GTEST_SKIP() << "needs busybox-static and etcd-server";
    // etcd logs the time before it refuses the directory.
    const Words words =
        run(R"("nodes": 1, "cluster": {)" + node + R"(, "clockOffset": "+87600h"})",
            R"(busybox date +%Y >static; etcd --data-dir /dev/null/x >go 2>&1; : >done; sleep 600)",
            R"sh(until [ -e 1/done ]; do sleep 0.02; done; year=$(date +%Y)
        [ $(cat 1/static) -ge $((year + 9)) ] &&
          [ $(grep -Eo '[0-9]{4}-[0-9]{2}-[0-9]{2}' 1/go | head -c 4) -ge $((year + 9)) ])sh");
    expect(words, 0, {"verdict: pass"});
}

// Untranslated, the waits would end at once on node 1 and after an hour on node 2.
TEST_F(ChaosClock, AWaitUntilAWallClockDeadlineKeepsItsLength) {
    const Words words =
        run(R"("nodes": 2, "cluster": {)" + node + R"(, "clockOffset": "-1h",
            "overrides": [{"nodes": 2, "clockOffset": "+1h"}]})",
            R"sh(python3 -c '
import ctypes, time
libc = ctypes.CDLL(None)
semaphore = ctypes.create_string_buffer(64)
libc.sem_init(semaphore, 0, 0)
for wait in (lambda at: libc.sem_timedwait(semaphore, at),
             lambda at: libc.clock_nanosleep(0, 1, at, None)):
    began = time.monotonic()
    wait((ctypes.c_long * 2)(*divmod(time.time_ns() + 200_000_000, 10**9)))
    print(time.monotonic() - began >= 0.19)
' >t; mv t waited; sleep 600)sh",
            R"sh(until [ -e 1/waited -a -e 2/waited ]; do sleep 0.02; done
        [ "$(cat */waited | xargs)" = 'True True True True' ])sh");
    expect(words, 0, {"verdict: pass"});
}

// start() begins each kind of wait for a wall-clock deadline, and returns a function that joins
// them.
constexpr std::string_view waits_script = R"py(
import ctypes, os, threading, time
libc, Long, minute = ctypes.CDLL(None), ctypes.c_long, 60 * 10**9
def semaphore(at):
    memory = ctypes.create_string_buffer(64)
    libc.sem_init(memory, 0, 0)
    libc.sem_timedwait(memory, (Long * 2)(*at))
def sleep(at):
    libc.clock_nanosleep(0, 1, (Long * 2)(*at), None)
def timer(at):
    fd = libc.timerfd_create(0, 0)
    os.dup(fd)
    libc.timerfd_settime(fd, 1, (Long * 4)(0, 0, *at), None)
    os.read(fd, 8)
def start(name, deadline):
    def run(wait):
        wait(divmod(deadline, 10**9))
        os.write(1, f"{name} {'ended' if time.time_ns() >= deadline else 'early'}\n".encode())
    threads = [threading.Thread(target=run, args=[one]) for one in (semaphore, sleep, timer)]
    for thread in threads:
        thread.start()
    return lambda: [thread.join() for thread in threads]
began = time.time_ns()
near, far = start("near", began + 20 * minute), start("far", began + 40 * minute)
start("short", time.time_ns() + 10**7)()
open("up", "w").close()
near()
start("short", time.time_ns() + 10**8)()
before, ntp = time.time_ns() // 1000, (Long * 16)()
libc.ntp_gettime(ntp)
print("ntp", before // 10**6 <= ntp[0] <= time.time(), flush=True)
open("done", "w").close()
time.sleep(600)
)py";

// The clock ends up 30 minutes ahead. Unless the first jump lengthens the far waits, the second
// ends them.
TEST_F(ChaosClock, JumpsMoveTheDeadlinesOfWaitsInProgressAndReachAdjtimex) {
    ASSERT_TRUE(write_file_atomic(directory / "waits.py", waits_script));
    const Words words =
        run(R"("nodes": 1, "cluster": {)" + node +
                R"(, "ready": {"command": ["test", "-e", "{data}/up"]}},
        "faults": [{"type": "clock", "nodes": 1, "jump": "-120m"},
                   {"type": "clock", "nodes": 1, "jump": "+150m"}])",
            R"(exec python3 -S "$OLDPWD/waits.py")", "until [ -e 1/done ]; do sleep 0.02; done");
    expect(words, 0, {"verdict: pass"});
    const std::string brief = "short ended\nshort ended\nshort ended\n";
    EXPECT_EQ(
        text_of(out + "/logs/node-1.log"),
        brief + "near ended\nnear ended\nnear ended\n" + brief + "ntp True\n");
}

// Only its own process can set a POSIX timer.
TEST_F(ChaosClock, AJumpThatCannotReachATimerIsVacuous) {
    const Words words =
        run(R"("nodes": 1, "cluster": {)" + node +
                R"(, "ready": {"command": ["test", "-e", "{data}/up"]}},
        "faults": [{"type": "clock", "nodes": 1, "jump": "-1h"}])",
            R"sh(exec python3 -S -c '
import ctypes, time
libc, timer = ctypes.CDLL("librt.so.1"), ctypes.c_void_p()
libc.timer_create(0, None, ctypes.byref(timer))
libc.timer_settime(timer, 1, (ctypes.c_long * 4)(0, 0, int(time.time()) + 600, 0), None)
open("up", "w").close()
time.sleep(600)')sh",
            "true");
    expect(words, 1, {"verdict: vacuous", "node 1 had a wall-clock timer that a jump cannot"});
}

TEST_F(ChaosClock, AJumpThatOneOfItsNodesNeverSeesIsVacuous) {
    const Words words =
        run(R"("nodes": 2, "cluster": {)" + node +
                R"(, "ready": {"command": ["test", "-e", "{data}/up"]}},
        "faults": [{"type": "clock", "nodes": "all", "jump": "1s"}])",
            R"(case $1 in */2) mkfifo never; : >up; read -r line <never;; esac
           : >up; while :; do date >t; mv t now; sleep 0.05; done)",
            R"(for round in 1 2; do rm -f 1/now; until [ -e 1/now ]; do sleep 0.02; done; done)");
    expect(words, 1, {"verdict: vacuous", "node 2 did not read the clock"});
}

} // namespace wall_clock_test
} // namespace promtact::chaos
