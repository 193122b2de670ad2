// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reads what a search varies besides the faults: the load, and the settings of the servers.
#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include <promtact/base/text/format.hpp>
#include <promtact/base/text/json_line.hpp>
#include <promtact/workload/padding.hpp>

#include "json_tree_internal.hpp"
#include "settings_internal.hpp"

namespace promtact::chaos {
namespace load_plan_parts {
namespace {

constexpr std::uint64_t total_bytes_max = std::uint64_t{64} << 30; // the largest modelled disk
constexpr std::uint64_t burst_max = 10'000;
// The read-back of so many keys through 64 nodes stays within its limit.
constexpr std::uint64_t drawn_keys_max = 50'000;
constexpr std::size_t alternatives_max = 64;

// What no scenario that passes with its own load should notice, unless its server has a bug.
std::map<std::string, LoadRange> usual_ranges(const JsonValue& given, const Plan& plan) {
    // More than fit on a page of a B-tree, and few enough that operations still meet.
    constexpr std::uint64_t keys = 256;
    // TCP sends this much without a further round trip, so a delay lengthens no outage.
    constexpr std::uint64_t one_flight_bytes = 8U << 10;
    const Cluster& cluster = plan.cluster;
    const Workload& load = *plan.scenario.workload;
    std::map<std::string, LoadRange> ranges;
    // The pause after a burst takes up to 1 s, and leaves a short run several bursts.
    const std::uint64_t run_ms = plan.scenario.steps * plan.scenario.tick_ns / 1'000'000;
    const std::uint64_t burst = cluster.rate * std::min<std::uint64_t>(run_ms / 8, 1000) / 1000;
    if (given.find("burst") == nullptr && !cluster.outage_max && burst > 1)
        ranges["burst"] = {1, std::min(burst, burst_max)};
    // A check may compare what the nodes store with the history, or with the scenario's keys.
    if (!cluster.checks.empty()) return ranges;
    if (given.find("valueBytes") == nullptr) {
        ranges["valueBytes"] = {
            0, cluster.outage_max ? one_flight_bytes : workload::value_bytes_max};
    }
    if (!plan.workload && load.keys < keys &&
        cluster.fresh_keys.value_or(cluster.client_command.empty()))
        ranges["keys"] = {load.keys, keys};
    return ranges;
}

void read_range(ObjectReader& vary, const char* name, LoadRange limits, Load& load) {
    const JsonValue* pair = vary.optional_array(name);
    if (pair == nullptr) return;
    const std::vector<JsonValue>& ends = pair->children;
    const auto allowed = [&limits](const JsonValue& end) {
        return end.kind == JsonKind::integer && !end.negative && end.integer >= limits.least &&
               end.integer <= limits.most;
    };
    if (ends.size() != 2 || !std::ranges::all_of(ends, allowed) ||
        ends[0].integer > ends[1].integer) {
        return vary.complain(
            name, format_text("must be [LEAST, MOST], from {} to {}", limits.least, limits.most));
    }
    load.ranges[name] = {ends[0].integer, ends[1].integer};
}

bool is_free_placeholder(const std::string& name) {
    constexpr std::array<std::string_view, 11> taken{"id",      "address", "hostname", "peers",
                                                     "members", "data",    "config",   "role",
                                                     "index",   "history", "jsonl"};
    const auto* letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_";
    return !name.empty() && name.find_first_not_of(letters) == std::string::npos &&
           !std::ranges::contains(taken, name);
}

} // namespace
} // namespace load_plan_parts

void read_load(const JsonValue& root, JsonProblems& problems, Plan& plan) {
    using namespace load_plan_parts;
    if (!plan.scenario.workload) return;
    const JsonValue given =
        root.find("workload") != nullptr ? field(root, "workload") : json_object();
    ObjectReader fields(given, problems);
    Load& load = plan.load;
    if (plan.cluster.speaks != Dialect::none) {
        for (const char* name : {"valueBytes", "totalBytes", "burst", "vary"}) {
            if (given.find(name) != nullptr)
                fields.complain(name, "is not for a node program or a Maelstrom program");
        }
        return;
    }
    load.value_bytes = fields.optional_u64("valueBytes", 0, workload::value_bytes_max).value_or(0);
    load.total_bytes = fields.optional_u64("totalBytes", workload::value_bytes_max, total_bytes_max)
                           .value_or(load.total_bytes);
    load.burst = fields.optional_u64("burst", 1, burst_max).value_or(load.burst);
    const JsonValue* vary = fields.any("vary");
    const bool says_whether = vary != nullptr && vary->kind == JsonKind::boolean;
    if (!says_whether || vary->truth) load.ranges = usual_ranges(given, plan);
    if (vary == nullptr || says_whether) return;
    if (vary->kind != JsonKind::object)
        return fields.complain("vary", R"(must be false, or an object such as {"burst": [1, 8]})");
    ObjectReader ranges(*vary, problems);
    read_range(ranges, "valueBytes", {0, workload::value_bytes_max}, load);
    read_range(ranges, "burst", {1, burst_max}, load);
    read_range(ranges, "keys", {1, drawn_keys_max}, load);
    if (plan.workload && vary->find("keys") != nullptr)
        ranges.complain("keys", "can vary only for registers");
    ranges.finish();
}

void read_alternatives(const JsonValue& root, JsonProblems& problems, Plan& plan) {
    using namespace load_plan_parts;
    const JsonValue& all = field(field(root, "cluster"), "alternatives");
    if (all.kind != JsonKind::object) return; // the reader of the cluster says so
    for (const JsonValue& one : all.children) {
        if (!is_free_placeholder(one.name)) {
            problems.add(
                one.name_at,
                "the name of an alternative has only letters and _, and is not a built-in "
                "name such as data");
        } else if (
            one.kind != JsonKind::array || one.children.empty() ||
            one.children.size() > alternatives_max) {
            problems.add(one.at, "\"" + one.name + "\" must be a list of 1 to 64 strings");
        } else if (auto values = string_items(one, problems); !values.empty()) {
            plan.cluster.alternatives[one.name] = std::move(values);
        }
    }
}

void check_alternatives(const JsonValue& root, JsonProblems& problems, const Plan& plan) {
    const JsonValue& cluster = field(root, "cluster");
    if (plan.cluster.alternatives.empty()) return;
    std::string texts = json_line(cluster, JsonStyle::compact);
    for (const NodeSettings& settings : plan.cluster.settings) {
        for (const auto& [name, text] : settings.files)
            texts += text;
    }
    for (const JsonValue& one : field(cluster, "alternatives").children) {
        if (!texts.contains("{" + one.name + "}"))
            problems.add(one.name_at, "no command, variable or file uses {" + one.name + "}");
    }
}

} // namespace promtact::chaos
