// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// `promtact powercut` as a user runs it.
#include <algorithm>
#include <chrono>
#include <csignal>
#include <string>
#include <vector>

#include <gmock/gmock.h>

#include <promtact/base/json_reader.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/process.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/block/volume.hpp>

#include "command_fixture_internal.hpp"
#include "eventually.hpp"
#include "temporary_directory.hpp"
#include "test_paths.hpp"

namespace promtact::powercut {
namespace command_test {

using test_support::eventually;
using testing::HasSubstr;
using testing::Not;

// Appends lines to one file. `sync FILE` is fsync(2), called by a child process.
std::string writer(const std::string& sync) {
    return "touch {data}/log; sync {data}/log {data}; echo >>{data}/log; i=0; while :; do "
           "i=$((i+1)); echo {run}-$i >>{data}/log; " +
           sync + "; echo {run}-$i; done";
}
constexpr const char* checker = "! grep -avxFf {data}/log {acks} && test -s {data}/log";

// These tests are about the sampled cuts, so no recording may find the failure first.
class PowercutCommand : public CommandFixture {
  protected:
    static Words flags(const std::string& writes, const std::string& checks, Words more = {}) {
        more.insert(
            more.end(),
            {"--writer", writes, "--checker", checks, "--load", "20ms", "--states", "0"});
        return more;
    }
    static Words example(const std::string& name, const char* cuts) {
        return {"-c",       test_source_path("examples/powercut/" + name + ".json"),
                "--cuts",   cuts,
                "--states", "0"};
    }
};

TEST_F(PowercutCommand, NamesLostCommitsAndChecksTheSavedDiskAgain) {
    const std::string first = expect(
        example("sqlite-off", "20"), 1,
        {"fail: the checker exited with code 1 after a power cut", "acknowledged commits: ",
         "check it again: promtact powercut --recheck powercut-out/failure-1"});
    const std::size_t at = first.find("| lost ");
    ASSERT_NE(at, std::string::npos);
    const std::string lost = first.substr(at, first.find('\n', at) - at);
    for (int again = 0; again < 2; ++again)
        expect({"--recheck", "powercut-out/failure-1"}, 1, {"fail: ", lost});
    expect(example("rename-no-directory-sync", "20"), 1, {"acknowledged files", "failure-2"});
}

TEST_F(PowercutCommand, ChecksADiskSavedByCommitC11fda1dAgain) {
    const std::string archive = test_source_path("harness/testdata/c11fda1d.tar.gz");
    const auto tar = process::run({.argv = {"tar", "-xzf", archive, "-C", directory_.path()}});
    ASSERT_TRUE(tar && tar->exit_code == 0);
    expect({"--recheck", "powercut"}, 1, {"fail: the checker", "| lost 3-1"});
}

TEST_F(PowercutCommand, PassesCorrectPrograms) {
    for (const char* name : {"sqlite-extra", "rename-synced"})
        expect(example(name, "6"), 0, {"6 on ext4", "the checker caught", "pass: "});
    EXPECT_FALSE(std::filesystem::exists(out_));
}

TEST_F(PowercutCommand, TellsRedisAlwaysFromEverysec) {
    if (!process::find_program("redis-server")) GTEST_SKIP() << "needs redis-server";
    expect(example("redis-always", "4"), 0, {"pass: "});
    // The unsynced tail of the log is gone, or is left as zeros, which Redis refuses to load.
    EXPECT_THAT(
        expect(example("redis-everysec", "20"), 1, {"fail: "}),
        testing::AnyOf(
            testing::HasSubstr("acknowledged writes: "),
            testing::HasSubstr("Bad file format reading the append only file")));
}

TEST_F(PowercutCommand, CutsEveryFileSystemAtEveryKindOfMoment) {
    for (const auto kind : {block::FileSystem::xfs, block::FileSystem::btrfs}) {
        const auto host = block::check_host(kind);
        if (!host) GTEST_SKIP() << host.error().context;
    }
    const std::string output = expect(
        flags(writer("sync {data}/log"), checker, {"--fs", "all", "--cuts", "40", "--json"}), 0,
        {});
    const auto report = read_json(output.substr(output.find("{\n")), "report");
    ASSERT_TRUE(report) << output;
    for (const JsonValue& kind : report->find("cuts_by_fs")->children)
        EXPECT_EQ(kind.integer, 10U) << kind.name;
    for (const char* moment : {"flush", "write_back", "recovery"})
        EXPECT_GT(report->find("cuts_by_moment")->find(moment)->integer, 0U) << moment;
    for (const JsonValue& situation : report->find("cuts_by_situation")->children)
        EXPECT_GT(situation.integer, 0U) << situation.name;
    EXPECT_GT(report->find("lossy_cuts")->integer, 0U);
}

TEST_F(PowercutCommand, WhatWasNotCheckedIsVacuous) {
    const std::string unsafe = writer(":");
    const Words few{"--cuts", "2"};
    expect(flags("true", checker), 1, {"vacuous: the writer ended without acknowledging"});
    expect(
        flags("printf no-newline; sleep 9", checker, {"--timeout", "200ms"}), 1,
        {"vacuous: the writer acknowledged nothing within 200ms"});
    const Words blind{"vacuous: the checker accepted a disk that had lost"};
    expect(flags(unsafe, "true", few), 1, blind);
    expect(flags(unsafe, "test -e {data}/log", few), 1, blind);
    expect(flags("echo {run} >>elsewhere; echo {run}", "! grep -vxFf elsewhere", few), 1, blind);
}

TEST_F(PowercutCommand, BrokenCommandsAreErrorsAndNotFindings) {
    const std::string safe = writer("sync {data}/log");
    expect(flags("echo oops >&2; exit 3", checker), 1, {"error: the writer exited", "| oops"});
    expect(flags(safe, "no-such-checker"), 1, {"error: the checker exited with code 127 before"});
    expect(flags(safe, "while read x; do typo || exit; done"), 1, {"error: the checker exited"});
    expect(flags(safe, checker, {"--setup", "false"}), 1, {"error: the setup exited"});
    const std::string once =
        "mkdir {data}/once && echo a >{data}/log && sync {data}/* {data} && echo a";
    expect(flags(once, checker), 1, {"error: the writer", "--cuts-per-disk 1"});
    expect(flags(once, checker, {"--cuts-per-disk", "1", "--cuts", "2"}), 0, {"pass: "});
    expect(
        flags(
            "yes | head -c 50000000 >{data}/log; sync {data}/log; echo y", checker,
            {"--memory", "32MiB"}),
        1, {"error: the modelled disk reached its memory limit of 32 MiB"});
    EXPECT_FALSE(std::filesystem::exists(out_));
}

TEST_F(PowercutCommand, AProgramThatNeverWritesFailsWithoutACut) {
    expect(
        flags("echo other >{data}/log; echo acknowledged", checker), 1,
        {"fail: the checker rejected the acknowledged lines after SIGKILL alone"});
}

TEST_F(PowercutCommand, DamageBySigkillIsAFailureWithASavedDisk) {
    const Words words = flags("echo >{data}/dirty; echo a; sleep 99", "test ! -e {data}/dirty");
    expect(words, 1, {"fail: the checker rejected", "after SIGKILL alone", "failure-1"});
    expect({"--recheck", "powercut-out/failure-1"}, 1, {"fail: ", "after SIGKILL"});
}

TEST_F(PowercutCommand, AJournalCommitExposesARenameWithoutASync) {
    const std::string publish = "cd {data}; printf '\\n{run}\\n' >>log; sync log .; echo x >new; "
                                "mv new object-{run}; echo {run}; sleep 99";
    const std::string whole = "cd {data}; for o in object-*; do test -s $o || ! test -e $o || "
                              "exit 1; done; ! grep -vxFf log {acks}";
    const std::string output = expect(flags(publish, whole), 1, {"fail: the checker"});
    EXPECT_THAT(output, testing::ContainsRegex("`object-[0-9]+` went from 2 to 0 bytes"));
}

// The header is durable and empty for nearly all of the first start.
constexpr const char* unsafe_creation =
    "cd {data}; test -e head || { :>head; sync head .; for i in 1 2 3 4 5 6 7 8; do echo >>pad; "
    "sync pad; done; echo v1 >head; sync head; }; ";

TEST_F(PowercutCommand, CutsTheFirstStart) {
    const Words many{"--cuts", "200", "--cuts-per-disk", "4"};
    const std::string writes = writer("sync {data}/log");
    expect(
        flags(
            unsafe_creation + writes,
            "cd {data}; test -s head || ! test -e head && { ! test -s {acks} || " +
                std::string(checker) + "; }",
            many),
        1, {"fail: the checker", "in the first start: 0 lines had been acknowledged"});
    expect({"--recheck", "powercut-out/failure-1"}, 1, {"fail: the checker"});
    // This checker needs a store, so the writer's restart is what finds the damage.
    expect(
        flags(unsafe_creation + ("test -s head || exit 5; " + writes), checker, many), 1,
        {"fail: the writer exited with code 5", "in the first start: 0 lines"});
    expect({"--recheck", "powercut-out/failure-2"}, 1, {"fail: the writer exited with code 5"});
}

// A writer that finds the mark of its own boot trusts the page cache that its predecessor left.
TEST_F(PowercutCommand, CutsAfterSigkillAndARestart) {
    const std::string trusting =
        "cd {data}; if test -e /run/mark; then cat /run/mark; sleep 99; fi; echo >>log; "
        "echo {run} >>log; sync log .; echo {run}b >>log; echo {run}b >/run/mark; echo {run}; "
        "sleep 99";
    expect(flags(trusting, checker), 1, {"fail: the checker", "after SIGKILL and a restart: "});
}

TEST_F(PowercutCommand, LeftoversInRunAreNoFailureOfTheData) {
    expect(
        flags("mkdir /run/once || exit; " + writer("sync {data}/log"), checker, {"--cuts", "14"}),
        0, {"warning: after SIGKILL, the writer started again only after a reboot", "pass: "});
}

TEST_F(PowercutCommand, ACheckerThatNeedsAStoreFindsDamageFromTheFirstStart) {
    const Words words = flags(
        unsafe_creation + writer("sync {data}/log"),
        "test -s {data}/head && " + std::string(checker),
        {"--cuts", "200", "--cuts-per-disk", "4"});
    expect(words, 1, {"fail: the checker", "in the first start: 0 lines"});
    expect({"--recheck", "powercut-out/failure-1"}, 1, {"fail: the checker"});
    EXPECT_EQ(file_text(directory_ / "powercut-out/failure-1/acks"), "");
}

// Every cut loses `cached`. The checker overlooks that until it has missed a run of the writer.
TEST_F(PowercutCommand, NamesTheEarlierCutThatDidTheHarm) {
    const std::string writes =
        "test -e written && ! test -e /run/up && test $(wc -l <{acks}) -gt 0 && :>strict; "
        ":>written; :>/run/up; cd {data}; printf '\\n{run}\\n' >>log; sync log .; "
        "echo x >cached-{run}; echo {run}; sleep 99";
    const std::string checks = "rm -f written; ! grep -vxFf {data}/log {acks} && "
                               "{ test ! -e strict || xargs -I R test -s {data}/cached-R; }";
    expect(
        flags(writes, checks, {"--cuts", "200", "--share", "."}), 1,
        {"did the harm: the checker also rejects the disk", "`cached-"});
}

// The same, but the checker accepts that disk, and the writer's next start does not.
TEST_F(PowercutCommand, NamesTheEarlierCutThatBrokeTheWriter) {
    const std::string writes =
        "test -e armed && { xargs -I R test -s {data}/cached-R <{acks} || exit 3; }; "
        "test -e written && ! test -e /run/up && test $(wc -l <{acks}) -gt 0 && :>strict; "
        ":>written; :>/run/up; cd {data}; printf '\\n{run}\\n' >>log; sync log .; "
        "echo x >cached-{run}; echo {run}; sleep 99";
    const std::string checks =
        "rm -f written; test -e strict && :>armed; ! grep -vxFf {data}/log {acks}";
    expect(
        flags(writes, checks, {"--cuts", "200", "--cuts-per-disk", "200", "--share", "."}), 1,
        {"fail: the writer exited with code 3", "did the harm: the writer also fails on the disk"});
}

TEST_F(PowercutCommand, DoesNotBlameAProgramForExt4WithoutAJournal) {
    const auto replace = [](const std::string& sync) {
        return "cd {data}; touch log; sync log .; i={run}000; while :; do i=$((i+1)); "
               "echo $i >tmp; sync tmp; mv tmp state; echo >>log; sync log; " +
               sync + "; echo $i; done";
    };
    const std::string newest = "test ! -s {acks} || test $(cat {data}/state) -ge $(tail -1 {acks})";
    expect(flags(replace("sync ."), newest, {"--fs", "ext4-nojournal"}), 0, {"pass: "});
    expect(
        flags(replace(":"), newest, {"--fs", "ext4-nojournal", "--cuts", "400"}), 1,
        {"fail: the checker"});
}

TEST_F(PowercutCommand, SavesMultilineCommandsAndSaysWhereOutputIsShortened) {
    const std::string output = expect(
        flags(
            "echo x >{data}/{run}\n\techo {run}\nsleep 99",
            "seq 101 130\nxargs -rI F test -s {data}/F"),
        1, {"checker's output is omitted; see powercut-out/failure-1/checker.log\n  | 119\n"});
    EXPECT_THAT(output, testing::ContainsRegex("`[0-9]+` (is gone|went from 2 to 0 bytes)"));
    EXPECT_THAT(file_text(directory_ / "powercut-out/failure-1/checker.log"), HasSubstr("101\n"));
    const Words again{"--recheck", "powercut-out/failure-1"};
    EXPECT_THAT(expect(again, 1, {"  | 101\n"}), Not(HasSubstr("omitted")));
}

// The checker only reads, and the writer's start moves the log through an unsynced copy.
TEST_F(PowercutCommand, FindsABugInTheWritersRecovery) {
    const std::string recovery =
        "cd {data}; touch log; cp log copy; rm log; sync .; for i in 1 2 3 4 5 6; do "
        "echo >>other; sync other; done; sync copy; mv copy log; sync .; ";
    expect(
        flags(recovery + writer("sync {data}/log"), checker, {"--cuts", "200"}), 1,
        {"fail: the checker", "during recovery: ", "did the harm: the checker accepts the disk"});
}

TEST_F(PowercutCommand, ARecheckSeesAWriterThatFailsLate) {
    const std::string fails_late =
        "cd {data}; test -e empty && ! test -s empty && broken=1; echo x >empty; sync .; "
        "printf '\\n{run}\\n' >>log; sync log .; echo {run}; sleep 0.01; test -z $broken || exit "
        "3; test {run} -gt 1 || sleep 9; " // the control's SIGKILL must not leave it empty
        "sync empty; : >empty; sync empty; echo x >empty; sleep 9";
    const Words phrases{"fail: the writer exited with code 3"};
    expect(
        {"--writer", fails_late, "--checker", checker, "--cuts", "200", "--load", "300ms",
         "--states", "0"},
        1, phrases);
    expect({"--recheck", "powercut-out/failure-1"}, 1, phrases);
}

// The server closes its connection first, which leaves its port in TIME_WAIT.
TEST_F(PowercutCommand, ACutIsAReboot) {
    const std::string serve =
        "python3 -Sc 'from socket import *; s = socket(); s.bind((\"\", 7000)); s.listen(); "
        "c = create_connection((\"127.0.0.1\", 7000)); s.accept()[0].close()' || exit 9; ";
    const std::string id = "/proc/sys/kernel/random/boot_id";
    const std::string note = "grep -xE '[0-9a-f-]{36}' " + id + " >>";
    expect(
        flags(
            serve + note + "written; " + writer("sync {data}/log"),
            serve + "! grep -xFf " + id + " written && " + note + "checked && " + checker,
            {"--cuts", "2", "--share", "."}),
        0, {"pass: "});
    const std::string checked = file_text(directory_ / "checked");
    EXPECT_THAT(checked, Not(HasSubstr(file_text(id))));
    // The writer that follows the second check is in the same boot.
    EXPECT_THAT(file_text(directory_ / "written"), HasSubstr(checked.substr(37, 36)));
}

TEST_F(PowercutCommand, AProgramCanMountItsOwnProc) {
    const std::string mounts = "unshare -Urpf --mount-proc true";
    if (process::run({.argv = {"sh", "-c", mounts}}, {})->exit_code != 0)
        GTEST_SKIP() << "needs user namespaces";
    expect(flags(mounts + " && exit 42", checker), 1, {"the writer exited with code 42"});
}

TEST_F(PowercutCommand, AnInterruptIsNoPass) {
    process::Process running =
        start(flags(writer("sync {data}/log"), checker, {"--cuts", "99999"}));
    ASSERT_TRUE(eventually(
        [&] { return file_text(directory_ / "log").find("ext4") != std::string::npos; }));
    ASSERT_TRUE(running.signal(SIGINT));
    EXPECT_EQ(running.wait(std::chrono::minutes(1)).value_or(process::Exit{}).code, 130);
    EXPECT_THAT(file_text(directory_ / "log"), HasSubstr("invalid: interrupted"));
}

TEST_F(PowercutCommand, LeavesNothingAfterSigkillAtEachStep) {
    int code = 0;
    int point = 1;
    for (; point < 400 && !HasFailure(); point += 1 + point / 40) {
        SCOPED_TRACE(point);
        process::Process running = start(
            flags(writer("sync {data}/log"), checker, {"--cuts", "1"}),
            "PROMTACT_KILL_AT=" + std::to_string(point));
        code = running.wait(std::chrono::minutes(1)).value_or(process::Exit{}).code;
        expect_nothing_left();
        if (code != 128 + SIGKILL) break;
    }
    EXPECT_EQ(code, 0) << file_text(directory_ / "log");
    EXPECT_GT(point, 20);
}

} // namespace command_test
} // namespace promtact::powercut
