// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Compact JSON and base64.
#include <algorithm>

#include <fmt/format.h>

#include "wire_internal.hpp"

namespace promtact::sim::program {
namespace {

constexpr std::string_view base64_digits =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void append_string(std::string& out, std::string_view text) {
    out += '"';
    for (std::size_t i = 0; i < text.size(); ++i) {
        const auto byte = static_cast<unsigned char>(text[i]);
        // U+0080 to U+009F act on terminals too, and messages are printed in traces.
        const bool c1 =
            byte == 0xc2 && i + 1 < text.size() && static_cast<unsigned char>(text[i + 1]) < 0xa0;
        if (c1) ++i;
        if (c1 || byte < 0x20 || byte == 0x7f) {
            out += fmt::format("\\u{:04x}", static_cast<unsigned char>(text[i]));
            continue;
        }
        if (byte == '"' || byte == '\\') out += '\\';
        out += text[i];
    }
    out += '"';
}

void append_json(std::string& out, const JsonValue& value, KeyOrder order);

void append_children(std::string& out, const JsonValue& value, KeyOrder order) {
    const bool named = value.kind == JsonKind::object;
    std::vector<const JsonValue*> children;
    children.reserve(value.children.size());
    for (const JsonValue& child : value.children)
        children.push_back(&child);
    if (named && order == KeyOrder::sorted) std::ranges::sort(children, {}, &JsonValue::name);
    out += named ? '{' : '[';
    for (const JsonValue* child : children) {
        if (child != children.front()) out += ',';
        if (named) {
            append_string(out, child->name);
            out += ':';
        }
        append_json(out, *child, order);
    }
    out += named ? '}' : ']';
}

void append_json(std::string& out, const JsonValue& value, KeyOrder order) {
    switch (value.kind) {
    case JsonKind::null:
        out += "null";
        return;
    case JsonKind::boolean:
        out += value.truth ? "true" : "false";
        return;
    case JsonKind::integer:
        if (value.negative) out += '-';
        out += std::to_string(value.integer);
        return;
    case JsonKind::real:
        out += value.text;
        return;
    case JsonKind::text:
        return append_string(out, value.text);
    case JsonKind::array:
    case JsonKind::object:
        return append_children(out, value, order);
    }
}

} // namespace

std::string compact_json(const JsonValue& value, KeyOrder order) {
    std::string out;
    append_json(out, value, order);
    return out;
}

std::string json_string(std::string_view text) {
    std::string out;
    append_string(out, text);
    return out;
}

std::string to_base64(std::string_view bytes) {
    std::string text;
    for (std::size_t at = 0; at < bytes.size(); at += 3) {
        const std::string_view three = bytes.substr(at, 3);
        std::uint32_t bits = 0;
        for (std::size_t i = 0; i < three.size(); ++i)
            bits |= std::uint32_t{static_cast<unsigned char>(three[i])} << (16 - 8 * i);
        for (std::size_t i = 0; i < 4; ++i)
            text += i <= three.size() ? base64_digits[(bits >> (18 - 6 * i)) & 63U] : '=';
    }
    return text;
}

std::optional<std::string> from_base64(std::string_view text) {
    if (text.size() % 4 != 0) return std::nullopt;
    for (int i = 0; i < 2 && text.ends_with('='); ++i)
        text.remove_suffix(1);
    std::string bytes;
    std::uint32_t bits = 0;
    std::uint32_t count = 0; // of the low bits that are not yet in a byte
    for (const char digit : text) {
        const std::size_t value = base64_digits.find(digit);
        if (value == std::string_view::npos) return std::nullopt;
        bits = (bits << 6U | static_cast<std::uint32_t>(value)) & 0xFFFU;
        count += 6;
        if (count < 8) continue;
        count -= 8;
        bytes += static_cast<char>(bits >> count);
    }
    return bytes;
}

} // namespace promtact::sim::program
