// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the reports say about a failure, and nodes on the POSIX model.
#include <csignal>

#include <promtact/block/volume.hpp>

#include "command_fixture_internal.hpp"

namespace promtact::chaos {
namespace failures_test {

class ChaosFailure : public ChaosCommand {
  protected:
    void SetUp() override {
        ChaosCommand::SetUp();
        share_directory();
        const auto host = block::check_host(block::FileSystem::ext4);
        if (!host) GTEST_SKIP() << host.error().context;
    }
    // The node runs `first` in its data directory, and after the cut `second`.
    Words rebooted(const std::string& disk, const std::string& first, const std::string& second) {
        std::filesystem::remove(directory / "up");
        std::filesystem::remove(directory / "again");
        const Words words =
            custom(R"("nodes": 1, "steps": 6000, "cluster": {"disk": {)" + disk + R"(},
            "command": ["sh", "node.sh", "{data}"], "ready": {"command": ["test", "-e", "up"]}},
            "faults": [{"type": "power", "nodes": 1, "end": 1}])");
        EXPECT_TRUE(write_file_atomic(
            directory / "node.sh", "top=$PWD; cd \"$1\"; if [ ! -e \"$top/up\" ]; then " + first +
                                       "; : >\"$top/up\"; else " + second +
                                       "; : >\"$top/again\"; fi; exec sleep 600"));
        return shell(words, R"(until [ -e "$CHAOS_OUT/again" ]; do sleep 0.02; done)");
    }
    const std::string posix = R"("fileSystem": "posix")";
    const std::string replace =
        "echo 'panic: survived'; echo old >db; echo new >tmp; sync -f .; mv tmp db";
    const std::string check = "grep -q new db || { echo 'db is stale'; exit 3; }";
};

TEST_F(ChaosFailure, ANodeThatCannotRestartIsShownWithTheChangesOfItsCut) {
    // Without a journal, no commit can make the rename durable before the cut.
    const std::string undone = "the cut undid the rename of `tmp` to `db`";
    const std::string disk = R"("fileSystem": "ext4-nojournal")";
    if (const auto host = block::check_host(block::FileSystem::ext4_nojournal); !host)
        GTEST_SKIP() << host.error().context;
    expect(
        rebooted(disk, replace, check), 1,
        {"files changed on node 1\n    node 1: " + undone, "node 1 exited with code 3",
         "which ends: db is stale\n", "the power cut at 0.000 s, on node 1: " + undone});
    const JsonValue json = report();
    const JsonValue& change = json.find("faults")->children.at(0).find("changes")->children.at(0);
    EXPECT_EQ(change.find("text")->text, undone);
    EXPECT_EQ(json.find("exits")->children.at(0).find("log_line")->text, "db is stale");
    EXPECT_THAT(json.find("causes")->children.back().text, HasSubstr(undone));
    EXPECT_THAT(text_of(out + "/report.html"), HasSubstr("<td>" + undone));
    expect(rebooted(disk, replace + "; sync -f .", check), 0, {"no change to a file was found"});
}

TEST_F(ChaosFailure, ANodeIsNotBlamedForHalfARenameWithoutAJournal) {
    if (const auto host = block::check_host(block::FileSystem::ext4_nojournal); !host)
        GTEST_SKIP() << host.error().context;
    // Syncing a neighbour writes the freed inode of the old file, and not the directory.
    expect(
        rebooted(
            R"("fileSystem": "ext4-nojournal")",
            ": >log; sync log; " + replace + "; echo >>log; sync log", "test -s db || exit 3"),
        0, {"verdict: pass"});
}

TEST_F(ChaosFailure, AnExitIsAllowedOnlyWithTheLineThatTheScenarioNames) {
    const auto exits_with = [this](const std::string& line) {
        std::filesystem::remove(directory / "up");
        std::filesystem::remove(directory / "exited");
        std::filesystem::remove(directory / "again");
        const Words words = custom(R"("nodes": 1, "steps": 6000, "cluster": {
            "command": ["sh", "node.sh"], "ready": {"command": ["test", "-e", "up"]},
            "mayExit": ["database is * now"]}, "faults": [{"type": "restart", "nodes": 1}])");
        EXPECT_TRUE(write_file_atomic(
            directory / "node.sh",
            "if [ -e exited ]; then : >again; elif [ -e up ]; then : >exited; "
            "echo 'database is locked now'; echo '" +
                line + "'; echo '  -v  verbose'; exit 1; fi; : >up; exec sleep 600"));
        return shell(words, R"(until [ -e "$CHAOS_OUT/again" ]; do sleep 0.02; done)");
    };
    expect(
        exits_with("Error: database is locked now"), 0,
        {"allowed: node 1 exited with code 1; it logged: Error: database is locked now"});
    expect(exits_with("Error: bad page"), 1, {"verdict: fail", "it logged: Error: bad page"});
}

TEST_F(ChaosFailure, ThePosixModelLosesARenameUnlessAnySyncCoversIt) {
    expect(
        rebooted(posix, replace, check), 1,
        {R"(on node 1: rename("tmp", "db"): lost)", "only the POSIX model has shown"});
    EXPECT_EQ(text_of(out + "/data/1/db"), "old\n");
    for (const char* sync : {"; sync .", "; sync -f db", "; sync"})
        expect(rebooted(posix, replace + sync, check), 0, {"no change to a file was found"});
}

TEST_F(ChaosFailure, ACallThatThePosixModelLacksIsInvalid) {
    expect(
        rebooted(posix, "mknod null c 1 3", ":"), 5,
        {"verdict: invalid", "node 1: mknod called mknod() for a device"});
}

TEST_F(ChaosFailure, ThePosixModelHasAMemoryLimit) {
    const std::string small = posix + R"(, "size": "320MiB")";
    const std::string write = "dd if=/dev/zero of=f bs=1M count=90 conv=notrunc status=none; ";
    const std::string twice = write + write + "sync";
    expect(rebooted(small, twice + "; " + twice, ":"), 5, {"it holds 320MiB (cluster.disk.size)"});
    expect(rebooted(small, twice, twice), 0, {"verdict: pass"}); // a cut frees what is overwritten
}

TEST_F(ChaosFailure, ThePosixModelRefusesDiskFaults) {
    const Words words = custom(
        R"("nodes": 1, "steps": 9, "cluster": {"disk": {)" + posix +
        R"(}}, "faults": [{"type": "disk", "nodes": 1, "fault": "eio"}])");
    expect(words, 2, {"disk fault \"eio\" needs a real file system"});
}

TEST_F(ChaosFailure, ALostWriteIsShownBetweenItsLastReadAndItsFirstMiss) {
    const auto store = [&](const std::string& on_write) {
        return custom(
            R"("nodes": 1, "steps": 100, "workload": {"clients": 1, "keys": 50},
            "faults": [{"type": "power", "nodes": 1, "start": 80, "end": 81}],
            "cluster": {"disk": {)" +
            posix + R"(}, "command": ["sleep", "600"], "client": {"timeout": "20s",
            "freshKeys": false, "command": ["sh", "client.sh", ")" +
            on_write + R"(", "{data}"]}})");
    };
    expect(
        store(":"), 1,
        {"  last seen from ", ", and first missing on node 1 at ", "between these: power 1 from ",
         " s, on node 1: "});
    const JsonValue json = report();
    const JsonValue& lost = json.find("lost_writes")->find("first")->children.at(0);
    EXPECT_GT(
        lost.find("first_missing")->find("time_ns")->integer,
        json.find("faults")->children.at(0).find("begin_ns")->integer);
    for (const char* text : {">last seen</text>", "first missing on node 1</title>"})
        EXPECT_THAT(text_of(out + "/report.html"), HasSubstr(text));
}

TEST_F(ChaosFailure, EveryNodeThatExitedIsNamed) {
    const Words words = custom(R"("nodes": 3, "steps": 6000, "cluster": {
        "command": ["sh", "node.sh", "{id}"], "ready": {"command": ["test", "-e", "up{id}"]}})");
    ASSERT_TRUE(write_file_atomic(directory / "node.sh", R"sh(: >up$1
        until [ -e go ]; do sleep 0.02; done
        [ $1 != 1 ] || { printf 'panic: no log\n\ngoroutine 1:\n'; exit 2; }
        [ $1 != 3 ] || kill -SEGV $$
        exec sleep 600)sh"));
    process::Process runner = *process::Process::start(command(shell(words, "exec sleep 600")));
    // The runner sleeps while the nodes exit, however busy the host is.
    ASSERT_TRUE(eventually([&] {
        return text_of(directory / "log").find("is ready") != std::string::npos &&
               processes("(sleep)") > 0;
    }));
    ASSERT_TRUE(runner.signal(SIGSTOP));
    ASSERT_TRUE(write_file_atomic(directory / "go", ""));
    EXPECT_TRUE(eventually([&] { return processes("(sh)") == 0; }));
    ASSERT_TRUE(runner.signal(SIGCONT));
    EXPECT_EQ(runner.wait(std::chrono::seconds(60)).value().code, 1);
    const std::string text = text_of(directory / "log");
    EXPECT_THAT(text, HasSubstr("node 1 exited with code 2; it logged: panic: no log; see "));
    EXPECT_THAT(text, HasSubstr("node 3 was killed by signal 11 (SIGSEGV); its log is empty"));
    EXPECT_EQ(report().find("exits")->children.size(), 2U);
}

} // namespace failures_test
} // namespace promtact::chaos
