// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the reads of registers show for certain: who wrote each value, and which value an update
// replaced. Reports the anomalies that need no cycle.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "precedence_internal.hpp"

namespace promtact::consistency::detail {

/// Versions of a key, each written by a transaction that had read the one before. From snapshot
/// isolation up, no other version can come between them.
struct Chain {
    Id key = 0;
    StepPlace first{};                    // a write
    Id last = 0;                          // the transaction that wrote the last version
    std::span<const StepPlace> readers{}; // of the last version
};

/// Lifetime: `transactions` and `names` outlive the object.
class Registers : public TransactionSteps {
  public:
    Registers(
        std::span<const Transaction> transactions, std::optional<Value> initial,
        const Names& names);

    /// Call it once, first. Errors: as for survey_rw_register().
    Result<void> infer();

    /// The anomalies without a cycle that the level forbids.
    [[nodiscard]] const Findings& findings(Visibility visibility) const;
    /// The wr arcs, and the rw arcs that hold in every order of the chains.
    [[nodiscard]] EdgeList dependencies() const;
    /// Ordered by the transaction of `first`.
    [[nodiscard]] std::span<const Chain> chains() const { return chains_; }
    [[nodiscard]] Id keys() const { return size_of(keys_); }
    /// The results and counts of a report.
    [[nodiscard]] Report counts() const;

    /// The evidence for an edge of dependencies(), or for one between two chains.
    struct Evidence {
        Dependency dependency{};
        Id earlier = no_id; // the chains whose order it assumes, if any
        Id later = no_id;
    };
    [[nodiscard]] Evidence describe(const Edge& edge) const;
    /// "T1's write of 5"
    [[nodiscard]] std::string show_write(StepPlace write) const;

  private:
    struct Version {
        StepPlace write{};
        Id key = 0;
        Id chain = no_id;
        StepPlace updater{};   // the first read of it whose transaction then writes the key
        Id next = no_id;       // the version that the updater wrote
        bool last = true;      // of its transaction to this key
        bool follows = false;  // it is the `next` of another
        bool observed = false; // by another transaction
    };
    /// What the current transaction has done to a key.
    struct Progress {
        Id transaction = no_id;
        Id last_write = no_id; // of the whole transaction
        Id latest_write = no_id;
        Id first_read = no_id; // a step
    };
    struct Key {
        StepPlace updater{}; // of the initial value
        Progress progress{};
    };
    /// A read of another transaction's write, or with no_id of the initial value.
    struct Read {
        StepPlace place{};
        Id key = 0;
        Id version = no_id;
        bool is_snapshot = false; // the first read of the key, by one that does not write it
    };
    struct StepIds {
        Id key = 0;
        Id version = no_id; // of a write
    };

    [[nodiscard]] std::string show_result(StepPlace read) const;
    [[nodiscard]] std::string show_read(StepPlace read) const;
    [[nodiscard]] bool reads_initial(const Step& read) const;
    [[nodiscard]] Id version_read(const Step& read, Id key) const;
    [[nodiscard]] const Version& version_by(Id transaction, Value key) const;
    Progress& progress_of(Id key, Id transaction);
    template <class Text>
    void found(
        Visibility from, std::string_view type, StepPlace read, std::array<Id, 2> cited,
        const Text& text);

    Result<void> index_step(StepPlace place, std::vector<StepIds>& steps);
    bool check_read(StepPlace read, Id key, Id version);
    void add_read(StepPlace read, Id key);
    void link_chains(std::span<const StepIds> steps);

    std::optional<Value> initial_;
    std::vector<Findings> findings_; // by Visibility; the last also serves `serial`
    Numbering key_ids_{};
    Numbering version_ids_{}; // by value, in the scope of its key
    std::vector<Key> keys_{};
    std::vector<Version> versions_{};
    std::vector<Read> reads_{};
    std::vector<Chain> chains_{};
    std::vector<StepPlace> readers_{}; // of all chains in turn
    std::uint64_t results_ = 0;
};

} // namespace promtact::consistency::detail
