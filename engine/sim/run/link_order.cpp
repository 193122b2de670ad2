// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <span>
#include <utility>

#include <promtact/base/assert.hpp>

#include "link_order_internal.hpp"
#include "shrink/case_edits_internal.hpp"

namespace promtact::sim {
namespace {

bool delays_messages(const Fault& fault) {
    return fault.kind == FaultKind::delay || fault.kind == FaultKind::reorder;
}

/// An empty list means all nodes, and a role may become any.
bool may_share_a_node(const std::vector<NodeId>& a, const std::vector<NodeId>& b) {
    return a.empty() || b.empty() || std::ranges::find_first_of(a, b) != a.end() ||
           std::ranges::any_of(a, scenario::is_role) || std::ranges::any_of(b, scenario::is_role);
}

bool may_reorder(std::span<const Fault> later, const Fault& ordered) {
    return std::ranges::any_of(later, [&ordered](const Fault& one) {
        return delays_messages(one) && !orders_links(one) && one.start < ordered.end &&
               ordered.start < one.end && may_share_a_node(one.a, ordered.a) &&
               may_share_a_node(one.b, ordered.b);
    });
}

} // namespace

bool orders_links(const Fault& fault) {
    const auto* delay = std::get_if<DelayParams>(&fault.params);
    return delay != nullptr && delay->keep_order;
}

bool applies_to(const Fault& fault, const engine::FateKey& key, Step now) {
    const auto has = [](const std::vector<NodeId>& nodes, NodeId id) {
        return nodes.empty() || std::ranges::count(nodes, id) > 0;
    };
    return fault.active(now) && has(fault.a, key.from) && has(fault.b, key.to);
}

void add_order_guards(Case& run, std::size_t own) {
    for (std::size_t i = 0; i < own && own < run.scenario.faults.size(); ++i) {
        const std::span<const Fault> all = run.scenario.faults;
        if (!orders_links(all[i]) || !may_reorder(all.subspan(own), all[i])) continue;
        if (may_reorder(all.first(own).subspan(i), all[i])) continue; // the scenario asks for it
        Fault guard = all[i];
        guard.params = DelayParams{.base = {FaultDuration::Unit::steps, 0}, .keep_order = true};
        if (run.fault_ids.empty()) {
            run.scenario.faults.push_back(std::move(guard));
        } else {
            add_fault(run, std::move(guard));
        }
    }
}

void remove_order_guards(Case& run, std::size_t own) {
    std::vector<Fault>& faults = run.scenario.faults;
    while (faults.size() > own && orders_links(faults.back())) {
        PROMTACT_ASSERT(run.fault_ids.empty());
        faults.pop_back();
    }
}

LinkOrder::LinkOrder(const Scenario& scenario) {
    for (const Fault& fault : scenario.faults) {
        if (scenario.nodes <= nodes_max && scenario::names_role(fault)) continue; // never fires
        if (delays_.empty() ? orders_links(fault) : delays_messages(fault))
            delays_.push_back(fault);
    }
}

void LinkOrder::enforce(const engine::FateKey& key, Step now, engine::Fate& fate) {
    // As in the engine, the last fault that delays the message decides.
    std::size_t last = delays_.size();
    while (last > 0 && !applies_to(delays_[last - 1], key, now))
        --last;
    if (last == 0 || !orders_links(delays_[last - 1]) || fate.is_lost()) return;
    std::uint64_t& due = due_[{last, key.from, key.to}];
    const auto hold = [&due, now](std::uint64_t& delay) {
        if (due > now.value()) delay = std::max(delay, due - now.value());
        due = now.value() + delay;
    };
    hold(fate.delay);
    if (fate.is_copied()) hold(fate.copy_delay);
}

} // namespace promtact::sim
