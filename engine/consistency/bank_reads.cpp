// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A final read must show every acknowledged transfer. Another may be stale, but still shows each
// transfer at most once and none that failed. A read passes only once a search has found the
// transfers that it shows.
#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "ledger_internal.hpp"

namespace promtact::consistency::detail {
namespace {

// Beyond this many open transfers, some subset of them explains almost any balances.
constexpr std::size_t open_telling_max = 20;
constexpr std::size_t in_flight_max = 64;
constexpr std::size_t reordered_max = 12;
constexpr std::uint64_t thorough_steps = 4'000'000;
constexpr std::uint64_t quick_steps = 20'000;

/// How many transfers a search leaves open: the acknowledged ones that end next, and the unknown
/// ones that began last. Older unknown ones keep the outcome that explained the reads so far.
struct Reach {
    std::size_t acknowledged = no_operation;
    std::size_t unknown = no_operation;
    std::uint64_t steps = thorough_steps;
};
constexpr Reach narrow_reach{10, 4, quick_steps};
constexpr Reach quick_reach{64, 64, quick_steps};
constexpr Reach full_reach{};

class BankReads {
  public:
    BankReads(
        std::span<const BankOperation> all, const std::vector<std::size_t>& reads,
        const BankOptions& options, Findings& findings)
        : all_(all), reads_(reads), options_(options), findings_(findings),
          first_(all[earliest_read(all, reads)]),
          steps_max_(scaled(200'000'000 + 20'000 * std::uint64_t{all.size()})) {}

    LedgerGaps run() && {
        index_transfers();
        const bool marked =
            std::ranges::any_of(all_, [](auto& one) { return one.is_read && one.is_final; });
        gaps_.lacks_final_read =
            marked && std::ranges::none_of(reads_, [&](auto i) { return all_[i].is_final; });
        // A slow read comes after those that it overlaps, which explain the unknown transfers.
        std::vector<std::size_t> by_end = reads_;
        std::ranges::stable_sort(by_end, {}, [this](std::size_t i) { return all_[i].call.end; });
        for (const std::size_t index : by_end) {
            const BankOperation& read = all_[index];
            if (!options_.initial && &read == &first_) continue;
            const bool follows = options_.initial || read.call.begin > first_.call.end;
            const bool is_final = marked ? read.is_final : index == reads_.back();
            if (is_final && follows) {
                check_final(index);
            } else {
                check_earlier(index);
            }
        }
        if (undecided_ > 0) {
            gaps_.undecided += concat(
                {". Undecided: ", std::to_string(undecided_), " of ",
                 counted(reads_.size(), "read"), "; all totals are right"});
        }
        if (early_ > 0) {
            gaps_.warnings.push_back(
                "the balances start from the first read, which is not checked against the " +
                counted(early_, "transfer") +
                " before it; give --initial if all accounts start equal");
        }
        if (crowded_ > 0) {
            gaps_.warnings.push_back(
                "unknown or concurrent transfers could hide a wrong one in " +
                counted(crowded_, "earlier read"));
        }
        return std::move(gaps_);
    }

  private:
    using Answer = Ledger::Answer;

    struct Read {
        Amounts amounts{};
        Call call{};
        bool is_final = false;
    };

    Id account(Value name) {
        const Id id = numbers_.add(name);
        if (id == names_.size()) names_.push_back(name);
        return id;
    }

    [[nodiscard]] Amounts amounts_of(const BankOperation& read) const {
        Amounts amounts(names_.size());
        for (const Balance& one : read.balances)
            amounts[numbers_.find(one.account)] = one.amount.value_or(0);
        return amounts;
    }

    void index_transfers() {
        for (const std::size_t index : reads_) {
            for (const Balance& one : all_[index].balances)
                account(one.account);
        }
        for (const BankOperation& one : all_) {
            if (one.is_read || !one.transfer) continue;
            const bool early = !options_.initial && one.call.begin <= first_.call.end;
            early_ += early ? 1 : 0;
            if (one.call.outcome == Outcome::fail || one.transfer->from == one.transfer->to)
                continue;
            Move move{
                account(one.transfer->from), account(one.transfer->to), one.transfer->amount,
                one.call};
            if (move.amount < 0) move = {move.to, move.from, -move.amount, move.call};
            (one.call.outcome == Outcome::ok ? acknowledged_ : unknown_).push_back(move);
            if (early) shown_.push_back({move.to, move.from, move.amount, move.call});
        }
        std::ranges::stable_sort(acknowledged_, {}, [](const Move& one) { return one.call.end; });
        std::ranges::stable_sort(unknown_, {}, [](const Move& one) { return one.call.begin; });
        earliest_begin_.assign(acknowledged_.size() + 1, never);
        for (std::size_t i = acknowledged_.size(); i-- > 0;)
            earliest_begin_[i] = std::min(earliest_begin_[i + 1], acknowledged_[i].call.begin);
        start_ = amounts_of(first_);
        if (options_.initial) std::ranges::fill(start_, *options_.initial);
        now_ = start_;
        taken_.resize(unknown_.size());
        settled_sum_.resize(start_.size());
    }

    /// Makes now_ the balances after the transfers that were acknowledged before `time`.
    void move_to(std::uint64_t time) {
        for (; done_ < acknowledged_.size() && acknowledged_[done_].call.end < time; ++done_)
            apply(acknowledged_[done_], 1, now_);
        for (; done_ > 0 && acknowledged_[done_ - 1].call.end >= time; --done_)
            apply(acknowledged_[done_ - 1], -1, now_);
    }

    /// Makes settled_sum_ the effect of the first `count` unknown transfers.
    void settle(std::size_t count) {
        for (; settled_ < count; ++settled_)
            apply(unknown_[settled_], taken_[settled_] ? 1 : 0, settled_sum_);
        for (; settled_ > count; --settled_)
            apply(unknown_[settled_ - 1], taken_[settled_ - 1] ? -1 : 0, settled_sum_);
    }

    [[nodiscard]] std::size_t unknown_by(std::uint64_t time) const {
        const auto end = std::ranges::partition_point(
            unknown_, [time](const Move& one) { return one.call.begin <= time; });
        return static_cast<std::size_t>(end - unknown_.begin());
    }

    /// Makes open_ the transfers that began by `time`, without the first `certain` acknowledged.
    /// Returns whether all of them are within reach.
    bool open_at(const Read& read, std::size_t certain, std::uint64_t time, const Reach& reach) {
        constexpr std::size_t scanned_per_step = 16;
        open_.clear();
        std::size_t next = certain;
        const auto has_more = [&] {
            return next < acknowledged_.size() && earliest_begin_[next] <= time;
        };
        for (; has_more() && open_.size() < reach.acknowledged; ++next)
            if (acknowledged_[next].call.begin <= time) open_.push_back(&acknowledged_[next]);
        steps_ += (next - certain) / scanned_per_step;
        const std::size_t begun = unknown_by(time);
        settle(begun - std::min(begun, reach.unknown));
        for (std::size_t i = settled_; i < begun; ++i)
            open_.push_back(&unknown_[i]);
        // The first read may show the transfers before it, so a later one may lack them. A final
        // read still has them, unless now_ has counted them again.
        for (const Move& one : shown_) {
            const bool recounted =
                one.call.outcome == Outcome::ok && one.call.end < read.call.begin;
            if (!read.is_final || recounted) open_.push_back(&one);
        }
        return !has_more() && settled_ == 0;
    }

    void report(std::size_t index, std::string_view reference, std::string_view ending) {
        Anomaly* const found = findings_.add("wrong-balance");
        if (found == nullptr) return;
        const auto [id, rest] = ledger_.example();
        found->operations = {index};
        for (const Id suspect : ledger_.suspects())
            found->values.push_back(names_[suspect]);
        found->text = concat(
            {findings_.operation(index, all_[index].call, "read"), " has ",
             decimal(rest < 0 ? -rest : rest), rest < 0 ? " less" : " more", " in account ",
             findings_.value(names_[id]), " than ", reference, ending});
    }

    /// Keeps the first read that is neither explained nor refuted.
    void leave_undecided(std::size_t index, std::string_view why) {
        ++undecided_;
        if (!gaps_.undecided.empty()) return;
        gaps_.undecided = concat({findings_.operation(index, all_[index].call, "read"), why});
    }

    void give_up(std::size_t index) {
        leave_undecided(
            index, " is undecided: the search for the transfers that give its balances gave up, "
                   "because too many may or may not be among them; --max-states raises its budget");
    }

    [[nodiscard]] bool exhausted() const { return steps_ + ledger_.steps() > steps_max_; }
    /// A number of steps for the default budget, in proportion to the one that was given.
    [[nodiscard]] std::uint64_t scaled(std::uint64_t steps) const {
        const Sum given = Sum{steps} * options_.steps_max / BankOptions{}.steps_max;
        return static_cast<std::uint64_t>(std::min(given, Sum{never / 2}));
    }
    [[nodiscard]] std::uint64_t affordable(std::uint64_t steps) const {
        if (exhausted()) return std::min(steps / 20, quick_steps);
        return steps > quick_steps ? scaled(steps) : steps;
    }

    /// Whether the read shows the first `certain` acknowledged transfers, which leave `amounts`,
    /// and otherwise only some that began by `time`.
    Answer matches(
        const Read& read, Amounts amounts, std::size_t certain, std::uint64_t time,
        const Reach& reach) {
        const bool complete = open_at(read, certain, time, reach);
        for (std::size_t i = 0; i < amounts.size(); ++i)
            amounts[i] += settled_sum_[i];
        const Answer answer =
            ledger_.explains(read.amounts, amounts, open_, affordable(reach.steps));
        if (answer != Answer::yes) return complete ? answer : Answer::unknown;
        keep_outcomes(time);
        return Answer::yes;
    }

    /// Notes which of the open unknown transfers the last search chose.
    void keep_outcomes(std::uint64_t time) {
        const std::size_t begun = unknown_by(time);
        if (begun < explained_) return; // a later moment has the better explanation
        explained_ = begun;
        for (std::size_t i = settled_; i < begun; ++i)
            taken_[i] = std::ranges::count(ledger_.chosen(), &unknown_[i]) > 0;
    }

    /// Tries each moment of the read in turn, at which only the transfers in flight are open.
    bool matches_a_moment(const Read& read, const Reach& reach) {
        Amounts then = now_;
        for (std::size_t certain = done_;; ++certain) {
            const bool last =
                certain == acknowledged_.size() || acknowledged_[certain].call.end >= read.call.end;
            const std::uint64_t time = last ? read.call.end : acknowledged_[certain].call.end;
            if (matches(read, then, certain, time, reach) == Answer::yes) return true;
            if (last || exhausted()) return false;
            apply(acknowledged_[certain], 1, then);
        }
    }

    /// A local search over the open transfers, from the middle of the read.
    bool matches_nearby(const Read& read, std::size_t unknown_max, std::uint64_t steps) {
        open_at(read, done_, read.call.end, {no_operation, unknown_max});
        if (open_.size() <= open_telling_max) return false;
        const auto middle = [](const Call& call) { return call.begin / 2 + call.end / 2; };
        const std::size_t unknown = unknown_by(read.call.end) - settled_;
        std::vector<bool> taken;
        for (std::size_t next = 0; const Move* const move : open_) {
            const bool is_unknown = next < unknown && move == &unknown_[settled_ + next];
            taken.push_back(
                is_unknown ? taken_[settled_ + next++] : middle(move->call) < middle(read.call));
        }
        Amounts certain = now_;
        for (std::size_t i = 0; i < certain.size(); ++i)
            certain[i] += settled_sum_[i];
        if (!ledger_.finds_nearby(read.amounts, certain, open_, taken, affordable(steps)))
            return false;
        keep_outcomes(read.call.end);
        return true;
    }

    /// The quick searches for a read that is up to date. The outcomes of unknown transfers change
    /// only if they must, so that right guesses last.
    bool matches_the_present(const Read& read) {
        const std::size_t begun = unknown_by(read.call.end);
        for (const std::size_t unknown : {0U, 4U, 16U}) {
            if (matches_nearby(read, unknown, quick_steps / 4)) return true;
            const std::uint64_t steps =
                unknown <= narrow_reach.unknown ? quick_steps : quick_steps / 10;
            if (matches_a_moment(read, {in_flight_max, unknown, steps})) return true;
            if (begun <= unknown) break;
        }
        return matches_nearby(read, 64, quick_steps) || matches_nearby(read, 1000, 5 * quick_steps);
    }

    /// For a read that quicker searches left undecided. The answer is `no` only from the last one.
    Answer matches_at_length(const Read& read) {
        for (const Reach& reach : {Reach{10, 16, quick_steps}, Reach{24, 8, 10 * quick_steps}})
            if (matches_a_moment(read, reach)) return Answer::yes;
        if (unknown_by(read.call.end) > quick_reach.unknown &&
            matches(read, now_, done_, read.call.end, {24, 48}) == Answer::yes)
            return Answer::yes;
        return matches(read, now_, done_, read.call.end, full_reach);
    }

    /// A stale snapshot has the balances of an earlier moment. With skewed clocks, it may also have
    /// a few of the latest transfers without those before them.
    Answer matches_the_past(const Read& read, const Reach& reach) {
        if (stale_.contains(read.amounts)) return Answer::yes;
        Answer overall = Answer::no;
        Amounts then = now_;
        for (std::size_t certain = done_; certain-- > 0;) {
            if (exhausted()) return Answer::unknown;
            apply(acknowledged_[certain], -1, then);
            Answer answer = matches(read, then, certain, acknowledged_[certain].call.end, reach);
            if (answer != Answer::yes && done_ - certain == std::min(done_, reordered_max)) {
                const Reach skewed{quick_reach.acknowledged, reach.unknown, reach.steps};
                answer = matches(read, then, certain, read.call.end, skewed);
            }
            if (answer == Answer::yes) {
                stale_.insert(read.amounts);
                return answer;
            }
            if (answer == Answer::unknown) overall = answer;
        }
        return overall;
    }

    void check_final(std::size_t index) {
        const Read read{amounts_of(all_[index]), all_[index].call, true};
        move_to(read.call.begin);
        open_at(read, done_, read.call.end, full_reach);
        const std::size_t open_count = open_.size();
        const std::string open = counted(open_count, "unknown or concurrent transfer");
        const Answer answer = matches_the_present(read) ? Answer::yes : matches_at_length(read);
        if (answer == Answer::unknown) return give_up(index);
        if (answer == Answer::no) {
            return report(
                index, "the acknowledged transfers leave there",
                open_count == 0 ? "" : ", and " + open + " cannot explain the balances");
        }
        if (open_count > open_telling_max) gaps_.warnings = {open + " could hide a lost one"};
    }

    /// Whether the read is up to date, or stale in a way that is always allowed.
    Answer matches_any_time(const Read& read) {
        if (matches_the_present(read)) return Answer::yes;
        Answer present = matches(read, now_, done_, read.call.end, quick_reach);
        if (present == Answer::yes) return present;
        const Answer past =
            matches_the_past(read, present == Answer::no ? quick_reach : narrow_reach);
        if (past == Answer::yes) return past;
        if (present == Answer::unknown) present = matches_at_length(read);
        return present == Answer::no ? past : present;
    }

    void check_earlier(std::size_t index) {
        const Read read{amounts_of(all_[index]), all_[index].call};
        move_to(read.call.begin);
        const Answer timely = matches_any_time(read);
        if (timely == Answer::yes) {
            if (open_.size() > open_telling_max) ++crowded_;
            return;
        }
        open_at(read, 0, read.call.end, full_reach);
        const Answer subset =
            ledger_.explains(read.amounts, start_, open_, affordable(thorough_steps));
        if (subset == Answer::no) {
            return report(
                index, "at the start",
                ", and no subset of the transfers that did not fail gives its balances");
        }
        if (options_.allow_stale && subset == Answer::yes) return;
        if (options_.allow_stale || timely == Answer::unknown) return give_up(index);
        leave_undecided(
            index, " has balances that the accounts had at no moment: it shows a failed or doubled "
                   "transfer, or lacks old ones while it has later ones; --allow stale accepts the "
                   "latter");
    }

    std::span<const BankOperation> all_;
    const std::vector<std::size_t>& reads_;
    const BankOptions& options_;
    Findings& findings_;
    const BankOperation& first_;
    std::uint64_t steps_max_;
    std::uint64_t steps_ = 0;
    Numbering numbers_{};
    std::vector<Value> names_{};                  // by account
    std::vector<Move> acknowledged_{};            // by ascending end
    std::vector<std::uint64_t> earliest_begin_{}; // of acknowledged_ from an index on
    std::vector<Move> unknown_{};                 // by ascending begin
    std::vector<Move> shown_{}; // the reverse of each transfer that start_ may include
    std::vector<bool> taken_{}; // of unknown_: it took effect in the last explanation
    std::size_t settled_ = 0;   // how many of unknown_ settled_sum_ includes
    std::size_t explained_ = 0; // how many of unknown_ that explanation covers
    Amounts settled_sum_{};
    Amounts start_{};
    Amounts now_{};
    std::size_t done_ = 0; // how many of acknowledged_ now_ includes
    std::vector<const Move*> open_{};
    std::set<Amounts> stale_{}; // that matched an earlier moment
    Ledger ledger_{};
    std::uint64_t early_ = 0;     // transfers that began before the first read completed
    std::uint64_t crowded_ = 0;   // reads that were explained with many open transfers
    std::uint64_t undecided_ = 0; // reads
    LedgerGaps gaps_{};
};

} // namespace

LedgerGaps check_ledger(
    std::span<const BankOperation> all, const std::vector<std::size_t>& reads,
    const BankOptions& options, Findings& findings) {
    return BankReads(all, reads, options, findings).run();
}

} // namespace promtact::consistency::detail
