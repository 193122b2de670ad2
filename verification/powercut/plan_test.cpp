// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>

#include <promtact/base/choice.hpp>
#include <promtact/powercut/plan.hpp>

namespace promtact::powercut {
namespace plan_test {

using block::FileSystem;
using testing::ElementsAre;
using testing::HasSubstr;

constexpr std::string_view every_field = R"({"name": "n", "share": ["logs"],
  "setup": "mkdir {data}/db",
  "writer": ["./w", "{data}"], "checker": ["awk", "{print}"], "directory": "bin", "fs": "xfs, ext4",
  "cuts": 5, "cutsPerDisk": 1, "seed": "0x10", "sector": 4096, "load": "1s", "timeout": "1m",
  "size": "2GiB", "memory": 67108864})";

TEST(PowercutPlan, ReadsEveryField) {
    const auto plan = read_plan("\xEF\xBB\xBF" + std::string(every_field), "/plans/p.json");
    ASSERT_TRUE(plan) << plan.error().context;
    const Plan expected{
        .setup = {"sh", "-c", "mkdir {data}/db"},
        .writer = {"./w", "{data}"},
        .checker = {"awk", "{print}"},
        .directory = "/plans/bin",
        .file_systems = {FileSystem::xfs, FileSystem::ext4},
        .cuts = 5,
        .cuts_per_disk = 1,
        .seed = 16,
        .sector_bytes = 4096,
        .load = std::chrono::seconds(1),
        .timeout = std::chrono::minutes(1),
        .size_bytes = std::uint64_t{2} << 30,
        .memory_bytes = std::uint64_t{64} << 20,
        .name = "n",
        .share = {"logs"}};
    EXPECT_EQ(to_json(*plan), to_json(expected));
    EXPECT_TRUE(*plan == expected);
}

TEST(PowercutPlan, ReadsAndSavesTheFieldsOfASearch) {
    const auto plan = read_plan(
        R"({"command": ["sed", "-i"], "states": 7, "duration": "5s", "jobs": 3, "keepGoing": true,
            "failedSyncs": false, "confirm": "none", "ioErrors": true, "promise": "atomic",
            "accept": "known", "survives": ["posix", "full-disk"]})",
        "/plans/p.json");
    ASSERT_TRUE(plan) << plan.error().context;
    const Plan expected{
        .directory = "/plans",
        .file_systems = {},
        .command = {"sed", "-i"},
        .posix = true,
        .states = 7,
        .time = std::chrono::seconds(5),
        .jobs = 3,
        .keep_going = true,
        .failed_syncs = false,
        .confirm = {},
        .io_errors = true,
        .promise = Promise::atomic,
        .accept = "/plans/known",
        .survives = {Hazard::full_disk, Hazard::posix}};
    EXPECT_TRUE(*plan == expected) << to_json(*plan);
    EXPECT_TRUE(*read_plan(to_json(*plan), "/elsewhere/p.json") == expected);
}

TEST(PowercutPlan, TakesTheSpellingsOfChaosFiles) {
    const std::vector<std::pair<std::string, std::string>> rows{
        {R"({"fileSystem": "xfs", "command": ["c"]})", R"({"fs": "xfs", "command": ["c"]})"},
        {R"({"fileSystem": ["posix", "btrfs"]})", R"({"fs": "posix,btrfs"})"},
        {R"({"jobs": 0})", "{}"},
        {R"({"setup": {"command": ["db", "a b"]}})", R"({"setup": ["db", "a b"]})"},
        {R"({"setup": [{"command": ["db", "a b"]}]})", R"({"setup": ["db", "a b"]})"},
        {R"({"setup": [{"command": ["db", "a b"]}, {"command": ["ls", "{data}"]}]})",
         R"({"setup": "db 'a b' && ls '{data}'"})"}};
    for (const auto& [text, released] : rows) {
        const auto plan = read_plan(text, "p.json");
        ASSERT_TRUE(plan) << plan.error().context;
        EXPECT_TRUE(*plan == *read_plan(released, "p.json")) << text;
    }
}

TEST(PowercutPlan, NamesThePlaceAndTheCause) {
    const std::vector<std::pair<std::string, std::string>> rows{
        {R"({"writer": []})", "must start with a program"},
        {R"({"writer": 3})", "must be an array of words"},
        {R"({"checker": " "})", "must be a command"},
        {R"({"fs": "zfs"})", "ext4-nojournal"},
        {R"({"fs": ["xfs", "xfs"]})", "each once"},
        {R"({"fs": []})", "each once"},
        {R"({"fs": "xfs", "fileSystem": "xfs"})", "only one"},
        {R"({"setup": {}})", "starts with a program"},
        {R"({"setup": {"command": ["a"], "user": "b"}})", "user"},
        {R"({"setup": [{"command": ["a"]}, "b"]})", "mixes words and objects"},
        {R"({"cuts": -1})", "not a whole number"},
        {R"({"cuts": 1.5})", "whole number"},
        {R"({"sector": 1024})", "512 or 4096"},
        {R"({"load": 5})", "not a duration"},
        {R"({"size": "1MiB"})", "320MiB to 64GiB"},
        {R"({"confirm": "none,xfs"})", "must be none, or"},
        {R"({"survives": "kill,"})", "any of kill, full-disk"},
        {R"({"keepGoing": "yes"})", "true or false"},
        {R"({"jobs": 257})", "0 to 256"},
        {R"({"workload": "x"})", "workload"}};
    for (const auto& [text, cause] : rows) {
        const auto plan = read_plan(text, "p.json");
        ASSERT_FALSE(plan) << text;
        EXPECT_THAT(plan.error().context, HasSubstr("p.json:1:"));
        EXPECT_THAT(plan.error().context, HasSubstr(cause));
    }
}

TEST(PowercutPlan, EveryFileSystemNeedsACut) {
    Plan plan{.writer = {"w"}, .checker = {"c"}, .directory = "/", .cuts = 4};
    ASSERT_TRUE(set_field(plan, "fs", "all"));
    EXPECT_THAT(
        plan.file_systems,
        ElementsAre(
            FileSystem::ext4, FileSystem::ext4_nojournal, FileSystem::xfs, FileSystem::btrfs));
    EXPECT_TRUE(check_plan(plan));
    plan.cuts = 3;
    EXPECT_FALSE(check_plan(plan));
}

TEST(PowercutPlan, AMutatedFileIsRefusedOrSavedUnchanged) {
    int accepted = 0;
    for (std::uint64_t seed = 0; seed < 2000; ++seed) {
        const ChoiceStream choice(seed, Purpose::corrupt, 0);
        std::string text(every_field);
        text[choice.below({0}, text.size())] = static_cast<char>(choice.below({1}, 128));
        const auto plan = read_plan(text, "/a/p.json");
        if (!plan) continue;
        ++accepted;
        const auto again = read_plan(to_json(*plan), "/b/p.json");
        ASSERT_TRUE(again && *again == *plan) << "seed " << seed;
    }
    EXPECT_GT(accepted, 100);
}

} // namespace plan_test
} // namespace promtact::powercut
