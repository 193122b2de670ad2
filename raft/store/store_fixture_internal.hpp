// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A member's store on the disk model, for tests: opened, driven, cut off and opened again.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include <promtact/base/bytes.hpp>
#include <promtact/base/storage/split_storage.hpp>
#include <promtact/raft/core.hpp>
#include <promtact/raft/memory_store.hpp>
#include <promtact/store/wal_store.hpp>
#include <promtact/wal/fault_storage.hpp>
#include <promtact/wal/memory_storage.hpp>

namespace promtact::raft_store::test_support {

inline constexpr std::uint32_t snapshot_files = 16; // the log uses those below

inline std::string words(const Error& error) {
    return std::string(to_string(error.code)) + ": " + error.context;
}

/// Small segments, so that a test sees them come and go.
inline StoreOptions small_options(raft::NodeId member = 1) {
    StoreOptions options{.member = member, .create = true};
    options.cluster[0] = std::byte{7};
    options.first = raft::make_configuration({1, 2, 3});
    options.log.entropy = 1;
    options.log.segment_bytes = 16 * wal::block_bytes;
    options.log.frame_bytes_max = 4 * wal::block_bytes;
    options.log.zero_chunk_bytes = 16 * wal::block_bytes;
    options.image_chunk_bytes = 4096;
    options.snapshot_files = snapshot_files;
    return options;
}

/// One disk and the store of one member on it. The faults strike between them.
class Bench {
  public:
    explicit Bench(
        disk::Pool& pool, const disk::Image& start = {},
        const StoreOptions& store_options = small_options())
        : memory(pool, start, storage_options(pool)), faults(memory, 7), options(store_options) {}

    /// Opens, or opens again as a killed process does. True when ready.
    bool open() {
        store.reset();
        for (IoDone late{}; faults.poll({&late, 1}) > 0;) // to the dead
            continue;
        split.emplace(faults);
        arena.assign(WalStore::arena_bytes(options), std::byte{0});
        ++options.log.entropy;
        store = std::make_unique<WalStore>(split->first(), split->second(), options, arena);
        for (int i = 0; i < 1000 && store->state() == WalStore::State::opening; ++i)
            pump();
        if (store->state() != WalStore::State::ready) return false;
        recovered = store->take_recovered();
        return true;
    }
    /// Why it did not open, or stopped.
    [[nodiscard]] std::string why() const {
        return store->state() == WalStore::State::failed ? words(store->error()) : "";
    }
    void pump() { store->pump(now_ns += 1000); }
    /// Until everything begun is durable and the log rests.
    void settle() {
        for (int i = 0; i < 60; ++i)
            pump();
    }
    /// The number of the last batch that was proven; 0 for none since the last call.
    std::uint64_t proven() {
        const auto proof = store->next();
        return proof && *proof ? (**proof).through().number : 0;
    }
    /// Begins a batch and waits for its proof.
    bool commit(const raft::Output& output) {
        if (!store->begin(output)) return false;
        settle();
        return proven() == output.id.number;
    }

    wal::MemoryStorage memory;
    wal::FaultStorage faults;
    StoreOptions options;
    std::optional<SplitStorage> split{};
    std::vector<std::byte> arena{};
    std::unique_ptr<WalStore> store{};
    raft::Recovered recovered{};
    std::uint64_t now_ns = 0;

  private:
    static wal::MemoryStorageOptions storage_options(const disk::Pool& pool) {
        wal::MemoryStorageOptions storage;
        storage.limits.atomic_bytes = pool.atom_bytes();
        return storage;
    }
};

/// Makes the batches of a core that is made up.
class Batches {
  public:
    raft::Output next(raft::Term term, raft::NodeId vote = 1) {
        raft::Output output;
        output.id = {1, ++number_};
        output.hard_state = {term, vote, commit};
        return output;
    }
    /// With `count` commands from `first` on.
    raft::Output
    entries(raft::Term term, raft::Index first, std::uint32_t count, std::size_t bytes = 20) {
        raft::EntriesBuilder builder(first, count, count * bytes);
        for (std::uint32_t i = 0; i < count; ++i)
            builder.push(term, raft::EntryKind::command, payload(term, first + i, bytes));
        raft::Output output = next(term);
        output.entries = {builder.build()};
        return output;
    }
    /// The `number`-th chunk of a snapshot.
    raft::Output chunk(
        raft::Term term, const raft::SnapshotMeta& meta, std::uint64_t offset, std::uint32_t most) {
        auto chunk = std::make_shared<raft::SnapshotChunk>(); // shared with the output
        chunk->meta = meta;
        chunk->offset = offset;
        chunk->length =
            static_cast<std::uint32_t>(std::min<std::uint64_t>(most, meta.bytes - offset));
        const auto state = payload(meta.term, meta.index, static_cast<std::size_t>(meta.bytes));
        const auto begin = state.begin() + static_cast<std::ptrdiff_t>(offset);
        chunk->data.assign(begin, begin + chunk->length);
        raft::Output output = next(term);
        output.chunk = raft::ReceivedChunk{.from = 2, .chunk = std::move(chunk)};
        return output;
    }
    raft::Output installed(raft::Term term, const raft::SnapshotMeta& meta) {
        commit = meta.index;
        raft::Output output = next(term);
        output.installed = meta;
        return output;
    }
    /// Differs by term and index.
    static std::vector<std::byte> payload(raft::Term term, raft::Index index, std::size_t bytes) {
        std::vector<std::byte> out(bytes);
        for (std::size_t i = 0; i < bytes; ++i)
            out[i] = static_cast<std::byte>((term * 31 + index * 7 + i) & 0xffU);
        return out;
    }

    raft::Index commit = 0;

  private:
    std::uint64_t number_ = 0;
};

inline raft::SnapshotMeta meta_of(raft::Index index, raft::Term term, std::uint64_t bytes) {
    return {
        .index = index,
        .term = term,
        .configuration = raft::make_configuration({1, 2, 3}),
        .bytes = bytes};
}

/// Makes a snapshot at the index and releases the log up to there.
inline ::testing::AssertionResult snapshot_at(WalStore& store, const raft::SnapshotMeta& meta) {
    const auto state =
        Batches::payload(meta.term, meta.index, static_cast<std::size_t>(meta.bytes));
    const auto fail = [](const Error& error) {
        return ::testing::AssertionFailure() << words(error);
    };
    if (const auto begun = store.snapshots().begin(meta); !begun) return fail(begun.error());
    if (const auto written = store.snapshots().write(state); !written) return fail(written.error());
    const auto finished = store.snapshots().finish();
    if (!finished) return fail(finished.error());
    if (*finished != meta) return ::testing::AssertionFailure() << "another snapshot";
    return ::testing::AssertionSuccess();
}

/// A whole member: does what the core wants, until done(). What it applies is added to the list.
template <class Pump, class Done>
void run_member(
    raft::Core& core, WalStore& store, const Pump& pump, const Done& done,
    std::vector<raft::Index>& applied) {
    raft::Output out;
    for (int i = 0; i < 1'000'000 && (i == 0 || core.has_output() || !done()); ++i) {
        while (core.has_output()) {
            core.take(out);
            if (out.must_persist()) {
                ASSERT_TRUE(store.begin(out)) << words(store.error());
            }
            for (const raft::Entries& run : out.apply) {
                for (const raft::Entry& entry : run)
                    applied.push_back(entry.index);
            }
            if (out.released != 0) store.release(out.released);
        }
        pump();
        const auto proof = store.next();
        ASSERT_TRUE(proof) << words(store.error());
        if (*proof) core.persisted(**proof);
    }
    ASSERT_TRUE(done()) << core.describe();
}

/// Who is alone in its cluster leads, and has applied everything.
inline bool leads_alone(const raft::Core& core) {
    return core.role() == raft::Role::leader && core.applied() == core.log().last();
}

/// The entries as a map, which compares by content.
inline std::map<raft::Index, raft::StoredEntry> map_of(const std::vector<raft::Entries>& runs) {
    std::map<raft::Index, raft::StoredEntry> all;
    for (const raft::Entries& run : runs) {
        for (const raft::Entry& entry : run)
            all[entry.index] = {entry.term, entry.kind, {entry.data.begin(), entry.data.end()}};
    }
    return all;
}

/// Indexes and terms, for people: "4:2 5:2 6:3".
inline std::string terms_of(const std::vector<raft::Entries>& runs) {
    std::string text;
    for (const auto& [index, entry] : map_of(runs)) {
        text +=
            (text.empty() ? "" : " ") + std::to_string(index) + ":" + std::to_string(entry.term);
    }
    return text;
}

} // namespace promtact::raft_store::test_support
