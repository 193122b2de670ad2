// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <cerrno>
#include <csignal>

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <promtact/base/clock.hpp>
#include <promtact/base/os/process.hpp>
#include <promtact/base/text.hpp>
#include <promtact/cli/word.hpp>
#include <promtact/http/client.hpp>

#include "http_probe_internal.hpp"
#include "probe_account_internal.hpp"
#include "prober_internal.hpp"
#include "selection_internal.hpp"
#include "support/peer/socket_internal.hpp"

namespace promtact::gates::stalls {
namespace {

// A late probe may go on for this many timeouts. Its answer shows when the outage ended, and each
// abandoned request may keep a connection of a server that is already in trouble.
constexpr std::uint64_t timeouts_until_kill = 10;

struct ProbePlan {
    ProbeAccount account{};
    ProbeTimes times{};
    std::string command{}; // empty for a URL
    std::string request{};
    std::vector<peer::Address> addresses{};
};

// The caller is a subreaper, so this also finds those that have left the probe's process group.
void end_descendants() {
    const Selection self{.main = {.pid = static_cast<std::uint32_t>(::getpid())}};
    for (pid_t reaped = 0; (reaped = ::waitpid(-1, nullptr, WNOHANG)) >= 0;) {
        if (reaped > 0) continue;
        for (const std::uint32_t number : self.processes()) {
            // Only the PID of a child cannot have been reused.
            const auto pid = static_cast<pid_t>(number);
            if (::waitpid(pid, nullptr, WNOHANG) == 0) ::kill(pid, SIGKILL);
        }
        MonotonicClock{}.sleep(std::chrono::milliseconds{50});
    }
}

// The prober's process.
class ProbeLoop {
  public:
    ProbeLoop(const ProbePlan& plan, int channel) : plan_(plan), channel_(channel) {}

    [[noreturn]] void run() {
        // Without a terminal, a probe can neither ask for a password nor type into root's shell.
        ::setsid();
        for (const int number : {SIGINT, SIGTERM, SIGHUP})
            static_cast<void>(std::signal(number, SIG_IGN));
        static_cast<void>(std::signal(SIGCHLD, SIG_DFL));
        ::prctl(PR_SET_CHILD_SUBREAPER, 1L);
        const UniqueFd null{::open("/dev/null", O_RDWR | O_CLOEXEC)};
        const int error = null ? plan_.account.assume() : errno;
        for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO})
            if (stream != channel_) ::dup2(null.get(), stream);
        ::send(channel_, &error, sizeof error, MSG_NOSIGNAL);
        if (error != 0 || ::recv(channel_, &origin_ns_, sizeof origin_ns_, 0) <= 0) ::_exit(0);
        while (!dismissed_) {
            // A suspended watch reads no events. Waiting for it must not count as a probe's time.
            if (!ready_by({channel_, POLLOUT, 0}, now_ns() + second_ns) || dismissed_) continue;
            began_ns_ = now_ns();
            late_ = false;
            tell(ProbeEvent::began);
            plan_.command.empty() ? fetch() : execute();
            end_descendants();
            ready_by({-1, 0, 0}, now_ns() + plan_.times.interval_ns);
        }
        ::_exit(0);
    }

  private:
    [[nodiscard]] std::uint64_t now_ns() const { return MonotonicClock{}.now_ns() - origin_ns_; }

    void tell(ProbeEvent::Kind kind, int code = 0) const {
        const ProbeEvent event{kind, code, now_ns()};
        ::send(channel_, &event, sizeof event, MSG_NOSIGNAL);
    }

    // Returns early if the watch has ended.
    bool ready_by(pollfd awaited, std::uint64_t deadline_ns) {
        std::array<pollfd, 2> polled{awaited, pollfd{channel_, POLLIN, 0}};
        const std::chrono::nanoseconds left(deadline_ns - std::min(deadline_ns, now_ns()));
        peer::wait_until(polled, peer::now() + left);
        dismissed_ = polled[1].revents != 0;
        return polled[0].revents != 0;
    }

    // False, and the watch is told, once the probe is to be given up.
    bool has_time() {
        const std::uint64_t timeouts = (now_ns() - began_ns_) / plan_.times.timeout_ns;
        if (timeouts > 0 && !std::exchange(late_, true)) tell(ProbeEvent::late);
        if (timeouts >= timeouts_until_kill) tell(ProbeEvent::abandoned);
        return timeouts < timeouts_until_kill && !dismissed_;
    }

    bool await(int fd, short events) {
        while (has_time()) {
            const std::uint64_t timeouts = late_ ? timeouts_until_kill : 1;
            if (ready_by({fd, events, 0}, began_ns_ + timeouts * plan_.times.timeout_ns))
                return true;
        }
        return false;
    }

    void execute() {
        // Every user can read a process's arguments, but not its environment.
        process::Options shell{
            .argv = {"/bin/sh", "-c", "eval \"$PROMTACT_PROBE\""},
            .environment = plan_.account.environment(),
            .inherit_environment = false,
            .log = "/dev/null",
            .before_exec = [this] { return plan_.account.confine(); }};
        shell.environment.push_back("PROMTACT_PROBE=" + plan_.command);
        Result<process::Process> child = process::Process::start(shell);
        if (!child) return tell(ProbeEvent::not_started, child.error().sys_errno);
        const UniqueFd end{static_cast<int>(::syscall(SYS_pidfd_open, child->pid(), 0))};
        if (end && !await(end.get(), POLLIN)) return;
        // An old kernel or a sandbox has no pidfd.
        for (; !end && child->running(); ready_by({-1, 0, 0}, now_ns() + second_ns / 200))
            if (!has_time()) return;
        const int code = child->kill().code;
        tell(code == 0 ? ProbeEvent::succeeded : ProbeEvent::exit_code, code);
    }

    void fetch() {
        int error = 0;
        for (const peer::Address& address : plan_.addresses) {
            const Result<UniqueFd> socket = peer::stream_socket(address);
            if (!socket) continue;
            const int fd = socket->get();
            error = ::connect(fd, address.raw(), address.size) == 0 ? EINPROGRESS : errno;
            if (error != EINPROGRESS) continue;
            if (!await(fd, POLLOUT)) return;
            // The request fits the buffer of a new socket.
            if (::send(fd, plan_.request.data(), plan_.request.size(), MSG_NOSIGNAL) >= 0)
                return read_response(fd);
            error = errno;
        }
        if (error == 0) return tell(ProbeEvent::not_started, errno);
        tell(ProbeEvent::connection, error);
    }

    void read_response(int fd) {
        constexpr std::size_t response_bytes_max = 64 << 10; // a longer one counts by its status
        std::string received;
        std::array<char, 16 << 10> buffer{};
        while (await(fd, POLLIN)) {
            const ssize_t got = ::recv(fd, buffer.data(), buffer.size(), 0);
            if (got < 0 && peer::try_again()) continue;
            if (got < 0) return tell(ProbeEvent::connection, errno);
            received.append(buffer.data(), static_cast<std::size_t>(got));
            const auto response = http::parse_response(received, got == 0, response_bytes_max);
            if (!response) continue;
            const auto status = static_cast<int>(response->status);
            return tell(
                status / 100 == 2 ? ProbeEvent::succeeded : ProbeEvent::http_status, status);
        }
    }

    const ProbePlan& plan_;
    int channel_;
    std::uint64_t origin_ns_ = 0;
    std::uint64_t began_ns_ = 0;
    bool late_ = false;
    bool dismissed_ = false;
};

Result<ProbePlan> plan_probe(const WatchOptions& options, std::uint32_t server) {
    const auto ns_or = [](std::chrono::nanoseconds given, std::uint64_t fallback) {
        return given.count() > 0 ? static_cast<std::uint64_t>(given.count()) : fallback;
    };
    ProbePlan plan;
    plan.times.timeout_ns = ns_or(options.probe_timeout, options.profile.election_timeout_ns);
    plan.times.interval_ns = ns_or(options.probe_interval, plan.times.timeout_ns / 2);
    PROMTACT_TRY_ASSIGN(plan.account, find_probe_account(options.probe_user, server));
    const std::string_view text = strings::trimmed(options.probe);
    if (text.empty()) return Error{Errc::invalid_argument, 0, "--probe is blank"};
    if (!is_url(text)) {
        plan.command = text;
        return plan;
    }
    PROMTACT_TRY_ASSIGN(const HttpProbe http, parse_probe_url(text));
    // Only once, because a slow name server is no outage of this server.
    const auto addresses = peer::resolve(http.address);
    if (!addresses)
        return Error{Errc::invalid_argument, 0, "--probe: the URL's host is unknown or a wildcard"};
    plan.addresses = *addresses;
    plan.request = http.request;
    return plan;
}

} // namespace

Result<void> Prober::start(const WatchOptions& options, std::uint32_t server) {
    PROMTACT_ASSERT(!started());
    PROMTACT_TRY_ASSIGN(const ProbePlan plan, plan_probe(options, server));
    times_ = plan.times;
    user_ = harness::printable(plan.account.name);
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0)
        return Error::from_errno(errno, "--probe: create a socket pair");
    channel_ = UniqueFd{ends[0]};
    UniqueFd theirs{ends[1]};
    pid_ = ::fork();
    if (pid_ < 0) return Error::from_errno(errno, "--probe: fork");
    if (pid_ == 0) {
        channel_.reset();
        ProbeLoop(plan, theirs.get()).run();
    }
    theirs.reset();
    int error = ECHILD;
    while (::recv(channel_.get(), &error, sizeof error, 0) < 0 && errno == EINTR) {
    }
    if (error == 0) return {};
    return Error::from_errno(
        error, "--probe: running it as " + user_ +
                   " needs CAP_SETUID and CAP_SETGID; --probe-user chooses another user");
}

// A probe that waits for a hung disk cannot be killed, so this wait has a limit.
Prober::~Prober() {
    channel_.reset();
    for (int left = 200; started() && left > 0 && ::waitpid(pid_, nullptr, WNOHANG) == 0; --left)
        MonotonicClock{}.sleep(std::chrono::milliseconds{10});
}

void Prober::begin(std::uint64_t origin_ns) {
    PROMTACT_ASSERT(started());
    ::send(channel_.get(), &origin_ns, sizeof origin_ns, MSG_NOSIGNAL);
}

std::vector<ProbeEvent> Prober::events() {
    std::vector<ProbeEvent> all;
    for (ProbeEvent event; started() && !lost_;) {
        const ssize_t got = ::recv(channel_.get(), &event, sizeof event, MSG_DONTWAIT);
        if (got < 0 && peer::try_again()) break;
        lost_ = got <= 0;
        if (!lost_) all.push_back(event);
    }
    return all;
}

bool Prober::owns(std::uint32_t pid) const {
    return started() && ::getsid(static_cast<pid_t>(pid)) == pid_;
}

} // namespace promtact::gates::stalls
