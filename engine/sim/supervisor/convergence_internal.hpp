// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reads every key on every member once the run has been quiet for long enough. The results must be
// equal, and have every acknowledged update.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <promtact/consistency/replicas.hpp>

#include "eventual_workloads_internal.hpp"
#include "node/supervisor_internal.hpp"
#include "quiet_internal.hpp"

namespace promtact::sim::program {

class Convergence {
  public:
    /// of_model: the workload is a user's model. Its keys are then the different reads that the
    /// clients have sent, and the workload itself checks for lost updates.
    /// Requires: the workload is from as_eventual(). Lifetime: both outlive it.
    Convergence(const detail::ClusterAccess& cluster, QuietTime& quiet, bool of_model);

    void sent(NodeId node, const Request& request);
    void answered(const engine::ClientAnswer& answer);
    void crashed(NodeId node) { updates_.crashed(node.value()); }
    std::optional<Breach> end_step(const std::set<NodeId>& members);
    [[nodiscard]] PropertyCount count() const;

  private:
    /// A request as a node received it.
    struct Receipt {
        const Call* call = nullptr;
        NodeId node{};
        Step step{};
    };
    struct Replica {
        std::map<std::int64_t, std::vector<std::int64_t>> values{}; // by key
        Step answered{};                                            // or when the round began
    };
    /// One read of everything.
    struct Round {
        Step began{};
        std::vector<std::int64_t> keys{};
        std::map<NodeId, Replica> replicas{};
    };

    [[nodiscard]] std::vector<KeyView>
    views_in(const Call& call, const engine::ClientAnswer& answer);
    [[nodiscard]] std::vector<std::int64_t> keys() const;
    [[nodiscard]] bool has_updates() const { return updates_.count() > 0 || model_updated_; }
    void send_reads(Step now);
    [[nodiscard]] std::optional<Breach> divergence() const;
    [[nodiscard]] std::optional<Breach> lost_update() const;
    [[nodiscard]] std::optional<Breach> silence(Step now) const;
    [[nodiscard]] std::optional<NodeId> unread_member() const;
    [[nodiscard]] std::string when() const;

    const detail::ClusterAccess& cluster_;
    QuietTime& quiet_;
    consistency::AcknowledgedUpdates updates_;
    bool of_model_;
    bool model_updated_ = false;
    std::vector<const Call*> model_reads_{};        // by key
    std::vector<std::string> model_results_{};      // by element
    std::map<std::uint64_t, Receipt> unanswered_{}; // by request
    std::set<NodeId> servers_{};                    // have served a request
    std::optional<Round> round_{};
    std::optional<Step> decided_{};     // when the last round ended, unless a disturbance followed
    std::optional<Step> quiet_since_{}; // of both
    std::uint64_t evaluations_ = 0;
    std::uint64_t steps_needed_; // from quiet_since_ to the verdict
};

} // namespace promtact::sim::program
