// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the checkers of transactions share: the arcs of a level's ordering, and cycles in words.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "findings_internal.hpp"
#include "levels_internal.hpp"

namespace promtact::consistency::detail {

/// A step of a transaction.
struct StepPlace {
    Id transaction = no_id;
    Id step = 0;
};

/// The input of a class that infers dependencies. Lifetime: `transactions` outlives the object.
class TransactionSteps {
  public:
    /// By transaction: whether it is `ok`, or a read shows one of its writes.
    [[nodiscard]] const std::vector<bool>& committed() const { return committed_; }

  protected:
    explicit TransactionSteps(std::span<const Transaction> transactions)
        : transactions_(transactions), committed_(transactions.size()) {}
    [[nodiscard]] const Step& step_at(StepPlace place) const {
        return transactions_[place.transaction].steps[place.step];
    }
    [[nodiscard]] Outcome outcome_of(Id id) const { return transactions_[id].call.outcome; }

    std::span<const Transaction> transactions_;
    std::vector<bool> committed_;
};

/// "T12"
std::string transaction_name(std::size_t index);

/// The error for two transactions that write one value. `what` is "append" or "write".
Error repeated_value(
    std::span<const Transaction> transactions, Id first, Id second, const Step& step,
    std::string_view what, const Findings& findings);

/// Lifetime: `transactions` outlives the object.
class Precedence {
  public:
    /// The key and the reason of a ww, wr or rw edge.
    using Evidence = std::function<Dependency(const Edge&)>;

    Precedence(std::span<const Transaction> transactions, Rules rules, Evidence evidence);

    /// Adds the `order` arcs between the transactions that `committed` marks.
    void add_order(const std::vector<bool>& committed, EdgeList& edges) const;
    /// Reports the shortest cycle of each forbidden type. Requires: graph.keep_cycles() was called
    void add_cycles(const Graph& graph, Findings& findings, Report& report) const;
    /// Makes `cycle` the example of `anomaly`.
    void describe(std::span<const Edge> cycle, Anomaly& anomaly) const;
    /// "T1 -wr-> T2 -rw-> T1"
    [[nodiscard]] std::string arrows(std::span<const Edge> cycle) const;

  private:
    [[nodiscard]] const Call& call(Id transaction) const { return transactions_[transaction].call; }
    [[nodiscard]] std::string_view name_of(Kinds kind) const;
    void add_process_order(const std::vector<Id>& committed, EdgeList& edges) const;
    void add_realtime_order(const std::vector<Id>& committed, EdgeList& edges) const;

    std::span<const Transaction> transactions_;
    Rules rules_;
    Evidence evidence_;
};

} // namespace promtact::consistency::detail
