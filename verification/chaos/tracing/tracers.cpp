// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>

#include <pthread.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <promtact/trace/ignored_signals.hpp>

#include "call_holder_internal.hpp"
#include "plan/roles_internal.hpp"
#include "tracers_internal.hpp"

namespace promtact::chaos {
namespace {

constexpr int wake_signal = SIGURG; // ignored by default, so a handler changes little

// Lets the signal interrupt the calling thread's wait for its tracees.
void accept_wake_signal() {
    struct sigaction action {};
    action.sa_handler = [](int) {};
    ::sigaction(wake_signal, &action, nullptr);
    sigset_t wake;
    ::sigemptyset(&wake);
    ::sigaddset(&wake, wake_signal);
    ::pthread_sigmask(SIG_UNBLOCK, &wake, nullptr);
}

// The program asks to be traced with one byte, to which the kernel adds its pid as we see it.
// An `error` other than 0 refuses the request. Returns that pid, or 0 if it is not traced.
int attach_to_requester(int channel, int error) {
    char byte = 0;
    iovec data{&byte, 1};
    alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(ucred))> control{};
    msghdr message{nullptr, 0, &data, 1, control.data(), control.size(), 0};
    ssize_t got = 0;
    while ((got = ::recvmsg(channel, &message, 0)) < 0 && errno == EINTR) {
    }
    if (got != 1 || message.msg_controllen < CMSG_LEN(sizeof(ucred))) return 0;
    ucred sender{};
    std::memcpy(&sender, control.data() + CMSG_LEN(0), sizeof sender);
    if (error == 0) error = process::attach_clock_tracer(sender.pid);
    ::send(channel, &error, sizeof error, MSG_NOSIGNAL);
    accept_wake_signal();
    return error == 0 ? sender.pid : 0;
}

// Async-signal-safe. Returns 0 or an errno.
int request_tracing(int channel) {
    int error = EPIPE;
    if (::send(channel, "", 1, MSG_NOSIGNAL) != 1 || ::recv(channel, &error, sizeof error, 0) < 0)
        return errno;
    return error;
}

} // namespace

bool needs_own_clock(const Plan& plan, std::uint32_t node) {
    return std::ranges::any_of(plan.faults, [&](const auto& entry) {
        const Fault& fault = entry.second;
        return fault.kind == FaultKind::clock && may_select(plan.cluster, fault.a, node);
    });
}

Result<void> check_clock_support(const Plan& plan, const netns::Namespace& where) {
    const auto is_clock = [](const auto& entry) { return entry.second.kind == FaultKind::clock; };
    if (std::ranges::none_of(plan.faults, is_clock)) return {};
    return Tracers(true).check_host(where, "clock faults");
}

Tracers::~Tracers() {
    for (Tracer& tracer : tracers_)
        tracer.thread.join();
}

Result<void> Tracers::check_host(const netns::Namespace& where, const std::string& users) {
    const trace::SeccompProgram filter = file_call_filter(CallTraps::Stops::syncs);
    const Result<sandbox::Sandbox> started = start(where, {.argv = {"/bin/true"}}, [&] {
        return filter.install(SECCOMP_FILTER_FLAG_SPEC_ALLOW);
    });
    if (started) return {};
    const int error = started.error().sys_errno;
    return Error{
        error == EPERM || error == EACCES ? Errc::denied : Errc::unsupported, error,
        users + " need ptrace and CONFIG_SECCOMP_FILTER, on x86-64 or arm64"};
}

void Tracers::jump(std::int64_t ns) {
    PROMTACT_ASSERT(shifts_);
    const std::int64_t offset = state_.offset_ns += ns;
    // A signal just before the wait is lost, so it is repeated. A tracer that does not respond is
    // busy, perhaps with a page on a stalled disk, and looks at the offset before it waits again.
    constexpr int signals_max = 2000;
    for (Tracer& tracer : tracers_) {
        for (int sent = 0; sent < signals_max && !tracer.done && tracer.followed_ns != offset;
             ++sent) {
            ::pthread_kill(tracer.thread.native_handle(), wake_signal);
            std::this_thread::sleep_for(std::chrono::microseconds(500));
        }
    }
}

Result<sandbox::Sandbox> Tracers::start(
    const netns::Namespace& where, process::Options options, const std::function<int()>& inside,
    CallTraps* traps, const NodePlaces& places) {
    const CallTraps::Stops stops =
        traps != nullptr ? traps->stops(places.node) : CallTraps::Stops::none;
    tracers_.remove_if([](Tracer& tracer) {
        if (!tracer.done) return false;
        tracer.thread.join();
        return true;
    });
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0)
        return Error::from_errno(errno, "create a socket pair");
    UniqueFd ours(ends[0]);
    const UniqueFd theirs(ends[1]);
    const int on = 1;
    if (::setsockopt(ours.get(), SOL_SOCKET, SO_PASSCRED, &on, sizeof on) != 0)
        return Error::from_errno(errno, "ask for the credentials of a sender");
    Tracer& tracer = tracers_.emplace_back();
    tracer.thread = std::thread([this, &tracer, traps, places, channel = std::move(ours)] {
        std::optional<CallHolder> holder;
        const int error =
            traps != nullptr ? holder.emplace(*traps, places).wake_with(wake_signal) : 0;
        if (attach_to_requester(channel.get(), error) != 0) {
            process::IgnoredSignals guest(
                [this] { changed_call_ = true; }, holder ? &*holder : nullptr);
            process::serve_traced_calls(state_, tracer.followed_ns, shifts_, &guest);
        }
        ::shutdown(channel.get(), SHUT_RDWR);
        tracer.done = true;
    });
    const bool stops_files = stops != CallTraps::Stops::none;
    const auto clock_filter = shifts_ ? process::wall_clock_filter() : trace::SeccompProgram{};
    const auto file_filter = stops_files ? file_call_filter(stops) : trace::SeccompProgram{};
    // Before `inside`, which may give up the right to install a filter.
    Result<sandbox::Sandbox> started = sandbox::Sandbox::start(where, std::move(options), -1, [&] {
        int error = request_tracing(theirs.get());
        if (error == 0 && shifts_) error = clock_filter.install();
        if (error == 0 && stops_files) error = file_filter.install(SECCOMP_FILTER_FLAG_SPEC_ALLOW);
        return error != 0 ? error : inside();
    });
    ::shutdown(theirs.get(), SHUT_RDWR); // ends a tracer that was never asked
    return started;
}

} // namespace promtact::chaos
