// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/wire/cluster_file.hpp>

#include "temporary_directory.hpp"
#include "test_paths.hpp"

namespace promtact::wire {
namespace cluster_file_test {

using namespace std::chrono_literals;

const std::string two_nodes = R"({"name": "x", "nodes": [
{"id": 1, "peer": "127.0.0.1:1", "client": "127.0.0.1:2", "dataDir": "a"},
{"id": 2, "peer": "[::1]:3", "client": "localhost:4", "dataDir": "b"}]})";

Result<ClusterFile> edited(const std::string& from, const std::string& to) {
    return parse_cluster_file(
        std::string(two_nodes).replace(two_nodes.find(from), from.size(), to), "f");
}

TEST(ClusterFile, TheExampleLoadsAndRoundTrips) {
    const ClusterFile file = *load_cluster_file(test_source_path("examples/cluster.json"));
    EXPECT_EQ(file.nodes.size(), 5U);
    EXPECT_EQ(file.find(3)->peer, "127.0.0.1:9103");
    EXPECT_EQ(file.find(6), nullptr);
    EXPECT_EQ(*parse_cluster_file(to_json(file), "f"), file);
}

TEST(ClusterFile, ZeroAndAbsentSettingsTakeTheDefaults) {
    const ClusterFile file = *edited("{", R"({"electionTicks": 0, "queueCapacity": 0, )");
    EXPECT_EQ(file.election_ticks, 10U);
    EXPECT_EQ(file.queue_capacity, 1024U);
    EXPECT_EQ(file.tick, 50ms);
    EXPECT_EQ(file.request_timeout, 5s);
}

TEST(ClusterFile, PathsAreRelativeToTheFileAndAByteOrderMarkIsIgnored) {
    const test_support::TemporaryDirectory directory;
    std::ofstream(directory / "c.json") << "\xef\xbb\xbf" << two_nodes << "\r\n";
    EXPECT_EQ(load_cluster_file(directory / "c.json")->find(2)->data_dir, directory / "b");
}

TEST(ClusterFile, ProblemsAreReportedWithLineAndColumn) {
    for (const auto& [from, to, problem] : std::vector<std::array<std::string, 3>>{
             {"\"id\": 2", "\"id\": 1", "f:3:8: .*declared twice"},
             {"\"id\": 2", "\"id\": 0", "f:3:8: "},
             {"[::1]:3", "127.0.0.1:2", "f:3:19: .*already used by node 1"},
             {"[::1]:3", "::1:3", "f:3:19: .*not host:port"},
             {"[::1]:3", "[::1]:65536", "f:3:19: .*not host:port"},
             {"[::1]:3", "127.0.0.1.example:3", "f:3:19: .*insecure"},
             {"[::1]:3", ":3", "f:3:19: .*insecure"},
             {"\"b\"", "\"./a/\"", "f:3:66: .*already used by node 1"},
             {"\"b\"", R"("b", "bind": "::")", "f:3:79: .*insecure"},
             {"dataDir", "datadir", "f:2:59: .*datadir"},
             {"{", R"({"tickInterval": "0s", )", "f:1:18: .*between 1ms and 1h"},
             {"{", R"({"quotaBytes": 0, )", "f:1:16: .*4096"},
             {"{", R"({"queueCapacity": -1, )", "f:1:19: "},
             {"{", R"({"clusterId": "abc", )", "f:1:15: .*32 hexadecimal"},
             {"{", R"({"tls": {"ca": "c"}, )", "f:2:1: .*every node needs"},
             {"]}", "]} x", "f:3:"},
             {two_nodes, R"({"nodes": []})", "f:1:11: .*1 to 64"}}) {
        const auto file = edited(from, to);
        ASSERT_FALSE(file) << to;
        EXPECT_THAT(file.error().context, ::testing::ContainsRegex(problem));
    }
}

TEST(ClusterFile, SharedSettingsCoverFoundersAndTimingOnly) {
    const ClusterFile file = *edited("", "");
    ClusterFile same = *edited("\"b\"", "\"elsewhere\"");
    std::swap(same.nodes[0], same.nodes[1]);
    same.nodes.push_back({.id = 3, .peer = "localhost:5", .join = true});
    EXPECT_EQ(same.shared_settings(), file.shared_settings());
    EXPECT_EQ(same.id(), file.id());
    EXPECT_NE(edited("]:3", "]:9")->id(), file.id());
    EXPECT_NE(edited("{", R"({"electionTicks": 9, )")->shared_settings(), file.shared_settings());
}

TEST(ClusterFile, FoundersMayLeaveAFoundedFile) {
    const ClusterFile before = *edited("", "");
    ClusterFile after = before;
    after.nodes = {
        {.id = 3, .peer = "[::1]:3", .client = "[::1]:4", .data_dir = "b", .join = true}};
    after.founded = true;
    EXPECT_FALSE(parse_cluster_file(to_json(after), "f")) << "the id depends on the founders";
    after.cluster_id = before.id();
    EXPECT_EQ(*parse_cluster_file(to_json(after), "f"), after);
    EXPECT_TRUE(after.agrees_with(before.shared_settings()));
    EXPECT_TRUE(before.agrees_with(after.shared_settings()));
    EXPECT_FALSE(before.agrees_with(edited("]:3", "]:9")->shared_settings()));
    for (const auto& other : {edited("\"x\"", "\"y\""), edited("{", R"({"electionTicks": 9, )")}) {
        EXPECT_FALSE(after.agrees_with(other->shared_settings()));
        EXPECT_FALSE(other->agrees_with(after.shared_settings()));
    }
}

TEST(ClusterFile, OneReplacementMayTakeOverFromAFounder) {
    ClusterFile file = *edited("", "");
    for (const std::uint64_t id : {3U, 4U}) {
        NodeConfig replacement = file.nodes[1];
        replacement.id = id;
        replacement.join = true;
        file.nodes.push_back(replacement);
        EXPECT_EQ(parse_cluster_file(to_json(file), "f").has_value(), id == 3);
    }
}

} // namespace cluster_file_test
} // namespace promtact::wire
