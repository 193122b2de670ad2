// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <promtact/consistency/bank.hpp>

#include "findings_internal.hpp"
#include "ledger_internal.hpp"

namespace promtact::consistency {
namespace detail {
namespace {

std::vector<Value> accounts_of(const BankOperation& read) {
    std::vector<Value> accounts;
    accounts.reserve(read.balances.size());
    for (const Balance& balance : read.balances)
        accounts.push_back(balance.account);
    std::sort(accounts.begin(), accounts.end());
    return accounts;
}

Sum total_of(const BankOperation& read) {
    Sum total = 0;
    for (const Balance& balance : read.balances)
        total += balance.amount.value_or(0);
    return total;
}

/// Requires: `reads` is not empty
void check_balances(
    std::span<const BankOperation> all, const std::vector<std::size_t>& reads, Sum total,
    Findings& findings) {
    std::vector<Value> expected = accounts_of(all[reads.front()]);
    expected.erase(std::unique(expected.begin(), expected.end()), expected.end());
    for (const std::size_t index : reads) {
        const BankOperation& read = all[index];
        const auto found = [&](std::string_view type, const auto& describe) {
            Anomaly* const first = findings.add(type);
            if (first == nullptr) return;
            first->operations = {index};
            first->text = findings.operation(index, read.call, "read") + " has " + describe();
        };
        const auto& balances = read.balances;
        const auto nil = std::ranges::find_if(balances, [](auto& one) { return !one.amount; });
        const auto negative =
            std::ranges::find_if(balances, [](auto& one) { return one.amount.value_or(0) < 0; });
        const std::vector<Value> accounts = accounts_of(read);
        if (accounts.empty()) {
            found("wrong-accounts", [] { return "no account"; });
        } else if (accounts != expected) {
            found("wrong-accounts", [&] {
                return "the accounts " + findings.list(accounts) + ", not " +
                       findings.list(expected);
            });
        } else if (nil != balances.end()) {
            found("nil-balance", [&] { return "nil in account " + findings.value(nil->account); });
        } else if (total_of(read) != total) {
            found("wrong-total", [&] {
                return "a total of " + decimal(total_of(read)) + ", not " + decimal(total);
            });
        }
        if (negative == balances.end()) continue;
        found("negative", [&] {
            return decimal(*negative->amount) + " in account " + findings.value(negative->account);
        });
    }
}

/// Whether every transfer says what it moves, and the reads are fit to be compared with that.
bool has_ledger(std::span<const BankOperation> all, Findings& findings) {
    const auto damaged = [&](std::string_view type) { return findings.at(type).count > 0; };
    return !damaged("wrong-total") && !damaged("wrong-accounts") && !damaged("nil-balance") &&
           std::ranges::all_of(all, [](const auto& one) { return one.is_read || one.transfer; });
}

} // namespace
} // namespace detail

Report check_bank(
    std::span<const BankOperation> operations, const BankOptions& options, const Names& names) {
    const std::vector<std::size_t> reads = detail::completed_reads(operations);
    std::uint64_t attempted = 0;
    std::uint64_t acknowledged = 0;
    std::uint64_t first_transfer = detail::never;
    for (const BankOperation& one : operations) {
        if (one.is_read) continue;
        ++attempted;
        if (one.call.outcome != Outcome::ok) continue;
        ++acknowledged;
        first_transfer = std::min(first_transfer, one.call.begin);
    }
    Report report{
        .results = reads.size(),
        .counts = {{"attempted", attempted}, {"acknowledged", acknowledged}}};
    detail::Findings findings({"wrong-total", "wrong-accounts", "nil-balance", "negative"}, names);
    if (options.allow_wrong_balance) findings.allow("wrong-balance");
    if (options.allow_negative) findings.allow("negative");
    detail::Sum total = options.total.value_or(0);
    if (!reads.empty() && !options.total) {
        total = detail::total_of(operations[reads.front()]);
        report.warnings.push_back(
            "no total was given, so that of the first read is assumed: " + detail::decimal(total));
    }
    if (!reads.empty()) detail::check_balances(operations, reads, total, findings);
    if (!reads.empty() && detail::has_ledger(operations, findings)) {
        findings.at("wrong-balance"); // has a count only if it is checked
        std::string warning = detail::check_ledger(operations, reads, options, findings);
        if (!warning.empty()) report.warnings.push_back(std::move(warning));
    }
    findings.count_types(report);

    const auto too_early = [&](std::size_t i) { return operations[i].call.end < first_transfer; };
    std::string_view gap;
    if (reads.size() == 1 && !options.total) gap = "only 1 read completed, and no total was given";
    const auto unchanged = [&](std::size_t i) {
        return operations[i].balances == operations[reads.front()].balances;
    };
    if (std::ranges::any_of(reads, too_early) && std::ranges::all_of(reads, unchanged))
        gap = "no read shows the effect of a transfer";
    if (std::ranges::all_of(reads, too_early)) gap = "no read follows an acknowledged transfer";
    if (reads.empty()) gap = "no read completed";
    findings.conclude(report, gap, "every read has a total of " + detail::decimal(total));
    return report;
}

} // namespace promtact::consistency
