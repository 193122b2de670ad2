// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <charconv>

#include "bucket_lines_internal.hpp"

namespace promtact::gates {
namespace bucket_lines {
namespace {

constexpr std::string_view opening = "\n      \"histogram\": [";

bool skip(std::string_view& text, std::string_view part) {
    if (!text.starts_with(part)) return false;
    text.remove_prefix(part.size());
    return true;
}

bool take_number(std::string_view& text, std::uint64_t& number) {
    const auto parsed = std::from_chars(text.data(), text.data() + text.size(), number);
    const auto digits = static_cast<std::size_t>(parsed.ptr - text.data());
    // JSON allows no leading zero.
    if (parsed.ec != std::errc{} || (digits > 1 && text.front() == '0')) return false;
    text.remove_prefix(digits);
    return true;
}

// Leaves `text` at the array's closing bracket. Up to 0.8.0, each bucket had a line of its own.
bool take_buckets(std::string_view& text, std::vector<Histogram::Bucket>& buckets) {
    do {
        Histogram::Bucket& bucket = buckets.emplace_back();
        if (!skip(text, "\n        ") && buckets.size() > 1) skip(text, " ");
        if (!skip(text, "[") || !take_number(text, bucket.low) || !skip(text, ", ") ||
            !take_number(text, bucket.high) || !skip(text, ", ") ||
            !take_number(text, bucket.count) || !skip(text, "]"))
            return false;
    } while (skip(text, ","));
    skip(text, "\n      ");
    return text.starts_with("]\n");
}

} // namespace
} // namespace bucket_lines

std::string lift_buckets(std::string_view text, LiftedBuckets& lifted) {
    std::string rest;
    std::uint32_t line = 1;
    for (std::size_t at = text.find(bucket_lines::opening); at != std::string_view::npos;
         at = text.find(bucket_lines::opening)) {
        const std::string_view before = text.substr(0, at + bucket_lines::opening.size());
        rest += before;
        line += static_cast<std::uint32_t>(std::ranges::count(before, '\n'));
        text.remove_prefix(before.size());
        std::string_view after = text;
        std::vector<Histogram::Bucket> buckets;
        if (!bucket_lines::take_buckets(after, buckets)) continue;
        lifted.emplace(line, std::move(buckets));
        text = after;
    }
    return rest.append(text);
}

} // namespace promtact::gates
