// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Any bytes decode, and an intact slot behind them is found, but only by its owner.
#include <algorithm>

#include <promtact/base/assert.hpp>
#include <promtact/base/bytes.hpp>

#include "reply_file.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace service = promtact::service;
    std::string bytes(promtact::text_of(std::as_bytes(std::span(data, size))));
    const service::ReplyRecord before = service::decode_replies(bytes, 1);
    PROMTACT_ASSERT(std::ranges::is_sorted(before.marks, {}, &service::ReplyMark::index));
    const std::size_t whole = size - size % service::reply_slot_bytes;
    bytes.resize(std::max(whole, service::reply_head_bytes));
    const service::ReplyMark mark{before.head.confirmed.index ^ (size + 1), size, ~size};
    bytes += service::encode_reply_slot(mark, 1);
    const auto found_by = [&](std::uint64_t owner) {
        return std::ranges::count(service::decode_replies(bytes, owner).marks, mark) > 0;
    };
    PROMTACT_ASSERT(found_by(1) || mark.index == 0);
    PROMTACT_ASSERT(!found_by(2));
    return 0;
}
