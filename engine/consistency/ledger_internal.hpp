// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Compares the final balances of a bank with its transfers.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include <promtact/consistency/bank.hpp>

#include "findings_internal.hpp"

namespace promtact::consistency::detail {

/// Finds wrong-balance. Returns a warning if a lost transfer could have gone unnoticed.
/// Requires: `reads` are ordered by `begin`, and each has a balance for the same accounts
std::string check_ledger(
    std::span<const BankOperation> all, const std::vector<std::size_t>& reads,
    const BankOptions& options, Findings& findings);

} // namespace promtact::consistency::detail
