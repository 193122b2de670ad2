// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/client/connection.hpp>

namespace promtact::client {

Result<Connection> Connection::open(
    const std::string& address, Deadline deadline, const std::optional<wire::TlsContext>& tls,
    std::chrono::nanoseconds silence_max, std::size_t first_host) {
    PROMTACT_TRY_ASSIGN(
        Stream stream, Stream::open(address, deadline, tls, silence_max, first_host));
    return Connection(std::move(stream));
}

Result<std::optional<wire::Response>> Connection::next() {
    PROMTACT_TRY_ASSIGN(const auto frame, wire::parse_frame(input()));
    if (!frame) return std::optional<wire::Response>{};
    if (frame->kind != wire::FrameKind::response)
        return Error{Errc::format, 0, address() + " is not a client port"};
    PROMTACT_TRY_ASSIGN(wire::Response response, wire::decode_response(frame->payload));
    consume(frame->size());
    return std::optional(std::move(response));
}

Result<wire::Response> Connection::receive(Deadline deadline) {
    for (;;) {
        PROMTACT_TRY_ASSIGN(auto response, next());
        if (response) return std::move(*response);
        PROMTACT_TRY(pump(deadline));
    }
}

Result<wire::Response> Connection::call(const wire::Request& request, Deadline deadline) {
    send(request);
    PROMTACT_TRY_ASSIGN(wire::Response response, receive(deadline));
    if (response.id == request.id) return response;
    if (response.id != 0) return Error{Errc::format, 0, address() + " answered another request"};
    return Error{Errc::refused, 0, address() + " rejected the connection: " + response.message};
}

} // namespace promtact::client
