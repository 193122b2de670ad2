// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <fmt/format.h>

#include <promtact/base/durations.hpp>
#include <promtact/base/numbers.hpp>

#include "command_common_internal.hpp"
#include "exhaustive_internal.hpp"
#include "sweep_flags_internal.hpp"

namespace promtact::sim {
namespace {

Result<Shard> parse_shard(const std::string& text) {
    const std::size_t slash = text.find('/');
    const auto index = parse_u64(text.substr(0, slash));
    const auto of = parse_u64(slash == std::string::npos ? "" : text.substr(slash + 1));
    if (!index || !of || *of == 0 || *index >= *of) {
        return Error{
            Errc::invalid_argument, 0,
            "--shard \"" + text + "\" is not i/n with i from 0 to n - 1"};
    }
    return Shard{.index = *index, .of = *of};
}

} // namespace

void define(harness::FlagSet& set, const Tool& tool, SweepFlags& flags) {
    set.text("c,config", flags.config, "the scenario file; see docs/SCENARIO.md");
    add_protocol_flag(set, tool, flags.protocol);
    set.text("from", flags.from, "first seed");
    set.number("seeds", flags.seeds, 1, std::uint64_t{1} << 60, "how many");
    set.text("time", flags.time, "instead of a number of seeds: for so long, like 60s");
    set.number("jobs", flags.jobs, 1, 1024, "processes; default: one for each core");
    set.text(
        "shard", flags.shard, "i/n: the i-th of n parts, counted from 0, for several machines");
    std::vector<std::string> names;
    names.reserve(all_strategies.size() + 1);
    for (const StrategyKind kind : all_strategies)
        names.emplace_back(to_string(kind));
    names.emplace_back(exhaustive_name);
    set.choice("strategy", flags.strategy, names, "how a seed becomes a run");
    set.number(
        "faults", flags.faults, 0, 1000, "faults drawn for each seed, besides the scenario's");
    set.text("weights", flags.weights, "of the kinds drawn, like crash=5,pause=1");
    set.number(
        "delay-max", flags.delay_max, 0, 1'000'000,
        "of all messages, in steps, that swarm and guided may draw for a seed");
    set.text(
        "bounds", flags.bounds,
        "of the strategy exhaustive: a file, or key=value,... of " + bound_names());
    set.number(
        "twin-every", flags.twin_every, 0, std::uint64_t{1} << 60,
        "every so many seeds are run twice and compared; 0: none");
    set.text("out", flags.out, "write what was found to this file, now and then and at the end");
    set.flag("resume", flags.resume, "go on where --out ended");
    set.text("corpus", flags.corpus, "a directory for the first failure, made small");
    set.number("shrink-runs", flags.shrink_runs, 0, 10'000'000, "to make it small; 0: leave it");
    set.text("shrink-time", flags.shrink_time, "of the processor to make it small, at most");
    set.number(
        "seed-seconds", flags.seed_seconds, 0, 86'400,
        "a run that takes longer is stuck; 0: no limit");
    set.flag("keep-going", flags.keep_going, "do not end at the first failure");
    set.flag("json", flags.json, "print JSON");
    set.positionals("file", flags.merged, 0, 1024, "parts of a sweep, to be put together");
    set.footer(footer(
        tool,
        {"sweep -c scenario.json --seeds 100000 --corpus found",
         "sweep -c scenario.json --strategy swarm --faults 4 --time 60s",
         "sweep -c scenario.json --shard 3/8 --out part3.json", "sweep part*.json",
         "sweep -c scenario.json --strategy exhaustive --bounds nodes=3,crashes=1"},
        std::string(verdict_exits) + "  77  unsupported: the protocol cannot be searched\n"
                                     "  130  interrupted; what was found is printed and kept\n"));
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
    PROMTACT_TRY_ASSIGN(options.shard, parse_shard(flags.shard));
    if (!flags.time.empty()) {
        PROMTACT_TRY_ASSIGN(options.time, parse_duration(flags.time));
        if (options.time.count() == 0)
            return Error{Errc::invalid_argument, 0, "--time 0: nothing would be run"};
        options.seeds = 0;
    } else if (~options.first < options.seeds - 1) {
        return Error{
            Errc::invalid_argument, 0,
            "--from " + flags.from + ": " + std::to_string(flags.seeds) +
                " seeds from there go beyond 64 bits"};
    }
    return options;
}

std::string together(const harness::FlagSet& set, const SweepFlags& flags) {
    if (!flags.bounds.empty()) return fmt::format("--bounds needs --strategy {}", exhaustive_name);
    if (flags.resume && flags.out.empty()) return "--resume needs --out";
    if (!flags.time.empty() && set.given("seeds")) return "--seeds and --time exclude each other";
    if (!flags.weights.empty() && flags.faults == 0)
        return "--weights needs --faults: how many are drawn by them for each seed";
    if (set.given("delay-max") && flags.strategy != "swarm" && flags.strategy != "guided")
        return "--delay-max needs --strategy swarm or guided: no other draws delays for a seed";
    return {};
}

} // namespace promtact::sim
