// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <promtact/consistency/counter.hpp>

#include "findings_internal.hpp"

namespace promtact::consistency {
namespace detail {
namespace {

/// The sums of the positive and of the negative adds up to an instant.
struct Totals {
    std::uint64_t time = 0;
    Sum up = 0;
    Sum down = 0;
};

class RunningTotals {
  public:
    void add(std::uint64_t time, std::int64_t amount) {
        totals_.push_back({time, amount > 0 ? amount : 0, amount < 0 ? amount : 0});
    }
    void accumulate() {
        std::ranges::stable_sort(totals_, {}, &Totals::time);
        for (std::size_t i = 1; i < totals_.size(); ++i) {
            totals_[i].up += totals_[i - 1].up;
            totals_[i].down += totals_[i - 1].down;
        }
    }
    [[nodiscard]] Totals before(std::uint64_t time) const {
        return *(
            std::ranges::lower_bound(totals_.begin() + 1, totals_.end(), time, {}, &Totals::time) -
            1);
    }
    [[nodiscard]] Totals through(std::uint64_t time) const {
        return *(std::ranges::upper_bound(totals_, time, {}, &Totals::time) - 1);
    }

  private:
    std::vector<Totals> totals_{Totals{}};
};

std::string
counter_result(std::span<const CounterOperation> all, std::size_t read, const Findings& findings) {
    return findings.operation(read, all[read].call, "read") + " returned " +
           std::to_string(all[read].value);
}

/// Requires: no add is negative, and `reads` are ordered by `begin`
void check_monotonic(
    std::span<const CounterOperation> all, const std::vector<std::size_t>& reads,
    Findings& findings) {
    std::vector<std::size_t> by_end = reads;
    std::ranges::stable_sort(by_end, {}, [&](std::size_t i) { return all[i].call.end; });
    std::size_t highest = no_operation;
    auto earlier = by_end.begin();
    for (const std::size_t read : reads) {
        for (; earlier != by_end.end() && all[*earlier].call.end < all[read].call.begin;
             ++earlier) {
            if (highest == no_operation || all[*earlier].value > all[highest].value)
                highest = *earlier;
        }
        if (highest == no_operation || all[highest].value <= all[read].value) continue;
        if (Anomaly* const first = findings.add("non-monotonic")) {
            first->operations = {highest, read};
            first->text = concat(
                {counter_result(all, highest, findings), ", then ",
                 counter_result(all, read, findings), ", although no add is negative"});
        }
    }
}

/// What a read has beyond all acknowledged adds that it can have seen comes from adds with an
/// unknown outcome. They have taken effect, so they must not hide a later loss.
class Surplus {
  public:
    struct Witness {
        std::uint64_t time = 0;
        Sum amount = 0;
        std::size_t read = no_operation;
    };

    /// Requires: no add is negative
    void measure(
        std::span<const CounterOperation> all, const std::vector<std::size_t>& reads,
        std::int64_t initial) {
        RunningTotals begun;
        for (const CounterOperation& one : all) {
            if (!one.is_read && one.call.outcome == Outcome::ok)
                begun.add(one.call.begin, one.value);
        }
        begun.accumulate();
        std::vector<std::size_t> by_end = reads;
        std::ranges::stable_sort(by_end, {}, [&](std::size_t i) { return all[i].call.end; });
        for (const std::size_t read : by_end) {
            const std::uint64_t end = all[read].call.end;
            const Sum amount = Sum{all[read].value} - initial - begun.through(end).up;
            if (amount > records_.back().amount) records_.push_back({end, amount, read});
        }
    }
    [[nodiscard]] Witness before(std::uint64_t time) const {
        return *(
            std::ranges::lower_bound(
                records_.begin() + 1, records_.end(), time, {}, &Witness::time) -
            1);
    }

  private:
    std::vector<Witness> records_{Witness{}}; // ascending in time and amount
};

/// Requires: `read` is at least `low`, the sum of the acknowledged adds before it
void check_surplus(
    std::span<const CounterOperation> all, std::size_t read, Sum low, const Surplus& surplus,
    Findings& findings) {
    const Surplus::Witness seen = surplus.before(all[read].call.begin);
    // A read that is lower than its witness is non-monotonic.
    if (all[read].value >= low + seen.amount || all[read].value < all[seen.read].value) return;
    Anomaly* const first = findings.add("too-low");
    if (first == nullptr) return;
    first->operations = {seen.read, read};
    first->text = concat(
        {counter_result(all, seen.read, findings), ", then ", counter_result(all, read, findings),
         ", but the adds in between require at least ", decimal(low + seen.amount)});
}

} // namespace
} // namespace detail

Report check_counter(
    std::span<const CounterOperation> operations, const CounterOptions& options,
    const Names& names) {
    const std::vector<std::size_t> reads = detail::completed_reads(operations);
    detail::RunningTotals possible; // by invocation
    detail::RunningTotals certain;  // by acknowledgement
    std::uint64_t attempted = 0;
    std::uint64_t acknowledged = 0;
    std::uint64_t unread = 0;
    for (const CounterOperation& one : operations) {
        if (one.is_read) continue;
        ++attempted;
        if (one.call.outcome != Outcome::fail) possible.add(one.call.begin, one.value);
        if (one.call.outcome != Outcome::ok) continue;
        certain.add(one.call.end, one.value);
        ++acknowledged;
        if (reads.empty() || operations[reads.back()].call.begin <= one.call.end) ++unread;
    }
    possible.accumulate();
    certain.accumulate();

    detail::Findings findings({"too-low", "too-high", "non-monotonic"}, names);
    const bool grows = possible.through(detail::never).down == 0;
    detail::Surplus surplus;
    if (grows) surplus.measure(operations, reads, options.initial);
    for (const std::size_t read : reads) {
        const CounterOperation& one = operations[read];
        const detail::Totals must = certain.before(one.call.begin);
        const detail::Totals may = possible.through(one.call.end);
        const detail::Sum low = options.initial + must.up + may.down;
        const detail::Sum high = options.initial + may.up + must.down;
        if (low <= one.value) detail::check_surplus(operations, read, low, surplus, findings);
        if (low <= one.value && one.value <= high) continue;
        if (Anomaly* const first = findings.add(one.value < low ? "too-low" : "too-high")) {
            first->operations = {read};
            first->text = detail::counter_result(operations, read, findings) +
                          ", but the adds allow only " + detail::decimal(low) +
                          (low == high ? "" : " to " + detail::decimal(high));
        }
    }
    if (grows) detail::check_monotonic(operations, reads, findings);

    Report report{
        .results = reads.size(),
        .counts = {{"attempted", attempted}, {"acknowledged", acknowledged}, {"unread", unread}}};
    findings.count_types(report);
    std::string gap;
    if (unread > 0) gap = "no read follows " + detail::counted(unread, "acknowledged add");
    if (unread > 0 && unread < acknowledged) report.warnings.push_back(std::exchange(gap, ""));
    if (reads.empty()) gap = "no read completed";
    findings.conclude(report, gap, "every read lies within the bounds that the adds give");
    return report;
}

} // namespace promtact::consistency
