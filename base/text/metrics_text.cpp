// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Source: Prometheus documentation, "Exposition formats", text format 0.0.4
#include <promtact/base/assert.hpp>
#include <promtact/base/text/metrics_text.hpp>

namespace promtact {
namespace {

void append_with_backslashes(std::string& out, std::string_view text, std::string_view special) {
    for (const char c : text) {
        if (special.find(c) != std::string_view::npos) out += '\\';
        out += c == '\n' ? 'n' : c;
    }
}

std::string_view type_name(MetricsText::Type type) {
    switch (type) {
    case MetricsText::Type::counter:
        return "counter";
    case MetricsText::Type::gauge:
        return "gauge";
    case MetricsText::Type::histogram:
        return "histogram";
    }
    PROMTACT_UNREACHABLE();
}

} // namespace

void MetricsText::family(std::string_view name, Type type, std::string_view help) {
    if (name == name_) {
        PROMTACT_ASSERT(type == type_);
        return;
    }
    name_ = name;
    type_ = type;
    text_.append("# HELP ").append(name).append(" ");
    append_with_backslashes(text_, help, "\\\n");
    text_.append("\n# TYPE ").append(name).append(" ").append(type_name(type)).append("\n");
}

void MetricsText::sample(std::string_view value, const Labels& labels) {
    PROMTACT_ASSERT(type_ != Type::histogram);
    line("", labels, value);
}

void MetricsText::histogram(
    std::span<const Bucket> buckets, std::uint64_t count, std::string_view sum,
    const Labels& labels) {
    PROMTACT_ASSERT(type_ == Type::histogram);
    Labels bounded = labels;
    std::string& bound = bounded.emplace_back("le", "").second;
    for (const Bucket& bucket : buckets) {
        bound = bucket.bound;
        line("_bucket", bounded, std::to_string(bucket.count));
    }
    bound = "+Inf";
    line("_bucket", bounded, std::to_string(count));
    line("_sum", labels, sum);
    line("_count", labels, std::to_string(count));
}

void MetricsText::line(std::string_view suffix, const Labels& labels, std::string_view value) {
    PROMTACT_ASSERT(!name_.empty());
    text_.append(name_).append(suffix);
    const char* separator = "{";
    for (const auto& [name, text] : labels) {
        text_.append(std::exchange(separator, ",")).append(name).append("=\"");
        append_with_backslashes(text_, text, "\\\n\"");
        text_ += '"';
    }
    text_.append(labels.empty() ? " " : "} ").append(value).append("\n");
}

} // namespace promtact
