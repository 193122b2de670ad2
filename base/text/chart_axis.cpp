// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <bit>
#include <cstdlib>

#include <promtact/base/assert.hpp>
#include <promtact/base/text/chart_axis.hpp>

namespace promtact::markup {
namespace {

constexpr std::uint64_t octave = 4096;
constexpr std::int64_t length_max = 1 << 20;

// log2 in 1/4096, straight between powers of two.
std::uint64_t log_of(std::uint64_t value) {
    value = std::max<std::uint64_t>(value, 1);
    const auto exponent = static_cast<std::uint64_t>(std::bit_width(value)) - 1;
    const std::uint64_t part =
        exponent >= 12 ? (value >> (exponent - 12)) : value << (12 - exponent);
    return exponent * octave + (part - octave);
}

// 1, 2, 5, 10, 20 and so on, as far as 64 bits go.
std::vector<std::uint64_t> one_two_five() {
    std::vector<std::uint64_t> values{1};
    for (std::uint64_t power = 1; power <= UINT64_MAX / 10; power *= 10)
        values.insert(values.end(), {2 * power, 5 * power, 10 * power});
    return values;
}

std::vector<std::uint64_t> clock_steps() {
    constexpr std::uint64_t second = 1'000'000'000;
    constexpr std::uint64_t day = 86'400 * second;
    std::vector<std::uint64_t> steps;
    for (const std::uint64_t value : one_two_five()) {
        if (value <= 10 * second) steps.push_back(value);
        if (value <= UINT64_MAX / day) steps.push_back(value * day);
    }
    for (const std::uint64_t seconds :
         {30U, 60U, 120U, 300U, 600U, 1800U, 3600U, 3 * 3600U, 6 * 3600U, 12 * 3600U})
        steps.push_back(seconds * second);
    std::ranges::sort(steps);
    return steps;
}

// length * part / whole, rounded towards 0. Requires: part <= whole
std::int64_t share_of(std::int64_t length, std::uint64_t part, std::uint64_t whole) {
    for (; whole >> 42 != 0; whole >>= 1)
        part >>= 1;
    if (whole == 0) return 0;
    return length * static_cast<std::int64_t>(part) / static_cast<std::int64_t>(whole);
}

} // namespace

Axis::Axis(Scale scale, std::uint64_t low, std::uint64_t high, std::int64_t from, std::int64_t to)
    : scale_(scale), low_(low), high_(high), from_(from), length_(to - from) {
    PROMTACT_ASSERT(low <= high);
    PROMTACT_ASSERT(length_ != 0);
    PROMTACT_ASSERT(std::abs(length_) < length_max);
    if (scale != Scale::decades) return;
    low_ = 1;
    while (low_ <= low / 10 && low_ <= UINT64_MAX / 100)
        low_ *= 10;
    high_ = 10 * low_;
    while (high_ < high && high_ <= UINT64_MAX / 10)
        high_ *= 10;
}

std::int64_t Axis::at(std::uint64_t value) const {
    if (is_linear())
        return from_ + share_of(length_, std::clamp(value, low_, high_) - low_, high_ - low_);
    const std::uint64_t low = log_of(low_);
    const std::uint64_t high = std::max(log_of(high_), low + octave);
    return from_ + share_of(length_, std::clamp(log_of(value), low, high) - low, high - low);
}

std::vector<std::uint64_t> Axis::round_values(std::int64_t gap) const {
    std::vector<std::uint64_t> values = scale_ == Scale::time ? clock_steps() : one_two_five();
    if (!is_linear()) {
        std::erase_if(values, [&](std::uint64_t value) {
            if (value < low_ || value > high_) return true;
            while (value % 10 == 0)
                value /= 10;
            return scale_ == Scale::decades && value != 1;
        });
        return values;
    }
    const std::uint64_t span = high_ - low_;
    const auto step = std::ranges::find_if(values, [&](std::uint64_t one) {
        return one > span || share_of(std::abs(length_), one, span) >= gap;
    });
    const std::uint64_t size = step == values.end() ? values.back() : *step;
    values.clear();
    for (std::uint64_t value = high_ / size * size; value >= low_; value -= size) {
        values.push_back(value);
        if (value == 0) break;
    }
    std::ranges::reverse(values);
    return values;
}

std::vector<std::uint64_t> Axis::ticks(std::int64_t gap) const {
    PROMTACT_ASSERT(gap > 0);
    PROMTACT_ASSERT(gap < length_max);
    std::vector<std::uint64_t> ticks;
    for (const std::uint64_t value : round_values(gap))
        if (ticks.empty() || std::abs(at(value) - at(ticks.back())) >= gap) ticks.push_back(value);
    return ticks;
}

} // namespace promtact::markup
