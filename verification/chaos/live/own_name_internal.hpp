// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The host's own address does not exist on a private localhost, so its name must lead to loopback.
#pragma once

#include <functional>
#include <string>

#include <promtact/sandbox/sandbox.hpp>

namespace promtact::chaos::live {

/// The text of /etc/hosts, changed as little as it takes for `name` to have only loopback
/// addresses.
std::string with_name_on_loopback(const std::string& hosts, const std::string& name);

/// Calls `start` on a thread whose children see such a file. Where the mounts cannot be made
/// private, as in a chroot, they see the host's file and `warn` is told.
Result<sandbox::Sandbox> with_own_name(
    const std::function<Result<sandbox::Sandbox>()>& start,
    const std::function<void(const std::string&)>& warn);

} // namespace promtact::chaos::live
