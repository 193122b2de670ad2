// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The request and the response of a probe that is a URL. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <promtact/base/result.hpp>

namespace promtact::gates::stalls {

struct HttpProbe {
    std::string address{}; // HOST:PORT
    std::string request{};
};

/// True if it starts with a scheme and "://".
bool is_url(std::string_view probe);
/// Errors: invalid_argument, which quotes no part of the URL
Result<HttpProbe> parse_probe_url(std::string_view url);

/// The status of a response that is complete, or of which 64 KiB have come. 0 if it is not HTTP,
/// or if the server has `closed` the connection too early. Nothing while more must come.
std::optional<std::uint32_t> response_status(std::string_view received, bool closed);

} // namespace promtact::gates::stalls
