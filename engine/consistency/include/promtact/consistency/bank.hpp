// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Checks that transfers between accounts neither create nor destroy money.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include <promtact/consistency/report.hpp>

namespace promtact::consistency {

/// One account in the result of a read.
struct Balance {
    Value account = 0;
    std::optional<std::int64_t> amount{}; // nullopt if the read returned nil for it

    friend bool operator==(const Balance&, const Balance&) = default;
};

/// A transfer, or a read of all accounts.
struct BankOperation {
    Call call{};
    bool is_read = false;
    std::vector<Balance> balances{}; // the result of an `ok` read
};

/// What check_bank() assumes and tolerates.
struct BankOptions {
    std::optional<std::int64_t> total{}; // unset: that of the first read, with a warning
    bool allow_negative = false;
};

/// Takes operations in any order. Anomalies: wrong-total, wrong-accounts, nil-balance, negative.
/// Counts: those, and attempted and acknowledged.
Report check_bank(
    std::span<const BankOperation> operations, const BankOptions& options = {},
    const Names& names = {});

} // namespace promtact::consistency
