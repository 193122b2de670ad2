// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Name resolution that nobody has to wait for.
#pragma once

#include <future>
#include <string>
#include <vector>

#include <promtact/base/result.hpp>

namespace promtact::wire {

/// IP addresses as text, in the resolver's order of preference; never empty. Errors: not_found
using Addresses = Result<std::vector<std::string>>;

/// Starts to resolve a host. An IP address is ready at once. getaddrinfo cannot be cancelled, so
/// each name gets a thread of its own, which ends by itself: the future may be dropped at any time.
std::future<Addresses> look_up(const std::string& host);

} // namespace promtact::wire
