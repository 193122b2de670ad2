// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Any bytes are either refused with a line number, or are text that a JSON string can hold.
#include <cstddef>
#include <cstdint>
#include <string_view>

#include <promtact/base/assert.hpp>
#include <promtact/base/text/json_line.hpp>
#include <promtact/base/text/user_text.hpp>

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    const auto text = promtact::strings::user_text(bytes, "f");
    if (!text) {
        PROMTACT_ASSERT(text.error().context.find_first_of("123456789") == 2);
        return 0;
    }
    PROMTACT_ASSERT(bytes.ends_with(*text) && size - text->size() <= 3);
    const auto value = promtact::read_json(promtact::json_string(*text), "f");
    PROMTACT_ASSERT(value && value->text == *text);
    return 0;
}
