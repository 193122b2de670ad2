// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the kernel enforces on a traced command. The tracer decides first, and can explain a
// refusal. Landlock stands behind it, for a path that changes between the tracer's look and the
// call.
#include <algorithm>

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <linux/capability.h>
#include <linux/landlock.h>
#include <linux/seccomp.h>

#include <promtact/base/os/list_directory.hpp>

#include "handlers_internal.hpp"

namespace promtact::crash_model::traced {

UniqueFd landlock_rules(const Layout& layout) {
    constexpr std::uint64_t writes = LANDLOCK_ACCESS_FS_WRITE_FILE;
    constexpr std::uint64_t names = 0x3ff0; // from REMOVE_DIR to REFER, which older headers lack
    landlock_ruleset_attr handled{};
    handled.handled_access_fs = writes | names;
    UniqueFd set(
        static_cast<int>(::syscall(SYS_landlock_create_ruleset, &handled, sizeof handled, 0)));
    const auto grant = [&](const std::string& path, std::uint64_t rights) {
        const UniqueFd file(::open(path.c_str(), O_PATH | O_CLOEXEC));
        const landlock_path_beneath_attr rule{rights, file.get()};
        if (file &&
            ::syscall(SYS_landlock_add_rule, set.get(), LANDLOCK_RULE_PATH_BENEATH, &rule, 0) !=
                0) {
            set.reset();
        }
    };
    for (const char* path : {"/dev", "/proc"})
        grant(path, writes);
    grant("/dev/shm", writes | names);
    grant(layout.work, writes | names);
    for (const std::string& path : layout.shared)
        grant(path, file_kind(path) == FileKind::directory ? writes | names : writes);
    return set;
}

int confine(const UniqueFd& landlock, const trace::SeccompProgram& filter) noexcept {
    // Root keeps what it needs for files and users, but not for clocks, devices or networks.
    constexpr std::uint32_t kept =
        1U << CAP_CHOWN | 1U << CAP_DAC_OVERRIDE | 1U << CAP_FOWNER | 1U << CAP_FSETID |
        1U << CAP_KILL | 1U << CAP_SETGID | 1U << CAP_SETUID | 1U << CAP_SETPCAP |
        1U << CAP_NET_BIND_SERVICE | 1U << CAP_IPC_LOCK | 1U << CAP_AUDIT_WRITE;
    __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
    std::array<__user_cap_data_struct, 2> sets{};
    if (::syscall(SYS_capget, &header, sets.data()) != 0) return errno;
    sets = {{{sets[0].effective & kept, sets[0].permitted & kept, 0}, {}}};
    // The kernel writes a core file without a call. A limit of 1 byte, unlike 0, also keeps it from
    // a handler that core_pattern names.
    rlimit core{};
    ::getrlimit(RLIMIT_CORE, &core);
    core.rlim_cur = core.rlim_max = std::min<rlim_t>(core.rlim_max, 1);
    const bool done = ::syscall(SYS_capset, &header, sets.data()) == 0 &&
                      ::setrlimit(RLIMIT_CORE, &core) == 0 &&
                      ::prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) == 0 &&
                      (!landlock || ::syscall(SYS_landlock_restrict_self, landlock.get(), 0) == 0);
    return done ? filter.install(SECCOMP_FILTER_FLAG_SPEC_ALLOW) : errno;
}

} // namespace promtact::crash_model::traced
