// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>

#include <fcntl.h>
#include <unistd.h>

#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/unique_fd.hpp>

namespace promtact {
namespace {

std::string_view take_kernel_line(std::string_view& text) noexcept {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(text.size(), line.size() + 1));
    return line;
}

bool separates_columns(char c) noexcept {
    return c == ' ' || c == '\t' || c == '\n';
}

} // namespace

Result<std::string> read_kernel_file(const std::string& path) {
    constexpr std::size_t bytes_max = 64U << 20; // the mountinfo of a host with many containers
    const UniqueFd file{::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC)};
    if (!file) return Error::from_errno(errno, "open " + path);
    std::string text;
    std::array<char, 4096> page{};
    while (text.size() <= bytes_max) {
        const ssize_t got = TEMP_FAILURE_RETRY(::read(file.get(), page.data(), page.size()));
        if (got < 0) return Error::from_errno(errno, "read " + path);
        if (got == 0) return text;
        text.append(page.data(), static_cast<std::size_t>(got));
    }
    return Error{Errc::out_of_range, 0, path + " is larger than 64 MiB"};
}

Result<std::string> read_trimmed(const std::string& path) {
    PROMTACT_TRY_ASSIGN(const std::string text, read_kernel_file(path));
    return std::string(strings::trimmed(text));
}

std::string_view reread(int fd, std::span<char> buffer) noexcept {
    const ssize_t got = ::pread(fd, buffer.data(), buffer.size(), 0);
    return {buffer.data(), got < 0 ? 0 : static_cast<std::size_t>(got)};
}

std::optional<std::uint64_t> parse_number(std::string_view text, int base) noexcept {
    std::uint64_t number = 0;
    const char* end = text.data() + text.size();
    const auto parsed = std::from_chars(text.data(), end, number, base);
    if (parsed.ec != std::errc{} || parsed.ptr != end) return std::nullopt;
    return number;
}

std::string_view take_column(std::string_view& text) noexcept {
    const auto* const from = std::ranges::find_if_not(text, separates_columns);
    const auto* const to = std::find_if(from, text.end(), separates_columns);
    text = {to, text.end()};
    return {from, to};
}

std::optional<std::uint64_t>
number_in_column(std::string_view text, std::size_t column, int base) noexcept {
    for (; column > 0 && !text.empty(); --column)
        take_column(text);
    return parse_number(take_column(text), base);
}

std::optional<std::string> line_value(std::string_view text, std::string_view key, char separator) {
    while (!text.empty()) {
        const std::string_view line = take_kernel_line(text);
        if (!line.starts_with(key)) continue;
        const std::size_t mark = line.find(separator);
        if (mark == std::string_view::npos || strings::trimmed(line.substr(0, mark)) != key)
            continue;
        std::string_view value = strings::trimmed(line.substr(mark + 1));
        if (value.size() >= 2 && value.front() == '"' && value.back() == '"')
            value = value.substr(1, value.size() - 2);
        return std::string(value);
    }
    return std::nullopt;
}

std::optional<std::uint64_t>
keyed_number(std::string_view text, std::string_view key, int base) noexcept {
    while (!text.empty()) {
        const std::string_view line = take_kernel_line(text);
        if (line.size() <= key.size() || !line.starts_with(key)) continue;
        if (const char mark = line[key.size()]; mark == ':' || separates_columns(mark))
            return number_in_column(line.substr(key.size() + 1), 0, base);
    }
    return std::nullopt;
}

std::string chosen_word(std::string_view text) {
    const std::size_t open = text.find('[');
    const std::size_t close = text.find(']', open);
    if (close == std::string_view::npos) return std::string(strings::trimmed(text));
    return std::string(text.substr(open + 1, close - open - 1));
}

std::optional<std::uint64_t> read_number(const std::string& path) {
    return parse_number(read_trimmed(path).value_or(""));
}

std::optional<std::uint64_t>
read_keyed_number(const std::string& path, std::string_view key, int base) {
    return keyed_number(read_kernel_file(path).value_or(""), key, base);
}

} // namespace promtact
