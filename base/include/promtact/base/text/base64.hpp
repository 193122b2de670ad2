// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// RFC 4648, section 4, with padding.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace promtact::strings {

/// How to treat the bits of the last digit that belong to no byte. With `must_be_zero`, every
/// content has exactly one text.
enum class SpareBits : std::uint8_t { ignored, must_be_zero };

/// One line, with all spare bits zero.
std::string to_base64(std::string_view bytes);

/// The bytes, or nullopt for wrong padding or any character outside the alphabet.
std::optional<std::string> from_base64(std::string_view text, SpareBits spare);

} // namespace promtact::strings
