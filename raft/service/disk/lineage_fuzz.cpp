// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A lineage has one encoding, and two members must come to the same verdict on each other's.
#include <promtact/base/assert.hpp>
#include <promtact/base/bytes.hpp>

#include "lineage.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace service = promtact::service;
    const std::string_view bytes = promtact::text_of(std::as_bytes(std::span(data, size)));
    const auto lineage = service::decode_lineage(bytes);
    if (!lineage) return 0;
    PROMTACT_ASSERT(service::encode_lineage(*lineage) == bytes);
    const auto middle = lineage->begin() + std::ssize(*lineage) / 2;
    const service::Lineage one(lineage->begin(), middle);
    const service::Lineage other(middle, lineage->end());
    PROMTACT_ASSERT(service::contradict({one}, {other}) == service::contradict({other}, {one}));
    return 0;
}
