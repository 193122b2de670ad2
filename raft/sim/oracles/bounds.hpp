// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// L1 to L5: what must come about once faults have ended, or hinder a minority only, and what may
// never grow beyond a bound.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include <promtact/engine/engine.hpp>
#include <promtact/engine/healed_core.hpp>

#include "cluster.hpp"

namespace promtact::raft_sim {

/// Sees whether a snapshot is arriving at a member. It goes one chunk per round trip, so the time
/// that it takes grows with the state, and no fixed bound holds meanwhile.
class Transfers {
  public:
    /// Lifetime of both: outlive it.
    Transfers(const engine::Engine<Cluster>& engine, const Cluster& cluster);
    /// Call it in each step.
    void look();
    /// Whether a transfer has advanced in so many last steps.
    [[nodiscard]] bool advanced_within(std::uint64_t steps) const noexcept {
        return advanced_at_ && engine_.now() < *advanced_at_ + steps;
    }

  private:
    struct Receiver {
        std::uint64_t chunks = 0; // these two are its counters at the last look
        std::uint64_t installed = 0;
        std::uint64_t unfinished = 0; // chunks since it last installed a snapshot
    };

    const engine::Engine<Cluster>& engine_;
    const Cluster& cluster_;
    Step faults_end_;
    std::vector<Receiver> receivers_;
    std::optional<Step> advanced_at_{};
};

class Bounds final : public engine::Invariant {
  public:
    using Engine = engine::Engine<Cluster>;
    /// Lifetime of both: outlive it.
    Bounds(const Engine& engine, Cluster& cluster);

    /// The sentences that may be broken.
    static std::span<const std::string_view> properties();
    /// The property that was broken last, or all of them.
    [[nodiscard]] std::string_view name() const override { return name_; }
    std::optional<engine::Broken> check() override;

    /// Whether a message takes no longer than an election may, no disk hangs or much longer, and
    /// none leaves a member stopped:
    /// else nobody promises progress.
    /// Source: dissertation §3.9 (timing requirement)
    static bool is_timely(const Settings& settings, const engine::RunConfig& config);
    /// Steps after the end of faults within which everything is well.
    static std::uint64_t within(const Settings& settings, const engine::RunConfig& config);

  private:
    std::optional<engine::Broken> broken(std::string_view property, std::string text);
    std::optional<engine::Broken> look_at_logs();
    std::optional<engine::Broken> look_at_requests();
    std::optional<engine::Broken> look_at_change();
    std::optional<engine::Broken> look_at_terms();
    std::optional<engine::Broken> look_at_pace();
    [[nodiscard]] std::uint64_t let_down() const noexcept;
    [[nodiscard]] std::uint64_t transfers_timed_out() const noexcept;
    std::uint64_t applied_lately();

    const Engine& engine_;
    Cluster& cluster_;
    std::string_view name_ = "raft keeps its bounds";
    std::optional<engine::HealedCore> healed_{};
    std::uint64_t within_ = 0;
    Transfers transfers_;
    bool timely_ = true;
    std::uint64_t under_way_max_ = 0;
    bool may_compact_ = true;           // where a snapshot may fail the log must stay
    bool calm_ = false;                 // once faults have ended nothing should disturb a leader
    std::optional<Step> joint_since_{}; // what is committed, and should be left without a word
    std::optional<raft::Term> settled_{};
    std::uint64_t let_down_ = 0; // requests, until then
    /// Steps within which everything is answered where nothing is ever lost and timers are longer;
    /// 0: in other runs.
    std::uint64_t moment_ = 0;
    Step peace_from_{};
    std::uint64_t timed_out_ = 0; // transfers, until then
    std::uint64_t campaigns_ = 0;
    std::optional<Step> led_since_{};
    std::optional<Step> unled_since_{};
    std::uint64_t operated_ = 0;
    Step quiet_from_{};
    std::vector<raft::Index> applied_lately_; // by step, as a ring
    raft::Index applied_before_ = 0;          // what it held for this step
    Step applied_at_{};
};

/// Whether those without hindrance decide alone.
bool is_quorum_in(const engine::HealedCore& core, const Cluster& cluster);

/// Whether everything that was committed is everywhere and a command was carried out since faults
/// ended.
class Recovery {
  public:
    Recovery(const engine::Engine<Cluster>& engine, Cluster& cluster);
    /// Asks for a command now and then, while nobody's was carried out.
    void step();
    [[nodiscard]] bool converged();
    [[nodiscard]] bool served() const;
    /// Whether those two are due: a quorum is left, and no snapshot is still arriving.
    [[nodiscard]] bool is_expected() const;
    [[nodiscard]] const std::optional<engine::HealedCore>& healed() const noexcept {
        return healed_;
    }

  private:
    const engine::Engine<Cluster>& engine_;
    Cluster& cluster_;
    std::optional<engine::HealedCore> healed_;
    std::uint64_t within_;
    std::optional<Step> faults_end_;
    Transfers transfers_;
    std::optional<raft::Index> goal_{};
    std::vector<std::pair<raft::Index, raft::Term>> asked_{};
};

} // namespace promtact::raft_sim
