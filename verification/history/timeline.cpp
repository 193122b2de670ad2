// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cmath>
#include <map>
#include <utility>

#include <promtact/base/text/chart_axis.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/markup.hpp>

#include "page_internal.hpp"
#include "wording_internal.hpp"

namespace promtact::history::detail {
namespace {

// In pixels.
constexpr double plot_left = 70;
constexpr double plot_width = 1000;
constexpr double plot_height = 180;
constexpr double row_height = 22;
constexpr double glyph_width = 7;

/// The CSS classes of completed, failed and unknown operations.
constexpr std::array<std::string_view, 3> series_names{"ok", "fail", "info"};

std::size_t series_of(const Operation& operation) {
    return operation.completed() ? 0 : operation.outcome == Outcome::fail ? 1 : 2;
}

std::string axis_duration(std::uint64_t tick) {
    if (tick == 0) return "0";
    const auto nanoseconds = static_cast<double>(tick);
    if (nanoseconds >= 1e9) return format_text("{:g} s", nanoseconds / 1e9);
    if (nanoseconds >= 1e6) return format_text("{:g} ms", nanoseconds / 1e6);
    return format_text("{:g} µs", nanoseconds / 1e3);
}

/// Its coordinates are depths below the top of a plot.
markup::Axis vertical_axis(markup::Scale scale, std::uint64_t low, std::uint64_t high) {
    return {scale, low, high, static_cast<std::int64_t>(plot_height), 0};
}

/// Draws from top to bottom.
class Timeline {
  public:
    Timeline(const History& history, const Analysis& analysis, const Run& run)
        : history_(history), analysis_(analysis), run_(run) {
        for (const Operation& operation : history.operations) {
            origin_ = std::min(origin_, operation.begin_ns);
            end_ = std::max(end_, operation.end_ns);
        }
        for (const FaultWindow& fault : run.faults)
            end_ = std::max(end_, fault.begin_ns);
        for (const Span& phase : run.phases)
            end_ = std::max(end_, phase.end_ns);
        // Start at 0 unless most of the axis would be empty, as with wall-clock times.
        if (origin_ <= end_ / 2 || origin_ > end_) origin_ = 0;
        span_ = std::max(1.0, static_cast<double>(end_ - origin_));
    }

    std::string draw() {
        if (!run_.phases.empty()) {
            svg_ += "<pattern id='hatch' width='8' height='8' patternUnits='userSpaceOnUse'>"
                    "<path class='hatch' d='M0 8L8 0'/></pattern>\n";
        }
        draw_faults();
        draw_leaders();
        for (const AlertRow& row : run_.alerts)
            draw_spans(row.label, row.spans, "alert");
        draw_spans("no load", run_.phases, "phase");
        draw_latency();
        draw_throughput();
        if (origin_ != 0) text(plot_left, top_ += 14, "", "0 is " + show_time(origin_));
        return format_text(
            "<svg class='timeline' role='img' aria-label='Latency and throughput over time' "
            "viewBox='0 0 1100 {:.0f}'>\n{}</svg>\n",
            top_ + 6, svg_);
    }

  private:
    [[nodiscard]] double fraction(std::uint64_t time) const {
        return static_cast<double>(std::clamp(time, origin_, end_) - origin_) / span_;
    }
    [[nodiscard]] double x(std::uint64_t time) const {
        return plot_left + plot_width * fraction(time);
    }
    void text(double left, double y, std::string_view style, std::string_view content) {
        svg_ += format_text(
            "<text class='{}' x='{:.1f}' y='{:.1f}'>{}</text>\n", style, left, y,
            markup::escaped(content));
    }
    void
    box(double left, double right, double y, double height, std::string_view style,
        std::string_view tooltip) {
        svg_ += format_text(
            "<rect class='{}' x='{:.1f}' y='{:.1f}' width='{:.1f}' height='{:.1f}'>"
            "<title>{}</title></rect>\n",
            style, left, y, std::max(2.0, right - left), height, markup::escaped(tooltip));
    }
    void vertical(double left, std::string_view style) {
        svg_ += format_text(
            "<path class='{}' d='M{:.1f} {:.1f}v{}'/>\n", style, left, top_, plot_height);
    }
    void level(std::int64_t depth, std::string_view label) {
        const double y = top_ + static_cast<double>(depth);
        svg_ += format_text("<path class='grid' d='M{} {:.1f}h{}'/>\n", plot_left, y, plot_width);
        text(plot_left - 8, y + 4, "end", label);
    }

    /// Each fault goes to the first row in which its bar and its name have room.
    void draw_faults() {
        if (run_.faults.empty()) return;
        text(plot_left - 8, top_ + 14, "end", "faults");
        std::multimap<std::uint64_t, const FaultWindow*> by_time;
        for (const FaultWindow& fault : run_.faults)
            by_time.emplace(fault.begin_ns, &fault);
        std::vector<double> free_from;
        for (const auto& [time, fault] : by_time) {
            const double width = glyph_width * static_cast<double>(fault->name.size());
            const double label = std::min(x(time) + 5, plot_left + plot_width + 25 - width);
            std::size_t row = 0;
            while (row < free_from.size() && free_from[row] > std::min(label, x(time)))
                ++row;
            free_from.resize(std::max(free_from.size(), row + 1));
            free_from[row] = std::max(x(fault->end_ns), label + width) + 2;
            const double y = top_ + row_height * static_cast<double>(row);
            box(x(time), x(fault->end_ns), y, row_height - 3, "fault", fault->evidence);
            text(label, y + 14, "", fault->name);
        }
        top_ += row_height * static_cast<double>(free_from.size());
    }

    void draw_leaders() {
        if (run_.leaders.empty()) return;
        text(plot_left - 8, top_ + 14, "end", "leader");
        for (std::size_t i = 0; i < run_.leaders.size(); ++i) {
            const LeaderChange& change = run_.leaders[i];
            if (change.node.empty()) continue;
            const double left = x(change.time_ns);
            const double right =
                x(i + 1 < run_.leaders.size() ? run_.leaders[i + 1].time_ns : end_);
            box(left, right - 2, top_, row_height - 3, "leader", change.node);
            if (right - left > glyph_width * static_cast<double>(change.node.size() + 1))
                text(left + 5, top_ + 14, "", change.node);
        }
        top_ += row_height;
    }

    /// A name that does not fit into its bar goes before it, if there is room.
    void
    draw_spans(std::string_view label, const std::vector<Span>& spans, std::string_view style) {
        if (spans.empty()) return;
        text(plot_left - 8, top_ + 14, "end", label);
        double free_from = plot_left;
        for (const Span& span : spans) {
            const double left = x(span.begin_ns);
            const double width = glyph_width * static_cast<double>(span.name.size() + 1);
            box(left, x(span.end_ns), top_, row_height - 3, style, span.name);
            if (x(span.end_ns) - left > width) {
                text(left + 5, top_ + 14, "", span.name);
            } else if (left - free_from > width) {
                text(left - 5, top_ + 14, "end", span.name);
            }
            free_from = std::max(free_from, x(span.end_ns));
        }
        top_ += row_height;
    }

    void begin_plot(std::string_view title) {
        text(plot_left, top_ + 22, "heading", title);
        top_ += 32;
        for (const Span& phase : run_.phases)
            box(x(phase.begin_ns), x(phase.end_ns), top_, plot_height, "idle", phase.name);
        for (const FaultWindow& fault : run_.faults)
            box(x(fault.begin_ns), x(fault.end_ns), top_, plot_height, "shade", fault.name);
        const markup::Axis time(
            markup::Scale::time, 0, end_ - origin_, 0, static_cast<std::int64_t>(plot_width));
        for (const std::uint64_t tick : time.ticks(80)) {
            const double left = plot_left + static_cast<double>(time.at(tick));
            vertical(left, "grid");
            text(left, top_ + plot_height + 16, "middle", axis_duration(tick));
        }
    }
    void end_plot() {
        for (const LeaderChange& change : run_.leaders)
            if (!change.node.empty()) vertical(x(change.time_ns), "election");
        if (!analysis_.conflict.empty()) {
            const double left = x(history_.operations[analysis_.conflict.back()].begin_ns);
            vertical(left, "conflict");
            text(left, top_ + 12, "end bad", "violation\u00a0");
        }
        top_ += plot_height + row_height;
    }

    /// A scatter plot on a grid, so that its size is bounded and no outlier is sampled away.
    void draw_latency() {
        begin_plot("Latency");
        std::uint64_t low = 1'000'000'000;
        std::uint64_t high = 0;
        for (const Operation& operation : history_.operations) {
            low = std::min(low, operation.end_ns - operation.begin_ns);
            high = std::max(high, operation.end_ns - operation.begin_ns);
        }
        const markup::Axis axis = vertical_axis(markup::Scale::decades, low, std::max(low, high));
        for (const std::uint64_t tick : axis.ticks(14))
            level(axis.at(tick), axis_duration(tick));
        constexpr std::size_t cell = 3;
        constexpr auto columns = static_cast<std::size_t>(plot_width) / cell + 1;
        constexpr auto rows = static_cast<std::size_t>(plot_height) / cell + 1;
        std::vector<std::array<bool, series_names.size()>> drawn(columns * rows);
        std::array<std::string, series_names.size()> dots;
        for (const Operation& operation : history_.operations) {
            const auto left = static_cast<std::size_t>(plot_width * fraction(operation.begin_ns));
            const auto y = static_cast<std::size_t>(axis.at(operation.end_ns - operation.begin_ns));
            const std::size_t series = series_of(operation);
            if (!std::exchange(drawn[y / cell * columns + left / cell][series], true))
                dots[series] += format_text("M{} {}h0", left, y);
        }
        for (std::size_t series = 0; series < dots.size(); ++series) {
            svg_ += format_text(
                "<path class='dots {}' transform='translate({} {})' d='{}'/>\n",
                series_names[series], plot_left, top_, dots[series]);
        }
        end_plot();
    }

    void draw_throughput() {
        begin_plot("Throughput (operations per second)");
        const std::size_t count = std::clamp<std::size_t>(history_.operations.size() / 10, 10, 125);
        const auto buckets = static_cast<double>(count);
        std::vector<std::array<double, series_names.size()>> rates(count);
        double peak = 1;
        for (const Operation& operation : history_.operations) {
            const auto bucket = static_cast<std::size_t>(fraction(operation.end_ns) * buckets);
            auto& rate = rates[std::min(bucket, count - 1)];
            rate[series_of(operation)] += 1e9 * buckets / span_;
            peak = std::max(peak, rate[0] + rate[1] + rate[2]);
        }
        // In tenths, because a slow history has less than 1 operation per second.
        const double tenths = std::ceil(std::min(10 * peak, 1e18));
        const markup::Axis axis =
            vertical_axis(markup::Scale::linear, 0, static_cast<std::uint64_t>(tenths));
        for (const std::uint64_t tick : axis.ticks(30))
            level(axis.at(tick), format_text("{:g}", static_cast<double>(tick) / 10));
        const double width = plot_width / buckets;
        for (std::size_t bucket = 0; bucket < count; ++bucket) {
            const double left = plot_left + width * static_cast<double>(bucket);
            double y = top_ + plot_height;
            for (std::size_t series = 0; series < series_names.size(); ++series) {
                const double rate = rates[bucket][series];
                if (rate == 0) continue;
                const double height = std::max(1.0, plot_height * 10 * rate / tenths);
                y -= height;
                box(left, left + width - 1, y, height, format_text("bar {}", series_names[series]),
                    format_text("{:.1f} per second", rate));
            }
        }
        end_plot();
    }

    const History& history_;
    const Analysis& analysis_;
    const Run& run_;
    std::uint64_t origin_ = ~std::uint64_t{0};
    std::uint64_t end_ = 0;
    double span_ = 1; // nanoseconds
    double top_ = 0;
    std::string svg_{};
};

} // namespace

std::string timeline_svg(const History& history, const Analysis& analysis, const Run& run) {
    return Timeline(history, analysis, run).draw();
}

} // namespace promtact::history::detail
