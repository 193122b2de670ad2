// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <ctime>
#include <map>
#include <set>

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
#include <sys/uio.h>
#include <sys/user.h>
#include <sys/wait.h>
#include <unistd.h>

#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/futex.h>
#include <linux/seccomp.h>

#include <promtact/base/clock_tracer.hpp>

namespace promtact::process {

#if defined(__x86_64__)

namespace {

constexpr std::int64_t wall_second_ns = 1'000'000'000;

constexpr sock_filter load_word(std::uint32_t offset) {
    return {BPF_LD | BPF_W | BPF_ABS, 0, 0, offset};
}

constexpr sock_filter load_argument(std::uint32_t index, std::uint32_t half = 0) {
    return load_word(std::uint32_t{offsetof(seccomp_data, args)} + 8 * index + 4 * half);
}

template <class T>
bool read_from(pid_t thread, std::uint64_t address, T& value) {
    const iovec ours{&value, sizeof value};
    const iovec theirs{reinterpret_cast<void*>(address), sizeof value};
    return ::process_vm_readv(thread, &ours, 1, &theirs, 1, 0) == sizeof value;
}

template <class T>
bool write_to(pid_t thread, std::uint64_t address, T value) {
    const iovec ours{&value, sizeof value};
    const iovec theirs{reinterpret_cast<void*>(address), sizeof value};
    return ::process_vm_writev(thread, &ours, 1, &theirs, 1, 0) == sizeof value;
}

// Never before 1970, and without overflow for a deadline that means "never".
timespec shifted(timespec time, std::int64_t ns) {
    if (time.tv_sec > INT64_MAX / 2) return time;
    const std::int64_t fraction = time.tv_nsec + ns % wall_second_ns + wall_second_ns;
    const std::int64_t seconds = time.tv_sec + ns / wall_second_ns + fraction / wall_second_ns - 1;
    return seconds < 0 ? timespec{} : timespec{seconds, fraction % wall_second_ns};
}

// Serves every thread of one program. ptrace ties it to the thread that has attached.
class ClockTracer {
  public:
    explicit ClockTracer(TracedClock& state) : state_(state) {}

    // Until the last of them has exited, or `program`, whose wait status it then returns.
    int serve(pid_t program) {
        for (;;) {
            int status = 0;
            const pid_t thread = ::waitpid(-1, &status, __WALL | __WNOTHREAD);
            if (thread < 0 && errno != EINTR) return 0;
            if (thread < 0) continue;
            if (WIFSTOPPED(status)) {
                resume(thread, WSTOPSIG(status), status >> 16);
            } else if (thread == program) {
                return status;
            } else {
                forget(thread);
            }
        }
    }

  private:
    using Registers = user_regs_struct;

    void forget(pid_t thread) {
        replaced_.erase(thread);
        reading_.erase(thread);
    }

    void resume(pid_t thread, int signal, int event) {
        const bool call_ended = signal == (SIGTRAP | 0x80);
        if (event == PTRACE_EVENT_STOP && signal != SIGTRAP) { // paused, until SIGCONT
            ::ptrace(PTRACE_LISTEN, thread, nullptr, nullptr);
            return;
        }
        Registers registers{};
        const bool ours = call_ended || event == PTRACE_EVENT_EXEC || event == PTRACE_EVENT_SECCOMP;
        if (ours && ::ptrace(PTRACE_GETREGS, thread, nullptr, &registers) != 0) return; // killed
        if (event == PTRACE_EVENT_EXEC) {
            forget(thread);
            if (!hide_vdso(thread, registers)) note_miss(thread);
        } else if (ours) {
            call_ended ? finish_call(thread, registers) : intercept(thread, registers);
            ::ptrace(PTRACE_SETREGS, thread, nullptr, &registers);
        }
        const long delivered = ours || event != 0 ? 0 : signal;
        const bool stops_after_call = replaced_.contains(thread) || reading_.contains(thread);
        ::ptrace(stops_after_call ? PTRACE_SYSCALL : PTRACE_CONT, thread, nullptr, delivered);
    }

    // A thread that a fault has just killed has missed nothing.
    void note_miss(pid_t thread) {
        Registers unused{};
        if (::ptrace(PTRACE_GETREGS, thread, nullptr, &unused) == 0) state_.missed = true;
    }

    // The stack has argc, the arguments, the environment and the auxiliary vector.
    static bool hide_vdso(pid_t thread, const Registers& registers) {
        constexpr std::uint64_t code_segment_64 = 0x33;
        std::uint64_t word = 0;
        if (registers.cs != code_segment_64 || !read_from(thread, registers.rsp, word))
            return false;
        std::uint64_t at = registers.rsp + 8 * (word + 2);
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
        const std::uint64_t call = registers.orig_rax;
        if (call == SYS_futex || call == SYS_clock_nanosleep)
            return translate_deadline(thread, registers);
        ++state_.reads; // first, so that a read that is counted after a jump has seen it
        const auto clock = static_cast<clockid_t>(registers.rdi);
        // A negative id names the clock of a device, or the CPU time of a given process.
        const bool answered_here = call == SYS_gettimeofday || call == SYS_time ||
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
            written = write_to(thread, registers.rsi, now);
        } else if (call == SYS_time) {
            written = fill(registers.rdi, now.tv_sec);
        } else {
            written = fill(registers.rdi, timeval{now.tv_sec, now.tv_nsec / 1000}) &&
                      fill(registers.rsi, std::array<int, 2>{}); // the time zone
        }
        const std::int64_t result = call == SYS_time ? now.tv_sec : 0;
        registers.rax = static_cast<std::uint64_t>(written ? result : -EFAULT);
        registers.orig_rax = UINT64_MAX; // the kernel skips the call
    }

    static auto& deadline_of(Registers& registers) {
        return registers.orig_rax == SYS_futex ? registers.r10 : registers.rdx;
    }

    // The kernel compares a deadline with the host's clock. Untranslated, a timed wait on a
    // condition variable would last as much longer or shorter as the clock is off.
    void translate_deadline(pid_t thread, Registers& registers) {
        const int operation = static_cast<int>(registers.rsi) & FUTEX_CMD_MASK;
        const bool no_deadline = operation == FUTEX_WAIT || operation == FUTEX_WAKE_BITSET ||
                                 operation == FUTEX_CMP_REQUEUE_PI;
        if (registers.orig_rax == SYS_futex && no_deadline) return;
        auto& address = deadline_of(registers);
        timespec deadline{};
        if (!read_from(thread, address, deadline) || deadline.tv_sec < 0 || deadline.tv_nsec < 0 ||
            deadline.tv_nsec >= wall_second_ns) {
            return; // the kernel refuses it
        }
        constexpr std::uint64_t red_zone = 128;
        const std::uint64_t copy = registers.rsp - red_zone - sizeof deadline;
        if (!write_to(thread, copy, shifted(deadline, -state_.offset_ns))) return note_miss(thread);
        replaced_[thread] = address;
        address = copy;
    }

    void finish_call(pid_t thread, Registers& registers) {
        if (const auto original = replaced_.extract(thread))
            deadline_of(registers) = original.mapped();
        if (reading_.erase(thread) != 0 && static_cast<std::int64_t>(registers.rax) >= 0)
            shift_result(thread, registers);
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
        switch (registers.orig_rax) {
        case SYS_times:
            registers.rax += static_cast<std::uint64_t>(seconds * ticks_per_second);
            add(registers.rdi, offsetof(tms, tms_utime), seconds * ticks_per_second);
            return add(registers.rdi, offsetof(tms, tms_stime), seconds * ticks_per_second);
        case SYS_getrusage:
            add(registers.rsi, offsetof(rusage, ru_utime), seconds);
            return add(registers.rsi, offsetof(rusage, ru_stime), seconds);
        case SYS_sysinfo:
            return add(registers.rdi, offsetof(struct sysinfo, uptime), seconds);
        case SYS_adjtimex:
            return add(registers.rdi, offsetof(timex, time), seconds);
        case SYS_clock_adjtime:
            return add(registers.rsi, offsetof(timex, time), seconds);
        default:
            return add(registers.rsi, offsetof(timespec, tv_sec), seconds);
        }
    }

    TracedClock& state_;
    std::map<pid_t, std::uint64_t> replaced_{}; // by thread in a wait: where its own deadline is
    std::set<pid_t> reading_{};                 // threads in a call whose result is to be shifted
};

volatile std::sig_atomic_t traced_program = 0; // set only in a tracer process

[[noreturn]] void become_tracer(pid_t program, int attached, TracedClock& clock) {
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
    const int status = ClockTracer(clock).serve(program);
    ::_exit(WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status));
}

} // namespace

int attach_clock_tracer(int pid) {
    constexpr long options = PTRACE_O_TRACESECCOMP | PTRACE_O_TRACEEXEC | PTRACE_O_TRACEFORK |
                             PTRACE_O_TRACEVFORK | PTRACE_O_TRACECLONE | PTRACE_O_TRACESYSGOOD |
                             PTRACE_O_EXITKILL;
    return ::ptrace(PTRACE_SEIZE, pid, nullptr, options) == 0 ? 0 : errno;
}

int stop_at_clock_calls(Clocks clocks) {
    const bool all = clocks == Clocks::all;
    enum Line : std::uint8_t { reading = 13, sleeping = 17, waiting = 21, allow = 27, trace = 28 };
    constexpr std::uint8_t next = 0;
    // The jumps are written with line numbers, and made relative below.
    const auto is = [](std::uint32_t value, std::uint8_t yes, std::uint8_t no) {
        return sock_filter{BPF_JMP | BPF_JEQ | BPF_K, yes, no, value};
    };
    const auto has = [](std::uint32_t bit, std::uint8_t yes, std::uint8_t no) {
        return sock_filter{BPF_JMP | BPF_JSET | BPF_K, yes, no, bit};
    };
    const auto is_shifted = [&](std::uint8_t yes, std::uint8_t no) {
        // Larger ids name the clock of a device, or the CPU time of a given process.
        return all ? sock_filter{BPF_JMP | BPF_JGT | BPF_K, no, yes, CLOCK_TAI}
                   : is(CLOCK_REALTIME, yes, no);
    };
    const std::uint8_t trace_all = all ? trace : allow;
    constexpr std::uint32_t absolute_waits = 8; // set in FUTEX_WAIT_BITSET, not in FUTEX_WAIT
    std::array<sock_filter, trace + 1> code{
        load_word(offsetof(seccomp_data, arch)),
        is(AUDIT_ARCH_X86_64, next, allow),
        load_word(offsetof(seccomp_data, nr)),
        is(SYS_gettimeofday, trace, next),
        is(SYS_time, trace, next),
        is(SYS_times, trace_all, next),
        is(SYS_getrusage, trace_all, next),
        is(SYS_sysinfo, trace_all, next),
        is(SYS_adjtimex, trace_all, next),
        is(SYS_clock_adjtime, trace_all, next),
        is(SYS_clock_gettime, all ? trace : reading, next),
        is(SYS_clock_nanosleep, sleeping, next),
        is(SYS_futex, waiting, allow),
        load_argument(0), // reading
        is(CLOCK_REALTIME, trace, next),
        is(CLOCK_REALTIME_COARSE, trace, next),
        is(CLOCK_TAI, trace, allow),
        load_argument(0), // sleeping
        is_shifted(next, allow),
        load_argument(1),
        has(TIMER_ABSTIME, trace, allow),
        load_argument(1), // waiting, if there is a deadline
        has(all ? absolute_waits : FUTEX_CLOCK_REALTIME, next, allow),
        load_argument(3),
        is(0, next, trace),
        load_argument(3, 1),
        is(0, allow, trace),
        sock_filter{BPF_RET | BPF_K, 0, 0, SECCOMP_RET_ALLOW},
        sock_filter{BPF_RET | BPF_K, 0, 0, SECCOMP_RET_TRACE}};
    int following = 0;
    for (sock_filter& line : code) {
        ++following;
        if (line.jt != next) line.jt = static_cast<std::uint8_t>(line.jt - following);
        if (line.jf != next) line.jf = static_cast<std::uint8_t>(line.jf - following);
    }
    const sock_fprog filter{code.size(), code.data()};
    return ::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0 ? 0 : errno;
}

void serve_clock_calls(TracedClock& clock) {
    ClockTracer(clock).serve(0);
}

int fork_under_clock_tracer(TracedClock& clock) {
    // The tracer is the parent, because Yama allows tracing only of descendants.
    std::array<int, 2> attached{};
    if (::pipe2(attached.data(), O_CLOEXEC) != 0) return errno;
    const pid_t program = ::fork();
    if (program < 0) return errno;
    if (program > 0) become_tracer(program, attached[1], clock);
    ::close(attached[1]);
    int error = EPIPE;
    if (::read(attached[0], &error, sizeof error) < 0) return errno;
    if (error != 0) return error;
    if (::prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) != 0) return errno;
    return stop_at_clock_calls(Clocks::all);
}

#else

int attach_clock_tracer(int) {
    return ENOSYS;
}

int stop_at_clock_calls(Clocks) {
    return ENOSYS;
}

void serve_clock_calls(TracedClock&) {}

int fork_under_clock_tracer(TracedClock&) {
    return ENOSYS;
}

#endif

} // namespace promtact::process
