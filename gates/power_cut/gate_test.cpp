// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include <sched.h>
#include <unistd.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/os/process.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/storage/storage_directory.hpp>
#include <promtact/gates/temp_directory.hpp>
#include <promtact/wal/format.hpp>

#include "declarations_internal.hpp"
#include "power_cut/subjects_internal.hpp"
#include "temporary_directory.hpp"
#include "test_paths.hpp"
#include "testing/gate_suite.hpp"

namespace promtact::gates::power_cut {
namespace gate_test {

using Path = std::filesystem::path;
using block::FileSystem;
using block::Keep;
using ::testing::ContainsRegex;
using ::testing::HasSubstr;

template <class T>
std::string problem(const Result<T>& result) {
    return result ? "" : describe(result.error());
}

std::string text_of_file(const Path& file) {
    return read_text_file(file, Bytes{4096}).value_or("");
}

// ext4 without a journal syncs nothing that it was not asked to.
class PowerCutGate : public ::testing::Test {
  protected:
    void SetUp() override {
        cluster::server_program() = test_build_path("bin/promtact");
        if (const auto usable = power_cut_info.preflight({}); !usable)
            GTEST_SKIP() << usable.error().context;
        if (const auto usable = block::check_host(FileSystem::ext4_nojournal); !usable)
            GTEST_SKIP() << usable.error().context;
    }

    Operation operation(const std::string& name) {
        for (const std::vector<Operation>& group : {file_operations(), node_.all()}) {
            const auto found = std::ranges::find(group, name, &Operation::name);
            if (found != group.end()) return *found;
        }
        PROMTACT_UNREACHABLE();
    }

    // --gtest_random_seed chooses other cuts.
    static std::uint64_t seed() { return static_cast<std::uint64_t>(GTEST_FLAG_GET(random_seed)); }

    test_support::TemporaryDirectory scratch_{};
    Rig rig_{scratch_.path(), FileSystem::ext4_nojournal, seed()};
    NodeOperations node_{scratch_.path()};
};

TEST_F(PowerCutGate, PassesAndNamesItsFileSystems) {
    const auto report = testing_gates::run_body(&run_power_cut);
    ASSERT_EQ(problem(report), "");
    EXPECT_EQ(report->verdict, Verdict::pass) << report->reason;
    EXPECT_THAT(report->summary, ContainsRegex("[1-9][0-9]* cuts on ext4-nojournal, ext4"));
}

TEST_F(PowerCutGate, ItsControlLosesAcknowledgedData) {
    const auto report = testing_gates::run_body(&run_power_cut, true);
    ASSERT_EQ(problem(report), "");
    EXPECT_EQ(report->verdict, Verdict::fail);
    EXPECT_THAT(report->reason, HasSubstr("after cut"));
}

TEST_F(PowerCutGate, IsDeniedWithoutRoot) {
    testing_gates::expect_denied(&run_power_cut, "CAP_SYS_ADMIN");
}

TEST_F(PowerCutGate, LeavesNoDeviceAndNoFileWhenItIsKilled) {
    for (const std::uint64_t point : {3U, 12U, 60U, 150U}) {
        const auto end = testing_support::run_killed_at(point, [&] {
            // After an earlier test, the gate would share this process's private namespace.
            if (::unshare(CLONE_NEWNS) != 0) return false;
            std::ofstream(scratch_ / "pid") << ::getpid();
            const GateOptions options{.directory = scratch_.path()};
            return run_power_cut(GateContext{options, false, {}}).has_value();
        });
        ASSERT_EQ(end, testing_support::ChildEnd::killed) << point;
        const std::string disk = "promtact-disk-" + text_of_file(scratch_ / "pid") + "-";
        const auto backs_a_device = [&](const auto& device) {
            return text_of_file(device.path() / "loop/backing_file").find(disk) !=
                   std::string::npos;
        };
        ASSERT_TRUE(cluster::eventually([&] {
            const std::filesystem::directory_iterator devices("/sys/block");
            return std::none_of(
                begin(devices), std::filesystem::directory_iterator(), backs_a_device);
        })) << point;
        // The disk's server may hold the directory's lock a moment longer.
        ASSERT_TRUE(cluster::eventually([&] {
            return reap_stale(scratch_.path()) && scratch_.names().size() == 1;
        })) << point;
    }
}

TEST_F(PowerCutGate, CutsThatMeetNothingAreVacuous) {
    const auto nothing = [](const Path&, auto...) { return Result<void>(); };
    ASSERT_EQ(problem(sweep_operation(rig_, {.run = nothing, .check = nothing}, 4)), "");
    EXPECT_EQ(rig_.tally.vacuity(), "no cut found unflushed data");

    rig_.tally = {};
    ASSERT_EQ(problem(cut_operation(rig_, operation("new_file"), {.flush = 1})), "");
    EXPECT_EQ(rig_.tally.vacuity(), "nothing was acknowledged");
}

// XFS sends many flushes that have nothing to write, and a short run could meet only those.
TEST_F(PowerCutGate, AShortRunFindsUnflushedDataWithAnySeed) {
    if (const auto usable = block::check_host(FileSystem::xfs); !usable)
        GTEST_SKIP() << usable.error().context;
    Rig rig(scratch_.path(), FileSystem::xfs, seed());
    for (int run = 0; run < 24; ++run) {
        rig.tally = {};
        ASSERT_EQ(problem(cut_snapshots(rig, 2)), "");
        EXPECT_EQ(rig.tally.vacuity(), "") << run;
    }
}

TEST_F(PowerCutGate, TheLogNeedsItsSyncs) {
    EXPECT_THAT(problem(cut_log(rig_, 30, true)), HasSubstr("after cut"));
    EXPECT_FALSE(rig_.broken());
}

TEST_F(PowerCutGate, EveryOtherSubjectInThisProcessNeedsItsSyncs) {
    const ScopedSysCalls calls(calls_without_syncs());
    EXPECT_THAT(problem(cut_store(rig_, 30)), HasSubstr("after cut"));
    Rig journalled(scratch_ / "journalled", FileSystem::ext4, seed());
    EXPECT_THAT(problem(cut_snapshots(journalled, 3)), HasSubstr("a committed snapshot was lost"));
    for (const char* name :
         {"new_file", "replaced_file", "certificates", "gate_results", "online_backup",
          "offline_backup", "restore"}) {
        EXPECT_THAT(problem(sweep_operation(rig_, operation(name), 0)), HasSubstr("cut after it"))
            << name;
    }
    EXPECT_FALSE(rig_.broken());
}

// Servers are other processes, whose system calls we cannot replace.
TEST_F(PowerCutGate, ServersFailOnDisksThatIgnoreFlushes) {
    Operation first_start = operation("first_start");
    first_start.run = [&, run = first_start.run](const Path& directory) {
        rig_.disk().set({.ignores_flushes = true});
        return run(directory);
    };
    EXPECT_THAT(problem(sweep_operation(rig_, first_start, 0)), HasSubstr("write was lost"));

    Rig journalled(scratch_ / "journalled", FileSystem::ext4, seed());
    EXPECT_THAT(problem(cut_service(journalled, 2, true)), ContainsRegex("[1-9][0-9]* were lost"));
}

// An inode with no links on the disk is deleted by e2fsck, and its name with it.
TEST_F(PowerCutGate, AnAtomicFileSurvivesWhateverItsNeighbours) {
    for (const char* name : {"new_file", "replaced_file"}) {
        for (std::uint64_t neighbours = 0; neighbours < 20; neighbours += 2) {
            const OperationCut cut{.neighbours = neighbours, .keep = Keep::nothing};
            EXPECT_EQ(problem(cut_operation(rig_, operation(name), cut)), "") << name;
        }
    }
}

// The old inode shares a block with the directory's, which may reach the disk before the new name.
TEST_F(PowerCutGate, AReplacedFileIsNeverMissing) {
    const Operation replace = operation("replaced_file");
    const std::uint64_t flushes = cut_operation(rig_, replace, {}).value_or(0);
    ASSERT_GT(flushes, 0U);
    for (std::uint64_t n = 0; n < 12 * flushes; ++n) {
        const OperationCut cut{.flush = 1 + n % flushes, .keep = Keep::sectors_4096};
        ASSERT_EQ(problem(cut_operation(rig_, replace, cut)), "");
    }
}

class PowerCutOperation : public PowerCutGate, public ::testing::WithParamInterface<const char*> {};

TEST_P(PowerCutOperation, SurvivesCutsInsideItsFlushes) {
    EXPECT_EQ(problem(sweep_operation(rig_, operation(GetParam()), 10)), "");
    EXPECT_EQ(rig_.tally.vacuity(), "");
}

INSTANTIATE_TEST_SUITE_P(
    , PowerCutOperation,
    ::testing::Values(
        "certificates", "gate_results", "format_3_log", "first_start", "online_backup",
        "offline_backup", "restore", "first_start_after_restore"),
    [](const auto& row) { return std::string(row.param); });

TEST_F(PowerCutGate, AnInterruptedRestoreCanBeRepeated) {
    const Operation restore = operation("restore");
    const std::uint64_t flushes = cut_operation(rig_, restore, {}).value_or(0);
    ASSERT_GT(flushes, 0U);
    for (std::uint64_t flush = flushes - 1; flush <= flushes; ++flush) {
        for (const Keep keep : {Keep::nothing, Keep::everything})
            EXPECT_EQ(problem(cut_operation(rig_, restore, {.flush = flush, .keep = keep})), "");
    }
}

// A node that is killed while it writes member.json can leave part of it in the cache only.
TEST_F(PowerCutGate, ANodeMakesTheIdentityItFindsDurable) {
    Operation restart = operation("first_start");
    restart.run = [run = restart.run](const Path& directory) -> Result<void> {
        PROMTACT_TRY(run(directory));
        const Path node = directory / "new/parents/node";
        for (int n = 0; n < 16; ++n)
            std::filesystem::create_directory(directory / std::to_string(n));
        PROMTACT_TRY_ASSIGN(const auto text, read_text_file(node / "member.json", Bytes{4096}));
        std::filesystem::remove(node / "member.json");
        {
            const ScopedSysCalls calls(calls_without_syncs());
            PROMTACT_TRY(write_file_atomic(node / "member.json", text));
        }
        return run(directory);
    };
    EXPECT_EQ(problem(sweep_operation(rig_, restart, 0)), "");
}

TEST_F(PowerCutGate, AFirstStartThatBeginsAgainIsDurable) {
    Operation again = operation("first_start");
    again.prepare = [first = again](const Path& directory) -> Result<void> {
        PROMTACT_TRY(first.prepare(directory));
        PROMTACT_TRY(first.run(directory));
        std::filesystem::remove(directory / "new/parents/node/member.json");
        return write_file_atomic(directory / "new/parents/node/INITIALISING", "");
    };
    for (std::uint64_t neighbours = 0; neighbours < 16; neighbours += 4) {
        const OperationCut cut{.neighbours = neighbours, .keep = Keep::nothing};
        EXPECT_EQ(problem(cut_operation(rig_, again, cut)), "");
        const Path found = rig_.disk().data() / "../lost+found";
        for (const auto& entry : std::filesystem::directory_iterator(found))
            EXPECT_FALSE(entry.is_directory()) << "a removed directory came back";
    }
}

// Otherwise a file in another directory can take the inode, and has two names after the cut.
TEST_F(PowerCutGate, ARemovedFileIsGoneFromADiskWithoutAJournal) {
    const Operation remove{
        .prepare = [](const Path& directory) { return write_file_atomic(directory / "old", "x"); },
        .run = [](const Path& directory) -> Result<void> {
            PROMTACT_TRY_ASSIGN(auto files, StorageDirectory::open(directory, {}));
            return require(files.perform({.kind = IoKind::unlink, .name = "old"}) == 0, "unlink");
        },
        .check =
            [this](const Path& directory, bool) {
                return require(
                    std::filesystem::is_empty(directory) &&
                        std::filesystem::is_empty(rig_.disk().data() / "../lost+found"),
                    "the file came back");
            }};
    EXPECT_EQ(problem(sweep_operation(rig_, remove, 0)), "");
}

/// `promtact wal`, on a log of 40 records in several segments.
class PowerCutWalTools : public PowerCutGate {
  protected:
    void SetUp() override {
        PowerCutGate::SetUp();
        if (IsSkipped()) return;
        std::string lines;
        for (int n = 0; n < 40; ++n)
            lines += std::to_string(n) + std::string(1000, '.') + "\n";
        ASSERT_TRUE(write_file_atomic(scratch_ / "lines", lines));
        ASSERT_EQ(problem(fill(scratch_ / "log")), "");
        exported_ = wal({"export", scratch_ / "log"}).value_or("");
        ASSERT_TRUE(write_file_atomic(scratch_ / "export", exported_));
    }

    static Result<std::string>
    wal(std::vector<std::string> words, const Path& input = "/dev/null") {
        words.insert(words.begin(), {cluster::server_program(), "wal"});
        PROMTACT_TRY_ASSIGN(const auto output, process::run({.argv = words, .input = input}));
        PROMTACT_TRY(require(output.exit_code == 0, words[2] + ": " + output.out + output.err));
        return output.out;
    }

    Result<void> fill(const Path& log) const {
        PROMTACT_TRY(wal({"create", "-segment-bytes", "32768", log}));
        PROMTACT_TRY(wal({"append", log}, scratch_ / "lines"));
        return {};
    }

    // The first line names the log; the records follow.
    Result<void> check_records(const Path& log) const {
        PROMTACT_TRY_ASSIGN(const std::string found, wal({"export", log}));
        const auto records = [](const std::string& text) { return text.substr(text.find('\n')); };
        return require(records(found) == records(exported_), "the records differ");
    }

    Operation import_into(const std::string& name) const {
        const auto run = [this, name](const Path& directory) -> Result<void> {
            PROMTACT_TRY(wal({"import", directory / name, "-file", scratch_ / "export"}));
            return {};
        };
        return {.run = run, .check = [this, name, run](const Path& directory, bool completed) {
                    const bool there = std::filesystem::exists(directory / name / "SUPER");
                    const Result<void> again = completed || there ? Result<void>() : run(directory);
                    return again ? check_records(directory / name) : again;
                }};
    }

    std::string exported_{};
};

TEST_F(PowerCutWalTools, CreateAndAppendAreDurable) {
    const Operation append{
        .run = [this](const Path& directory) { return fill(directory / "log"); },
        .check = [this](const Path& directory, bool) { return check_records(directory / "log"); }};
    EXPECT_EQ(problem(sweep_operation(rig_, append, 0)), "");
}

TEST_F(PowerCutWalTools, AnImportIntoANewDirectoryIsDurableOrRepeatable) {
    EXPECT_EQ(problem(sweep_operation(rig_, import_into("log"), 10)), "");
}

// The marker that allows a second attempt is the last inode of its block for one of these counts.
TEST_F(PowerCutWalTools, AnImportIntoAnEmptyDirectoryIsDurableOrRepeatable) {
    const Operation in_place = import_into("");
    EXPECT_EQ(problem(sweep_operation(rig_, in_place, 4)), "");
    const std::uint64_t flushes = cut_operation(rig_, in_place, {}).value_or(0);
    ASSERT_GT(flushes, 3U);
    for (std::uint64_t neighbours = 16; neighbours < 32; ++neighbours) {
        const OperationCut cut{flushes - 2, neighbours, Keep::nothing};
        EXPECT_EQ(problem(cut_operation(rig_, in_place, cut)), "");
    }
}

TEST_F(PowerCutWalTools, ARepairIsDurableOrRepeatable) {
    const auto run = [](const Path& directory) -> Result<void> {
        PROMTACT_TRY(wal({"repair", "-rebuild-super", directory}));
        return {};
    };
    const Operation repair{
        .prepare = [this](const Path& directory) -> Result<void> {
            PROMTACT_TRY(fill(directory));
            const auto size = std::filesystem::file_size(directory / "SUPER");
            return write_file_atomic(directory / "SUPER", std::string(size, 'x'));
        },
        .run = run,
        .check = [this, run](const Path& directory, bool completed) -> Result<void> {
            if (!completed && !wal({"verify", directory})) PROMTACT_TRY(run(directory));
            return check_records(directory);
        }};
    EXPECT_EQ(problem(sweep_operation(rig_, repair, 16)), "");
}

TEST_F(PowerCutWalTools, ATruncatingRepairIsDurableOrRepeatable) {
    std::string lsn;
    const auto run = [&](const Path& directory) -> Result<void> {
        PROMTACT_TRY(wal({"repair", "-truncate-at", lsn, directory / "log"}));
        return {};
    };
    const Operation repair{
        .prepare = [&](const Path& directory) -> Result<void> {
            PROMTACT_TRY(fill(directory / "log"));
            std::fstream segment(directory / "log" / promtact::wal::segment_name(1));
            const std::string bytes(std::istreambuf_iterator<char>(segment), {});
            segment.seekp(static_cast<std::streamoff>(bytes.find("10....."))).put('x');
            lsn = "11";
            return {};
        },
        .run = run,
        .check = [&](const Path& directory, bool completed) -> Result<void> {
            if (!completed && !wal({"verify", directory / "log"})) PROMTACT_TRY(run(directory));
            PROMTACT_TRY_ASSIGN(const std::string found, wal({"export", directory / "log"}));
            return require(found.find("\"lsn\":10,") != std::string::npos, found);
        }};
    EXPECT_EQ(problem(sweep_operation(rig_, repair, 12)), "");
}

} // namespace gate_test
} // namespace promtact::gates::power_cut
