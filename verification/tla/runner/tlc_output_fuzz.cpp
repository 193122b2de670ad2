// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// No output crashes the parser, and a violation is never hidden by what surrounds it.
#include <cstdint>
#include <string>

#include <promtact/base/assert.hpp>
#include <promtact/tla/tlc_output.hpp>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size);
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string text(data, data + size);
    const auto report = promtact::tla::parse_tlc(text + "\nError: Deadlock reached.\n" + text);
    PROMTACT_ASSERT(!report || (!report->exhaustive() && !report->violations.empty()));
    return 0;
}
