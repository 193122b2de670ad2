// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The workloads other than registers, and their operations. docs/chaos/workloads.md describes them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/history/history.hpp>

namespace promtact::workload {

/// The data type that the clients exercise.
enum class Type : std::uint8_t { set, counter, queue, bank, lock, list_append, rw_register, log };
/// The name in a scenario file.
std::string_view to_string(Type type) noexcept;
/// The inverse of to_string().
std::optional<Type> type_named(std::string_view name) noexcept;

/// Whether its calls are `txn`.
constexpr bool has_transactions(Type type) noexcept {
    return type == Type::list_append || type == Type::rw_register;
}

/// A workload and its parameters.
struct Spec {
    Type type = Type::set;
    std::uint32_t keys = 1;             // accounts, locks, or keys in use at one time
    std::int64_t balance = 100;         // bank: of each account at the start
    std::uint64_t hold_ns = 20'000'000; // lock
    std::uint32_t steps_max = 4;        // of a transaction
    std::uint32_t appends_max = 16;     // appends or writes to a key, before a new key replaces it
    std::string consistency{};          // of transactions: the level to check
    std::vector<std::string> allow{};   // anomalies that are counted but tolerated
    std::uint32_t readers = 3;          // log: watches of a client on each of its nodes
    std::uint32_t batch_max = 1;        // log: entries of one append
    std::uint32_t compactions_ppm = 0;  // log: of the updates
    std::uint64_t catch_up_ns = 15'000'000'000; // log: the silence that ends a read-back
};

/// The `f` of a request.
enum class Action : std::uint8_t {
    setup,
    read,
    add,
    enqueue,
    dequeue,
    transfer,
    acquire,
    release,
    txn,
    append,
    end,
    compact,
    watch,
    poll
};
/// The name in requests and histories.
std::string_view to_string(Action action) noexcept;

/// A part of a transaction. A register is read as a list of at most 1 element.
struct ListStep {
    std::uint64_t key = 0;
    std::optional<std::int64_t> append{}; // or the value to write; unset for a read
    std::vector<std::int64_t> list{};     // what a read returned
};

/// Positions in a log are from -1 to this.
inline constexpr std::int64_t log_position_max = std::int64_t{1} << 62;

/// An entry of a log or, without a value, a progress notification.
struct LogEntry {
    std::int64_t position = 0; // unused in an append
    std::optional<std::int64_t> value{};
};

/// One operation and its result.
struct Call {
    Action action = Action::read;
    std::int64_t value = 0; // the element, increment or amount, or the token of a lock's holder
    std::uint64_t key = 0;  // the lock, the account that pays, or the reader of a log
    std::uint64_t to = 0;   // the account that receives
    std::vector<ListStep> steps{};
    /// Of a read or dequeue: the elements, the balances, or the counter. Empty for an empty queue.
    std::vector<std::int64_t> result{};
    /// Client, node, times, outcome and error. `mismatch` means that the lock was taken or the
    /// funds were short.
    history::Operation record{};
    /// The result of `append` and `end`, or the argument of `compact` and `watch`. Of a poll:
    /// where the log now starts, if a compaction has ended the watch.
    std::optional<std::int64_t> position{};
    std::vector<LogEntry> entries{}; // to append, or that a poll returned
    bool is_final = false;           // a poll by which its reader must have caught up
    std::uint64_t pad_bytes = 0;     // the length of the `pad` of an update

    [[nodiscard]] bool ok() const noexcept { return record.outcome == history::Outcome::ok; }
    /// Whether it writes. A dequeue counts as a read.
    [[nodiscard]] bool updates() const noexcept;
};

} // namespace promtact::workload
