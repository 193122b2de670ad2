// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "settings.hpp"

#include <algorithm>
#include <cctype>
#include <functional>
#include <numeric>
#include <string_view>
#include <utility>
#include <variant>

namespace promtact::raft_sim {
namespace {

using Value = std::uint64_t;

struct Row {
    std::string_view name{};
    Value low = 0;
    Value high = 0;
    std::function<void(Settings&, Value)> set{};
    bool counts_nodes = false;
};

std::uint32_t narrow(Value value) {
    return static_cast<std::uint32_t>(value);
}

const std::vector<Row>& rows() {
    static const std::vector<Row> all{
        {"voters", 1, 64, [](Settings& s, Value v) { s.voters = narrow(v); }, true},
        {"preferred", 0, 64, [](Settings& s, Value v) { s.preferred = narrow(v); }, true},
        {"store", 0, 1, [](Settings& s, Value v) { s.wal = v == 1; }},
        {"syncTicks", 0, 1000, [](Settings& s, Value v) { s.sync_ticks_max = v; }},
        {"snapshotEvery", 0, 1'000'000, [](Settings& s, Value v) { s.snapshot_every = v; }},
        {"valueBytes", 0, 1 << 20, [](Settings& s, Value v) { s.value_bytes = v; }},
        {"sessions", 1, 4096, [](Settings& s, Value v) { s.limits.sessions_max = v; }},
        {"electionTicks", 4, 1000, [](Settings& s, Value v) { s.raft.election_ticks = narrow(v); }},
        {"heartbeatTicks", 1, 100,
         [](Settings& s, Value v) { s.raft.heartbeat_ticks = narrow(v); }},
        {"stallTicks", 0, 10'000, [](Settings& s, Value v) { s.raft.stall_ticks = narrow(v); }},
        {"preVote", 0, 1, [](Settings& s, Value v) { s.raft.pre_vote = v == 1; }},
        {"checkQuorum", 0, 1, [](Settings& s, Value v) { s.raft.check_quorum = v == 1; }},
        {"leaseReads", 0, 1, [](Settings& s, Value v) { s.raft.lease_reads = v == 1; }},
        {"clockDrift", 0, 500'000,
         [](Settings& s, Value v) { s.raft.clock_drift = Ppm(narrow(v)); }},
        {"appendEntries", 1, 4096,
         [](Settings& s, Value v) { s.raft.append_entries_max = narrow(v); }},
        {"appendBytes", 1, 1 << 20,
         [](Settings& s, Value v) { s.raft.append_bytes_max = narrow(v); }},
        {"inflight", 1, 1024, [](Settings& s, Value v) { s.raft.inflight_messages = narrow(v); }},
        {"uncommittedBytes", 64, Value{1} << 30,
         [](Settings& s, Value v) { s.raft.uncommitted_bytes_max = v; }},
        {"chunkBytes", 1, 1 << 20,
         [](Settings& s, Value v) { s.raft.snapshot_chunk_bytes = narrow(v); }},
        {"trailingEntries", 0, 1'000'000,
         [](Settings& s, Value v) { s.raft.trailing_entries = v; }},
        {"promotionLag", 0, 1'000'000, [](Settings& s, Value v) { s.raft.promotion_lag_max = v; }},
        {"votersMin", 1, 64, [](Settings& s, Value v) { s.voters_min = narrow(v); }},
        {"sessionTicks", 1, 1'000'000,
         [](Settings& s, Value v) {
             s.limits.session_timeout = v;
             s.timed_commands = true;
         }},
        {"suspectCrashes", 0, 1, [](Settings& s, Value v) { s.suspect_crashes = v == 1; }},
        {"nemesis", 0, 32, [](Settings&, Value) {}}, // read by sim::plan()
        {"searchDamage", 0, 7, [](Settings& s, Value v) { s.search_damage = narrow(v); }, true},
        {"searchPromotion", 0, 1, [](Settings& s, Value v) { s.search_promotion = v == 1; }},
    };
    return all;
}

/// Options are named like_this, and the settings that stand for them likeThis.
std::string in_words_of_settings(std::string_view text) {
    std::string words;
    for (std::size_t at = 0; at < text.size(); ++at) {
        const bool joins = text[at] == '_' && at + 1 < text.size();
        words += joins ? static_cast<char>(std::toupper(text[++at])) : text[at];
    }
    return words;
}

} // namespace

std::vector<sim::SettingRange> setting_ranges() {
    std::vector<sim::SettingRange> ranges;
    for (const Row& row : rows())
        ranges.push_back({std::string(row.name), row.low, row.high, row.counts_nodes});
    return ranges;
}

std::optional<sim::Objection> refusal(const Scenario& scenario) {
    const Settings settings = settings_of(scenario);
    raft::Options options = settings.raft;
    options.id = 1;
    options.incarnation = 1;
    const auto valid = raft::validate(options);
    const std::string why = valid ? "" : valid.error().context;
    if (!valid)
        return sim::Objection{"settings", in_words_of_settings(why.substr(why.find(": ") + 2))};
    if (settings.search_promotion && settings.nodes < 4)
        return sim::Objection{"settings", "searchPromotion needs at least 4 nodes"};
    const auto disk = std::ranges::find(scenario.faults, FaultKind::disk, &Fault::kind);
    if (disk == scenario.faults.end() || settings.wal) return std::nullopt;
    return sim::Objection{
        "faults." + std::to_string(disk - scenario.faults.begin()),
        "disk faults apply only to the real store: settings need \"store\": 1"};
}

bool fails(const Fault& fault) noexcept {
    const auto* disk = std::get_if<DiskParams>(&fault.params);
    return disk != nullptr && disk->fault != DiskFault::slow && disk->fault != DiskFault::torn;
}

bool damages(const Fault& fault) noexcept {
    const auto* disk = std::get_if<DiskParams>(&fault.params);
    if (disk == nullptr) return false;
    return disk->fault == DiskFault::lost || disk->fault == DiskFault::misdirected ||
           disk->fault == DiskFault::bitrot;
}

Settings settings_of(const Scenario& scenario) {
    Settings settings{.nodes = scenario.nodes, .seed = scenario.seed};
    for (const Setting& setting : scenario.settings) {
        for (const Row& row : rows())
            if (row.name == setting.name) row.set(settings, setting.value);
    }
    settings.disks_fail = std::any_of(scenario.faults.begin(), scenario.faults.end(), fails);
    const auto corrupts = [&settings](const std::vector<NodeId>& nodes) {
        for (const NodeId node : nodes)
            settings.corrupted.insert(node.value());
    };
    for (const Fault& fault : scenario.faults)
        if (damages(fault)) corrupts(fault.a);
    for (const Operation& operation : scenario.operations)
        if (operation.word == "corrupt") corrupts(operation.nodes);
    if (settings.voters == 0 || settings.voters > settings.nodes) settings.voters = settings.nodes;
    return settings;
}

raft::Image first_image(const Settings& settings, raft::NodeId id) {
    raft::Image image;
    if (id > settings.voters) return image;
    std::vector<raft::NodeId> voters(settings.voters);
    std::iota(voters.begin(), voters.end(), raft::NodeId{1});
    image.snapshot.configuration = raft::make_configuration(std::move(voters));
    return image;
}

} // namespace promtact::raft_sim
