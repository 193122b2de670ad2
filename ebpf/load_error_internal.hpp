// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <cerrno>
#include <cstring>
#include <string>

#include <sys/utsname.h>

#include <promtact/base/os/capability_advice.hpp>
#include <promtact/base/result.hpp>
#include <promtact/ebpf/verifier_log.hpp>

namespace promtact::ebpf {

/// Only for explaining a failure: distributions add features to old versions.
inline bool kernel_is_before(const char* version) {
    utsname kernel{};
    return ::uname(&kernel) == 0 && ::strverscmp(kernel.release, version) < 0;
}

/// Explains why a BPF object did not load.
inline Error load_error(int sys_errno, const VerifierLog& log) {
    const std::string what = "load the fault programs";
    const std::string refusal = log.refusal();
    if (kernel_is_before("5.10") && (!refusal.empty() || sys_errno != EPERM))
        return Error{Errc::unsupported, sys_errno, what + ": needs Linux 5.10 or newer"};
    // EACCES and EINVAL with statistics in the log are the verifier's word, not a missing right.
    if (!refusal.empty())
        return Error{Errc::refused, sys_errno, what + ": the verifier refused: " + refusal};
    if (sys_errno == EPERM || sys_errno == EACCES) {
        return Error::from_errno(
            sys_errno, what + ": needs CAP_BPF and CAP_NET_ADMIN in the initial user namespace (" +
                           capability_advice({"CAP_BPF", "CAP_NET_ADMIN"}) + ")");
    }
    if (sys_errno == ENOSYS)
        return Error{Errc::unsupported, sys_errno, what + ": the kernel lacks CONFIG_BPF_SYSCALL"};
    return Error::from_errno(sys_errno, what);
}

} // namespace promtact::ebpf
