// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Infers the order of each key's appends from its longest read, and from that the dependencies
// between transactions. Reports the anomalies that need no cycle.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/consistency/list_append.hpp>

#include "findings_internal.hpp"
#include "graph_internal.hpp"
#include "precedence_internal.hpp"
#include "write_order_internal.hpp"

namespace promtact::consistency::detail {

class Versions : public TransactionSteps {
  public:
    /// With `snapshots`, all reads of a transaction must see the same state.
    Versions(std::span<const Transaction> transactions, bool snapshots, Findings& findings);

    /// Adds the ww, wr and rw arcs. Errors: as for check_list_append().
    Result<void> infer(EdgeList& graph);

    [[nodiscard]] const std::vector<UnreadAppend>& unread() const { return unread_; }
    [[nodiscard]] std::uint64_t reads() const { return reads_; }
    [[nodiscard]] std::uint64_t observed() const { return observed_; }

    /// The evidence for a ww, wr or rw edge of a cycle.
    [[nodiscard]] Dependency describe(const Edge& edge) const;

  private:
    struct Append {
        StepPlace place{};
        Id key = 0;
        Id previous = no_id;  // by the same transaction to the same key
        Id position = no_id;  // in the longest read
        Id inspected = no_id; // the last read in which inspect() met it
        bool last = true;     // of its transaction to this key
    };
    /// What the current transaction has done to a key.
    struct Progress {
        Id transaction = no_id;
        Id first_append = no_id; // of the whole transaction
        Id latest_append = no_id;
        Id first_read = no_id; // a step
        std::span<const Value> snapshot{};
    };
    struct Key {
        StepPlace longest{};
        std::span<const Value> list{}; // that the longest read returned
        Id legal = 0;                  // how many elements precede the first anomaly in it
        Id first_version = 0;          // an index into versions_
        Id hub = no_id;                // the node that precedes the unread appends
        Progress progress{};
    };
    /// A state of a key, from the empty list to the legal part of the longest read.
    struct Version {
        Id append = no_id;   // that made it
        StepPlace updater{}; // the first read of it whose transaction also appends to the key
    };
    struct StepIds {
        Id key = 0;
        Id append = no_id;
    };

    [[nodiscard]] std::string show_read(StepPlace read, Id focus = no_id) const;
    [[nodiscard]] std::string show_append(StepPlace append) const;
    static Progress& progress_of(Key& key, Id transaction);

    Result<void> index_step(StepPlace place);
    void order_key(Id id, EdgeList& graph);
    void add_unread_appends(EdgeList& graph);
    void inspect(StepPlace read, Id key);
    bool check_own_appends(StepPlace read, Key& key, std::span<const Value>& snapshot);
    void add_read(StepPlace read, Id id, EdgeList& graph);
    void add_update(StepPlace read, const Key& key, Id length, EdgeList& graph);

    bool snapshots_;
    Findings& findings_;
    Numbering key_ids_{};
    Numbering append_ids_{}; // by element, in the scope of its key
    std::vector<Key> keys_{};
    std::vector<Append> appends_{};
    std::vector<Version> versions_{};
    std::vector<StepIds> steps_{}; // of all transactions in turn
    std::vector<UnreadAppend> unread_{};
    Id reads_ = 0;
    std::uint64_t observed_ = 0;
};

} // namespace promtact::consistency::detail
