// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The check of an eventually consistent program: its members end with equal and complete data.
#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include <promtact/consistency/replicas.hpp>
#include <promtact/workload/call.hpp>

#include "own_workload_internal.hpp"

namespace promtact::chaos::hosted {

/// The elements of each key. A register has at most 1, and the set is sorted and has the key 0.
using Contents = std::map<std::uint64_t, std::vector<std::int64_t>>;

/// The value of a register as 0 or 1 elements.
std::vector<std::int64_t> elements_of(const history::Operation& operation);
/// How two of the nodes differ; empty if none do. Requires: all have the same keys
std::string difference(const std::map<std::uint32_t, Contents>& nodes);

class Convergence {
  public:
    explicit Convergence(std::span<const history::Operation> registers);
    explicit Convergence(std::span<const workload::Call> calls);

    [[nodiscard]] std::vector<std::uint64_t> keys() const;
    [[nodiscard]] std::uint64_t acknowledged() const { return updates_.count(); }
    /// Greater than every value so far.
    std::int64_t new_value() { return ++largest_; }
    /// The first read of the load with an element twice, or with one that no update explains.
    [[nodiscard]] const WrongReply& bad_read() const { return bad_read_; }
    /// What is wrong with the contents that all members have; empty if nothing is.
    /// Requires: it has all keys()
    [[nodiscard]] std::string problem(const Contents& contents) const;

  private:
    struct Update {
        consistency::AcknowledgedUpdates::Id id{};
        std::string text{};
        const history::Operation* record = nullptr;
    };

    void add(std::vector<Update> all);
    void check_read(
        std::uint64_t key, std::vector<std::int64_t> values, const history::Operation& record);
    [[nodiscard]] std::string
    unexplained(std::uint64_t key, std::vector<std::int64_t> values) const;

    consistency::AcknowledgedUpdates updates_;
    std::int64_t largest_ = 0;
    WrongReply bad_read_{};
};

} // namespace promtact::chaos::hosted
