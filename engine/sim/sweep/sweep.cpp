// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The process that hands out seeds, collects failures and replaces workers that died.
#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <optional>

#include <fcntl.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <promtact/base/clock.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/cli/long_run.hpp>
#include <promtact/sim/crash.hpp>
#include <promtact/sim/sweep.hpp>

#include "failure_groups_internal.hpp"
#include "instrumentation_internal.hpp"
#include "program/child_internal.hpp"
#include "program/program_internal.hpp"
#include "run/active_time_internal.hpp"
#include "run/crash_probe_internal.hpp"
#include "run/processes_internal.hpp"
#include "sweep_worker_internal.hpp"

namespace promtact::sim {
namespace {

constexpr int worker_poll_ms = 20;

/// A worker process as its parent sees it.
struct Worker {
    pid_t pid = -1; // -1: none
    UniqueFd failures{};
    std::string bytes{};     // of a failure that is not complete yet
    std::string last_case{}; // sent with the verdict `pass` by a worker as it dies
    std::uint64_t timed = SweepSlot::idle; // the index of the seed that `active` is of
    std::optional<ActiveTime> active{};
};

/// Workers wait here until all are there: those that run leave little time to start the others.
class Gate {
  public:
    Result<void> close() {
        std::array<int, 2> ends{};
        if (::pipe2(ends.data(), O_CLOEXEC) != 0)
            return Error::from_errno(errno, "pipe2 for a sweep");
        behind_ = UniqueFd(ends[0]);
        open_end_ = UniqueFd(ends[1]);
        return {};
    }
    void open() { open_end_.reset(); }
    /// In a worker: until the parent opens, which closes the last end to write to.
    void wait() {
        open_end_.reset();
        char nothing = 0;
        static_cast<void>(!::read(behind_.get(), &nothing, 1));
    }

  private:
    UniqueFd behind_{};
    UniqueFd open_end_{};
};

class Sweep {
  public:
    Sweep(
        const Protocol& protocol, const Scenario& scenario, const SweepOptions& options,
        SweepReport report, SweepShared shared)
        : protocol_(protocol), scenario_(scenario), options_(options), report_(std::move(report)),
          shared_(std::move(shared)), workers_(options.jobs), begin_(clock_.now()),
          resumed_at_(report_.done) {
        SweepControl& control = shared_.control();
        control.next = resumed_at_;
        control.limit =
            options_.checkpoint ? std::min(resumed_at_ + first_round, to_do()) : to_do();
    }

    Result<SweepReport> run() {
        PROMTACT_TRY(gate_.close());
        for (std::uint32_t n = 0; n < workers_.size(); ++n)
            PROMTACT_TRY(start(n));
        gate_.open();
        while (std::ranges::any_of(workers_, [](const Worker& one) { return one.pid >= 0; })) {
            wait_for_failures();
            PROMTACT_TRY(reap());
            end_late_seeds();
            if (is_over()) stop();
            if (options_.progress) options_.progress(seeds_done(), total());
            next_round();
        }
        return finished();
    }

  private:
    static constexpr std::uint64_t first_round = 256; // seeds; later ones by what they took

    /// Indices of this shard, all ones when only time ends the sweep.
    [[nodiscard]] std::uint64_t to_do() const {
        if (options_.seeds == 0) return ~std::uint64_t{0} >> 1;
        return options_.shard.share_of(options_.seeds);
    }
    [[nodiscard]] std::uint64_t total() const { return options_.seeds == 0 ? 0 : to_do(); }
    [[nodiscard]] std::uint64_t seeds_done() const {
        std::uint64_t sum = resumed_at_;
        for (const SweepSlot& slot : shared_.slots())
            sum += slot.seeds;
        return sum;
    }
    [[nodiscard]] bool is_over() const {
        const SweepControl& control = shared_.control();
        if (control.last != ~std::uint64_t{0}) return true;
        if (options_.time.count() > 0 && clock_.now() - begin_ >= options_.time) return true;
        if (options_.interrupted && options_.interrupted()) return true;
        return control.limit >= to_do() && control.next >= to_do();
    }

    /// A report that is saved or has all its seeds could be merged into a pass.
    void stop() {
        SweepControl& control = shared_.control();
        const bool seeds_remain = control.next + workers_.size() < total(); // each may take one
        if (seeds_remain && !options_.checkpoint && InterruptGuard::seen())
            control.abandoned = true;
        control.stop = true;
    }

    Result<void> start(std::uint32_t n) {
        std::array<int, 2> ends{};
        if (::pipe2(ends.data(), O_CLOEXEC) != 0)
            return Error::from_errno(errno, "pipe2 for a sweep");
        UniqueFd read_end(ends[0]);
        UniqueFd write_end(ends[1]);
        const pid_t pid = fork_tied();
        if (pid < 0) return Error::from_errno(errno, "fork for a sweep");
        if (pid == 0) {
            gate_.wait();
            if (protocol_.name.starts_with(program::name_prefix))
                program::pin_worker(n, options_.jobs);
            sweep_worker(protocol_, scenario_, options_, shared_, n, write_end.get());
            program::end_children();
            write_line_coverage();
            ::_exit(0);
        }
        workers_[n] = {.pid = pid, .failures = std::move(read_end)};
        return {};
    }

    void wait_for_failures() {
        std::vector<pollfd> polled;
        polled.reserve(workers_.size());
        for (const Worker& worker : workers_) // poll() skips the -1 of one that has ended
            polled.push_back({.fd = worker.failures.get(), .events = POLLIN, .revents = 0});
        static_cast<void>(::poll(polled.data(), polled.size(), worker_poll_ms));
        for (std::size_t n = 0; n < workers_.size(); ++n)
            if ((polled[n].revents & POLLIN) != 0) read_some(workers_[n]);
    }
    /// False at the end of the pipe.
    bool read_some(Worker& worker) {
        std::array<char, 16 << 10> buffer;
        const ssize_t got = ::read(worker.failures.get(), buffer.data(), buffer.size());
        if (got <= 0) return false;
        worker.bytes.append(buffer.data(), static_cast<std::size_t>(got));
        while (std::optional<SweepFailure> failure = take_failure(worker.bytes)) {
            if (failure->outcome.verdict == engine::Verdict::pass) {
                worker.last_case = std::move(failure->case_text);
            } else {
                add(*std::move(failure));
            }
        }
        return true;
    }
    void add(SweepFailure failure) {
        if (failure.outcome.verdict != engine::Verdict::vacuous)
            return report_.failures.push_back(std::move(failure));
        const bool first = !report_.vacuous ||
                           failure.seed - options_.first < report_.vacuous->seed - options_.first;
        if (first)
            report_.vacuous = {.seed = failure.seed, .text = std::move(failure.outcome.text)};
    }

    /// SIGALRM ends a worker whose protocol does not come back.
    void end_late_seeds() {
        const std::chrono::seconds limit(options_.seed_seconds);
        for (std::uint32_t n = 0; n < workers_.size() && limit.count() > 0; ++n) {
            Worker& worker = workers_[n];
            const SharedCount& index = shared_.slots()[n].index;
            if (worker.pid < 0) continue;
            if (const std::uint64_t now = index; now != worker.timed) {
                worker.timed = now;
                worker.active.reset();
                if (now != SweepSlot::idle) worker.active.emplace(worker.pid);
            }
            if (!worker.active || worker.active->elapsed() < limit || index != worker.timed)
                continue;
            worker.active.reset();
            static_cast<void>(::kill(worker.pid, SIGALRM));
        }
    }

    /// Workers that ended by themselves are done; the others died of what they ran.
    Result<void> reap() {
        for (std::uint32_t n = 0; n < workers_.size(); ++n) {
            Worker& worker = workers_[n];
            int status = 0;
            if (worker.pid < 0 || ::waitpid(worker.pid, &status, WNOHANG) != worker.pid) continue;
            worker.pid = -1;
            while (read_some(worker)) {
            }
            worker.failures.reset();
            const bool between = shared_.slots()[n].index == SweepSlot::idle;
            if (between && WIFEXITED(status) && WEXITSTATUS(status) == 0) continue;
            if (between) {
                return Error{
                    Errc::system, 0,
                    "a process of the sweep was ended from outside: " + how_it_ended(status)};
            }
            note_death(n, status);
            if (options_.keep_going) PROMTACT_TRY(start(n));
        }
        return {};
    }
    /// Repeats the run in a child process, for the assertion's text and the exact event.
    void locate_crash(SweepFailure& failure) const {
        const auto crash = probe_run(protocol_, [&] {
            ::alarm(options_.seed_seconds);
            const auto kept = read_recording(failure.case_text, "the failing case");
            return kept ? kept->run
                        : plan(options_.strategy, scenario_, isolated(protocol_), failure.seed);
        });
        Outcome& outcome = failure.outcome;
        if (!crash || !crash->text.starts_with(outcome.text)) return;
        outcome.text = crash->text;
        outcome.step = crash->place.step.value();
        outcome.events = crash->place.event;
        outcome.trace = crash->place.trace;
    }
    void note_death(std::uint32_t n, int status) {
        SweepSlot& slot = shared_.slots()[n];
        const std::uint64_t index = slot.index;
        slot.index = SweepSlot::idle;
        ++slot.seeds;
        SweepFailure failure{
            .seed = seed_at(options_, index),
            .ended_process = true,
            .case_text = workers_[n].last_case};
        Outcome& outcome = failure.outcome;
        outcome.step = slot.died_at.exchange(0);
        const bool checking = slot.died_checking.exchange(false);
        if (!WIFSIGNALED(status) || WTERMSIG(status) != SIGALRM) {
            outcome.verdict = engine::Verdict::error;
            outcome.text = std::string(crash_prefix) + how_it_ended(status);
            locate_crash(failure);
        } else if (checking) {
            outcome.verdict = engine::Verdict::budget_exhausted;
            outcome.text = format_text(
                "the run finished, but the linearizability checker ran out of its time budget of "
                "{} s; use fewer clients or more keys, or raise --timeout",
                options_.seed_seconds);
        } else {
            outcome.verdict = engine::Verdict::stuck;
            outcome.text = format_text("the run did not end within {} s", options_.seed_seconds);
        }
        ++slot.verdicts[static_cast<std::size_t>(outcome.verdict)];
        add(std::move(failure));
        if (!options_.keep_going) shared_.control().stop_after(index);
    }

    /// When all that was handed out is done, tells of it and hands out more.
    void next_round() {
        SweepControl& control = shared_.control();
        // Once it is over nothing more may be promised: a worker that waits has turned back.
        if (control.stop || !options_.checkpoint || control.limit >= to_do()) return;
        if (seeds_done() < control.limit) return;
        const auto now = clock_.now();
        collect();
        report_.done = control.limit;
        options_.checkpoint(report_);
        const auto took = std::max(now - round_begin_, std::chrono::nanoseconds(1'000'000));
        const std::uint64_t seeds = control.limit - round_at_;
        const std::uint64_t more =
            seeds * static_cast<std::uint64_t>(options_.checkpoint_every / took) + 1;
        round_at_ = control.limit;
        round_begin_ = now;
        control.limit = std::min(control.limit + std::max(more, first_round), to_do());
    }

    /// Brings the counts of the report up to date.
    void collect() {
        SweepTotals& totals = report_.totals;
        totals = base_;
        for (const SweepSlot& slot : shared_.slots()) {
            add_counts(totals, slot);
            slot.properties.add_to(totals.properties);
        }
        for (std::size_t i = 0; i < totals.faults.size(); ++i)
            totals.faults[i] += shared_.faults()[i];
        for (std::size_t i = 0; i < totals.goals.size(); ++i)
            totals.goals[i].times += shared_.goals()[i];
        report_.wall = base_wall_ + (clock_.now() - begin_);
        sort_by_seed(report_.failures, options_.first);
        // Those behind a failure that ended the sweep are run again when it goes on.
        const auto twice = std::ranges::unique(report_.failures, {}, &SweepFailure::seed);
        report_.failures.erase(twice.begin(), twice.end());
        limit_failures(report_.failures);
    }
    Result<SweepReport> finished() {
        collect();
        const SweepControl& control = shared_.control();
        const std::uint64_t handed_out =
            std::min<std::uint64_t>(std::min<std::uint64_t>(control.next, control.limit), to_do());
        const std::uint64_t last = control.last;
        report_.done = last < handed_out ? last + 1 : handed_out;
        return report_;
    }

    const Protocol& protocol_;
    const Scenario& scenario_;
    const SweepOptions& options_;
    SweepReport report_;
    SweepShared shared_;
    std::vector<Worker> workers_;
    Gate gate_{};
    MonotonicClock clock_{};
    std::chrono::nanoseconds begin_{};
    SweepTotals base_{report_.totals}; // of what was resumed
    std::chrono::nanoseconds base_wall_{report_.wall};
    std::uint64_t resumed_at_ = 0;
    std::uint64_t round_at_ = resumed_at_;
    std::chrono::nanoseconds round_begin_{begin_};
};

} // namespace

Result<SweepReport> sweep(
    const Protocol& protocol, const Scenario& scenario, const SweepOptions& options,
    const SweepReport* resumed) {
    PROMTACT_ASSERT(options.jobs > 0);
    PROMTACT_ASSERT(options.shard.index < options.shard.of);
    SweepReport report;
    if (resumed != nullptr) {
        const std::uint64_t due = options.shard.share_of(options.seeds);
        if (options.seeds > 0 && due < resumed->done) {
            return Error{
                Errc::invalid_argument, 0,
                format_text(
                    "{} seeds were run already, and {} are asked for: a sweep goes on with as many "
                    "or more",
                    resumed->done, due)};
        }
        report = *resumed;
        report.seeds = options.seeds;
    } else {
        report.protocol = protocol.name;
        report.build = options.build;
        if (protocol.store) report.store = protocol.store(scenario);
        report.scenario = scenario;
        report.strategy = to_string(options.strategy.kind);
        report.strategy_faults = options.strategy.faults;
        report.draws = text_of(options.strategy);
        report.first = options.first;
        report.shard = options.shard;
        report.seeds = options.seeds;
        report.totals.faults.resize(scenario.faults.size());
        // A protocol that throws already here does so for each seed, too.
        if (auto goals = declared_goals(protocol, scenario))
            report.totals.goals = *std::move(goals);
    }
    if (options.array) report.array = options.array;
    PROMTACT_TRY_ASSIGN(
        SweepShared shared,
        SweepShared::create(options.jobs, scenario.faults.size(), report.totals.goals.size()));
    return Sweep(protocol, scenario, options, std::move(report), std::move(shared)).run();
}

} // namespace promtact::sim
