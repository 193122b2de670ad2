// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <bit>
#include <map>
#include <utility>
#include <vector>

#include <promtact/base/assert.hpp>
#include <promtact/crash_model/cause.hpp>

namespace promtact::crash_model {
namespace {

// The truncation to 0 bytes with which the culprit's change rewrites its file. If that change only
// creates the file, the next change shows how the program saves it.
Index truncation_of_rewrite(const Model& model, Index culprit) {
    if (culprit == never) return never;
    const Op& blamed = model.op(culprit);
    if (!blamed.changes_data() && blamed.call != Call::create) return never;
    Index index = culprit;
    while (index > 0 && model.op(index - 1).call != Call::acknowledge)
        --index;
    Index truncation = never;
    bool from_start = false;
    for (; index < model.size(); ++index) {
        const Op& op = model.op(index);
        if (op.call == Call::acknowledge && (truncation != never || !from_start)) break;
        if (op.inode != blamed.inode) continue;
        if (op.call == Call::truncate && op.length == 0 && model.facts(index).resizes)
            truncation = index;
        if (op.call != Call::write && op.attempt != Call::write) continue;
        if (truncation != never) return truncation;
        if (model.acknowledged(index) > model.acknowledged(culprit)) break;
        from_start = from_start || op.offset == 0;
    }
    return never;
}

class Shrinker {
  public:
    Shrinker(const Model& model, const Crash& crash, Index floor, const Probe& probe)
        : model_(model), probe_(probe), floor_(std::min(floor, crash.point)),
          crash_(model.closed(crash)) {
        known_[{crash_, model.acknowledged(crash.point)}] = true;
        for (Index index = 0; index < model.size(); ++index) {
            const Op& op = model.op(index);
            if (op.mutates() || op.call == Call::acknowledge) points_.push_back(index + 1);
        }
    }

    Cause run() {
        const Cause found = minimise();
        Cause cause = adopt_first_instance(found) ? minimise() : found;
        Index at = truncation_of_rewrite(model_, cause.culprit);
        if (at < floor_) at = first_like(at);
        if (at != never && fails({at + 1}, at + 1) && !fails({at}, at)) cause.emptied = at;
        return cause;
    }

  private:
    // From the floor on, or `never`.
    [[nodiscard]] Index first_like(Index like) const {
        for (Index index = floor_; index < model_.size(); ++index)
            if (model_.facts(index).shape == model_.facts(like).shape) return index;
        return never;
    }

    Cause minimise() {
        // Each round ends at an earlier point, or is the last.
        for (Index before = never; std::exchange(before, crash_.point) != crash_.point;) {
            drop_losses();
            if (crash_.losses.empty()) return without_losses();
            if (adopt({crash_.losses.front().op})) return without_losses();
            for (std::size_t i = 0; i < crash_.losses.size(); ++i) {
                Crash whole = crash_;
                whole.losses[i] = {whole.losses[i].op};
                if (!is_prefix(whole)) adopt(whole);
            }
            crash_earlier();
        }
        return with_losses();
    }

    // The point that is to `index` what `point` is to `like`: after as many events of the last
    // one's shape. 0 if there is none before `point`.
    [[nodiscard]] Index same_distance(Index index, Index like, Index point) const {
        const auto counts = [&](Index at) {
            return model_.facts(at).shape == model_.facts(point - 1).shape;
        };
        Index left = 0;
        for (Index at = like; at < point; ++at)
            left += counts(at) ? 1U : 0U;
        for (Index at = index; at + 1 < point; ++at)
            if (counts(at) && --left == 0) return at + 1;
        return 0;
    }

    // A bug that recurs is easiest to follow where it first shows. Tries the 1st, 2nd, 4th and so
    // on of the earlier operations that are like the culprit.
    bool adopt_first_instance(const Cause& cause) {
        const std::vector<Loss>& losses = cause.crash.losses;
        if (cause.culprit >= cause.crash.point || cause.kind == CauseKind::failed_sync ||
            losses.size() > 1 || (!losses.empty() && !losses[0].whole())) {
            return false;
        }
        Index seen = 0;
        for (Index index = 0; index < cause.culprit && seen < 32; ++index) {
            if (model_.facts(index).shape != model_.facts(cause.culprit).shape) continue;
            if (model_.facts(index).caller != model_.facts(cause.culprit).caller) continue;
            if (!std::has_single_bit(++seen)) continue;
            Crash earlier{same_distance(index, cause.culprit, cause.crash.point)};
            if (!losses.empty()) earlier.losses.push_back({index});
            if (model_.acknowledged(earlier.point) > 0 && adopt(earlier)) return true;
        }
        return false;
    }

    bool fails(const Crash& crash, Index lines) {
        if (crash.point < floor_) return false;
        for (const Loss& loss : crash.losses) {
            const bool name = model_.op(loss.op).changes_names();
            const bool given = crash.point == crash_.point && name; // perhaps by closed()
            if (!given && !model_.pending(loss.op, crash.point)) return false;
        }
        const auto [entry, fresh] =
            known_.try_emplace({model_.closed(crash), model_.acknowledged(lines)});
        if (fresh) entry->second = probe_(entry->first.first, lines);
        return entry->second;
    }

    bool adopt(const Crash& crash) {
        const bool failed = fails(crash, crash.point);
        if (failed) crash_ = crash;
        return failed;
    }

    [[nodiscard]] static bool is_prefix(const Crash& crash) {
        return crash.losses.size() == 1 && crash.losses[0].op + 1 == crash.point;
    }

    // Older losses go first, so what remains is close to the crash and has few dependants.
    void drop_losses() {
        if (adopt({crash_.point})) return;
        for (std::size_t chunk = crash_.losses.size(); chunk > 1;) {
            chunk = (std::min(chunk, crash_.losses.size()) + 1) / 2;
            for (std::size_t at = 0; at < crash_.losses.size();) {
                Crash fewer = crash_;
                const auto from = fewer.losses.begin() + static_cast<std::ptrdiff_t>(at);
                const std::size_t count = std::min(chunk, fewer.losses.size() - at);
                fewer.losses.erase(from, from + static_cast<std::ptrdiff_t>(count));
                if (!adopt(fewer)) at += chunk;
            }
        }
    }

    // The position in points_ of the last one that is at most `point`.
    [[nodiscard]] std::size_t position(Index point) const {
        const auto after = std::ranges::upper_bound(points_, point);
        return static_cast<std::size_t>(after - points_.begin()) - 1;
    }

    // From two positions with different answers to two neighbours with those answers.
    template <class Test>
    static std::pair<std::size_t, std::size_t> bisect(std::size_t no, std::size_t yes, Test test) {
        while (std::max(no, yes) - std::min(no, yes) > 1) {
            const std::size_t middle = (no + yes) / 2;
            (test(middle) ? yes : no) = middle;
        }
        return {no, yes};
    }

    void crash_earlier() {
        Crash shorter{crash_.losses.back().op, crash_.losses};
        shorter.losses.pop_back();
        if (adopt(shorter)) return;
        const std::vector<Loss> losses = crash_.losses;
        const auto fails_at = [&](std::size_t at) { return adopt({points_[at], losses}); };
        const std::size_t first = position(losses.back().op + 1);
        const std::size_t last = position(crash_.point);
        if (fails_at(first) || first == last) return;
        fails_at(bisect(first, last, fails_at).second);
    }

    // The nearest position in one direction at which `test` fails to hold, or the end of the way.
    // Windows are mostly short and recur, so the steps grow only after a while.
    template <class Test>
    std::pair<std::size_t, std::size_t> edge(std::size_t from, std::size_t end, Test test) {
        for (std::size_t steps = 1; from != end; ++steps) {
            const std::size_t left = std::max(from, end) - std::min(from, end);
            const std::size_t step =
                std::min(left, std::size_t{1} << (steps < 12 ? 0 : steps - 12));
            const std::size_t next = end > from ? from + step : from - step;
            if (!test(next)) return bisect(next, from, test);
            from = next;
        }
        return {end, end};
    }

    // A recording that ends inside the window does not show its end, but an earlier round may.
    bool adopt_earlier_instance(Index last) {
        if (std::exchange(looked_earlier_, true) || !model_.op(last).mutates()) return false;
        for (Index index = last; index-- > 0;)
            if (model_.facts(index).shape == model_.facts(last).shape) return adopt({index + 1});
        return false;
    }

    Cause without_losses() {
        const auto [passing, failing] = edge(position(crash_.point), 0, [&](std::size_t at) {
            return fails({points_[at]}, points_[at]);
        });
        const Index point = points_[failing];
        Cause cause{.crash = {point}, .passes_at = points_[passing]};
        if (point == 0) return cause;
        const auto [repaired, broken] = edge(failing, points_.size() - 1, [&](std::size_t at) {
            return fails({points_[at]}, point);
        });
        const Index repair = repaired == broken ? never : points_[repaired] - 1;
        if (repair == never && adopt_earlier_instance(point - 1)) return without_losses();
        if (model_.op(point - 1).call != Call::acknowledge) {
            cause.kind = CauseKind::not_atomic;
            cause.culprit = point - 1;
            cause.witness = repair;
            if (model_.op(point - 1).mapped) explain_write_back(cause);
        } else {
            cause.kind = repair == never ? CauseKind::not_written : unsynced(repair);
            cause.culprit = repair;
            cause.witness = point - 1;
            if (repair == never) blame_failed_sync(cause);
        }
        return cause;
    }

    // The kernel chose the order of the pages in one write-back, so the program cannot stop between
    // two of them. The state needs a power cut that loses the later ones.
    void explain_write_back(Cause& cause) {
        Crash crash{cause.crash.point};
        while (crash.point < model_.size() && model_.op(crash.point).mapped &&
               model_.op(crash.point).mutates() && model_.op(crash.point).began < cause.crash.point)
            crash.losses.push_back({crash.point++});
        if (crash.losses.empty()) return;
        if (cause.witness < crash.point) {
            cause = {CauseKind::ordering, crash, cause.witness, cause.culprit, crash.point};
        } else if (fails({crash.point}, crash.point)) {
            cause.crash = {crash.point};
        }
    }

    // The program gave up its change after the error, and reported success all the same.
    void blame_failed_sync(Cause& cause) const {
        for (Index index = 0; index < cause.crash.point; ++index) {
            if (!model_.op(index).failed) continue;
            cause.kind = CauseKind::failed_sync;
            cause.culprit = index;
        }
    }

    [[nodiscard]] CauseKind unsynced(Index index) const {
        const Op& op = model_.op(index);
        if (op.changes_names()) return CauseKind::unsynced_name;
        return op.changes_data() ? CauseKind::unsynced_data : CauseKind::unsynced_attributes;
    }

    [[nodiscard]] Cause with_losses() const {
        const Index last = points_[position(crash_.point)] - 1;
        const auto dropped = std::ranges::find_if(crash_.losses, [&](const Loss& loss) {
            return model_.facts(loss.op).dropped_at < crash_.point;
        });
        const Loss& loss = dropped != crash_.losses.end() ? *dropped : crash_.losses.front();
        Cause cause{CauseKind::ordering, crash_, loss.op, last, crash_.point};
        if (dropped != crash_.losses.end()) {
            cause.kind = CauseKind::failed_sync;
        } else if (model_.op(last).call == Call::acknowledge) {
            cause.kind = unsynced(loss.op);
        } else if (loss.op == last) {
            const bool torn = loss.from > 0 || loss.to < UINT64_MAX;
            cause.kind = torn ? CauseKind::torn_write : CauseKind::size_without_data;
            cause.witness = never;
        }
        return cause;
    }

    const Model& model_;
    const Probe& probe_;
    Index floor_;
    bool looked_earlier_ = false;
    Crash crash_;                  // always fails
    std::vector<Index> points_{0}; // the start, and after each change or acknowledgement
    std::map<std::pair<Crash, Index>, bool> known_{};
};

} // namespace

Cause shrink(const Model& model, const Crash& crash, Index floor, const Probe& fails) {
    PROMTACT_ASSERT(crash.point <= model.size());
    return Shrinker(model, crash, floor, fails).run();
}

Cause blame_error(const Model& model, const Crash& found, Cause cause) {
    const Index first = model.first_error();
    if (first >= found.point) return cause;
    if (model.op(first).failed) {
        const bool dropped = cause.kind == CauseKind::failed_sync && !cause.crash.losses.empty();
        for (Index index = first; dropped && index < cause.crash.point; ++index)
            if (model.op(index).call == Call::kill) cause.kind = CauseKind::trusted_cache;
        if (cause.kind != CauseKind::unsynced_name || cause.witness < first) return cause;
        const Op& lost = model.op(cause.culprit);
        if ((lost.to_directory != 0 ? lost.to_directory : lost.directory) == model.op(first).inode)
            return {CauseKind::failed_sync, cause.crash, first, cause.witness, cause.passes_at};
        return cause;
    }
    // A window that the program closes by itself is there without the error too.
    const bool stays_open =
        cause.kind == CauseKind::not_atomic && (cause.witness == never || cause.culprit < first);
    const bool unwritten = cause.kind == CauseKind::not_written && cause.crash.point > first;
    if (!stays_open && !unwritten) return cause;
    if (stays_open && cause.witness < first) return cause;
    PROMTACT_ASSERT(cause.crash.losses.empty());
    if (stays_open) cause.witness = cause.culprit;
    cause.kind = CauseKind::io_error;
    cause.culprit = first;
    cause.crash.point = std::max(cause.crash.point, first + 1);
    // A program that tries the rest of a short write has handled that, but not what came next.
    if (first + 1 < found.point && model.op(first).error == 0 &&
        model.op(first + 1).call == Call::error) {
        cause.culprit = first + 1;
        cause.crash.point = std::max(cause.crash.point, first + 2);
    }
    return cause;
}

} // namespace promtact::crash_model
