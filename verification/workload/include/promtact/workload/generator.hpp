// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Chooses the operations of the workloads in call.hpp.
#pragma once

#include <cstdint>
#include <vector>

#include <promtact/base/units.hpp>
#include <promtact/workload/call.hpp>

namespace promtact::workload {

/// Elements and lock tokens are unique. All clients share one generator, under the caller's lock.
class Generator {
  public:
    Generator(Spec spec, std::uint64_t seed);

    [[nodiscard]] const Spec& spec() const noexcept { return spec_; }
    /// `reads` is the share of reads, of dequeues, or of a transaction's steps that read.
    Call next(Ppm reads);
    /// A call that shows whether a node serves, and changes nothing in a fresh cluster.
    [[nodiscard]] Call probe() const;
    /// Whether the result of a probe is that of a fresh cluster.
    [[nodiscard]] bool is_initial(const Call& probe) const;
    /// What to do through each node after the load: reads of all data, the first dequeue of a
    /// drain, or an acquire of each lock without its token.
    [[nodiscard]] std::vector<Call> final_calls() const;
    /// A number that no other call has used.
    std::int64_t unique() noexcept { return ++last_unique_; }

  private:
    struct List {
        std::uint64_t key = 0;
        std::uint32_t appends = 0;
    };
    std::uint64_t below(std::uint64_t bound);
    Call transaction(Ppm reads);

    Spec spec_;
    std::uint64_t seed_;
    std::uint64_t choices_ = 0;
    std::int64_t last_unique_ = 0;
    std::vector<List> lists_{}; // in use
    std::uint64_t keys_used_ = 0;
};

} // namespace promtact::workload
