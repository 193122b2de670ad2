// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a step costs. The counter `steps` is Core::step() calls a second.
#include <algorithm>
#include <array>
#include <cstdlib>
#include <vector>

#include <malloc.h>

#include <benchmark/benchmark.h>

#include <promtact/raft/core.hpp>
#include <promtact/raft/testing/instant_group.hpp>

namespace promtact::raft {
namespace {

using testing::InstantGroup;
using testing::InstantNode;

/// The allocator keeps what it was given, as a service would have it. Else it hands pages back and
/// gets them again, zeroed, or does not, as luck has it, and that is what would be measured.
void keep_pages() {
    for (const int limit : {M_TRIM_THRESHOLD, M_MMAP_THRESHOLD, M_TOP_PAD})
        ::mallopt(limit, 32 << 20);
}

InstantGroup group_of(std::size_t count) {
    keep_pages();
    Options options;
    options.append_entries_max = 64;
    options.trailing_entries = 1000;
    return InstantGroup(count, options);
}

/// Everything: 64 proposals of 128 bytes on the leader, their way to all and back, and out to be
/// applied.
void replicate_64_entries_of_128_bytes(benchmark::State& state) {
    InstantGroup group = group_of(static_cast<std::size_t>(state.range(0)));
    const std::array<std::byte, 128> command{};
    std::uint64_t rounds = 0;
    for (auto _ : state) {
        for (int i = 0; i < 64; ++i)
            benchmark::DoNotOptimize(group.leader().propose(command));
        group.settle();
        if (++rounds % 64 == 0) group.compact();
    }
    state.counters["steps"] =
        benchmark::Counter(static_cast<double>(group.steps), benchmark::Counter::kIsRate);
    state.counters["entries"] =
        benchmark::Counter(static_cast<double>(64 * rounds), benchmark::Counter::kIsRate);
}
BENCHMARK(replicate_64_entries_of_128_bytes)->Arg(3)->Arg(5);

/// The follower alone: an append of 64 entries of 128 bytes, stored, applied and acknowledged.
void follower_appends_64_entries_of_128_bytes(benchmark::State& state) {
    Options options;
    options.id = 2;
    Recovered recovered;
    recovered.snapshot.configuration = make_configuration({1, 2, 3});
    InstantNode node(options, recovered);
    const std::array<std::byte, 128> command{};
    Message append;
    append.type = MessageType::append;
    append.from = 1;
    append.to = 2;
    append.term = 1;
    std::uint64_t steps = 0;
    Index last = 0;
    for (auto _ : state) {
        // The payload as a decoder would make it; its cost is not the core's.
        state.PauseTiming();
        std::vector<Message> messages;
        for (int batch = 0; batch < 256; ++batch) {
            EntriesBuilder builder(last + 1, 64, 64 * command.size());
            for (int i = 0; i < 64; ++i)
                builder.push(1, EntryKind::command, command);
            append.index = last;
            append.log_term = last == 0 ? 0 : 1;
            append.commit = last;
            append.entries = builder.build();
            last += 64;
            messages.push_back(append);
        }
        state.ResumeTiming();
        for (const Message& message : messages) {
            node.core.step(message);
            ++steps;
            while (node.core.has_output()) {
                node.turn([](const Message& answer) {
                    Index index = answer.index;
                    benchmark::DoNotOptimize(index);
                });
            }
        }
        state.PauseTiming();
        node.compact();
        state.ResumeTiming();
    }
    state.counters["steps"] =
        benchmark::Counter(static_cast<double>(steps), benchmark::Counter::kIsRate);
}
BENCHMARK(follower_appends_64_entries_of_128_bytes);

void heartbeat_and_answer(benchmark::State& state) {
    InstantGroup group = group_of(3);
    for (auto _ : state) {
        group.leader().tick(2);
        group.settle();
    }
    state.counters["steps"] =
        benchmark::Counter(static_cast<double>(group.steps), benchmark::Counter::kIsRate);
}
BENCHMARK(heartbeat_and_answer);

void clone_and_fingerprint(benchmark::State& state) {
    InstantGroup group = group_of(5);
    const std::array<std::byte, 16> command{};
    for (int i = 0; i < 20; ++i)
        benchmark::DoNotOptimize(group.leader().propose(command));
    group.settle();
    for (auto _ : state) {
        const Core copy = group.leader();
        benchmark::DoNotOptimize(copy.fingerprint());
    }
}
BENCHMARK(clone_and_fingerprint);

/// A follower so many entries behind; per iteration all of it. `messages` is the number of appends,
/// `queue` the most messages that were under way at once.
void catch_up(benchmark::State& state) {
    const auto lag = static_cast<std::uint64_t>(state.range(0));
    const std::array<std::byte, 128> command{};
    Recovered recovered;
    recovered.snapshot.configuration = make_configuration({1, 2});
    EntriesBuilder builder(1, lag, lag * command.size());
    for (std::uint64_t i = 0; i < lag; ++i)
        builder.push(1, EntryKind::command, command);
    recovered.hard.term = 1;
    Recovered behind = recovered;
    recovered.entries.push_back(builder.build());
    std::uint64_t messages = 0;
    std::size_t queue = 0;
    for (auto _ : state) {
        Options options;
        options.append_entries_max = 256;
        options.id = 1;
        InstantNode leader(options, recovered);
        options.id = 2;
        InstantNode follower(options, behind);
        leader.core.campaign();
        while (leader.core.has_output() || follower.core.has_output()) {
            for (InstantNode* node : {&leader, &follower}) {
                node->turn([&](const Message& message) {
                    messages += message.type == MessageType::append ? 1U : 0U;
                    (message.to == 1 ? leader : follower).core.step(message);
                });
                queue = std::max(queue, node->out.messages.size());
            }
        }
        if (follower.core.log().last() != leader.core.log().last()) std::abort();
    }
    state.counters["messages"] =
        benchmark::Counter(static_cast<double>(messages), benchmark::Counter::kAvgIterations);
    state.counters["queue"] = static_cast<double>(queue);
}
BENCHMARK(catch_up)->Arg(1000)->Arg(10'000)->Arg(100'000)->Arg(1'000'000)->Unit(
    benchmark::kMillisecond);

} // namespace
} // namespace promtact::raft
