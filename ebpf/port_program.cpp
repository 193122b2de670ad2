// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <atomic>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include <promtact/base/os/kill_point.hpp>
#include <promtact/ebpf/port_program.hpp>

#include "load_error_internal.hpp"
#include "promtact_ports.skel.h"

namespace promtact::ebpf {
namespace {

using SharedWord = std::atomic_ref<promtact_u64>;

} // namespace

void PortProgram::Unload::operator()(promtact_ports* skeleton) const noexcept {
    promtact_ports::destroy(skeleton);
}

promtact_port_table& PortProgram::table() const noexcept {
    return skeleton_->bss->table;
}

Result<PortProgram> PortProgram::load() {
    const VerifierLog log;
    PortProgram program;
    program.skeleton_.reset(promtact_ports::open());
    if (program.skeleton_ == nullptr) return Error::from_errno(errno, "open the port program");
    if (const int status = promtact_ports::load(program.skeleton_.get()); status != 0)
        return load_error(-status, log);
    kill_point();
    return program;
}

Result<void> PortProgram::attach(const AttachTarget& port, std::uint32_t node) {
    PROMTACT_ASSERT(node >= 1 && node <= PROMTACT_PORT_NODES);
    const std::uint32_t index = port.index();
    if (bpf_map_update_elem(bpf_map__fd(skeleton_->maps.promtact_nodes), &index, &node, 0) != 0)
        return Error::from_errno(errno, "register port " + port.name());
    return attach_without_rules(port);
}

Result<void> PortProgram::attach_without_rules(const AttachTarget& port) {
    // clsact first: each tcx attachment waits for an RCU grace period, which would dominate setup.
    const int fd = bpf_program__fd(skeleton_->progs.promtact_port);
    Result<Attachment> filter = Attachment::tc_egress(fd, port, TcMechanism::clsact);
    const bool missing = !filter && filter.error().code == Errc::unsupported;
    PROMTACT_TRY_ASSIGN(
        Attachment attached,
        missing ? Attachment::tc_egress(fd, port, TcMechanism::automatic) : std::move(filter));
    attachments_.push_back(std::move(attached));
    return {};
}

Result<void> PortProgram::attach_clients(const AttachTarget& port, std::uint32_t node) {
    PROMTACT_TRY(include_clients(port.index(), node));
    return attach_without_rules(port);
}

Result<void> PortProgram::include_clients(std::uint32_t port_index, std::uint32_t node) {
    PROMTACT_ASSERT(node >= 1 && node <= PROMTACT_PORT_NODES);
    SharedWord(table().clients).store(node);
    const int nodes = bpf_map__fd(skeleton_->maps.promtact_nodes);
    if (bpf_map_update_elem(nodes, &port_index, &node, 0) != 0)
        return Error::from_errno(errno, "register the clients' port");
    return {};
}

void PortProgram::divert_to(std::uint32_t interface_index) noexcept {
    SharedWord(table().tap_index).store(interface_index);
}

void PortProgram::prepare(std::uint32_t slot, const promtact_rule& rule) noexcept {
    PROMTACT_ASSERT(slot < PROMTACT_PORT_RULES && rule.kind <= PROMTACT_RULE_RELAY);
    const promtact_u64 bit = promtact_u64{1} << slot;
    PROMTACT_ASSERT((table().active & bit) == 0);
    SharedWord(table().of_kind[table().rules[slot].kind]).fetch_and(~bit);
    SharedWord(table().of_kind[rule.kind]).fetch_or(bit);
    SharedWord(table().limiting).fetch_and(~bit);
    if (rule.reach == PROMTACT_REACH_LIMIT) SharedWord(table().limiting).fetch_or(bit);
    SharedWord(table().fired[slot]).store(0);
    SharedWord(table().seen[slot]).store(0);
    table().rules[slot] = rule;
    std::ranges::fill(table().bursts[slot], 0);
    catch_up_bursts(slot);
}

// As in the simulator, a chain starts at packet 0 of its link, whenever the fault starts. The
// program can only catch up a bounded distance.
void PortProgram::catch_up_bursts(std::uint32_t slot) noexcept {
    const promtact_rule& rule = table().rules[slot];
    if (rule.kind != PROMTACT_RULE_BURST) return;
    for (std::uint32_t link = 0; link < PROMTACT_PORT_LINKS; ++link) {
        const std::uint32_t from = link / PROMTACT_PORT_NODES + 1;
        const std::uint32_t to = link % PROMTACT_PORT_NODES + 1;
        const std::uint64_t count = packets(from, to);
        if (count == 0) continue;
        const promtact_u64 stream = promtact_choose_stream(
            rule.seed, PROMTACT_PURPOSE_BURST_STATE, promtact_link(from, to));
        promtact_u64& chain = table().bursts[slot][link];
        while (chain >> PROMTACT_BURST_HISTORY < count)
            chain = promtact_burst_next(chain, stream, rule.enter_ppm, rule.leave_ppm);
    }
}

void PortProgram::activate(std::uint64_t slots) noexcept {
    const promtact_u64 starting = slots & ~table().active;
    for (std::uint32_t slot = 0; slot < PROMTACT_PORT_RULES; ++slot)
        if ((starting >> slot & 1) != 0) catch_up_bursts(slot);
    SharedWord(table().active).store(slots);
}

void PortProgram::silence(std::uint64_t nodes) noexcept {
    SharedWord(table().silent).store(nodes);
}

void PortProgram::watch_tcp() noexcept {
    SharedWord(table().watches_tcp).store(1);
}

bool PortProgram::only_refused(std::uint16_t port) const noexcept {
    return std::atomic_ref(table().refused[port]).load() != 0 &&
           std::atomic_ref(table().accepted[port]).load() == 0;
}

std::uint64_t PortProgram::fired(std::uint32_t slot) const noexcept {
    PROMTACT_ASSERT(slot < PROMTACT_PORT_RULES);
    return SharedWord(table().fired[slot]).load();
}

std::uint64_t PortProgram::seen(std::uint32_t slot) const noexcept {
    PROMTACT_ASSERT(slot < PROMTACT_PORT_RULES);
    return SharedWord(table().seen[slot]).load();
}

bool PortProgram::hit_port(
    std::uint32_t slot, std::uint32_t from, std::uint32_t to) const noexcept {
    PROMTACT_ASSERT(slot < PROMTACT_PORT_RULES);
    PROMTACT_ASSERT(from - 1 < PROMTACT_PORT_NODES && to - 1 < PROMTACT_PORT_NODES);
    return table().rules[slot].port != 0 &&
           SharedWord(table().bursts[slot][(from - 1) * PROMTACT_PORT_NODES + to - 1]).load() != 0;
}

std::uint64_t PortProgram::packets(std::uint32_t from, std::uint32_t to) const noexcept {
    PROMTACT_ASSERT(from - 1 < PROMTACT_PORT_NODES && to - 1 < PROMTACT_PORT_NODES);
    return SharedWord(table().packets[(from - 1) * PROMTACT_PORT_NODES + to - 1]).load();
}

std::uint64_t PortProgram::diverted() const noexcept {
    return SharedWord(table().diverted).load();
}

std::uint64_t PortProgram::errors() const noexcept {
    return SharedWord(table().errors).load();
}

} // namespace promtact::ebpf
