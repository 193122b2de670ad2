// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A report has one encoding.
#include <promtact/base/assert.hpp>
#include <promtact/base/bytes.hpp>

#include "application_report.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view bytes = promtact::text_of(std::as_bytes(std::span(data, size)));
    const auto report = promtact::service::decode_application_report(bytes);
    PROMTACT_ASSERT(!report || promtact::service::encode_application_report(*report) == bytes);
    return 0;
}
