// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// regress: runs saved failures against the present protocol and exits by their verdicts.
#include <algorithm>
#include <chrono>
#include <functional>
#include <utility>

#include <unistd.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/shell_word.hpp>
#include <promtact/sim/crash.hpp>
#include <promtact/sim/encoding.hpp>
#include <promtact/sim/twin.hpp>

#include "command_common_internal.hpp"
#include "node/progress_internal.hpp"
#include "program_arguments_internal.hpp"
#include "report/report_internal.hpp"
#include "run/active_time_internal.hpp"
#include "run/link_order_internal.hpp"
#include "run/processes_internal.hpp"
#include "shrink/small_case_internal.hpp"
#include "sweep/coverage_internal.hpp"
#include "sweep/nodes_down_internal.hpp"

namespace promtact::sim {
namespace {

constexpr std::uint64_t extra_steps_max = 1'000'000;

struct RegressFlags {
    std::vector<std::string> paths{};
    std::string protocol{};
    std::uint64_t run_seconds = 60;
    bool json = false;
};

struct Regression {
    engine::Verdict verdict = engine::Verdict::pass;
    std::string text{};
    bool unusable = false;                      // the file, as opposed to the protocol, is at fault
    std::optional<std::uint64_t> evaluations{}; // of the property that the case violated
};

/// Called before each further run of a case, which then gets the whole time limit.
using NextRun = std::function<void()>;

Regression unusable_case(const Error& error) {
    return {engine::Verdict::error, error.sys_errno == 0 ? error.context : describe(error), true};
}

Result<void> collect_cases(const std::filesystem::path& path, std::vector<std::string>& files) {
    if (file_kind(path) != FileKind::directory) {
        files.push_back(path.string());
        return {};
    }
    PROMTACT_TRY_ASSIGN(const auto names, list_directory(path));
    for (const std::string& name : names) {
        std::error_code ignored;
        const bool folder =
            std::filesystem::is_directory(std::filesystem::symlink_status(path / name, ignored));
        if (name.starts_with('.') || !(folder || name.ends_with(".json"))) continue;
        PROMTACT_TRY(collect_cases(path / name, files));
    }
    return {};
}

Result<const Protocol*>
protocol_of_case(const Tool& tool, const RegressFlags& flags, const std::string& saved) {
    const std::string& name = flags.protocol.empty() ? saved : flags.protocol;
    if (const Protocol* protocol = find_protocol(tool, name)) return protocol;
    return Error{Errc::invalid_argument, 0, unknown_protocol(tool, name)};
}

Result<Regression>
rerun_search(const Tool& tool, const RegressFlags& flags, const SearchReport& saved) {
    if (saved.found.verdict != engine::Verdict::fail &&
        saved.found.verdict != engine::Verdict::error)
        return Error{Errc::invalid_argument, 0, "this search found no failure to run"};
    PROMTACT_TRY_ASSIGN(const Protocol* protocol, protocol_of_case(tool, flags, saved.protocol));
    PROMTACT_TRY_ASSIGN(const engine::Retrace now, retrace(*protocol, saved));
    if (now.verdict == engine::Verdict::pass) return Regression{.text = now.astray};
    return Regression{now.verdict, headline(now.verdict, now.property, now.broken.text)};
}

/// A case ends at its violation. If the bound was raised since, it runs on to the new deadline.
RunReport run_saved(const Protocol& protocol, Recording& saved) {
    Scenario& scenario = saved.run.scenario;
    RunReport report = run_case(isolated(protocol), saved.run);
    const PropertyCount* own = find_property(report.properties, saved.outcome.property);
    const bool undecided =
        own != nullptr && own->deadline && (own->open || own->name == detail::progress_property);
    if (!report.stop && undecided && own->deadline->value() - scenario.steps <= extra_steps_max) {
        scenario.steps = own->deadline->value();
        report = run_case(isolated(protocol), saved.run);
    }
    return is_suspect(report) ? run_twice(protocol, saved.run).report : report;
}

enum class SavedProperty : std::uint8_t {
    declared, // an invariant or a liveness bound, which every run lists
    check,    // a check(), which a run lists only if a node calls it
    other,    // which gets its name only when it is violated
};

SavedProperty property_of(const Outcome& saved) {
    if (saved.verdict == engine::Verdict::stuck || saved.key == invariant_key ||
        saved.text == invariant_text || saved.text.starts_with(brief_invariant_prefix))
        return SavedProperty::declared;
    return saved.text.starts_with(check_prefix) ? SavedProperty::check : SavedProperty::other;
}

/// Why a run without a failure says nothing about the saved one; empty if it does. A fix may leave
/// no request waiting, or the clients of a shrunk case without answers.
std::string untested_text(const Outcome& saved, const PropertyCount* own) {
    if (own == nullptr) {
        if (property_of(saved) != SavedProperty::declared || saved.property.empty()) return {};
        return format_text(
            "{}{}: the protocol does not declare it", unchecked_prefix, saved.property);
    }
    if (own->unchecked.empty() || own->waived || own->kind == PropertyKind::history) return {};
    return unchecked_text(*own);
}

Regression regression_of(const Outcome& saved, const RunReport& report) {
    const Outcome now = outcome_of(report);
    const PropertyCount* own = find_property(report.properties, saved.property);
    Regression one{.verdict = now.verdict};
    if (own != nullptr) one.evaluations = own->evaluations;
    if (is_failure(saved.verdict) && !is_failure(now.verdict)) {
        one.text = untested_text(saved, own);
        one.verdict = one.text.empty() ? engine::Verdict::pass : engine::Verdict::vacuous;
        // A shrunk case ends at its failure, often before the goals of its scenario can be reached.
        if (one.text.empty() && now.verdict == engine::Verdict::vacuous)
            one.text = "no longer fails, but note: " + now.text;
    } else if (now.verdict != engine::Verdict::pass) {
        one.text =
            format_text("step {}: {}", now.step, headline(now.verdict, now.property, now.text));
    }
    return one;
}

/// A protocol may tolerate such a fault once, but not the sum of many.
bool adds_up(const Fault& fault) {
    return fault.kind == FaultKind::clock || damages_data(fault);
}

/// Repeats the faults that end within the run, with `gap` steps between the rounds. The copies
/// follow their original, because a delay that is listed after `keepOrder` could reorder messages.
void repeat_faults(Scenario& scenario, std::uint64_t gap) {
    const auto repeats = [&](const Fault& fault) {
        return fault.end.value() <= scenario.steps && !adds_up(fault);
    };
    std::uint64_t period = gap;
    for (Fault& fault : scenario.faults) {
        if (fault.kind == FaultKind::restart) fault.end = fault.start + 1;
        if (repeats(fault)) period = std::max(period, fault.end.value() + gap);
    }
    for (Fault& fault : std::exchange(scenario.faults, {})) {
        scenario.faults.push_back(fault);
        while (repeats(fault) && fault.end.value() + period <= scenario.steps) {
            fault.start = fault.start + period;
            fault.end = fault.end + period;
            scenario.faults.push_back(fault);
        }
    }
}

/// The first failure of runs that repeat the scenario's faults. One round shows a bug only by
/// chance. Short gaps give many rounds, and long ones let a slow protocol recover between them.
std::optional<Regression>
fail_under_faults(const Protocol& protocol, Scenario scenario, const NextRun& next_run) {
    for (const std::uint64_t gap : {25U, 50U, 100U, 200U}) {
        next_run();
        ++scenario.seed;
        Case run{.scenario = scenario, .faults_due = 0};
        repeat_faults(run.scenario, gap);
        const Outcome now = outcome_of(run_case(isolated(protocol), run));
        if (now.verdict != engine::Verdict::fail) continue;
        return Regression{
            now.verdict, format_text(
                             "in {} steps with its faults repeated: {}", scenario.steps,
                             headline(now.verdict, now.property, now.text))};
    }
    return std::nullopt;
}

/// A shrunk case may end before a fixed protocol can answer, but so it does for one that never
/// answers, and for one whose bug only comes later. A longer run without faults shows the former,
/// and longer runs with faults the latter.
/// Requires: the scenario has a workload
Regression
check_answers(const Protocol& protocol, const Recording& saved, const NextRun& next_run) {
    Scenario longer = saved.run.scenario;
    longer.steps = std::min(longer.steps, extra_steps_max) * 2 + 1000;
    longer.workload->end = end_of_run;
    longer.expect = {};
    Case calm{.scenario = longer};
    Scenario& scenario = calm.scenario;
    std::erase_if(scenario.faults, std::not_fn(orders_links));
    scenario.drop = {};
    scenario.restart_every = {};
    const RunReport report = run_case(isolated(protocol), calm);
    const PropertyCount* own = find_property(report.properties, saved.outcome.property);
    const Outcome now = outcome_of(report);
    const std::string where = format_text("in {} steps without faults", scenario.steps);
    if (now.verdict == engine::Verdict::fail) {
        return Regression{
            now.verdict, where + ": " + headline(now.verdict, now.property, now.text)};
    }
    if (own != nullptr && own->evaluations > 0) {
        if (const auto failure = fail_under_faults(protocol, longer, next_run)) return *failure;
        return {
            .text = "the case now ends before its clients are answered; their history is correct " +
                    where + ", and with its faults repeated",
            .evaluations = own->evaluations};
    }
    return Regression{
        engine::Verdict::vacuous, format_text(
                                      "{}{}: clients were answered too little, also {}",
                                      unchecked_prefix, saved.outcome.property, where)};
}

/// For a case that no longer calls the check() that it violated. The case ends at the violation,
/// and a fix may only have delayed the call, so it runs on.
Regression await_check(const Protocol& protocol, Recording saved) {
    const std::string& name = saved.outcome.property;
    Scenario& scenario = saved.run.scenario;
    scenario.steps = std::min(scenario.steps, extra_steps_max) * 2 + 1000;
    const RunReport report = run_case(isolated(protocol), saved.run);
    const Outcome now = outcome_of(report);
    if (now.verdict == engine::Verdict::fail) return regression_of(saved.outcome, report);
    if (const PropertyCount* own = find_property(report.properties, name))
        return {.evaluations = own->evaluations};
    const bool too_many = find_property(report.properties, other_checks_property) != nullptr;
    return {
        .verdict = engine::Verdict::vacuous,
        .text = format_text(
            "{}{}: {}", unchecked_prefix, name,
            too_many ? "check() has too many names to tell whether it was evaluated"
                     : "it was never evaluated; call its check() where the fixed code reaches it, "
                       "or delete this case"),
        .evaluations = 0};
}

Result<Regression> rerun(
    const Tool& tool, const RegressFlags& flags, const std::string& path, const NextRun& next_run) {
    if (const auto text = read_text_file(path, Bytes{16U << 20}); text && is_search(*text)) {
        PROMTACT_TRY_ASSIGN(const SearchReport search, read_search(*text, path));
        return rerun_search(tool, flags, search);
    }
    PROMTACT_TRY_ASSIGN(Recording saved, load_recording(path));
    PROMTACT_TRY_ASSIGN(const Protocol* protocol, protocol_of_case(tool, flags, saved.protocol));
    if (const std::string problems = case_problems(*protocol, saved.run, path); !problems.empty())
        return Error{Errc::invalid_argument, 0, problems};
    if (!saved.outcome.property.empty()) saved.run.scenario.expect.trace.reset();
    const RunReport report = run_saved(*protocol, saved);
    next_run();
    const Regression one = regression_of(saved.outcome, report);
    const PropertyCount* own = find_property(report.properties, saved.outcome.property);
    if (one.verdict == engine::Verdict::pass && own == nullptr &&
        property_of(saved.outcome) == SavedProperty::check)
        return await_check(*protocol, saved);
    const bool unanswered =
        own != nullptr && own->kind == PropertyKind::history && own->evaluations == 0;
    if (one.verdict != engine::Verdict::pass || !unanswered || !saved.run.scenario.workload)
        return one;
    return check_answers(*protocol, saved, next_run);
}

/// In a child process, because the saved failure may be a crash or an endless loop.
Result<Regression>
rerun_apart(const Tool& tool, const RegressFlags& flags, const std::string& path) {
    const auto work = [&](const Tell& tell) {
        const Result<Regression> result = rerun(tool, flags, path, [&] { tell(""); });
        tell(to_bytes(result ? *result : unusable_case(result.error())));
    };
    ActiveTime active(::getpid(), ActiveTime::Root::excluded);
    const std::chrono::seconds limit(flags.run_seconds);
    std::chrono::nanoseconds deadline = limit;
    const auto late = [&] { return flags.run_seconds > 0 && active.elapsed() >= deadline; };
    const auto extend = [&] {
        if (!late()) deadline = active.elapsed() + limit;
    };
    PROMTACT_TRY_ASSIGN(const Apart child, apart(work, late, extend));
    if (auto one = from_bytes<Regression>(child.told)) return *std::move(one);
    if (late()) {
        return Regression{
            engine::Verdict::stuck,
            format_text(
                "no result within {} s; if the protocol is only slow, raise --timeout",
                flags.run_seconds)};
    }
    return Regression{engine::Verdict::error, "the protocol crashed or exited: " + child.ended};
}

/// A failure outranks a case that is undecided or vacuous.
bool outranks_vacuous(engine::Verdict verdict, engine::Verdict so_far) {
    return so_far == engine::Verdict::vacuous && exit_of(verdict) == 1;
}

int run_cases(const Tool& tool, const RegressFlags& flags, const std::vector<std::string>& files) {
    JsonWriter json;
    json.field("schema", "promtact.regress/1");
    json.array("cases");
    engine::Verdict verdict = files.empty() ? engine::Verdict::vacuous : engine::Verdict::pass;
    std::uint64_t passed = 0;
    bool unusable = false;
    for (const std::string& file : files) {
        const Result<Regression> one = rerun_apart(tool, flags, file);
        if (!one) return refuse(tool, one.error());
        unusable = unusable || one->unusable;
        if (one->verdict == engine::Verdict::pass) {
            ++passed;
        } else if (exit_of(verdict) != 1 || outranks_vacuous(one->verdict, verdict)) {
            verdict = one->verdict;
        }
        json.object_item();
        json.field("file", file);
        json.field("verdict", to_string(one->verdict));
        json.field("text", one->text);
        if (one->evaluations) json.field("evaluations", *one->evaluations);
        json.end();
        if (flags.json) continue;
        std::string detail = one->text.empty() ? "" : "\n          " + one->text;
        if (one->evaluations && one->verdict == engine::Verdict::pass)
            detail += format_text("\n          evaluations of its property: {}", *one->evaluations);
        if (can_be_shrunk(one->verdict) && !one->unusable && flags.protocol.empty()) {
            detail += format_text(
                "\ndebug:    {} replay {}{}", called(tool), shell_word(file), tool.command_suffix);
        }
        std::fputs(
            format_text("{:<9} {}{}\n", to_string(one->verdict), shell_word(file), detail).c_str(),
            stdout);
    }
    json.end();
    json.field("passed", passed);
    json.field("verdict", to_string(verdict));
    const std::string summary = files.empty()
                                    ? "no .json files found"
                                    : format_text("{} of {} cases passed", passed, files.size());
    const std::string text = format_text("verdict   {}: {}\n", to_string(verdict), summary);
    std::fputs((flags.json ? json.finish() : text).c_str(), stdout);
    return unusable ? exit_usage : exit_of(verdict);
}

} // namespace

int run_regress(const Tool& tool, std::span<const std::string> arguments) {
    RegressFlags flags;
    harness::FlagSet set(
        tool.program + " regress", "Runs saved failures and succeeds only if none of them fails.");
    set.positionals(
        "path", flags.paths, 1, 65'536, "a saved case, or a folder to search for *.json");
    set.text("protocol=NAME", flags.protocol, "protocol to run instead of the one each case names");
    set.duration(
        "timeout", flags.run_seconds, std::chrono::seconds{1}, 0, 86'400,
        "time limit for each run of a case; 0: none");
    set.flag("json", flags.json, "print JSON");
    set.footer(footer(tool, {"regress found", "regress found -- python3 node.py"}, verdict_exits));
    ProgramArguments nodes(arguments);
    nodes.define(set);
    if (const auto exit = set.parse(nodes.own())) return *exit;
    std::vector<std::string> files;
    for (const std::string& path : flags.paths) {
        if (file_kind(path) == FileKind::absent)
            return set.suggest_correction(refuse(tool, path + " does not exist"));
        if (const auto listed = collect_cases(path, files); !listed)
            return set.suggest_correction(refuse(tool, listed.error()));
    }
    const Result<Tool> chosen = nodes.tool(tool);
    if (!chosen) return refuse(tool, chosen.error());
    return set.suggest_correction(run_cases(*chosen, flags, files));
}

} // namespace promtact::sim
