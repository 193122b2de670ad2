// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Any bytes as a request, and as a response.
#include <promtact/base/assert.hpp>
#include <promtact/http/client.hpp>
#include <promtact/http/responder.hpp>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace http = promtact::http;
    constexpr std::size_t bytes_max = 1024;
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    const auto answer = http::respond(text, [](std::string_view) { return http::Page{"200 OK"}; });
    PROMTACT_ASSERT(answer || size <= http::request_bytes_max);
    PROMTACT_ASSERT(!answer || http::parse_response(*answer, false, bytes_max)->status >= 200);
    const auto response = http::parse_response(text, true, bytes_max);
    PROMTACT_ASSERT(response.has_value());
    PROMTACT_ASSERT(response->body.size() <= size);
    const auto early = http::parse_response(text, false, bytes_max);
    PROMTACT_ASSERT(early ? early->status == response->status : size < bytes_max);
    return 0;
}
