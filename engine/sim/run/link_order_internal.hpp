// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A delay with keepOrder is a guarantee that the protocol may rely on. So no strategy, retry or
// shrinking step may remove it, or give messages fates that break it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <tuple>
#include <vector>

#include <promtact/sim/case.hpp>

namespace promtact::sim {

/// Whether it is a delay with keepOrder.
bool orders_links(const Fault& fault);

/// Whether a link fault applies to a message that is sent in step `now`.
bool applies_to(const Fault& fault, const engine::FateKey& key, Step now);

/// keepOrder covers only the faults before it. Where a fault after the scenario's `own` could
/// reorder an ordered link, this appends a guard: a delay of 0 steps with keepOrder.
void add_order_guards(Case& run, std::size_t own);
/// Requires: no fault was added after the guards, and the faults have no ids
void remove_order_guards(Case& run, std::size_t own);

/// Enforces keepOrder on edited fates. It changes no fate that the engine decided.
class LinkOrder {
  public:
    explicit LinkOrder(const Scenario& scenario);

    /// Delays the message until those before it have arrived. Call it for every message in turn.
    void enforce(const engine::FateKey& key, Step now, engine::Fate& fate);

  private:
    std::vector<Fault> delays_{}; // and reorders, from the first with keepOrder on
    std::map<std::tuple<std::size_t, NodeId, NodeId>, std::uint64_t> due_{}; // by delay and link
};

/// The fates of a case. Links stay ordered even if the case or the protocol has changed since.
class OrderedReplay final : public engine::FateEditor {
  public:
    /// Requires: the case has fates. Lifetime: it outlives the replay.
    explicit OrderedReplay(const Case& run) : book_(*run.fates), order_(run.scenario) {}

    /// Call it before each step.
    void begin_step() { now_ = now_ + 1; }
    void edit(const engine::FateKey& key, engine::Fate& fate) override {
        const auto written = book_.find(key);
        fate = written == book_.end() ? engine::Fate{} : written->second;
        if (written != book_.end()) ++matched_;
        order_.enforce(key, now_, fate);
    }
    [[nodiscard]] std::size_t unmatched() const { return book_.size() - matched_; }

  private:
    const engine::FateBook& book_; // engine::FateReplay would copy it for each run
    std::size_t matched_ = 0;
    LinkOrder order_;
    Step now_{};
};

} // namespace promtact::sim
