// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/gates/format.hpp>
#include <promtact/gates/report.hpp>
#include <promtact/gates/storage_stack.hpp>

namespace promtact::gates {
namespace {

std::string parameter_of(const GateRecord& record, std::string_view name) {
    for (const Parameter& parameter : record.parameters)
        if (parameter.name == name) return parameter_text(parameter);
    return {};
}

std::string device_text(const BlockDeviceFacts& device) {
    std::string text = device.name;
    if (!device.model.empty()) text += ", " + device.model;
    if (!device.write_cache.empty()) text += ", " + device.write_cache + " cache";
    if (device.name.starts_with("loop")) text += " (flushes are not traced below a loop device)";
    return text;
}

void take_result(const GateRecord& record, StorageSummary& summary) {
    summary.reason = record.reason;
    if (record.verdict == Verdict::fail) summary.suitable = false;
    const Measurement* latency = find_measurement(record.measurements, "durable_write_latency");
    const Measurement* rate = find_measurement(record.measurements, "throughput");
    if (latency == nullptr || rate == nullptr) return;
    summary.latency = std::get<Histogram>(latency->value);
    summary.writes_per_second = std::get<Scalar>(rate->value).value;
    summary.io_path = parameter_of(record, "io_path");
    summary.flushes = parameter_of(record, "flushes");
    const Measurement* wait = find_measurement(record.measurements, "cpu_wait_p99");
    const Measurement* rest = find_measurement(record.measurements, "p99_without_cpu_wait");
    if (wait != nullptr && rest != nullptr) {
        summary.cpu_wait =
            CpuWait{std::get<Scalar>(wait->value).value, std::get<Scalar>(rest->value).value};
    }
    if (record.verdict == Verdict::fail) return;
    const bool fast = summary.latency.p99() < consensus_p99_ns;
    summary.reason = "p99 " + duration_text(summary.latency.p99()) +
                     (fast ? " is under" : " is over") + " etcd's guidance of 10 ms";
    if (!fast && summary.cpu_wait) summary.reason += summary.cpu_wait->explain(consensus_p99_ns);
    if (fast && record.verdict != Verdict::pass) {
        summary.reason += ", but flushes could not be verified";
    } else {
        summary.suitable = fast;
    }
}

} // namespace

std::string CpuWait::explain(std::uint64_t limit_ns) const {
    constexpr std::uint64_t idle_wakeup_ns = 200'000; // an idle host stays below this
    if (p99_ns < idle_wakeup_ns || p99_ns < p99_without_ns / 5) return {};
    return std::string(p99_without_ns < limit_ns ? "; the cause is" : "; one cause is") +
           " CPU contention (p99 " + duration_text(p99_without_ns) + " without the wait for a CPU)";
}

std::vector<NamedFact> StorageSummary::lines() const {
    std::vector<NamedFact> rows{{"tested", target}, {"filesystem", filesystem}, {"device", device}};
    if (latency.count() > 0) {
        rows.push_back({"I/O path", io_path});
        rows.push_back({"flushes", flushes});
        rows.push_back(
            {"synced writes", grouped(writes_per_second) + "/s (4 KiB, one at a time, " +
                                  grouped(latency.count()) + " samples)"});
        rows.push_back({"latency", measurement_text({.unit = "ns", .value = latency})});
    }
    if (cpu_wait) {
        rows.push_back(
            {"CPU wait", "p99 " + duration_text(cpu_wait->p99_ns) + "; latency without it: p99 " +
                             duration_text(cpu_wait->p99_without_ns)});
    }
    const std::string answer = !suitable ? "unknown" : *suitable ? "suitable" : "NOT suitable";
    rows.push_back({"consensus log", answer + ": " + reason});
    return rows;
}

std::vector<StorageSummary> summarize_storage(const RunOutcome& outcome) {
    const StorageStack stack = inspect_storage(outcome.directory);
    std::vector<StorageSummary> all{
        {.target = outcome.directory.string(),
         .filesystem = stack.mount.filesystem,
         .device = stack.device ? device_text(*stack.device) : "none visible",
         .reason = "durable_write_file was not run"}};
    for (const GateRecord& record : outcome.records) {
        if (record.id == "durable_write_file") take_result(record, all.front());
        if (record.id == "durable_write_block" &&
            parameter_of(record, "target") == "block device") {
            const std::string name = parameter_of(record, "device");
            all.push_back({.target = "/dev/" + name, .filesystem = "none", .device = name});
            take_result(record, all.back());
        }
    }
    if (!stack.not_durable.empty()) {
        all.front().suitable = false;
        all.front().reason = stack.not_durable;
    }
    return all;
}

} // namespace promtact::gates
