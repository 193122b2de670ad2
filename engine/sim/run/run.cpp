// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/sim/protocol.hpp>
#include <promtact/sim/run.hpp>

#include "crash_handler_internal.hpp"
#include "determinism/host_inputs_internal.hpp"
#include "disk_recorder_internal.hpp"
#include "link_order_internal.hpp"
#include "node/progress_internal.hpp"
#include "step_watch_internal.hpp"
#include "sweep/coverage_internal.hpp"
#include "sweep/slow_network_internal.hpp"

namespace promtact::sim {
namespace {

std::string list_of(const std::vector<NodeId>& nodes) {
    return "[" +
           strings::joined(nodes, " ", [](NodeId node) { return scenario::node_name(node); }) + "]";
}

std::string window_of(Step start, Step end) {
    if (start == Step(0) && end == end_of_run) return {};
    return format_text(
        " @[{},{})", start.value(), end == end_of_run ? "end" : std::to_string(end.value()));
}

/// The case's own fates first, then whoever else edits.
class Editors final : public engine::FateEditor {
  public:
    Editors(const Case& run, engine::FateEditor* next) : next_(next) {
        if (run.fates) replay_.emplace(run);
    }
    void begin_step() {
        if (replay_) replay_->begin_step();
    }
    void edit(const engine::FateKey& key, engine::Fate& fate) override {
        if (replay_) replay_->edit(key, fate);
        if (next_ != nullptr) next_->edit(key, fate);
    }
    [[nodiscard]] std::size_t unmatched() const { return replay_ ? replay_->unmatched() : 0; }

  private:
    std::optional<OrderedReplay> replay_{};
    engine::FateEditor* next_;
};

bool reached(const RunReport& report, const std::string& goal) {
    for (const engine::Goals::Goal& one : report.goals)
        if (one.sentence == goal && one.times > 0) return true;
    return false;
}

/// A protocol without clients may be a test of liveness alone. With clients, that they were
/// answered says nothing about the answers.
bool nothing_could_fail(const Case& run, const RunReport& report) {
    return std::ranges::none_of(report.properties, [&run](const PropertyCount& one) {
        return one.unchecked.empty() &&
               (one.kind != PropertyKind::liveness || !run.scenario.workload);
    });
}

/// A sweep of a node program draws operations blindly, so one may be declined or find no target.
/// The sweep's goals require each kind of them instead.
bool may_be_drawn(const Case& run, const Operation& operation, const RunReport& report) {
    const bool is_of_sweep = run.faults_due != Case{}.faults_due;
    return is_of_sweep && setting_of(run.scenario, "nemesis", 0) > 0 && operation.nodes.empty() &&
           operation.every.value == 0 && operation.end == end_of_run &&
           find_property(report.properties, "operation " + operation.word) != nullptr;
}

/// What a run that ended by itself amounts to.
void judge(const Case& run, RunReport& report) {
    if (report.stop) return;
    const auto vacuous = [&report](std::string text) {
        report.verdict = engine::Verdict::vacuous;
        report.text = std::move(text);
    };
    const std::size_t due = std::min(report.fault_counts.size(), run.faults_due);
    for (std::size_t i = 0; i < due; ++i) {
        if (report.fault_counts[i] == 0)
            return vacuous("fault never fired: " + name_of(run.scenario.faults[i]));
    }
    // One may be there to be refused: then the scenario names what it shows.
    const bool by_goals = !run.scenario.expect.goals.empty();
    for (std::size_t i = 0; i < report.operation_counts.size(); ++i) {
        if (may_be_drawn(run, run.scenario.operations[i], report)) continue;
        if (report.operation_counts[i] == 0 && !by_goals)
            return vacuous("operation never taken: " + name_of(run.scenario.operations[i]));
    }
    for (const std::string& goal : run.scenario.expect.goals)
        if (!reached(report, goal)) return vacuous("goal not reached: " + goal);
    using History = HistoryReport::Verdict;
    const HistoryReport& history = report.clients.history;
    if (history.verdict == History::vacuous) return vacuous(history.text);
    if (history.verdict == History::budget_exhausted) {
        report.verdict = engine::Verdict::budget_exhausted;
        report.text = history.text;
        return;
    }
    const std::optional<Digest128>& trace = run.scenario.expect.trace;
    if (trace && *trace != report.end.trace) {
        report.verdict = engine::Verdict::fail;
        report.text =
            "the trace is " + to_hex(report.end.trace) + ", expected was " + to_hex(*trace);
        return;
    }
    std::string text = unchecked_text(report.properties);
    if ((text.empty() || lacks_only_reads(text)) && nothing_could_fail(run, report)) {
        text = std::string(unchecked_prefix) +
               "safety: no invariant was evaluated and no client read anything; add an invariant, "
               "or a workload with reads";
    }
    if (!text.empty()) vacuous(std::move(text));
}

/// judge() gives the verdicts about the history, so it is not marked as required.
PropertyCount history_count(const RunReport& report) {
    using History = HistoryReport::Verdict;
    const HistoryReport& history = report.clients.history;
    const bool decided = (history.verdict == History::holds && history.text.empty()) ||
                         history.verdict == History::broken;
    PropertyCount count{
        .name = history.property.empty() ? std::string(history_property) : history.property,
        .kind = PropertyKind::history,
        .evaluations = decided ? 1U : 0U,
        .required = false};
    if (!decided) count.unchecked = history.text.empty() ? "the run ended early" : history.text;
    if (history.verdict == History::broken && !report.stop)
        count.unchecked = "it does not hold, and the protocol's own check accepts that";
    return count;
}

} // namespace

RunReport report_of(const Case& run, const Session& session) {
    RunReport report{
        .verdict = session.stop() ? session.stop()->verdict : engine::Verdict::pass,
        .text = session.stop() ? session.stop()->text : std::string(),
        .stop = session.stop(),
        .end = session.place(),
        .counts = session.counts(),
        .chance = session.chance(),
        .fault_counts = session.fault_counts(),
        .operation_counts = session.operation_counts(),
        .goals = session.goals(),
        .nodes = session.nodes(),
        .commands = session.commands(),
        .restarts = session.restarts(),
        .clients = session.clients(),
        .requests = session.requests(),
        .properties = session.properties()};
    if (run.scenario.workload) report.properties.push_back(history_count(report));
    judge(run, report);
    return report;
}

RunReport finish(const Case& run, Session& session, const Interrupted& interrupted) {
    bool gave_up = false;
    session.finish([&] {
        StepWatch::note(); // it takes its time, but goes on
        gave_up = interrupted && interrupted();
        return gave_up;
    });
    return gave_up ? interrupted_report(run, session) : report_of(run, session);
}

RunReport interrupted_report(const Case& run, const Session& session) {
    RunReport report = report_of(run, session);
    if (report.stop) return report;
    report.interrupted = true;
    report.verdict = engine::Verdict::budget_exhausted;
    report.text =
        format_text("interrupted after step {} of {}", report.end.step.value(), run.scenario.steps);
    return report;
}

RunReport error_report(const Case& run, const std::string& text) {
    RunReport report{.verdict = engine::Verdict::error, .text = text};
    report.end.seed = run.scenario.seed;
    report.stop =
        engine::Stop{.verdict = engine::Verdict::error, .text = text, .place = report.end};
    report.fault_counts.resize(run.scenario.faults.size());
    return report;
}

std::string name_of(const Fault& fault) {
    std::string text(to_string(fault.kind));
    if (const auto* disk = std::get_if<DiskParams>(&fault.params))
        text += " " + std::string(to_string(disk->fault));
    if (fault.kind == FaultKind::split) {
        text += " " + list_of(fault.a) + "|" + list_of(fault.b);
    } else if (!fault.b.empty()) {
        text += " " + (fault.a.empty() ? "all" : list_of(fault.a)) + "->" + list_of(fault.b);
    } else if (!fault.a.empty()) {
        text += " " + list_of(fault.a);
    }
    return text + window_of(fault.start, fault.end);
}

std::string name_of(const Operation& operation) {
    return operation.word + (operation.nodes.empty() ? "" : " " + list_of(operation.nodes)) +
           window_of(operation.start, operation.end);
}

namespace {

/// While one lives the protocol runs: a process that ends meanwhile ended in the middle of a run,
/// and must not look as if that had passed.
class RunGuard {
  public:
    RunGuard() {
        static const bool registered = std::atexit(on_exit) == 0;
        PROMTACT_ASSERT(registered);
        ++running;
    }
    ~RunGuard() { --running; }
    RunGuard(const RunGuard&) = delete;
    RunGuard& operator=(const RunGuard&) = delete;

  private:
    static void on_exit() {
        if (running == 0) return;
        std::fputs("error: the protocol ended its process in the middle of a run\n", stderr);
        CrashHandler::notify();
        std::_Exit(EXIT_FAILURE);
    }
    static inline thread_local int running = 0;
};

} // namespace

RunReport
detail::run_without_probe(const Protocol& protocol, const Case& run, const RunOptions& options) {
    const RunGuard guard;
    Editors editors(run, options.editor);
    const DiskRecorder disks(options.sink);
    run_position.step = 0;
    const std::uint64_t reads = host_reads();
    try {
        const std::unique_ptr<Session> session = protocol.start(run);
        session->observe(options.sink);
        if (run.fates || options.editor != nullptr) session->edit_fates(&editors);
        for (std::uint64_t step = 0; step < run.scenario.steps; ++step) {
            run_position.step = step + 1;
            editors.begin_step();
            const bool goes_on = session->step();
            StepWatch::note();
            if (options.after_step) options.after_step(*session);
            if (!goes_on) break;
            if (!options.until_kept.empty() && session->kept(options.until_kept))
                return report_of(run, *session);
            if (options.interrupted && options.interrupted())
                return interrupted_report(run, *session);
        }
        const bool read_host = host_reads() != reads;
        RunReport report = finish(run, *session, options.interrupted);
        report.read_host = read_host;
        report.fates_unmatched = editors.unmatched();
        return report;
    } catch (const std::exception& thrown) {
        return error_report(run, std::string("the protocol threw: ") + thrown.what());
    } catch (...) {
        return error_report(run, "the protocol threw something that is no std::exception");
    }
}

namespace {

/// The same run with more steps, until requests make progress again.
RunReport run_longer(
    const Protocol& protocol, const Case& run, Step deadline, const Interrupted& interrupted) {
    Case longer = run;
    longer.scenario.expect = {};
    longer.scenario.steps = deadline.value() + detail::stall_proof_steps;
    bool ends = false;
    RunOptions options;
    options.after_step = [&](const Session& session) {
        if (session.stop() || session.place().step <= Step(run.scenario.steps)) return;
        const std::vector<PropertyCount> all = session.properties();
        const PropertyCount* progress = find_property(all, detail::progress_property);
        PROMTACT_ASSERT(progress != nullptr);
        ends = !progress->open;
    };
    options.interrupted = [&] { return ends || (interrupted && interrupted()); };
    return detail::run_without_probe(protocol, longer, options);
}

} // namespace

RunReport run_case(const Protocol& protocol, const Case& run, const RunOptions& options) {
    return probe_the_end(protocol, run, options, detail::run_without_probe(protocol, run, options));
}

RunReport probe_the_end(
    const Protocol& protocol, const Case& run, const RunOptions& options, RunReport report) {
    resolve_unsettled(protocol, run, !run.fates && options.until_kept.empty(), report);
    const auto progress =
        std::ranges::find(report.properties, detail::progress_property, &PropertyCount::name);
    if (progress == report.properties.end() || !std::exchange(progress->open, false)) return report;
    // A saved case whose events nobody wants is being shrunk, and then only failures matter.
    const bool shrinking = run.fates && options.sink == nullptr;
    if (report.verdict != engine::Verdict::pass || shrinking || !options.until_kept.empty() ||
        setting_of(run.scenario, std::string(require_liveness_setting), 1) == 0)
        return report;

    const RunReport longer = run_longer(protocol, run, *progress->deadline, options.interrupted);
    if (const auto* mute = find_property(longer.properties, detail::every_node_property)) {
        report.properties.push_back(*mute);
        report.verdict = engine::Verdict::vacuous;
        report.text = unchecked_text(*mute);
        return report;
    }
    // After the end of a saved case no message is delayed, so an exchange may never come to rest.
    if (!longer.stop || (run.fates && !longer.stop->violation)) {
        if (!options.interrupted || !options.interrupted()) return report;
        report.interrupted = true;
        report.verdict = engine::Verdict::budget_exhausted;
        report.text = "interrupted after the last step";
        return report;
    }
    progress->required = progress->open = true;
    progress->unchecked = format_text(
        "the run ended in a stall; raise \"steps\" to {}, where it fails: {}",
        longer.stop->place.step.value(), longer.text);
    report.verdict = engine::Verdict::vacuous;
    report.text = unchecked_text(*progress);
    return report;
}

std::optional<std::vector<engine::Goals::Goal>>
declared_goals(const Protocol& protocol, const Scenario& scenario) {
    Case begun{.scenario = scenario};
    begun.scenario.steps = 0;
    RunReport report = run_case(protocol, begun);
    if (report.verdict == engine::Verdict::error) return std::nullopt;
    for (engine::Goals::Goal& goal : report.goals)
        goal.times = 0;
    return std::move(report.goals);
}

Case with_fates(const Protocol& protocol, const Case& run) {
    engine::FateRecorder recorder;
    static_cast<void>(run_case(protocol, run, {.editor = &recorder}));
    Case kept = run;
    kept.fates = recorder.take();
    return kept;
}

} // namespace promtact::sim
