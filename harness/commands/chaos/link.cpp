// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/base/text.hpp>
#include <promtact/chaos/live.hpp>
#include <promtact/chaos/run.hpp>
#include <promtact/cli/fail.hpp>

#include "chaos.hpp"

namespace promtact::harness {

void ChaosFaultFlags::add(FlagSet& flags, const std::string& name, const std::string& help) {
    flags.text(name, values_[name.substr(0, name.find('='))], help);
}

void ChaosFaultFlags::add_faults(FlagSet& flags, const std::string& prefix) {
    add(flags, "delay=DURATION", prefix + "time added to each round trip, such as 25ms");
    add(flags, "jitter=DURATION", prefix + "the delay varies by up to this much");
    add(flags, "loss=PERCENT",
        prefix + "percent of the peer's packets lost; on loopback, of each direction's");
    add(flags, "rate=RATE", prefix + "bandwidth in bit, kbit, mbit or gbit, such as 10mbit");
    flags.flag("cut", cut_, prefix + "drop every packet, so that clients time out");
    flags.flag("reject", reject_, "one link: reset TCP connections, and refuse new ones");
    add(flags, "cut-after=BYTES", "one link: close each connection after this much of its replies");
    add(flags, "direction=WAY", "one link: the faults hit only the requests or replies of --port");
}

void ChaosFaultFlags::add_ports(FlagSet& flags) {
    flags.texts("port=PORTS", ports_, "one link: only these TCP and UDP ports, such as 6379,5432");
}

void ChaosFaultFlags::add_forwarded_ports(FlagSet& flags) {
    flags.texts("forward=PORTS", forwarded_, "with --loopback: TCP ports that lead to the host's");
}

chaos::FaultFlags ChaosFaultFlags::given() const {
    chaos::FaultFlags all = values_;
    all["port"] = strings::joined(ports_, ",");
    all["forward"] = strings::joined(forwarded_, ",");
    std::erase_if(all, [](const auto& flag) { return flag.second.empty(); });
    if (cut_) all.try_emplace("cut");
    if (reject_) all.try_emplace("reject");
    return all;
}

ChaosLink::ChaosLink(FlagSet& flags) {
    flags.flag("loopback", loopback_, "one link: the faults act on the command's own localhost");
    faults_.add_forwarded_ports(flags);
    faults_.add_ports(flags);
    faults_.add_faults(flags, "one link: ");
    faults_.add(flags, "xdp-drop=PERCENT", "one link: percent dropped at the peer's XDP ingress");
    faults_.add(flags, "tc-drop=PERCENT", "one link: percent of the peer's packets dropped by TC");
    faults_.add(
        flags, "tc-corrupt=PERCENT", "one link: percent of the peer's packets corrupted by TC");
    faults_.add(flags, "block-source=ADDRESS", "one link: source address dropped at XDP");
    faults_.add(flags, "block-destination=ADDRESS", "one link: destination dropped at XDP");
}

Result<std::string> ChaosLink::scenario() const {
    if (loopback_) return chaos::loopback_scenario(faults_.given());
    return Error{Errc::invalid_argument, 0, "a search needs -c FILE, or --loopback and a test"};
}

Result<int> ChaosLink::run(std::uint64_t seed, const chaos::RunOptions& run) const {
    return chaos::run_link(
        {.faults = faults_.given(),
         .loopback = loopback_,
         .seed = seed,
         .command = run.command,
         .progress = [](const std::string& text) { print_lines(stderr, text); },
         .signal = [&run] { return run.interrupted() ? run.command_signal() : 0; },
         .invoker = run.invoker});
}

} // namespace promtact::harness
