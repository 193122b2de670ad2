// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <cerrno>

#include <elf.h>
#include <fcntl.h>
#include <unistd.h>

#include <promtact/base/clock.hpp>
#include <promtact/base/text.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/watch.hpp>
#include <promtact/harness/word.hpp>

#include "framework/host/host_text_internal.hpp"
#include "metrics_server_internal.hpp"
#include "observer_internal.hpp"
#include "report_internal.hpp"

namespace promtact::gates {
namespace stalls {
namespace {

constexpr std::chrono::milliseconds poll_interval{100};
constexpr std::chrono::seconds grace_time{3}; // for the call in progress when the watch ends

// From /proc/PID/status. Errors: not_found also for a zombie; invalid_argument for a thread
Result<DiskUser> find_server(std::uint32_t pid) {
    const std::string number = std::to_string(pid);
    const std::string status = read_fact("/proc/" + number + "/status").value_or("");
    const auto field = [&](const char* key) { return line_value(status, key, ':').value_or(""); };
    if (status.empty() || (field("State").starts_with('Z') && field("Threads") == "1"))
        return Error{Errc::not_found, 0, "-pid: process " + number};
    if (field("Tgid") != number) {
        return Error{
            Errc::invalid_argument, 0, "-pid: " + number + " is a thread of " + field("Tgid")};
    }
    return DiskUser{.command = harness::printable(field("Name")), .pid = pid};
}

// Its system calls have other numbers.
bool is_32_bit(std::uint32_t pid) {
    const std::string path = "/proc/" + std::to_string(pid) + "/exe";
    const UniqueFd program{::open(path.c_str(), O_RDONLY | O_CLOEXEC)};
    char width = 0;
    return ::pread(program.get(), &width, 1, EI_CLASS) == 1 && width == ELFCLASS32;
}

// By kind; empty where there is nothing to say.
std::array<std::string, 4> untimed_paths(const Observer& observer, const OpenFiles& files) {
    const auto missed = observer.missed();
    const bool blind = !observer.known().not_traced.empty() && !files.visible;
    return {
        files.has_ring || missed.ring_calls > 0 ? "what the server submits through io_uring" : "",
        missed.aio_calls > 0 ? "what the server submits through Linux AIO (io_submit)" : "",
        missed.lost > 0 ? grouped(missed.lost) + " calls, because a buffer was full" : "",
        blind ? "the server's disks, which only its own user and root can find" : ""};
}

class Watch {
  public:
    Watch(const WatchOptions& options, DiskUser server)
        : options_(options), server_(std::move(server)), files_(read_open_files(options.pid)),
          observer_(
              {.tracer = {options.pid, static_cast<std::uint64_t>(options.slow.count())},
               .devices = files_.devices,
               .not_traced = is_32_bit(options.pid) ? "a 32-bit program cannot be traced" : "",
               .on_stall = [this](const Stall& stall) { print(stall); }}) {}

    WatchReport run(MetricsServer& metrics) {
        const Circumstances& known = observer_.known();
        options_.on_notice(
            "watching " + user_text(server_) + " for stalls of " + duration_text(known.slow_ns) +
            " or more");
        if (!known.not_traced.empty()) options_.on_notice(estimate_caveat(known));
        const auto end_ns = static_cast<std::uint64_t>(options_.duration.count());
        peer::Time due = peer::now();
        while (!options_.interrupted() && (end_ns == 0 || known.watched_ns < end_ns)) {
            metrics.serve(due, [this] { return scrape(); });
            if (const std::chrono::nanoseconds late = peer::now() - due; late > poll_interval)
                observer_.overslept(static_cast<std::uint64_t>(late.count()));
            due = peer::now() + poll_interval;
            observer_.poll();
            if (known.watched_ns < checked_ns_ + second_ns / 2) continue;
            checked_ns_ = known.watched_ns;
            announce();
            if (!find_server(options_.pid)) break;
        }
        await_open_call();
        if (!find_server(options_.pid)) {
            options_.on_notice("the process has ended");
            observer_.note_end();
        }
        observer_.finish();
        return report();
    }

  private:
    void print(const Stall& stall) const {
        options_.on_stall(strings::joined(stall_cells(stall, started_), "  "));
    }

    // What cannot wait for the summary, once each.
    void announce() {
        if (observer_.known().failed_calls > 0 && !std::exchange(announced_error_, true))
            options_.on_notice(errors_text(observer_.known()));
        const auto paths = untimed_paths(observer_, files_);
        for (std::size_t at = 0; at < paths.size(); ++at) {
            if (!paths[at].empty() && !std::exchange(announced_[at], true))
                options_.on_notice("not timed: " + paths[at]);
        }
        const auto open = observer_.unfinished();
        if (!open || open->took_ns < second_ns || open->at_ns == announced_at_ns_) return;
        announced_at_ns_ = open->at_ns;
        print(*open);
    }

    // Only a call that returns is split in full.
    void await_open_call() {
        const peer::Time deadline = peer::now() + grace_time;
        const std::uint64_t end_ns = observer_.known().watched_ns;
        for (auto open = observer_.unfinished();
             open && open->at_ns < end_ns && peer::now() < deadline; open = observer_.unfinished())
            MonotonicClock{}.sleep(poll_interval / 5);
    }

    std::string scrape() {
        observer_.poll();
        const auto missed = observer_.missed();
        return metrics_text(
            observer_.ledger(),
            {.traced = observer_.known().not_traced.empty(),
             .untimed_calls = missed.lost + missed.ring_calls + missed.aio_calls,
             .unfinished_ns = observer_.unfinished().value_or(Stall{}).took_ns,
             .failed_calls = observer_.known().failed_calls,
             .up = find_server(options_.pid).has_value()});
    }

    [[nodiscard]] WatchReport report() const {
        Watched watched{server_, started_, observer_.known(), observer_.ledger()};
        for (const std::string& path : untimed_paths(observer_, files_))
            if (!path.empty()) watched.known.untimed.push_back(path);
        watched.assessment = assess(watched.ledger, watched.known);
        return {
            outcome_exits[watched.assessment.outcome], summary_text(watched), summary_json(watched),
            summary_page(watched)};
    }

    const WatchOptions& options_;
    DiskUser server_;
    OpenFiles files_;
    Observer observer_;
    std::int64_t started_ = unix_seconds_now();
    std::uint64_t checked_ns_ = 0;
    std::array<bool, 4> announced_{};
    bool announced_error_ = false;
    std::optional<std::uint64_t> announced_at_ns_{};
};

} // namespace
} // namespace stalls

Result<WatchReport> watch_server(const WatchOptions& options) {
    PROMTACT_ASSERT(options.slow.count() > 0);
    PROMTACT_TRY_ASSIGN(stalls::DiskUser server, stalls::find_server(options.pid));
    stalls::MetricsServer metrics;
    if (!options.metrics_address.empty()) {
        PROMTACT_TRY_ASSIGN(const std::string bound, metrics.listen(options.metrics_address));
        options.on_notice("metrics: http://" + bound + "/metrics");
    }
    return stalls::Watch(options, std::move(server)).run(metrics);
}

} // namespace promtact::gates
