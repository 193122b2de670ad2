// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstdlib>
#include <memory>
#include <tuple>
#include <utility>

#include <seccomp.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <promtact/base/unique_fd.hpp>
#include <promtact/trace/seccomp_filter.hpp>

namespace promtact::trace {
namespace {

using Context = std::unique_ptr<void, decltype(&::seccomp_release)>;

// Of the comparisons of libseccomp, those of order see all 64 bits, and before 2.6.1 they can be
// merged wrongly. So every test of an int becomes a masked equality.
scmp_arg_cmp comparison_of(const ArgumentTest& test) {
    const auto index = static_cast<unsigned>(test.index);
    if (test.pointer) return {index, SCMP_CMP_NE, 0, 0};
    return {index, SCMP_CMP_MASKED_EQ, test.same, test.value & test.same};
}

// libseccomp takes native numbers, also those that it does not know, and translates them by name.
int native_number(std::uint32_t architecture, std::uint32_t call) {
    if (architecture == native_architecture) return static_cast<int>(call);
    const std::unique_ptr<char, decltype(&std::free)> name(
        ::seccomp_syscall_resolve_num_arch(architecture, static_cast<int>(call)), &std::free);
    return ::seccomp_syscall_resolve_name(name.get());
}

// libseccomp 2.5 exports only to a file. Returns 0 or a negated errno, as libseccomp does.
int append_program(const Context& context, std::vector<sock_filter>& code) {
    const UniqueFd file(::memfd_create("seccomp", MFD_CLOEXEC));
    if (!file) return -errno;
    if (const int error = ::seccomp_export_bpf(context.get(), file.get()); error != 0) return error;
    std::vector<sock_filter> buffer(BPF_MAXINSNS + 1); // the kernel refuses a program this long
    const ssize_t got = ::pread(file.get(), buffer.data(), buffer.size() * sizeof(sock_filter), 0);
    if (got < 0) return -errno;
    code.insert(code.end(), buffer.begin(), buffer.begin() + got / ssize_t{sizeof(sock_filter)});
    return 0;
}

} // namespace

int SeccompProgram::install_with(unsigned long flags) const noexcept {
    if (error != 0) {
        errno = error;
        return -1;
    }
    const sock_fprog program{
        static_cast<std::uint16_t>(code.size()),
        const_cast<sock_filter*>(code.data())}; // NOLINT: it is only read
    return static_cast<int>(::syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &program));
}

int SeccompProgram::install(unsigned long flags) const noexcept {
    return install_with(flags) < 0 ? errno : 0;
}

// libseccomp cannot ask for any of several bits, so each of them gets a rule.
void SeccompFilter::add(std::uint32_t action, std::uint32_t call, Tests tests) {
    std::erase(tests, ArgumentTest{});
    const auto any = std::ranges::find_if(tests, &ArgumentTest::differs);
    if (any == tests.end()) return rules_.push_back({architecture, action, call, std::move(tests)});
    const ArgumentTest test = *any;
    for (std::uint32_t rest = test.differs; rest != 0; rest &= rest - 1) {
        const std::uint32_t bit = 1U << std::countr_zero(rest);
        *any = {.index = test.index, .value = test.value ^ bit, .same = test.same | bit};
        add(action, call, tests);
    }
}

int SeccompFilter::add_rules(void* context, std::uint32_t of_architecture) const {
    int error = ::seccomp_attr_set(context, SCMP_FLTATR_ACT_BADARCH, other_architectures);
    if (error == 0 && of_architecture != native_architecture) {
        error = ::seccomp_arch_add(context, of_architecture);
        if (error == 0) error = ::seccomp_arch_remove(context, SCMP_ARCH_NATIVE);
    }
    for (const Rule& rule : rules_) {
        if (error != 0 || rule.architecture != of_architecture) continue;
        const int call = native_number(rule.architecture, rule.call);
        std::vector<scmp_arg_cmp> comparisons(rule.tests.size());
        std::ranges::transform(rule.tests, comparisons.begin(), comparison_of);
        error = ::seccomp_rule_add_array(
            context, rule.action, call, static_cast<unsigned>(comparisons.size()),
            comparisons.data());
        // These come first. Other calls stop anyway, or from Linux 5.11 do not run the filter.
        if (error == 0 && !rule.tests.empty()) error = ::seccomp_syscall_priority(context, call, 1);
    }
    return error;
}

int SeccompFilter::generate(std::vector<sock_filter>& code) const {
    if (native_architecture == 0) return -ENOSYS;
    const Context native(::seccomp_init(SCMP_ACT_ALLOW), &::seccomp_release);
    Context compat(::seccomp_init(SCMP_ACT_ALLOW), &::seccomp_release);
    if (!native || !compat) return -ENOMEM;
    int error = add_rules(native.get(), native_architecture);
    if (error == 0 && std::ranges::count(rules_, compat_architecture, &Rule::architecture) > 0) {
        error = add_rules(compat.get(), compat_architecture);
        if (error == 0) error = ::seccomp_merge(native.get(), compat.get());
        if (error == 0) std::ignore = compat.release(); // the merge has freed it
    }
    if (last_call) { // libseccomp has no rule for a range of calls
        code = {
            BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, arch)),
            BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, native_architecture, 0, 3),
            BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
            BPF_JUMP(BPF_JMP | BPF_JGT | BPF_K, *last_call, 0, 1),
            BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS)};
    }
    return error != 0 ? error : append_program(native, code);
}

// Compiling takes milliseconds, and each crash state of a power cut starts a process.
SeccompProgram SeccompFilter::compile() const {
    thread_local std::vector<std::pair<SeccompFilter, SeccompProgram>> compiled;
    for (const auto& [filter, program] : compiled)
        if (filter == *this) return program;
    SeccompProgram program;
    program.error = -generate(program.code);
    if (program.error == 0) compiled.emplace_back(*this, program);
    return program;
}

} // namespace promtact::trace
