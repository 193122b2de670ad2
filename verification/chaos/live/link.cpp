// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The life of one link: its namespaces, the user's command, and the requests that arrive meanwhile.
#include <csignal>
#include <thread>

#include <unistd.h>

#include <fmt/core.h>

#include <promtact/base/held_disks.hpp>
#include <promtact/base/job_limits.hpp>
#include <promtact/base/shell_word.hpp>
#include <promtact/chaos/sandbox.hpp>
#include <promtact/ebpf/port_program.hpp>
#include <promtact/netns/loopback.hpp>

#include "channel_internal.hpp"
#include "forwarder_internal.hpp"
#include "link_faults_internal.hpp"
#include "own_name_internal.hpp"
#include "user/test_process_internal.hpp"

namespace promtact::chaos {
namespace live {
namespace {

std::string banner(const LinkOptions& options, const netns::Fabric& fabric) {
    const auto enter = [&](std::uint32_t end) {
        return fmt::format(
            "{}nsenter --net=/proc/{}/fd/{}", options.invoker != nullptr ? "sudo " : "", ::getpid(),
            fabric.host(end).fd());
    };
    const char* until = options.command.empty() ? "SIGINT or SIGTERM" : "the command exits";
    if (options.loopback) {
        const auto forwarded = options.faults.find("forward");
        return fmt::format(
            "a private localhost, {}, is up until {}\n  from another terminal: {}",
            forwarded == options.faults.end() ? "without the host's servers"
                                              : "with the host's port " + forwarded->second,
            until, enter(near_end));
    }
    std::string peer = enter(far_end);
    // The command has a /proc of its own, which lacks this process.
    if (!options.command.empty()) {
        peer = fmt::format(
            "{} chaos peer --run {} --\n    or, from another terminal: {}",
            shell_word(process::this_program().string()), ::getpid(), peer);
    }
    return fmt::format(
        "the link is up until {}\n  host 192.0.2.1: {}\n  peer 192.0.2.2: {}", until,
        enter(near_end), peer);
}

Result<Sandbox> start_command(const LinkOptions& options, const netns::Namespace& where) {
    std::optional<Result<Sandbox>> started;
    const auto start = [&] {
        started.emplace(start_test(where, foreground(options.command), options.invoker));
    };
    options.loopback ? with_own_name(start, options.progress) : start();
    return *std::move(started);
}

Result<int> hold(const LinkOptions& options, const netns::Fabric& fabric, LinkFaults& faults) {
    Channel channel;
    PROMTACT_TRY(channel.listen_inside(fabric.host(near_end)));
    PROMTACT_TRY(channel.listen_inside(fabric.host(far_end)));
    options.progress(banner(options, fabric) + "\n  " + channel.listen_outside());
    const Channel::Handler handler = [&](const Request& request) -> Result<Answer> {
        if (request.verb != Verb::peer) {
            PROMTACT_TRY(faults.change(request));
            return Answer{faults.describe()};
        }
        if (options.loopback) return misuse("with --loopback, start the server on localhost");
        return Answer{.fd = fabric.host(far_end).fd()};
    };
    std::optional<Sandbox> command;
    if (!options.command.empty()) {
        PROMTACT_TRY_ASSIGN(Sandbox started, start_command(options, fabric.host(near_end)));
        command.emplace(std::move(started));
    }
    while (options.signal() == 0) {
        channel.serve(std::chrono::milliseconds(20), handler);
        if (!command) continue;
        if (const auto code = command->exit_code()) return *code;
    }
    if (!command) return 0;
    PROMTACT_TRY(faults.change({.verb = Verb::heal})); // a teardown needs its servers
    end_test(
        *command, options.signal, [&] { channel.serve({}, handler); }, options.progress);
    return 128 + SIGINT;
}

} // namespace
} // namespace live

Result<int> run_link(const LinkOptions& options) {
    PROMTACT_TRY_ASSIGN(const live::LinkPlan plan, live::read_link_plan(options));
    raise_descriptor_limit(); // a forwarded connection takes 2
    const std::vector<UniqueFd> disks = hold_mounted_disks();
    PROMTACT_TRY_ASSIGN(Network network, Network::create({.nodes = 2, .seed = options.seed}));
    const netns::Fabric& fabric = network.fabric();
    const auto target = [&fabric](std::uint32_t end) {
        return ebpf::AttachTarget::verify(fabric.host(end).fd(), fabric.interface(end));
    };
    PROMTACT_TRY_ASSIGN(const ebpf::AttachTarget peer, target(live::far_end));
    std::vector<ebpf::Attachment> detour;
    if (options.loopback) {
        PROMTACT_TRY(netns::prepare_loopback_detour(fabric.host(live::near_end)));
        PROMTACT_TRY_ASSIGN(const ebpf::AttachTarget host, target(live::near_end));
        PROMTACT_TRY_ASSIGN(detour, ebpf::detour_loopback(host, peer));
    }
    live::LinkFaults faults(plan, network);
    PROMTACT_TRY(faults.begin(peer));
    live::Forwarder forwarder;
    PROMTACT_TRY(forwarder.start(fabric.host(live::near_end), plan.forwarded, options.invoker));
    PROMTACT_TRY_ASSIGN(const int code, live::hold(options, fabric, faults));
    // The command's last connection may still be on its way to the forwarder.
    if (!plan.forwarded.empty() && options.signal() == 0) {
        std::this_thread::sleep_for(
            std::min<std::chrono::nanoseconds>(faults.longest_delay(), std::chrono::seconds(5)));
    }
    // The kernel goes on sending for a command that has exited. 2 s allow for 3 retransmissions.
    const auto give_up = [&options, before = options.signal()] {
        return options.command.empty() || before == SIGKILL || options.signal() != before;
    };
    const std::string refusals =
        forwarder.finish(std::chrono::seconds(2) + 2 * faults.longest_delay(), give_up);
    PROMTACT_TRY_ASSIGN(const std::string summary, faults.summary());
    options.progress(summary + refusals);
    return code;
}

} // namespace promtact::chaos
