// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <span>
#include <vector>

#include <promtact/base/text.hpp>
#include <promtact/base/text/json_line.hpp>

namespace promtact {
namespace {

void spell_string(std::string& out, std::string_view text, JsonStyle style) {
    const auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
    const auto plain =
        static_cast<std::size_t>(std::ranges::find_if_not(text, is_plain) - text.begin());
    out.append(1, '"').append(text.substr(0, plain));
    for (std::size_t i = plain; i < text.size(); ++i) {
        const auto byte = static_cast<unsigned char>(text[i]);
        // U+0080 to U+009F act on terminals too, and messages are printed in traces.
        const bool c1 =
            byte == 0xc2 && i + 1 < text.size() && static_cast<unsigned char>(text[i + 1]) < 0xa0;
        if (c1) ++i;
        if (byte == '\n' && style == JsonStyle::readable) {
            out += "\\n";
        } else if (c1 || byte < 0x20 || byte == 0x7f) {
            out.append("\\u00").append(strings::hex(std::as_bytes(std::span(&text[i], 1))));
        } else {
            if (byte == '"' || byte == '\\') out += '\\';
            out += text[i];
        }
    }
    out += '"';
}

void spell_value(std::string& out, const JsonValue& value, JsonStyle style);

void spell_children(std::string& out, const JsonValue& value, JsonStyle style) {
    const bool named = value.kind == JsonKind::object;
    const bool spaced = style == JsonStyle::readable;
    std::vector<const JsonValue*> children;
    children.reserve(value.children.size());
    for (const JsonValue& child : value.children)
        children.push_back(&child);
    if (named && style == JsonStyle::sorted) std::ranges::sort(children, {}, &JsonValue::name);
    out += named ? '{' : '[';
    for (const JsonValue* child : children) {
        if (child != children.front()) out += spaced ? ", " : ",";
        if (named) {
            spell_string(out, child->name, style);
            out += spaced ? ": " : ":";
        }
        spell_value(out, *child, style);
    }
    out += named ? '}' : ']';
}

void spell_value(std::string& out, const JsonValue& value, JsonStyle style) {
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
        return spell_string(out, value.text, style);
    case JsonKind::array:
    case JsonKind::object:
        return spell_children(out, value, style);
    }
}

} // namespace

std::string json_line(const JsonValue& value, JsonStyle style) {
    std::string out;
    spell_value(out, value, style);
    return out;
}

std::string json_string(std::string_view text, JsonStyle style) {
    std::string out;
    spell_string(out, text, style);
    return out;
}

} // namespace promtact
