// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cstring>
#include <deque>
#include <set>

#include <net/route.h>
#include <netinet/in.h>
#include <sys/ioctl.h>

#include <promtact/chaos/network.hpp>
#include <promtact/ebpf/port_program.hpp>
#include <promtact/scenario/kernel.hpp>

#include "relay_internal.hpp"

namespace promtact::chaos {
namespace {

Fault in_wall_time(Fault fault, std::uint64_t tick_ns) {
    const auto convert = [tick_ns](std::initializer_list<FaultDuration*> durations) {
        for (FaultDuration* duration : durations) {
            if (duration->unit == FaultDuration::Unit::steps) duration->count *= tick_ns;
            duration->unit = FaultDuration::Unit::nanoseconds;
        }
    };
    if (auto* delay = std::get_if<DelayParams>(&fault.params))
        convert({&delay->base, &delay->jitter});
    if (auto* reorder = std::get_if<ReorderParams>(&fault.params)) convert({&reorder->hold});
    if (auto* flap = std::get_if<FlapParams>(&fault.params))
        convert({&flap->up, &flap->down, &flap->phase});
    return fault;
}

// An empty list means every node. The rules and the relay know the clients as one more node.
Fault with_host_ids(Fault fault, std::uint32_t nodes) {
    for (std::vector<NodeId>* side : {&fault.a, &fault.b}) {
        std::ranges::replace(*side, scenario::clients_host, NodeId(nodes + 1));
        if (!side->empty()) continue;
        for (std::uint32_t node = 1; node <= nodes; ++node)
            side->emplace_back(node);
    }
    return fault;
}

std::uint64_t mask_of(const std::vector<NodeId>& nodes) {
    std::uint64_t mask = 0;
    for (const NodeId node : nodes)
        mask |= std::uint64_t{1} << (node.value() - 1);
    return mask;
}

void select_links(const Fault& fault, promtact_rule& rule) {
    const std::uint64_t a = mask_of(fault.a);
    const std::uint64_t b = mask_of(fault.b);
    const bool both_ways = fault.kind == FaultKind::split || fault.kind == FaultKind::isolate;
    for (std::uint32_t from = 0; from < PROMTACT_PORT_NODES; ++from) {
        if ((a >> from & 1) != 0) rule.receivers[from] |= b;
        if (both_ways && (b >> from & 1) != 0) rule.receivers[from] |= a;
    }
}

promtact_rule rule_for(const Fault& fault, std::uint64_t seed) {
    promtact_rule rule{};
    rule.seed = seed;
    select_links(fault, rule);
    const auto set = [&rule](promtact_rule_kind kind, Ppm probability) {
        rule.kind = kind;
        rule.ppm = probability.value;
    };
    if (const auto* loss = std::get_if<LossParams>(&fault.params)) {
        set(PROMTACT_RULE_LOSS, loss->probability);
    } else if (const auto* burst = std::get_if<BurstParams>(&fault.params)) {
        set(PROMTACT_RULE_BURST, burst->loss_good);
        rule.bad_ppm = burst->loss_bad.value;
        rule.enter_ppm = burst->enter_bad.value;
        rule.leave_ppm = burst->leave_bad.value;
    } else if (const auto* duplicate = std::get_if<DuplicateParams>(&fault.params)) {
        set(PROMTACT_RULE_DUPLICATE, duplicate->probability);
    } else if (const auto* corrupt = std::get_if<CorruptParams>(&fault.params)) {
        set(PROMTACT_RULE_CORRUPT, corrupt->probability);
        rule.repair_checksum = corrupt->detected ? 0 : 1;
    } else if (const auto* syn = std::get_if<SynParams>(&fault.params)) {
        set(PROMTACT_RULE_SYN, syn->probability);
    } else if (const auto* reset = std::get_if<ResetParams>(&fault.params)) {
        set(PROMTACT_RULE_RESET, reset->probability);
    } else if (const auto* mtu = std::get_if<MtuParams>(&fault.params)) {
        rule.kind = PROMTACT_RULE_MTU;
        rule.largest = mtu->largest.value;
    } else if (const auto* flap = std::get_if<FlapParams>(&fault.params)) {
        rule.kind = PROMTACT_RULE_FLAP;
        rule.origin_ns = monotonic_ns() - flap->phase.count;
        rule.up_ns = flap->up.count;
        rule.cycle_ns = flap->up.count + flap->down.count;
    } else if (needs_relay(fault.kind)) {
        rule.kind = PROMTACT_RULE_RELAY;
    } else {
        PROMTACT_ASSERT(fault.kind <= FaultKind::link);
        rule.kind = PROMTACT_RULE_BLOCK;
    }
    return rule;
}

// Discovery by multicast or broadcast relies on a host's default route. Nodes have none, so that
// an attempt to reach the outside, such as a DNS query, fails at once.
Result<void> add_discovery_routes(std::string device) {
    const UniqueFd fd(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
    const auto set = [](sockaddr& field, std::uint32_t address) {
        const sockaddr_in value{AF_INET, 0, {htonl(address)}, {}};
        std::memcpy(&field, &value, sizeof field);
    };
    for (const auto& [prefix, mask] :
         {std::pair(0xE000'0000U, 0xF000'0000U), std::pair(~0U, ~0U)}) {
        rtentry route{};
        set(route.rt_dst, prefix);
        set(route.rt_genmask, mask);
        route.rt_flags = RTF_UP;
        route.rt_dev = device.data();
        if (::ioctl(fd.get(), SIOCADDRT, &route) != 0)
            return Error::from_errno(errno, "add a multicast route");
    }
    return {};
}

Result<void> add_routes(const netns::Fabric& fabric, std::uint32_t host) {
    return netns::run_inside(
        fabric.host(host), [&] { return add_discovery_routes(fabric.interface_name().c_str()); });
}

Result<ebpf::PortProgram>
attach_program(const netns::Fabric& fabric, const NetworkOptions& options) {
    PROMTACT_TRY_ASSIGN(ebpf::PortProgram program, ebpf::PortProgram::load());
    for (std::uint32_t node = 1; node <= options.nodes; ++node) {
        PROMTACT_TRY_ASSIGN(
            const auto port, ebpf::AttachTarget::verify(fabric.hub().fd(), fabric.port(node)));
        PROMTACT_TRY(program.attach(port, node));
    }
    const std::uint32_t index = fabric.port(netns::Fabric::clients);
    PROMTACT_TRY_ASSIGN(const auto clients, ebpf::AttachTarget::verify(fabric.hub().fd(), index));
    PROMTACT_TRY(
        options.clients ? program.attach_clients(clients, options.nodes + 1)
                        : program.attach_without_rules(clients));
    return program;
}

} // namespace

struct Network::State {
    struct Started {
        std::optional<std::uint32_t> slot{}; // until another fault reuses it
        bool relayed = false;
        std::uint64_t fired = 0; // once the slot is gone
        HostLinks cut{};         // likewise
        bool met = false;        // likewise
    };

    State(NetworkOptions wanted, netns::Fabric built)
        : options(std::move(wanted)), fabric(std::move(built)) {
        for (std::uint32_t slot = 0; slot < PROMTACT_PORT_RULES; ++slot)
            free_slots.push_back(slot);
    }

    Result<void> start_relay() {
        const Result<std::uint32_t> tap = relay.emplace(fabric).start();
        if (!tap) {
            relay.reset();
            return tap.error();
        }
        program->divert_to(*tap);
        return {};
    }

    // Takes a slot for the fault. Returns the rule for PortProgram::prepare().
    std::pair<std::uint32_t, promtact_rule>
    add_rule(const Network& network, std::uint32_t id, const Fault& fault);

    NetworkOptions options;
    netns::Fabric fabric;
    std::optional<ebpf::PortProgram> program{};
    std::optional<Relay> relay{};
    std::map<std::uint32_t, Started> started{};
    std::array<std::optional<std::uint32_t>, PROMTACT_PORT_RULES> owners{};
    // Oldest first. Half of the slots are spare, so none is rewritten in the commit that frees it.
    std::deque<std::uint32_t> free_slots{};
    std::uint64_t active = 0;
    std::multiset<std::uint32_t> silenced{};
};

Network::Network(std::unique_ptr<State> state) noexcept : state_(std::move(state)) {}
Network::Network(Network&&) noexcept = default;
Network::~Network() = default;

Result<Network> Network::create(const NetworkOptions& options) {
    PROMTACT_ASSERT(options.faults || !options.relay);
    PROMTACT_TRY_ASSIGN(
        netns::Fabric fabric, options.addresses.empty()
                                  ? netns::Fabric::create(options.nodes)
                                  : netns::Fabric::for_containers(options.addresses));
    PROMTACT_ASSERT(fabric.nodes() == options.nodes);
    for (std::uint32_t host = 0; host <= options.nodes; ++host)
        PROMTACT_TRY(add_routes(fabric, host));
    Result<ebpf::PortProgram> program = attach_program(fabric, options);
    if (!program && (options.faults || program.error().code != Errc::unsupported))
        return program.error();
    auto state = std::make_unique<State>(options, std::move(fabric));
    if (program) state->program = *std::move(program);
    if (options.relay) PROMTACT_TRY(state->start_relay());
    return Network(std::move(state));
}

const netns::Fabric& Network::fabric() const noexcept {
    return state_->fabric;
}

void Network::start(std::uint32_t id, const Fault& fault) {
    auto [slot, rule] = state_->add_rule(*this, id, fault);
    // A reset of every segment lets nothing through, and clients have faults of their own for this.
    rule.splits =
        rule.kind == PROMTACT_RULE_RESET && rule.ppm < Ppm::one && !scenario::names_clients(fault)
            ? 1
            : 0;
    state_->program->prepare(slot, rule);
}

void Network::start_within(std::uint32_t id, const Fault& fault, const PortScope& scope) {
    PROMTACT_ASSERT(scope.port != 0 || (scope.direction == Direction::both && !scope.reply_bytes));
    PROMTACT_ASSERT(!scope.reply_bytes || fault.kind == FaultKind::reset);
    auto [slot, rule] = state_->add_rule(*this, id, fault);
    rule.only_port = scope.port;
    if (scope.reply_bytes) {
        rule.reach = PROMTACT_REACH_LIMIT;
        rule.limit = *scope.reply_bytes;
    } else if (scope.direction != Direction::both) {
        const bool replies = scope.direction == Direction::replies;
        rule.side = replies ? PROMTACT_SIDE_SOURCE : PROMTACT_SIDE_DESTINATION;
        if (rule.kind == PROMTACT_RULE_BLOCK || rule.kind == PROMTACT_RULE_RESET)
            rule.reach = PROMTACT_REACH_DATA;
    } else if (rule.kind == PROMTACT_RULE_RESET) {
        rule.reach = PROMTACT_REACH_ALL;
    }
    state_->program->prepare(slot, rule);
}

// The rule stays, since frames that bypass the relay would overtake those in it.
Result<void> Network::inspect(const Fault& links, Inspector inspector) {
    PROMTACT_TRY(allow(links));
    if (!state_->relay) PROMTACT_TRY(state_->start_relay());
    auto [slot, rule] = state_->add_rule(*this, background_id - 1, links);
    rule.kind = PROMTACT_RULE_RELAY;
    state_->relay->inspect(slot, std::move(inspector));
    state_->program->prepare(slot, rule);
    commit();
    return {};
}

void Network::stop_inspecting() {
    if (state_->relay) state_->relay->inspect(0, {});
}

void Network::watch_tcp() {
    PROMTACT_ASSERT(state_->options.faults);
    state_->program->watch_tcp();
}

bool Network::only_refused(std::uint16_t port) const {
    return state_->program && state_->program->only_refused(port);
}

Result<void> Network::allow(const Fault& fault) {
    State& state = *state_;
    if (!state.program) {
        PROMTACT_TRY_ASSIGN(state.program, attach_program(state.fabric, state.options));
    }
    state.options.faults = true;
    if (needs_relay(fault.kind) && !state.relay) PROMTACT_TRY(state.start_relay());
    if (state.options.clients || !scenario::names_clients(fault)) return {};
    if (state.options.nodes == nodes_max)
        return Error{Errc::invalid_argument, 0, "a fault on the clients needs at most 63 nodes"};
    PROMTACT_TRY(state.program->include_clients(
        state.fabric.port(netns::Fabric::clients), state.options.nodes + 1));
    state.options.clients = true;
    return {};
}

// Port 0 stands for the fault as it is.
void Network::close_port(std::uint32_t id, const Fault& fault, std::uint16_t port, bool reject) {
    PROMTACT_ASSERT(port == 0 || fault.kind == FaultKind::link);
    auto [slot, rule] = state_->add_rule(*this, id, fault);
    rule.port = port;
    if (reject) rule.kind = PROMTACT_RULE_RESET;
    state_->program->prepare(slot, rule);
}

std::pair<std::uint32_t, promtact_rule>
Network::State::add_rule(const Network& network, std::uint32_t id, const Fault& fault) {
    PROMTACT_ASSERT(options.faults);
    const bool relayed = needs_relay(fault.kind);
    PROMTACT_ASSERT(!free_slots.empty() && !started.contains(id));
    PROMTACT_ASSERT(!relayed || relay.has_value());
    PROMTACT_ASSERT(options.clients || !scenario::names_clients(fault));
    const std::uint32_t slot = free_slots.front();
    free_slots.pop_front();
    if (const auto previous = std::exchange(owners[slot], id)) {
        started[*previous] = {
            .fired = network.fired(*previous),
            .cut = network.cut_links(*previous),
            .met = network.met_packet(*previous)};
    }
    started[id] = {.slot = slot, .relayed = relayed};

    const Fault timed = in_wall_time(with_host_ids(fault, options.nodes), options.tick_ns);
    const std::uint64_t seed = options.seed;
    const std::uint64_t own_seed = promtact_choose(seed, PROMTACT_PURPOSE_FAULT, id, 0);
    if (relayed) relay->prepare(slot, id, timed, seed);
    active |= std::uint64_t{1} << slot;
    return {slot, rule_for(timed, id >= background_id ? seed : own_seed)};
}

void Network::stop(std::uint32_t id) {
    const auto found = state_->started.find(id);
    if (found == state_->started.end() || !found->second.slot) return;
    const std::uint64_t bit = std::uint64_t{1} << *found->second.slot;
    if ((state_->active & bit) != 0) state_->free_slots.push_back(*found->second.slot);
    state_->active &= ~bit;
}

void Network::silence(std::uint32_t node) {
    PROMTACT_ASSERT(state_->options.faults && node >= 1 && node <= state_->options.nodes);
    state_->silenced.insert(node);
}

void Network::end_silence(std::uint32_t node) {
    PROMTACT_ASSERT(state_->silenced.contains(node));
    state_->silenced.erase(state_->silenced.find(node));
}

void Network::commit() {
    if (!state_->program) return;
    state_->program->activate(state_->active);
    std::uint64_t silent = 0;
    for (const std::uint32_t node : state_->silenced)
        silent |= std::uint64_t{1} << (node - 1);
    state_->program->silence(silent);
}

Result<void> Network::reboot(std::uint32_t node) {
    PROMTACT_TRY(state_->fabric.renew_host(node));
    return add_routes(state_->fabric, node);
}

std::uint64_t Network::fired(std::uint32_t id) const {
    const auto found = state_->started.find(id);
    if (found == state_->started.end()) return 0;
    const State::Started& fault = found->second;
    if (!fault.slot) return fault.fired;
    return fault.relayed ? state_->relay->fired(*fault.slot) : state_->program->fired(*fault.slot);
}

bool Network::met_packet(std::uint32_t id) const {
    const auto found = state_->started.find(id);
    if (found == state_->started.end()) return false;
    const State::Started& fault = found->second;
    return fault.slot ? fired(id) > 0 || state_->program->seen(*fault.slot) > 0 : fault.met;
}

HostLinks Network::cut_links(std::uint32_t id) const {
    const auto found = state_->started.find(id);
    if (found == state_->started.end()) return {};
    const State::Started& fault = found->second;
    const std::uint32_t clients = state_->options.nodes + 1;
    const std::uint32_t last = state_->options.clients ? clients : clients - 1;
    HostLinks links = fault.cut;
    for (std::uint32_t from = 1; fault.slot && from <= last; ++from) {
        for (std::uint32_t to = 1; to <= last; ++to) {
            if (state_->program->hit_port(*fault.slot, from, to))
                links.emplace(from % clients, to % clients);
        }
    }
    return links;
}

NetworkStatistics Network::statistics() const {
    if (!state_->program) return {.counted = false};
    NetworkStatistics out{.unaccounted = state_->program->errors()};
    for (std::uint32_t from = 1; from <= state_->options.nodes; ++from) {
        for (std::uint32_t to = 1; to <= state_->options.nodes; ++to)
            out.packets += state_->program->packets(from, to);
    }
    if (state_->relay) state_->relay->add_statistics(state_->program->diverted(), out);
    return out;
}

} // namespace promtact::chaos
