// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// sweep: many seeds of a scenario, the first failure made small and kept.
#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <system_error>
#include <utility>

#include <unistd.h>

#include <promtact/base/clock.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/host/job_limits.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/os/progress.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/shell_word.hpp>
#include <promtact/cli/outputs.hpp>
#include <promtact/scenario/read_scenario.hpp>
#include <promtact/sim/crash.hpp>
#include <promtact/sim/sweep.hpp>
#include <promtact/sim/viewer.hpp>

#include "build_identity_internal.hpp"
#include "case_cache_internal.hpp"
#include "command_common_internal.hpp"
#include "exhaustive_internal.hpp"
#include "program_arguments_internal.hpp"
#include "shard_internal.hpp"
#include "shrink/case_edits_internal.hpp"
#include "shrink/cpu_time_internal.hpp"
#include "shrink/needed_faults_internal.hpp"
#include "shrink/smallest_failure_internal.hpp"
#include "sweep/failure_groups_internal.hpp"
#include "sweep/instrumentation_internal.hpp"
#include "sweep_ending_internal.hpp"
#include "sweep_flags_internal.hpp"
#include "sweep_text_internal.hpp"

namespace promtact::sim {
namespace {

/// The search that takes the place of seeds. Flags of one have no meaning for the other.
Result<int> sweep_exhaustively(
    const Tool& tool, const harness::FlagSet& set, const SweepFlags& flags, SweepEnding& ending) {
    if (const auto other = set.given_besides(
            {"config", "protocol", "strategy", "bounds", "duration", "out", "corpus", "json",
             "junit", "html"})) {
        return refuse(
            tool, format_text("{} has no meaning with --strategy {}", *other, exhaustive_name));
    }
    return run_exhaustive(tool, flags, ending.conclusion);
}

/// Whether it ran the same protocol on the same plans, in whatever shard.
bool has_same_runs(
    const SweepReport& kept, const SweepFlags& flags, const SweepOptions& options,
    const Scenario& scenario) {
    return scenario::write_scenario(kept.scenario) == scenario::write_scenario(scenario) &&
           kept.protocol == flags.protocol && kept.first == options.first &&
           kept.draws == text_of(options.strategy);
}

/// Sets the shard, and the file that it writes.
Result<void> take_shard(SweepFlags& flags, SweepOptions& options, const Scenario& scenario) {
    const auto is_own = [&](const SweepReport& kept) {
        return has_same_runs(kept, flags, options, scenario);
    };
    PROMTACT_TRY_ASSIGN(const Placement placement, place_shard(flags.shard, flags.out, is_own));
    options.shard = placement.shard;
    options.array = placement.array;
    flags.out = shard_path(flags.out, options.shard, flags.shard.starts_with("auto"));
    return {};
}

/// What was found so far, to go on from. Errors: of the file; invalid_argument when it is of
/// another sweep
Result<SweepReport>
resumed(const SweepFlags& flags, const SweepOptions& options, const Scenario& scenario) {
    PROMTACT_TRY_ASSIGN(SweepReport kept, load_sweep(flags.out));
    const bool same = has_same_runs(kept, flags, options, scenario) &&
                      kept.shard == options.shard && kept.merged.empty();
    if (!same) return Error{Errc::invalid_argument, 0, flags.out + " belongs to another sweep"};
    return kept;
}

/// Whether nothing is lost when this sweep writes what it finds. Errors: naming the file
Result<void> may_begin(const SweepFlags& flags) {
    const std::vector<std::filesystem::path> read{flags.config};
    PROMTACT_TRY(may_write({{flags.out, sweep_mark}}, read));
    if (flags.resume || !std::filesystem::is_regular_file(flags.out)) return {};
    const Result<SweepReport> kept = load_sweep(flags.out);
    const bool unfinished = kept && kept->failures.empty() && kept->merged.empty() &&
                            kept->done > 0 && kept->done < kept->shard.share_of(kept->seeds);
    if (!unfinished) return {};
    return Error{
        Errc::exists, 0,
        format_text(
            "{} holds {} seeds of an interrupted sweep: --resume continues it; "
            "remove it to start again",
            flags.out, kept->done)};
}

/// The command that runs the seed again as this sweep did.
std::string again(const Tool& tool, const SweepFlags& flags, std::uint64_t seed) {
    std::string text = format_text(
        "{} sweep -c {} --from {}", called(tool), shell_word(flags.config), format_seed(seed));
    if (tool.protocols.size() > 1) text += " --protocol " + flags.protocol;
    const bool mixed = flags.strategy == to_string(StrategyKind::mixed);
    if (!mixed) text += " --strategy " + flags.strategy;
    if (flags.faults != (mixed ? mixed_faults_default : 0))
        text += format_text(" --faults {}", flags.faults);
    if (!flags.weights.empty()) text += " --weights " + flags.weights;
    if (flags.delay_max != StrategyOptions{}.delay_max)
        text += format_text(" --max-delay {}", flags.delay_max);
    if (flags.seed_seconds != SweepFlags{}.seed_seconds)
        text += format_text(" --timeout {}s", flags.seed_seconds);
    return text + " --seeds 1 --jobs 1" + tool.command_suffix;
}

/// The run as the sweep met it, as a file; empty when its seed does not lead there.
std::string as_met(
    const Protocol& protocol, const SweepReport& report, const SweepFailure& failure,
    const StrategyOptions& strategy) {
    if (!failure.case_text.empty()) return failure.case_text;
    // Planning it again could end this process, too.
    if (failure.ended_process &&
        plan_runs_protocol(strategy, report.scenario, protocol, failure.seed))
        return {};
    const Case run = plan(strategy, report.scenario, protocol, failure.seed);
    return write_recording(
        {.protocol = protocol.name, .run = numbered(run), .outcome = failure.outcome});
}

/// A failure to explain.
struct Chosen {
    const SweepFailure& failure;
    std::chrono::nanoseconds time{}; // its share of --shrink-time
};

/// The failure, shrunk if that is possible. reran: set if the returned case ran to its end.
Result<SmallCase> shrunk_failure(
    const SweepFlags& flags, const SweepOptions& options, const Protocol& protocol,
    const SweepReport& report, const Chosen& chosen, bool& reran) {
    const SweepFailure& failure = chosen.failure;
    // A saved case would pass `regress`, which does not look for leaks.
    if (failure.outcome.property == leak_property)
        return SmallCase{.words = "not shrunk: LeakSanitizer's report on stderr has the stack\n"};
    const std::string met = as_met(protocol, report, failure, options.strategy);
    const bool crashes = is_crash(failure.outcome);
    if (!can_be_shrunk(failure.outcome.verdict))
        return SmallCase{.file = met, .words = "not shrunk: no property was violated\n"};
    const std::string_view why = program::why_not_shrunk(failure.outcome);
    const std::string unshrunk = why.empty() ? "" : format_text("not shrunk: {}\n", why);
    // A hang runs once more, so that its case has the events that `replay` compares.
    const bool hangs = program::is_hang(failure.outcome);
    if (!why.empty() && !hangs) return SmallCase{.file = met, .words = unshrunk};
    if (failure.ended_process && !crashes)
        return SmallCase{.file = met, .words = "not shrunk: the run does not terminate\n"};
    const std::chrono::nanoseconds time = chosen.time;
    const auto work = [&](const Protocol& subject, const SmallCases::Pass& pass) {
        const MonotonicClock clock;
        SmallCases cases(subject, clock, pass);
        const auto small = smallest_failure(
            subject, report.scenario, options.strategy, failure,
            {.runs = time.count() == 0 || hangs ? 0 : flags.shrink_runs,
             .time = time - time / 10, // the rest is for the explanation
             .run_seconds = flags.seed_seconds,
             .interrupted = InterruptGuard::seen},
            cases);
        if (small) cases.pass(*small, time - processor_time());
    };
    PROMTACT_TRY_ASSIGN(
        std::optional<SmallCase> small, make_small(protocol, crashes, flags.seed_seconds, work));
    if (!small) {
        return SmallCase{
            .file = crashes || hangs ? met : "",
            .words =
                "it did not fail again: the protocol is not deterministic; try --twin-every 1\n"};
    }
    small->words += unshrunk;
    if (!hangs && !InterruptGuard::seen()) {
        small->words += needed_faults_text(
            protocol, report.scenario, options.strategy, failure,
            {.weights = flags.weights,
             .shrunk = small->file,
             .time = time / 10,
             .run_seconds = flags.seed_seconds});
    }
    reran = !small->file.empty();
    if (small->file.empty()) small->file = met;
    return *std::move(small);
}

/// Tells of a failure, then keeps it: a full disk must not take the words away.
Result<void> keep_failure(
    const Tool& tool, const SweepFlags& flags, const SweepOptions& options,
    const Protocol& protocol, const SweepReport& report, const Chosen& chosen,
    harness::Conclusion& conclusion) {
    bool reran = false;
    PROMTACT_TRY_ASSIGN(
        const SmallCase kept, shrunk_failure(flags, options, protocol, report, chosen, reran));
    conclusion.output += "\n" + kept.words;
    std::FILE* out = flags.json ? stderr : stdout;
    std::fputs(("\n" + kept.words).c_str(), out);
    const std::uint64_t seed = chosen.failure.seed;
    std::string next = "\nagain:    " + again(tool, flags, seed) + "\n";
    const auto replay = [&tool](const std::filesystem::path& path) {
        return format_text(
            "{} replay {}{}", called(tool), shell_word(path.string()), tool.command_suffix);
    };
    if (const auto fits = check_recording_size(kept.file); !fits) {
        next += "note:     " + fits.error().context + "\n";
    } else if (!flags.corpus.empty() && !kept.file.empty()) {
        // Of one name for one sweep, and of another for every other.
        const std::string sweep = scenario::write_scenario(report.scenario) + report.draws;
        const std::string name = to_hex(digest128(std::as_bytes(std::span(sweep)))).substr(0, 8);
        const std::filesystem::path path =
            std::filesystem::path(flags.corpus) /
            format_text("{}-{}-{}.json", protocol.name, format_seed(seed), name);
        PROMTACT_TRY(harness::replace_output({path, harness::marked_with(case_mark)}, kept.file));
        next = commands_text(replay(path)) + shrink_command_text(tool, kept, path.string());
    } else if (!kept.file.empty()) {
        const auto path = cache_case(kept.file);
        next +=
            "debug:    " + (path ? replay(*path) : "add --corpus DIR for a case to replay") + "\n";
        if (path) next += shrink_command_text(tool, kept, std::string(*path));
    }
    std::fputs(next.c_str(), out);
    conclusion.output += next;
    std::fflush(out);
    if (flags.reports.html.empty() || !reran || &chosen.failure != &leading_failure(report))
        return {};
    PROMTACT_TRY_ASSIGN(const Recording shrunk, read_recording(kept.file, "the shrunk case"));
    conclusion.page = render_page(
        is_crash(shrunk.outcome) ? isolated(protocol) : protocol, shrunk.run,
        again(tool, flags, seed));
    return {};
}

/// With --keep-going, that for the first failure of each property.
Result<void> keep_failures(
    const Tool& tool, const SweepFlags& flags, const SweepOptions& options,
    const Protocol& protocol, const SweepReport& report, harness::Conclusion& conclusion) {
    constexpr std::size_t groups_max = 10; // a property's name may have a number in it
    std::vector<FailureGroup> groups{FailureGroup{&leading_failure(report)}};
    if (flags.keep_going) groups = failure_groups(report.failures);
    groups.resize(std::min(groups.size(), groups_max));
    PROMTACT_TRY_ASSIGN(const std::chrono::nanoseconds time, parse_duration(flags.shrink_time));
    for (const FailureGroup& group : groups) {
        const Chosen chosen{*group.front(), time / std::ssize(groups)};
        if (groups.size() > 1) {
            const Outcome& outcome = chosen.failure.outcome;
            const std::string title = format_text(
                "\n== seed {}, {}{}{}\n", format_seed(chosen.failure.seed),
                to_string(outcome.verdict), outcome.property.empty() ? "" : ": ", outcome.property);
            conclusion.output += title;
            std::fputs(title.c_str(), flags.json ? stderr : stdout);
        }
        PROMTACT_TRY(keep_failure(tool, flags, options, protocol, report, chosen, conclusion));
    }
    return {};
}

Result<int> put_together(
    const Tool& tool, const harness::FlagSet& set, const SweepFlags& flags, SweepEnding& ending) {
    if (const auto other = set.given_besides({"out", "json", "junit", "html", "verbose"})) {
        return refuse(
            tool, format_text(
                      "{} has no meaning with {}: merging results runs nothing and "
                      "takes only --out, --json, --junit, --html and --verbose",
                      *other, flags.merged.front()));
    }
    const std::vector<std::filesystem::path> read(flags.merged.begin(), flags.merged.end());
    PROMTACT_TRY(may_write({{flags.out, sweep_mark}}, read));
    std::vector<SweepReport> parts;
    for (const std::string& path : flags.merged) {
        PROMTACT_TRY_ASSIGN(parts.emplace_back(), load_sweep(path));
    }
    PROMTACT_TRY_ASSIGN(const SweepReport sum, merge(parts));
    ending.conclusion.name = sum.scenario.name;
    ending.print(sum, flags);
    if (!flags.out.empty()) PROMTACT_TRY(harness::write_output(flags.out, write_sweep(sum)));
    return exit_of(leading_verdict(sum));
}

/// The bar with its rate and when it will be over; both are renewed now and then only.
class SweepProgress {
  public:
    SweepProgress(const Clock& clock, const SweepOptions& options, std::uint64_t before)
        : clock_(clock), begin_(clock.now()), before_(before),
          renew_(
              Progress::for_stderr().redraw ? std::chrono::seconds(1) : std::chrono::seconds(30)),
          bar_("sweep", options.seeds, clock, Progress::for_stderr()) {}

    void update(std::uint64_t done, std::uint64_t total) {
        const std::chrono::nanoseconds ran = clock_.now() - begin_;
        if (ran >= next_) {
            next_ = ran + renew_;
            const double seconds = std::chrono::duration<double>(ran).count();
            const double rate = static_cast<double>(done - before_) / std::max(seconds, 0.001);
            words_ = done > before_ ? rate_text(rate) + " seeds/s" : "starting";
            if (total > done && rate > 0)
                words_ += format_text(", {:.0f} s left", static_cast<double>(total - done) / rate);
        }
        // One update later, when the workers have been told.
        if (std::exchange(interrupted_, InterruptGuard::seen())) {
            words_ = "stopping; interrupt again to quit now";
        } else if (!words_.empty() && total > 0 && done == total) {
            words_ = "final checks";
        }
        if (!words_.empty()) bar_.update(done, words_);
    }

  private:
    const Clock& clock_;
    std::chrono::nanoseconds begin_;
    std::uint64_t before_;
    std::chrono::nanoseconds renew_;
    std::chrono::nanoseconds next_{std::chrono::seconds(1)};
    std::string words_{};
    bool interrupted_ = false;
    Progress bar_;
};

/// The sweep itself, with its progress.
Result<SweepReport> carry_out(
    const SweepFlags& flags, SweepOptions options, const Protocol& protocol,
    const Scenario& scenario) {
    SweepReport kept;
    bool goes_on = flags.resume && std::filesystem::is_regular_file(flags.out);
    if (goes_on) {
        PROMTACT_TRY_ASSIGN(kept, resumed(flags, options, scenario));
        // A build's identity can miss a change, so a pass is never just read from the file.
        goes_on = !kept.failures.empty() || options.seeds == 0 ||
                  kept.done < options.shard.share_of(std::max(options.seeds, kept.seeds));
        if (kept.build != options.build) {
            const std::string note =
                "note      " + flags.out + " was not written by this build; all seeds run again\n";
            std::fputs(note.c_str(), flags.json ? stderr : stdout);
            goes_on = false;
        }
        if (!goes_on) kept = {};
    }
    MonotonicClock clock;
    SweepProgress progress(clock, options, kept.done);
    options.progress = [&progress](std::uint64_t done, std::uint64_t total) {
        progress.update(done, total);
    };
    options.interrupted = InterruptGuard::seen;
    if (!flags.out.empty() && !harness::is_stream(flags.out)) {
        options.checkpoint = [&flags](const SweepReport& report) {
            static_cast<void>(harness::write_output(flags.out, write_sweep(report)));
        };
    }
    return sweep(protocol, scenario, options, goes_on ? &kept : nullptr);
}

/// What an interrupted sweep says at its end.
std::string go_on(const SweepFlags& flags, const SweepReport& report) {
    const std::string next =
        flags.out.empty() ? "--from " + format_seed(report.first + report.done * report.shard.of)
                          : "--resume";
    return "interrupted: repeat the command with " + next + " to continue\n";
}

Result<int> sweep_seeds(
    const Tool& tool, const harness::FlagSet& set, SweepFlags& flags,
    std::span<const std::string> command, SweepEnding& ending) {
    if (flags.strategy != to_string(StrategyKind::mixed) && !set.given("faults")) flags.faults = 0;
    if (const std::string wrong = together(set, flags); !wrong.empty()) return refuse(tool, wrong);
    const bool launched = flags.shard.starts_with("auto");
    const bool programs = flags.protocol.starts_with(program::name_prefix);
    JobCost worker;
    if (programs) worker.memory_mib = 512; // it keeps a process for each node, and spare ones
    if (launched) worker.jobs_max = shard_cores();
    if (flags.jobs == 0) flags.jobs = jobs_within_limits(worker);
    // The audits of a node program check its determinism.
    if (programs && !set.given("twin-every")) flags.twin_every = 0;
    PROMTACT_TRY_ASSIGN(SweepOptions options, options_of(flags));
    PROMTACT_TRY(parse_duration(flags.shrink_time));
    PROMTACT_TRY_ASSIGN(
        const Scenario scenario,
        scenario_for(tool, flags.protocol, flags.config, "", 60, LookedFor::by_runs, Roles::keep));
    PROMTACT_TRY(take_shard(flags, options, scenario));
    PROMTACT_TRY(ending.claim(flags, options.shard));
    ending.conclusion.name = scenario.name;
    if (const Shard& shard = options.shard; shard.of > 1)
        ending.conclusion.name += format_text(" (shard {}/{})", shard.index, shard.of);
    const Protocol& protocol = *find_protocol(tool, flags.protocol);
    if (flags.faults > 0 && !can_draw(options.strategy.weights, scenario, protocol.abilities)) {
        return refuse(
            tool,
            format_text(
                "--weights {}: no fault can be drawn: every kind that {} supports has weight 0",
                flags.weights, protocol.name));
    }
    PROMTACT_TRY(may_begin(flags));
    PROMTACT_TRY(make_corpus(flags.corpus));
    if (!flags.out.empty() || flags.json) {
        options.build =
            build_identity(command, program::module_files({command.begin(), command.end()}));
    }
    const InterruptGuard guard;
    PROMTACT_TRY_ASSIGN(const SweepReport report, carry_out(flags, options, protocol, scenario));
    Result<void> saved;
    if (!flags.out.empty()) saved = harness::write_output(flags.out, write_sweep(report));
    ending.print(report, flags);
    if (const std::string note = cluster_note(flags.config, protocol.name); !note.empty())
        std::fputs(("note      " + note + "\n").c_str(), flags.json ? stderr : stdout);
    if (InterruptGuard::seen() && !flags.json) std::fputs(go_on(flags, report).c_str(), stdout);
    std::fflush(stdout);
    if (!report.failures.empty())
        PROMTACT_TRY(keep_failures(tool, flags, options, protocol, report, ending.conclusion));
    PROMTACT_TRY(saved);
    if (InterruptGuard::seen()) return exit_interrupted();
    if (launched && !flags.out.empty()) {
        const std::string note = "saved     " + flags.out + "; merge all shards for the verdict\n";
        if (!flags.json) std::fputs(note.c_str(), stdout);
        // Another shard may reach what this one missed, and mpirun ends all ranks when one fails.
        if (report.shard.of > 1 && report.verdict() == engine::Verdict::vacuous) return 0;
    }
    return exit_of(leading_verdict(report));
}

int sweep_command(const Tool& tool, std::span<const std::string> arguments, SweepEnding& ending) {
    SweepFlags flags;
    harness::FlagSet set(
        tool.program + " sweep", "Runs many seeds of a scenario and shrinks the first failure.");
    define(set, tool, flags);
    ProgramArguments nodes(arguments);
    nodes.define(set);
    if (const auto exit = set.parse(nodes.own())) return *exit;
    // The reports of a shard have its index in their names. That of "auto" is not known yet.
    const Result<Shard> shard = set.given("shard") ? parse_shard(flags.shard) : Shard{};
    if (shard && !flags.shard.starts_with("auto")) {
        if (const auto claimed = ending.claim(flags, *shard); !claimed)
            return refuse(tool, claimed.error());
    }
    if (!flags.merged.empty() && nodes.given()) {
        return set.suggest_correction(
            refuse(tool, "merging results runs nothing, so it takes no -- COMMAND"));
    }
    if (!flags.merged.empty())
        return set.suggest_correction(exit_or_refuse(tool, put_together(tool, set, flags, ending)));
    if (flags.config.empty()) return refuse(tool, "which scenario? give -c FILE");
    const Result<Tool> chosen = nodes.tool(tool, &flags.protocol);
    if (!chosen) return refuse(tool, chosen.error());
    return exit_or_refuse(
        tool, flags.strategy == exhaustive_name
                  ? sweep_exhaustively(*chosen, set, flags, ending)
                  : sweep_seeds(*chosen, set, flags, nodes.command(), ending));
}

} // namespace

int run_sweep(const Tool& tool, std::span<const std::string> arguments) {
    // Seeds run in workers, but this process constructs a cluster to check the scenario.
    SweepEnding ending;
    return reporting_crashes(
        tool, [&](const Tool& one) { return sweep_command(one, arguments, ending); },
        [&](int code) { return ending.finish(tool, code); });
}

} // namespace promtact::sim
