// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/base/text/format.hpp>

#include "delay_internal.hpp"

namespace promtact::gates::link_delay {
namespace {

std::string microseconds(std::uint64_t ns) {
    return std::to_string(ns / 1000) + " us";
}

std::string judge_plain(const char* what, const RoundTrips& trips, std::uint64_t limit_ns) {
    if (trips.lost != 0)
        return format_text("{}: {} of {} probes were lost", what, trips.lost, trips.sent);
    const std::uint64_t fastest = trips.latency_ns.percentile_ppm(fastest_ppm);
    if (fastest <= limit_ns) return {};
    return format_text(
        "{}: the fastest tenth of the round trips took up to {}, more than {}", what,
        microseconds(fastest), microseconds(limit_ns));
}

} // namespace

std::string judge(const Measured& measured) {
    const std::uint64_t base = measured.before.latency_ns.percentile_ppm(fastest_ppm);
    std::string finding = judge_plain("before the delay", measured.before, tolerance_ns);
    if (!finding.empty()) return finding;
    finding =
        judge_plain("with the delay", measured.delayed, base + measured.delay_ns + tolerance_ns);
    if (!finding.empty()) return finding;
    // A queueing discipline may release a packet late, never early.
    if (measured.delayed.latency_ns.min() < measured.delay_ns) {
        return "with the delay: a round trip took " +
               microseconds(measured.delayed.latency_ns.min()) + ", less than the configured " +
               microseconds(measured.delay_ns);
    }
    finding = judge_plain("the other link meanwhile", measured.beside, base + tolerance_ns);
    if (!finding.empty()) return finding;
    return judge_plain("after the delay", measured.after, base + tolerance_ns);
}

std::string judge_tail(const Measured& measured) {
    const std::uint64_t p99 = measured.delayed.latency_ns.p99();
    const std::uint64_t limit = measured.delay_ns + tail_tolerance_ns;
    if (p99 <= limit) return {};
    return "with the delay: p99 is " + microseconds(p99) + ", more than " + microseconds(limit);
}

} // namespace promtact::gates::link_delay
