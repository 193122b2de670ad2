// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>

#include <fcntl.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>

#include "call_table_internal.hpp"

namespace promtact::crash_model::traced {
namespace {

constexpr std::uint32_t last_known_number = 462; // mseal; the next ones change attributes

constexpr std::array lock_commands{F_GETLK,     F_SETLK,     F_SETLKW,
                                   F_OFD_GETLK, F_OFD_SETLK, F_OFD_SETLKW};

using trace::argument_has_any;
using trace::argument_is;

// The call stops if any of these holds.
std::vector<trace::ArgumentTest> conditions_of(const Rule& rule, const Extras& extras) {
    constexpr std::uint32_t escapes =
        CLONE_UNTRACED | CLONE_NEWNS | CLONE_NEWUSER | CLONE_NEWPID | CLONE_NEWNET | CLONE_NEWIPC;
    if (rule.kind == Kind::mprotect) return {argument_has_any(2, PROT_WRITE)};
    if (rule.kind == Kind::open && rule.flags >= 0 && !extras.opens && !extras.lookups) {
        return {
            argument_has_any(static_cast<std::size_t>(rule.flags), O_ACCMODE | O_CREAT | O_TRUNC)};
    }
    switch (rule.number) {
    case SYS_mmap: {
        const std::uint32_t types = extras.reads ? MAP_SHARED | MAP_PRIVATE : MAP_SHARED;
        return {{.index = 3, .same = MAP_ANONYMOUS, .differs = types}};
    }
    case SYS_ioctl: // not those of terminals
        return {{.index = 1, .value = 'T' << 8, .differs = 0xff00}};
    case SYS_fcntl: {
        std::vector tests{argument_is(1, F_SETOWN), argument_is(1, F_SETOWN_EX)};
        for (const int command : lock_commands) {
            if (extras.lookups)
                tests.push_back(argument_is(1, static_cast<std::uint32_t>(command)));
        }
        return tests;
    }
    case SYS_prctl:
        return {argument_is(0, PR_SET_DUMPABLE)};
    case SYS_sendto:
        return {argument_has_any(5, UINT32_MAX)};
    case SYS_prlimit64:
        return {argument_has_any(0, UINT32_MAX), argument_is(1, RLIMIT_CORE)};
    case SYS_setrlimit:
        return {argument_is(0, RLIMIT_CORE)};
    case SYS_clone:
    case SYS_unshare:
        return {argument_has_any(0, escapes)};
    default:
        return {trace::ArgumentTest{}};
    }
}

} // namespace

bool is_lock_command(int command) {
    return std::ranges::count(lock_commands, command) > 0;
}

trace::SeccompProgram filter_for(const Extras& extras) {
    trace::SeccompFilter filter;
    filter.other_architectures = SECCOMP_RET_TRACE;
    filter.last_call = last_known_number;
    filter.refuse(SYS_clone3, ENOSYS); // a filter cannot read its flags
    // A container's errno would take precedence over a stop.
    filter.add(SECCOMP_RET_TRAP, SYS_io_uring_setup);
    for (const Rule& rule : trace::system_calls()) {
        if ((rule.kind == Kind::read && !extras.reads) ||
            (rule.kind == Kind::lookup && !extras.lookups) ||
            (rule.kind == Kind::close && !extras.closes) || rule.number == SYS_io_uring_setup) {
            continue;
        }
        for (const trace::ArgumentTest& test : conditions_of(rule, extras))
            filter.trace(rule.number, {test});
    }
    return filter.compile();
}

} // namespace promtact::crash_model::traced
