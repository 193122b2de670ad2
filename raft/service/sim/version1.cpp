// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "sim/version1.hpp"

#include <string>

#include <promtact/base/numbers.hpp>

namespace promtact::service_sim {
namespace {

wire::Status status_of(wire::v1::Status old) {
    using Old = wire::v1::Status;
    switch (old) {
    case Old::ok:
    case Old::not_found:
        return wire::Status::ok;
    case Old::not_leader:
    case Old::busy:
        return wire::Status::no_leader; // the client tries the next member
    case Old::timeout:
        return wire::Status::timeout;
    case Old::invalid:
    case Old::internal:
        break;
    }
    return wire::Status::stale_request; // no request of these clients is malformed
}

} // namespace

wire::v1::Request as_version1(const wire::Request& request) {
    return {
        .op = static_cast<wire::v1::Op>(request.op),
        .client = request.session,
        .request = request.op == wire::Op::get ? request.id : request.number,
        .key = parse_u64(request.key).value(),
        .value = parse_u64(request.value).value_or(0)};
}

wire::Response from_version1(const wire::v1::Response& old, const wire::Request& request) {
    wire::Response response{.status = status_of(old.status)};
    if (old.request == as_version1(request).request) response.id = request.id;
    if (request.op != wire::Op::put && old.value != 0) response.value = std::to_string(old.value);
    return response;
}

} // namespace promtact::service_sim
