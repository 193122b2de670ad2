// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <charconv>
#include <cmath>
#include <thread>

#include <unistd.h>

#include <fmt/core.h>

#include <promtact/base/durations.hpp>
#include <promtact/base/held_disks.hpp>
#include <promtact/chaos/network.hpp>
#include <promtact/chaos/sandbox.hpp>
#include <promtact/ebpf/fault_program.hpp>
#include <promtact/harness/long_run.hpp>
#include <promtact/harness/word.hpp>

#include "chaos.hpp"

namespace promtact::harness {
namespace chaos_link {
namespace {

constexpr std::uint32_t near_end = 1;
constexpr std::uint32_t far_end = 2;
constexpr std::uint32_t loss_id = 0;
constexpr std::uint32_t delay_id = 1;
constexpr std::uint32_t tc_drop_id = chaos::Network::background_id;
constexpr std::uint32_t tc_corrupt_id = tc_drop_id + 1;

Error bad_flag(std::string_view flag, const std::string& text, std::string_view wanted) {
    return {Errc::invalid_argument, 0, fmt::format("--{} {} is not {}", flag, shown(text), wanted)};
}

// Takes a number from the front of the text; NaN if there is none.
double take_decimal(std::string_view& text) {
    double number = std::nan("");
    const char* end = std::from_chars(text.data(), text.data() + text.size(), number).ptr;
    text.remove_prefix(static_cast<std::size_t>(end - text.data()));
    return number;
}

Result<std::uint32_t> percent_as_ppm(std::string_view flag, const std::string& text) {
    std::string_view rest = text;
    const double percent = take_decimal(rest);
    if (percent >= 0 && percent <= 100 && (rest.empty() || rest == "%"))
        return static_cast<std::uint32_t>(std::lround(percent * 10'000));
    return bad_flag(flag, text, "a percentage from 0 to 100");
}

// Also accepts a fraction, such as 1.5s, as Go's flags do.
Result<std::uint64_t> delay_as_ns(const std::string& text) {
    std::string_view unit = text;
    double count = 1;
    auto length = parse_duration(text);
    if (!length) {
        count = take_decimal(unit);
        length = parse_duration(fmt::format("1{}", unit));
    }
    const double ns = length ? count * static_cast<double>(length->count()) : -1;
    if (ns >= 0 && ns <= 60e9) return static_cast<std::uint64_t>(std::llround(ns));
    return bad_flag("delay", text, "a duration from 0 to 1m, such as 25ms");
}

Result<std::optional<ebpf::IpAddress>>
blocked_address(std::string_view flag, const std::string& text) {
    if (text.empty()) return std::optional<ebpf::IpAddress>();
    const auto parsed = ebpf::IpAddress::parse(text);
    if (!parsed) return bad_flag(flag, text, "an IP address");
    return std::optional(*parsed);
}

Result<int> hold(const netns::Fabric& fabric, const std::vector<std::string>& command) {
    constexpr std::chrono::milliseconds interval{50};
    const auto path = [&fabric](std::uint32_t end) {
        return fmt::format("/proc/{}/fd/{}", ::getpid(), fabric.host(end).fd());
    };
    fmt::print(
        stderr,
        "the link is up until {}\n  host 192.0.2.1: nsenter --net={}\n  peer 192.0.2.2: nsenter "
        "--net={}\n",
        command.empty() ? "SIGINT or SIGTERM" : "the command exits", path(near_end), path(far_end));
    if (command.empty()) {
        while (!InterruptGuard::seen())
            std::this_thread::sleep_for(interval);
        return 0;
    }
    PROMTACT_TRY_ASSIGN(
        auto sandbox, chaos::Sandbox::start(fabric.host(near_end), chaos::foreground(command)));
    while (!InterruptGuard::seen())
        if (const auto code = sandbox.exit_code(interval)) return *code;
    return exit_interrupted;
}

} // namespace
} // namespace chaos_link

struct ChaosLink::Policy {
    ebpf::FaultPolicy hooks{};
    std::uint32_t loss_ppm = 0;
    std::uint32_t tc_drop_ppm = 0;
    std::uint32_t tc_corrupt_ppm = 0;
    std::uint64_t delay_ns = 0;
};

ChaosLink::ChaosLink(FlagSet& flags) {
    flags.text("delay=DURATION", delay_, "one link: delay of packets that leave the peer");
    flags.text("loss=PERCENT", loss_, "one link: percent lost after they leave the peer");
    flags.text(
        "xdp-drop=PERCENT", xdp_drop_, "one link: percent dropped at the peer's XDP ingress");
    flags.text(
        "tc-drop=PERCENT", tc_drop_, "one link: percent of the peer's packets dropped by TC");
    flags.text(
        "tc-corrupt=PERCENT", tc_corrupt_,
        "one link: percent of the peer's packets corrupted by TC");
    flags.text("block-source=ADDRESS", block_source_, "one link: source address dropped at XDP");
    flags.text(
        "block-destination=ADDRESS", block_destination_, "one link: destination dropped at XDP");
    flags.text(
        "bpf-object=FILE", bpf_object_, "one link: ignored, since the programs are built in");
}

Result<ChaosLink::Policy> ChaosLink::policy(std::uint64_t seed) const {
    using namespace chaos_link;
    Policy out;
    ebpf::FaultPolicy& hooks = out.hooks;
    hooks.seed = seed;
    hooks.xdp_link = promtact_link(near_end, far_end);
    PROMTACT_TRY_ASSIGN(out.delay_ns, delay_as_ns(delay_));
    PROMTACT_TRY_ASSIGN(out.loss_ppm, percent_as_ppm("loss", loss_));
    PROMTACT_TRY_ASSIGN(hooks.xdp_drop_ppm, percent_as_ppm("xdp-drop", xdp_drop_));
    PROMTACT_TRY_ASSIGN(out.tc_drop_ppm, percent_as_ppm("tc-drop", tc_drop_));
    PROMTACT_TRY_ASSIGN(out.tc_corrupt_ppm, percent_as_ppm("tc-corrupt", tc_corrupt_));
    PROMTACT_TRY_ASSIGN(hooks.blocked_source, blocked_address("block-source", block_source_));
    PROMTACT_TRY_ASSIGN(
        hooks.blocked_destination, blocked_address("block-destination", block_destination_));
    return out;
}

Result<int> ChaosLink::run(std::uint64_t seed, const std::vector<std::string>& command) const {
    using namespace chaos_link;
    PROMTACT_TRY_ASSIGN(const Policy wanted, policy(seed));
    if (!bpf_object_.empty())
        fmt::print(stderr, "--bpf-object is ignored: the programs are built in\n");
    const std::vector<UniqueFd> disks = hold_mounted_disks();
    const chaos::NetworkOptions options{.nodes = 2, .seed = seed, .relay = wanted.delay_ns > 0};
    PROMTACT_TRY_ASSIGN(chaos::Network network, chaos::Network::create(options));
    const std::vector from{NodeId(far_end)};
    network.start(
        loss_id, {.kind = FaultKind::loss, .a = from, .params = LossParams{Ppm(wanted.loss_ppm)}});
    // Not at the peer's own egress, where TCP is neither segmented nor checksummed yet.
    const LossParams drop{Ppm(wanted.tc_drop_ppm)};
    network.start(tc_drop_id, {.kind = FaultKind::loss, .a = from, .params = drop});
    const CorruptParams corrupt{.probability = Ppm(wanted.tc_corrupt_ppm)};
    network.start(tc_corrupt_id, {.kind = FaultKind::corrupt, .a = from, .params = corrupt});
    const DelayParams delay{.base = {FaultDuration::Unit::nanoseconds, wanted.delay_ns}};
    if (options.relay)
        network.start(delay_id, {.kind = FaultKind::delay, .a = from, .params = delay});
    network.commit();

    const netns::Fabric& fabric = network.fabric();
    PROMTACT_TRY_ASSIGN(
        const auto target,
        ebpf::AttachTarget::verify(fabric.host(far_end).fd(), fabric.interface(far_end)));
    PROMTACT_TRY_ASSIGN(ebpf::FaultProgram program, ebpf::FaultProgram::load());
    PROMTACT_TRY(program.write(wanted.hooks));
    PROMTACT_TRY(program.attach_xdp(target, ebpf::XdpMode::native));

    PROMTACT_TRY_ASSIGN(const int code, chaos_link::hold(fabric, command));
    PROMTACT_TRY_ASSIGN(const ebpf::FaultCounters counts, program.counters());
    fmt::print(
        stderr,
        "packets hit: delay={} loss={} xdp-drop={} tc-drop={} tc-corrupt={} block-source={} "
        "block-destination={}\n",
        network.fired(delay_id), network.fired(loss_id), counts[PROMTACT_COUNT_XDP_LOST],
        network.fired(tc_drop_id), network.fired(tc_corrupt_id),
        counts[PROMTACT_COUNT_XDP_BLOCKED_SOURCE], counts[PROMTACT_COUNT_XDP_BLOCKED_DESTINATION]);
    return code;
}

} // namespace promtact::harness
