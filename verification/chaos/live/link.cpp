// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The life of one link: its namespaces, the user's command, and the requests that arrive meanwhile.
#include <csignal>
#include <thread>
#include <utility>

#include <unistd.h>

#include <promtact/base/host/job_limits.hpp>
#include <promtact/base/storage/held_disks.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/shell_word.hpp>
#include <promtact/sandbox/sandbox.hpp>
#include <promtact/sandbox/verdict.hpp>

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
        return format_text(
            "{}nsenter --net=/proc/{}/fd/{}", options.invoker != nullptr ? "sudo " : "", ::getpid(),
            fabric.host(end).fd());
    };
    const char* until = options.command.empty() ? "SIGINT or SIGTERM" : "the command exits";
    if (options.loopback) {
        const auto forwarded = options.faults.find("forward");
        return format_text(
            "a private localhost, {}, is up until {}\n  from another terminal: {}",
            forwarded == options.faults.end() ? "without the host's servers"
                                              : "with the host's port " + forwarded->second,
            until, enter(near_end));
    }
    std::string peer = enter(far_end);
    // The command has a /proc of its own, which lacks this process.
    if (!options.command.empty()) {
        peer = format_text(
            "{} chaos peer --run {} --\n    or, from another terminal: {}",
            shell_word(process::this_program().string()), ::getpid(), peer);
    }
    return format_text(
        "the link is up until {}\n  host 192.0.2.1: {}\n  peer 192.0.2.2: {}", until,
        enter(near_end), peer);
}

Result<sandbox::Sandbox> start_command(const LinkOptions& options, const netns::Namespace& where) {
    const auto start = [&] {
        return start_test(where, sandbox::foreground(options.command), options.invoker);
    };
    const auto warn = [&options](const std::string& text) { options.progress("warning: " + text); };
    return options.loopback ? with_own_name(start, warn) : start();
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
    std::optional<sandbox::Sandbox> command;
    if (!options.command.empty()) {
        PROMTACT_TRY_ASSIGN(
            sandbox::Sandbox started, start_command(options, fabric.host(near_end)));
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

Result<std::string> loopback_scenario(FaultFlags flags) {
    PROMTACT_TRY_ASSIGN(const auto forward, live::take_ports(flags, "forward"));
    PROMTACT_TRY_ASSIGN(const auto ports, live::take_ports(flags, "port"));
    if (!flags.empty())
        return misuse("a search chooses its own faults, so remove --" + flags.begin()->first);
    return format_text(
        R"({{"name": "loopback", "seed": "1", "nodes": 1, "tick": "10ms", "steps": 1, )"
        R"("cluster": {{"loopback": {{"forward": [{}], "ports": [{}]}}}}}})",
        strings::joined(forward, ", "), strings::joined(ports, ", "));
}

Result<int> run_link(const LinkOptions& options) {
    PROMTACT_TRY_ASSIGN(const live::LinkPlan plan, live::read_link_plan(options));
    raise_descriptor_limit(); // a forwarded connection takes 2
    const std::vector<UniqueFd> disks = hold_mounted_disks();
    PROMTACT_TRY_ASSIGN(Network network, Network::create({.nodes = 2, .seed = options.seed}));
    const netns::Fabric& fabric = network.fabric();
    PROMTACT_TRY_ASSIGN(const ebpf::AttachTarget peer, live::target_at(fabric, live::far_end));
    std::vector<ebpf::Attachment> detour;
    if (options.loopback) {
        PROMTACT_TRY_ASSIGN(detour, live::detour_localhost(fabric));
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
    const auto notice = std::chrono::steady_clock::now() + 2 * live::Forwarder::usual_patience;
    bool noticed = false;
    const auto give_up = [&, before = options.signal()] {
        if (std::chrono::steady_clock::now() > notice && !std::exchange(noticed, true))
            options.progress("the command has exited; delivering what it sent, until a signal");
        return options.command.empty() || before == SIGKILL || options.signal() != before;
    };
    const std::vector<std::string> warnings =
        forwarder.finish(live::Forwarder::usual_patience + 2 * faults.longest_delay(), give_up);
    PROMTACT_TRY_ASSIGN(const std::string summary, faults.summary());
    const std::string unmet = faults.unmet();
    const bool vacuous = code == 0 && !options.command.empty() && !unmet.empty();
    if (!unmet.empty()) options.progress((vacuous ? "verdict: vacuous\n  " : "warning: ") + unmet);
    options.progress(summary);
    for (const std::string& warning : warnings)
        options.progress("warning: " + warning);
    return vacuous ? sandbox::exit_code(sandbox::Verdict::vacuous) : code;
}

} // namespace promtact::chaos
