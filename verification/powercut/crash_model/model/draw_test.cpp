// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <set>

#include <gmock/gmock.h>

#include <promtact/crash_model/draw.hpp>

#include "script_internal.hpp"

namespace promtact::crash_model {
namespace draw_test {

TEST(PosixDraw, LosesOnlyWhatIsPendingAndNearlyAlwaysSomething) {
    Script script;
    script.create("db");
    script.write("db", 0, "old");
    script.create("wal");
    script.append("wal", "synced");
    script.sync("db");
    script.sync("wal");
    script.sync("");
    EXPECT_TRUE(draw_crash(script.model(), 1).losses.empty());
    script.create("tmp");
    script.write("tmp", 0, "new");
    script.sync("tmp");
    script.rename("tmp", "db");
    script.append("wal", std::string(2000, 'x'));
    const Model model = script.model();
    std::set<std::string> lines;
    int lossless = 0;
    for (std::uint64_t seed = 0; seed < 400; ++seed) {
        const Crash crash = draw_crash(model, seed);
        EXPECT_EQ(crash, draw_crash(model, seed));
        lossless += crash.losses.empty() ? 1 : 0;
        const auto files = contents(model.image(crash).tree);
        EXPECT_THAT(files.at("wal"), testing::StartsWith("synced")) << seed;
        const std::vector<std::string> losses = describe_losses(model, crash);
        const bool undone = !losses.empty() && losses[0] == R"(rename("tmp", "db"): lost)";
        EXPECT_EQ(files.at("db"), undone ? "old" : "new") << seed;
        lines.insert(losses.begin(), losses.end());
    }
    EXPECT_GT(lossless, 0);
    EXPECT_LT(lossless, 60);
    EXPECT_THAT(
        lines, testing::IsSupersetOf(
                   {R"(rename("tmp", "db"): lost)", R"(write("wal", 2000 bytes at 6): lost)",
                    R"(write("wal", 2000 bytes at 6): its size kept, its data lost)",
                    R"(write("wal", 2000 bytes at 6): bytes 6 to 511 lost)"}));
}

TEST(PosixDraw, AnOldUnsyncedNameIsLostSometimesAndDoesNotHideANewOne) {
    Script script;
    script.create("old");
    script.add(
        {.call = Call::create,
         .inode = script.tree().next_inode(),
         .directory = script.inode(""),
         .time_ns = 60'000'000'000,
         .name = "new"});
    const Model model = script.model();
    std::multiset<std::string> lines;
    for (std::uint64_t seed = 0; seed < 400; ++seed) {
        for (const std::string& line : describe_losses(model, draw_crash(model, seed)))
            lines.insert(line);
    }
    EXPECT_GT(lines.count(R"(create("old"): lost)"), 20U);
    EXPECT_GT(lines.count(R"(create("new"): lost)"), 3 * lines.count(R"(create("old"): lost)"));
}

TEST(PosixDraw, TheWritesToOneFileTakeOneLine) {
    Script script;
    script.create("log");
    script.begin();
    const Crash crash{
        3, {{script.append("log", "a")}, {script.append("log", "b")}, {script.append("log", "c")}}};
    EXPECT_THAT(
        describe_losses(script.model(), crash),
        testing::ElementsAre(
            R"(write("log", 1 bytes at 0): lost, and 2 later calls on that file)"));
}

} // namespace draw_test
} // namespace promtact::crash_model
