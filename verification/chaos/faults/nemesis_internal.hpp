// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Starts and ends the faults of a plan as their windows open and close, and as their events happen.
#pragma once

#include <deque>

#include <promtact/workload/driver.hpp>

#include "events_internal.hpp"

namespace promtact::chaos {

class Nemesis {
  public:
    Nemesis(
        const Plan& plan, const RunOptions& options, Network& network, Nodes& nodes,
        workload::Driver& driver);

    /// `leader` is 0 if there is none. A fault that names it waits for one within its window.
    Result<void> advance(std::uint64_t now_ns, std::uint32_t leader);
    /// Stops the steps for a time that has passed. Faults with events or repeats keep their times.
    void postpone(std::uint64_t ns) { postponed_ns_ += ns; }
    [[nodiscard]] Step step_at(std::uint64_t now_ns) const {
        PROMTACT_ASSERT(now_ns >= postponed_ns_);
        return Step((now_ns - postponed_ns_) / plan_.scenario.tick_ns);
    }
    /// Sleeps for at most this long, and less if advance() has something to do. Call that next.
    void wait(std::uint64_t ns, std::uint32_t leader);
    /// For the faults that start when an action begins or ends.
    void announce(const Event& event, std::uint64_t now_ns);
    /// Ends every fault. Nodes that are down stay so until Nodes::start_missing().
    Result<void> heal(std::uint64_t now_ns);
    /// The fault with node ids for its roles; empty if a role has no node at the moment.
    [[nodiscard]] std::optional<Fault> resolve(Fault fault, std::uint32_t leader) const;
    /// Starts a network fault that the plan lacks at the next Network::commit(), and returns its
    /// index in reports(). Requires: it is resolved, and Network::allow() has accepted it
    std::size_t begin_live(const Fault& fault, std::string command, std::uint64_t now_ns);
    /// Ends one of network_faults() at the next Network::commit().
    void end_early(std::size_t index, std::uint64_t now_ns);
    /// Those in force, by their indices in reports(), without their counts.
    [[nodiscard]] std::map<std::size_t, FaultReport> network_faults() const;
    /// One for each fault of the plan, then one for each later occurrence and live fault.
    [[nodiscard]] std::vector<FaultReport> reports() const;
    /// As Network::met_packet(), for the network fault at that index in reports().
    [[nodiscard]] bool met_packet(std::size_t index) const;
    [[nodiscard]] std::vector<SeenEvent> seen_events() const { return events_.seen(); }
    /// When nodes were killed, in ascending order.
    [[nodiscard]] const std::vector<std::uint64_t>& kills_ns() const noexcept { return kills_ns_; }

  private:
    /// One occurrence of a fault.
    struct Entry {
        std::uint32_t id = 0; // for the network and the disks
        FaultReport report{};
        std::size_t planned = 0; // the index of its first occurrence
        bool active = false;
        std::uint64_t until_ns = 0;                            // of a fault with a cue
        std::uint64_t withheld_before = 0;                     // of a quiet period
        std::map<std::uint32_t, std::uint64_t> reads_before{}; // of a clock fault, by node
        std::uint64_t hold = 0; // of a pause: the call that waits for its end
    };
    /// A fault that does not simply fill its window.
    struct Cued {
        Cue cue;
        Entry fresh;            // as it was before its first occurrence
        std::uint64_t hold = 0; // the call of its event, during one advance()
    };
    [[nodiscard]] bool watches(const Cue& cue, std::uint32_t node, std::uint32_t leader) const;
    [[nodiscard]] std::optional<Fault> aim(const Cued& cued, std::uint32_t leader) const;
    void announce(EventKind kind, const Entry& entry, std::uint64_t now_ns);
    void arm_traps(std::uint64_t now_ns, std::uint32_t leader);
    Result<void> see_events(std::uint64_t now_ns, std::uint32_t leader);
    void note_trigger(Cued& cued, const Fault& fault, Entry& entry, std::uint64_t now_ns);
    void release_calls();
    void end_expired(std::uint64_t now_ns);
    void begin_scheduled(std::uint64_t now_ns, std::uint32_t leader, std::vector<Entry*>& starting);
    void begin_cued(std::uint64_t now_ns, std::uint32_t leader, std::vector<Entry*>& starting);
    void begin(Entry& entry, const Fault& fault, std::uint64_t now_ns);
    void begin_detail(const Entry& entry);
    void hit_processes(Entry& entry);
    void note_last_operations(Entry& entry);
    void move_clocks(Entry& entry);
    void count_clock_reads(const Entry& entry, FaultReport& report) const;
    Result<void> hit_disks(const std::vector<Entry*>& starting, std::uint64_t now_ns);
    void end(Entry& entry, std::uint64_t now_ns);

    const Plan& plan_;
    const RunOptions& options_;
    Network& network_;
    Nodes& nodes_;
    workload::Driver& driver_;
    Events events_;
    std::deque<Entry> entries_{};
    std::map<std::size_t, Cued> cued_{}; // by Entry::planned
    std::vector<std::uint64_t> kills_ns_{};
    std::uint64_t postponed_ns_ = 0;
    Step next_step_{}; // the first that advance() has not seen
};

} // namespace promtact::chaos
