// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cerrno>

#include <fcntl.h>
#include <unistd.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/read_file.hpp>
#include <promtact/durability/rootless.hpp>
#include <promtact/sandbox/rootless.hpp>

#include "machine/commands_internal.hpp"

namespace promtact::durability {

Result<std::string> adapt_to_user(Plan& plan, bool chosen) {
    if (::geteuid() == 0) return std::string();
    if (plan.root.empty()) PROMTACT_TRY(check_plan(plan)); // an image may supply the command
    const bool real = !plan.file_systems.empty();
    if (real && powercut::check_host(plan.file_systems[0])) return std::string(); // capabilities
    if (real && (chosen || plan.states == 0U)) {
        return Error{
            Errc::denied, 0,
            "a power cut on " + std::string(to_string(plan.file_systems[0])) +
                " needs root; the model (--fs posix) does not"};
    }
    if (!UniqueFd(::open("/dev/fuse", O_RDWR | O_CLOEXEC))) {
        if (errno != EACCES && errno != EPERM)
            return Error{Errc::unsupported, 0, "/dev/fuse is not available: modprobe fuse"};
        return Error{Errc::denied, 0, "the model needs root, or permission to open /dev/fuse"};
    }
    const bool restricted =
        read_text_file("/proc/sys/kernel/apparmor_restrict_unprivileged_userns", Bytes{16})
            .value_or("") == "1\n";
    const char* hint = restricted
                           ? ". AppArmor restricts them here, as Ubuntu 24.04 does: use sudo, or "
                             "set the sysctl kernel.apparmor_restrict_unprivileged_userns to 0"
                           : "";
    if (const Result<void> entered = sandbox::become_rootless(work_directory); !entered) {
        return Error{
            Errc::denied, 0,
            "the model needs root, or unprivileged user namespaces: " + describe(entered.error()) +
                hint};
    }
    const bool expects_real = real || !plan.confirm.empty();
    plan.posix = true;
    plan.file_systems.clear();
    plan.confirm.clear();
    if (!expects_real) return std::string();
    return std::string("this is the verdict of the POSIX model alone; confirmation on a real file "
                       "system needs root");
}

} // namespace promtact::durability
