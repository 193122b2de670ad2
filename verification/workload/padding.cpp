// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <functional>
#include <utility>

#include <promtact/base/choice.h>
#include <promtact/base/text/format.hpp>
#include <promtact/workload/padding.hpp>

namespace promtact::workload {

std::string filler(std::string_view seed, std::size_t bytes) {
    constexpr std::string_view letters = "abcdefghijklmnopqrstuvwxyzABCDEF"; // 5 bits each
    constexpr std::size_t letters_per_draw = 12;
    const std::uint64_t stream = std::hash<std::string_view>{}(seed);
    std::string text(bytes, ' ');
    std::uint64_t bits = 0;
    for (std::size_t at = 0; at < bytes; ++at, bits /= letters.size()) {
        if (at % letters_per_draw == 0) bits = promtact_choose_at(stream, at);
        text[at] = letters[bits % letters.size()];
    }
    return text;
}

std::uint64_t Padding::used() const {
    const std::lock_guard lock(mutex_);
    return used_;
}

std::uint64_t Padding::take(std::uint64_t now_ns) {
    const double share = static_cast<double>(now_ns) / static_cast<double>(sizes_.spread_ns);
    const std::lock_guard lock(mutex_);
    if (static_cast<double>(used_) > share * static_cast<double>(sizes_.total_bytes)) return 0;
    if (used_ + sizes_.value_bytes > sizes_.total_bytes) return 0;
    used_ += sizes_.value_bytes;
    return sizes_.value_bytes;
}

void Padding::add(const std::string& value) {
    const std::lock_guard lock(mutex_);
    if (value.size() < sizes_.value_bytes) values_.insert(value);
}

std::string Padding::padded(const std::string& value) const {
    if (const std::lock_guard lock(mutex_); !values_.contains(value)) return value;
    return value + filler(value, sizes_.value_bytes - value.size());
}

std::string Padding::shortened(const std::string& value) const {
    constexpr std::size_t shown_max = 24; // the history must not grow with the padding
    std::string digits = value.substr(0, value.find_first_not_of("0123456789"));
    const std::string whole = padded(digits);
    if (value == whole) return digits;
    if (whole == digits && value.size() <= shown_max) return value;
    return format_text(
        "{} (damaged: {} bytes, which differ from byte {} on)", value.substr(0, shown_max),
        value.size(), std::ranges::mismatch(value, whole).in1 - value.begin());
}

Result<void> Padding::invoke(Client& client, history::Operation& operation) const {
    if (sizes_.value_bytes == 0) return client.invoke(operation);
    history::Operation sent = operation;
    if (sent.value) sent.value = padded(*sent.value);
    if (sent.expected) sent.expected = padded(*sent.expected);
    Result<void> invoked = client.invoke(sent);
    operation.outcome = sent.outcome;
    operation.error = std::move(sent.error);
    operation.node = std::move(sent.node);
    if (sent.function == history::Function::read && sent.value)
        operation.value = shortened(*sent.value);
    return invoked;
}

} // namespace promtact::workload
