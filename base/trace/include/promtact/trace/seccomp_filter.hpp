// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Seccomp filters. libseccomp compiles one before the fork, and the child only installs it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>

namespace promtact::trace {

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

/// A test of one argument of a call. The default test always holds. The kernel ignores the upper
/// half of an int, so only the test of a pointer looks at it.
struct ArgumentTest {
    std::size_t index = 0;
    std::uint32_t value = 0;
    std::uint32_t same = 0;    // all of these bits must be as in `value`
    std::uint32_t differs = 0; // unless this is 0, one of these bits must not be as in `value`
    bool pointer = false;      // instead, the argument must not be null

    [[nodiscard]] constexpr bool holds(std::uint64_t argument) const {
        const std::uint64_t changed = argument ^ value;
        if (pointer) return argument != 0;
        return (changed & same) == 0 && (differs == 0 || (changed & differs) != 0);
    }
    bool operator==(const ArgumentTest&) const = default;
};

/// The argument, an int, equals `value`.
constexpr ArgumentTest argument_is(std::size_t index, std::uint32_t value) {
    return {.index = index, .value = value, .same = UINT32_MAX};
}

/// All of these bits are set.
constexpr ArgumentTest argument_has(std::size_t index, std::uint32_t bits) {
    return {.index = index, .value = bits, .same = bits};
}

/// At least one of these bits is set.
constexpr ArgumentTest argument_has_any(std::size_t index, std::uint32_t bits) {
    return {.index = index, .differs = bits};
}

/// The argument is a pointer that is not null.
constexpr ArgumentTest argument_not_null(std::size_t index) {
    return {.index = index, .pointer = true};
}

/// A compiled filter.
struct SeccompProgram {
    std::vector<sock_filter> code{};
    int error = 0; // why it could not be compiled, which installing it reports

    /// Adds it to the calling thread, and returns what seccomp(2) does. Async-signal-safe.
    /// Requires: CAP_SYS_ADMIN or PR_SET_NO_NEW_PRIVS
    [[nodiscard]] int install_with(unsigned long flags) const noexcept;
    /// The same, but returns 0 or an errno.
    [[nodiscard]] int install(unsigned long flags = 0) const noexcept;
};

/// A rule matches if all its tests hold. Calls that match no rule are allowed.
/// Requires: the rules of one call have the same action, and a rule tests each argument only once
class SeccompFilter {
  public:
    using Tests = std::vector<ArgumentTest>;

    /// `report` is the action of trace().
    explicit SeccompFilter(std::uint32_t report = SECCOMP_RET_TRACE) : report_(report) {}

    /// The architecture of the rules that follow, in whose numbers they name calls.
    std::uint32_t architecture = native_architecture;
    /// The action for architectures without rules, which on x86-64 include x32.
    std::uint32_t other_architectures = SECCOMP_RET_ALLOW;
    /// Native calls with higher numbers fail with ENOSYS.
    std::optional<std::uint32_t> last_call{};

    void add(std::uint32_t action, std::uint32_t call, Tests tests = {});
    void trace(std::uint32_t call, const Tests& tests = {}) { add(report_, call, tests); }
    void refuse(std::uint32_t call, std::uint32_t error) { add(SECCOMP_RET_ERRNO | error, call); }

    /// It allocates memory, so call it before the fork. A thread compiles equal filters only once.
    [[nodiscard]] SeccompProgram compile() const;

    bool operator==(const SeccompFilter&) const = default;

  private:
    struct Rule {
        std::uint32_t architecture = 0;
        std::uint32_t action = 0;
        std::uint32_t call = 0;
        Tests tests{};
        bool operator==(const Rule&) const = default;
    };

    int add_rules(void* context, std::uint32_t of_architecture) const;
    int generate(std::vector<sock_filter>& code) const;

    std::uint32_t report_;
    std::vector<Rule> rules_{};
};

} // namespace promtact::trace
