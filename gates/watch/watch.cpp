// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <cerrno>
#include <filesystem>
#include <map>

#include <elf.h>
#include <fcntl.h>
#include <unistd.h>

#include <promtact/base/clock.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/cli/word.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/watch/watch.hpp>

#include "metrics_server_internal.hpp"
#include "observer_internal.hpp"
#include "prober_internal.hpp"
#include "report_internal.hpp"
#include "selection_internal.hpp"

namespace promtact::gates {
namespace stalls {
namespace {

constexpr std::chrono::milliseconds poll_interval{100};
constexpr std::chrono::seconds grace_time{3}; // for the call in progress when the watch ends

// Its system calls have other numbers.
bool is_32_bit(std::uint32_t pid) {
    const std::string path = format_text("/proc/{}/exe", pid);
    const UniqueFd program{::open(path.c_str(), O_RDONLY | O_CLOEXEC)};
    char width = 0;
    return ::pread(program.get(), &width, 1, EI_CLASS) == 1 && width == ELFCLASS32;
}

bool has_own_network(std::uint32_t pid) {
    std::error_code hidden;
    const auto ours = std::filesystem::read_symlink("/proc/self/ns/net", hidden);
    const auto its = std::filesystem::read_symlink(format_text("/proc/{}/ns/net", pid), hidden);
    return !hidden && its != ours;
}

// The oldest processes of a server, such as PostgreSQL's writers, show its disks.
OpenFiles files_of(const Selection& server) {
    constexpr int processes_read = 16;
    OpenFiles files = read_open_files(server.main.pid);
    int left = processes_read;
    for (const std::uint32_t pid : server.processes()) {
        if (pid == server.main.pid || left-- <= 0) continue;
        std::ranges::copy(read_open_files(pid).devices, std::back_inserter(files.devices));
    }
    return files;
}

class Watch {
  public:
    Watch(const WatchOptions& options, Selection server, Prober& prober)
        : options_(options), server_(std::move(server)), files_(files_of(server_)), prober_(prober),
          outages_(prober.times(), is_young(server_.main.pid)), observer_(observer_options()) {
        adopt(processes());
        // A process may have started a child just before it was adopted, or be writing to one.
        adopted_.clear();
        adopt(processes());
    }

    Result<WatchReport> run(MetricsServer& metrics) {
        const Circumstances& known = observer_.known();
        options_.on_notice(
            "watching " + server_text(server_.main, cgroup()) + " for stalls of " +
            duration_text(known.slow_ns) + " or more" +
            (prober_.started() ? "" : ", without a probe"));
        if (!known.not_traced.empty()) options_.on_notice(estimate_caveat(known));
        if (prober_.started()) begin_probing();
        const auto end_ns = static_cast<std::uint64_t>(options_.duration.count());
        peer::Time due = peer::now();
        while (!options_.interrupted() && (end_ns == 0 || known.watched_ns < end_ns)) {
            metrics.serve(due, [this] { return scrape(); });
            // In a pause of the whole machine, the threads of an idle server seem to stay idle.
            if (const std::chrono::nanoseconds late = peer::now() - due; late > poll_interval)
                observer_.overslept(static_cast<std::uint64_t>(late.count()));
            due = peer::now() + poll_interval;
            if (!follow() || prober_.lost()) break;
            if (mistyped_) return *mistyped_;
            if (known.watched_ns < checked_ns_ + second_ns / 2) continue;
            checked_ns_ = known.watched_ns;
            announce();
            release_departed();
        }
        if (probe() == nullptr) await_open_call();
        follow();
        if (mistyped_) return *mistyped_;
        if (probe() != nullptr) outages_.finish({known, {}, observer_.open_stalls()});
        observer_.finish();
        return report();
    }

  private:
    Observer::Options observer_options() {
        Limits limits{options_.profile.election_timeout_ns};
        // Whoever allows the probe more time accepts such waits.
        if (prober_.started())
            limits.hang_ns = std::max(limits.hang_ns, prober_.times().timeout_ns);
        const auto slow_ns = static_cast<std::uint64_t>(options_.slow.count());
        return {
            .pid = server_.main.pid,
            .tracer = {slow_ns, std::max(slow_ns, limits.slow_wait_ns())},
            .limits = limits,
            .devices = files_.devices,
            .not_traced = is_32_bit(server_.main.pid) ? "a 32-bit program cannot be traced" : "",
            .on_stall =
                [this](const Stall& stall) {
                    print(stall);
                    if (prober_.started()) ended_stalls_.push_back(stall);
                },
            .on_crash = [this](const Exit& crash) { options_.on_notice(crash.text()); },
            .owner_of = [this](std::uint32_t thread) { return server_.owner_of(thread); }};
    }

    [[nodiscard]] std::string cgroup() const { return harness::printable(server_.cgroup); }

    // The watch may run in the server's cgroup.
    [[nodiscard]] Processes processes() const {
        Processes listed = server_.processes();
        std::erase_if(listed, [this](std::uint32_t pid) { return prober_.owns(pid); });
        return listed;
    }

    [[nodiscard]] const ProbeTotals* probe() const {
        return prober_.started() ? &outages_.totals() : nullptr;
    }

    [[nodiscard]] std::optional<Hang> hang_of(const Stall& stall) const {
        return stall.hang(observer_.ledger().limits.hang_ns);
    }

    void begin_probing() {
        options_.on_notice(
            "probing as user " + prober_.user() + " every " +
            duration_text(prober_.times().interval_ns) + ", with a timeout of " +
            duration_text(prober_.times().timeout_ns));
        if (has_own_network(server_.main.pid)) {
            options_.on_notice(
                "the server is in another network namespace, so its localhost is not the probe's");
        }
        prober_.begin(observer_.began_ns());
    }

    // No server makes the shell miss a program, so these failures of the first probe are the
    // user's.
    void check_first_probe(const ProbeEvent& event) {
        if (event.kind <= ProbeEvent::late || std::exchange(probed_, true)) return;
        const bool unknown =
            event.kind == ProbeEvent::exit_code && (event.code == 126 || event.code == 127);
        if (unknown || event.kind == ProbeEvent::not_started) {
            mistyped_ = Error{
                Errc::invalid_argument, 0,
                "--probe " + event.text() + ": a program is missing, or user " + prober_.user() +
                    " may not run it; a URL must begin with http://"};
        } else if (event.kind != ProbeEvent::succeeded) {
            options_.on_notice(
                "the first probe " + event.text() +
                "; if the server is up, try the probe as user " + prober_.user());
        }
    }

    void follow_probe(const std::vector<ProbeEvent>& events) {
        const Circumstances& known = observer_.known();
        for (const ProbeEvent& event : events)
            check_first_probe(event);
        const auto open = events.empty() ? std::vector<Stall>{} : observer_.open_stalls();
        for (const Outage& outage : outages_.update(events, {known, ended_stalls_, open}))
            print(outage);
        for (const Stall& stall : ended_stalls_)
            if (const auto hang = hang_of(stall)) outages_.note_hang(stall, hang->wait);
        ended_stalls_.clear();
        if (outages_.wants_sample(known.watched_ns))
            outages_.sample(read_threads(processes()), known.watched_ns);
        const bool lasts = outages_.open_ns(known.watched_ns) >= prober_.times().timeout_ns;
        if (lasts && std::exchange(announced_outage_, probe()->outages) != probe()->outages)
            print(outages_.so_far(known.watched_ns, {known, {}, observer_.open_stalls()}));
    }

    // False if the server has ended for good.
    bool follow() {
        const std::vector<ProbeEvent> events = prober_.events();
        const bool goes_on = follow_server();
        if (prober_.started()) follow_probe(events);
        return goes_on;
    }

    void adopt(const Processes& listed) {
        std::erase_if(adopted_, [&](const auto& one) { return !listed.contains(one.first); });
        for (const std::uint32_t pid : listed)
            if (!adopted_.contains(pid)) adopted_[pid] = observer_.adopt(pid);
    }

    // Takes in what happened, and which processes came and went. False if none can come any more.
    bool follow_server() {
        const bool by_pid = server_.cgroup.empty();
        const Processes listed = by_pid ? Processes{} : processes();
        const std::uint32_t pid = server_.main.pid;
        const Result<DiskUser> main = find_process(pid);
        const bool lives = by_pid ? main.has_value() : listed.contains(pid);
        if (lives && main) server_.main = *main; // an exec changes its name
        observer_.poll();
        if (!lives && !observer_.known().ended) {
            options_.on_notice("the process has ended");
            observer_.note_end();
        }
        if (by_pid) return lives;
        if (observer_.known().ended) replace_main(listed);
        adopt(listed);
        return true;
    }

    void replace_main(const Processes& listed) {
        const std::optional<DiskUser> next = oldest_of(listed);
        if (!next) return observer_.note_absence();
        server_.main = *next;
        observer_.set_main(next->pid, !adopted_.contains(next->pid));
        options_.on_notice("now watching " + user_text(*next));
    }

    void release_departed() {
        if (server_.cgroup.empty()) return;
        Processes members;
        for (const auto& [pid, on_host] : adopted_)
            members.insert(on_host);
        observer_.keep_only(members);
    }

    // By kind; empty where there is nothing to say.
    [[nodiscard]] std::array<std::string, 4> untimed_paths() const {
        const auto missed = observer_.missed();
        const std::uint64_t blind_ns = observer_.known().blind_ns;
        const bool hidden = !observer_.known().not_traced.empty() && !files_.visible;
        return {
            missed.requests > 0
                ? "requests of io_uring or Linux AIO whose start or end is not visible"
                : "",
            missed.lost > 0 ? grouped(missed.lost) + " calls or threads, because a buffer was full"
                            : "",
            blind_ns > 0 ? duration_text(blind_ns) +
                               " in which the watch did not run, as in a pause of the whole machine"
                         : "",
            hidden ? "the server's disks, which only its own user and root can find" : ""};
    }

    void print(const Stall& stall) const {
        options_.on_stall(strings::joined(stall_cells(stall, started_), "  "));
    }

    void print(const Outage& outage) const {
        const auto cells = outage_cells(outage, started_);
        options_.on_stall(cells[0] + "  " + cells[1] + "  outage: " + cells[2] + ". " + cells[3]);
    }

    // What cannot wait for the summary, once each.
    void announce() {
        if (observer_.known().failed_calls > 0 && !std::exchange(announced_error_, true))
            options_.on_notice(errors_text(observer_.known()));
        const auto paths = untimed_paths();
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
        while (peer::now() < deadline) {
            const auto open = observer_.unfinished();
            if (!open || open->at_ns >= end_ns || open->split[absent] > 0) return;
            MonotonicClock{}.sleep(poll_interval / 5);
            observer_.poll();
        }
    }

    std::string scrape() {
        follow();
        const auto missed = observer_.missed();
        Split hang_ns{};
        for (const Stall& stall : observer_.open_stalls()) {
            if (const auto hang = hang_of(stall))
                hang_ns[hang->wait] = std::max(hang_ns[hang->wait], hang->ns);
        }
        return metrics_text(
            observer_.ledger(),
            {.known = observer_.known(),
             .untimed_calls = missed.lost + missed.requests + outages_.totals().missed,
             .unfinished_ns = observer_.unfinished().value_or(Stall{}).took_ns,
             .probe = probe(),
             .outage_ns = outages_.open_ns(observer_.known().watched_ns),
             .hang_ns = hang_ns});
    }

    [[nodiscard]] WatchReport report() const {
        Watched watched{server_.main, started_, observer_.known(), observer_.ledger()};
        watched.cgroup = cgroup();
        watched.profile = options_.profile.name;
        for (const std::string& path : untimed_paths())
            if (!path.empty()) watched.known.untimed.push_back(path);
        watched.known.is_etcd = server_.main.command == "etcd";
        ProbeTotals totals = outages_.totals();
        if (prober_.lost()) ++totals.missed;
        if (prober_.started()) watched.probe = &totals;
        watched.assessment = assess(watched.ledger, watched.known, watched.probe);
        return {
            outcome_exits[watched.assessment.outcome], summary_text(watched), summary_json(watched),
            summary_page(watched)};
    }

    const WatchOptions& options_;
    Selection server_;
    OpenFiles files_;
    Prober& prober_;
    Outages outages_;
    std::vector<Stall> ended_stalls_{}; // that outages_ has not seen yet
    Observer observer_;
    std::int64_t started_ = unix_seconds_now();
    std::map<std::uint32_t, std::uint32_t> adopted_{}; // our PIDs, and those on the host
    std::uint64_t checked_ns_ = 0;
    bool probed_ = false;
    std::optional<Error> mistyped_{};
    std::uint64_t announced_outage_ = UINT64_MAX;
    std::array<bool, 4> announced_{};
    bool announced_error_ = false;
    std::optional<std::uint64_t> announced_at_ns_{};
};

} // namespace
} // namespace stalls

Result<WatchReport> watch_server(const WatchOptions& options) {
    PROMTACT_ASSERT(options.slow.count() > 0);
    PROMTACT_TRY_ASSIGN(stalls::Selection server, stalls::select_server(options));
    // First, so that its process holds neither the port nor the tracer.
    stalls::Prober prober;
    if (!options.probe.empty()) PROMTACT_TRY(prober.start(options, server.main.pid));
    stalls::MetricsServer metrics;
    if (!options.metrics_address.empty()) {
        PROMTACT_TRY_ASSIGN(const std::string bound, metrics.listen(options.metrics_address));
        options.on_notice("metrics: http://" + bound + "/metrics");
    }
    return stalls::Watch(options, std::move(server), prober).run(metrics);
}

} // namespace promtact::gates
