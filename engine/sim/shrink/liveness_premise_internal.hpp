// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Keeps a liveness failure the same failure while it is shrunk. A correct protocol also misses a
// bound if the requests that would meet it are removed, or if the deadline moves into its start-up,
// and such a case would still fail after the bug is fixed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include <promtact/sim/run.hpp>

namespace promtact::sim {

class LivenessPremise {
  public:
    /// Nothing unless the run missed a bound that depends on its workload. Then the shrinker must
    /// keep the operations and nodes, and may remove disturbances but no single request.
    /// Lifetime: the protocol outlives it.
    static std::optional<LivenessPremise>
    of(const Protocol& protocol, const Case& failing, const RunReport& report);

    /// Whether a candidate with fewer disturbances, which misses the same bound, still owes it.
    bool holds(const Case& candidate, const RunReport& report);
    /// Whether holds() can accept a candidate with a smaller workload.
    [[nodiscard]] bool allows_other_workloads() const;

  private:
    LivenessPremise(const Protocol& protocol, Case failing, const PropertyCount& bound);
    [[nodiscard]] bool stalls_for_good(Case candidate, const RunReport& report) const;
    bool is_met_undisturbed(const PropertyCount& bound);

    const Protocol* protocol_;
    Case failing_;
    std::string bound_;
    Step from_;
    std::uint64_t delay_max_ = UINT64_MAX;   // of a message that is sent when the bound counts
    std::map<Step, bool> met_undisturbed_{}; // by the step from which the bound counts
};

} // namespace promtact::sim
