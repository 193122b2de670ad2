// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/wire/codec.hpp>
#include <promtact/wire/version1.hpp>

namespace promtact::wire::v1 {

// The operation and the status are handled together with the padding that follows them.

void encode(const Request& request, Bytes& out) {
    const std::size_t start = begin_frame(out);
    Writer io(out);
    io(static_cast<std::uint64_t>(request.op), request.client, request.request, request.key,
       request.value);
    end_frame(out, start, FrameKind::request, 1);
}

void encode(const Response& response, Bytes& out) {
    const std::size_t start = begin_frame(out);
    Writer io(out);
    io(static_cast<std::uint32_t>(response.status), response.leader, response.request,
       response.value, response.commit);
    end_frame(out, start, FrameKind::response, 1);
}

Result<Request> decode_request(std::span<const std::byte> payload) {
    Request request;
    std::uint64_t op = 0;
    Reader io(payload);
    io(op, request.client, request.request, request.key, request.value);
    request.op = static_cast<Op>(op & 0xffU);
    io.require(request.op >= Op::put && request.op <= Op::status);
    PROMTACT_TRY(io.finish("the version 1 request"));
    return request;
}

Result<Response> decode_response(std::span<const std::byte> payload) {
    Response response;
    std::uint32_t status = 0;
    Reader io(payload);
    io(status, response.leader, response.request, response.value, response.commit);
    response.status = static_cast<Status>(status & 0xffffU);
    io.require(response.status <= Status::internal);
    PROMTACT_TRY(io.finish("the version 1 response"));
    return response;
}

} // namespace promtact::wire::v1
