// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The user who runs a probe.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include <sys/types.h>

#include <promtact/base/result.hpp>

namespace promtact::gates::stalls {

struct ProbeAccount {
    uid_t uid = 0;
    gid_t gid = 0;
    std::vector<gid_t> groups{};
    std::string name{};
    std::string home{};

    /// Changes the groups and the effective user. The real user stays, so the caller can kill that
    /// user's processes, but they cannot kill or trace it. Returns 0 or an errno.
    [[nodiscard]] int assume() const;
    /// After assume(), gives up all other privileges for good. Returns 0 or an errno.
    [[nodiscard]] int confine() const;
    /// Ours without the proxies, and with this user's name and home.
    [[nodiscard]] std::vector<std::string> environment() const;
};

/// By name or number. Without one, root gets the user of the server, and others themselves.
/// Errors: invalid_argument; not_found if the server has ended
Result<ProbeAccount> find_probe_account(const std::string& user, std::uint32_t server);

} // namespace promtact::gates::stalls
