// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "request_internal.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace promtact;
    const auto request = chaos::live::decode({reinterpret_cast<const char*>(data), size});
    if (!request) return 0;
    PROMTACT_ASSERT(!request->ports.contains(0));
    for (const chaos::live::Setting& one : request->settings) {
        PROMTACT_ASSERT(one.fault.params_fit());
        PROMTACT_ASSERT(one.reply_bytes.value_or(0) < 1U << 30);
        PROMTACT_ASSERT(!one.reply_bytes || one.direction == chaos::Direction::both);
        if (const auto* rate = std::get_if<RateParams>(&one.fault.params))
            PROMTACT_ASSERT(one.off || rate->bits_per_second >= 8);
        if (const auto* loss = std::get_if<LossParams>(&one.fault.params))
            PROMTACT_ASSERT(loss->probability.value <= Ppm::one);
        if (const auto* delay = std::get_if<DelayParams>(&one.fault.params))
            PROMTACT_ASSERT(delay->jitter.count <= delay->base.count);
    }
    return 0;
}
