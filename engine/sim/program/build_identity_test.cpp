// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The verdict of a resumed or merged sweep is about one build of the program.
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/sim/captured.hpp>
#include <promtact/sim/sweep.hpp>

#include "temporary_directory.hpp"

namespace promtact::sim::build_identity_test {

using ::testing::HasSubstr;

class SweepBuilds : public ::testing::Test {
  protected:
    SweepBuilds() {
        std::ofstream(path("s.json")) << R"({"seed": 1, "nodes": 1, "steps": 5})";
        write_node("node.sh", 1);
    }
    [[nodiscard]] std::string path(const std::string& name) const { return folder_.path() / name; }
    /// All versions behave alike.
    void write_node(const std::string& name, int version) const {
        std::ofstream(path(name)) << "# version " << version << R"(
            read l; echo '{"name":"n"}'
            while read l; do
                echo "${l%%,*}"',"effects":[{"do":"check","property":"runs","holds":true}]}'
            done)";
    }
    static Captured command(const std::vector<std::string>& words) {
        return run_captured(run_sweep, {.name = "tool"}, words);
    }
    /// Runs 4 seeds into `out`.
    SweepReport
    swept(const std::string& out, const std::string& flag, const std::string& node = "node.sh") {
        const Captured run = command(
            {"-c", path("s.json"), "--seeds=4", "--jobs=1", "--out", path(out), flag, "--", "sh",
             path(node)});
        const Result<SweepReport> report = load_sweep(path(out));
        EXPECT_TRUE(report) << run.output;
        return report ? *report : SweepReport{};
    }
    void save(const std::string& name, const SweepReport& report) const {
        std::ofstream(path(name)) << write_sweep(report);
    }
    /// How many seeds a sweep runs that resumes this report with 1 seed left.
    std::uint64_t seeds_run_after(SweepReport report) {
        report.done = 3;
        report.totals.seeds = 0;
        save("out.json", report);
        return swept("out.json", "--resume").totals.seeds;
    }
    [[nodiscard]] Captured merged() const { return command({path("0.json"), path("1.json")}); }

  private:
    test_support::TemporaryDirectory folder_{};
};

TEST_F(SweepBuilds, AResumeCountsOnlyTheSeedsOfTheSameBuild) {
    SweepReport report = swept("out.json", "--resume");
    EXPECT_EQ(seeds_run_after(report), 1U);
    write_node("node.sh", 2);
    EXPECT_EQ(seeds_run_after(report), 4U);
    report.build.clear();
    EXPECT_EQ(seeds_run_after(report), 4U) << "a checkpoint that names no build";
}

TEST_F(SweepBuilds, AMergeRefusesShardsOfDifferentBuilds) {
    write_node("copy.sh", 1);
    SweepReport first = swept("0.json", "--shard=0/2");
    swept("1.json", "--shard=1/2", "copy.sh");
    const Captured same = merged();
    EXPECT_EQ(same.exit, first.verdict() == engine::Verdict::pass ? 0 : 1) << same.output;

    write_node("node.sh", 2);
    SweepReport second = swept("1.json", "--shard=1/2");
    const Captured mixed = merged();
    EXPECT_EQ(mixed.exit, 2);
    EXPECT_THAT(mixed.output, HasSubstr("different builds"));

    first.build.clear();
    save("0.json", first);
    EXPECT_EQ(merged().exit, 2) << "only one shard names its build";
    second.build.clear();
    save("1.json", second);
    EXPECT_EQ(merged().exit, same.exit) << "no shard names its build";
}

} // namespace promtact::sim::build_identity_test
