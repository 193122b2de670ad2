// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Version 1 of the client protocol, as spoken by the earlier Go implementation. Its 64-bit keys and
// values are stored as decimal text, so key 10 is key "10" to a version 2 client.
#pragma once

#include <cstdint>
#include <span>

#include <promtact/base/result.hpp>
#include <promtact/wire/frame.hpp>

namespace promtact::wire::v1 {

enum class Op : std::uint8_t { put = 1, remove = 2, get = 3, status = 4 };
/// `internal` is never sent.
enum class Status : std::uint16_t { ok, not_leader, busy, invalid, not_found, timeout, internal };

/// A write needs a non-zero client id and a request id above that of its previous write.
struct Request {
    Op op = Op::status;
    std::uint64_t client = 0;
    std::uint64_t request = 0;
    std::uint64_t key = 0;
    std::uint64_t value = 0;
    friend bool operator==(const Request&, const Request&) = default;
};

/// `value` is what was stored, read or deleted.
struct Response {
    Status status = Status::ok;
    std::uint32_t leader = 0;
    std::uint64_t request = 0;
    std::uint64_t value = 0;
    std::uint64_t commit = 0;
    friend bool operator==(const Response&, const Response&) = default;
};

/// Append one whole frame.
void encode(const Request& request, Bytes& out);
void encode(const Response& response, Bytes& out);

/// Decode Frame::payload. Errors: corrupt
Result<Request> decode_request(std::span<const std::byte> payload);
Result<Response> decode_response(std::span<const std::byte> payload);

} // namespace promtact::wire::v1
