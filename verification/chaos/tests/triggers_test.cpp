// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Faults that repeat or start on an event, with shell programs as nodes.
#include <promtact/base/text.hpp>
#include <promtact/block/volume.hpp>

#include "command_fixture_internal.hpp"

namespace promtact::chaos {
namespace triggers_test {

class ChaosTriggers : public ChaosCommand {
  protected:
    ChaosTriggers() { share_directory(); }
    // Each node counts its starts in starts-ID. The run lasts until `done` succeeds there.
    Words until(const std::string& done, const std::string& script, const std::string& faults) {
        const Words words = custom(
            R"("nodes": 2, "steps": 12000, "cluster": {"command": ["sh", "n.sh", "{data}", "{id}"],
            "ready": {"command": ["rm", "up-{id}"]}}, "faults": [)" +
            faults + "]");
        EXPECT_TRUE(write_file_atomic(
            directory / "n.sh", "echo >>starts-$2; touch up-$2\n"
                                "until [ -e go ]; do sleep 0.01; done\n" +
                                    script + "\nexec sleep 600"));
        return shell(
            words, R"sh(cd "$CHAOS_OUT"; touch go; starts() { wc -l <starts-$1; }
                until )sh" +
                       done + "; do sleep 0.02; done");
    }
    std::size_t starts(int id) const {
        return text_of(directory / (id == 1 ? "starts-1" : "starts-2")).size();
    }
    static bool has_disks() { return block::check_host(block::FileSystem::ext4).has_value(); }
};

TEST_F(ChaosTriggers, ALogLineStartsAFaultOnItsNodeAndThatStartsTheNext) {
    expect(
        until(
            "[ $(starts 1) = 2 ]", R"([ $2 = 1 ] && echo took 7 steps || echo took 7 snapshots)",
            R"({"name": "first", "type": "crash", "nodes": "source", "for": "20ms",
                "on": {"event": "log", "match": "took * snap"}},
               {"type": "restart", "nodes": 1,
                "on": {"event": "end", "of": "first", "delay": 3}})"),
        0, {"node 2 logged `took 7 snapshots`: 1 node killed", "after \"first\" ended"});
    const JsonValue faults = *report().find("faults");
    EXPECT_GE(
        faults.children.at(1).find("begin_ns")->integer,
        faults.children.at(0).find("begin_ns")->integer + 50'000'000);
}

TEST_F(ChaosTriggers, AnEventThatNeverHappensIsNoPass) {
    expect(
        until(
            "[ $(starts 2) = 2 ]",
            R"(touch "$1/$2" made-$2; until [ -e made-1 ]; do sleep 0.01; done
               [ $2 = 1 ] || rm "$1/2")",
            R"({"type": "crash", "nodes": 1, "on": {"event": "create", "match": "2"}},
               {"type": "restart", "nodes": "source", "on": {"event": "unlink"}})"),
        1,
        {"vacuous",
         "never started; it needs the event `create` with `2`, and saw paths such as `*`",
         "removed `2`"});
    EXPECT_EQ(starts(1), 1U);
}

TEST_F(ChaosTriggers, AFaultRepeatsOnTimeOrWheneverItsNodeIsReadyAgain) {
    expect(
        until(
            "[ $(starts 2) = 4 -a $(starts 1) = 2 ]", "",
            R"({"type": "restart", "nodes": 2},
               {"name": "pause", "type": "pause", "nodes": 1,
                "every": "2ms", "for": "1ms", "times": 3},
               {"type": "restart", "nodes": 2, "on": {"event": "ready"}, "times": 2},
               {"type": "restart", "nodes": 1, "on": {"event": "end", "of": "pause", "skip": 2}})"),
        0, {"node 2 became ready"});
    const JsonValue faults = *report().find("faults");
    std::vector<std::uint64_t> repeated;
    for (const JsonValue& fault : faults.children)
        if (const JsonValue* first = fault.find("repeats")) repeated.push_back(first->integer);
    EXPECT_THAT(repeated, testing::UnorderedElementsAre(1, 1, 2));
}

TEST_F(ChaosTriggers, ACutOnARenameFollowsNewDirectoriesAcrossCuts) {
    if (!has_disks()) GTEST_SKIP() << "needs modelled disks";
    expect(
        until(
            "[ $(starts 1) = 3 ]",
            R"(cd "$1"; mkdir -p a/b
               while :; do echo >a/b/tmp; mv a/b/tmp a/b/db; sleep 0.02; done)",
            R"({"type": "power", "nodes": 1, "for": "10ms", "times": 2,
                "on": {"event": "rename", "match": "*/db"}})"),
        0, {"node 1 renamed `a/b/tmp` to `a/b/db`"});
    EXPECT_EQ(report().find("faults")->children.size(), 2U);
    EXPECT_EQ(starts(2), 1U);
}

TEST_F(ChaosTriggers, ACutOnASyncMeetsUnflushedWritesAndAKillDoesNotHang) {
    if (!has_disks()) GTEST_SKIP() << "needs modelled disks";
    expect(
        until(
            "[ $(starts 1) = 2 -a $(starts 2) = 2 ]",
            R"(while head -c 8192 /dev/urandom >>"$1/log" && sync "$1/log"; do :; done)",
            R"({"type": "power", "nodes": 1, "for": "10ms", "on": {"event": "sync", "skip": 2}},
               {"type": "restart", "nodes": 2, "on": {"event": "sync"}})"),
        0, {"when node 1 began a sync", "when node 2 began a sync"});
    EXPECT_GT(report().find("faults")->children.at(0).find("unflushed_bytes")->integer, 0U);
}

TEST_F(ChaosTriggers, AWriteThatInotifyMissesIsSeenAtTheDisk) {
    if (!has_disks()) GTEST_SKIP() << "needs modelled disks";
    ASSERT_TRUE(write_file_atomic(directory / "store.py", R"(
import mmap, os, sys, time
with open(sys.argv[1], "w+b") as file:
    os.posix_fallocate(file.fileno(), 0, 4096)
    page = mmap.mmap(file.fileno(), 4096)
while True:
    page[:8] = os.urandom(8)
    page.flush()
    time.sleep(0.01)
)"));
    expect(
        until(
            "[ $(starts 1) = 2 ]", R"([ $2 = 2 ] || python3 -S store.py "$1/db")",
            R"({"type": "power", "nodes": 1, "for": "10ms", "on": {"event": "write", "skip": 5}})"),
        0, {"node 1 wrote to its disk"});
}

TEST_F(ChaosTriggers, AFailureNamesWhatTheNodeDidJustBeforeItWasKilled) {
    expect(
        until(
            "false",
            R"(cd "$1"; [ ! -e tmp ] || exit 3
               [ $2 = 2 ] || { : >log; rm log; : >tmp; })",
            R"({"type": "restart", "nodes": 1, "on": {"event": "create", "match": "tmp"}})"),
        1, {"just before restart 1 at ", "removed `log`, created `tmp`\n"});
}

TEST_F(ChaosTriggers, ClientsOnlyReadInAQuietPeriod) {
    // The run is over before the period is, so only the writes that follow the faults are sent.
    expect(scenario(R"({"type": "quiet"})", ":", 100), 0, {"updates withheld"});
    const JsonValue quiet = report().find("faults")->children.at(0);
    const std::string history = text_of(out + "/history.edn");
    const std::size_t write = history.find(":f :write");
    ASSERT_NE(write, std::string::npos);
    const std::size_t time = history.find(":time ", history.rfind('\n', write) + 1) + 6;
    EXPECT_GE(std::stoull(history.substr(time)), quiet.find("end_ns")->integer);
    EXPECT_LT(history.find(":f :read"), write);
}

} // namespace triggers_test
} // namespace promtact::chaos
