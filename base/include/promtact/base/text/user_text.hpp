// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Text that a user wrote: UTF-8 with an optional byte order mark, and lines that end in LF or CRLF.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include <promtact/base/result.hpp>

namespace promtact::strings {

/// The bytes of the UTF-8 sequence (RFC 3629) at the start of `text`, or 0 if there is none.
std::size_t utf8_sequence_length(std::string_view text) noexcept;

/// The offset of the first byte that is zero or belongs to no UTF-8 sequence, or npos. Zero counts
/// because UTF-16 without a byte order mark is otherwise often valid UTF-8.
std::size_t find_non_text(std::string_view bytes) noexcept;

/// The complaint about a byte that find_non_text() found.
std::string non_text_message(char byte);

/// The bytes after the UTF-8 byte order mark, or all of them if they start with none.
std::string_view without_byte_order_mark(std::string_view bytes) noexcept;

/// What the bytes above 0x7f may be. `any` is for a format in which Promtact stores raw values.
enum class HighBytes : std::uint8_t { utf8, any };

/// The content of a file without its byte order mark. The result points into `bytes`.
/// Errors: format, with "source:line", for another encoding or a CR that no LF follows.
Result<std::string_view>
user_text(std::string_view bytes, std::string_view source, HighBytes high = HighBytes::utf8);

} // namespace promtact::strings
