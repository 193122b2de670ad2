// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors

#include <promtact/base/durations.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/text/format.hpp>

#include "command_common_internal.hpp"
#include "exhaustive_internal.hpp"
#include "sweep_flags_internal.hpp"

namespace promtact::sim {

void define(harness::FlagSet& set, const Tool& tool, SweepFlags& flags) {
    set.text("c,config=FILE", flags.config, "the scenario file; see docs/reference/scenario.md");
    add_protocol_flag(set, tool, flags.protocol);
    set.text("seed,from=SEED", flags.from, "first seed");
    set.number(
        "runs,seeds", flags.seeds, 1, std::uint64_t{1} << 60, "number of seeds, over all shards");
    set.text("duration=DURATION", flags.time, "run for this long instead of --runs, such as 60s");
    set.number("jobs", flags.jobs, 0, 1024, "worker processes; 0: one for each core");
    set.text(
        "shard=I/N", flags.shard,
        "run part I/N (from 0); auto or auto/N reads it from MPI, Slurm or Kubernetes");
    std::vector<std::string> names;
    names.reserve(all_strategies.size() + 1);
    for (const StrategyKind kind : all_strategies)
        names.emplace_back(to_string(kind));
    names.emplace_back(exhaustive_name);
    set.choice("strategy", flags.strategy, names, "search strategy; see docs/simulate/failures.md");
    set.number(
        "faults", flags.faults, 0, 1000,
        "most faults that mixed adds to a run; other strategies add exactly this many, if given");
    set.text(
        "weights=LIST", flags.weights,
        "kinds of random faults: clock=0 removes one, and crash=5,pause=1 draws only those");
    set.number(
        "max-delay", flags.delay_max, 0, 1'000'000,
        "largest maxDelay that swarm may choose, in steps");
    set.text(
        "bounds=LIST", flags.bounds,
        "bounds of an exhaustive search: a file, or key=value,... with the keys " + bound_names());
    set.number(
        "twin-every", flags.twin_every, 0, std::uint64_t{1} << 60,
        "run one seed in this many twice to check determinism; 0, the default with -- COMMAND: "
        "never");
    set.text(
        "out=FILE", flags.out,
        "file for checkpoints and the result; {shard} becomes the shard index");
    set.flag("resume", flags.resume, "continue from the checkpoint in --out");
    set.text("corpus=DIR", flags.corpus, "directory in which to save the first failure, shrunk");
    set.number(
        "shrink-runs", flags.shrink_runs, 0, 10'000'000,
        "run limit for shrinking a failure; 0: do not shrink");
    set.text(
        "shrink-time=DURATION", flags.shrink_time, "CPU time for shrinking a failure; 0: none");
    set.duration(
        "timeout", flags.seed_seconds, std::chrono::seconds{1}, 0, 86'400,
        "time limit per seed, after which the run is stuck; 0: none");
    set.flag("keep-going", flags.keep_going, "continue after a failure");
    set.flag("verbose", flags.verbose, "also list the goals that the verdict does not depend on");
    set.flag("json", flags.json, "print JSON");
    set.text("junit=FILE", flags.reports.junit, "write the verdict to this file as JUnit XML");
    set.text("html=FILE", flags.reports.html, "write a self-contained report to this file");
    set.common({"c", "runs", "duration", "corpus", "strategy", "faults", "seed", "jobs"});
    set.positionals("file", flags.merged, 0, 65'536, "results of shards to merge");
    set.footer(footer(
        tool,
        {"sweep -c scenario.json --runs 100000 --corpus found",
         "sweep -c scenario.json --strategy swarm --faults 4 --duration 60s",
         "sweep -c scenario.json -- python3 node.py",
         "sweep -c scenario.json --shard auto --out part{shard}.json", "sweep part*.json",
         "sweep -c scenario.json --strategy exhaustive --bounds nodes=3,crashes=1"},
        std::string(verdict_exits) +
            "  77  unsupported: the protocol cannot be searched\n"
            "  130  interrupted (128 + signal); the results so far are printed and saved\n"));
}

Result<SweepOptions> options_of(const SweepFlags& flags) {
    SweepOptions options{
        .seeds = flags.seeds,
        .jobs = static_cast<std::uint32_t>(flags.jobs),
        .twin_every = flags.twin_every,
        .seed_seconds = static_cast<std::uint32_t>(flags.seed_seconds),
        .keep_going = flags.keep_going};
    options.strategy.kind = *strategy_from(flags.strategy);
    options.strategy.faults = static_cast<std::uint32_t>(flags.faults);
    options.strategy.delay_max = static_cast<std::uint32_t>(flags.delay_max);
    if (!flags.weights.empty()) {
        PROMTACT_TRY_ASSIGN(options.strategy.weights, FaultWeights::parse(flags.weights));
    }
    PROMTACT_TRY_ASSIGN(options.first, parse_seed(flags.from));
    if (!flags.time.empty()) {
        PROMTACT_TRY_ASSIGN(options.time, parse_duration(flags.time));
        if (options.time.count() == 0)
            return Error{Errc::invalid_argument, 0, "--duration 0: nothing would be run"};
        options.seeds = 0;
    } else if (~options.first < options.seeds - 1) {
        return usage_error(format_text(
            "--from {}: {} seeds from there go beyond 64 bits", flags.from, flags.seeds));
    }
    return options;
}

std::string together(const harness::FlagSet& set, const SweepFlags& flags) {
    if (!flags.bounds.empty()) return format_text("--bounds needs --strategy {}", exhaustive_name);
    if (flags.resume && flags.out.empty()) return "--resume needs --out";
    if (!flags.time.empty() && set.given("seeds"))
        return "--runs (or --seeds) and --duration exclude each other";
    if (!flags.weights.empty() && flags.faults == 0)
        return "--weights needs --faults, the number of random faults per run";
    if (set.given("max-delay") && strategy_from(flags.strategy) != StrategyKind::swarm)
        return "--max-delay needs --strategy swarm";
    return {};
}

} // namespace promtact::sim
