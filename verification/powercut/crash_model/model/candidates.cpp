// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <deque>
#include <unordered_map>
#include <utility>
#include <vector>

#include <promtact/base/assert.hpp>
#include <promtact/crash_model/candidates.hpp>

#include "hazard_states_internal.hpp"
#include "shapes_internal.hpp"

namespace promtact::crash_model {
namespace {

constexpr std::size_t shapes_max = 24; // at one point, the most recent ones are lost singly
constexpr std::uint32_t exhaustive_max =
    4; // with no more pending operations, every subset is tried

class Enumerator {
  public:
    Enumerator(const Model& model, const std::function<void(const Classified&)>& visit)
        : model_(model), visit_(visit), expiring_(model.size()) {}

    void advance(Index index) {
        const Op& op = model_.op(index);
        const Facts& facts = model_.facts(index);
        for (std::size_t kind = 0; kind < 2; ++kind)
            pending_[kind] -= expiring_[index][kind];
        if (op.call == Call::acknowledge) line_ = op.data;
        if (op.call == Call::sync) last_sync_[op.inode] = index;
        if (!op.mutates()) return;
        before_last_ = std::exchange(last_shape_, facts.shape);
        last_ = index;
        if (facts.durable_at <= index) return;
        const std::size_t kind = op.changes_names() ? 1 : 0;
        ++pending_[kind];
        if (facts.durable_at != never) ++expiring_[facts.durable_at][kind];
        if (op.call == Call::write && !facts.resizes && facts.changed_from == facts.changed_to)
            return;
        Index& until = sites_pending_until_[mixed({facts.shape, facts.caller})];
        until = std::max(until, facts.durable_at);
        by_shape_[facts.shape].push_back(index);
        std::erase(recent_, facts.shape);
        if (recent_.size() == shapes_max) recent_.pop_front();
        recent_.push_back(facts.shape);
    }

    void visit_point(Index point) {
        const Op& event = model_.op(point - 1);
        if (!event.mutates() && event.call != Call::acknowledge && !event.failed) return;
        // The same disk with more acknowledgements asks more of the program.
        Index next = point;
        bool synced = false;
        for (; next < model_.size() && !is_event(model_.op(next)); ++next)
            synced = synced || model_.op(next).syncs();
        const bool line_follows = next < model_.size() && model_.op(next).call == Call::acknowledge;
        if (line_follows && !synced) return;
        point_ = point;
        next_ = next;
        at_line_ = event.call == Call::acknowledge;
        situation_ = mixed({last_shape_, at_line_, model_.acknowledged(point) == 0});
        if (!line_follows) {
            const std::uint64_t then = next < model_.size() ? model_.facts(next).shape : 0;
            emit(
                Variant::nothing, 0, mixed({before_last_, then, model_.facts(last_).caller}),
                last_shape_, 1);
        }
        visit_sets(visit_singles(), synced);
    }

  private:
    static bool is_event(const Op& op) { return op.mutates() || op.call == Call::acknowledge; }

    void emit(Variant variant, Index op, std::uint64_t detail, std::uint64_t shape, int rank) {
        const auto number = static_cast<std::uint64_t>(variant);
        visit_(
            {{point_, op, variant},
             mixed({number, situation_, detail}),
             mixed({number, shape}),
             static_cast<std::uint8_t>(rank)});
    }

    // Loses the oldest and the newest operation of each shape. Returns a hash of those shapes.
    std::uint64_t visit_singles() {
        std::uint64_t shapes = 0;
        std::erase_if(recent_, [&](std::uint64_t shape) {
            std::deque<Index>& ops = by_shape_[shape];
            const auto durable = [&](Index op) { return model_.facts(op).durable_at < point_; };
            while (!ops.empty() && durable(ops.front()))
                ops.pop_front();
            while (!ops.empty() && durable(ops.back()))
                ops.pop_back();
            if (ops.empty()) return true;
            shapes += shape;
            visit_single(ops.back(), true);
            if (ops.size() > 1) visit_single(ops.front(), false);
            return false;
        });
        return shapes;
    }

    void visit_single(Index index, bool newest) {
        if (!model_.pending(index, point_)) return;
        const Op& op = model_.op(index);
        const Facts& facts = model_.facts(index);
        const bool acknowledged = model_.acknowledged(point_) > facts.acknowledged;
        // Among concurrent writes, the one that holds the line's text is probably its record.
        const bool named = at_line_ && op.data.size() <= 4 * page_bytes &&
                           op.data.find(line_) != std::string_view::npos;
        // The program may take a sync that has missed the write for one that covers it.
        const bool missed = op.changes_data() && last_sync_[op.inode] > index;
        const std::uint64_t detail =
            mixed({facts.shape, acknowledged, named, missed, newest, facts.dropped_at < point_});
        const int rank = !newest && !(missed && at_line_) ? 3 : at_line_ ? 0 : acknowledged ? 3 : 2;
        // Losing the last operation alone gives the previous crash point.
        if (index != last_ || acknowledged)
            emit(Variant::one, index, detail + facts.caller, facts.shape, rank);
        const bool last_chance = facts.durable_at < next_ || next_ == model_.size();
        // A lost append takes the later ones with it, so only a hole lets them overtake it.
        if (!newest && last_chance && facts.resizes && facts.changed_from < facts.changed_to)
            emit(Variant::data_of_one, index, detail, facts.shape, rank);
        if (!newest) return;
        if (op.changes_data() && op.call != Call::write && index != last_)
            emit(Variant::rest_of_file, index, detail, facts.shape, rank);
        const bool same_file = model_.op(last_).inode == op.inode; // perhaps it was just published
        if (op.call == Call::write && (same_file || at_line_ || last_chance)) {
            visit_tears(
                index, detail,
                index != last_                               ? 3
                : facts.hot                                  ? 0
                : facts.overwrites || facts.crossed_end != 0 ? 1
                                                             : 2);
        }
    }

    void visit_tears(Index index, std::uint64_t detail, int rank) {
        const Facts& facts = model_.facts(index);
        const std::uint64_t sectors =
            (facts.changed_to - facts.changed_from) / model_.sector_bytes();
        const auto tear = [&](bool possible, Variant variant) {
            if (possible) emit(variant, index, detail, facts.shape, rank);
        };
        tear(facts.crossed_end != 0, Variant::size_of_one);
        tear(facts.resizes && sectors > 0, Variant::data_of_one);
        tear(sectors > 1, Variant::first_sector);
        tear(sectors > 1, Variant::all_but_first_sector);
        tear(sectors > 2, Variant::last_sector);
        tear(sectors > 2, Variant::middle);
        tear(facts.resizes && sectors > 1, Variant::short_append);
        const bool pages = facts.changed_from / page_bytes < (facts.changed_to - 1) / page_bytes;
        tear(facts.resizes && sectors > 1 && pages, Variant::first_page_of_append);
    }

    std::uint64_t hash_of_pending_sites() {
        std::erase_if(sites_pending_until_, [&](const auto& one) { return one.second < point_; });
        std::uint64_t hash = 0;
        for (const auto& [site, until] : sites_pending_until_)
            hash += site;
        return hash;
    }

    void visit_sets(std::uint64_t shapes, bool sync_follows) {
        const std::uint32_t count = pending_[0] + pending_[1];
        if (count < 2) return;
        // Only at an acknowledgement is each combination of shapes worth a group of its own.
        const std::uint64_t detail = at_line_ ? shapes : 0;
        emit(Variant::everything, 0, detail, 0, at_line_ ? 0 : 3);
        if (count < 3) return;
        if (pending_[0] > 1 && pending_[1] > 0) emit(Variant::all_data, 0, 0, 0, 2);
        if (pending_[1] > 1 && pending_[0] > 0) emit(Variant::all_names, 0, 0, 0, 3);
        // The last operation before a sync can overtake the most. If those include a rare one, such
        // as the header of a reused log, an ordinary commit must not stand for this one.
        if (!at_line_)
            emit(Variant::all_but_one, last_, sync_follows ? hash_of_pending_sites() : 0, 0, 2);
        const Index subsets = count <= exhaustive_max ? (1U << count) - 2 : 2;
        for (Index number = 1; number <= subsets; ++number)
            emit(Variant::subset, number, 0, 0, 3);
    }

    const Model& model_;
    const std::function<void(const Classified&)>& visit_;
    std::array<std::uint32_t, 2> pending_{}; // data and attributes, and names
    std::vector<std::array<std::uint32_t, 2>> expiring_;
    std::unordered_map<std::uint64_t, std::deque<Index>> by_shape_{};
    std::deque<std::uint64_t> recent_{};
    std::unordered_map<std::uint64_t, Index> sites_pending_until_{};
    std::unordered_map<Inode, Index> last_sync_{};
    std::string_view line_{};
    Index last_ = 0;
    std::uint64_t last_shape_ = 0;
    std::uint64_t before_last_ = 0;
    Index point_ = 0;
    Index next_ = 0;
    bool at_line_ = false;
    std::uint64_t situation_ = 0;
};

Loss tear_of(const Model& model, const Candidate& candidate, std::uint64_t draw) {
    const Index op = candidate.op;
    const std::uint64_t from = model.facts(op).changed_from;
    const std::uint64_t to = model.facts(op).changed_to;
    const std::uint64_t sector = model.sector_bytes();
    const std::uint64_t sectors = (to - from) / sector;
    if (candidate.variant == Variant::data_of_one) return {.op = op, .size_kept = true};
    const std::uint64_t old_size = model.facts(op).crossed_end;
    if (candidate.variant == Variant::size_of_one) return {op, old_size, old_size, false};
    PROMTACT_ASSERT(sectors > 1);
    if (candidate.variant == Variant::first_sector) return {op, from, from + sector, true};
    if (candidate.variant == Variant::all_but_first_sector) return {op, from + sector, to, true};
    if (candidate.variant == Variant::last_sector) return {op, to - sector, to, true};
    if (candidate.variant == Variant::short_append)
        return {op, from + (1 + draw % (sectors - 1)) * sector, UINT64_MAX, false};
    if (candidate.variant == Variant::first_page_of_append)
        return {op, (from / page_bytes + 1) * page_bytes, UINT64_MAX, false};
    PROMTACT_ASSERT(candidate.variant == Variant::middle);
    const std::uint64_t start = from + (1 + draw % (sectors - 2)) * sector;
    return {op, start, start + (1 + (draw >> 32U) % ((to - start) / sector - 1)) * sector, true};
}

} // namespace

void enumerate(
    const Model& model, Index first, const std::function<void(const Classified&)>& visit) {
    enumerate_overtaken(model, first, visit);
    Enumerator enumerator(model, visit);
    for (Index index = 0; index < model.size(); ++index) {
        enumerator.advance(index);
        if (index >= first) enumerator.visit_point(index + 1);
    }
}

Crash crash_of(const Model& model, const Candidate& candidate, std::uint64_t seed) {
    const Variant variant = candidate.variant;
    const std::uint64_t draw = mixed({seed, candidate.point, candidate.op});
    if (variant == Variant::nothing) return {candidate.point};
    if (variant == Variant::one) return {candidate.point, {{candidate.op}}};
    if (variant >= Variant::dropped) return dropped_by_sync(model, candidate);
    if (variant >= Variant::killed_early) return killed_write(model, candidate, draw);
    if (variant >= Variant::data_of_one)
        return {candidate.point, {tear_of(model, candidate, draw)}};
    Crash crash{candidate.point};
    for (Index index = 0; index < candidate.point; ++index)
        if (model.pending(index, candidate.point)) crash.losses.push_back({index});
    const bool exhaustive = crash.losses.size() <= exhaustive_max;
    std::uint32_t position = 0;
    std::erase_if(crash.losses, [&](const Loss& loss) {
        const Op& op = model.op(loss.op);
        if (variant == Variant::all_data) return op.changes_names();
        if (variant == Variant::all_names) return !op.changes_names();
        if (variant == Variant::all_but_one) return loss.op == candidate.op;
        if (variant == Variant::subset)
            return (exhaustive ? candidate.op >> position++ : mixed({draw, loss.op})) % 2 == 0;
        return variant == Variant::rest_of_file && (loss.op < candidate.op || !op.changes_data() ||
                                                    op.inode != model.op(candidate.op).inode);
    });
    return crash;
}

} // namespace promtact::crash_model
