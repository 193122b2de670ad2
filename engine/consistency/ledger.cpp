// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "ledger_internal.hpp"

namespace promtact::consistency::detail {
namespace {

// Beyond this many open transfers, some subset of them explains almost any balances.
constexpr std::size_t open_telling_max = 20;
constexpr std::size_t open_searched_max = 200;
constexpr std::uint64_t ledger_steps_max = 4'000'000;

/// Decides whether a subset of the open transfers, which a read may or may not show, accounts for
/// what the certain ones leave unexplained.
class Ledger {
  public:
    explicit Ledger(const BankOperation& read) {
        for (const Balance& one : read.balances)
            accounts_[one.account].rest = one.amount.value_or(0);
    }
    void open_with(Value account, std::int64_t amount) { accounts_[account].rest -= amount; }

    void add(const Transfer& transfer, bool certain) {
        Move move{&accounts_[transfer.from], &accounts_[transfer.to], transfer.amount};
        if (transfer.from == transfer.to) return;
        if (move.amount < 0) move = {move.to, move.from, -move.amount};
        if (certain) return apply(move, 1);
        move.order = std::minmax(transfer.from, transfer.to);
        widen(open_.emplace_back(move), 1);
    }

    [[nodiscard]] std::size_t open() const { return open_.size(); }
    [[nodiscard]] bool gave_up() const { return steps_ > ledger_steps_max; }

    /// False only if there is certainly no such subset.
    bool may_balance() {
        if (!std::ranges::all_of(accounts_, [](const auto& one) { return one.second.fits(); }))
            return false;
        // The transfers of one account are decided together, which prunes early.
        std::ranges::stable_sort(open_, {}, &Move::order);
        return open_.size() > open_searched_max || search(0);
    }

    /// Of an account that differs from the certain transfers, preferably beyond the open ones: its
    /// name and the difference. Requires: may_balance() is false
    [[nodiscard]] std::pair<Value, Sum> example() const {
        const auto worst = std::ranges::max_element(accounts_, {}, [](const auto& one) {
            return std::pair(!one.second.fits(), one.second.rest != 0);
        });
        return {worst->first, worst->second.rest};
    }

  private:
    struct Account {
        Sum rest = 0; // unexplained
        Sum low = 0;  // what the undecided transfers can explain
        Sum high = 0;

        [[nodiscard]] bool fits() const { return low <= rest && rest <= high; }
    };
    struct Move {
        Account* from = nullptr;
        Account* to = nullptr;
        Sum amount = 0;
        std::pair<Value, Value> order{};
    };

    static void apply(const Move& move, int times) {
        move.from->rest += times * move.amount;
        move.to->rest -= times * move.amount;
    }
    static void widen(const Move& move, int times) {
        move.from->low -= times * move.amount;
        move.to->high += times * move.amount;
    }

    bool search(std::size_t next) {
        if (next == open_.size() || ++steps_ > ledger_steps_max) return true;
        const Move& move = open_[next];
        const auto descend = [&] {
            return move.from->fits() && move.to->fits() && search(next + 1);
        };
        widen(move, -1);
        bool found = descend();
        apply(move, 1);
        found = found || descend();
        apply(move, -1);
        widen(move, 1);
        return found;
    }

    std::map<Value, Account> accounts_{};
    std::vector<Move> open_{};
    std::uint64_t steps_ = 0;
};

/// The transfers between the start, which is `first` unless the options give it, and `read`.
void fill_ledger(
    Ledger& ledger, std::span<const BankOperation> all, const BankOperation& first,
    const BankOperation& read, const BankOptions& options) {
    for (const Balance& one : first.balances)
        ledger.open_with(one.account, options.initial.value_or(one.amount.value_or(0)));
    // The first read may be stale, so it need not show any transfer that began before it ended.
    for (const BankOperation& one : all) {
        const Call& call = one.call;
        if (one.is_read || !one.transfer || call.outcome == Outcome::fail) continue;
        const bool after_start = options.initial || call.begin > first.call.end;
        if (after_start && call.begin > read.call.end) continue;
        ledger.add(
            *one.transfer,
            after_start && call.outcome == Outcome::ok && call.end < read.call.begin);
    }
}

} // namespace

std::string check_ledger(
    std::span<const BankOperation> all, const std::vector<std::size_t>& reads,
    const BankOptions& options, Findings& findings) {
    std::vector<std::size_t> finals = reads;
    std::erase_if(finals, [&](std::size_t i) { return !all[i].is_final; });
    if (finals.empty()) finals = {reads.back()};
    const BankOperation& first = all[reads.front()];
    std::string warning;
    for (const std::size_t index : finals) {
        const BankOperation& read = all[index];
        if (!options.initial && read.call.begin <= first.call.end) continue;
        Ledger ledger(read);
        fill_ledger(ledger, all, first, read, options);
        const std::string open = counted(ledger.open(), "unknown or concurrent transfer");
        if (ledger.may_balance()) {
            if (ledger.open() > open_telling_max || ledger.gave_up())
                warning = open + " could hide a lost one";
            continue;
        }
        Anomaly* const found = findings.add("wrong-balance");
        if (found == nullptr) continue;
        const auto [account, rest] = ledger.example();
        found->operations = {index};
        found->text = concat(
            {findings.operation(index, read.call, "read"), " has ",
             decimal(rest < 0 ? -rest : rest), rest < 0 ? " less" : " more", " in account ",
             findings.value(account), " than the acknowledged transfers leave there"});
        if (ledger.open() > 0) found->text += ", and " + open + " cannot explain the balances";
    }
    return warning;
}

} // namespace promtact::consistency::detail
