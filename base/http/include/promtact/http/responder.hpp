// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Answers GET and HEAD with plain text, for health checks and Prometheus. The caller moves the
// bytes, and closes each connection after its one response.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace promtact::http {

inline constexpr std::size_t request_bytes_max = 8 << 10;

struct Page {
    std::string status{}; // such as "200 OK"
    std::string body{};
};
/// The path comes without its query.
using PageAt = std::function<Page(std::string_view path)>;

/// The response to the bytes received so far, or nothing while the request's head is incomplete.
/// Only the request line is interpreted. A bad or oversized request gets a status of 4xx.
std::optional<std::string> respond(std::string_view received, const PageAt& page_at);

} // namespace promtact::http
