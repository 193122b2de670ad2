// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The time and memory that analysing a recording takes, for recordings ten times apart in length.
#include <cstdint>
#include <set>
#include <string>

#include <malloc.h>

#include <benchmark/benchmark.h>

#include <promtact/crash_model/candidates.hpp>

#include "script_internal.hpp"

namespace promtact::crash_model {
namespace {

// A synced log that rotates, pages that are synced at checkpoints, and a file that never is.
Script store(std::int64_t commits) {
    Script script;
    script.create("pages");
    script.create("trace");
    std::string log;
    for (std::uint64_t commit = 0; commit < static_cast<std::uint64_t>(commits); ++commit) {
        if (commit % 500 == 0) {
            script.sync("pages");
            if (!log.empty()) script.unlink(log);
            log = "log-" + std::to_string(commit);
            script.create(log);
            script.sync("");
        }
        const std::string key = std::to_string(commit);
        script.append(log, key + std::string(200, 'r'));
        script.sync(log);
        script.write(
            "pages", commit * 7919 % 256 * page_bytes,
            std::string(page_bytes - key.size(), 'p') + key);
        script.append("trace", key);
        script.acknowledge(key);
    }
    return script;
}

std::size_t heap_bytes() {
    const struct mallinfo2 heap = ::mallinfo2();
    return heap.uordblks + heap.hblkhd;
}

void analyse(benchmark::State& state) {
    const Script script = store(state.range(0));
    for ([[maybe_unused]] auto round : state) {
        const std::size_t before = heap_bytes();
        const Model model = script.model();
        std::set<std::uint64_t> groups;
        std::uint64_t states = 0;
        std::size_t after = 0;
        enumerate(model, 0, [&](const Classified& one) {
            groups.insert(one.group);
            ++states;
            if (one.candidate.point == model.size()) after = heap_bytes();
        });
        state.counters["operations"] = model.size();
        state.counters["states"] = static_cast<double>(states);
        state.counters["groups"] = static_cast<double>(groups.size());
        state.counters["bytes"] = static_cast<double>(after - before);
    }
}
BENCHMARK(analyse)->Arg(2'000)->Arg(20'000)->Unit(benchmark::kMillisecond);

} // namespace
} // namespace promtact::crash_model
