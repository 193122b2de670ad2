// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cstdint>

#include <promtact/base/text/edit_distance.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/user_text.hpp>
#include <promtact/cli/word.hpp>

namespace promtact::harness {

namespace {

constexpr std::size_t shown_bytes_max = 120;
constexpr std::size_t compared_bytes_max = 64;

/// C1 controls (U+0080..U+009F) drive some terminals just like the ASCII ones.
bool is_control(std::string_view sequence) noexcept {
    const auto first = static_cast<std::uint8_t>(sequence[0]);
    if (sequence.size() == 1) return first < 0x20 || first == 0x7F;
    return first == 0xC2 && static_cast<std::uint8_t>(sequence[1]) < 0xA0;
}

/// Removes one UTF-8 sequence, or one byte that begins none, from the front.
std::string_view take_sequence(std::string_view& text) noexcept {
    const std::string_view sequence =
        text.substr(0, std::max<std::size_t>(strings::utf8_sequence_length(text), 1));
    text.remove_prefix(sequence.size());
    return sequence;
}

std::string printable_sequence(std::string_view sequence) {
    if (strings::utf8_sequence_length(sequence) != 0 && !is_control(sequence))
        return std::string(sequence);
    std::string out;
    for (const char c : sequence)
        out += format_text("\\x{:02x}", static_cast<std::uint8_t>(c));
    return out;
}

std::optional<std::string_view>
only_completion(std::string_view word, std::span<const std::string_view> candidates) {
    std::optional<std::string_view> found;
    for (const std::string_view candidate : candidates) {
        if (!candidate.starts_with(word)) continue;
        if (found) return std::nullopt;
        found = candidate;
    }
    return found;
}

} // namespace

bool valid_utf8(std::string_view text) noexcept {
    while (!text.empty()) {
        const std::size_t length = strings::utf8_sequence_length(text);
        if (length == 0) return false;
        text.remove_prefix(length);
    }
    return true;
}

std::string_view unfit(std::string_view word) noexcept {
    if (word.find('\0') != std::string_view::npos) return "contains a NUL byte";
    if (!valid_utf8(word)) return "is not valid UTF-8";
    while (!word.empty())
        if (is_control(take_sequence(word))) return "contains a control character";
    return "";
}

std::string printable(std::string_view text) {
    std::string out;
    out.reserve(text.size());
    while (!text.empty()) {
        const auto* other = std::ranges::find_if(text, [](char c) { return c < ' ' || c > '~'; });
        out.append(text.begin(), other);
        text = {other, text.end()};
        if (!text.empty()) out += printable_sequence(take_sequence(text));
    }
    return out;
}

std::string shown(std::string_view word) {
    std::string out = "\"";
    while (!word.empty() && out.size() < shown_bytes_max) {
        const std::string_view sequence = take_sequence(word);
        if (sequence == "\"" || sequence == "\\") out += '\\';
        out += printable_sequence(sequence);
    }
    if (!word.empty()) out += format_text("… ({} more bytes)", word.size());
    return out + '"';
}

std::optional<std::string_view>
nearest(std::string_view word, std::span<const std::string_view> candidates) {
    word.remove_prefix(std::min(word.find_first_not_of('-'), word.size()));
    if (word.empty() || word.size() > compared_bytes_max) return std::nullopt;
    std::optional<std::string_view> best;
    std::size_t best_distance = std::max<std::size_t>(1, word.size() / 3) + 1;
    for (const std::string_view candidate : candidates) {
        if (candidate.size() > compared_bytes_max) continue;
        // A one-letter candidate is one edit away from every one-letter word: no information.
        if (candidate.size() < 2) continue;
        const std::size_t distance = strings::edit_distance(word, candidate);
        if (distance >= best_distance) continue;
        best_distance = distance;
        best = candidate;
    }
    return best ? best : only_completion(word, candidates);
}

} // namespace promtact::harness
