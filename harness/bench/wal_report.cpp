// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The comparison of the log with the disk's ceiling as a table and as a record.
#include <algorithm>

#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/comparison/statistics.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/gates/text_table.hpp>

#include "bench/wal_comparison.hpp"

namespace promtact::harness::bench {
namespace {

std::string name_of(const WalRow& row) {
    return format_text(
        "{}_{}_x_{}", to_string(row.job.style), row.job.writers, row.job.record_bytes);
}

std::string demand_text(const PeerLimits& limits) {
    if (limits.operations_ratio_ppm_min == 0) return "shown";
    return ppm_text(limits.operations_ratio_ppm_min);
}

void add_ratio(
    const std::string& name, const PeerComparison& comparison, std::uint64_t ppm_min,
    gates::GateRecord& record) {
    add_interval(name + "_ratio", comparison.operations, record);
    record.parameters.push_back({name + "_rounds", std::uint64_t{comparison.rounds}});
    record.parameters.push_back({name + "_pairs", std::uint64_t{comparison.ours.size()}});
    record.measurements.push_back(
        {name + "_ratio_min", "ppm", "minimum to pass", gates::Scalar{ppm_min}});
}

void add_fio(const std::string& name, const FioRatio& row, gates::GateRecord& record) {
    record.parameters.push_back({name + "_baseline", row.mode});
    add_ratio(name, row.comparison, 0, record);
    record.measurements.push_back(
        {name + "_throughput", "operations_per_second", "median of the runs, records",
         gates::Scalar{median_ops(row.comparison.ours)}});
    record.measurements.push_back(
        {name + "_ceiling", "operations_per_second", "median of fio's runs, times records a write",
         gates::Scalar{median_ops(row.comparison.theirs)}});
    record.measurements.push_back(
        {name + "_latency", "ns", "steady clock from append to outcome, last run",
         row.last.latency});
    record.measurements.push_back(
        {name + "_records_per_sync", "count", "counters of the log, last run",
         gates::Ratio{row.last.records, std::max<std::uint64_t>(1, row.last.syncs)}});
    add_runs(name, row.comparison.ours, record);
    add_runs(name + "_fio", row.comparison.theirs, record);
}

void add_row(const WalRow& row, gates::GateRecord& record) {
    const std::string name = "bare_" + name_of(row);
    record.parameters.push_back({name + "_sync", row.bare_sync});
    add_interval(name + "_p50_ratio", row.comparison.p50, record);
    add_ratio(name, row.comparison, row.limits.operations_ratio_ppm_min, record);
    add_runs(name + "_log", row.comparison.ours, record);
    add_runs(name, row.comparison.theirs, record);
    add_fio(name_of(row), row.fio, record);
    if (row.blocking_fio) add_fio(name_of(row) + "_against_blocking", *row.blocking_fio, record);
}

std::string name_of(const StoreRow& row) {
    return format_text("{}_{}_x_{}", row.store->name, row.writers, store_record_bytes);
}

void add_store(const StoreRow& row, gates::GateRecord& record) {
    const std::string name = name_of(row);
    add_ratio(name, row.comparison, row.limits.operations_ratio_ppm_min, record);
    record.measurements.push_back(
        {name + "_log", "operations_per_second", "median of the runs, records of the log",
         gates::Scalar{median_ops(row.comparison.ours)}});
    record.measurements.push_back(
        {name + "_store", "operations_per_second",
         "median of the runs, puts with " + std::string(row.store->setting),
         gates::Scalar{median_ops(row.comparison.theirs)}});
    const gates::PeerRecord peer{std::string(row.store->name), row.version};
    if (record.peers.back().name != peer.name) record.peers.push_back(peer);
}

void add_recovery(const RecoveryFigures& figures, gates::GateRecord& record) {
    if (figures.scan.empty()) return;
    record.measurements.push_back(
        {"recovery_scan_per_second", "bytes", "median of the rounds, opening and verifying a log",
         gates::Scalar{median(figures.scan)}});
    record.measurements.push_back(
        {"recovery_read_per_second", "bytes", "median of the rounds, only reading its files",
         gates::Scalar{median(figures.read)}});
    record.parameters.push_back({"recovery_log_bytes", figures.log_bytes});
}

// Targets differ between rows, so a bare count of passes would say little.
template <class Rows>
std::string rows_summary(const Rows& rows, const std::string& peer) {
    std::vector<std::uint64_t> ratios;
    std::vector<std::uint64_t> targets;
    std::size_t close = 0;
    for (const auto& row : rows) {
        if (row.limits.operations_ratio_ppm_min == 0) continue;
        ratios.push_back(row.comparison.operations.point_ppm);
        targets.push_back(row.limits.operations_ratio_ppm_min);
        close += intervals_meet(row.comparison, row.limits) ? 0 : 1;
    }
    if (ratios.empty()) return "no row has a target against " + peer;
    const auto range = [](const std::vector<std::uint64_t>& values) {
        const auto [low, high] = std::minmax_element(values.begin(), values.end());
        return ppm_text(*low) + (*low == *high ? "" : " to " + ppm_text(*high));
    };
    return std::to_string(ratios.size()) + " of " + std::to_string(rows.size()) +
           " rows have a target against " + peer + " (" + range(targets) + ") and reach " +
           range(ratios) + (close == 0 ? "" : ", " + std::to_string(close) + " within noise of it");
}

void conclude(const WalComparison& comparison, gates::GateRecord& record) {
    std::string failed;
    std::string open;
    const auto judge = [&](const std::string& name, const PeerLimits& limits,
                           const PeerComparison& measured) {
        if (limits.operations_ratio_ppm_min == 0) return;
        const std::string text = " " + name + " " + interval_text(measured.operations) + " of " +
                                 demand_text(limits) + ";";
        if (measured.verdict == PeerVerdict::fail) failed += text;
        if (measured.verdict == PeerVerdict::inconclusive) open += text;
    };
    for (const WalRow& row : comparison.rows)
        judge("bare_" + name_of(row), row.limits, row.comparison);
    for (const StoreRow& row : comparison.stores)
        judge(name_of(row), row.limits, row.comparison);
    if (!comparison.recovery.scan.empty() && !recovers_fast(comparison.recovery))
        failed += " opening is slower than 1 GiB/s and than reading;";
    if (!failed.empty()) {
        record.verdict = gates::Verdict::fail;
        record.reason = "below the target:" + failed;
    } else {
        record.verdict = gates::Verdict::pass;
        record.summary = rows_summary(comparison.rows, "the bare program");
        if (!comparison.stores.empty())
            record.summary += "; " + rows_summary(comparison.stores, "other stores");
        if (!open.empty())
            record.summary += "; neither met nor missed:" + open.substr(0, open.size() - 1);
    }
}

std::string stores_text(const WalComparison& comparison) {
    gates::TextTable table(
        {"store", "threads", "bytes", "log/s", "store/s", "ratio", "target", "verdict",
         "sync setting"});
    for (const StoreRow& row : comparison.stores) {
        const bool judged = row.limits.operations_ratio_ppm_min != 0;
        table.row(
            {std::string(row.store->name) + " " + row.version, std::to_string(row.writers),
             std::to_string(store_record_bytes), gates::grouped(median_ops(row.comparison.ours)),
             gates::grouped(median_ops(row.comparison.theirs)),
             interval_text(row.comparison.operations), demand_text(row.limits),
             judged ? std::string(to_string(row.comparison.verdict)) : "-",
             std::string(row.store->setting)});
    }
    return table.plain();
}

std::string bare_text(const WalComparison& comparison) {
    gates::TextTable table(
        {"appends", "writers", "bytes", "records/s", "bare sync", "bare/s", "ratio", "target",
         "verdict", "p50 ratio"});
    for (const WalRow& row : comparison.rows) {
        table.row(
            {std::string(to_string(row.job.style)), std::to_string(row.job.writers),
             std::to_string(row.job.record_bytes), gates::grouped(median_ops(row.comparison.ours)),
             row.bare_sync, gates::grouped(median_ops(row.comparison.theirs)),
             interval_text(row.comparison.operations), demand_text(row.limits),
             std::string(to_string(row.comparison.verdict)), interval_text(row.comparison.p50)});
    }
    return table.plain();
}

std::string fio_text(const WalComparison& comparison) {
    gates::TextTable table(
        {"appends", "writers", "bytes", "records/s", "fio mode", "fio/s", "ratio", "p50 ratio",
         "p50", "p99", "records/sync"});
    const auto add = [&](const WalJob& job, const FioRatio& row) {
        table.row(
            {std::string(to_string(job.style)), std::to_string(job.writers),
             std::to_string(job.record_bytes), gates::grouped(median_ops(row.comparison.ours)),
             row.mode, gates::grouped(median_ops(row.comparison.theirs)),
             interval_text(row.comparison.operations), interval_text(row.comparison.p50),
             gates::duration_text(row.last.latency.p50()),
             gates::duration_text(row.last.latency.p99()),
             gates::ratio_text(row.last.records, std::max<std::uint64_t>(1, row.last.syncs))});
    };
    for (const WalRow& row : comparison.rows) {
        add(row.job, row.fio);
        if (row.blocking_fio) add(row.job, *row.blocking_fio);
    }
    return table.plain();
}

} // namespace

std::string wal_text(const WalComparison& comparison) {
    std::string text = "engine " + std::string(to_string(comparison.engine)) + "\n" +
                       bare_text(comparison) + "\n" + fio_text(comparison);
    const RecoveryFigures& recovery = comparison.recovery;
    if (!recovery.scan.empty()) {
        text += "\nrecovery scan: " + gates::grouped(median(recovery.scan) >> 20) +
                " MiB/s (plain reads: " + gates::grouped(median(recovery.read) >> 20) +
                " MiB/s): " + (recovers_fast(recovery) ? "pass" : "fail") + "\n";
    }
    if (!comparison.stores.empty()) text += "\n" + stores_text(comparison);
    for (const std::string& missing : comparison.missing)
        text += "not measured: " + missing + "\n";
    return text;
}

gates::GateRecord wal_record(
    const WalComparison& comparison, const std::string& fio_version,
    const Circumstances& circumstances) {
    gates::GateRecord record = benchmark_record(circumstances);
    record.id = "wal_vs_fio";
    record.revision = 6;
    record.title = "The write-ahead log compared with a bare program and fio";
    record.qualifies = {"wal"};
    record.peers = {{"fio", fio_version}};
    record.establishes =
        "throughput of durable appends by callback, by blocked threads and in an event loop, as a "
        "ratio to a bare program that only copies, checksums, writes and wakes, and to the fastest "
        "of fio's durable modes (for the event loop, of those that do not block) writing the "
        "frames "
        "that hold one record of every writer, and of blocked threads to "
        "the durable puts of other stores, in interleaved runs";
    record.does_not_establish = "absolute speed, other disks, or survival of a power cut";
    record.parameters.push_back({"engine", std::string(to_string(comparison.engine))});
    for (const WalRow& row : comparison.rows)
        add_row(row, record);
    for (const auto& [bytes, trials] : comparison.modes) {
        const std::string ranking = strings::joined(trials, ", ", [](const FioTrial& trial) {
            return fio_mode(trial.job) + " " + std::to_string(trial.operations_per_second);
        });
        record.parameters.push_back({"fio_writes_per_second_" + std::to_string(bytes), ranking});
    }
    for (const StoreRow& row : comparison.stores)
        add_store(row, record);
    add_recovery(comparison.recovery, record);
    record.notes = comparison.missing;
    conclude(comparison, record);
    return record;
}

} // namespace promtact::harness::bench
