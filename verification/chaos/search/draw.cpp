// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "episodes_internal.hpp"

namespace promtact::chaos {
namespace {

struct ParameterDraw {
    const DrawContext& context;
    const FaultChoice& choice;
    Dice& dice = context.dice;

    [[nodiscard]] Ppm percent(std::uint64_t low, std::uint64_t high) const {
        return Ppm(static_cast<std::uint32_t>(dice.scale(low, high) * 10'000));
    }
    // Up to the cluster's reaction, within the given bounds for the upper end.
    [[nodiscard]] FaultDuration time(std::uint64_t low_ms, std::uint64_t high_ms) const {
        const std::uint64_t top =
            std::clamp(context.pace.reaction_ns / 1'000'000, high_ms, 10 * high_ms);
        return {FaultDuration::Unit::nanoseconds, dice.scale(low_ms, top) * 1'000'000};
    }

    template <class Params>
    void operator()(Params& params) const {
        if constexpr (requires { params.probability; }) params.probability = percent(5, 60);
    }
    void operator()(ResetParams& params) const { params = {percent(3, 100)}; }
    void operator()(BurstParams& params) const { params = {percent(2, 20), percent(10, 50)}; }
    void operator()(FlapParams& params) const { params = {time(50, 1000), time(50, 1000)}; }
    void operator()(ReorderParams& params) const { params = {percent(5, 50), time(5, 100), 4}; }
    void operator()(DelayParams& params) const {
        params = {time(20, 400)};
        if (dice.one_in(2)) return;
        params.jitter = {params.base.unit, whole_ms(params.base.count / 4)};
        params.shape = DelayShape::uniform;
    }
    void operator()(ClockParams& params) const {
        params.jump_ns = (std::int64_t{125'000'000} << dice.below(10)) * (choice.variant ? -1 : 1);
    }
    // A server may notice many flipped bits, and miss a single one.
    void operator()(DiskParams& params) const {
        if (params.fault == DiskFault::slow) params.delay = time(5, 100);
        if (params.fault == DiskFault::bitrot)
            params.probability = choice.variant ? Ppm(1) : percent(1, 50);
    }
    void operator()(DnsFault& dns) const { dns.mode = static_cast<DnsMode>(dice.below(3)); }
    void operator()(CpuFault& cpu) const { cpu.share = percent(1, 8); }
    void operator()(PortFault& port) const {
        port = {
            dice.one_of(context.seen.ports.at(context.positions[choice.position].group)),
            choice.variant};
    }
};

// The other nodes still reach both sides, or the leader keeps a follower in its minority.
void split_partly(const DrawContext& context, const Position& position, Fault& fault) {
    const Position& other = context.dice.one_of(context.positions);
    if (other.role != position.role) {
        fault.b = other.nodes;
    } else if (fault.a[0] == scenario::role_follower) {
        fault.b = {scenario::role_leader};
    } else if (fault.a[0] == scenario::role_leader && position.nodes.size() > 1) {
        const bool pair = position.nodes.size() > 4 && context.dice.one_in(2);
        if (!pair) fault.b.clear();
        (pair ? fault.a : fault.b).push_back(scenario::role_follower);
    } else if (const NodeId node = context.dice.one_of(position.nodes);
               !position.led && node != fault.a[0]) {
        fault.b = {node};
    }
}

} // namespace

std::uint64_t whole_ms(std::uint64_t ns) {
    return std::max<std::uint64_t>(ns / 1'000'000, 1) * 1'000'000;
}

Item draw_item(const DrawContext& context, const FaultChoice& choice, std::vector<NodeId> nodes) {
    const Cluster& cluster = context.file.plan().cluster;
    const Kind& kind = context.kinds.at(choice.kind);
    const Position& position = context.positions.at(choice.position);
    Item item = kind.sample;
    Fault& fault = item.fault;
    item.choice = choice;
    item.role = position.role;
    if (kind.effect == Effect::quiet) return item;
    fault.a = std::move(nodes);
    std::visit(ParameterDraw{context, choice}, fault.params);
    if (item.detail) std::visit(ParameterDraw{context, choice}, *item.detail);
    if (item.is_inbound()) std::swap(fault.a, fault.b);
    if (item.form == ItemForm::call) {
        const Procedure& procedure = cluster.procedures.at(item.procedure);
        const auto possible = [&](NodeId node) {
            return std::ranges::count(procedure.nodes, node.value()) > 0;
        };
        if (!possible(fault.a[0]) &&
            !(procedure.any_target && std::ranges::all_of(position.nodes, possible)))
            fault.a = {NodeId(context.dice.one_of(procedure.nodes))};
    } else if (kind.effect == Effect::partition && !fault.b.empty()) {
        if (choice.variant && !scenario::names_source(fault))
            split_partly(context, position, fault);
    } else if (kind.effect == Effect::kill || kind.effect == Effect::pause) {
        const auto sidecars = settings_of(cluster, position.nodes[0].value()).sidecars;
        if (!sidecars.empty() && context.dice.one_in(2))
            item.process = context.dice.one_in(2) ? "main" : context.dice.one_of(sidecars).first;
    }
    return item;
}

} // namespace promtact::chaos
