// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/base/text/metrics_text.hpp>
#include <promtact/base/text/seconds_text.hpp>

#include "report_internal.hpp"

namespace promtact::gates::stalls {
namespace {

void write_probe_metrics(MetricsText& out, const ProbeTotals& probe, std::uint64_t outage_ns) {
    using Type = MetricsText::Type;
    const auto family = [&](const char* suffix, Type type, const char* help) {
        out.family(std::string("promtact_watch_probe_") + suffix, type, help);
    };
    family("up", Type::gauge, "1 from a probe's success until one fails or is late.");
    out.sample(probe.successes > 0 && !probe.failure ? "1" : "0");
    family("successes_total", Type::counter, "Probes that succeeded.");
    out.sample(std::to_string(probe.successes));
    family("outage_seconds", Type::gauge, "Age of the outage in progress.");
    out.sample(strings::exact_seconds(outage_ns));
    family("outages_total", Type::counter, "Outages that have ended, by what the server did.");
    for (std::size_t at = 0; at < doing_names.size(); ++at)
        out.sample(std::to_string(probe.by_doing[at]), {{"server", doing_names[at]}});
}

void write_hang_metrics(MetricsText& out, const Ledger& ledger, const Split& open_ns) {
    using Type = MetricsText::Type;
    out.family("promtact_watch_hangs_total", Type::counter, "Long waits without any progress.");
    for (const Wait wait : hang_waits)
        out.sample(std::to_string(ledger.hangs[wait].count), {{"wait", info(wait).id}});
    out.family("promtact_watch_hang_seconds", Type::gauge, "Age of the hang in progress.");
    for (const Wait wait : hang_waits)
        out.sample(strings::exact_seconds(open_ns[wait]), {{"wait", info(wait).id}});
}

} // namespace

std::string metrics_text(const Ledger& ledger, const Gauges& gauges) {
    using Type = MetricsText::Type;
    MetricsText out;
    const auto family = [&](const char* suffix, Type type, const char* help) {
        out.family(std::string("promtact_watch_") + suffix, type, help);
    };
    const auto counter = [&](const char* suffix, const char* help, std::uint64_t count) {
        family(suffix, Type::counter, help);
        out.sample(std::to_string(count));
    };
    const Circumstances& known = gauges.known;
    const bool traced = known.not_traced.empty();
    family("traced", Type::gauge, "1 if syncs are traced, 0 if stalls are only estimated.");
    out.sample(traced ? "1" : "0");
    counter(
        "untimed_calls_total", "Requests that could not be timed, and lost records.",
        gauges.untimed_calls);
    family("unfinished_seconds", Type::gauge, "Age of the oldest stall in progress.");
    out.sample(strings::exact_seconds(gauges.unfinished_ns));
    family("stalls_total", Type::counter, "Stalls, by their largest wait.");
    for (const Wait wait : waits)
        out.sample(std::to_string(ledger.groups[wait].count), {{"wait", info(wait).id}});
    family("stalled_seconds_total", Type::counter, "Time in stalls, by what they waited for.");
    const Split stalled = ledger.stalled();
    for (const Wait wait : waits)
        out.sample(strings::exact_seconds(stalled[wait]), {{"wait", info(wait).id}});
    write_hang_metrics(out, ledger, gauges.hang_ns);
    family("server_up", Type::gauge, "0 while the server has no process.");
    out.sample(known.ended ? "0" : "1");
    counter("restarts_total", "Starts of the server after the watch began.", known.restarts);
    family("blind_seconds_total", Type::counter, "Time in which the watch itself did not run.");
    out.sample(strings::exact_seconds(known.blind_ns));
    const ProbeTotals* probe = gauges.probe;
    if (probe != nullptr) write_probe_metrics(out, *probe, gauges.outage_ns);
    if (!traced) return out.text();
    family(
        "outages_total", Type::counter,
        "The probe's outages and hangs, or else stalls that were too long.");
    for (const Wait wait : waits) {
        const auto count = probe != nullptr ? probe->by_wait[wait] : ledger.groups[wait].outages;
        out.sample(std::to_string(count), {{"wait", info(wait).id}});
    }
    counter("slow_calls_total", "Stalls that are syncs, writes or pauses.", ledger.slow_calls);
    counter("crashes_total", "Processes of the server that crashed or were killed.", known.crashes);
    counter(
        "failed_calls_total", "Calls that failed because of the storage or a limit.",
        known.failed_calls);
    family("sync_duration_seconds", Type::histogram, "Duration of each sync.");
    for (const Call call : sync_calls) {
        const SyncTimes& times = ledger.of(call);
        std::vector<MetricsText::Bucket> buckets(SyncTimes::bounds);
        for (std::size_t at = 0; at < buckets.size(); ++at)
            buckets[at] = {strings::exact_seconds(SyncTimes::bound_ns(at)), times.at_most[at]};
        out.histogram(
            buckets, times.latency.count(), strings::exact_seconds(times.sum_ns),
            {{"call", name_of(call)}});
    }
    return out.text();
}

} // namespace promtact::gates::stalls
