// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// One GET request and its response. The caller moves the bytes and keeps the deadline.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace promtact::http {

/// Requires: `host` and `path` are printable and have no space; each of `headers` ends in CRLF
std::string
get_request(const std::string& host, const std::string& path, const std::string& headers = {});

struct Response {
    std::uint32_t status = 0; // 0: not HTTP, or the server closed the connection too early
    std::string body{};
    bool truncated = false; // the limit came before the end, and `body` is empty
};

/// The response, once it is complete, the server has `closed` the connection, or `bytes_max` bytes
/// have come. Nothing until then, because a server may send its status before it does the work.
std::optional<Response>
parse_response(std::string_view received, bool closed, std::size_t bytes_max);

} // namespace promtact::http
