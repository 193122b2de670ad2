// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Clock faults, as ordinary programs see them.
#include "command_fixture_internal.hpp"

namespace promtact::chaos {
namespace wall_clock_test {

class ChaosClock : public ChaosCommand {
  protected:
    void SetUp() override {
        ChaosCommand::SetUp();
#if !defined(__x86_64__)
        GTEST_SKIP() << "needs x86-64";
#endif
    }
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
