// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Translates between the two client protocols, so that one retry logic drives clients of both.
#pragma once

#include <promtact/wire/client.hpp>
#include <promtact/wire/version1.hpp>

namespace promtact::service_sim {

/// The session is the client id. Requires: a get, put or delete with decimal key and value
wire::v1::Request as_version1(const wire::Request& request);
/// Requires: no stored value is 0, which a delete also reports for an absent key
wire::Response from_version1(const wire::v1::Response& old, const wire::Request& request);

} // namespace promtact::service_sim
