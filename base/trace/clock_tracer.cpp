// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <ctime>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include <elf.h>
#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/sysinfo.h>
#include <sys/time.h>
#include <sys/times.h>
#include <sys/timex.h>
#include <sys/wait.h>
#include <unistd.h>

#include <linux/futex.h>

#include <promtact/trace/clock_tracer.hpp>
#include <promtact/trace/shared_tracer.hpp>

#include "kernel_timeouts_internal.hpp"
#include "thread_states_internal.hpp"
#include "unshifted_time_internal.hpp"
#include "wall_deadlines_internal.hpp"

namespace promtact::process {

namespace {

constexpr std::int64_t wall_second_ns = 1'000'000'000;

bool is_valid(timespec time) { // otherwise the kernel refuses it
    return time.tv_sec >= 0 && time.tv_nsec >= 0 && time.tv_nsec < wall_second_ns;
}

sigset_t only_sigchld() {
    sigset_t set;
    ::sigemptyset(&set);
    ::sigaddset(&set, SIGCHLD);
    return set;
}

// Serves every thread of one program. ptrace ties it to the thread that has attached.
class ClockTracer {
  public:
    // For the wall clock.
    ClockTracer(
        TracedClock& state, std::atomic<std::int64_t>& followed_ns, bool shifts, TracerGuest* guest)
        : state_(state), shifts_(shifts), guest_(guest), followed_ns_(&followed_ns) {}
    // For all clocks. It also serves pass_time(), for which SIGCHLD must be blocked.
    ClockTracer(TracedClock& state, pid_t program, TracerGuest* guest)
        : state_(state), guest_(guest), program_(program) {
        threads_.add(program);
    }

    // Until the last of them has exited, or the program, whose wait status it then returns.
    int serve() {
        const sigset_t wake = only_sigchld();
        while (!status_) {
            follow_offset();
            if (guest_ != nullptr) guest_->before_wait();
            if (state_.stepping != 0) {
                step();
            } else if (!serve_one(state_.may_wait ? WNOHANG : 0) && !status_) {
                ::sigwaitinfo(&wake, nullptr);
            }
        }
        return *status_;
    }

  private:
    struct Replaced {
        std::size_t index = 0;
        std::uint64_t value = 0;
    };

    // False if no thread has stopped or exited.
    bool serve_one(int flags) {
        int status = 0;
        const pid_t thread = ::waitpid(-1, &status, __WALL | __WNOTHREAD | flags);
        if (thread < 0 && errno == EINTR) return true;
        if (thread < 0) status_ = status_.value_or(0);
        if (thread <= 0) return false;
        if (guest_ != nullptr && guest_->take(thread, status)) return true;
        if (WIFSTOPPED(status)) {
            if (state_.stepping != 0) ++stops_[thread];
            if (program_ == 0) deadlines_.add(thread);
            follow_offset();
            resume(thread, WSTOPSIG(status), status >> 16);
        } else if (thread == program_) {
            status_ = status;
        } else {
            forget(thread, true);
        }
        return true;
    }

    void follow_offset() {
        if (program_ != 0) return;
        const std::int64_t offset = state_.offset_ns;
        if (offset != deadlines_.offset_ns() && !deadlines_.step(offset))
            state_.timer_missed = true;
        *followed_ns_ = offset;
    }

    // A deadline in the host's time. A step that deadlines_ has yet to follow will move it.
    [[nodiscard]] timespec translated(timespec deadline) const {
        return shifted(deadline, program_ == 0 ? -deadlines_.offset_ns() : -state_.offset_ns);
    }

    void step() {
        await_blocked();
        stops_.clear();
        state_.offset_ns += state_.step_ns;
        if (!status_ && !timeouts_.expire(state_.step_ns)) state_.missed = true;
        await_blocked();
        std::uint64_t most = 0;
        for (const auto& [thread, stops] : stops_)
            most = std::max(most, stops);
        state_.step_stops = most;
        state_.stepping = 0;
        ::syscall(SYS_futex, &state_.stepping, FUTEX_WAKE, 1);
    }

    // Reading the states costs more than serving a stop, and takes the CPU from the threads.
    void await_blocked() {
        constexpr long pause_min_ns = 50'000;
        constexpr long pause_max_ns = 2'000'000;
        const sigset_t wake = only_sigchld();
        bool active = false;
        for (long pause_ns = pause_min_ns; !status_;) {
            if (serve_one(WNOHANG)) {
                active = true;
                continue;
            }
            if (!active && threads_.all_blocked()) return;
            const timespec pause{0, pause_ns};
            active = ::sigtimedwait(&wake, nullptr, &pause) > 0;
            pause_ns = active ? pause_min_ns : std::min(2 * pause_ns, pause_max_ns);
        }
    }

    void forget(pid_t thread, bool exited) {
        first_arguments_.erase(thread);
        replaced_.erase(thread);
        reading_.erase(thread);
        waiting_.erase(thread);
        timeouts_.forget(thread, exited);
        deadlines_.forget(thread, exited);
        if (exited) threads_.remove(thread);
    }

    // At an exec, at the entry of a call, or with `event` 0 at its end. False if it was killed.
    bool serve_call(pid_t thread, int event) {
        auto registers = event == 0 ? Registers::at_exit(thread, first_arguments_[thread])
                                    : Registers::at_entry(thread);
        if (!registers) return false;
        if (event == PTRACE_EVENT_EXEC) {
            forget(thread, false);
            if (shifts_ && !hide_vdso(thread, *registers)) note_miss(thread);
            return true;
        }
        first_arguments_[thread] = registers->arguments[0];
        event == 0 ? finish_call(thread, *registers) : intercept(thread, *registers);
        registers->store(thread);
        return true;
    }

    void resume(pid_t thread, int signal, int event) {
        const bool call_ended = signal == (SIGTRAP | 0x80);
        if (event == PTRACE_EVENT_STOP && signal != SIGTRAP) { // paused, until SIGCONT
            ::ptrace(PTRACE_LISTEN, thread, nullptr, nullptr);
            return;
        }
        const bool ours = call_ended || event == PTRACE_EVENT_EXEC || event == PTRACE_EVENT_SECCOMP;
        if (ours) {
            if (!serve_call(thread, event)) return;
        } else if (program_ != 0 && event >= PTRACE_EVENT_FORK && event <= PTRACE_EVENT_CLONE) {
            unsigned long created = 0;
            ::ptrace(PTRACE_GETEVENTMSG, thread, nullptr, &created);
            threads_.add(static_cast<pid_t>(created));
            if (event == PTRACE_EVENT_CLONE) state_.waits_or_threads = true;
            state_.may_wait = true;
        } else if (
            program_ != 0 && event == 0 && signal == SIGSEGV &&
            answer_counter_read(thread, state_.offset_ns)) {
            signal = 0;
        }
        const long delivered = ours || event != 0 ? 0 : signal;
        if (delivered != 0 && program_ == 0 && state_.before_signal != nullptr)
            state_.before_signal(thread);
        const bool stops_after_call = replaced_.contains(thread) || reading_.contains(thread) ||
                                      waiting_.contains(thread) || deadlines_.follows(thread);
        ::ptrace(stops_after_call ? PTRACE_SYSCALL : PTRACE_CONT, thread, nullptr, delivered);
    }

    // A thread that a fault has just killed has missed nothing.
    void note_miss(pid_t thread) {
        if (Registers::at_entry(thread)) state_.missed = true;
    }

    // The stack has argc, the arguments, the environment and the auxiliary vector.
    static bool hide_vdso(pid_t thread, const Registers& registers) {
        std::uint64_t word = 0;
        if (!registers.is_64_bit() || !read_from(thread, registers.stack(), word)) return false;
        std::uint64_t at = registers.stack() + 8 * (word + 2);
        for (word = 1; word != 0; at += 8)
            if (!read_from(thread, at, word)) return false;
        for (Elf64_auxv_t entry{}; read_from(thread, at, entry); at += sizeof entry) {
            if (entry.a_type == AT_NULL) return true;
            if (entry.a_type != AT_SYSINFO_EHDR) continue;
            // Without its ELF header it is also useless to those who look in /proc/self/auxv.
            ::ptrace(PTRACE_POKEDATA, thread, entry.a_un.a_val, nullptr);
            return write_to(thread, at, Elf64_auxv_t{AT_IGNORE, {0}});
        }
        return false;
    }

    void intercept(pid_t thread, Registers& registers) {
        const std::uint64_t call = registers.number;
        if (const auto timeout = timeout_argument(registers))
            return intercept_wait(thread, registers, *timeout);
        if (sets_timer(registers)) return intercept_timer(thread, registers);
        if (const auto source = unshifted_time_of(thread, registers)) {
            if (*source != UnshiftedTime::none) state_.unshifted = *source;
            return;
        }
        if (call == SYS_futex) return; // an operation whose fourth argument is no timeout
        ++state_.reads; // first, so that a read that is counted after a jump has seen it
        const auto clock = static_cast<clockid_t>(registers.arguments[0]);
        // A negative id names the clock of a device, or the CPU time of a given process.
        const bool answered_here = call == SYS_gettimeofday || call == old_time ||
                                   (call == SYS_clock_gettime && clock >= 0);
        if (!answered_here) {
            reading_.insert(thread);
            return;
        }
        timespec now{};
        // The simulator replaces the C library's function.
        if (::syscall(
                SYS_clock_gettime, call == SYS_clock_gettime ? clock : CLOCK_REALTIME, &now) != 0)
            return; // the kernel refuses it
        now = shifted(now, state_.offset_ns);
        const auto fill = [thread](std::uint64_t address, auto value) {
            return address == 0 || write_to(thread, address, value);
        };
        bool written = false;
        if (call == SYS_clock_gettime) {
            written = write_to(thread, registers.arguments[1], now);
        } else if (call == old_time) {
            written = fill(registers.arguments[0], now.tv_sec);
        } else {
            written = fill(registers.arguments[0], timeval{now.tv_sec, now.tv_nsec / 1000}) &&
                      fill(registers.arguments[1], std::array<int, 2>{}); // the time zone
        }
        const std::int64_t result = call == old_time ? now.tv_sec : 0;
        registers.result = written ? result : -EFAULT;
        registers.next = Registers::Next::answer;
    }

    // Until the call ends, an argument points to a copy of `value` below the thread's stack.
    template <class T>
    void substitute(pid_t thread, Registers& registers, std::size_t index, const T& value) {
        const std::uint64_t copy = registers.scratch(sizeof value);
        if (!write_to(thread, copy, value)) return note_miss(thread);
        replaced_[thread] = {index, std::exchange(registers.arguments[index], copy)};
    }

    // The kernel compares a deadline with the host's clock. Untranslated, a timed wait on a
    // condition variable would last as much longer or shorter as the clock is off.
    void intercept_wait(pid_t thread, Registers& registers, TimeoutArgument timeout) {
        using Form = TimeoutArgument::Form;
        auto& given = registers.arguments[timeout.index];
        if (program_ != 0) {
            state_.may_wait = state_.waits_or_threads = true;
            waiting_.insert(thread);
            if (timeouts_.begin_wait(thread, registers, timeout)) {
                if (timeout.form != Form::milliseconds)
                    return substitute(thread, registers, timeout.index, timespec{});
                replaced_[thread] = {timeout.index, std::exchange(given, 0)};
            }
        }
        timespec deadline{};
        if (timeout.form == Form::deadline && read_from(thread, given, deadline) &&
            is_valid(deadline)) {
            substitute(thread, registers, timeout.index, translated(deadline));
            if (program_ == 0) deadlines_.begin_wait(thread);
        }
    }

    void intercept_timer(pid_t thread, Registers& registers) {
        const bool has_flags = registers.number != old_alarm && registers.number != SYS_setitimer;
        itimerspec setting{};
        timespec& deadline = setting.it_value;
        const bool valid =
            has_flags && read_from(thread, registers.arguments[2], setting) && is_valid(deadline);
        if (program_ != 0) {
            state_.may_wait = state_.waits_or_threads = true;
            timeouts_.note_timer(thread, registers, state_.offset_ns);
        } else if (!valid || !deadlines_.begin_timer(thread, registers, setting)) {
            return;
        }
        const auto disarms = [&] { return deadline.tv_sec == 0 && deadline.tv_nsec == 0; };
        if (!valid || (registers.arguments[1] & TIMER_ABSTIME) == 0 || disarms()) return;
        deadline = translated(deadline);
        if (disarms()) deadline.tv_nsec = 1;
        substitute(thread, registers, 2, setting);
    }

    void finish_call(pid_t thread, Registers& registers) {
        if (const auto original = replaced_.extract(thread))
            registers.arguments[original.mapped().index] = original.mapped().value;
        if (waiting_.erase(thread) != 0) timeouts_.end_wait(thread, registers);
        deadlines_.end_call(thread, registers);
        if (reading_.erase(thread) != 0 && registers.result >= 0) shift_result(thread, registers);
    }

    // Of a call that the kernel has answered. Whole seconds are enough to make a timeout expire.
    void shift_result(pid_t thread, Registers& registers) {
        constexpr std::int64_t ticks_per_second = 100; // USER_HZ
        const std::int64_t seconds = state_.offset_ns / wall_second_ns;
        const auto add = [&](std::uint64_t result, std::size_t field, std::int64_t amount) {
            std::int64_t value = 0;
            if (result != 0 && read_from(thread, result + field, value))
                write_to(thread, result + field, value + amount);
        };
        switch (registers.number) {
        case SYS_times:
            registers.result += seconds * ticks_per_second;
            add(registers.arguments[0], offsetof(tms, tms_utime), seconds * ticks_per_second);
            return add(
                registers.arguments[0], offsetof(tms, tms_stime), seconds * ticks_per_second);
        case SYS_getrusage:
            add(registers.arguments[1], offsetof(rusage, ru_utime), seconds);
            return add(registers.arguments[1], offsetof(rusage, ru_stime), seconds);
        case SYS_sysinfo:
            return add(registers.arguments[0], offsetof(struct sysinfo, uptime), seconds);
        case SYS_adjtimex:
            return shift_timex(thread, registers.arguments[0]);
        case SYS_clock_adjtime:
            return shift_timex(thread, registers.arguments[1]);
        default:
            return add(registers.arguments[1], offsetof(timespec, tv_sec), seconds);
        }
    }

    void shift_timex(pid_t thread, std::uint64_t address) {
        timex result{};
        if (!read_from(thread, address, result)) return;
        const std::int64_t unit_ns = (result.status & STA_NANO) != 0 ? 1 : 1000;
        const timespec now =
            shifted({result.time.tv_sec, result.time.tv_usec * unit_ns}, state_.offset_ns);
        write_to(
            thread, address + offsetof(timex, time), timeval{now.tv_sec, now.tv_nsec / unit_ns});
    }

    TracedClock& state_;
    bool shifts_ = true;
    TracerGuest* guest_ = nullptr;
    pid_t program_ = 0;
    std::atomic<std::int64_t>* followed_ns_ = nullptr; // set unless program_ is
    WallDeadlines deadlines_{state_.offset_ns};        // unused if program_ is set
    std::optional<int> status_{};
    std::map<pid_t, Replaced> replaced_{}; // by thread in a call: the argument that it gave
    std::set<pid_t> reading_{};            // threads in a call whose result is to be shifted
    std::set<pid_t> waiting_{};            // threads in a wait that timeouts_ follows
    std::map<pid_t, std::uint64_t> first_arguments_{}; // by thread, of its latest call
    KernelTimeouts timeouts_{};
    ThreadStates threads_{};
    std::map<pid_t, std::uint64_t> stops_{}; // by thread, since time last passed
};

trace::SeccompFilter time_of_day_rules() {
    trace::SeccompFilter filter;
    filter.trace(SYS_gettimeofday);
    filter.trace(old_time);
    filter.trace(SYS_adjtimex);
    return filter;
}

volatile std::sig_atomic_t traced_program = 0; // set only in a tracer process

[[noreturn]] void
become_tracer(pid_t program, int attached, TracedClock& clock, TracerGuest* guest) {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL); // as Process::start() does for a program
    traced_program = program;
    static_cast<void>(std::signal(SIGTERM, [](int) { ::kill(traced_program, SIGKILL); }));
    const int error = attach_clock_tracer(program);
    static_cast<void>(::write(attached, &error, sizeof error) < 0);
    // Process::start() and the readers of the program's output wait for their pipes to close.
    if (::syscall(SYS_close_range, 0U, ~0U, 0U) != 0) {
        for (long fd = ::sysconf(_SC_OPEN_MAX); fd-- > 0;)
            ::close(static_cast<int>(fd));
    }
    const sigset_t wake = only_sigchld();
    ::sigprocmask(SIG_BLOCK, &wake, nullptr);
    const int status = ClockTracer(clock, program, guest).serve();
    ::_exit(WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status));
}

} // namespace

int attach_clock_tracer(int pid) {
    if (trace::native_architecture == 0) return ENOSYS;
    constexpr long options = PTRACE_O_TRACESECCOMP | PTRACE_O_TRACEEXEC | PTRACE_O_TRACEFORK |
                             PTRACE_O_TRACEVFORK | PTRACE_O_TRACECLONE | PTRACE_O_TRACESYSGOOD |
                             PTRACE_O_EXITKILL;
    return ::ptrace(PTRACE_SEIZE, pid, nullptr, options) == 0 ? 0 : errno;
}

trace::SeccompProgram wall_clock_filter() {
    using trace::argument_has;
    using trace::argument_is;
    using trace::argument_not_null;
    trace::SeccompFilter filter = time_of_day_rules();
    constexpr std::array<std::uint32_t, 4> wall_clocks{
        CLOCK_REALTIME, CLOCK_REALTIME_COARSE, CLOCK_REALTIME_ALARM, CLOCK_TAI};
    for (const std::uint32_t clock : wall_clocks) {
        filter.trace(SYS_clock_gettime, {argument_is(0, clock)});
        filter.trace(SYS_clock_nanosleep, {argument_is(0, clock), argument_has(1, TIMER_ABSTIME)});
    }
    filter.trace(SYS_clock_adjtime, {argument_is(0, CLOCK_REALTIME)});
    filter.trace(SYS_futex, {argument_not_null(3), argument_has(1, FUTEX_CLOCK_REALTIME)});
    // Its deadline is always on the wall clock.
    filter.trace(SYS_futex, {argument_not_null(3), argument_is(1, FUTEX_LOCK_PI)});
    filter.trace(SYS_futex, {argument_not_null(3), argument_is(1, FUTEX_LOCK_PI_PRIVATE)});
    filter.trace(SYS_mq_timedsend, {argument_not_null(4)});
    filter.trace(SYS_mq_timedreceive, {argument_not_null(4)});
    filter.trace(SYS_timer_settime);
    filter.trace(SYS_timerfd_settime);
    return filter.compile();
}

trace::SeccompFilter all_clock_rules() {
    trace::SeccompFilter filter = time_of_day_rules();
    filter.trace(SYS_times);
    filter.trace(SYS_getrusage);
    filter.trace(SYS_sysinfo);
    filter.trace(SYS_clock_adjtime);
    filter.trace(SYS_clock_gettime);
    trace_timeouts(filter);
    trace_unshifted_time(filter);
    return filter;
}

void serve_traced_calls(
    TracedClock& clock, std::atomic<std::int64_t>& followed_ns, bool shifts, TracerGuest* guest) {
    ClockTracer(clock, followed_ns, shifts, guest).serve();
}

int fork_under_shared_tracer(
    TracedClock& clock, TracerGuest* guest, const trace::SeccompProgram& filter) {
    // The tracer is the parent, because Yama allows tracing only of descendants.
    std::array<int, 2> attached{};
    if (::pipe2(attached.data(), O_CLOEXEC) != 0) return errno;
    const pid_t program = ::fork();
    if (program < 0) return errno;
    if (program > 0) become_tracer(program, attached[1], clock, guest);
    ::close(attached[1]);
    int error = EPIPE;
    if (::read(attached[0], &error, sizeof error) < 0) return errno;
    if (error != 0) return error;
    if (::prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) != 0) return errno;
    if (can_trap_counter() && ::prctl(PR_SET_TSC, long{PR_TSC_SIGSEGV}) != 0) return errno;
    // With slack, a loop that is behind its deadlines would sleep a little, and seem to be blocked.
    if (::prctl(PR_SET_TIMERSLACK, 1L) != 0) return errno;
    return filter.install();
}

std::optional<std::uint64_t> pass_time(
    Process& tracer, TracedClock& clock, std::chrono::nanoseconds time,
    std::chrono::milliseconds limit) {
    if (!clock.may_wait) { // the tracer then listens only to the program
        clock.offset_ns += time.count();
        return 0;
    }
    clock.step_ns = time.count();
    clock.stepping = 1;
    if (!tracer.signal(SIGCHLD)) return 0;
    // Counted in slices, so that a caller that was stopped (Ctrl-Z) does not blame the program.
    for (std::int64_t waited_ms = 0; waited_ms < limit.count(); waited_ms += 100) {
        const timespec slice{0, 100'000'000};
        ::syscall(SYS_futex, &clock.stepping, FUTEX_WAIT, 1, &slice);
        if (clock.stepping == 0 || !tracer.running()) return clock.step_stops.load();
    }
    return std::nullopt;
}

int fork_under_clock_tracer(TracedClock& clock, const trace::SeccompProgram& filter) {
    return fork_under_shared_tracer(clock, nullptr, filter);
}

} // namespace promtact::process
