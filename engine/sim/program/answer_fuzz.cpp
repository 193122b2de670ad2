// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Any bytes as a line from a node program: a refusal names a column in printable words, and an
// accepted message is printable JSON that its receiver can send on unchanged.
#include <cstdint>
#include <string>
#include <string_view>

#include <promtact/base/assert.hpp>
#include <promtact/base/text/base64.hpp>
#include <promtact/base/text/json_line.hpp>
#include <promtact/cli/word.hpp>
#include <promtact/sim/program_wire.hpp>

#include "plain_json_internal.hpp"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    using namespace promtact;
    using namespace promtact::sim::program;
    const std::string_view line(reinterpret_cast<const char*>(data), size);
    const auto is_explained = [](const Error& error) {
        return error.context.starts_with("column ") && harness::unfit(error.context).empty();
    };
    const Result<Hello> hello = read_hello(line);
    PROMTACT_ASSERT(
        hello ? hello->name.find('/') == std::string::npos : is_explained(hello.error()));
    PROMTACT_ASSERT(
        strings::from_base64(strings::to_base64(line), strings::SpareBits::must_be_zero) == line);
    if (const auto plain = parse_plain_json(line)) {
        const Result<JsonValue> full = read_json(line, "line");
        PROMTACT_ASSERT(full.has_value());
        PROMTACT_ASSERT(
            json_line(*full, JsonStyle::compact) == json_line(*plain, JsonStyle::compact));
    }
    const Result<Answer> answer = read_answer(line, 1);
    // A line feed rules out the fast paths.
    PROMTACT_ASSERT(answer.has_value() == read_answer(std::string(line) + "\n", 1).has_value());
    if (!answer) {
        PROMTACT_ASSERT(is_explained(answer.error()));
        return 0;
    }
    PROMTACT_ASSERT(harness::unfit(answer->state.value_or("")).empty());
    for (const Effect& effect : answer->effects) {
        PROMTACT_ASSERT(harness::unfit(effect.name).empty());
        if (effect.kind != EffectKind::send && effect.kind != EffectKind::broadcast) continue;
        PROMTACT_ASSERT(harness::unfit(effect.text).empty());
        const Result<JsonValue> body = read_json(effect.text, "body");
        PROMTACT_ASSERT(body.has_value());
        PROMTACT_ASSERT(json_line(*body, JsonStyle::compact) == effect.text);
    }
    return 0;
}
