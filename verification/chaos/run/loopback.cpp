// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors

#include <promtact/base/text/format.hpp>

#include "conclusion_internal.hpp"
#include "faults/relay_internal.hpp"
#include "live/forwarder_internal.hpp"
#include "live/link_faults_internal.hpp"
#include "live/own_name_internal.hpp"
#include "live/requests_internal.hpp"
#include "live_run_internal.hpp"
#include "user/test_process_internal.hpp"

namespace promtact::chaos {
namespace loopback {
namespace {

Result<sandbox::Sandbox>
start(const RunOptions& options, const netns::Namespace& where, Observed& report) {
    process::Options test = sandbox::foreground(options.command);
    if (options.unattended)
        test = {.argv = options.command, .log = options.out / "logs/command.log"};
    const auto hide = hide_nodes_files(options.out, options.unattended);
    return live::with_own_name(
        [&] { return start_test(where, test, options.invoker, hide); },
        [&report](const std::string& warning) { report.warnings.push_back(warning); });
}

// A test that expects errors may pass without ever having reached its server.
void require_requests(const Plan& plan, const Network& network, Observed& report) {
    constexpr std::size_t warnings_max = 3;
    for (std::uint16_t port = 1; port != 0 && report.warnings.size() < warnings_max; ++port) {
        if (!network.only_refused(port)) continue;
        report.warnings.push_back(format_text(
            "every connection to port {0} was refused; for a server on the host, add --forward {0}",
            port));
    }
    if (!report.requests.empty()) return;
    report.miss(
        {"requests", report.after_begin ? "the test made no request after `chaos begin`"
                     : plan.cluster.loopback->ports.empty()
                         ? "the test made no TCP connection on localhost"
                         : "the test made no TCP connection to a port of --port"});
}

} // namespace
} // namespace loopback

Result<void>
run_on_loopback(const Plan& plan, const RunOptions& options, Network& network, Observed& report) {
    const netns::Namespace& where = network.fabric().host(live::near_end);
    PROMTACT_TRY_ASSIGN(const auto detour, live::detour_localhost(network.fabric()));
    network.watch_tcp();
    RequestWatch requests(plan);
    PROMTACT_TRY(requests.start(
        network,
        {.kind = FaultKind::link, .a = {NodeId(live::far_end)}, .b = {NodeId(live::near_end)}},
        live::near_end));
    live::Forwarder forwarder;
    const std::vector<std::uint16_t>& ports = plan.cluster.loopback->forward;
    PROMTACT_TRY(forwarder.start(where, {ports.begin(), ports.end()}, options.invoker));
    PROMTACT_TRY_ASSIGN(sandbox::Sandbox test, loopback::start(options, where, report));
    const auto now_ns = [began = monotonic_ns()] { return monotonic_ns() - began; };
    while (poll_command(plan, options, test, now_ns(), report) && !report.command_exit) {
        if (options.interrupted()) {
            report.add(Verdict::invalid, "the run was interrupted");
            requests.stop();
            end_test(
                test, options.command_signal, [] {}, options.progress);
            break;
        }
        requests.serve_marks(std::chrono::milliseconds(5));
    }
    report.command_end_ns = report.duration_ns = now_ns();
    test.kill();
    for (const auto& [id, fault] : plan.faults)
        report.faults.push_back({.fault = fault});
    requests.add_to(report, now_ns());
    requests.stop();
    for (std::string& warning :
         forwarder.finish(live::Forwarder::usual_patience, options.interrupted))
        report.warnings.push_back(std::move(warning));
    if (const auto port = forwarder.refused_port(); port && report.command_exit == 0) {
        report.miss({"--forward", format_text("the test never reached the host's port {}", *port)});
    }
    report.network = network.statistics();
    report.ended_early = !report.problems.empty();
    conclude_command(options, report);
    loopback::require_requests(plan, network, report);
    return {};
}

} // namespace promtact::chaos
