// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Parses and checks list-append histories. An argument after the flags sets their length. The peak
// memory is that of the process, so run one benchmark at a time to measure it.
#include <charconv>
#include <cstdint>
#include <cstdio>
#include <string>
#include <string_view>
#include <utility>

#include <sys/resource.h>

#include <benchmark/benchmark.h>

#include <promtact/base/assert.hpp>
#include <promtact/history/workload.hpp>

#include "store_internal.hpp"

namespace promtact::history {
namespace {

using consistency::Level;
using consistency::Verdict;
using detail::Isolation;

std::uint64_t transactions = 20'000;

void list_append(benchmark::State& state, Isolation isolation, Level level, Verdict expected) {
    for ([[maybe_unused]] auto iteration : state) {
        state.PauseTiming();
        std::string text = detail::SimulatedStore(isolation, 1).run(transactions);
        state.counters["file_bytes"] = static_cast<double>(text.size());
        state.ResumeTiming();
        const auto checked = check_workload(
            std::move(text), "bench", "list-append", {.consistency = level, .outline = false});
        PROMTACT_ASSERT(checked && checked->report.verdict == expected);
    }
    rusage usage{};
    PROMTACT_ASSERT(::getrusage(RUSAGE_SELF, &usage) == 0);
    state.counters["peak_MiB"] = static_cast<double>(usage.ru_maxrss) / 1024;
    state.SetItemsProcessed(state.iterations() * static_cast<std::int64_t>(transactions));
}

BENCHMARK_CAPTURE(
    list_append, serial, Isolation::serial, Level::strict_serializable, Verdict::pass);
BENCHMARK_CAPTURE(
    list_append, snapshots, Isolation::snapshots, Level::strong_snapshot_isolation, Verdict::pass);
BENCHMARK_CAPTURE(
    list_append, write_skew, Isolation::snapshots, Level::strict_serializable, Verdict::violation);
BENCHMARK_CAPTURE(
    list_append, no_isolation, Isolation::none, Level::strict_serializable, Verdict::violation);

} // namespace
} // namespace promtact::history

int main(int argc, char** argv) {
    benchmark::Initialize(&argc, argv);
    const std::string_view size = argc > 1 ? argv[1] : "";
    const char* const end = size.data() + size.size();
    if (argc > 2 || std::from_chars(size.data(), end, promtact::history::transactions).ptr != end) {
        std::fputs("usage: history_bench [--benchmark_...] [TRANSACTIONS]\n", stderr);
        return 2;
    }
    benchmark::RunSpecifiedBenchmarks();
    return 0;
}
