// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/chaos/sandbox.hpp>
#include <promtact/sandbox/launch.hpp>

#include "machine/commands_internal.hpp"
#include "trial/station_internal.hpp"

namespace promtact::durability {
namespace {

// A writer may sleep between its retries, and do its harm after the last. One that hangs after
// every error would take hours, so only the first few that stay silent get this long.
constexpr std::chrono::seconds retry_pause_max(6);
constexpr std::chrono::seconds retries_max(15);
constexpr std::uint64_t patient_runs = 2;

// A new network namespace for each state would cost more than the state. With these two settings
// no socket outlives its process.
Result<void> forget_closed_sockets() {
    for (const char* name : {"tcp_max_tw_buckets", "tcp_fin_timeout"}) {
        const std::string path = std::string("/proc/sys/net/ipv4/") + name;
        const UniqueFd file(::open(path.c_str(), O_WRONLY | O_CLOEXEC));
        if (!file && errno == EROFS) return Error{Errc::denied, EROFS, "open " + path};
        if (!file) return Error::from_errno(errno, "open " + path);
        PROMTACT_TRY(write_all(file.get(), bytes_of("0"), path));
    }
    return {};
}

} // namespace

Station::Station(
    const Plan& plan, const RunOptions& options, netns::Fabric fabric, posix::Mount mount,
    BootImage base, UniqueFd files)
    : timeout(plan.timeout), plan_(plan), options_(options), fabric_(std::move(fabric)),
      mount_(std::move(mount)), base_(std::move(base)), files_(std::move(files)) {}

Result<Station>
Station::create(const Plan& plan, const RunOptions& options, OutsideLedger& ledger) {
    PROMTACT_TRY_ASSIGN(netns::Fabric fabric, netns::Fabric::for_one_node());
    // Every station has the same paths, each in a mount namespace of its own.
    return netns::run_inside(fabric.host(1), [&]() -> Result<Station> {
        PROMTACT_TRY(forget_closed_sockets());
        const std::filesystem::path disk = data_directory().parent_path();
        if (::unshare(CLONE_NEWNS) != 0 ||
            ::mount("promtact", work_directory, "tmpfs", MS_NODEV, "mode=755,size=512m") != 0 ||
            ::mkdir(disk.c_str(), 0755) != 0) {
            return Error::from_errno(errno, "prepare " + disk.string());
        }
        UniqueFd files(::open(work_directory, O_PATH | O_CLOEXEC));
        PROMTACT_TRY_ASSIGN(posix::Mount mount, posix::Mount::create(disk));
        PROMTACT_TRY_ASSIGN(auto base, BootImage::create(plan, ledger));
        return Station(
            plan, options, std::move(fabric), std::move(mount), std::move(base), std::move(files));
    });
}

std::filesystem::path Station::files() const {
    return fmt::format("/proc/self/fd/{}", files_.get());
}

std::filesystem::path Station::log(Role role) const {
    return files() / (name_of(role) + ".log");
}

Result<void> Station::boot(
    posix::Image start, const sandbox::Layer& outside, posix::RecordOptions options,
    bool quiet_outside) {
    options.bytes_max = plan_.memory_bytes;
    options.orders_stores = true;
    options.before_operation = [this, quiet_outside,
                                files = std::weak_ptr(base_.outside)](std::uint64_t index) {
        const auto alive = files.lock();
        if (alive && (!quiet_outside || mount_.status().fault_fired))
            alive->before_operation(index);
    };
    mount_.begin(std::move(start), options);
    PROMTACT_TRY_ASSIGN(machine_, base_.boot(plan_, fabric_, outside));
    return {};
}

Result<posix::Recording> Station::shut_down() {
    Result<posix::Recording> recording = mount_.end();
    PROMTACT_TRY_ASSIGN(outside_, base_.outside->end());
    return recording;
}

void Station::report_differences(Report& report) const {
    const auto warn = [&](const std::string& warning) {
        if (std::ranges::count(report.warnings, warning) == 0) report.warnings.push_back(warning);
    };
    for (const posix::Difference difference : mount_.differences())
        warn(posix::warning_of(difference));
    if (silent_runs_ > 0) {
        warn("after an I/O error, the writer neither went on nor exited in time; what it would "
             "have done later was not tested");
    }
}

Result<Outcome> Station::execute(
    Role role, std::uint64_t run, std::string_view lines, const std::function<bool()>& stop) {
    PROMTACT_ASSERT(machine_.has_value());
    PROMTACT_TRY_ASSIGN(
        PreparedCommand prepared,
        prepare_command(plan_, {role, run, lines}, files(), *machine_, base_));
    process::Options& options = prepared.options;
    if (role == Role::writer) options.out = mount_.output();
    if (role == Role::command && plan_.test) mount_.await_test();
    options.environment.insert(options.environment.end(), environment.begin(), environment.end());
    options.namespaces = {fabric_.host(1).fd()};
    // The host's HTTP proxy is unreachable from here.
    options.environment.insert(options.environment.end(), {"no_proxy=*", "NO_PROXY=*"});
    base_.outside->start(role == Role::checker);
    sandbox::Launch sandbox;
    const Result<void> started = sandbox.start(options, [&] {
        int error = prepared.enter();
        if (error == 0) error = mount_.watch_syncs();
        return error != 0 ? error : prepared.exec();
    });
    if (!started) return prepared.explain(started.error());
    PROMTACT_TRY(mount_.attach());
    Outcome outcome{.role = role};
    constexpr std::chrono::milliseconds tick(2);
    while (!outcome.code && !mount_.status().ended && !stop() && !options_.interrupted())
        outcome.code = sandbox.exit_code(mount_.serve(tick) ? std::chrono::milliseconds() : tick);
    if (!outcome.code) {
        if (mount_.status().fault_fired) sandbox.send_kill();
        mount_.release();
    }
    sandbox.kill();
    base_.outside->note_exit(outcome.code);
    if (options_.interrupted()) {
        static_cast<void>(base_.outside->files()); // for the ledger
        return Error{Errc::cancelled, 0, "interrupted"};
    }
    if (outcome.code.value_or(0) != 0) {
        outcome.symptom =
            fmt::format("the {} {}", name_of(role), chaos::describe_exit(*outcome.code));
    }
    return outcome;
}

Result<Outcome> Station::run(Role role, std::uint64_t run, std::string_view lines) {
    const auto deadline = base_.outside->now() - mount_.stack_delay() + timeout;
    const auto late = [&] { return base_.outside->now() - mount_.stack_delay() > deadline; };
    PROMTACT_TRY_ASSIGN(Outcome outcome, execute(role, run, lines, late));
    if (!outcome.code) {
        outcome.symptom =
            fmt::format("the {} did not end within {}", name_of(role), format_duration(timeout));
    }
    if (outcome.failed()) outcome.output = last_lines(log(role));
    return outcome;
}

Result<Outcome> Station::write(
    std::uint64_t run, std::string_view lines, const Enough& enough, posix::SyncFault::Kind fault) {
    using Kind = posix::SyncFault::Kind;
    using std::chrono::steady_clock;
    const posix::Status start = mount_.status();
    const steady_clock::time_point deadline = base_.outside->now() - mount_.stack_delay() + timeout;
    Enough goal = enough;
    std::uint64_t lines_before = start.lines;
    std::optional<steady_clock::time_point> since;
    std::chrono::nanoseconds delay_before{}; // reading stacks must not cost the recording its lines
    std::pair<std::uint64_t, steady_clock::time_point> last_change;
    bool awaits_reaction = false;
    const auto stop = [&] {
        const posix::Status status = mount_.status();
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
            delay_before = mount_.stack_delay();
        }
        if (status.operations != last_change.first) last_change = {status.operations, now};
        if (!since) delay_before = mount_.stack_delay();
        if (!since && status.lines > lines_before) since = now;
        if (!since) return base_.outside->now() - mount_.stack_delay() > deadline;
        if (status.lines > lines_before && std::exchange(awaits_reaction, false)) since = now;
        // The status can show a fault or a line just before it counts the operation.
        const std::chrono::nanoseconds pause = now - std::max(last_change.second, *since);
        if (awaits_reaction && silent_runs_ < patient_runs)
            return pause > retry_pause_max || now - *since > retries_max;
        const bool idle = pause > std::chrono::seconds(2);
        const bool done = idle || status.lines - lines_before >= goal.lines;
        const bool few = status.lines - lines_before < Enough::grace_lines;
        const std::chrono::nanoseconds most = few ? goal.most + goal.grace : goal.most;
        return now - *since >= (done ? goal.least : most + mount_.stack_delay() - delay_before);
    };
    PROMTACT_TRY_ASSIGN(Outcome outcome, execute(Role::writer, run, lines, stop));
    static_cast<void>(mount_.lines()); // status() does not count those that are still in the pipe
    const posix::Status status = mount_.status();
    if (awaits_reaction && !outcome.code && !status.ended) ++silent_runs_;
    if (!outcome.code && status.lines == start.lines && status.fault_fired == start.fault_fired)
        outcome.symptom = "the writer acknowledged nothing within " + format_duration(timeout);
    outcome.output = last_lines(log(Role::writer));
    return outcome;
}

} // namespace promtact::durability
