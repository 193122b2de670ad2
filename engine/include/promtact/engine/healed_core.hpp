// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Who works without hindrance in the end, although a failure may last: a protocol that promises
// progress to a quorum owes it to them whatever goes on around them.
#pragma once

#include <algorithm>
#include <optional>
#include <span>
#include <vector>

#include <promtact/engine/progress.hpp>

namespace promtact::engine {

struct HealedCore {
    Step from{}; // once every failure has ended, or the last that lasts has begun
    std::vector<NodeId> nodes{};

    [[nodiscard]] bool contains(NodeId node) const noexcept {
        return std::find(nodes.begin(), nodes.end(), node) != nodes.end();
    }
};

/// Whom a failure that lasts is held against: the nodes it names, and of two sides the smaller.
/// Nothing: against everybody.
inline const std::vector<NodeId>* hindered_by(const Fault& fault) noexcept {
    switch (fault.kind) {
    case FaultKind::isolate:
    case FaultKind::crash:
    case FaultKind::pause:
    case FaultKind::clock:
    case FaultKind::disk:
        return &fault.a;
    default:
        break;
    }
    if (fault.a.empty() && fault.b.empty()) return nullptr;
    if (fault.a.empty() || fault.b.empty()) return fault.a.empty() ? &fault.b : &fault.a;
    return fault.b.size() < fault.a.size() ? &fault.b : &fault.a;
}

/// Nothing when failures go on for everybody.
inline std::optional<HealedCore>
healed_core(const RunConfig& config, std::span<const NodeId> nodes) {
    if (!config.heals || config.drop == Ppm(Ppm::one)) return std::nullopt;
    HealedCore core{.nodes = {nodes.begin(), nodes.end()}};
    for (const Fault& fault : config.faults) {
        const std::optional<Step> over = detail::over_at(fault, config.tick_ns);
        core.from = std::max(core.from, over.value_or(fault.start));
        if (over) continue;
        const std::vector<NodeId>* hindered = hindered_by(fault);
        if (hindered == nullptr) return std::nullopt;
        for (const NodeId node : *hindered)
            std::erase(core.nodes, node);
    }
    return core;
}

} // namespace promtact::engine
