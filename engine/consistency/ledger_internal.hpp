// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Compares the balances that a bank's reads return with its transfers.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <promtact/consistency/bank.hpp>

#include "findings_internal.hpp"
#include "numbering_internal.hpp"

namespace promtact::consistency::detail {

/// A transfer of a positive amount between two accounts, which are numbered from 0.
struct Move {
    Id from = 0;
    Id to = 0;
    Sum amount = 0;
    Call call{};
};

/// An amount for each account.
using Amounts = std::vector<Sum>;

inline void apply(const Move& move, int times, Amounts& amounts) {
    amounts[move.from] -= times * move.amount;
    amounts[move.to] += times * move.amount;
}

/// Decides whether a subset of the open transfers, which a read may or may not show, accounts for
/// the difference between the read and the certain ones.
class Ledger {
  public:
    enum class Answer : std::uint8_t { yes, no, unknown };

    /// Takes at most `steps_max` steps, and adds them to steps().
    Answer explains(
        const Amounts& read, const Amounts& certain, std::vector<const Move*>& open,
        std::uint64_t steps_max);
    /// A local search from the subset `taken`. It is quick where many subsets fit, and its failure
    /// proves nothing.
    bool finds_nearby(
        const Amounts& read, const Amounts& certain, std::span<const Move* const> open,
        const std::vector<bool>& taken, std::uint64_t steps_max);
    /// After `no`: an account that differs, preferably beyond the open transfers, and by how much.
    [[nodiscard]] std::pair<Id, Sum> example() const;
    /// After `no`: the accounts that differ beyond the open transfers, or else all that differ.
    [[nodiscard]] std::vector<Id> suspects() const;
    /// After `yes`: the open transfers that the read shows.
    [[nodiscard]] std::span<const Move* const> chosen() const { return chosen_; }
    [[nodiscard]] std::uint64_t steps() const { return steps_; }

  private:
    struct Account {
        Sum rest = 0; // unexplained
        Sum low = 0;  // what the undecided transfers can explain
        Sum high = 0;

        [[nodiscard]] bool fits() const { return low <= rest && rest <= high; }
    };

    void widen(const Move& move, int times);
    void take(const Move& move, int times);
    bool search(std::span<const Move* const> open);

    std::vector<Account> accounts_{};
    std::vector<const Move*> chosen_{};
    std::uint64_t steps_ = 0;
    std::uint64_t limit_ = 0;
};

/// What comparing the reads with the transfers could not settle.
struct LedgerGaps {
    std::vector<std::string> warnings{};
    std::string undecided{};       // a read that may be wrong
    bool lacks_final_read = false; // none of the marked ones completed
};

/// Finds wrong-balance. Requires: `reads` are ordered by `begin` and not empty, none has an account
/// twice, and every transfer that did not fail says what it moves
LedgerGaps check_ledger(
    std::span<const BankOperation> all, const std::vector<std::size_t>& reads,
    const BankOptions& options, Findings& findings);

/// The read that completed first.
inline std::size_t
earliest_read(std::span<const BankOperation> all, const std::vector<std::size_t>& reads) {
    return *std::ranges::min_element(reads, {}, [all](std::size_t i) { return all[i].call.end; });
}

} // namespace promtact::consistency::detail
