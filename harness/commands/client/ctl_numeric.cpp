// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "commands/client/ctl_numeric.hpp"

#include <random>

#include <fmt/core.h>

namespace promtact::harness::remote {
namespace {

namespace v1 = wire::v1;

Result<v1::Response> call_version1(const v1::Request& request, const client::Options& options) {
    const client::Deadline deadline = client::after(options.timeout);
    auto connection = client::Connection::open(options.addresses.front(), deadline, options.tls);
    if (!connection) return connection.error();
    v1::encode(request, connection->output());
    for (;;) {
        PROMTACT_TRY(connection->pump(deadline));
        PROMTACT_TRY_ASSIGN(const auto frame, wire::parse_frame(connection->input()));
        if (frame) return v1::decode_response(frame->payload);
    }
}

} // namespace

void NumericForm::add_flags(FlagSet& flags) {
    flags.choice("operation", operation, {"put", "delete", "get", "status"}, "version 1");
    flags.number("client", request.client, 0, UINT64_MAX, "version 1: client id");
    flags.number("request", request.request, 0, UINT64_MAX, "version 1: request number");
    flags.number("key", request.key, 0, UINT64_MAX, "version 1: key");
    flags.number("value", request.value, 0, UINT64_MAX, "version 1: value");
}

int NumericForm::run(const FlagSet& flags, const client::Options& options) {
    if (operation == "put") request.op = v1::Op::put;
    if (operation == "delete") request.op = v1::Op::remove;
    if (operation == "get") request.op = v1::Op::get;
    // With fixed default ids, a second put would be taken for a retry of the first.
    if (!flags.given("client") && !flags.given("request")) {
        std::random_device random;
        request.client = std::uniform_int_distribution<std::uint64_t>(UINT32_MAX)(random);
    }
    const auto response = call_version1(request, options);
    if (!response) {
        report("ctl", response.error());
        return 1;
    }
    print(fmt::format(
        "status={} leader={} request={} value={} commit={}\n", static_cast<int>(response->status),
        response->leader, response->request, response->value, response->commit));
    return response->status == v1::Status::ok || response->status == v1::Status::not_found ? 0 : 3;
}

} // namespace promtact::harness::remote
