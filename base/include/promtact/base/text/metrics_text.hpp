// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Writes Prometheus's text format 0.0.4.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace promtact {

/// One page of metrics, used by one thread. Help and label values may be any UTF-8 text. Numbers
/// are passed as text, so that a caller can write nanoseconds as seconds without rounding.
class MetricsText {
  public:
    enum class Type : std::uint8_t { counter, gauge, histogram };
    /// Names and values, in the order in which they are written.
    using Labels = std::vector<std::pair<std::string, std::string>>;
    /// The number of observations that are at most `bound`.
    struct Bucket {
        std::string bound{};
        std::uint64_t count = 0;
    };

    /// Begins a family, unless it is the current one. Requires: it was not begun before that
    void family(std::string_view name, Type type, std::string_view help);
    /// Requires: the current family is a counter or a gauge
    void sample(std::string_view value, const Labels& labels = {});
    /// Adds the bucket +Inf itself. Requires: the current family is a histogram; the bounds rise
    void histogram(
        std::span<const Bucket> buckets, std::uint64_t count, std::string_view sum,
        const Labels& labels = {});

    [[nodiscard]] const std::string& text() const noexcept { return text_; }

  private:
    void line(std::string_view suffix, const Labels& labels, std::string_view value);

    std::string text_{};
    std::string name_{}; // of the current family
    Type type_ = Type::gauge;
};

} // namespace promtact
