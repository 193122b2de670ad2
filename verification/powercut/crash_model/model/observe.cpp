// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include <promtact/base/assert.hpp>
#include <promtact/crash_model/observe.hpp>

namespace promtact::crash_model {
namespace {

// Goes back from the crash. An operation is lost if the disk lacks its effect, unless a later one
// that the disk has would have replaced that effect: the place is then settled.
class Observer {
  public:
    Observer(const Model& model, const Tree& disk) : model_(model), disk_(disk) {}

    std::optional<Loss> loss_of(Index index) {
        const Op& op = model_.op(index);
        if (op.changes_names()) return keeps_names(op) ? std::nullopt : std::optional(Loss{index});
        if (!op.mutates() || !disk_.contains(op.inode)) return std::nullopt;
        if (op.call == Call::write) return loss_of_write(index);
        const bool kept = op.changes_data() ? keeps_size(op) : keeps_attributes(op);
        return kept ? std::nullopt : std::optional(Loss{index});
    }

  private:
    struct Settled {
        std::set<std::string_view> names{}; // of attributes; "" is the mode and the owner
        std::set<std::uint64_t> sectors{};
        std::uint64_t from = UINT64_MAX; // and all bytes from here on
        bool size = false;
        bool time = false;
    };

    bool keeps_names(const Op& op) {
        const auto holds = [&](Inode directory, std::string_view name, Inode inode) {
            return !disk_.contains(directory) || entries_[directory].contains(name) ||
                   disk_.find(directory, name) == inode;
        };
        const bool adds = op.call == Call::create || op.call == Call::link;
        const Inode left = adds ? op.inode : op.call == Call::exchange ? op.other : 0;
        if (!holds(op.directory, op.name, left) || !holds(op.to_directory, op.to_name, op.inode))
            return false;
        entries_[op.directory].insert(op.name);
        entries_[op.to_directory].insert(op.to_name);
        return true;
    }

    bool keeps_attributes(const Op& op) {
        if (op.call == Call::set_time)
            return files_[op.inode].time |= disk_[op.inode].time_ns == op.time_ns;
        const Attributes& found = disk_[op.inode].attributes;
        const auto value = found.extended.find(op.name);
        const bool present = value != found.extended.end();
        bool holds = op.call == Call::set_xattr ? present && value->second == op.data : !present;
        if (op.call == Call::chmod)
            holds = found.mode == op.mode && found.uid == op.uid && found.gid == op.gid;
        std::set<std::string_view>& settled = files_[op.inode].names;
        if (holds) settled.insert(op.name);
        return settled.contains(op.name);
    }

    bool keeps_size(const Op& op) {
        Settled& file = files_[op.inode];
        file.size = file.size || disk_[op.inode].content.size() == op.length;
        if (file.size) file.from = std::min(file.from, op.length);
        return file.size;
    }

    std::optional<Loss> loss_of_write(Index index) {
        const Op& op = model_.op(index);
        const Facts& facts = model_.facts(index);
        const Content& content = disk_[op.inode].content;
        Settled& file = files_[op.inode];
        const Extent all{op.offset, op.length, op.data.data()};
        const std::uint64_t end = std::min(all.end(), file.from);
        if (const std::uint64_t old_size = facts.crossed_end;
            old_size != 0 && !file.size && content.size() == old_size &&
            content.holds(all.part(all.offset, old_size))) {
            return Loss{index, old_size, old_size, false};
        }
        // A hole may be terabytes long, so it counts as one piece.
        const std::uint64_t step = all.data == nullptr ? file_bytes_max : model_.sector_bytes();
        Loss loss{index, UINT64_MAX, 0, !facts.resizes || content.size() >= end};
        bool some_kept = false;
        for (std::uint64_t at = facts.changed_from; at < std::min(facts.changed_to, end);
             at += step) {
            const std::uint64_t from = std::max(at, all.offset);
            const Extent piece = all.part(from, std::max(from, std::min(at + step, end)));
            const bool holds = piece.end() <= content.size() && content.holds(piece);
            if (holds) file.sectors.insert(at);
            some_kept = some_kept || holds;
            if (file.sectors.contains(at)) continue;
            loss.from = std::min(loss.from, at);
            loss.to = std::min(at + step, facts.changed_to);
        }
        const bool ends_inside = content.size() > all.offset && content.size() < all.end();
        if (facts.resizes && (content.size() == all.end() || (ends_inside && some_kept)))
            file.size = true;
        if (loss.to == 0) return loss.size_kept ? std::nullopt : std::optional(Loss{index});
        if (!some_kept) return Loss{.op = index, .size_kept = facts.resizes && loss.size_kept};
        if (!loss.size_kept) loss.to = UINT64_MAX;
        return loss;
    }

    const Model& model_;
    const Tree& disk_;
    std::map<Inode, std::set<std::string_view>> entries_{};
    std::map<Inode, Settled> files_{};
};

bool loses_all_bytes(const Loss& loss) {
    return loss.from == 0 && loss.to == UINT64_MAX;
}

} // namespace

Crash observed_crash(const Model& model, Index from, Index point, const Tree& disk) {
    PROMTACT_ASSERT(point <= model.size());
    Observer observer(model, disk);
    Crash crash{point};
    for (Index index = point; index-- > from;) {
        const std::optional<Loss> loss = observer.loss_of(index);
        if (loss && model.pending(index, point)) crash.losses.push_back(*loss);
    }
    std::ranges::reverse(crash.losses);
    return crash;
}

bool shows(const Model& model, const Crash& observed, const Cause& cause) {
    const std::vector<Loss> losses = model.closed(observed).losses;
    const auto find = [&](Index op) {
        const auto found = std::ranges::lower_bound(losses, op, {}, &Loss::op);
        return found != losses.end() && found->op == op ? &*found : nullptr;
    };
    // A loss may take the witness along, as an earlier rename of the same name does.
    const std::vector<Loss> named = model.closed(cause.crash).losses;
    if (cause.kind == CauseKind::ordering &&
        std::ranges::count(named, cause.witness, &Loss::op) == 0) {
        const Loss* witness = find(cause.witness);
        if (witness != nullptr && loses_all_bytes(*witness)) return false;
    }
    return std::ranges::all_of(cause.crash.losses, [&](const Loss& loss) {
        const Loss* found = find(loss.op);
        return found != nullptr && (loss.whole() || !found->whole());
    });
}

} // namespace promtact::crash_model
