// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Starts and ends the faults of a plan as their windows open and close.
#pragma once

#include <promtact/workload/driver.hpp>

#include "nodes_internal.hpp"

namespace promtact::chaos {

class Nemesis {
  public:
    Nemesis(
        const Plan& plan, const RunOptions& options, Network& network, Nodes& nodes,
        workload::Driver& driver);

    /// `leader` is 0 if there is none. A fault that names it waits for one within its window.
    Result<void> advance(std::uint64_t now_ns, std::uint32_t leader);
    /// Ends every fault. Nodes that are down stay so until Nodes::start_missing().
    Result<void> heal(std::uint64_t now_ns);
    [[nodiscard]] std::vector<FaultReport> reports() const;
    /// When nodes were killed, in ascending order.
    [[nodiscard]] const std::vector<std::uint64_t>& kills_ns() const noexcept { return kills_ns_; }

  private:
    struct Entry {
        std::uint32_t id = 0;
        FaultReport report{};
        bool active = false;
        std::map<std::uint32_t, std::uint64_t> reads_before{}; // of a clock fault, by node
    };
    [[nodiscard]] std::optional<Fault> resolve(Fault fault, std::uint32_t leader) const;
    void hit_processes(Entry& entry);
    void move_clocks(Entry& entry);
    void count_clock_reads(const Entry& entry, FaultReport& report) const;
    Result<void> hit_disks(const std::vector<Entry*>& starting, std::uint64_t now_ns);
    void end(Entry& entry, std::uint64_t now_ns);

    const Plan& plan_;
    const RunOptions& options_;
    Network& network_;
    Nodes& nodes_;
    workload::Driver& driver_;
    std::vector<Entry> entries_{};
    std::vector<std::uint64_t> kills_ns_{};
    Step next_step_{}; // the first that advance() has not seen
};

} // namespace promtact::chaos
