// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Any bytes as the URL of a probe.
#include <algorithm>

#include "http_probe_internal.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace promtact::gates::stalls;
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    if (const auto probe = parse_probe_url(text)) {
        PROMTACT_ASSERT(is_url(text));
        PROMTACT_ASSERT(probe->request.starts_with("GET /"));
        PROMTACT_ASSERT(probe->request.find("\r\n\r\n") == probe->request.size() - 4);
        PROMTACT_ASSERT(std::ranges::count(probe->request, '\n') <= 6);
    }
    return 0;
}
