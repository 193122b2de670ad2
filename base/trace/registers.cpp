// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <csignal>
#include <cstring>

#include <elf.h>
#include <sys/ptrace.h>
#include <sys/user.h>

#include <promtact/base/assert.hpp>
#include <promtact/trace/registers.hpp>

#include "tracee_internal.hpp"

namespace promtact::process {

#if defined(__x86_64__)

namespace {

using RawRegisters = user_regs_struct;
constexpr std::array argument_registers{&RawRegisters::rdi, &RawRegisters::rsi, &RawRegisters::rdx,
                                        &RawRegisters::r10, &RawRegisters::r8,  &RawRegisters::r9};

} // namespace

const bool Registers::exact_at_signal = true;

std::optional<Registers> Registers::at_entry(int thread) {
    constexpr std::uint64_t code_segment_64 = 0x33;
    RawRegisters raw{};
    if (::ptrace(PTRACE_GETREGS, thread, nullptr, &raw) != 0) return std::nullopt;
    Registers now;
    static_assert(sizeof raw <= sizeof now.raw_);
    std::memcpy(now.raw_.data(), &raw, sizeof raw);
    now.wide_ = raw.cs == code_segment_64;
    now.stack_ = raw.rsp;
    now.return_address_ = raw.rip;
    now.number = raw.orig_rax;
    now.result = static_cast<std::int64_t>(raw.rax);
    now.arguments = {raw.rbx, raw.rcx, raw.rdx, raw.rsi, raw.rdi, raw.rbp};
    for (std::size_t at = 0; now.wide_ && at < now.arguments.size(); ++at)
        now.arguments[at] = raw.*argument_registers[at];
    return now;
}

std::optional<Registers> Registers::at_exit(int thread, std::uint64_t /*first_argument*/) {
    auto now = at_entry(thread);
    if (now) now->next = Next::leave;
    return now;
}

std::optional<Registers> Registers::at_signal(int thread) {
    const auto now = at_exit(thread, 0);
    return now && static_cast<int>(now->number) >= 0 ? now : std::nullopt;
}

void Registers::store(int thread) const {
    constexpr std::int64_t restart_always = -513; // ERESTARTNOINTR
    constexpr std::uint64_t instruction_bytes = 2;
    RawRegisters raw{};
    std::memcpy(&raw, raw_.data(), sizeof raw);
    for (std::size_t at = 0; wide_ && at < arguments.size(); ++at)
        raw.*argument_registers[at] = arguments[at];
    raw.rax = static_cast<std::uint64_t>(next == Next::restart ? restart_always : result);
    if (next == Next::repeat) {
        PROMTACT_ASSERT(wide_);
        raw.rip -= instruction_bytes;
        raw.rax = number;
    }
    if (next == Next::answer || next == Next::finish || next == Next::repeat)
        raw.orig_rax = UINT64_MAX;
    if (next == Next::replace) raw.orig_rax = number;
    ::ptrace(PTRACE_SETREGS, thread, nullptr, &raw);
}

bool can_trap_counter() {
    return true;
}

// The instructions are rdtsc and rdtscp.
bool answer_counter_read(int thread, std::int64_t ahead_ns) {
    RawRegisters raw{};
    std::array<std::uint8_t, 2> opcode{};
    std::uint8_t third = 0;
    if (::ptrace(PTRACE_GETREGS, thread, nullptr, &raw) != 0 ||
        !read_from(thread, raw.rip, opcode) || opcode[0] != 0x0f) {
        return false;
    }
    const bool with_cpu =
        opcode[1] == 0x01 && read_from(thread, raw.rip + 2, third) && third == 0xf9;
    if (opcode[1] != 0x31 && !with_cpu) return false;
    constexpr std::uint64_t ticks_per_ns_max = 6;
    const std::uint64_t ticks =
        __builtin_ia32_rdtsc() + ticks_per_ns_max * static_cast<std::uint64_t>(ahead_ns);
    raw.rax = ticks & UINT32_MAX;
    raw.rdx = ticks >> 32;
    if (with_cpu) raw.rcx = 0;
    raw.rip += with_cpu ? 3 : 2;
    return ::ptrace(PTRACE_SETREGS, thread, nullptr, &raw) == 0;
}

#elif defined(__aarch64__)

// Source: Linux, arch/arm64/kernel/signal.c, do_signal()
namespace {

constexpr std::uint64_t instruction_bytes = 4;
constexpr std::size_t call_register = 8;
// The processor clears the top byte of the program counter when the thread resumes. Until then, the
// kernel takes a tagged one for a jump by a debugger, and does not fail the call with EINTR.
// Source: Linux, Documentation/arch/arm64/tagged-pointers.rst
constexpr std::uint64_t address_tag = std::uint64_t{1} << 56;

// Returns how many bytes the kernel has read or written.
template <class T>
std::size_t transfer_set(decltype(PTRACE_GETREGSET) request, int thread, long set, T& value) {
    iovec bytes{&value, sizeof value};
    return ::ptrace(request, thread, set, &bytes) == 0 ? bytes.iov_len : 0;
}

void set_call(int thread, int number) {
    transfer_set(PTRACE_SETREGSET, thread, NT_ARM_SYSTEM_CALL, number);
}

bool is_call_instruction(int thread, std::uint64_t address) {
    constexpr std::uint32_t svc_0 = 0xd4000001;
    std::uint32_t instruction = 0;
    return read_from(thread, address, instruction) && instruction == svc_0;
}

// The kernel shows its copy only at the entry of a call, which it recognises by the stop's siginfo.
std::optional<std::uint64_t> first_argument_of_last_call(int thread) {
    siginfo_t real{};
    if (::ptrace(PTRACE_GETSIGINFO, thread, nullptr, &real) != 0) return std::nullopt;
    siginfo_t entry{};
    entry.si_signo = SIGTRAP;
    entry.si_code = SIGTRAP | PTRACE_EVENT_SECCOMP << 8;
    __ptrace_syscall_info call{};
    ::ptrace(PTRACE_SETSIGINFO, thread, nullptr, &entry);
    ::ptrace(PTRACE_GET_SYSCALL_INFO, thread, sizeof call, &call);
    ::ptrace(PTRACE_SETSIGINFO, thread, nullptr, &real);
    if (call.op != PTRACE_SYSCALL_INFO_SECCOMP) return std::nullopt;
    return call.seccomp.args[0];
}

} // namespace

const bool Registers::exact_at_signal = false;

std::optional<Registers> Registers::at_entry(int thread) {
    user_regs_struct raw{};
    const std::size_t bytes = transfer_set(PTRACE_GETREGSET, thread, NT_PRSTATUS, raw);
    if (bytes == 0) return std::nullopt;
    Registers now;
    now.wide_ = bytes == sizeof raw;
    if (!now.wide_) return now;
    static_assert(sizeof raw == sizeof now.raw_);
    std::memcpy(now.raw_.data(), &raw, sizeof raw);
    std::memcpy(now.arguments.data(), raw.regs, sizeof now.arguments);
    now.stack_ = raw.sp;
    now.return_address_ = raw.pc;
    now.number = raw.regs[call_register] & UINT32_MAX;
    now.result = static_cast<std::int64_t>(raw.regs[0]);
    return now;
}

std::optional<Registers> Registers::at_exit(int thread, std::uint64_t first_argument) {
    auto now = at_entry(thread);
    if (!now) return now;
    now->arguments[0] = first_argument;
    now->next = Next::leave;
    return now;
}

std::optional<Registers> Registers::at_signal(int thread) {
    auto now = at_entry(thread);
    if (!now || !now->wide_) return now;
    if (now->return_address_ >= address_tag) return std::nullopt;
    // The kernel has moved the thread back to an interrupted call, or the call has yet to begin.
    if (is_call_instruction(thread, now->return_address_)) {
        now->return_address_ += instruction_bytes;
        now->result = restart_if_allowed;
        now->next = Next::repeat;
        return now;
    }
    if (!is_call_instruction(thread, now->return_address_ - instruction_bytes)) return std::nullopt;
    now->arguments[0] = first_argument_of_last_call(thread).value_or(now->arguments[0]);
    now->next = Next::leave;
    return now;
}

void Registers::store(int thread) const {
    if (!wide_) return;
    user_regs_struct raw{};
    std::memcpy(&raw, raw_.data(), sizeof raw);
    std::memcpy(raw.regs, arguments.data(), sizeof arguments);
    raw.pc = return_address_;
    if (next == Next::repeat || next == Next::restart) {
        raw.pc -= instruction_bytes;
        raw.regs[call_register] = number;
    } else if (next != Next::enter && next != Next::replace) {
        raw.regs[0] = static_cast<std::uint64_t>(result);
    }
    if (next == Next::restart || next == Next::finish) raw.pc |= address_tag;
    if (next != Next::enter && next != Next::leave)
        set_call(thread, next == Next::replace ? static_cast<int>(number) : -1);
    transfer_set(PTRACE_SETREGSET, thread, NT_PRSTATUS, raw);
}

#else // no tracer attaches, because native_architecture is 0

const bool Registers::exact_at_signal = false;

std::optional<Registers> Registers::at_entry(int) {
    return std::nullopt;
}

std::optional<Registers> Registers::at_exit(int, std::uint64_t) {
    return std::nullopt;
}

std::optional<Registers> Registers::at_signal(int) {
    return std::nullopt;
}

void Registers::store(int) const {}

#endif

#if !defined(__x86_64__)

bool answer_counter_read(int, std::int64_t) {
    return false;
}

bool can_trap_counter() {
    return false;
}

#endif

} // namespace promtact::process
