// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Writes a parsed JSON value back as text. Node programs' messages pass through here on their way
// into the trace hash, so the bytes of the `compact` and `sorted` styles must never change.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include <promtact/base/json_reader.hpp>

namespace promtact {

/// The ways to spell one value. None leaves a control character unescaped.
enum class JsonStyle : std::uint8_t {
    compact,  // no white space
    sorted,   // compact, with the members of every object in order of name
    readable, // a space after each comma and colon, and \n for a line feed
};

/// The value on one line.
std::string json_line(const JsonValue& value, JsonStyle style);

/// The text in quotes. Requires: it is UTF-8
std::string json_string(std::string_view text, JsonStyle style = JsonStyle::compact);

} // namespace promtact
