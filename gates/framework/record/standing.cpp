// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <utility>

#include <promtact/base/clock.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/shell_word.hpp>
#include <promtact/base/text.hpp>
#include <promtact/gates/disk_verdict.hpp>
#include <promtact/gates/standing.hpp>

#include "framework/record/same_disk_internal.hpp"
#include "framework/record/snapshot_check_internal.hpp"
#include "framework/record/three_rules_internal.hpp"

namespace promtact::gates {
namespace standing_rules {
namespace {

using Kind = GateRole::Kind;
using three_rules::Answer;

// Marks an earlier result that is listed among those of a run. It still counts as earlier.
constexpr const char* shown_parameter = "shown_from_an_earlier_run";

struct Entry {
    const GateRecord* record;
    const std::filesystem::path* place; // null for the present run
};

// The results of one gate, oldest first.
struct History {
    void add(const Entry& entry, const Profile& asked, bool foreign = false) {
        const GateRecord& record = *entry.record;
        const Kind kind = role_of(record.id).kind;
        three_rules::Run run = three_rules::run_of(record, asked);
        if (kind == Kind::power_cut && run.answer < Answer::pass) return; // it saw no power cut
        if (kind == Kind::paths && run.answer == Answer::none &&
            (is_grey(record.verdict) ? entry.place != nullptr || !runs.empty()
                                     : recorded_peers(record).empty() && !runs.empty()))
            return; // it measured no path
        // The rules apply to each path by itself, so every run is kept and the newest is shown.
        if (kind == Kind::paths) run = {};
        run.foreign = foreign;
        entries.push_back(entry);
        runs.push_back(std::move(run));
    }

    std::vector<Entry> entries{};
    std::vector<three_rules::Run> runs{};
};

History history_of(const RunOutcome& outcome, std::string_view gate) {
    History history;
    for (const DiskResult& result : outcome.earlier) {
        if (result.gate == gate && result.record && !result.cleared)
            history.add({&*result.record, &result.campaign}, outcome.profile);
    }
    if (role_of(gate).kind == Kind::volume && !outcome.records.empty()) history = {};
    for (const GateRecord& record : outcome.records) {
        if (record.id == gate && parameter_of(record, shown_parameter).empty())
            history.add({&record, nullptr}, outcome.profile);
    }
    return history;
}

// A disk keeps its failures under a new kernel, filesystem or machine, but no pass, which also
// depends on those. A failure that was blamed on the host stays with that host.
bool follows_its_disk(const GateRecord& record, const Profile& asked, bool same_machine) {
    const Answer answer = three_rules::run_of(record, asked).answer;
    if (answer != Answer::fail) return answer == Answer::pass; // it may clear such a failure
    const std::vector<Diagnosis> causes = recorded_diagnoses(record.parameters);
    const auto main = std::ranges::max_element(causes, {}, &Diagnosis::share_ppm);
    const bool by_the_host = main != causes.end() && clears_the_disk(main->cause);
    return !three_rules::is_guessed_failure(record) && (same_machine || !by_the_host);
}

std::int64_t start_s(const Entry& entry) {
    const std::int64_t named = entry.place == nullptr ? 0 : campaign_start_s(*entry.place);
    return named != 0 ? named : parse_utc(entry.record->run.started_at).value_or(0);
}

std::string_view listener_of(const PeerSummary& peer) {
    constexpr std::string_view default_port = ":7420";
    std::string_view address = peer.address;
    if (address.ends_with(default_port)) address.remove_suffix(default_port.size());
    return address;
}

// The runs of the path to one listener.
struct Path {
    std::vector<PeerSummary> peers{};
    std::vector<const Entry*> entries{};
    three_rules::Count counted{};
};

Path path_to(const PeerSummary& listener, const History& history, const Profile& asked) {
    Path path;
    std::vector<three_rules::Run> runs;
    for (const Entry& entry : history.entries) {
        for (PeerSummary& peer : recorded_peers(*entry.record)) {
            if (listener_of(peer) != listener_of(listener)) continue;
            runs.push_back(three_rules::run_of(peer, *entry.record));
            path.peers.push_back(std::move(peer));
            path.entries.push_back(&entry);
        }
    }
    path.counted = three_rules::count(runs, asked);
    PROMTACT_ASSERT(path.counted.deciding.has_value());
    return path;
}

std::optional<GateRecord> cleared_paths(const History& history, const Profile& asked) {
    for (auto entry = history.entries.rbegin(); entry != history.entries.rend(); ++entry) {
        std::vector<std::string> reasons;
        for (const PeerSummary& peer : recorded_peers(*entry->record)) {
            if (peer.verdict != Verdict::fail) continue;
            const Path path = path_to(peer, history, asked);
            if (path.counted.cleared && path.entries[*path.counted.cleared] == &*entry)
                reasons.push_back(peer.address + ": " + peer.reason);
        }
        if (reasons.empty()) continue;
        GateRecord record = *entry->record;
        record.reason = strings::joined(reasons, "; ");
        return record;
    }
    return std::nullopt;
}

} // namespace
} // namespace standing_rules

std::int64_t campaign_start_s(const std::filesystem::path& place) {
    const std::string name = (place / "").parent_path().filename();
    return parse_utc(name.substr(0, name.find('-'))).value_or(0);
}

Origin origin_of(const Campaign& campaign) {
    return campaign.records.empty() ? Origin{} : origin_of(campaign.records.front());
}

bool is_disk_gate(std::string_view id) {
    return role_of(id).part == GateRole::Part::disk;
}

bool missed_own_speed_target(const GateRecord& record) {
    // A run that ends early, as on an I/O error, records no measurement.
    return role_of(record.id).kind == GateRole::Kind::own_speed &&
           record.verdict == Verdict::fail && !record.measurements.empty();
}

std::vector<DiskResult> results_for(const Subject& subject, std::span<const PastRun> runs) {
    std::map<std::string, standing_rules::History> kept;
    std::map<std::string, std::string> misfits;
    for (const GateRole& role : gate_roles()) {
        if (role.presence == GateRole::Presence::required || role.kind == GateRole::Kind::power_cut)
            misfits[std::string(role.id)] = "there is no result of " + std::string(role.id);
    }
    bool filesystem_seen = false;
    for (const PastRun& run : runs) {
        const Origin origin = origin_of(*run.campaign);
        const bool here = subject.origin.same_machine(origin);
        if (run.same_volume ||
            (here && !origin.filesystem.empty() && subject.origin.same_filesystem(origin))) {
            kept.erase(gate_for(GateRole::Kind::volume));
            filesystem_seen = true;
        }
        // A filesystem that was measured after this one lies beside it, and was not replaced by it.
        const bool beside = filesystem_seen && !subject.origin.same_filesystem(origin);
        for (const GateRecord& record : run.campaign->records) {
            if (record.kind != RecordKind::gate) continue;
            const std::string why = same_disk::misfit(subject, run, record);
            if (why.empty()) {
                kept[record.id].add({&record, &run.place}, subject.profile);
                continue;
            }
            misfits[record.id] = record.id + " " + why;
            const bool follows = here ? !beside &&
                                            role_of(record.id).kind != GateRole::Kind::volume &&
                                            same_disk::measured_this_disk(subject, run, record)
                                      : run.same_volume && is_disk_gate(record.id);
            if (follows && standing_rules::follows_its_disk(record, subject.profile, here))
                kept[record.id].add({&record, &run.place}, subject.profile, true);
        }
    }
    std::vector<DiskResult> results;
    for (const auto& [gate, history] : kept) {
        const three_rules::Count counted = three_rules::count(history.runs, subject.profile);
        const auto take = [&results, &entries = history.entries](std::size_t at, bool cleared) {
            const GateRecord& record = *entries[at].record;
            results.push_back({record.id, record, *entries[at].place, {}, cleared});
        };
        if (counted.cleared) take(*counted.cleared, true);
        for (const std::size_t index : counted.standing)
            take(index, false);
        if (counted.deciding) misfits.erase(gate);
    }
    for (const auto& [gate, why] : misfits)
        results.insert(results.begin(), {.gate = gate, .why_none = why});
    return results;
}

Standing standing_result(const RunOutcome& outcome, const std::string& gate) {
    const standing_rules::History history = standing_rules::history_of(outcome, gate);
    const three_rules::Count counted = three_rules::count(history.runs, outcome.profile);
    if (!counted.deciding) {
        const auto found = std::ranges::find(outcome.earlier, gate, &DiskResult::gate);
        const bool known = found != outcome.earlier.end() && !found->cleared;
        return {{.gate = gate, .why_none = known ? found->why_none : gate + " was not run"}};
    }
    const standing_rules::Entry& chosen = history.entries[*counted.deciding];
    const bool earlier = chosen.place != nullptr;
    Standing standing{{gate, *chosen.record, earlier ? *chosen.place : outcome.campaign}, earlier};
    if (history.runs[*counted.deciding].answer == three_rules::Answer::fail &&
        counted.deciding != counted.standing.back())
        standing.weaker = *history.entries[counted.standing.back()].record;
    return standing;
}

std::optional<GateRecord> cleared_failure(const RunOutcome& outcome, const std::string& gate) {
    const standing_rules::History history = standing_rules::history_of(outcome, gate);
    if (role_of(gate).kind == GateRole::Kind::paths)
        return standing_rules::cleared_paths(history, outcome.profile);
    std::optional<GateRecord> failure;
    for (const DiskResult& result : outcome.earlier)
        if (result.gate == gate && result.cleared) failure = result.record;
    if (const auto index = three_rules::count(history.runs, outcome.profile).cleared)
        failure = *history.entries[*index].record;
    return failure && three_rules::is_guessed_failure(*failure) ? std::nullopt : failure;
}

std::vector<PeerSummary> standing_paths(const RunOutcome& outcome) {
    namespace rules = standing_rules;
    const rules::History history = rules::history_of(outcome, gate_for(rules::Kind::paths));
    std::vector<PeerSummary> paths;
    for (auto entry = history.entries.rbegin(); entry != history.entries.rend(); ++entry) {
        const bool newest = entry == history.entries.rbegin();
        if (rules::start_s(history.entries.back()) - rules::start_s(*entry) >= network_runs_span_s)
            continue;
        for (const PeerSummary& named : recorded_peers(*entry->record)) {
            // The address of a peer that did not answer may have been mistyped.
            if ((!newest && named.verdict == Verdict::error) ||
                std::ranges::count(paths, rules::listener_of(named), rules::listener_of) > 0)
                continue;
            const rules::Path path = rules::path_to(named, history, outcome.profile);
            PeerSummary& peer = paths.emplace_back(path.peers[*path.counted.deciding]);
            const GateRecord& record = *path.entries[*path.counted.deciding]->record;
            if (peer.verdict == Verdict::fail && *path.counted.deciding + 1 < path.peers.size()) {
                peer.reason += " (on " + record.run.started_at.substr(0, 10) +
                               "; a pass with --class " + record.sample + " clears it)";
            } else if (
                peer.verdict == Verdict::pass &&
                !profile_covers(peer.profile, outcome.profile, GateRole::Bound::ports)) {
                peer.verdict = Verdict::error;
                peer.reason = "it was measured only for " + peer.profile.text();
            }
        }
    }
    return paths;
}

std::uint64_t smallest_standing_size(const RunOutcome& outcome) {
    std::uint64_t bytes = outcome.profile.snapshot_bytes;
    for (const auto kind : {GateRole::Kind::snapshot, GateRole::Kind::health}) {
        const auto record = standing_result(outcome, gate_for(kind)).record;
        if (!record) continue;
        const three_rules::Run run = three_rules::run_of(*record, outcome.profile);
        if (run.answer == three_rules::Answer::pass) bytes = std::min(bytes, run.safe_bytes);
    }
    for (const PeerSummary& peer : standing_paths(outcome))
        bytes = std::min(bytes, peer.profile.snapshot_bytes);
    return bytes;
}

std::uint64_t bytes_to_clear(const RunOutcome& outcome) {
    const Profile& asked = outcome.profile;
    const auto history = standing_rules::history_of(outcome, gate_for(GateRole::Kind::snapshot));
    std::uint64_t bytes = 0;
    for (const std::size_t index : three_rules::count(history.runs, asked).standing) {
        const three_rules::Run& run = history.runs[index];
        if (run.answer == three_rules::Answer::fail &&
            (run.load.snapshot_bytes <= asked.snapshot_bytes ||
             three_rules::safe_bytes_for(run, asked) >= asked.snapshot_bytes))
            bytes = std::max(bytes, run.load.bytes);
    }
    constexpr std::uint64_t mebibyte = 1 << 20;
    constexpr std::uint64_t bytes_max = std::uint64_t{1} << 40; // far beyond the gate's time
    return (std::min(bytes, bytes_max) + mebibyte - 1) / mebibyte * mebibyte;
}

std::string how_to_repeat(const GateRecord& record, const RunOutcome& outcome, bool force) {
    const Profile& asked = outcome.profile;
    const three_rules::Run run = three_rules::run_of(record, asked);
    Profile profile = asked;
    const bool as_heavy = run.answer == three_rules::Answer::fail &&
                          three_rules::safe_bytes_for(run, asked) < asked.snapshot_bytes;
    if (as_heavy && run.load.snapshot_bytes > asked.snapshot_bytes)
        profile.snapshot_bytes = (((run.load.snapshot_bytes - 1) >> 20) + 1) << 20;
    std::string text = "promtact gates run " + record.id + profile.flags();
    if (run.load.full_class) text += " --class full";
    const std::chrono::nanoseconds duration(run.load.duration_ns & INT64_MAX);
    if (duration > disk_duration_min) text += " --duration " + format_duration(duration);
    force = force && as_heavy && run.load.at_once;
    if (force) text += " --bulk-io force";
    if (concerns_one_disk(record)) text += " --directory " + shell_word(outcome.directory.string());
    return force ? text + " at a quiet time, because a lighter load cannot clear it" : text;
}

RunOutcome with_standing_measurements(RunOutcome outcome) {
    for (const std::string& gate :
         {gate_for(GateRole::Kind::latency), gate_for(GateRole::Kind::paths)}) {
        if (std::ranges::count(outcome.records, gate, &GateRecord::id) > 0) continue;
        Standing standing = standing_result(outcome, gate);
        if (!standing.record) continue;
        standing.record->parameters.push_back({standing_rules::shown_parameter, true});
        outcome.records.push_back(std::move(*standing.record));
    }
    return outcome;
}

} // namespace promtact::gates
