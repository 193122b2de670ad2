// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Text encodings of history files.
#pragma once

#include <string>
#include <string_view>

#include <promtact/base/result.hpp>

namespace promtact::history::detail {

/// Appends UTF-16 code units as UTF-8. An unpaired surrogate is encoded like a character.
void append_utf16(std::string& text, std::u16string_view units);

/// Removes the byte order mark, colour codes and a final Ctrl-Z. Errors: those of user_text()
Result<void> make_plain_text(std::string& text, std::string_view name);

} // namespace promtact::history::detail
