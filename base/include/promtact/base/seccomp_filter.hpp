// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Builds a seccomp filter from rules. It allocates nothing, so it can run between fork and exec.
#pragma once

#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <initializer_list>

#include <sys/syscall.h>
#include <unistd.h>

#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>

#include <promtact/base/assert.hpp>

namespace promtact::process {

/// What seccomp calls the 64-bit and the 32-bit programs of this host; 0 where nothing is traced.
#if defined(__x86_64__)
inline constexpr std::uint32_t native_architecture = AUDIT_ARCH_X86_64;
inline constexpr std::uint32_t compat_architecture = AUDIT_ARCH_I386;
#elif defined(__aarch64__)
inline constexpr std::uint32_t native_architecture = AUDIT_ARCH_AARCH64;
inline constexpr std::uint32_t compat_architecture = AUDIT_ARCH_ARM;
#else
inline constexpr std::uint32_t native_architecture = 0;
inline constexpr std::uint32_t compat_architecture = 0;
#endif

/// Holds if the low 32 bits of an argument, under a mask, lie in a range.
struct ArgumentTest {
    std::size_t index = 0;
    std::uint32_t min = 0;
    std::uint32_t max = UINT32_MAX;
    std::uint32_t mask = UINT32_MAX;
};

/// The argument equals `value`.
constexpr ArgumentTest argument_is(std::size_t index, std::uint32_t value) {
    return {.index = index, .min = value, .max = value};
}

/// The argument has this bit set.
constexpr ArgumentTest argument_has(std::size_t index, std::uint32_t bit) {
    return {.index = index, .min = bit, .mask = bit};
}

/// A rule matches if all its tests hold, and the first that matches decides. Other calls are
/// allowed.
class SeccompFilter {
  public:
    using Tests = std::initializer_list<ArgumentTest>;

    /// `report` is the action of trace() and trace_with().
    explicit SeccompFilter(std::uint32_t report = SECCOMP_RET_TRACE) : report_(report) {}
    /// Of the rules that follow.
    std::uint32_t architecture = native_architecture;

    void trace(std::uint32_t call, Tests tests = {}) {
        begin_rule(call, tests);
        end_rule(report_);
    }
    /// Only if argument `pointer` is not null.
    void trace_with(std::uint32_t call, std::size_t pointer, Tests tests = {}) {
        for (const std::size_t half : {0U, 4U}) {
            begin_rule(call, tests);
            load(offset_of(pointer) + half);
            emit({BPF_JMP | BPF_JEQ | BPF_K, next_rule, 0, 0});
            end_rule(report_);
        }
    }
    void refuse(std::uint32_t call, std::uint32_t error) {
        begin_rule(call, {});
        end_rule(SECCOMP_RET_ERRNO | error);
    }

    /// Adds the filter to the calling thread. Returns 0 or an errno.
    [[nodiscard]] int install() { return install_with(0) == 0 ? 0 : errno; }
    /// Returns what seccomp(2) does.
    [[nodiscard]] int install_with(unsigned long flags) {
        end_rule(SECCOMP_RET_ALLOW);
        const sock_fprog program{size_, code_.data()};
        return static_cast<int>(::syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &program));
    }

  private:
    static constexpr std::uint8_t next_rule = UINT8_MAX; // a label, which end_rule() resolves

    static std::size_t offset_of(std::size_t index) {
        return offsetof(seccomp_data, args) + sizeof(std::uint64_t) * index;
    }
    void emit(sock_filter instruction) {
        PROMTACT_ASSERT(size_ < code_.size());
        code_[size_++] = instruction;
    }
    void load(std::size_t offset) {
        emit({BPF_LD | BPF_W | BPF_ABS, 0, 0, static_cast<std::uint32_t>(offset)});
    }
    void begin_rule(std::uint32_t call, Tests tests) {
        load(offsetof(seccomp_data, nr));
        emit({BPF_JMP | BPF_JEQ | BPF_K, 0, next_rule, call});
        load(offsetof(seccomp_data, arch));
        emit({BPF_JMP | BPF_JEQ | BPF_K, 0, next_rule, architecture});
        for (const ArgumentTest& test : tests) {
            load(offset_of(test.index));
            emit({BPF_ALU | BPF_AND | BPF_K, 0, 0, test.mask});
            emit({BPF_JMP | BPF_JGE | BPF_K, 0, next_rule, test.min});
            emit({BPF_JMP | BPF_JGT | BPF_K, next_rule, 0, test.max});
        }
    }
    void end_rule(std::uint32_t action) {
        emit({BPF_RET | BPF_K, 0, 0, action});
        PROMTACT_ASSERT(size_ - resolved_ < next_rule);
        while (resolved_ < size_) {
            sock_filter& instruction = code_[resolved_++];
            const auto distance = static_cast<std::uint8_t>(size_ - resolved_);
            if (instruction.jt == next_rule) instruction.jt = distance;
            if (instruction.jf == next_rule) instruction.jf = distance;
        }
    }

    std::uint32_t report_;
    std::array<sock_filter, 512> code_{};
    std::uint16_t size_ = 0;
    std::uint16_t resolved_ = 0;
};

} // namespace promtact::process
