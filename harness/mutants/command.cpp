// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <set>

#include <promtact/base/durations.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/host/job_limits.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/cli/fail.hpp>
#include <promtact/cli/flags.hpp>
#include <promtact/cli/long_run.hpp>
#include <promtact/cli/outputs.hpp>
#include <promtact/gates/host_facts.hpp>
#include <promtact/scenario/read_scenario.hpp>
#include <promtact/sim/check_scenario.hpp>

#include "board.hpp"
#include "mutants.hpp"
#include "protocols.hpp"

namespace promtact::raft_mutants {
namespace {

constexpr std::string_view scenarios_default = "examples/scenarios";
constexpr std::string_view prefix = "raft-"; // of the files that count

struct Flags {
    std::vector<std::string> only{};
    std::string scenarios{scenarios_default};
    std::string strategies = "swarm";
    std::string limit = "10m";
    std::string from = "1";
    std::uint64_t faults = 3;
    std::uint64_t jobs = jobs_within_limits({});
    std::uint64_t shrink_runs = 20'000;
    std::uint64_t witnesses = 12;
    std::string out{};
    std::string again{};
    std::uint64_t count = 10;
};

void define(harness::FlagSet& set, Flags& flags) {
    set.positionals("id", flags.only, 0, 1000, "mutants to run; default: all");
    set.text("scenarios=DIR", flags.scenarios, "folder with the raft-*.json scenarios");
    set.text("strategies=LIST", flags.strategies, "random, swarm, pct; several with commas");
    set.text("timeout=DURATION", flags.limit, "CPU time limit per mutant and strategy");
    set.text("from=SEED", flags.from, "first seed");
    set.number("faults", flags.faults, 0, 1000, "faults drawn for each seed");
    set.number("jobs", flags.jobs, 1, 1024, "processes");
    set.number("shrink-runs", flags.shrink_runs, 0, 1'000'000, "run limit for shrinking");
    set.number("witnesses", flags.witnesses, 0, 1000, "failing runs to check against all oracles");
    set.text(
        "out=PATH", flags.out,
        "scoreboard file, or a folder of hosts; mutants already scored are skipped unless named");
    set.text(
        "again=FILE", flags.again,
        "rerun mutants that this scoreboard shows as quickly killed, on the same scenarios");
    set.number("count", flags.count, 1, 1000, "with --again: how many, chosen by --from");
    set.footer(
        "examples:\n"
        "  raft_mutants score\n"
        "  raft_mutants score R1 Q3 --strategies random,swarm,pct\n"
        "  raft_mutants score --out results/hosts\n\n"
        "exit codes:\n"
        "  0  enough mutants were killed, and unmodified Raft passed\n"
        "  1  too many survived, or unmodified Raft failed\n"
        "  2  usage or a bad file\n"
        "  77  unsupported: raft_mutants is not built\n"
        "  130  interrupted (128 + signal); results so far are printed and saved\n");
}

/// What is wrong with the flags taken together: one of them would be ignored. Empty: nothing.
std::string together(const harness::FlagSet& set, const Flags& flags) {
    if (flags.again.empty()) return set.given("count") ? "--count needs --again" : "";
    if (!flags.only.empty())
        return flags.only.front() + " has no meaning with --again, which chooses by --from";
    const auto other = set.given_besides(
        {"again", "count", "from", "scenarios", "timeout", "faults", "jobs", "shrink-runs"});
    return other ? *other + " has no meaning with --again" : "";
}

/// What an interrupted command says at its end.
int interrupted(const Flags& flags, const std::filesystem::path& out, std::size_t rows) {
    if (rows == 0) {
        std::puts("interrupted before the first row was complete");
        return exit_interrupted();
    }
    std::string kept = "not saved; use --out FILE";
    if (!flags.again.empty()) kept = "not kept with --again";
    if (!out.empty()) kept = "kept in " + out.string();
    if (!out.empty() && flags.only.empty()) kept += ", from which the same command resumes";
    std::puts(format_text("interrupted: the rows so far are complete, and {}", kept).c_str());
    return exit_interrupted();
}

Result<std::vector<Scenario>> load_all(const std::string& folder) {
    std::set<std::filesystem::path> paths;
    std::error_code failed;
    for (const auto& entry : std::filesystem::directory_iterator(folder, failed)) {
        const std::string name = entry.path().filename().string();
        if (name.starts_with(prefix) && name.ends_with(".json")) paths.insert(entry.path());
    }
    if (failed) {
        return Error{
            Errc::not_found, failed.value(),
            "read " + folder + ": --scenarios names the folder of the scenarios"};
    }
    if (paths.empty()) {
        return Error{Errc::not_found, 0, folder + " has no file " + std::string(prefix) + "*.json"};
    }
    std::vector<Scenario> scenarios;
    for (const auto& path : paths) {
        PROMTACT_TRY_ASSIGN(Scenario scenario, scenario::load_scenario(path));
        const std::string wrong = sim::scenario_problems(protocol(0), scenario, path);
        if (!wrong.empty()) return Error{Errc::invalid_argument, 0, wrong};
        scenarios.push_back(std::move(scenario));
    }
    return scenarios;
}

Result<std::vector<sim::StrategyKind>> parse_strategies(const std::string& text) {
    std::vector<sim::StrategyKind> kinds;
    for (std::size_t at = 0; at <= text.size();) {
        const std::size_t comma = std::min(text.find(',', at), text.size());
        const std::string word = text.substr(at, comma - at);
        const auto kind = sim::strategy_from(word);
        if (!kind)
            return Error{Errc::invalid_argument, 0, "--strategies: \"" + word + "\" is none"};
        kinds.push_back(*kind);
        at = comma + 1;
    }
    return kinds;
}

/// Numbers of mistakes, from 1, and 0 for the control where all are meant. Errors: invalid_argument
/// naming what is not in the catalogue
Result<std::vector<unsigned>> chosen_ones(const Flags& flags) {
    std::vector<unsigned> numbers;
    if (flags.only.empty()) numbers.push_back(0);
    for (unsigned number = 1; number <= all().size(); ++number) {
        const bool wanted =
            flags.only.empty() || std::ranges::count(flags.only, all()[number - 1].name) > 0;
        if (wanted && all()[number - 1].absent.empty()) numbers.push_back(number);
    }
    for (const std::string& name : flags.only) {
        const auto found = std::ranges::find(all(), name, &Mutant::name);
        if (found == all().end())
            return Error{Errc::invalid_argument, 0, "\"" + name + "\" is not in the catalogue"};
        if (!found->absent.empty()) {
            return Error{Errc::invalid_argument, 0, name + ": " + std::string(found->absent)};
        }
    }
    return numbers;
}

Result<ScoreOptions> options_of(const Flags& flags) {
    ScoreOptions options{
        .faults = static_cast<std::uint32_t>(flags.faults),
        .jobs = static_cast<std::uint32_t>(flags.jobs),
        .shrink_runs = flags.shrink_runs,
        .witnesses = flags.witnesses};
    PROMTACT_TRY_ASSIGN(options.scenarios, load_all(flags.scenarios));
    PROMTACT_TRY_ASSIGN(options.strategies, parse_strategies(flags.strategies));
    PROMTACT_TRY_ASSIGN(options.limit, parse_duration(flags.limit));
    PROMTACT_TRY_ASSIGN(options.first, parse_seed(flags.from));
    return options;
}

void print_absent() {
    for (const Mutant& mutant : all()) {
        if (!mutant.absent.empty())
            std::puts(format_text("{:<5} {:<9} {}", mutant.name, "absent", mutant.absent).c_str());
    }
}

/// In a folder of hosts the scoreboard of this one, whose folder is made. Errors: when it cannot be
/// written
Result<std::filesystem::path> file_of(const std::string& out) {
    std::filesystem::path file = out;
    if (std::filesystem::is_directory(out)) {
        const auto facts = gates::collect_host_facts("", out);
        file = file / gates::default_host_name(facts.machine) / gates::scoreboard_file;
        std::error_code failed; // said by the next line
        std::filesystem::create_directory(file.parent_path(), failed);
    }
    PROMTACT_TRY(harness::check_outputs(
        {{.path = file, .is_ours = harness::marked_with("\"promtact."), .read_back = true}}));
    return file;
}

/// Row after row; each is told, and kept, as soon as it is known. An interrupt ends it before the
/// next.
Result<std::vector<gates::Score>> look_for_all(
    const Flags& flags, const ScoreOptions& options, const std::vector<unsigned>& numbers,
    const std::filesystem::path& out) {
    PROMTACT_TRY_ASSIGN(Board board, Board::open(out));
    std::vector<gates::Score> scores;
    for (const unsigned number : numbers) {
        for (const sim::StrategyKind strategy : options.strategies) {
            const gates::Score* known = board.standing(number, strategy, options);
            if (known != nullptr && flags.only.empty()) {
                scores.push_back(*known);
                continue;
            }
            PROMTACT_TRY_ASSIGN(gates::Score score, look_for(number, strategy, options));
            const bool anew = !flags.only.empty() || !board.has_witnesses(number, strategy);
            if (score.killed && anew && options.witnesses > 0)
                PROMTACT_TRY(hear_witnesses(number, options, score));
            if (InterruptGuard::seen()) return scores;
            std::puts(line_of(score).c_str());
            std::fflush(stdout);
            PROMTACT_TRY(board.add(score));
            scores.push_back(std::move(score));
        }
    }
    // Found in one way is found: what other commands have kept counts, too.
    const bool whole = !flags.out.empty() && flags.only.empty();
    return whole ? board.scores() : scores;
}

/// Rows of a scoreboard whose mistake shows soon, so that it is no matter of luck to find it with
/// other seeds. Errors: not_found when there are fewer
Result<std::vector<gates::Score>> found_soon(const Flags& flags, std::uint64_t first) {
    PROMTACT_TRY_ASSIGN(const Board board, Board::open(flags.again));
    std::vector<gates::Score> soon;
    std::ranges::copy_if(board.scores(), std::back_inserter(soon), [](const gates::Score& row) {
        return row.killed && row.seed <= first_round && sim::strategy_from(row.strategy);
    });
    if (soon.size() < flags.count) {
        return Error{
            Errc::not_found, 0,
            format_text(
                "{} has {} quickly killed mutants of the current catalogue, {} are required: run "
                "raft_mutants score --out results/hosts",
                flags.again, soon.size(), flags.count)};
    }
    const auto at = static_cast<std::ptrdiff_t>(first % soon.size());
    std::rotate(soon.begin(), soon.begin() + at, soon.end());
    soon.resize(flags.count);
    return soon;
}

/// The control, then each of them where it was found. An interrupt ends it before the next.
Result<std::vector<gates::Score>> look_again(const Flags& flags, const ScoreOptions& options) {
    PROMTACT_TRY_ASSIGN(const auto rows, found_soon(flags, options.first));
    std::vector<gates::Score> scores;
    const auto look = [&scores](unsigned number, auto strategy, const ScoreOptions& how) {
        auto score = look_for(number, strategy, how);
        if (!score) return Result<void>(score.error());
        if (InterruptGuard::seen()) return Result<void>();
        std::puts(line_of(*score).c_str());
        std::fflush(stdout);
        scores.push_back(*std::move(score));
        return Result<void>();
    };
    PROMTACT_TRY(look(0, options.strategies.front(), options));
    for (const gates::Score& row : rows) {
        ScoreOptions there = options;
        std::erase_if(
            there.scenarios, [&row](const Scenario& one) { return one.name != row.scenario; });
        PROMTACT_TRY(look(*number_of(row.mutant), *sim::strategy_from(row.strategy), there));
    }
    return scores;
}

} // namespace

int run_score(std::span<const std::string> arguments) {
    Flags flags;
    harness::FlagSet set(
        "raft_mutants score",
        "Injects one bug at a time into Raft and reports which mutants are killed.");
    define(set, flags);
    if (const auto exit = set.parse(arguments)) return *exit;
    if (const std::string wrong = together(set, flags); !wrong.empty())
        return harness::fail("mutants", wrong, 2);
    const auto options = options_of(flags);
    if (!options) return harness::fail("mutants", describe(options.error()), 2);
    const auto numbers = chosen_ones(flags);
    if (!numbers) return harness::fail("mutants", describe(numbers.error()), 2);
    const auto out = file_of(flags.out);
    if (!out) return harness::fail("mutants", describe(out.error()), 2);
    const InterruptGuard guard;
    const bool again = !flags.again.empty();
    const auto scores =
        again ? look_again(flags, *options) : look_for_all(flags, *options, *numbers, *out);
    if (!scores) return harness::fail("mutants", describe(scores.error()), 2);
    if (InterruptGuard::seen()) return interrupted(flags, *out, scores->size());
    if (again) return check_scores(*scores, 90); // one in ten may stay hidden
    if (flags.only.empty()) print_absent();
    return check_scores(*scores);
}

} // namespace promtact::raft_mutants
