// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>

#include <promtact/base/assert.hpp>
#include <promtact/crash_model/hash.hpp>

#include "hazard_states_internal.hpp"

namespace promtact::crash_model {
namespace {

// Linux looks for a fatal signal before it copies each page into the cache.
bool is_interruptible(const Op& op) {
    return op.call == Call::write && !op.mapped && !op.direct && !op.data.empty();
}

// The page boundaries at which a part of a write differs from none of it and from all of it.
struct Boundaries {
    std::uint64_t first = 0;
    std::uint64_t count = 0;
};

Boundaries boundaries_in(const Model& model, Index write) {
    const Op& op = model.op(write);
    const Facts& facts = model.facts(write);
    const std::uint64_t first = whole_pages((facts.resizes ? op.offset : facts.changed_from) + 1);
    const std::uint64_t end = whole_pages(facts.resizes ? op.offset + op.length : facts.changed_to);
    return {first, (std::max(end, first) - first) / page_bytes};
}

bool is_dropped_by(const Model& model, Index index, Index sync) {
    const Op& op = model.op(index);
    if (!op.changes_names()) return model.facts(index).dropped_at == sync;
    const Inode directory = op.to_directory != 0 ? op.to_directory : op.directory;
    return model.op(sync).failed && directory == model.op(sync).inode;
}

class AfterError {
  public:
    AfterError(const Model& model, const std::function<void(const Classified&)>& visit)
        : model_(model), visit_(visit) {}

    void advance(Index index) {
        const Facts& facts = model_.facts(index);
        if (model_.op(index).call == Call::kill) restarted_ = true;
        if (!model_.op(index).mutates()) return;
        last_change_ = mixed({facts.shape, facts.caller});
        pending_until_ = std::max(pending_until_, facts.durable_at);
        if (!is_dropped_by(model_, index, error_)) return;
        dropped_until_ = std::max(dropped_until_, facts.durable_at);
        dropped_append_ = dropped_append_ || facts.resizes;
    }

    void visit_point(Index point) {
        point_ = point;
        const Op& last = model_.op(point - 1);
        const Call next = point < model_.size() ? model_.op(point).call : Call::kill;
        // Of several lines in a row, the last asks the most of the same disk.
        const bool at_line = last.call == Call::acknowledge && next != Call::acknowledge;
        if (at_line && !restarted_) ++commits_;
        if (next == Call::kill || at_line) {
            visit_promise(next == Call::kill ? Place::stop : Place::line, at_line);
        } else if (last.mutates() && !restarted_ && point <= dropped_until_) {
            emit(Variant::dropped, Place::change, error_);
            // Writing a dropped page again does not restore the order that the sync was to give.
            if (next == Call::sync) emit(Variant::all_but_one, Place::change, point - 1);
        }
    }

  private:
    enum class Place : std::uint8_t { stop, line, change };

    void visit_promise(Place place, bool at_line) {
        emit(Variant::nothing, place, error_);
        // Until the program does more, a loss is one that a power cut brings without the error.
        if (point_ == error_ + 1 && point_ < model_.size()) return;
        if (point_ <= dropped_until_) emit(Variant::dropped, place, error_);
        if (point_ <= dropped_until_ && dropped_append_ && at_line && !restarted_)
            emit(Variant::dropped_as_zeros, place, error_);
        if (point_ <= pending_until_) emit(Variant::everything, place, error_);
    }

    void emit(Variant variant, Place place, Index op) {
        const std::uint64_t damage = mixed(
            {static_cast<std::uint64_t>(variant), static_cast<std::uint64_t>(place), restarted_});
        // The harm of an error is often repaired within a few commits, so each of those differs.
        const std::uint64_t age = place == Place::line ? std::min<std::uint64_t>(commits_, 4) : 0;
        const std::uint64_t group = mixed({damage, last_change_, age});
        auto& ranks = ranks_[damage];
        const std::size_t rank = ranks.emplace(group, ranks.size() + 1).first->second;
        const bool as_left = variant == Variant::nothing && place == Place::stop && !restarted_;
        visit_(
            {{point_, op, variant},
             group,
             damage,
             static_cast<std::uint8_t>(as_left ? 0 : std::min<std::size_t>(rank, UINT8_MAX))});
    }

    const Model& model_;
    const std::function<void(const Classified&)>& visit_;
    Index error_ = model_.first_error();
    Index point_ = 0;
    Index pending_until_ = 0; // the last point at which a crash can lose something
    Index dropped_until_ = 0;
    bool dropped_append_ = false;
    bool restarted_ = false;
    std::uint64_t last_change_ = 0;
    std::uint64_t commits_ = 0;
    std::map<std::uint64_t, std::map<std::uint64_t, std::size_t>> ranks_{}; // by damage and group
};

} // namespace

void enumerate_killed_writes(
    const Model& model, Index first, const std::function<void(const Classified&)>& visit) {
    for (Index index = first; index < model.size(); ++index) {
        if (!is_interruptible(model.op(index)) || !model.pending(index, index + 1)) continue;
        const Facts& facts = model.facts(index);
        std::uint64_t left = boundaries_in(model, index).count;
        for (const Variant variant :
             {Variant::killed_early, Variant::killed_late, Variant::killed_midway}) {
            if (left-- == 0) break;
            const std::uint64_t damage = mixed({static_cast<std::uint64_t>(variant), facts.shape});
            visit(
                {{index + 1, index, variant}, mixed({damage, facts.acknowledged == 0}), damage, 1});
        }
    }
}

Crash killed_write(const Model& model, const Candidate& candidate, std::uint64_t draw) {
    const auto [first, count] = boundaries_in(model, candidate.op);
    PROMTACT_ASSERT(count > (candidate.variant == Variant::killed_midway ? 2U : 0U));
    const std::uint64_t pages = candidate.variant == Variant::killed_early ? 0
                                : candidate.variant == Variant::killed_late
                                    ? count - 1
                                    : 1 + draw % (count - 2);
    const bool size_kept = !model.facts(candidate.op).resizes;
    return {candidate.point, {{candidate.op, first + pages * page_bytes, UINT64_MAX, size_kept}}};
}

bool is_killed_write(const Model& model, const Crash& crash) {
    if (crash.losses.size() != 1 || crash.losses[0].op + 1 != crash.point) return false;
    const Loss& loss = crash.losses[0];
    const Op& op = model.op(loss.op);
    return is_interruptible(op) && loss.from > op.offset && loss.from % page_bytes == 0 &&
           loss.to == UINT64_MAX && loss.size_kept != model.facts(loss.op).resizes;
}

void enumerate_after_error(
    const Model& model, const std::function<void(const Classified&)>& visit) {
    if (model.first_error() == never) return;
    AfterError states(model, visit);
    for (Index index = 0; index < model.size(); ++index) {
        states.advance(index);
        if (index >= model.first_error()) states.visit_point(index + 1);
    }
}

Crash dropped_by_sync(const Model& model, const Candidate& candidate) {
    const bool zeros = candidate.variant == Variant::dropped_as_zeros;
    Crash crash{candidate.point};
    for (Index index = 0; index < crash.point; ++index) {
        if (is_dropped_by(model, index, candidate.op) && model.pending(index, crash.point))
            crash.losses.push_back({.op = index, .size_kept = zeros && model.facts(index).resizes});
    }
    return crash;
}

} // namespace promtact::crash_model
