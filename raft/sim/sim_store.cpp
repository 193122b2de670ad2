// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "sim_store.hpp"

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

namespace promtact::raft_sim {
namespace {

/// What a store gives back, as an image. Of a snapshot on its way the length counts.
raft::Image image_of(const raft::Recovered& found) {
    raft::Image image{.hard = found.hard, .snapshot = found.snapshot, .partial = found.partial};
    if (found.partial) image.partial_state.resize(static_cast<std::size_t>(found.partial->bytes));
    for (const raft::Entries& run : found.entries) {
        for (const raft::Entry& entry : run) {
            image.entries[entry.index] = {
                entry.term, entry.kind, {entry.data.begin(), entry.data.end()}};
        }
    }
    return image;
}

/// The last entry of a log, as elections compare them.
std::pair<raft::Term, raft::Index> end_of(const raft::Image& image) {
    const std::pair snapshot{image.snapshot.term, image.snapshot.index};
    if (image.entries.empty()) return snapshot;
    const auto& [index, entry] = *image.entries.rbegin();
    return std::max(snapshot, std::pair{entry.term, index});
}

/// Writes that were under way may have come further than was known; nothing may be less.
bool has_lost(const raft::Image& known, const raft::Image& found, bool shortened) {
    const raft::HardState& before = known.hard;
    const raft::HardState& after = found.hard;
    const bool vote =
        after.term == before.term && before.vote != raft::no_node && after.vote != before.vote;
    return after.term < before.term || vote || (shortened && !after.possible_loss);
}

} // namespace

SimStore::Start SimStore::start_model(const StartFaults& faults) {
    if (!faults.tear && !faults.corrupt) return {};
    raft::Image& disk = store_->image();
    const auto before = end_of(disk);
    // A torn batch can leave entries without their floor. The real store never drops what an
    // earlier start recovered; this model does, so it raises the floor.
    raft::LogPosition floor{.term = before.first};
    for (const auto& [index, entry] : disk.entries)
        if (entry.kind == raft::EntryKind::configuration) floor.index = index;
    disk.hard.floor = std::max(disk.hard.floor, floor);
    for (std::uint64_t n = faults.corrupt ? 1 + *faults.corrupt % 4 : 0; n > 0; --n) {
        if (disk.entries.empty() || disk.entries.rbegin()->first <= disk.snapshot.index) break;
        disk.hard.commit = std::min(disk.hard.commit, disk.entries.rbegin()->first - 1);
        disk.entries.erase(std::prev(disk.entries.end()));
    }
    disk.hard.possible_loss = true;
    return {.shortened = end_of(disk) < before};
}

void SimStore::crash_wal() {
    wal_->kill();
    raft::Image known = image();
    while (store_->pending() > 0) {
        store_->complete(1);
        if (image().snapshot.index != known.snapshot.index)
            in_flight_.emplace(image().snapshot.term, image().snapshot.index);
        for (const auto& [index, entry] : image().entries) {
            const auto durable = known.entries.find(index);
            if (durable == known.entries.end() || durable->second.term != entry.term)
                in_flight_.emplace(entry.term, index);
        }
    }
    reopen(std::move(known));
}

SimStore::Start SimStore::start(const StartFaults& faults) {
    if (!wal_) return start_model(faults);
    if (faults.corrupt) wal_->corrupt_tail(*faults.corrupt);
    if (faults.interrupt) wal_->open_and_crash(*faults.interrupt);
    const auto found = wal_->open();
    if (!found) return {.opened = false};
    raft::Image image = image_of(*found);
    // A leader may replace a follower's entries with older ones, which moves the log's end back.
    const bool shortened =
        end_of(image) < end_of(this->image()) && !in_flight_.contains(end_of(image));
    in_flight_.clear();
    const Start start{
        .lost = has_lost(this->image(), image, shortened),
        .shortened = shortened,
        .lost_snapshot = image.snapshot.index < this->image().snapshot.index,
        .incarnation = wal_->store().incarnation()};
    reopen(std::move(image));
    return start;
}

std::optional<raft::Durable> SimStore::next_of_wal() {
    if (store_->pending() == 0 || wal_->stopped()) return std::nullopt;
    wal_->pump();
    const auto proof = wal_->store().next();
    if (!proof || !*proof) return std::nullopt;
    while (store_->pending() > 0 && store_->front() <= (**proof).through())
        store_->complete(1);
    return *proof;
}

bool SimStore::save_snapshot(
    const raft::SnapshotMeta& meta, std::vector<std::byte> state, raft::Index oldest) {
    if (wal_ && !wal_->save(meta, state)) return false;
    std::erase_if(kept_, [oldest](const Kept& kept) { return kept.meta.index < oldest; });
    if (!wal_ && oldest <= image().snapshot.index && !image().state.empty())
        kept_.push_back({image().snapshot, image().state});
    store_->save_snapshot(meta, std::move(state));
    return true;
}

Result<void> SimStore::fill(raft::Message& message) {
    if (wal_ && wal_->stopped()) return Error{Errc::poisoned, 0, "the store has stopped"};
    if (wal_) return wal_->store().snapshots().fill(message);
    const std::vector<std::byte>* state = nullptr;
    if (message.chunk->meta == image().snapshot) state = &image().state;
    for (const Kept& kept : kept_)
        if (kept.meta == message.chunk->meta) state = &kept.state;
    if (state == nullptr) return Error{Errc::not_found, 0, "the snapshot is gone"};
    // Shared, as every chunk is by the copies of its message.
    auto chunk = std::make_shared<raft::SnapshotChunk>(*message.chunk);
    const auto begin = state->begin() + static_cast<std::ptrdiff_t>(chunk->offset);
    chunk->data.assign(begin, begin + chunk->length);
    message.chunk = std::move(chunk);
    return {};
}

} // namespace promtact::raft_sim
