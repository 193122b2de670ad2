// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Values in the text files of /proc, sysfs and cgroups. What cannot be read or parsed is an error
// or empty, and never 0, so the caller decides what it means.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include <promtact/base/result.hpp>

namespace promtact {

/// The whole file. It is not read through sys(), so injected failures do not reach it.
/// Errors: those of open(2) and read(2); out_of_range above 64 MiB
Result<std::string> read_kernel_file(const std::string& path);
/// The same without surrounding white space.
Result<std::string> read_trimmed(const std::string& path);
/// The current text of an open file, as far as it fits. It is empty if the read fails.
/// Async-signal-safe.
std::string_view reread(int fd, std::span<char> buffer) noexcept;

/// The text must consist of digits alone.
std::optional<std::uint64_t> parse_number(std::string_view text, int base = 10) noexcept;
/// Removes the first word from `text` and returns it. It is empty after the last word.
std::string_view take_column(std::string_view& text) noexcept;
/// The word at that position, from 0, as a number.
std::optional<std::uint64_t>
number_in_column(std::string_view text, std::size_t column, int base = 10) noexcept;
/// The value of the first line that is "key : value" or "key=value", without quotes around it.
std::optional<std::string> line_value(std::string_view text, std::string_view key, char separator);
/// The number of the first line that is "key: 12 kB" or "key 12", in the file's own unit.
std::optional<std::uint64_t>
keyed_number(std::string_view text, std::string_view key, int base = 10) noexcept;
/// The word in brackets of "none [mq-deadline] kyber"; the whole text when there is none.
std::string chosen_word(std::string_view text);

/// The file's text as a decimal number.
std::optional<std::uint64_t> read_number(const std::string& path);
/// keyed_number() of the file's text.
std::optional<std::uint64_t>
read_keyed_number(const std::string& path, std::string_view key, int base = 10);

} // namespace promtact
