// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "search.hpp"

#include <promtact/base/durations.hpp>
#include <promtact/sim/shard.hpp>

namespace promtact::harness {

ChaosSearchFlags::ChaosSearchFlags(FlagSet& flags) : flags_(flags) {
    flags.flag("search", search_, "try the basic faults, then search: --faults 20 --duration 10m");
    flags.flag("no-checklist", no_checklist_, "search: skip the basic faults that open --search");
    flags.number("faults", faults_, 0, 32, "search: random faults to add to each run, at most");
    flags.number("runs", runs_, 1, 1'000'000, "search: number of random runs, over all shards");
    flags.text(
        "duration=DURATION", time_,
        "search: start runs for this long instead of --runs, such as 10m");
    flags.number(
        "jobs", jobs_, 0, 64,
        "search: clusters at once; 0: 1 or 2 per core (1 without {data} or containers)");
    flags.flag("no-feedback", no_feedback_, "search: aim no fault at what earlier runs showed");
    flags.text(
        "weights=LIST", kinds_,
        "search: the kinds to draw, such as crash=5,pause or uniform; power=0: all but that");
    flags.text(
        "shard=I/N", shard_, "search: run part I/N; auto or auto/N asks MPI, Slurm or Kubernetes");
    flags.text(
        "shrink-time=DURATION", shrink_time_, "search: time for shrinking a failure; 0: none");
    flags.text(
        "longest-run=DURATION", longest_run_,
        "search: lengthen runs up to this; default: 4 times the file's, 1m, or what maxOutage "
        "needs");
    flags.flag("keep-going", keep_going_, "search: go on after a failure, and save each symptom");
    flags.text(
        "accept=FILE", accept_, "search: known symptoms, one on each line, that do not fail it");
    flags.number("reruns", reruns_, 0, 1000, "search: how often to rerun the saved failure");
    flags.text(
        "save=FILE", save_, "search: file for the failing scenario; default: OUT/failure.json");
    flags.text(
        "save-schedule=FILE", save_schedule_,
        "search: file for its faults, without the rest of the scenario");
}

Result<std::optional<chaos::SearchOptions>> ChaosSearchFlags::options() const {
    const std::uint64_t faults = search_ && !flags_.given("faults") ? 20 : faults_;
    if (!kinds_.empty() && faults == 0)
        return chaos::misuse("--weights needs --faults, the number of random faults per run");
    if (!search_ && !flags_.given("faults") && !flags_.given("runs") && time_.empty()) {
        for (const std::string name :
             {"shard", "shrink-time", "reruns", "save", "jobs", "no-feedback", "accept",
              "keep-going", "longest-run", "no-checklist", "save-schedule"}) {
            if (flags_.given(name)) {
                return chaos::misuse(
                    "--" + name + " needs a search: --search, --faults, --runs or --duration");
            }
        }
        return std::optional<chaos::SearchOptions>{};
    }
    if (flags_.given("runs") && !time_.empty())
        return chaos::misuse("--runs and --duration exclude each other");
    const std::string usual_time = search_ && !flags_.given("runs") ? "10m" : "0";
    const auto time = parse_duration(time_.empty() ? usual_time : time_);
    if (!time) return chaos::misuse("--duration: " + time.error().context);
    if (!time_.empty() && time->count() == 0)
        return chaos::misuse("--duration is 0: nothing would be run");
    const auto shrink_time = parse_duration(shrink_time_);
    if (!shrink_time) return chaos::misuse("--shrink-time: " + shrink_time.error().context);
    auto longest_run = parse_duration(longest_run_.empty() ? "0" : longest_run_);
    if (!longest_run) return chaos::misuse("--longest-run: " + longest_run.error().context);
    if (!longest_run_.empty() && longest_run->count() == 0) ++*longest_run; // not the default
    PROMTACT_TRY_ASSIGN(const sim::Shard shard, sim::parse_shard(shard_));
    chaos::SearchOptions options{
        .faults = static_cast<std::uint32_t>(faults),
        .kinds = kinds_,
        .runs = runs_,
        .time = *time,
        .shard = shard.index,
        .shards = shard.of,
        .shrink_time = *shrink_time,
        .reruns = reruns_,
        .feedback = !no_feedback_,
        .jobs = static_cast<std::uint32_t>(jobs_),
        .accept = accept_,
        .keep_going = keep_going_,
        .longest_run = *longest_run,
        .checklist = search_ && !no_checklist_};
    // A loop of like requests shows little that is new after these, so only a limit asks for more.
    if (!flags_.given("runs") && time_.empty()) options.points_max = 200;
    options.save = path_for(save_, options);
    options.save_schedule = path_for(save_schedule_, options);
    return std::optional(std::move(options));
}

std::string
ChaosSearchFlags::path_for(const std::string& path, const chaos::SearchOptions& options) const {
    return sim::shard_path(path, {options.shard, options.shards}, finds_its_shard());
}

} // namespace promtact::harness
