// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include "machine/commands_internal.hpp"
#include "trial_internal.hpp"

namespace promtact::powercut {
namespace {

// A writer may sleep between its retries, and do its harm after the last. One that hangs after
// every error would take hours, so only the first few that stay silent get this long.
constexpr std::chrono::seconds retry_pause_max(6);
constexpr std::chrono::seconds retries_max(15);
constexpr std::uint64_t patient_runs = 2;

// A quick search sits through pauses of 1 s and 2 s after an error, until those add up. Its 40
// errors then cost at most 27 s of waiting.
constexpr std::chrono::milliseconds quick_wait(3500);
constexpr std::chrono::seconds quick_waits_max(15);
constexpr std::chrono::milliseconds quick_last_wait(200);

} // namespace

Executor::Executor(const Plan& plan, const RunOptions& options, std::unique_ptr<Backend> backend)
    : timeout(plan.timeout), plan_(plan), options_(options), backend_(std::move(backend)) {}

Result<Executor>
Executor::create(const Plan& plan, const RunOptions& options, OutsideLedger& ledger) {
    PROMTACT_TRY_ASSIGN(
        auto backend, plan.recorder == Recorder::ptrace ? ptrace_backend(plan, ledger)
                                                        : fuse_backend(plan, ledger));
    return Executor(plan, options, std::move(backend));
}

std::filesystem::path Executor::log(Role role) const {
    return backend_->files() / (name_of(role) + ".log");
}

Result<void> Executor::boot(
    crash_model::Image start, const sandbox::Layer& outside, crash_model::RecordOptions options,
    bool quiet_outside) {
    options.bytes_max = plan_.memory_bytes;
    options.orders_stores = true;
    return backend_->boot(std::move(start), outside, std::move(options), quiet_outside);
}

Result<void> Executor::conclude(Report& report, Evidence& evidence) const {
    const auto warn = [&](const std::string& warning) {
        if (std::ranges::count(report.warnings, warning) == 0) report.warnings.push_back(warning);
    };
    for (const crash_model::Difference difference : backend_->differences())
        warn(crash_model::warning_of(difference));
    if (has_hung) warn("a command reached --timeout; if it is only slow, raise that");
    if (silent_runs_ > 0) {
        warn("after an I/O error, the writer neither went on nor exited in time; what it would "
             "have done later was not tested");
    }
    if (ended_waits > 0) {
        warn("--quick ended the program while it waited after an I/O error; its later retries "
             "were not tested");
    }
    return backend_->conclude(report, evidence);
}

Result<Outcome> Executor::execute(
    Role role, std::uint64_t run, std::string_view lines, const std::function<bool()>& stop) {
    Outcome outcome{.role = role};
    const auto over = [&] { return backend_->status().ended || stop() || options_.interrupted(); };
    PROMTACT_TRY_ASSIGN(
        outcome.code,
        backend_->execute({{role, run, lines}, environment, notes_reads, over, repeatable_}));
    if (options_.interrupted()) return Error{Errc::cancelled, 0, "interrupted"};
    if (outcome.code.value_or(0) != 0) outcome.symptom = symptom_of(role, outcome.code, timeout);
    return outcome;
}

// A recovery may do twice the work of a clean start, and a busy host adds pauses of its own.
std::chrono::nanoseconds Executor::usual_limit() const {
    return std::chrono::ceil<std::chrono::duration<std::int64_t, std::deci>>(2 * slowest_) +
           std::chrono::seconds(1);
}

std::chrono::nanoseconds Executor::limit_of(Role role) const {
    const bool recovers = role == Role::checker || role == Role::writer;
    return recovers ? std::min(timeout, first_limit.value_or(timeout)) : timeout;
}

void Executor::note_hang(Outcome& outcome) {
    const std::chrono::nanoseconds limit = limit_of(outcome.role);
    outcome.symptom = symptom_of(outcome.role, std::nullopt, limit);
    outcome.hasty = limit < timeout;
    if (outcome.hasty) ++hasty_outcomes;
    has_hung = has_hung || (limit == plan_.timeout && outcome.role != Role::command);
}

bool Executor::stops_waiting(std::chrono::nanoseconds since_error) const {
    return plan_.quick && !patient &&
           since_error >
               2 * usual_answer + (waited_ < quick_waits_max ? quick_wait : quick_last_wait);
}

void Executor::note_wait(std::chrono::nanoseconds since_error, bool ended) {
    if (ended && stops_waiting(since_error)) ++ended_waits;
    waited_ += std::max(since_error - 2 * usual_answer, {});
}

Result<Outcome> Executor::run(Role role, std::uint64_t run, std::string_view lines) {
    const auto began = backend_->now();
    auto before_error = began;
    const auto late = [&] {
        const auto now = backend_->now();
        if (role != Role::command || !backend_->status().fault_fired) before_error = now;
        return now > began + limit_of(role) || stops_waiting(now - before_error);
    };
    PROMTACT_TRY_ASSIGN(Outcome outcome, execute(role, run, lines, late));
    if (role == Role::command) {
        latest_answer = backend_->now() - began;
        note_wait(backend_->now() - before_error, !outcome.code);
    }
    if (!outcome.code) note_hang(outcome);
    if (outcome.code == 0 && role == Role::checker)
        slowest_ = std::max<std::chrono::nanoseconds>(slowest_, backend_->now() - began);
    if (outcome.failed()) outcome.read_output(log(role));
    return outcome;
}

Result<Outcome> Executor::write(
    std::uint64_t run, std::string_view lines, const Enough& enough,
    crash_model::SyncFault::Kind fault) {
    using Kind = crash_model::SyncFault::Kind;
    using std::chrono::steady_clock;
    const crash_model::Status start = backend_->status();
    const steady_clock::time_point began = backend_->now();
    Enough goal = enough;
    std::uint64_t lines_before = start.lines;
    std::optional<steady_clock::time_point> since;
    std::chrono::nanoseconds delay_before{}; // reading stacks must not cost the recording its lines
    std::pair<std::uint64_t, steady_clock::time_point> last_change;
    bool awaits_reaction = false;
    std::chrono::nanoseconds reaction{};
    const auto stop = [&] {
        const crash_model::Status status = backend_->status();
        const steady_clock::time_point now = steady_clock::now();
        if (!enough.activity.empty()) options_.progress(status.lines, enough.activity);
        if (status.fault_fired && fault == Kind::hold) return true;
        if (status.fault_fired && std::exchange(fault, Kind::none) == Kind::fail) {
            // A program that is still starting may act on the error only at the end of recovery.
            goal = {
                .lines = enough.lines_after_error,
                .most = std::chrono::seconds(status.lines == start.lines ? 5 : 1)};
            awaits_reaction = true;
            lines_before = status.lines;
            since = now;
            delay_before = backend_->stack_delay();
        }
        if (status.operations != last_change.first) last_change = {status.operations, now};
        if (!since) delay_before = backend_->stack_delay();
        if (!since && status.lines > lines_before) {
            since = now;
            latest_answer = backend_->now() - began;
            slowest_ = std::max(slowest_, latest_answer);
        }
        if (!since) return backend_->now() > began + limit_of(Role::writer);
        if (status.lines > lines_before && std::exchange(awaits_reaction, false)) since = now;
        if (awaits_reaction && stops_waiting(reaction = now - *since)) return true;
        // The status can show a fault or a line just before it counts the operation.
        const std::chrono::nanoseconds pause = now - std::max(last_change.second, *since);
        if (awaits_reaction && silent_runs_ < patient_runs)
            return pause > retry_pause_max || now - *since > retries_max;
        const bool idle = pause > std::chrono::seconds(2);
        const bool done = idle || status.lines - lines_before >= goal.lines;
        const bool few = status.lines - lines_before < Enough::grace_lines;
        const std::chrono::nanoseconds most = few ? goal.most + goal.grace : goal.most;
        return now - *since >= (done ? goal.least : most + backend_->stack_delay() - delay_before);
    };
    PROMTACT_TRY_ASSIGN(Outcome outcome, execute(Role::writer, run, lines, stop));
    static_cast<void>(
        backend_->lines()); // status() does not count those that are still in the pipe
    const crash_model::Status status = backend_->status();
    const bool silent = awaits_reaction && !outcome.code && !status.ended;
    if (silent && !stops_waiting(reaction)) ++silent_runs_;
    note_wait(reaction, silent);
    if (!outcome.code && status.lines == start.lines && status.fault_fired == start.fault_fired)
        note_hang(outcome);
    outcome.read_output(log(Role::writer));
    return outcome;
}

} // namespace promtact::powercut
