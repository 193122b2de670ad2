// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Builds a crash state: applies every operation before the crash point, then undoes the lost ones.
#include <algorithm>
#include <map>
#include <optional>
#include <tuple>
#include <unordered_set>
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/crash_model/model.hpp>

namespace promtact::crash_model {
namespace {

// What the disk has of one file, where that differs from the page cache.
class Undo {
  public:
    // Call these three before the operation is applied to `cached`.
    void
    write(const Model& model, Index index, const Loss* loss, Index point, const Content& cached) {
        const Op& op = model.op(index);
        const Facts& facts = model.facts(index);
        if (loss != nullptr && loss->size_only()) {
            if (point <= facts.size_durable_at && !size_) size_ = cached.size();
            loss = nullptr;
        }
        const std::uint64_t sector = model.sector_bytes();
        const auto down = [=](std::uint64_t at) { return at / sector * sector; };
        const auto up = [=](std::uint64_t at) { return down(at + sector - 1); };
        const std::uint64_t begin = down(op.offset);
        const std::uint64_t end = up(op.offset + op.length);
        const std::uint64_t from = loss != nullptr ? std::clamp(down(loss->from), begin, end) : end;
        const std::uint64_t to =
            loss != nullptr ? std::max(from, up(std::min(loss->to, end))) : end;
        for (const std::size_t one : overwritable_) {
            versions_[one].erase(begin, from);
            versions_[one].erase(to, end);
        }
        if (loss == nullptr) {
            for (const std::size_t one : dropped_)
                versions_[one].erase(begin / page_bytes * page_bytes, whole_pages(end));
            return;
        }
        if (facts.resizes && !loss->size_kept && point <= facts.size_durable_at && !size_)
            size_ = from == begin ? cached.size() : std::max(cached.size(), from);
        if (size_ && from >= *size_) return;
        // A failed sync marks its pages clean, so a later write brings them to the disk after all.
        if (facts.dropped_at < point) dropped_.push_back(versions_.size());
        save(cached, from, to, facts.dropped_at < point);
    }

    void resize(std::uint64_t size, std::uint64_t sector, bool lost, const Content& cached) {
        if (lost && !size_) size_ = cached.size();
        if (size >= cached.size()) return;
        const auto up = [=](std::uint64_t at) { return (at + sector - 1) / sector * sector; };
        if (size_) return save(cached, size / sector * sector, up(cached.size()), true);
        for (Content& old : versions_)
            old.resize(up(size));
        if (size == 0) versions_.clear();
        if (size == 0) overwritable_.clear();
        if (size == 0) dropped_.clear();
    }

    // A sync of part of the file also covers that part of a longer write.
    void sync(const Op& op) {
        const auto [from, to] = synced_pages(op);
        for (std::size_t one = 0; one < versions_.size(); ++one)
            if (!std::ranges::binary_search(overwritable_, one)) versions_[one].erase(from, to);
    }

    // A lost truncation or hole has freed nothing.
    void keep_reserved(const Node& cached) {
        for (const Extent& blocks : cached.reserved.extents())
            reserved_.put(blocks);
    }

    void lose_attributes(const Attributes& cached) {
        if (!attributes_) attributes_ = cached;
    }

    void lose_times(const Node& cached) {
        if (!times_) times_ = {cached.time_ns, cached.access_ns};
    }

    // The oldest version of each sector wins.
    void restore(Node& node) const {
        const std::uint64_t size = size_.value_or(node.content.size());
        for (auto old = versions_.rbegin(); old != versions_.rend(); ++old) {
            for (const Extent& extent : old->extents())
                node.content.put(extent);
        }
        node.content.resize(size);
        for (const Extent& blocks : reserved_.extents())
            node.reserved.put(blocks);
        if (attributes_) node.attributes = *attributes_;
        if (times_) std::tie(node.time_ns, node.access_ns) = *times_;
    }

  private:
    void save(const Content& cached, std::uint64_t from, std::uint64_t to, bool overwritable) {
        if (overwritable) overwritable_.push_back(versions_.size());
        Content& old = versions_.emplace_back();
        for (const Extent& extent : cached.slice(from, to))
            old.put(extent);
    }

    std::vector<Content> versions_{};         // later writes to their sectors are lost too,
    std::vector<std::size_t> overwritable_{}; // except for these
    std::vector<std::size_t> dropped_{}; // of those, the ones that any write to their page repairs
    std::optional<std::uint64_t> size_{};
    Content reserved_{};
    std::optional<Attributes> attributes_{};
    std::optional<std::pair<std::int64_t, std::int64_t>> times_{};
};

void lose_name(Tree& tree, Op op, bool source_synced) {
    if (op.call == Call::create) {
        op.directory = 0; // another name may still lead to the file
        tree.apply(op);
    } else if (source_synced && tree.find(op.directory, op.name) == op.inode) {
        op.call = Call::unlink;
        tree.apply(op);
    }
}

} // namespace

Crash Model::closed(const Crash& crash) const {
    Crash result{crash.point};
    std::unordered_set<Index> lost;
    auto next = crash.losses.begin();
    for (Index index = crash.losses.empty() ? crash.point : next->op; index < crash.point;
         ++index) {
        const bool given = next != crash.losses.end() && next->op == index;
        const bool follows =
            !lost.empty() && std::ranges::any_of(facts_[index].after, [&](Index earlier) {
                return earlier != never && lost.contains(earlier);
            });
        if (!given && !follows) continue;
        result.losses.push_back(given ? *next++ : Loss{index});
        if (op(index).changes_names()) lost.insert(index);
    }
    PROMTACT_ASSERT(next == crash.losses.end());
    return result;
}

Image Model::image(const Crash& crash) const {
    PROMTACT_ASSERT(crash.point <= size());
    const std::vector<Loss> losses = closed(crash).losses;
    const Index snapshot = (losses.empty() ? crash.point : losses[0].op) / snapshot_every_;
    Image image{snapshots_[snapshot], recording_.start.arenas};
    Tree& tree = image.tree;
    std::map<Inode, Undo> files;
    auto next = losses.begin();
    for (Index index = snapshot * snapshot_every_; index < crash.point; ++index) {
        const Op& one = op(index);
        const Loss* loss = next != losses.end() && next->op == index ? &*next++ : nullptr;
        if (loss != nullptr && one.changes_names()) {
            lose_name(tree, one, facts_[index].source_synced_at < crash.point);
            continue;
        }
        if (loss != nullptr || (one.changes_data() && files.contains(one.inode))) {
            PROMTACT_ASSERT(loss == nullptr || pending(index, crash.point));
            const Node& cached = tree[one.inode];
            Undo& undo = files[one.inode];
            if (loss != nullptr && one.changes_data() && one.data.empty())
                undo.keep_reserved(cached);
            if (one.call == Call::write) {
                undo.write(*this, index, loss, crash.point, cached.content);
            } else if (one.changes_data()) {
                undo.resize(one.length, sector_bytes_, loss != nullptr, cached.content);
            } else if (one.call == Call::set_time) {
                undo.lose_times(cached);
            } else {
                undo.lose_attributes(cached.attributes);
            }
        }
        const bool partial = one.call == Call::sync && !one.failed && one.length != UINT64_MAX;
        if (partial && files.contains(one.inode)) files[one.inode].sync(one);
        tree.apply(one);
    }
    for (const auto& [inode, undo] : files)
        undo.restore(tree.edit(inode));
    return image;
}

} // namespace promtact::crash_model
