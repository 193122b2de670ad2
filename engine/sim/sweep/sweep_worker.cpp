// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include <malloc.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/sim/encoding.hpp>
#include <promtact/sim/twin.hpp>

#include "coverage_internal.hpp"
#include "fault_draws_internal.hpp"
#include "instrumentation_internal.hpp"
#include "program/program_internal.hpp"
#include "report/report_internal.hpp"
#include "run/crash_handler_internal.hpp"
#include "run/step_watch_internal.hpp"
#include "shrink/case_edits_internal.hpp"
#include "slow_network_internal.hpp"
#include "sweep_worker_internal.hpp"
#include "undecided_seeds_internal.hpp"

namespace promtact::sim {
namespace {

constexpr std::size_t text_max = 4096; // of a failure's words
constexpr std::size_t case_max = std::size_t{4} << 20;

void add(SharedCount& count, std::uint64_t value) {
    count.fetch_add(value, std::memory_order_relaxed);
}

/// Adds what happened in a run, even if another run gives the verdict of its seed.
void count_work(
    const Case& run, const RunReport& report, const SweepShared& shared, SweepSlot& slot) {
    const Scenario& scenario = run.scenario;
    add(slot.steps, report.end.step.value());
    add(slot.deliveries, report.counts.delivered);
    for (std::size_t i = 0; i < scenario.faults.size() && i < report.fault_counts.size(); ++i) {
        const auto kind = static_cast<std::size_t>(scenario.faults[i].kind);
        add(slot.struck[kind], report.fault_counts[i]);
        const std::size_t id = run.fault_ids.empty() ? i : run.fault_ids[i];
        if (id < shared.faults().size()) add(shared.faults()[id], report.fault_counts[i]);
    }
    for (std::size_t i = 0; i < shared.goals().size() && i < report.goals.size(); ++i)
        add(shared.goals()[i], report.goals[i].times);
}

/// Adds the last run of a seed.
void count_run(
    const Case& run, const RunReport& report, bool twin, const SweepShared& shared,
    SweepSlot& slot) {
    count_work(run, report, shared, slot);
    for (const PropertyCount& property : report.properties)
        slot.properties.add(property, run.scenario.steps);
    add(slot.twins, twin ? 1 : 0);
    add(slot.forgotten, report.clients.forgotten);
    add(slot.verdicts[static_cast<std::size_t>(report.verdict)], 1);
    ++slot.seeds; // last, because the parent writes a checkpoint once it sees this
}

/// Writes a run that did not pass to the parent.
void tell(int fd, std::uint64_t seed, const Outcome& outcome, const std::string& case_text) {
    SweepFailure failure{
        .seed = seed, .outcome = outcome, .case_text = case_text.substr(0, case_max)};
    for (std::string* text :
         {&failure.outcome.property, &failure.outcome.key, &failure.outcome.text})
        text->resize(std::min(text->size(), text_max));
    const std::string bytes = to_bytes(failure);
    static_cast<void>(write_all(fd, std::as_bytes(std::span(bytes)), "the pipe of a sweep"));
}

/// A run needs what the one before gave back. Where the system takes that in between and gives it
/// again page by page, short runs spend a fifth of their time on it.
void keep_memory() {
    constexpr int most = 32 << 20; // bytes
    static_cast<void>(::mallopt(M_MMAP_THRESHOLD, most));
    static_cast<void>(::mallopt(M_TRIM_THRESHOLD, 2 * most));
    static_cast<void>(::mallopt(M_TOP_PAD, 1 << 20)); // asked for at once
}

/// One seed in each block of twin_every, so that merged shards count as many as a whole sweep.
/// Among shards its place in the block rotates; otherwise shard 0 of 16 would run them all.
bool runs_twice(const SweepOptions& options, std::uint64_t index) {
    const std::uint64_t every = options.twin_every;
    if (every == 0) return false;
    const std::uint64_t position = seed_at(options, index) - options.first;
    const std::uint64_t block = position / every;
    const bool whole = options.seeds == 0 || block < options.seeds / every;
    return position % every == (options.shard.of > 1 && whole ? block % every : 0);
}

struct SeedRun {
    Case run{};
    bool twin = false;
    bool derived = false; // the parent cannot plan this case from the seed
    std::optional<RunReport> pursued{};
    RunReport report{};
};

/// A pursuit has run the case already. Only a failure needs the trace hash of the finished case.
RunReport first_report(const Protocol& protocol, SeedRun& one) {
    std::optional<RunReport> pursued = std::exchange(one.pursued, std::nullopt);
    if (pursued && !pursued->stop && !one.twin)
        return probe_the_end(protocol, one.run, {}, *std::move(pursued));
    RunReport report = one.twin ? run_twice(protocol, one.run).report : run_case(protocol, one.run);
    // A failure that does not repeat must not pass.
    return pursued && pursued->stop && !is_failure(report.verdict) ? *std::move(pursued) : report;
}

/// Sets the report. False if the run lacks a verdict only because of the network that it drew.
bool try_seed(
    const Protocol& protocol, const Scenario& scenario, const SweepOptions& options, SeedRun& one) {
    program::expect_stalls(is_harsher(protocol, scenario, one.run));
    one.report = first_report(protocol, one);
    if (!one.twin && options.twin_every > 0 && is_suspect(one.report)) {
        one.twin = true;
        one.report = run_twice(protocol, one.run).report;
    }
    const bool added = adds_mixed_faults(options.strategy, one.run.scenario.seed);
    if (added ? runs_to_deadlines(protocol, one.run, one.report)
              : fails_in_overtime(protocol, one.run, one.report))
        one.derived = true;
    program::expect_stalls(false);
    const Retry retry = retry_on_own_network(protocol, scenario, one.run, one.report);
    if (retry == Retry::failed) one.derived = true;
    return retry != Retry::recovered;
}

/// The seed with at most half the delay of its run, or else without the loss and duplication that
/// it drew.
Case gentler_than(
    Case run, const Protocol& protocol, const Scenario& scenario, StrategyOptions strategy,
    std::uint64_t seed) {
    PROMTACT_ASSERT(is_harsher(protocol, scenario, run));
    if (run.scenario.max_delay.value > scenario.max_delay.value) {
        strategy.delay_max = static_cast<std::uint32_t>(run.scenario.max_delay.value / 2);
        return plan(strategy, scenario, protocol, seed);
    }
    run.scenario.drop = std::min(run.scenario.drop, scenario.drop);
    run.scenario.duplicate = std::min(run.scenario.duplicate, scenario.duplicate);
    return run;
}

/// Sets the report. `discarded` is called for each run that gives way to a gentler one.
void run_seed(
    const Protocol& protocol, const Scenario& scenario, const SweepOptions& options, SeedRun& one,
    const std::function<void()>& discarded) {
    one.derived = true; // if the pursuit ends this process
    one.pursued = pursue(options.strategy, protocol, one.run);
    one.derived = false;
    while (!try_seed(protocol, scenario, options, one)) {
        discarded();
        const std::uint64_t seed = one.run.scenario.seed;
        one.run = gentler_than(one.run, protocol, scenario, options.strategy, seed);
        one.derived = true;
    }
    // The sweep's totals say whether any run read the data back.
    RunReport& report = one.report;
    if (report.verdict == engine::Verdict::vacuous && lacks_only_reads(report.text) &&
        report.properties.size() <= SharedProperties::capacity) {
        report.verdict = engine::Verdict::pass;
    }
}

/// A sweep that has found a failure needs no audit of the runs that passed.
void audit_passes(
    const SweepControl& control, SweepSlot& slot, program::SweepEnds ends, int failures_fd) {
    const auto count = [&slot](engine::Verdict verdict) -> SharedCount& {
        return slot.verdicts[static_cast<std::size_t>(verdict)];
    };
    SharedCount& passed =
        count(count(engine::Verdict::pass) > 0 ? engine::Verdict::pass : engine::Verdict::vacuous);
    if (control.last != ~std::uint64_t{0} || passed == 0 || count(engine::Verdict::error) > 0)
        return;
    if (control.abandoned) program::end_audits();
    const std::optional<program::FailedAudit> failed = program::run_postponed_audit(ends);
    if (!failed) return;
    --passed;
    ++count(failed->outcome.verdict);
    tell(failures_fd, failed->seed, failed->outcome, "");
}

} // namespace

void sweep_worker(
    const Protocol& protocol, const Scenario& scenario, const SweepOptions& options,
    const SweepShared& shared, std::uint32_t worker, int failures_fd) {
    SweepControl& control = shared.control();
    SweepSlot& slot = shared.slots()[worker];
    keep_memory();
    program::postpone_audits();
    LeakCheck leaks;
    bool told_vacuous = false; // the first is enough
    bool began_sweep = false;
    std::uint64_t ordinal = 0; // of its latest seed among those of all workers, from 1
    const SeedRun* current = nullptr;
    const auto last_words = [&] {
        slot.died_at = run_position.step;
        slot.died_checking = run_position.checking;
        if (current == nullptr || !current->derived) return;
        ::alarm(5); // this allocates, which can hang in a signal handler
        tell(
            failures_fd, 0, {},
            write_recording({.protocol = protocol.name, .run = numbered(current->run)}));
    };
    const CrashHandler handler(last_words, true);
    while (!control.stop) {
        const std::uint64_t index = control.next.fetch_add(1);
        while (index >= control.limit && !control.stop)
            ::usleep(200);
        // What is below the limit was promised, unless it comes after a failure.
        if (index >= control.limit || index > control.last) break;
        slot.index = index;
        ordinal = ++control.begun;
        began_sweep = began_sweep || ordinal == 1;
        run_position.step = 0;
        const std::uint64_t seed = seed_at(options, index);
        SeedRun one{
            .run = plan_by_step(options.strategy, scenario, protocol, seed),
            .twin = runs_twice(options, index)};
        current = &one;
        run_seed(protocol, scenario, options, one, [&] {
            count_work(one.run, one.report, shared, slot);
        });
        current = nullptr;
        const RunReport& report = one.report;
        count_run(one.run, report, one.twin, shared, slot);
        if (report.verdict == engine::Verdict::vacuous && !std::exchange(told_vacuous, true))
            tell(failures_fd, seed, outcome_of(report), "");
        if (is_failure(report.verdict)) {
            std::string case_text;
            if (one.derived) {
                case_text = write_recording({.protocol = protocol.name, .run = numbered(one.run)});
            }
            tell(failures_fd, seed, outcome_of(report), case_text);
            if (!options.keep_going) control.stop_after(index);
        }
        const engine::Verdict verdict = std::exchange(one, {}).report.verdict; // frees the run
        if (const auto leak = leaks.after_run(); leak && !is_failure(verdict)) {
            --slot.verdicts[static_cast<std::size_t>(verdict)];
            ++slot.verdicts[static_cast<std::size_t>(leak->verdict)];
            tell(failures_fd, seed, *leak, "");
            if (!options.keep_going) control.stop_after(index);
        }
        slot.index = SweepSlot::idle;
    }
    slot.index = SweepSlot::idle;
    audit_passes(
        control, slot, {.first = began_sweep, .last = ordinal == control.begun}, failures_fd);
}

std::optional<SweepFailure> take_failure(std::string& bytes) {
    std::optional<SweepFailure> failure = detail::ValueReader(bytes).take<SweepFailure>();
    if (failure) bytes.erase(0, to_bytes(*failure).size());
    return failure;
}

} // namespace promtact::sim
