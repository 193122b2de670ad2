// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <deque>
#include <set>
#include <utility>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/counted.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/search/saved_scenario.hpp>
#include <promtact/search/search.hpp>
#include <promtact/sim/sweep.hpp>

#include "chaos/plan/node_names_internal.hpp"
#include "chaos/verdict/decide_internal.hpp"
#include "checklist_internal.hpp"
#include "decide_internal.hpp"
#include "guide_internal.hpp"
#include "searcher_internal.hpp"
#include "shrink_internal.hpp"
#include "trials_internal.hpp"

namespace promtact::chaos {
namespace {

constexpr std::size_t failures_max = 16;
constexpr std::uint32_t repeats_max = 2; // of a row of the checklist that tested nothing
constexpr const char* without_power = "; --weights power=0 leaves power cuts out";
// After a checklist that has used up the time. The guide's second run is its first calm one.
constexpr std::uint64_t random_runs_min = 2;

bool has_wrong_history(const Report& report) {
    return report.analysis.verdict == lin::Verdict::violation || !report.lost_writes.empty();
}

class Searcher {
  public:
    Searcher(
        const SearchOptions& options, const ScenarioFile& file, std::vector<Kind> kinds,
        TrafficPoints& points, std::vector<AcceptEntry> entries, SearchReport begun)
        : options_(options), file_(file), kinds_(std::move(kinds)), points_(points),
          guide_(file, kinds_, options),
          trials_(options, jobs_at_start(options.jobs, file.has_own_data()), std::move(entries)),
          report_(std::move(begun)) {
        report_.name = file.plan().scenario.name;
        report_.node_names = node_names_of(file.plan());
        report_.jobs = trials_.jobs();
        report_.loopback = file.plan().cluster.loopback.has_value();
        report_.sudo = options.run.invoker != nullptr;
        if (const auto& disk = file.plan().cluster.disk; disk && disk->file_system == "posix")
            on_ext4_ = file.on_file_system("ext4");
        for (const Kind& one : kinds_) {
            report_.kinds.push_back(
                {.kind = one.name,
                 .named = one.listed || is_declared(file.plan().cluster, one.name)});
        }
        for (const ChecklistEntry& entry : checklist_)
            report_.checklist.push_back({entry.name});
    }

    /// `power` is the result of ScenarioFile::allow_power_cuts().
    Result<SearchReport> run(const Result<void>& power) {
        if (report_.verdict != Verdict::pass) return report_;
        options_.run.progress(format_text(
            "{}: searching with {} in each run, {}{} at once", report_.name,
            only_points() ? "one fault" : format_text("up to {} random faults", options_.faults),
            options_.jobs == 0 && jobs_least_ > 1 ? "at least " : "",
            strings::counted(trials_.jobs(), "run")));
        if (!listed_ && std::ranges::count(kinds_, Effect::power, &Kind::effect) > 0) {
            options_.run.progress(
                "the faults include power cuts; --weights power=0 leaves them out");
        }
        if (lacks_power_ && file_.has_own_data()) {
            const std::string reason = "this host cannot cut the power: " + describe(power.error());
            note_lasting(
                {.item = "power",
                 .reason = reason + without_power,
                 .lasting = true,
                 .unsupported = true});
        }
        if (!report_.node_names.empty())
            options_.run.progress("nodes: " + names_legend(report_.node_names));
        while (found_.size() < (options_.keep_going ? failures_max : 1) && !gave_up()) {
            while (trials_.in_flight() < trials_.jobs() && may_start())
                unconfirmed_.empty() ? start_run() : start_confirmation();
            if (trials_.in_flight() == 0) break;
            const std::size_t ran = trials_.in_flight();
            PROMTACT_TRY_ASSIGN(TrialRun trial, trials_.next());
            PROMTACT_TRY(finish(trial));
            use_headroom(ran);
        }
        trials_.cancel();
        note_stale_entries();
        for (const Found& one : found_)
            PROMTACT_TRY(reduce(on_ext4_ ? *on_ext4_ : file_, one));
        for (const Found& one : in_model_) {
            if (!report_.failure ||
                (options_.keep_going && !new_symptoms(found_, one.trial).empty()))
                PROMTACT_TRY(reduce(file_, one));
        }
        points_.add_to(report_);
        guide_.seen().add_files_to(report_);
        report_.largest_value = guide_.variations().largest_value();
        report_.workload_ns = trials_.workload_ns();
        if (guide_.meter().measured()) report_.reaction_ns = guide_.meter().pace().reaction_ns;
        conclude();
        report_.duration_ns += watch_.ns();
        return report_;
    }

  private:
    struct Started {
        Schedule schedule{};
        Proposal proposal{};
        std::uint64_t confirms = 0;         // the failed run on `posix` that it repeats on ext4
        std::optional<std::size_t> entry{}; // of the checklist
        std::uint32_t repeats = 0;          // of that entry
    };
    struct Found {
        Schedule schedule{};
        TrialRun trial{};
        std::uint64_t time_ns = 0;
        std::uint64_t run = trial.number; // that drew the schedule
        std::vector<Symptom> symptoms{};  // that no earlier failure had
    };

    static std::vector<Symptom> new_symptoms(const std::vector<Found>& known, const TrialRun& run) {
        std::vector<Symptom> fresh = run.symptoms;
        for (const Found& one : known) {
            for (const Symptom& old : one.trial.symptoms)
                std::erase(fresh, old);
        }
        return fresh;
    }

    // Runs differ in their load, so the number of jobs follows the last few seconds. A shorter
    // sample may show only the startup or the teardown of a cluster.
    void use_headroom(std::size_t ran) {
        constexpr std::chrono::seconds sample_min{3};
        HostUse after = HostUse::now();
        after.available_kib = least_kib_ = std::min(least_kib_, after.available_kib);
        if (options_.jobs > 0 || ran < jobs_least_ || sample_.elapsed() < sample_min) return;
        const std::uint32_t fit =
            jobs_that_fit(jobs_least_, static_cast<std::uint32_t>(ran), before_, after);
        trials_.set_jobs(std::max(fit, static_cast<std::uint32_t>(trials_.in_flight())));
        report_.jobs = std::max(report_.jobs, fit);
        after.available_kib = before_.available_kib;
        before_ = after;
        sample_ = {};
    }

    [[nodiscard]] std::filesystem::path path_of(const Found& found, bool first) const {
        if (!first) return found.trial.directory / "failure.json";
        return options_.save.empty() ? options_.run.out / "failure.json" : options_.save;
    }

    // Shrinking takes minutes, and may begin only at the end of the search.
    Result<void> show_and_save(const ScenarioFile& file, const Found& found, bool first) {
        const Report& result = found.trial.report;
        options_.run.progress("found: " + found.symptoms.front().title);
        options_.run.progress("  " + with_names(result.reasons.at(0), report_.node_names));
        options_.run.progress("report: " + (found.trial.directory / "report.html").string());
        const std::filesystem::path path = path_of(found, first);
        PROMTACT_TRY(save_schedule(options_, file, found.schedule, path));
        options_.run.progress(format_text(
            "saved: {}, with {}", path.string(),
            strings::counted(found.schedule.items.size(), "fault")));
        if (file.has_password())
            warn("the saved scenario holds the client's password; remove it before sharing");
        return {};
    }

    Result<void> finish(TrialRun& trial) {
        const Started started = std::move(running_.extract(trial.number).mapped());
        const std::size_t real = found_.size();
        const std::size_t modelled = in_model_.size();
        started.confirms == 0 ? finish_run(started, trial) : finish_confirmation(started, trial);
        if (found_.size() > real)
            return show_and_save(on_ext4_ ? *on_ext4_ : file_, found_.back(), real == 0);
        if (in_model_.size() == modelled) return {};
        return show_and_save(file_, in_model_.back(), real + modelled == 0);
    }

    // Groups the run by its symptoms. Returns whether it is kept as the first to show one.
    bool note_symptoms(
        std::vector<Found>& known, const Schedule& schedule, const TrialRun& trial,
        std::uint64_t run) {
        std::vector<SymptomGroup>& groups = report_.symptoms;
        for (const bool accepted : {false, true}) {
            for (const Symptom& one : accepted ? trial.accepted : trial.symptoms) {
                if (accepted) note_entries(one);
                auto group = std::ranges::find(groups, one.entry, &SymptomGroup::accept);
                if (group == groups.end())
                    group = groups.insert(group, SymptomGroup{one.entry, one.title, accepted});
                if (std::ranges::count(group->runs, run) == 0) group->runs.push_back(run);
            }
        }
        const std::vector<Symptom> fresh = new_symptoms(known, trial);
        if (fresh.empty() || known.size() == (options_.keep_going ? failures_max : 1)) return false;
        known.push_back({schedule, trial, watch_.ns(), run, fresh});
        return true;
    }

    void warn(const std::string& warning) {
        if (std::ranges::count(report_.warnings, warning) == 0) report_.warnings.push_back(warning);
    }

    void note_entries(const Symptom& accepted) {
        for (const AcceptEntry& entry : trials_.entries()) {
            if (!entry.accepts(accepted)) continue;
            used_entries_.insert(entry.place);
            if (const auto warning = entry.warning_about(accepted)) warn(*warning);
        }
    }

    void note_stale_entries() {
        for (const AcceptEntry& entry : trials_.entries()) {
            if (used_entries_.contains(entry.place)) continue;
            report_.stale_entries.push_back(entry.pattern);
            report_.warnings.push_back(entry.place + ": no run showed `" + entry.pattern + "`");
        }
    }

    [[nodiscard]] std::uint64_t share() const {
        return sim::Shard{options_.shard, options_.shards}.share_of(options_.runs);
    }
    [[nodiscard]] bool only_points() const { return points_.wanted() && kinds_.empty(); }
    [[nodiscard]] bool timed() const { return options_.time.count() > 0; }
    [[nodiscard]] bool has_time() const {
        return !timed() || started_ == 0 || watch_.elapsed() < options_.time;
    }

    // A cluster that does not work in the first run, or in three in a row, is not worth waiting
    // for.
    [[nodiscard]] bool gave_up() const {
        return broken_in_a_row_ > 0 &&
               broken_in_a_row_ >= std::min<std::size_t>(report_.runs.size(), 3);
    }

    [[nodiscard]] bool may_start() const {
        if (options_.run.interrupted()) return false;
        if (!unconfirmed_.empty()) return true;
        if (only_points() && points_.left() == 0) return false;
        if (only_points() && points_.has_untried_kind()) return true;
        return has_budget() || (timed() && needs_overtime());
    }
    // The checklist precedes the random runs, and each of those can force one more failover.
    [[nodiscard]] bool needs_overtime() const {
        if (!checklist_.empty() && random_started_ < random_runs_min) return true;
        return can_force_failover_ && !guide_.has_forced_failovers() &&
               random_started_ < file_.plan().scenario.nodes;
    }
    [[nodiscard]] bool has_budget() const {
        return timed() ? has_time() : random_started_ < share();
    }

    // What follows the number of a run in the progress.
    [[nodiscard]] std::string total() const {
        std::uint64_t runs = checklist_.size() + share() + extra_runs_;
        if (only_points()) {
            runs = std::min(
                timed() ? UINT64_MAX : runs + started_ - random_started_,
                started_ + points_.left());
        } else if (timed()) {
            return format_text(
                " ({} of {} s)", watch_.ns() / 1'000'000'000,
                options_.time / std::chrono::seconds(1));
        }
        return format_text("/{}", std::max(runs, started_));
    }

    // Beside other kinds, the first few points follow the checklist, and then get every other run.
    [[nodiscard]] bool takes_point() const {
        constexpr std::uint64_t first_points = 8;
        return only_points() || (points_.left() > 0 && has_time() &&
                                 points_.taken() < first_points + random_started_);
    }

    void start_run() {
        const std::uint64_t first = options_.seed.value_or(file_.schedule().seed) + options_.shard;
        const bool listed = started_ < checklist_.size();
        Started run{.schedule = {first + started_++ * options_.shards, file_.schedule().items}};
        if (listed) {
            PROMTACT_ASSERT(random_started_ == 0);
            const ChecklistEntry& entry = checklist_[run.entry.emplace(started_ - 1)];
            options_.run.progress(
                format_text("checklist {}/{}: {}", started_, checklist_.size(), entry.name));
            if (!entry.items.empty()) run.schedule = {run.schedule.seed, {}, entry.steps_max};
            run.proposal = {entry.items, SearchStrategy::checklist};
            if (file_.test_steps()) run.proposal.test_percent = checklist_test_percent;
        } else if (takes_point()) {
            run.schedule.items.clear();
            run.proposal.items = {points_.take(only_points() && !has_budget())};
            ++(only_points() ? random_started_ : extra_runs_);
        } else {
            ++random_started_;
            run.proposal = guide_.propose(run.schedule.seed);
            run.schedule.variation = run.proposal.variation;
        }
        for (Item& item : run.proposal.items) {
            if (const auto percent = run.proposal.test_percent)
                item.request = 1 + report_.test_requests * *percent / 100;
        }
        std::ranges::copy(run.proposal.items, std::back_inserter(run.schedule.items));
        if (!options_.feedback || options_.faults == 0) trials_.stop_observing_syncs();
        const std::uint64_t number = trials_.start(file_, run.schedule, true);
        running_.emplace(number, std::move(run));
    }

    void start_confirmation() {
        Started run = std::move(unconfirmed_.front());
        unconfirmed_.pop_front();
        const std::uint64_t number = trials_.start(*on_ext4_, run.schedule);
        running_.emplace(number, std::move(run));
    }

    // What only the model shows must not hide what a real file system shows, so the search goes on.
    // One missing sync can fail most runs, so later failures count only if they show something new.
    void confirm_later(const Schedule& schedule, const TrialRun& trial, bool is_new, bool kept) {
        constexpr std::uint64_t always_confirmed = 3;
        constexpr std::uint64_t other_seed = std::uint64_t{1} << 32;
        const std::string& violation = trial.symptoms.front().title;
        if (++model_failures_[violation] <= always_confirmed || is_new || kept) {
            Started again{.schedule = schedule, .confirms = trial.number};
            unconfirmed_.push_back(again);
            again.schedule.seed ^= other_seed;
            unconfirmed_.push_back(std::move(again));
        }
        if (!kept) return;
        options_.run.progress(format_text(
            "found on the POSIX model: {}, in {}; searching on for a failure that ext4 shows too",
            violation, trial.directory.string()));
    }

    void finish_confirmation(const Started& run, const TrialRun& trial) {
        options_.run.progress(
            format_text("run {} on ext4: {}", run.confirms, to_string(trial.report.verdict)));
        if (!note_symptoms(found_, run.schedule, trial, run.confirms))
            Trials::discard(trial.directory);
    }

    // No tracer can cause a wrong history, and other failures may be too rare to show twice. So a
    // run is replaced only if tracing changed a call, or if the cluster did not start under it.
    bool repeat_untraced(const Started& run, const TrialRun& trial) {
        const Report& result = trial.report;
        if (!result.tracing.only_observed || options_.run.interrupted()) return false;
        if (result.tracing.changed_call) trials_.stop_observing_syncs();
        if (result.verdict == Verdict::pass || has_wrong_history(result)) return false;
        if (!result.tracing.changed_call && result.duration_ns > 0) return false;
        trials_.stop_observing_syncs();
        const std::string note = format_text(
            "run {} was traced, and ended as {} in {}; a run without tracing replaces it",
            trial.number, to_string(result.verdict), trial.directory.string());
        options_.run.progress(note);
        report_.warnings.push_back(note);
        running_.emplace(trials_.start(file_, run.schedule, true), run);
        return true;
    }

    // A test sends more in a run in which it has to poll for something, so the run without faults
    // can mislead. A row whose fault then missed the test has tested nothing.
    bool repeat_earlier(Started run, const TrialRun& trial) {
        const Report& result = trial.report;
        if (result.verdict != Verdict::vacuous || result.command_exit != 0) return false;
        if (std::ranges::any_of(result.untested, &Untested::lasting)) return false;
        if (run.proposal.items.empty() || run.proposal.items[0].request <= 1) return false;
        if (result.command_requests > 0)
            report_.test_requests = std::min(report_.test_requests, result.command_requests);
        if (!run.entry || run.repeats++ == repeats_max) return false;
        const std::uint64_t request =
            std::min(run.proposal.items[0].request - 1, report_.test_requests) / 4 + 1;
        for (Item& item : run.proposal.items)
            item.request = request;
        run.schedule.items = run.proposal.items;
        options_.run.progress(format_text(
            "run {} missed the test ({}); repeating it from request {}", trial.number,
            result.reasons.front(), request));
        return repeat(std::move(run), trial);
    }

    // A server may need longer to recover than a row allows at first.
    bool repeat_longer(Started run, const TrialRun& trial, std::span<const ItemOutcome> drawn) {
        if (!run.entry || drawn.empty() || run.repeats++ == repeats_max) return false;
        if (trial.report.verdict != Verdict::pass || !stays_down(trial.report, drawn[0]))
            return false;
        Item& item = run.schedule.items[0];
        const std::uint64_t end = item.slot_end;
        for (std::uint64_t more = 2 * (end - item.slot_begin); more > 0; more /= 2) {
            item.slot_end = end + more;
            if (!file_.fits(item.slot_end) || !file_.accepts(run.schedule.items)) continue;
            run.schedule.steps_max = UINT64_MAX;
            options_.run.progress(format_text(
                "run {} ended before a write succeeded again; repeating it for longer",
                trial.number));
            return repeat(std::move(run), trial);
        }
        return false;
    }

    // The scenario has not asked for large values, so they may find a failure, but must not keep
    // the search from passing. A run can be vacuous by chance, which says nothing about later ones.
    bool repeat_smaller(Started run, const TrialRun& trial) {
        const Report& result = trial.report;
        Variation& variation = run.schedule.variation;
        if (variation.value_bytes() == 0 || result.verdict == Verdict::pass) return false;
        const bool refused = !result.no_padding.empty();
        const bool lasting = std::ranges::any_of(result.untested, &Untested::lasting);
        if (!refused && (result.padded_bytes == 0 || !trial.symptoms.empty() || trial.excused ||
                         (lasting && result.verdict < Verdict::invalid)))
            return false;
        const std::string reason =
            refused ? result.no_padding
                    : format_text(
                          "a run with values of {} bytes ended as {}: {}", variation.value_bytes(),
                          to_string(result.verdict), result.reasons.at(0));
        // A client that does not store `pad` does so at no size. Most vacuous runs owe that to
        // their faults, so one repeat is enough.
        const bool any_size =
            refused ? file_.plan().workload.has_value() : result.verdict == Verdict::vacuous;
        variation = any_size ? variation.without("valueBytes") : variation.with_smaller_values();
        run.proposal.variation = variation;
        if (result.verdict >= Verdict::invalid) {
            guide_.variations().limit_values(variation);
            size_limit_ = "values were kept smaller, because " + reason;
        }
        options_.run.progress(
            format_text("run {}: {}; repeating it with smaller values", trial.number, reason));
        return repeat(std::move(run), trial);
    }

    bool repeat(Started run, const TrialRun& trial) {
        ++extra_runs_;
        Trials::discard(trial.directory);
        const std::uint64_t number = trials_.start(file_, run.schedule, true);
        running_.emplace(number, std::move(run));
        return true;
    }

    void finish_run(const Started& run, TrialRun& trial) {
        if (!options_.run.interrupted() && repeat_smaller(run, trial)) return;
        if (repeat_untraced(run, trial)) return;
        Report& result = trial.report;
        const bool failed = !trial.symptoms.empty();
        if (options_.run.interrupted() && !failed) return Trials::discard(trial.directory);
        const std::vector<ItemOutcome> outcomes = outcomes_of(file_, run.schedule, result);
        const auto drawn = std::span(outcomes).last(run.proposal.items.size());
        require_drawn_fault(result, drawn);
        trial.decide();
        note_untested(result);
        if (repeat_earlier(run, trial) || repeat_longer(run, trial, drawn)) return;
        const bool point = !drawn.empty() && run.proposal.items[0].connection;
        if (point && !points_.note(run.proposal.items[0], trial)) {
            if (only_points()) --random_started_;
            return Trials::discard(trial.directory);
        }
        const bool counts = result.verdict == Verdict::pass || failed;
        if (counts) guide_.variations().note_run(run.schedule.variation, result);
        report_.padded_bytes = std::max(report_.padded_bytes, result.padded_bytes);
        count_faults(run.proposal.items, drawn, result, counts, report_);
        // A node that crashes by itself and starts again has met a `restart`.
        seen_.disturbed |= counts && (was_disturbed(result) ||
                                      std::ranges::any_of(trial.accepted, &Symptom::is_exit));
        broken_in_a_row_ = !counts && result.verdict >= Verdict::stuck ? broken_in_a_row_ + 1 : 0;
        const bool instructive = !point && (counts || result.verdict < Verdict::invalid);
        const std::uint64_t found = instructive ? guide_.learn(run.proposal, drawn, result) : 0;
        const bool kept =
            note_symptoms(on_ext4_ ? in_model_ : found_, run.schedule, trial, trial.number);
        record(run, trial, found, kept);
        if (run.entry) record_row(*run.entry, trial, drawn);
        if (failed && on_ext4_) confirm_later(run.schedule, trial, found > 0, kept);
    }

    void record_row(std::size_t index, const TrialRun& trial, std::span<const ItemOutcome> drawn) {
        const ChecklistEntry& entry = checklist_[index];
        ChecklistRow& row = std::span(report_.checklist).last(checklist_.size())[index];
        row = row_of(entry.name, trial, drawn);
        if (entry.forced && row.verdict == Verdict::pass) guide_.note_forced(*entry.forced);
        options_.run.progress("checklist: " + row_text(row));
    }

    void describe_items(
        const Started& started, std::span<const ItemOutcome> outcomes, SearchRun& run) const {
        run.schedule = started.schedule.to_lines(false);
        run.actions = started.schedule.to_lines(true);
        run.steps = file_.plan().scenario.steps + file_.extra_steps(started.schedule.end());
        run.steps = std::min(run.steps, started.schedule.steps_max);
        std::vector<ItemOutcome> faults_first(outcomes.begin(), outcomes.end());
        std::ranges::stable_sort(faults_first, {}, [](const auto& one) { return !one.fault; });
        for (const ItemOutcome& one : faults_first) {
            if (one.title.empty()) continue;
            std::string& text = run.faults.emplace_back(one.title);
            if (one.occurrences > 1) text += format_text(" ({} times)", one.occurrences);
            if (!one.fired) text += one.failure.empty() ? " (never fired)" : " (failed)";
        }
        run.strategy = started.proposal.strategy;
        run.variation = started.schedule.variation.to_texts();
        if (!started.proposal.items.empty()) run.await_requests = started.proposal.items[0].request;
        for (std::size_t index = 0; index < outcomes.size(); ++index) {
            const std::string& target = started.schedule.items[index].target;
            if (!target.empty()) run.targets.push_back(target);
            if (target.empty() || run.targets.size() > 1) continue;
            run.target = target;
            run.target_fired = outcomes[index].fired;
            run.target_at_startup = guide_.seen().moments.at(target).at_startup;
        }
    }

    // The files of the first run with each verdict but `pass` are kept, as are a test's outputs
    // under the checklist.
    void record(const Started& started, const TrialRun& trial, std::uint64_t found, bool failure) {
        const Report& result = trial.report;
        SearchRun run{
            .seed = started.schedule.seed,
            .verdict = result.verdict,
            .number = trial.number,
            .end_ns = watch_.ns(),
            .new_behaviours = found,
            .origin = started.proposal.origin};
        describe_items(started, outcomes_of(file_, started.schedule, result), run);
        run.outage = result.outage;
        run.gap = result.gap;
        run.phases = result.phases;
        for (const SymptomGroup& group : report_.symptoms)
            if (group.runs.back() == run.number) run.symptoms.push_back(group.accept);
        for (const std::string& warning : result.warnings) {
            if (report_.warnings.size() < 4) warn(warning);
        }
        const bool added_disk =
            !file_.plan().cluster.disk &&
            std::ranges::count(started.proposal.items, DiskAction::power, &Item::disk) > 0;
        if (added_disk && !failure && result.verdict >= Verdict::invalid) {
            warn("a run with a power cut has the nodes' data on a modelled disk; if that does not "
                 "suit the servers, set cluster.disk.size or search with --weights power=0");
        }
        for (const auto& [goal, count] : result.program.value_or(ProgramCoverage{}).goals)
            seen_.goals[goal] += count;
        for (const auto& [node, count] : result.restarts)
            report_.restarts[node] += count;
        if (!result.reasons.empty()) run.reason = result.reasons.front();
        const bool first = std::ranges::count(report_.runs, run.verdict, &SearchRun::verdict) == 0;
        if (failure || (first && run.verdict != Verdict::pass)) {
            run.kept = trial.directory;
        } else if (!started.entry || report_.test.empty()) {
            Trials::discard(trial.directory);
        }
        std::string drawn;
        for (const auto& [name, value] : run.variation)
            drawn += format_text("; {} = {}", name, value);
        options_.run.progress(format_text(
            "run {}{}, seed {}: {}{}{}{}{}{}", run.number, total(), format_seed(run.seed),
            to_string(run.verdict), run.faults.empty() ? "" : "; ",
            strings::joined(run.faults, "; "), drawn,
            run.origin.empty() ? "" : "; from " + run.origin,
            found == 0 ? "" : "; " + strings::counted(found, "new event")));
        if (run.verdict != Verdict::pass && run.verdict <= Verdict::invalid)
            options_.run.progress("  " + run.reason);
        for (const Symptom& one : trial.accepted)
            options_.run.progress("  accepted: " + one.entry);
        report_.runs.push_back(std::move(run));
    }

    Result<void> reduce(const ScenarioFile& file, const Found& found) {
        const auto& [schedule, trial, time_ns, number, symptoms] = found;
        const Symptom& symptom = symptoms.front();
        SearchFailure failure{
            .verdict = trial.report.verdict,
            .seed = schedule.seed,
            .violation = symptom.title,
            .found_ns = time_ns,
            .original_faults = schedule.items.size(),
            .original = Trials::scenario_of(trial.directory),
            .scenario = path_of(found, !report_.failure),
            .file_system = file.plan().cluster.disk ? file.plan().cluster.disk->file_system : "",
            .run = number,
            .strategy = std::ranges::find(report_.runs, number, &SearchRun::number)->strategy,
            .accept = symptom.entry,
            .test_output = trial.report.command_output};
        const bool exact =
            options_.keep_going &&
            std::ranges::count(report_.symptoms, symptom.title, &SymptomGroup::violation) > 1;
        PROMTACT_TRY(
            reduce_failure(options_, file, trials_, schedule, trial, {symptoms, exact}, failure));
        const bool implied = file.plan().faults.size() > file.schedule().items.size();
        if (trial.report.command_exit && !implied && failure.faults.empty() &&
            failure.actions.empty())
            failure.reasons.emplace(failure.reasons.begin(), fails_without_faults);
        const Tracing& tracing = trial.report.tracing;
        const bool doubtful =
            tracing.only_observed ? failure.reruns.reproduced == 0 : tracing.changed_call;
        if (doubtful && !has_wrong_history(trial.report)) {
            report_.warnings.emplace_back(
                "the failure was found under tracing, and was not confirmed without it");
        }
        if (report_.failure) {
            report_.other_failures.push_back(std::move(failure));
        } else {
            report_.failure = std::move(failure);
        }
        return {};
    }

    void conclude() {
        seen_.interrupted = options_.run.interrupted();
        seen_.gave_up = gave_up();
        // Beside the faults of a cluster, the requests get only a share of the runs.
        if (const std::string unreached = points_.unreached(); !unreached.empty()) {
            only_points() || !points_.any_hit() ? seen_.missed.push_back({"requests", unreached})
                                                : report_.limits.push_back(unreached);
        }
        if (options_.faults > 0 && !guide_.has_forced_failovers()) {
            const char* reason =
                "not every node that may lead was kept away for longer than maxOutage, "
                "so failover is untested; allow more --runs or a longer --longest-run";
            can_force_failover_ ? seen_.missed.push_back({"failover", reason, true})
                                : void(seen_.left_out.emplace_back("failover"));
        }
        if (!size_limit_.empty()) report_.limits.push_back(size_limit_);
        if (options_.faults > 0 && !only_points())
            seen_.missed.append_range(guide_.variations().untested());
        static_cast<Decision&>(report_) = decide(file_.plan().cluster, report_, seen_);
    }

    // Only the first reason of each item is kept, since file names and times differ between runs.
    void note_lasting(const Untested& one) {
        if (!one.lasting || std::ranges::contains(seen_.missed, one.item, &Untested::item)) return;
        seen_.missed.push_back(one);
        if (!std::ranges::contains(file_.plan().cluster.leave_out, one.item))
            options_.run.progress("the search cannot pass: " + one.text());
    }

    // Without {data} no power is cut, which is right only if the nodes keep no data in files.
    void note_untested(const Report& result) {
        for (const Untested& one : result.untested)
            note_lasting(one);
        for (const std::string& item : result.left_out)
            if (!std::ranges::contains(seen_.left_out, item)) seen_.left_out.push_back(item);
        if (!lacks_power_ || file_.has_own_data()) return;
        if (result.outside_unknown) note_lasting(*result.outside_unknown);
        if (const std::string data = describe_outside_data(result); !data.empty())
            note_lasting({.item = "power", .reason = data + without_power, .lasting = true});
    }

    const SearchOptions& options_;
    const ScenarioFile& file_;
    std::vector<Kind> kinds_;
    TrafficPoints& points_;
    const bool listed_ = points_.listed() || std::ranges::any_of(kinds_, &Kind::listed);
    const bool can_force_failover_ = std::ranges::any_of(kinds_, &Kind::keeps_node_away);
    std::vector<ChecklistEntry> checklist_ = checklist_for(file_, kinds_, options_);
    Guide guide_;
    Trials trials_;
    std::uint64_t started_ = 0;
    std::uint64_t random_started_ = 0;
    std::uint64_t extra_runs_ = 0;               // repeats, and points beside other kinds
    std::map<std::uint64_t, Started> running_{}; // by number
    std::optional<ScenarioFile> on_ext4_{};      // set for a search on `posix`
    std::deque<Started> unconfirmed_{};          // runs on it that have yet to start
    std::vector<Found> found_{};                 // the first run with each symptom
    std::vector<Found> in_model_{};              // the same on `posix`
    std::map<std::string, std::uint64_t> model_failures_{}; // by violation
    std::set<std::string> used_entries_{};                  // their places
    SearchObserved seen_{.left_out = kinds_left_out(options_.kinds)};
    // The search would draw power cuts, if the host and the scenario allowed them.
    const bool lacks_power_ = !kinds_.empty() && !listed_ && !file_.loses_power() &&
                              file_.plan().cluster.speaks != Dialect::maelstrom &&
                              !std::ranges::contains(seen_.left_out, "power");
    SearchReport report_{};
    Stopwatch watch_{};
    std::uint32_t jobs_least_ = trials_.jobs();
    Stopwatch sample_{}; // runs since `before_` was taken
    HostUse before_ = HostUse::now();
    std::uint64_t least_kib_ = before_.available_kib;
    std::size_t broken_in_a_row_ = 0;
    std::string size_limit_{}; // the last reason for smaller values
};

} // namespace

Result<SearchReport> run_search(
    const SearchOptions& options, const ScenarioFile& file, std::vector<Kind> kinds,
    TrafficPoints& points, std::vector<AcceptEntry> entries, SearchReport begun,
    const Result<void>& power) {
    return Searcher(options, file, std::move(kinds), points, std::move(entries), std::move(begun))
        .run(power);
}

} // namespace promtact::chaos
