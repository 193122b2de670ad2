// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Text encodings of history files.
#pragma once

#include <string>
#include <string_view>

namespace promtact::history::detail {

/// Appends UTF-16 code units as UTF-8. An unpaired surrogate is encoded like a character.
void append_utf16(std::string& text, std::u16string_view units);

/// Converts UTF-16 with a byte order mark to UTF-8, and a lone carriage return to a line feed.
/// Removes the byte order mark and a final Ctrl-Z.
void normalize_encoding(std::string& text);

} // namespace promtact::history::detail
