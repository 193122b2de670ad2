// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <optional>
#include <set>

#include <promtact/base/clock.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/os/interrupt_guard.hpp>
#include <promtact/base/text.hpp>
#include <promtact/gates/accepted.hpp>
#include <promtact/gates/bulk_io.hpp>
#include <promtact/gates/campaign.hpp>
#include <promtact/gates/campaign_files.hpp>
#include <promtact/gates/disk_fingerprint.hpp>
#include <promtact/gates/host_verdict.hpp>
#include <promtact/gates/isolated.hpp>
#include <promtact/gates/report.hpp>
#include <promtact/gates/result_links.hpp>
#include <promtact/gates/runner.hpp>
#include <promtact/gates/standing.hpp>
#include <promtact/gates/storage_stack.hpp>

#include "framework/host/disk_users_internal.hpp"
#include "framework/host/host_text_internal.hpp"
#include "verdict/check_kinds_internal.hpp"
#include "verdict/roles_internal.hpp"
#include "verdict/snapshot_check_internal.hpp"
#include "verdict/unseen_flushes_internal.hpp"

namespace promtact::gates {
namespace {

namespace fs = std::filesystem;

// A directory of our own inside the one the operator named, or one inside the campaign.
struct WorkPlace {
    std::optional<TempDirectory> temporary{};
    fs::path path{};
    std::optional<GateReport> defect{}; // then `path` is the named directory itself
};

Result<WorkPlace> open_work_place(const fs::path& named, CampaignWriter& writer) {
    WorkPlace place;
    if (named.empty()) {
        PROMTACT_TRY_ASSIGN(place.path, writer.work_directory());
        return place;
    }
    place.path = named;
    place.defect = find_volume_defect(named);
    if (place.defect) return place;
    PROMTACT_TRY_ASSIGN(TempDirectory temporary, TempDirectory::create(named));
    place.path = temporary.path();
    place.temporary.emplace(std::move(temporary));
    return place;
}

std::optional<GateRecord> record_in(const PastRun* run, GateRole::Kind kind) {
    if (run == nullptr) return std::nullopt;
    const auto files = read_campaign_files(run->campaign);
    const auto campaign = files ? parse_campaign(run->campaign, *files) : files.error();
    if (!campaign) return std::nullopt;
    const auto found = std::ranges::find(campaign->records, gate_for(kind), &GateRecord::id);
    return found == campaign->records.end() ? std::nullopt : std::optional(*found);
}

std::vector<PastRun> stored_runs(const RunnerConfig& config, const Place& place) {
    std::vector<fs::path> folders = config.results;
    add_result_folder(folders, config.hosts);
    return local_runs(folders, place);
}

// Returns the disk that holds the file of a loop device below the directory, if there is one.
std::string backing_disk_of(const fs::path& directory) {
    const auto device = inspect_storage(directory).device;
    return device ? disk_users::backing_disk(*device) : "";
}

// One campaign under way.
class Run {
  public:
    Run(const RunnerConfig& config, RunnerObserver& observer, CampaignWriter& writer,
        WorkPlace& place, std::size_t total)
        : config_(config), observer_(observer), writer_(writer), place_(place),
          options_(config.options), total_(total) {
        options_.directory = place.path;
        options_.profile = with_layout(options_.profile, place.path);
    }

    Result<GateRecord> gate(const GateEntry& entry) {
        GateRecord record = record_of(*entry.info, options_.sample);
        record.run = config_.run;
        record.run.seed = options_.seed;
        record.run.started_at = format_utc(unix_seconds_now());
        const std::uint64_t begin = clock_.now_ns();
        PROMTACT_TRY(answer(entry, record));
        record.run.duration_ns = clock_.now_ns() - begin;
        // The gate's own remedy is for a gate that failed; what is missing has another, and an
        // error says nothing about what the gate asks.
        if (record.remedy.empty() && record.verdict == Verdict::fail)
            record.remedy = entry.info->remedy;
        if (record.remedy.empty() && record.verdict == Verdict::error) {
            const bool late = left().count() <= 0;
            record.remedy = (late ? "wait until the machine is idle" : "fix the cause above") +
                            (" and run " + record.id + " again");
        }
        set_origin(record, origin_);
        // Tells a new filesystem on a disk that failed from a new disk of the same model.
        if (!disk_.empty() && concerns_one_disk(record) &&
            parameter_of(record, disk_fingerprint_parameter).empty())
            record.parameters.push_back({std::string(disk_fingerprint_parameter), disk_});
        add_profile(record.parameters, options_.profile);
        if (entry.info->timed) {
            const auto ns = static_cast<std::uint64_t>(options_.duration.count());
            record.parameters.push_back({std::string(duration_parameter), ns});
        }
        answer_withheld_flushes(record);
        PROMTACT_TRY(writer_.add(record));
        verdicts_.push_back({.id = record.id, .verdict = record.verdict});
        return record;
    }

    // The result that says why the directory cannot be used.
    Result<GateRecord> defect() {
        PROMTACT_ASSERT(place_.defect.has_value());
        const std::string id = gate_for(GateRole::Kind::volume);
        GateRecord record = record_of(
            {.id = id,
             .tier = Tier::storage,
             .title = "Files can be created in the directory",
             .establishes = "this user can create a directory and a file",
             .does_not_establish = "anything about their speed or durability"},
            options_.sample);
        record.run = config_.run;
        record.run.started_at = format_utc(unix_seconds_now());
        GateReport report = *place_.defect;
        take(record, report);
        set_origin(record, origin_);
        PROMTACT_TRY(writer_.add(record));
        return record;
    }

  private:
    // Of the campaign's time.
    [[nodiscard]] std::chrono::nanoseconds left() const {
        return config_.limit - (clock_.now() - begun_);
    }

    // This comes before the result is shown, so that a protected cache never appears as a failure.
    void answer_withheld_flushes(GateRecord& record) const {
        if (role_of(record.id).kind != GateRole::Kind::latency ||
            parameter_of(record, withheld_flushes_parameter).empty())
            return;
        const Place place = local_place(place_.path);
        const std::vector<PastRun> runs = stored_runs(config_, place);
        if (const auto cut = record_in(choose_power_cut(runs, place), GateRole::Kind::power_cut))
            answer_unseen_flushes(record, *cut);
    }

    static void end(GateRecord& record, Verdict verdict, std::string reason) {
        record.verdict = verdict;
        record.reason = std::move(reason);
    }

    Result<GateOutcome> isolated(const GateEntry& entry, bool sabotaged) {
        const std::string_view phase = sabotaged ? "control" : "body";
        observer_.step(*entry.info, phase, "", verdicts_.size(), total_);
        IsolatedRun run;
        run.entry = &entry;
        run.options = &options_;
        run.sabotaged = sabotaged;
        std::chrono::nanoseconds budget = budget_of(*entry.info, options_.sample);
        // A timed gate may make up for the one before it, if a stall could hide between them.
        if (entry.info->timed && !sabotaged)
            budget += options_.duration * (options_.watched_until.count() > 0 ? 2 : 1);
        // At least a moment, so that a campaign that ran out says so through its body.
        run.budget =
            std::clamp<std::chrono::nanoseconds>(left(), std::chrono::milliseconds{1}, budget);
        run.on_step = [&](std::string_view what) {
            if (entry.info->timed && !sabotaged) options_.watched_until = clock_.now();
            observer_.step(*entry.info, phase, what, verdicts_.size(), total_);
        };
        run.in_child = [&] {
            writer_.disown();
            if (place_.temporary.has_value()) place_.temporary->disown();
        };
        run.stop = InterruptGuard::seen;
        Result<GateOutcome> outcome = run_isolated(run);
        if (outcome && InterruptGuard::seen())
            return Error{Errc::cancelled, 0, "stopped by a signal"};
        if (!outcome) return outcome;
        settle(*outcome);
        forget_place(outcome->report);
        return outcome;
    }

    // The gates' folder is gone when a result is read, and its name differs every time: what lay in
    // it is called by its own name.
    void forget_place(GateReport& report) const {
        const std::string folder = (place_.path / "").string();
        const auto forget = [&](std::string& text) {
            for (auto at = text.find(folder); at != std::string::npos; at = text.find(folder, at))
                text.erase(at, folder.size());
            if (const auto at = text.find(place_.path.string());
                at != std::string::npos && place_.temporary)
                text.replace(at, place_.path.string().size(), config_.options.directory.string());
            // Whatever a device or program called itself must not act on a terminal.
            std::ranges::replace_if(
                text,
                [](unsigned char c) { return (c < 0x20 && c != '\n' && c != '\t') || c == 0x7f; },
                '?');
        };
        forget(report.reason);
        forget(report.summary);
        forget(report.remedy);
        std::for_each(report.notes.begin(), report.notes.end(), forget);
    }

    // An error a body returned becomes a verdict; a report that breaks the rules becomes an error.
    static void settle(GateOutcome& outcome) {
        GateReport& report = outcome.report;
        if (outcome.error.has_value()) {
            report.verdict = verdict_of(*outcome.error);
            report.reason = describe(*outcome.error);
        } else if (report.verdict == Verdict::blocked) {
            report.verdict = Verdict::error;
            report.reason = "the gate returned blocked, which is reserved for the runner";
        } else if (report.verdict != Verdict::pass && report.reason.empty()) {
            report.verdict = Verdict::error;
            report.reason = "the body did not pass and gave no reason";
        }
        if (report.verdict == Verdict::pass) report.reason.clear();
    }

    static void take(GateRecord& record, GateReport& report) {
        record.verdict = report.verdict;
        record.reason = std::move(report.reason);
        record.remedy = std::move(report.remedy);
        record.summary = std::move(report.summary);
        record.parameters = std::move(report.parameters);
        record.measurements = std::move(report.measurements);
        record.notes = std::move(report.notes);
        record.samples = std::move(report.samples);
        record.checks = std::move(report.checks);
        record.diagnoses = std::move(report.diagnoses);
        record.load = report.load;
    }

    // True when the control failed as it must; otherwise the record says why the gate has no
    // answer.
    static bool control_failed(const GateInfo& info, GateRecord& record, GateReport& report) {
        record.control = ControlRecord{
            std::string(info.control), "fail", std::string(to_string(report.verdict)),
            report.reason.empty() ? report.summary : report.reason};
        if (report.verdict == Verdict::fail) return true;
        const std::string name(info.control);
        if (report.verdict == Verdict::pass) {
            end(record, Verdict::error,
                "its control did not fail: with " + name + " the body still passed" +
                    (report.summary.empty() ? "" : " (" + report.summary + ")"));
        } else if (report.verdict == Verdict::error) {
            end(record, Verdict::error, "its control " + name + " broke: " + report.reason);
        } else {
            end(record, report.verdict, report.reason);
        }
        if (!report.remedy.empty()) record.remedy = report.remedy;
        return false;
    }

    // A user that was seen once may only be restarting later.
    void look_for_disk_user(const GateInfo& info) {
        const bool loads = info.loads_disk != nullptr && info.loads_disk(options_);
        // The trace of a gate that times a loop device cannot see the users of its backing disk.
        const bool times_loop = role_of(info.id).kind == GateRole::Kind::latency &&
                                !backing_disk_.empty() && !is_trial(options_);
        if (!loads && !times_loop) return;
        // A second look would take our own writeback for another program's.
        if (options_.bulk_io == BulkIo::force || (loads && std::exchange(looked_, true))) return;
        const fs::path& named = config_.options.directory;
        if (options_.disk_user.empty()) look_at(info, named.empty() ? config_.hosts : named);
        const std::string& snapshots = options_.profile.snapshot_directory;
        if (loads && !snapshots.empty() && !disk_busy()) look_at(info, snapshots);
    }

    [[nodiscard]] bool disk_busy() const {
        return !options_.disk_user.empty() && !options_.disk_rests;
    }

    void look_at(const GateInfo& info, const fs::path& directory) {
        observer_.step(info, "control", "see whether the disk is in use", verdicts_.size(), total_);
        disk_users::User user =
            disk_users::find_user(nearest_existing(directory), InterruptGuard::seen);
        if (user.reason.empty()) return;
        options_.disk_user = std::move(user.reason);
        options_.disk_rests = user.rests;
    }

    Result<void> answer(const GateEntry& entry, GateRecord& record) {
        const GateInfo& info = *entry.info;
        const GateRole::Kind kind = role_of(info.id).kind;
        if (place_.defect && info.tier != Tier::network && kind != GateRole::Kind::health &&
            kind != GateRole::Kind::hardware) {
            end(record, Verdict::blocked, place_.defect->reason);
            return {};
        }
        if (std::optional<GateReport> obstacle = find_obstacle(info, options_, verdicts_)) {
            forget_place(*obstacle);
            take(record, *obstacle);
            return {};
        }
        if (left().count() <= 0) {
            end(record, Verdict::error,
                "the campaign's " + format_duration(config_.limit) + " ended before it began");
            return {};
        }
        look_for_disk_user(info);
        PROMTACT_TRY_ASSIGN(GateOutcome control, isolated(entry, true));
        const bool controlled = control_failed(info, record, control.report);
        // After an inconclusive control the body cannot pass, but it can still measure and fail.
        const bool inconclusive =
            is_grey(control.report.verdict) && !control.report.measurements.empty();
        if (!controlled && !inconclusive) return {};
        PROMTACT_TRY_ASSIGN(GateOutcome body, isolated(entry, false));
        if (role_of(info.id).part == GateRole::Part::disk && !backing_disk_.empty() && disk_busy())
            body.report.parameters.push_back({"backing_disk", backing_disk_});
        take(record, body.report);
        if (!controlled && record.verdict == Verdict::pass) {
            end(record, control.report.verdict, "negative control: " + control.report.reason);
            record.remedy = control.report.remedy;
        }
        return {};
    }

    const RunnerConfig& config_;
    RunnerObserver& observer_;
    CampaignWriter& writer_;
    WorkPlace& place_;
    Origin origin_ = local_origin(place_.path);
    std::string disk_ = disk_fingerprint(collect_storage_facts(place_.path));
    std::string backing_disk_ = backing_disk_of(place_.path);
    GateOptions options_{};
    std::vector<GateRecord> verdicts_{}; // of the gates that are done
    bool looked_ = false;                // for other users of the disk, before a gate that loads it
    std::size_t total_ = 0;
    MonotonicClock clock_{};
    std::chrono::nanoseconds begun_ = clock_.now();
};

// What is needed for one gate, depth first is not needed: the catalog lists requirements earlier.
void select_with_requirements(
    std::span<const GateEntry> catalog, std::set<std::string_view>& wanted) {
    for (auto entry = catalog.rbegin(); entry != catalog.rend(); ++entry) {
        if (wanted.contains(entry->info->id))
            wanted.insert(entry->info->requires_gates.begin(), entry->info->requires_gates.end());
    }
}

Error unknown_gate(std::span<const GateEntry> catalog, const std::string& name) {
    if (!role_of(name).id.empty() && name != gate_for(GateRole::Kind::volume)) {
        return Error{
            Errc::invalid_argument, 0,
            "this build has only the host's gates; `make release` builds " + name};
    }
    const std::string known =
        strings::joined(catalog, ", ", [](const GateEntry& entry) { return entry.info->id; });
    return Error{
        Errc::invalid_argument, 0, "there is no gate \"" + name + "\"; there are " + known};
}

// Judges the run, stores that, and sets the verdict to report. The earlier runs are read last, so
// that one which ended meanwhile comes before this one.
Result<void> conclude(const RunnerConfig& config, CampaignWriter& writer, RunOutcome& outcome) {
    std::vector<PastRun> runs = stored_runs(config, outcome.place);
    outcome.power_cut = record_in(choose_power_cut(runs, outcome.place), GateRole::Kind::power_cut);
    if (std::ranges::contains(outcome.records, gate_for(GateRole::Kind::paths), &GateRecord::id)) {
        outcome.earlier_writes =
            record_in(choose(runs, outcome.place, outcome.profile).newest, GateRole::Kind::latency);
    }
    PROMTACT_TRY_ASSIGN(outcome.verdict, conclude_run(outcome, runs, unix_seconds_now(), writer));
    outcome.current =
        current_verdict(runs, outcome.place, outcome.profile, nearest_existing(outcome.directory));
    // A run of some gates may not have read what the current answer rests on.
    for (const Check& row : outcome.current.checks) {
        if (row.result >= CheckResult::unknown &&
            kind_of_check(row.id).needs != CheckKind::Needs::duration &&
            !std::ranges::contains(outcome.verdict.checks, row.id, &Check::id))
            outcome.verdict.add_reading(row);
    }
    return config.html_report ? writer.add_report(html_report(outcome)) : Result<void>();
}

} // namespace

Result<std::vector<const GateEntry*>> plan_gates(
    std::span<const GateEntry> catalog, const std::vector<std::string>& selected,
    GateClass gate_class) {
    std::set<std::string_view> wanted;
    for (const std::string& name : selected) {
        const auto id_of = [](const GateEntry& entry) { return entry.info->id; };
        if (!std::ranges::contains(catalog, name, id_of)) return unknown_gate(catalog, name);
        wanted.insert(name);
    }
    if (selected.empty()) {
        for (const GateEntry& entry : catalog) {
            if (entry.info->on_request) continue;
            if (entry.info->gate_class == GateClass::quick || gate_class == GateClass::full)
                wanted.insert(entry.info->id);
        }
    }
    select_with_requirements(catalog, wanted);
    std::vector<const GateEntry*> plan;
    for (const GateEntry& entry : catalog) {
        if (!wanted.contains(entry.info->id)) continue;
        for (const std::string_view needed : entry.info->requires_gates) {
            PROMTACT_ASSERT(std::any_of(plan.begin(), plan.end(), [&](const GateEntry* earlier) {
                return earlier->info->id == needed;
            }));
        }
        plan.push_back(&entry);
    }
    return plan;
}

Result<RunOutcome> run_gates(const RunnerConfig& config, RunnerObserver& observer) {
    PROMTACT_TRY_ASSIGN(
        const std::vector<const GateEntry*> plan,
        plan_gates(config.catalog, config.selected, config.gate_class));
    const InterruptGuard guard;
    const std::int64_t started = unix_seconds_now();
    const fs::path& target = config.options.directory;
    HostFacts facts = collect_host_facts(config.host, target.empty() ? config.hosts : target);
    if (config.host.empty())
        facts.name = host_name_in(config.hosts, std::string(facts.name), local_origin({}).machine);
    RunOutcome outcome;
    outcome.host = facts.name;
    outcome.facts = facts;
    outcome.profile = with_layout(config.options.profile, target.empty() ? config.hosts : target);
    std::error_code ignored;
    outcome.directory = fs::weakly_canonical(
        fs::absolute(target.empty() ? config.hosts : target, ignored), ignored);
    outcome.place = local_place(outcome.directory);
    outcome.place.host = config.host;
    outcome.storage = inspect_storage(nearest_existing(outcome.directory));
    outcome.settings = {
        config.options.duration, config.options.sample, config.waived, config.command,
        config.path_command};
    for (const Peer& peer : config.options.peers)
        outcome.settings.peers.push_back(peer.address);
    PROMTACT_TRY_ASSIGN(CampaignWriter writer, CampaignWriter::open(config.hosts, facts.name));
    PROMTACT_TRY(writer.write_host(outcome.facts));
    PROMTACT_TRY_ASSIGN(WorkPlace place, open_work_place(target, writer));
    Run run(config, observer, writer, place, plan.size());
    if (place.defect) {
        PROMTACT_TRY_ASSIGN(outcome.records.emplace_back(), run.defect());
        observer.finished(outcome.records.back());
    }
    for (const GateEntry* entry : plan) {
        Result<GateRecord> record = run.gate(*entry);
        if (!record && InterruptGuard::seen()) {
            outcome.stopped_by = InterruptGuard::received();
            return outcome;
        }
        if (!record) return std::move(record).error();
        observer.finished(*record);
        outcome.records.push_back(std::move(*record));
    }
    PROMTACT_TRY(conclude(config, writer, outcome));
    PROMTACT_TRY_ASSIGN(outcome.campaign, writer.finish(started, config.run.commit));
    return outcome;
}

} // namespace promtact::gates
