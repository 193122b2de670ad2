// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The request of a probe that is a URL. Pure.
#pragma once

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

} // namespace promtact::gates::stalls
