// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A client takes the first answer to a request. A later one must not say the opposite about
// whether the request took effect, or give it another result.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include <promtact/engine/client.hpp>

namespace promtact::sim::detail {

inline constexpr std::string_view one_outcome_property = "a request has one outcome";

class CallLog;

class RequestOutcomes {
  public:
    /// Of a request that changes the state. For reads, see LaterAnswers.
    void expect(std::uint64_t request, std::string_view kind);
    /// The contradiction, if the answer makes one. calls: null for the register workload
    std::optional<std::string>
    note(const engine::ClientAnswer& answer, NodeId node, Step now, const CallLog* calls);

  private:
    struct Claim {
        engine::ClientAnswer answer{};
        NodeId node{};
        Step step{};
    };
    struct Change {
        std::string kind{};
        std::optional<Claim> first{};
    };
    std::map<std::uint64_t, Change> changes_{}; // by id
};

} // namespace promtact::sim::detail
