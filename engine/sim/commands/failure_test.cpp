// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a sweep found is not lost, whatever the protocol, the disk or the reader do afterwards.
#include <filesystem>
#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/os/read_file.hpp>
#include <promtact/scenario/read_scenario.hpp>
#include <promtact/sim/sweep.hpp>

#include "temporary_directory.hpp"
#include "testing/chatter.hpp"
#include "testing/ran.hpp"

namespace promtact::sim {
namespace {

using testing::Chatter;
using testing::ChatterMistakes;
using ::testing::HasSubstr;
using testing::quiet;
using testing::Ran;
using testing::run;

/// Fails in every run; where no message can be lost it has another mistake, too.
Tool fragile(const ChatterMistakes& without_loss) {
    Parts<Chatter> parts;
    parts.make = [without_loss](const Scenario& scenario) {
        const bool loses = scenario.drop > Ppm{};
        return std::make_unique<Chatter>(scenario.nodes, loses ? ChatterMistakes{} : without_loss);
    };
    parts.prepare = [](Parts<Chatter>::Engine& engine, Chatter& cluster) {
        engine.watch("numbers are small", [&cluster]() -> std::optional<engine::Broken> {
            if (cluster.highest < 50) return std::nullopt;
            return engine::Broken{.text = "one is not", .key = "small"};
        });
    };
    return {.program = "tool", .protocols = {protocol<Chatter>("fragile", std::move(parts))}};
}

class Failure : public ::testing::Test {
  protected:
    std::string write(const std::string& name, Scenario scenario, Ppm drop = Ppm(100'000)) {
        scenario.drop = drop;
        std::ofstream(directory_ / name) << scenario::write_scenario(scenario);
        return (directory_ / name).string();
    }
    Ran swept(const Tool& tool, const std::string& file, std::vector<std::string> more = {}) {
        more.insert(more.begin(), {"-c", file, "--corpus", corpus_, "--jobs", "1"});
        return run(run_sweep, tool, more);
    }
    [[nodiscard]] std::vector<std::string> kept() const {
        std::vector<std::string> files;
        for (const auto& entry : std::filesystem::directory_iterator(corpus_))
            files.push_back(entry.path().string());
        return files;
    }

    test_support::TemporaryDirectory temporary_{};
    std::filesystem::path directory_ = temporary_.path();
    std::string corpus_ = (directory_ / "found").string();
};

TEST_F(Failure, IsKeptWhenASmallerRunEndsTheProcess) {
    const Tool tool = fragile({.aborts = true});
    const Ran ran = swept(tool, write("a.json", quiet(100)));
    EXPECT_EQ(ran.exit, 1);
    EXPECT_THAT(ran.out, HasSubstr("nodes 5 -> 1"));
    ASSERT_EQ(kept().size(), 1U);
    EXPECT_EQ(run(run_replay, tool, {kept().front()}).exit, 0);
    const std::string small = (directory_ / "small.json").string();
    EXPECT_EQ(run(run_shrink, tool, {kept().front(), "--out", small}).exit, 0);
    EXPECT_TRUE(std::filesystem::exists(small));
}

TEST_F(Failure, IsKeptWhenASmallerRunNeverEnds) {
    const Ran ran =
        swept(fragile({.loops = true}), write("a.json", quiet(100)), {"--timeout", "1s"});
    EXPECT_EQ(ran.exit, 1);
    EXPECT_THAT(ran.out, HasSubstr("took longer than 1 s"));
    EXPECT_EQ(kept().size(), 1U);
}

TEST_F(Failure, ThatEndsItsProcessIsKeptAsItWasMet) {
    const Tool tool = fragile({.aborts = true});
    const std::string file = write("a.json", quiet(100), {});
    const Ran ran =
        swept(tool, file, {"--strategy", "random", "--faults", "2", "--shrink-runs", "0"});
    EXPECT_EQ(ran.exit, 1);
    EXPECT_THAT(ran.out, HasSubstr("again:    tool replay "));
    ASSERT_EQ(kept().size(), 1U);
    const auto recording = load_recording(kept().front());
    ASSERT_TRUE(recording.has_value()) << recording.error().context;
    EXPECT_EQ(recording->run.scenario.faults.size(), 2U) << "those that were drawn";
    const Ran bare = run(run_sweep, tool, {"-c", file, "--faults", "2", "--jobs", "1"});
    EXPECT_THAT(bare.out, HasSubstr(" --from 0x1 --faults 2 --seeds 1 --jobs 1"));
}

TEST_F(Failure, ThatEndsItsProcessStillHasItsReports) {
    const std::string junit = (directory_ / "j.xml").string();
    const std::string html = (directory_ / "r.html").string();
    const Ran ran = swept(
        fragile({.aborts = true}), write("a.json", quiet(100), {}),
        {"--shrink-runs", "3", "--junit", junit, "--html", html});
    EXPECT_EQ(ran.exit, 1);
    EXPECT_THAT(ran.out, ::testing::EndsWith("\nresult: error\n"));
    EXPECT_THAT(read_text_file(junit, Bytes{1U << 24}).value_or(""), HasSubstr("<error type="));
    EXPECT_THAT(read_text_file(html, Bytes{1U << 24}).value_or(""), HasSubstr("Promtact run"));
}

TEST_F(Failure, OfAnotherScenarioTakesNoPlace) {
    const Tool tool = fragile({});
    swept(tool, write("a.json", quiet(100)));
    swept(tool, write("a.json", quiet(100)));
    EXPECT_EQ(kept().size(), 1U) << "the same once more";
    swept(tool, write("b.json", quiet(90)));
    EXPECT_EQ(kept().size(), 2U);
}

TEST_F(Failure, IsNotLookedForWhereItCannotBeWritten) {
    const std::string file = write("a.json", quiet(100));
    const std::string nowhere = (directory_ / "missing" / "out.json").string();
    const Ran ran = swept(fragile({}), file, {"--out", nowhere});
    EXPECT_EQ(ran.exit, 2);
    EXPECT_THAT(ran.err, HasSubstr(nowhere));
    EXPECT_EQ(ran.out, "") << "before anything is run";
}

TEST_F(Failure, StaysAndIsCountedOnceWhenTheSweepGoesOn) {
    const std::string file = write("a.json", quiet(100));
    const std::string out = (directory_ / "out.json").string();
    const std::vector<std::string> more{"--out", out, "--resume", "--seeds", "3"};
    for (const std::size_t failures : {1U, 2U, 3U}) {
        EXPECT_EQ(swept(fragile({}), file, more).exit, 1);
        const auto report = load_sweep(out);
        ASSERT_TRUE(report.has_value()) << report.error().context;
        EXPECT_EQ(report->failures.size(), failures);
        EXPECT_EQ(report->totals.seeds, failures);
    }
    std::vector<std::string> other = more;
    other.insert(other.end(), {"--faults", "1", "--weights", "pause=1"});
    const Ran refused = swept(fragile({}), file, other);
    EXPECT_EQ(refused.exit, 2);
    EXPECT_THAT(refused.err, HasSubstr("belongs to another sweep"));
}

} // namespace
} // namespace promtact::sim
