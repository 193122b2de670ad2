// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The registers of a thread that is stopped under ptrace, in terms of its system call. This is all
// that the tracers know of x86-64 and arm64.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace promtact::process {

/// Results that only a tracer sees. They say what the kernel does with the call after a signal.
inline constexpr std::int64_t restart_if_allowed = -512; // ERESTARTSYS: by SA_RESTART
inline constexpr std::int64_t restart_call = -514;       // ERESTARTNOHAND: unless a handler runs
inline constexpr std::int64_t continue_call = -516;      // the same, through restart_syscall

/// A copy, which store() writes back. Used by the tracer's thread. The functions that read one
/// return nothing if the thread has been killed.
class Registers {
  public:
    /// At a signal, arm64 does not show whether a call or a signal handler has just returned, and
    /// it has already acted on the result of the call.
    static const bool exact_at_signal;

    /// At a stop for seccomp or exec.
    static std::optional<Registers> at_entry(int thread);
    /// At the end of a call. arm64 has put the result in place of the first argument.
    static std::optional<Registers> at_exit(int thread, std::uint64_t first_argument);
    /// At a stop for a signal. Also empty if the thread is in no call. Where the kernel does
    /// not show the first argument, that equals the result.
    static std::optional<Registers> at_signal(int thread);

    /// Of a 32-bit program, these are known only at a signal on x86-64.
    std::uint64_t number = 0;
    std::array<std::uint64_t, 6> arguments{};
    std::int64_t result = 0;

    [[nodiscard]] bool is_64_bit() const noexcept { return wide_; }
    [[nodiscard]] std::uint64_t stack() const noexcept { return stack_; }
    /// Where the program goes on after the call.
    [[nodiscard]] std::uint64_t return_address() const noexcept { return return_address_; }
    /// An address below the stack at which the program keeps nothing.
    [[nodiscard]] std::uint64_t scratch(std::size_t bytes) const noexcept {
        constexpr std::uint64_t red_zone = 128;
        return stack_ - red_zone - bytes;
    }

    /// What the thread does when it resumes.
    enum class Next : std::uint8_t {
        enter,   // at an entry: the kernel performs the call with `arguments`
        leave,   // at an exit: the kernel goes on with `result`, which may ask for a restart
        answer,  // the program gets `result`; at an entry, the kernel skips the call
        finish,  // the same, and at_signal() finds no call for a signal that is pending
        repeat,  // not at an entry: the thread makes the call `number` with `arguments`
        restart, // at a signal: the interrupted call starts again, even after a handler
        replace, // at an entry: the kernel performs the call `number` with `arguments` instead
    };
    Next next = Next::enter;
    void store(int thread) const;

  private:
    std::array<std::uint64_t, 34> raw_{}; // holds the kernel's user_regs_struct
    std::uint64_t stack_ = 0;
    std::uint64_t return_address_ = 0;
    bool wide_ = false;
};

/// At a stop for SIGSEGV under PR_TSC_SIGSEGV. If the thread has faulted at reading the processor's
/// counter, performs that for it, at least `ahead_ns` ahead, and returns true.
bool answer_counter_read(int thread, std::int64_t ahead_ns);
/// Whether PR_TSC_SIGSEGV lasts through an exec. On arm64 it does not.
bool can_trap_counter();

} // namespace promtact::process
