// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <csignal>
#include <cstring>
#include <future>
#include <thread>

#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#include <climits>

#include <promtact/base/host/procfs.hpp>
#include <promtact/trace/registers.hpp>
#include <promtact/trace/seccomp_filter.hpp>
#include <promtact/trace/tracee.hpp>

#include "recorder/threads_internal.hpp"
#include "tracer_internal.hpp"

namespace promtact::crash_model::traced {

using process::Registers;

// For two paths, each of which may be replaced twice.
constexpr std::uint64_t reserved_bytes = std::uint64_t{8} * PATH_MAX;

std::size_t Stop::read(std::uint64_t address, void* into, std::size_t size) {
    return trace::read_memory(thread, address, into, size, &hidden);
}

std::optional<std::string> Stop::text_at(std::uint64_t address) {
    return trace::read_path(thread, address, &hidden);
}

bool Stop::write(std::uint64_t address, std::string_view bytes) const {
    return trace::write_memory(thread, address, bytes.data(), bytes.size());
}

bool Stop::reserve_memory() {
    PROMTACT_ASSERT(!performed_);
    if (tracer.memory_.contains(thread)) return true;
    performed_ = true;
    auto call = Registers::at_entry(thread);
    if (!call) return false;
    call->number = SYS_mmap;
    call->arguments = {
        0, reserved_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, UINT64_MAX, 0};
    call->next = Registers::Next::replace;
    call->store(thread);
    resumes_ = ::ptrace(PTRACE_SYSCALL, thread, nullptr, nullptr) == 0 && tracer.await_exit(thread);
    call = resumes_ ? Registers::at_exit(thread, arguments[0]) : std::nullopt;
    if (!call) return false;
    if (call->result > 0) tracer.memory_[thread] = static_cast<std::uint64_t>(call->result);
    call->number = rule->number;
    call->arguments = arguments;
    call->next = call->result > 0 ? Registers::Next::repeat : Registers::Next::answer;
    call->store(thread);
    return false;
}

// An address that the kernel rejects keeps the call from the file that the program had named.
std::uint64_t Stop::put(std::string_view bytes) {
    const std::uint64_t address = tracer.memory_.at(thread) + put_bytes_;
    put_bytes_ += (bytes.size() + 7) / 8 * 8;
    if (put_bytes_ <= reserved_bytes && write(address, bytes)) return address;
    hidden = true;
    return UINT64_MAX;
}

std::optional<std::int64_t> Stop::perform_with(const Arguments& changed) {
    PROMTACT_ASSERT(!performed_);
    PROMTACT_ASSERT(resumes_);
    performed_ = true;
    if (auto entry = changed == arguments ? std::nullopt : Registers::at_entry(thread)) {
        entry->arguments = changed;
        entry->store(thread);
    }
    resumes_ = ::ptrace(PTRACE_SYSCALL, thread, nullptr, nullptr) == 0 && tracer.await_exit(thread);
    auto left = resumes_ ? Registers::at_exit(thread, arguments[0]) : std::nullopt;
    if (!left) return std::nullopt;
    left->arguments = arguments;
    if (changed != arguments) left->store(thread);
    return left->result;
}

void Stop::give(std::int64_t result) {
    answered_ = true;
    auto now = performed_ ? Registers::at_exit(thread, arguments[0]) : Registers::at_entry(thread);
    if (!now || !resumes_) return;
    now->result = result;
    now->next = Registers::Next::answer;
    now->store(thread);
}

void Stop::defer(std::chrono::microseconds time) {
    PROMTACT_ASSERT(!performed_);
    hold();
    tracer.deferred_.emplace(Tracer::Clock::now() + time, thread);
}

// A new thread may not have stopped yet, and a zombie is no longer traced.
bool Tracer::owns(int thread) const {
    const auto field = [&](const char* name) {
        return static_cast<int>(thread_status(thread, name).value_or(0));
    };
    return threads_.contains(thread) || field("TracerPid") == ::gettid() ||
           threads_.contains(field("PPid"));
}

Tracer::Event Tracer::wait(int flags) {
    Event event;
    event.thread = ::waitpid(-1, &event.status, flags | __WALL | __WNOTHREAD);
    if (event.thread < 0 && errno == EINTR) event.thread = 0;
    return event;
}

// A number leaves `threads_` at once, because the host may give it to another process.
void Tracer::note(const Event& event) {
    std::erase_if(deferred_, [&](const auto& entry) { return entry.second == event.thread; });
    std::erase_if(queued_, [&](const Event& old) { return old.thread == event.thread; });
    unsigned long former = 0;
    if (event.status >> 16 == PTRACE_EVENT_EXEC &&
        ::ptrace(PTRACE_GETEVENTMSG, event.thread, nullptr, &former) == 0) {
        threads_.erase(static_cast<int>(former));
    }
    if (former != 0 || !WIFSTOPPED(event.status)) {
        for (const int thread : {event.thread, static_cast<int>(former)}) {
            memory_.erase(thread);
            originals_.erase(thread);
        }
    }
    threads_.erase(event.thread);
    (WIFSTOPPED(event.status) ? threads_ : ended_).insert(event.thread);
    queued_.push_back(event);
}

// Waiting for this thread alone could hang: a killed leader is reported after its other threads.
bool Tracer::await_exit(int thread) {
    for (Event event = wait(0); event.thread >= 0; event = wait(0)) {
        if (event.thread == thread && WIFSTOPPED(event.status) &&
            WSTOPSIG(event.status) == (SIGTRAP | 0x80)) {
            return true;
        }
        if (event.thread > 0) note(event);
        if (event.thread == thread) break;
    }
    return false;
}

void Tracer::kill_all() {
    stopping_ = true;
    deferred_.clear();
    for (const int thread : threads_)
        ::kill(thread, SIGKILL);
}

void Tracer::present(int thread, bool deferred) {
    __ptrace_syscall_info call{};
    ::ptrace(PTRACE_GET_SYSCALL_INFO, thread, sizeof call, &call);
    if (call.op != PTRACE_SYSCALL_INFO_SECCOMP) return; // it was killed
    Stop stop(*this, thread);
    const bool native = call.arch == trace::native_architecture;
    stop.rule = native ? trace::find_system_call(call.seccomp.nr) : nullptr;
    stop.deferred = deferred;
    std::memcpy(stop.arguments.data(), call.seccomp.args, sizeof stop.arguments);
    stop.replaced_ = stop.arguments;
    if (native && stop.rule == nullptr) {
        stop.answer(ENOSYS); // the program's own filter asks for a tracer
    } else if (!hooks_.on_call(stop)) {
        return kill_all();
    }
    if (stop.resumes_) resume(stop);
}

// The call may wait for another thread, as opening a FIFO does, so its end is an event of its own.
void Tracer::resume(const Stop& stop) {
    const bool replaced = !stop.performed_ && !stop.answered_ && stop.replaced_ != stop.arguments;
    if (auto entry = replaced ? Registers::at_entry(stop.thread) : std::nullopt) {
        entry->arguments = stop.replaced_;
        entry->store(stop.thread);
        originals_[stop.thread] = stop.arguments;
    }
    ::ptrace(replaced ? PTRACE_SYSCALL : PTRACE_CONT, stop.thread, nullptr, nullptr);
}

// False if the event is not the end of such a call.
bool Tracer::restore_arguments(const Event& event) {
    const auto original = originals_.extract(event.thread);
    if (!original || WSTOPSIG(event.status) != (SIGTRAP | 0x80)) return false;
    if (auto left = Registers::at_exit(event.thread, original.mapped()[0])) {
        left->arguments = original.mapped();
        left->store(event.thread);
    }
    ::ptrace(PTRACE_CONT, event.thread, nullptr, nullptr);
    return true;
}

// False if the SIGSYS is not that of our filter.
bool Tracer::present_trap(int thread) {
    constexpr int from_seccomp = 1;
    siginfo_t signal{};
    ::ptrace(PTRACE_GETSIGINFO, thread, nullptr, &signal);
    if (signal.si_code != from_seccomp || signal.si_syscall != SYS_io_uring_setup) return false;
    Stop stop(*this, thread);
    stop.rule = trace::find_system_call(SYS_io_uring_setup);
    stop.performed_ = true;
    if (!hooks_.on_call(stop)) kill_all();
    ::ptrace(PTRACE_CONT, thread, nullptr, nullptr);
    return true;
}

void Tracer::handle(const Event& event) {
    const auto [thread, status] = event;
    if (stopping_) {
        if (WIFSTOPPED(status)) ::kill(thread, SIGKILL);
        return;
    }
    if (WIFSTOPPED(status) && WSTOPSIG(status) == SIGSYS && present_trap(thread)) return;
    if (restore_arguments(event) || ignored_.take(thread, status)) return;
    if (!WIFSTOPPED(status)) {
        if (thread != first_) return;
        code_ = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
        return kill_all();
    }
    const int cause = status >> 16;
    const long signal = WSTOPSIG(status);
    if (cause == PTRACE_EVENT_SECCOMP) return present(thread, false);
    const bool paused = cause == PTRACE_EVENT_STOP && signal != SIGTRAP;
    ::ptrace(paused ? PTRACE_LISTEN : PTRACE_CONT, thread, nullptr, cause == 0 ? signal : 0L);
}

void Tracer::serve() {
    constexpr std::chrono::microseconds nap(50); // waitpid() has no timeout
    for (std::unique_lock lock(mutex_);;) {
        const bool blocks = deferred_.empty();
        const bool all_wait = !blocks && deferred_.size() == threads_.size();
        const Clock::time_point until = all_wait ? deferred_.begin()->first : Clock::now() + nap;
        lock.unlock();
        const Event event = wait(blocks ? 0 : WNOHANG);
        if (event.thread == 0) std::this_thread::sleep_until(until);
        lock.lock();
        if (event.thread < 0) return threads_.clear();
        // The kernel always reports the newest thread first, which could starve the others.
        for (Event next = event; next.thread > 0;
             next = threads_.size() > 2 ? wait(WNOHANG) : Event{})
            note(next);
        do {
            if (!deferred_.empty() && deferred_.begin()->first <= Clock::now())
                present(deferred_.extract(deferred_.begin()).mapped(), true);
            if (queued_.empty()) break;
            const Event first = queued_.front();
            queued_.pop_front();
            handle(first);
        } while (!queued_.empty());
    }
}

// Returns 0 or an errno. With EXITKILL, no process outlives this thread.
int Tracer::seize(int channel) {
    constexpr long options = PTRACE_O_EXITKILL | PTRACE_O_TRACESECCOMP | PTRACE_O_TRACESYSGOOD |
                             PTRACE_O_TRACEFORK | PTRACE_O_TRACEVFORK | PTRACE_O_TRACECLONE |
                             PTRACE_O_TRACEEXEC;
    sigset_t all;
    ::sigfillset(&all);
    ::pthread_sigmask(SIG_BLOCK, &all, nullptr);
    const std::lock_guard lock(mutex_);
    if (::read(channel, &first_, sizeof first_) != sizeof first_) return 0;
    const int error = ::ptrace(PTRACE_SEIZE, first_, nullptr, options) == 0 ? 0 : errno;
    if (error == 0) threads_.insert(first_);
    ::send(channel, &error, sizeof error, MSG_NOSIGNAL);
    return error;
}

Result<std::optional<int>>
Tracer::run(process::Options options, const std::function<bool()>& stop) {
    PROMTACT_ASSERT(first_ == 0);
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0)
        return Error::from_errno(errno, "create a socket pair");
    const UniqueFd ours(ends[0]);
    UniqueFd theirs(ends[1]);
    // In a session of its own, it has no terminal and can join no process group of the host.
    options.detached = true;
    options.before_exec = [&] {
        ::close(ours.get());
        const int self = ::getpid();
        int error = 0;
        if (::write(theirs.get(), &self, sizeof self) < 0 ||
            ::read(theirs.get(), &error, sizeof error) <= 0) {
            return ESRCH;
        }
        return error != 0 ? error : hooks_.confine();
    };
    // The first process of a container often reaps no orphans.
    int was_reaper = 0;
    ::prctl(PR_GET_CHILD_SUBREAPER, &was_reaper);
    ::prctl(PR_SET_CHILD_SUBREAPER, 1L);
    std::future<int> served = std::async(std::launch::async, [&] {
        const int error = seize(ours.get());
        serve();
        return error;
    });
    Result<process::Process> child = process::Process::start(options);
    if (child) child->release();
    theirs.reset();
    while (child && served.wait_for(std::chrono::milliseconds(2)) != std::future_status::ready &&
           !stop()) {
        if (const std::unique_lock lock(mutex_, std::try_to_lock); lock) hooks_.on_tick();
    }
    stopping_ = true;
    std::unique_lock lock(mutex_);
    kill_all();
    lock.unlock();
    const int error = served.get();
    for (const int orphan : ended_)
        ::waitpid(orphan, nullptr, WNOHANG | __WALL);
    ::prctl(PR_SET_CHILD_SUBREAPER, long{was_reaper});
    if (error != 0) {
        return Error{
            Errc::unsupported, 0,
            "without FUSE and namespaces, recording needs ptrace, which is denied here. Use sudo, "
            "or "
            "run it outside a debugger and with kernel.yama.ptrace_scope below 2"};
    }
    if (!child) return child.error();
    return code_;
}

} // namespace promtact::crash_model::traced
