// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <promtact/netns/namespace.hpp>

namespace promtact::netns {

/// Lets the packets of the loopback interface leave through a veth device and come back. It gets
/// the same MTU, and accepts local addresses in packets that have lost their route.
Result<void> prepare_loopback_detour(const Namespace& where);

} // namespace promtact::netns
