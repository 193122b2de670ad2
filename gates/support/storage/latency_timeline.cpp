// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include "latency_timeline_internal.hpp"

namespace promtact::gates {

LatencyTimeline::LatencyTimeline(std::uint64_t duration_ns)
    : duration_ns_(duration_ns),
      intervals_(std::clamp<std::uint64_t>(duration_ns / 250'000'000, 1, 240)),
      interval_ns_(std::max<std::uint64_t>(1, duration_ns / intervals_)) {}

void LatencyTimeline::record(std::uint64_t began_ns, std::uint64_t took_ns) {
    record_maximum(began_ns, took_ns);
    current_.record(took_ns);
    if (began_ns >= duration_ns_ / 3 * 2) last_third_.record(took_ns);
}

void LatencyTimeline::record_maximum(std::uint64_t began_ns, std::uint64_t took_ns) {
    advance_to(std::min(began_ns / interval_ns_, intervals_ - 1));
    current_maximum_ = std::max(current_maximum_, took_ns);
}

void LatencyTimeline::advance_to(std::uint64_t interval) {
    while (p50s_.size() < interval) {
        p50s_.push_back(current_.p50());
        p99s_.push_back(current_.p99());
        maxima_.push_back(std::exchange(current_maximum_, 0));
        current_ = {};
    }
}

void LatencyTimeline::finish(const std::string& name, GateReport& report) {
    advance_to(intervals_);
    report.samples.push_back({name + "_p50", "ns", p50s_});
    report.samples.push_back({name + "_p99", "ns", p99s_});
    report.samples.push_back({name + "_max", "ns", maxima_});
    report.measurements.push_back(
        {name + "_p99_last_third", "ns", "of the writes that began in the last third of the time",
         Scalar{last_third_.p99()}});
}

} // namespace promtact::gates
