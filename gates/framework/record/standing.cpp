// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include <promtact/base/clock.hpp>
#include <promtact/base/text.hpp>
#include <promtact/gates/check.hpp>
#include <promtact/gates/disk_verdict.hpp>
#include <promtact/gates/standing.hpp>

#include "framework/record/roles_internal.hpp"
#include "framework/record/same_disk_internal.hpp"
#include "framework/record/snapshot_check_internal.hpp"

namespace promtact::gates {
namespace standing_rules {
namespace {

using Kind = GateRole::Kind;

// Marks an earlier result that is listed among those of a run. It still counts as earlier.
constexpr const char* shown_parameter = "shown_from_an_earlier_run";

std::uint64_t number_of(const GateRecord& record, std::string_view name) {
    const auto found = std::ranges::find(record.parameters, name, &Parameter::name);
    if (found == record.parameters.end()) return 0;
    const auto* number = std::get_if<std::uint64_t>(&found->value);
    return number == nullptr ? 0 : *number;
}

// One result, with what decides whether it replaces another.
struct Entry {
    Entry(const GateRecord& result, const std::filesystem::path* campaign, const Profile& asked)
        : record(&result), place(campaign), checks(recorded_checks(result.parameters)),
          duration_ns(number_of(result, duration_parameter)),
          max_p99_ns(number_of(result, "max_p99_ns")), answers(result_covers(result, asked)),
          other_layout(of_another_layout(result, asked)),
          fits(safe_size_for(result, asked) >= asked.snapshot_bytes) {
        if (role_of(result.id).kind != Kind::latency) return;
        const DiskMeasurement disk = read_disk_measurement(result.measurements, result.samples);
        duration_ns = disk.duration_ns;
        fast = judge_disk(disk, latency_limit(asked)).both.suitable;
    }

    [[nodiscard]] bool has(CheckResult result) const {
        return std::ranges::count(checks, result, &Check::result) > 0;
    }
    [[nodiscard]] bool failed() const {
        if (missed_own_speed_target(*record)) return false;
        return record->verdict == Verdict::fail || fast == false || has(CheckResult::fail);
    }
    // Whether it stands until a later result clears it.
    [[nodiscard]] bool binds() const {
        if (other_layout) return false;
        if (!is_estimate(*record)) return failed();
        return std::ranges::any_of(checks, [](const Check& row) {
            return row.result == CheckResult::fail && row.id != snapshot_row;
        });
    }
    [[nodiscard]] bool skips_a_failure_of(const Entry& older) const {
        return std::ranges::any_of(older.checks, [&](const Check& before) {
            const auto now = std::ranges::find(checks, before.id, &Check::id);
            return before.result == CheckResult::fail && now != checks.end() &&
                   now->result == CheckResult::not_run;
        });
    }
    [[nodiscard]] bool covers(const Entry& older) const {
        return answers || result_covers(*record, recorded_profile(older.record->parameters));
    }
    // A harmless load that ran to its end, whatever size it found.
    [[nodiscard]] bool has_safe_size() const {
        return is_estimate(*record) &&
               find_measurement(record->measurements, safe_size_measurement) != nullptr;
    }
    // A harmless load that could not vouch for the size that is asked about.
    [[nodiscard]] bool falls_short() const {
        return is_estimate(*record) && !fits && (failed() || has(CheckResult::unknown));
    }
    // The failure of a full load says nothing against the size that it found to fit.
    [[nodiscard]] bool as_heavy_as(const Entry& older) const {
        return !is_estimate(*record) || is_light_load(*older.record) || older.fits;
    }
    // A pass of the full load outweighs a safe size, unless the disk has lost a quarter of its
    // speed.
    [[nodiscard]] bool outweighs(const Entry& newer) const {
        const bool passed = record->verdict == Verdict::pass && !has(CheckResult::unknown);
        if (!passed || !answers || other_layout || is_light_load(*record)) return false;
        if (!newer.falls_short() || !newer.has_safe_size() || newer.failed()) return false;
        const std::uint64_t then = safe_bytes_at(
            recorded_scalar(*record, "write_bandwidth"),
            recorded_profile(newer.record->parameters));
        return then > 0 && recorded_scalar(*newer.record, "estimated_snapshot_max") >= then / 4 * 3;
    }
    [[nodiscard]] bool clears(const Entry& older) const {
        PROMTACT_ASSERT(older.failed());
        if (failed() || other_layout || !as_heavy_as(older) || !covers(older)) return false;
        if (role_of(record->id).kind == Kind::latency) {
            const bool relaxed = max_p99_ns == 0 || max_p99_ns > older.max_p99_ns;
            if (older.fast != false && older.max_p99_ns > 0 && relaxed) return true;
            const bool trials = std::chrono::nanoseconds(duration_ns) < disk_duration_min;
            return duration_ns >= older.duration_ns && (fast == true || trials);
        }
        const bool smaller = older.record->sample == "full" && record->sample != "full";
        return record->verdict == Verdict::pass && duration_ns >= older.duration_ns && !smaller &&
               (!has(CheckResult::unknown) || has_safe_size()) && !skips_a_failure_of(older);
    }
    [[nodiscard]] bool replaces(const Entry& older) const {
        if (older.binds()) return clears(older);
        if (older.other_layout || !older.falls_short()) return true;
        if (falls_short() && (has_safe_size() || !older.failed())) return true;
        // A run that skips the check must not qualify a disk that was found to be slow.
        const bool passed =
            record->verdict == Verdict::pass && (fits || !has(CheckResult::unknown));
        return failed() || (passed && covers(older));
    }

    const GateRecord* record;
    const std::filesystem::path* place; // null for the present run
    std::vector<Check> checks;
    std::uint64_t duration_ns;
    std::uint64_t max_p99_ns;
    bool answers; // its profile is at least as strict as the one that is asked about
    bool other_layout;
    bool fits; // it found the snapshots that are asked about to be safe
    std::optional<bool> fast{};
    bool borrowed = false; // of the same disk, but from another setup or machine
};

// The results of one gate.
struct History {
    void drop_if(const auto& superseded) {
        for (const Entry& old : kept)
            if (old.binds() && superseded(old)) cleared = old;
        std::erase_if(kept, superseded);
    }

    std::vector<Entry> kept{};      // those that still count, oldest first
    std::optional<Entry> cleared{}; // the last failure that no longer does
};

// Of peer_network every run is kept, because standing_paths() decides path by path.
void add_newest(History& history, Entry newest) {
    std::vector<Entry>& kept = history.kept;
    const GateRecord& record = *newest.record;
    const bool decided = record.verdict == Verdict::pass || record.verdict == Verdict::fail;
    const Kind kind = role_of(record.id).kind;
    if (kind == Kind::power_cut && !decided) return; // it saw no power cut
    if (newest.other_layout && !std::ranges::all_of(kept, &Entry::other_layout)) return;
    if (kept.size() == 1 && kept.back().outweighs(newest)) return;
    if (kind != Kind::paths) {
        history.drop_if([&](const Entry& old) { return newest.replaces(old); });
    } else if (is_grey(record.verdict) && newest.place != nullptr) {
        return; // it had no peer
    }
    kept.push_back(std::move(newest));
}

// A disk keeps its failures under a new kernel, filesystem or machine, but no pass, which also
// depends on those. A failure that was blamed on the host stays with that host.
void add_borrowed(History& history, Entry newest, bool same_machine) {
    history.drop_if([&](const Entry& old) { return old.borrowed && newest.clears(old); });
    const std::vector<Diagnosis> causes = recorded_diagnoses(newest.record->parameters);
    const auto main = std::ranges::max_element(causes, {}, &Diagnosis::share_ppm);
    const bool by_the_host = main != causes.end() && clears_the_disk(main->cause);
    if (!newest.binds() || (by_the_host && !same_machine)) return;
    newest.borrowed = true;
    add_newest(history, std::move(newest));
}

History history_of(const RunOutcome& outcome, std::string_view gate) {
    History history;
    for (const DiskResult& result : outcome.earlier) {
        if (result.gate != gate || !result.record) continue;
        Entry entry(*result.record, &result.campaign, outcome.profile);
        if (result.cleared) {
            history.cleared = std::move(entry);
        } else {
            add_newest(history, std::move(entry));
        }
    }
    if (role_of(gate).kind == Kind::volume && !outcome.records.empty()) history = {};
    for (const GateRecord& record : outcome.records) {
        if (record.id == gate && parameter_of(record, shown_parameter).empty())
            add_newest(history, {record, nullptr, outcome.profile});
    }
    return history;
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

// Whether a run after runs[index] passed that path with a sample at least as large.
bool path_cleared(std::span<const Entry> runs, std::size_t index, const PeerSummary& failed) {
    return std::ranges::any_of(runs.subspan(index + 1), [&](const Entry& later) {
        if (runs[index].record->sample == "full" && later.record->sample != "full") return false;
        if (!later.answers && !result_covers(*later.record, failed.profile)) return false;
        if (later.record->revision < runs[index].record->revision) return false;
        return std::ranges::any_of(recorded_peers(*later.record), [&](const PeerSummary& peer) {
            return listener_of(peer) == listener_of(failed) && peer.verdict == Verdict::pass;
        });
    });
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
                standing_rules::add_newest(kept[record.id], {record, &run.place, subject.profile});
                continue;
            }
            misfits[record.id] = record.id + " " + why;
            const bool follows = here ? !beside &&
                                            role_of(record.id).kind != GateRole::Kind::volume &&
                                            same_disk::measured_this_disk(subject, run, record)
                                      : run.same_volume && is_disk_gate(record.id);
            if (follows) {
                standing_rules::add_borrowed(
                    kept[record.id], {record, &run.place, subject.profile}, here);
            }
        }
    }
    std::vector<DiskResult> results;
    for (const auto& [gate, why] : misfits)
        if (kept[gate].kept.empty()) results.push_back({.gate = gate, .why_none = why});
    for (const auto& [gate, history] : kept) {
        if (const auto& old = history.cleared) {
            results.push_back(
                {.gate = gate, .record = *old->record, .campaign = *old->place, .cleared = true});
        }
        for (const standing_rules::Entry& entry : history.kept)
            results.push_back({gate, *entry.record, *entry.place});
    }
    return results;
}

Standing standing_result(const RunOutcome& outcome, const std::string& gate) {
    using standing_rules::Entry;
    const std::vector<Entry> kept = standing_rules::history_of(outcome, gate).kept;
    if (kept.empty()) {
        const auto found = std::ranges::find(outcome.earlier, gate, &DiskResult::gate);
        const bool known = found != outcome.earlier.end() && !found->cleared;
        return {{.gate = gate, .why_none = known ? found->why_none : gate + " was not run"}};
    }
    const bool overruled =
        kept.size() > 1 && !kept.back().binds() && role_of(gate).kind != GateRole::Kind::paths;
    const auto weight = [](const Entry& one) {
        return std::tuple(one.binds(), one.failed(), one.duration_ns);
    };
    const Entry& chosen =
        overruled ? *std::ranges::max_element(kept.rbegin() + 1, kept.rend(), {}, weight)
                  : kept.back();
    PROMTACT_ASSERT(!overruled || chosen.failed() || chosen.falls_short());
    const bool earlier = chosen.place != nullptr;
    Standing standing{{gate, *chosen.record, earlier ? *chosen.place : outcome.campaign}, earlier};
    if (overruled) standing.weaker = *kept.back().record;
    return standing;
}

std::optional<GateRecord> cleared_failure(const RunOutcome& outcome, const std::string& gate) {
    const standing_rules::History history = standing_rules::history_of(outcome, gate);
    if (history.cleared) return *history.cleared->record;
    if (role_of(gate).kind != GateRole::Kind::paths) return std::nullopt;
    for (std::size_t i = history.kept.size(); i-- > 0;) {
        std::vector<std::string> reasons;
        for (const PeerSummary& peer : recorded_peers(*history.kept[i].record)) {
            if (peer.verdict == Verdict::fail &&
                standing_rules::path_cleared(history.kept, i, peer))
                reasons.push_back(peer.address + ": " + peer.reason);
        }
        if (reasons.empty()) continue;
        GateRecord record = *history.kept[i].record;
        record.reason = strings::joined(reasons, "; ");
        return record;
    }
    return std::nullopt;
}

std::vector<PeerSummary> standing_paths(const RunOutcome& outcome) {
    namespace rules = standing_rules;
    const std::vector<rules::Entry> runs =
        rules::history_of(outcome, gate_for(rules::Kind::paths)).kept;
    if (runs.empty()) return {};
    std::vector<PeerSummary> paths = recorded_peers(*runs.back().record);
    for (std::size_t i = runs.size() - 1; i-- > 0;) {
        const GateRecord& record = *runs[i].record;
        const bool recent =
            rules::start_s(runs.back()) - rules::start_s(runs[i]) < network_runs_span_s;
        for (PeerSummary& peer : recorded_peers(record)) {
            const auto newer =
                std::ranges::find(paths, rules::listener_of(peer), rules::listener_of);
            if (newer == paths.end()) {
                // The address of a peer that did not answer may have been mistyped.
                if (recent && peer.verdict != Verdict::error) paths.push_back(std::move(peer));
            } else if (
                peer.verdict == Verdict::fail && newer->verdict != Verdict::fail &&
                !rules::path_cleared(runs, i, peer)) {
                peer.reason += " (on " + record.run.started_at.substr(0, 10) +
                               "; a pass with --class " + record.sample + " clears it)";
                *newer = std::move(peer);
            }
        }
    }
    for (PeerSummary& peer : paths) {
        if (peer.verdict != Verdict::pass ||
            profile_covers(peer.profile, outcome.profile, GateRole::Bound::ports))
            continue;
        peer.verdict = Verdict::error;
        peer.reason = "it was measured only for " + peer.profile.text();
    }
    return paths;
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
