// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What ext4, XFS and btrfs all do beyond POSIX.
#include <algorithm>
#include <set>

#include <promtact/crash_model/cause.hpp>

namespace promtact::crash_model {
namespace {

// The directory operations that a later sync of something else takes along.
std::set<Index> names_saved_by_syncs(const Model& model, Index from, Index point) {
    std::set<Index> saved;
    std::set<Inode> synced;    // and the directories that lead to them
    std::set<Inode> committed; // with their metadata
    for (Index index = point; index-- > from;) {
        const Op& op = model.op(index);
        const Facts& facts = model.facts(index);
        const bool sync = op.call == Call::sync && !op.failed;
        if (sync) synced.insert(op.inode);
        if ((sync && !op.data_only) || (facts.resizes && synced.contains(op.inode)))
            committed.insert(op.inode);
        if (!op.changes_names()) continue;
        const bool leads_there = op.call != Call::unlink &&
                                 (op.call == Call::create ? synced : committed).contains(op.inode);
        if (leads_there) synced.insert(op.to_directory != 0 ? op.to_directory : op.directory);
        if (leads_there || saved.contains(index) || facts.source_synced_at < point)
            saved.insert({index, facts.after[0], facts.after[1], facts.after[2]});
    }
    return saved;
}

// A new block joins its file only once all of it is on the disk.
Loss in_whole_pages(const Model& model, Loss loss) {
    const Op& op = model.op(loss.op);
    const Facts& facts = model.facts(loss.op);
    if (loss.whole() || !facts.resizes || facts.crossed_end != 0) return loss;
    const std::uint64_t page = loss.from / page_bytes * page_bytes;
    if (!loss.size_kept) {
        const std::uint64_t end = std::max(page, whole_pages(op.offset + 1));
        return end < op.offset + op.length ? Loss{loss.op, end} : Loss{loss.op};
    }
    if (page < op.offset || loss.to == UINT64_MAX) return loss;
    return {loss.op, page, whole_pages(loss.to), true};
}

} // namespace

Crash on_linux(const Model& model, const Crash& crash) {
    if (crash.losses.empty()) return crash;
    const Index from = crash.losses.front().op;
    const std::set<Index> saved = names_saved_by_syncs(model, from, crash.point);
    // Metadata reaches the disk in order, except that a sync on btrfs commits only a part of it.
    Index ordered_from = crash.point;
    while (ordered_from > from && !model.op(ordered_from - 1).syncs())
        --ordered_from;
    Crash result{crash.point};
    bool name_lost = false;
    bool metadata_lost = false; // which, unlike the size of an append, is logged by its call
    const Crash all = model.closed(crash);
    auto next = all.losses.begin();
    for (Index index = from; index < crash.point; ++index) {
        const Loss* loss = next != all.losses.end() && next->op == index ? &*next++ : nullptr;
        const Facts& facts = model.facts(index);
        const bool name = model.op(index).changes_names();
        const bool size = facts.resizes && facts.crossed_end == 0;
        if ((name ? metadata_lost : size && name_lost) && index >= ordered_from &&
            model.pending(index, crash.point)) {
            result.losses.push_back({index});
        } else if (loss != nullptr && !saved.contains(index)) {
            result.losses.push_back(in_whole_pages(model, *loss));
            name_lost = name_lost || name;
            metadata_lost = metadata_lost || model.op(index).call != Call::write;
        }
    }
    return model.closed(result);
}

} // namespace promtact::crash_model
