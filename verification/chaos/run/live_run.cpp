// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <thread>
#include <utility>

#include <promtact/base/os/private_files.hpp>
#include <promtact/scenario/kernel.hpp>

#include "checks_internal.hpp"
#include "cluster_control_internal.hpp"
#include "conclusion_internal.hpp"
#include "faults/actions_internal.hpp"
#include "faults/connections_internal.hpp"
#include "live/requests_internal.hpp"
#include "live_run_internal.hpp"
#include "plan/node_names_internal.hpp"
#include "user/test_process_internal.hpp"

namespace promtact::chaos {
namespace {

// Each phase returns false after it has added the reason to the report.
class LiveRun {
  public:
    LiveRun(
        const Plan& plan, const RunOptions& options, Network& network, PhaseClock& clock,
        Observed& report, const KeepsDisks& keeps_disks)
        : plan_(plan), options_(options), network_(network), clock_(clock), report_(report),
          keeps_disks_(keeps_disks) {}

    Result<void> run() {
        PROMTACT_TRY(nodes_.open_traps());
        PROMTACT_TRY(nodes_.open_deployment());
        if (awaits_contact_) PROMTACT_TRY(contact_.open(fabric_));
        for (Node& node : nodes_)
            if (plan_.cluster.disk) PROMTACT_TRY(node.create_disk());
        if (start()) {
            std::optional<sandbox::Sandbox> command;
            const bool survived = inject(command);
            requests_.stop();
            contact_.pause_probes(false);
            clock_.enter(&PhaseTimes::recovery_ns);
            const bool tears_down = command && options_.interrupted();
            if (!tears_down) command.reset();
            const bool healed = monitor_.succeeded(nemesis_.heal(driver_.now_ns()));
            if (tears_down) tear_down(*command);
            command.reset();
            const bool test_passed = awaits_contact_ && report_.command_exit == 0;
            if (survived && healed && (options_.command.empty() || test_passed)) recover();
            report_.duration_ns = driver_.now_ns();
            if (options_.observe) report_.ports = ports_in_use(fabric_);
        }
        stop_clients();
        PROMTACT_TRY(load_->fit());
        const bool checks = !plan_.cluster.checks.empty() && load_->has_history() &&
                            report_.load_end_ns && report_.problems.empty();
        if (!checks) kill_nodes();
        if (must_start_again(plan_, report_)) return {};
        check(checks);
        clock_.enter(&PhaseTimes::teardown_ns);
        return keeps_disks_(report_) ? save_disks() : Result<void>{};
    }

  private:
    bool start() {
        const auto add_clients = [this] { return load_->add_clients(contact_); };
        const auto healthy = [this] { return monitor_.healthy(); };
        if (!monitor_.succeeded(nodes_.prepare())) return false;
        clock_.enter(&PhaseTimes::startup_ns);
        return monitor_.succeeded(nodes_.start_missing()) &&
               monitor_.await("at startup", [this] { return nodes_.waiting_for(); }) &&
               monitor_.succeeded(
                   netns::run_inside(fabric_.host(netns::Fabric::clients), add_clients)) &&
               await_clients() && load_->try_fresh_keys(healthy) && load_->try_padding(healthy);
    }

    bool await_clients() {
        const auto clients_and_leader = [this]() -> std::string {
            std::string client = driver_.waiting_for();
            return client.empty() && load_->needs_leader() ? nodes_.leaders().missing() : client;
        };
        if (monitor_.await("at startup", clients_and_leader)) return true;
        if (report_.worst() == Verdict::stuck && !plan_.cluster.status && driver_.completed() > 0) {
            report_.causes.emplace_back(
                R"(other clients were served; if followers refuse requests, set "status": true )"
                "and let the client report the leader");
        }
        return false;
    }

    bool inject(std::optional<sandbox::Sandbox>& command) {
        options_.progress("the cluster is ready");
        nodes_.note_unwatched(report_);
        for (const Untested& one : report_.missed) {
            if (!std::ranges::contains(plan_.cluster.leave_out, one.item))
                options_.progress("the run cannot pass: " + one.text());
        }
        for (Node& node : nodes_)
            node.outside().begin_load();
        if (awaits_contact_ && !await_contact(command)) {
            load_->begin();
            return report_.problems.empty();
        }
        // Without that wait, faults that start at step 0 are in force before the first request.
        const bool started = monitor_.succeeded(nemesis_.advance(0, monitor_.leader()));
        contact_.take(); // what it sent meanwhile may have come before those faults
        clock_.enter(&PhaseTimes::workload_ns);
        load_->begin();
        monitor_.begin();
        live::ClusterControl control(context_, network_);
        if (!started || !monitor_.succeeded(control.open())) return false;
        if (!options_.command.empty() && !command && !start_command(command)) return false;
        const std::uint64_t tick = plan_.scenario.tick_ns;
        while (monitor_.healthy()) {
            monitor_.track_leader();
            const std::uint64_t now = driver_.now_ns();
            note_contact(now);
            load_->pace(now);
            const Step step = nemesis_.step_at(now);
            if (!monitor_.succeeded(nemesis_.advance(now, monitor_.leader()))) return false;
            control.serve(monitor_.leader());
            actions_.advance(monitor_.leader());
            note_contact(now); // likewise
            load_->offer(now, step, monitor_.leader());
            for (const Event& event : actions_.take_events())
                nemesis_.announce(event, driver_.now_ns());
            if (command &&
                !poll_command(*command, report_.command_end_ns.emplace(driver_.now_ns())))
                return false;
            if (report_.command_exit) note_contact(driver_.now_ns());
            if (command ? report_.command_exit.has_value() : step.value() >= plan_.scenario.steps)
                return true;
            const std::uint64_t to_next_step = tick - driver_.now_ns() % tick;
            nemesis_.wait(
                std::clamp<std::uint64_t>(to_next_step, 500'000, 10'000'000), monitor_.leader());
        }
        return false;
    }

    void tear_down(sandbox::Sandbox& command) {
        if (options_.command_signal() == SIGKILL) return;
        monitor_.succeeded(nodes_.start_missing());
        live::ClusterControl control(context_, network_);
        monitor_.succeeded(control.open());
        const auto serve = [&] { control.serve(monitor_.leader()); };
        end_test(command, options_.command_signal, serve, options_.progress);
    }

    // The leader probes share the test's host, so they rest unless something needs the leader.
    Result<void> watch_requests() {
        if (!options_.list_requests && plan_.connection_faults.empty()) return {};
        contact_.pause_probes(
            plan_.faults.size() == plan_.connection_faults.size() && plan_.cluster.actions.empty());
        return requests_.start(
            network_, {.kind = FaultKind::split, .a = {scenario::clients_host}},
            netns::Fabric::clients);
    }

    bool start_command(std::optional<sandbox::Sandbox>& command) {
        if (!monitor_.succeeded(watch_requests())) return false;
        auto sandbox = nodes_.start_command();
        if (!monitor_.succeeded(sandbox)) return false;
        command.emplace(*std::move(sandbox));
        report_.command_end_ns = awaits_contact_ ? 0 : driver_.now_ns();
        return true;
    }

    // Also returns false if the command exits before the awaited request.
    bool await_contact(std::optional<sandbox::Sandbox>& command) {
        clock_.enter(&PhaseTimes::workload_ns);
        const std::uint64_t began_ns = driver_.now_ns();
        contact_.begin();
        if (!start_command(command)) return false;
        for (; monitor_.healthy(); std::this_thread::sleep_for(std::chrono::milliseconds(2))) {
            monitor_.track_leader();
            report_.command_lead_ns = driver_.now_ns() - began_ns;
            if (!monitor_.succeeded(nodes_.start_missing())) return false;
            if (!poll_command(*command, report_.command_lead_ns)) return false;
            contact_.take();
            if (contact_.requests() >= plan_.cluster.await_requests) {
                report_.contacts_ns = {0};
                return true;
            }
            if (report_.command_exit) break;
        }
        return false;
    }

    // For a fault on `ready`, the runner probes each node that starts.
    void note_contact(std::uint64_t now_ns) {
        const auto on_ready = [](const auto& timing) {
            return timing.second.on && timing.second.on->kind == EventKind::ready;
        };
        const auto probed = [&](std::uint32_t id) {
            return nodes_[id].any_starting() && std::ranges::any_of(plan_.timings, on_ready);
        };
        if (!std::ranges::all_of(contact_.take(), probed) && report_.contacts_ns.back() != now_ns)
            report_.contacts_ns.push_back(now_ns);
    }

    bool poll_command(sandbox::Sandbox& command, std::uint64_t now) {
        requests_.serve_marks();
        return chaos::poll_command(plan_, options_, command, now, report_);
    }

    // Each action has its own time limit.
    bool finish_actions() {
        if (actions_.done()) return monitor_.healthy();
        const auto stalled = stalled_connections(fabric_);
        if (!monitor_.succeeded(stalled)) return false;
        actions_.end_faults(time_to_notice(*stalled));
        for (; monitor_.healthy(); std::this_thread::sleep_for(std::chrono::milliseconds(10))) {
            if (actions_.done()) return true;
            monitor_.track_leader();
            if (monitor_.succeeded(nodes_.start_missing())) actions_.advance(monitor_.leader());
        }
        return false;
    }

    // A peer of a node that lost power may learn of it only from a keepalive probe, and a
    // connection resumes after a partition only at its next retransmission.
    void recover() {
        if (!finish_actions()) return;
        options_.progress(
            awaits_contact_ ? "all faults healed" : "all faults healed; reading back");
        const auto stalled = stalled_connections(fabric_);
        if (!monitor_.succeeded(stalled)) return;
        monitor_.be_patient(time_to_notice(*stalled));
        read_back();
        if (report_.worst() != Verdict::stuck) return;
        const auto still = stalled_connections(fabric_);
        if (still) report_.causes = describe_half_open(*stalled, *still);
    }

    void read_back() {
        constexpr std::string_view when = "after the faults healed";
        const auto nodes = [this]() -> Result<std::string> {
            PROMTACT_TRY(nodes_.start_missing());
            return nodes_.waiting_for();
        };
        // A node may still lose data while it starts, so the read-back waits for all of them.
        if (!monitor_.await(when, nodes) || !options_.command.empty()) return;
        report_.load_end_ns = driver_.now_ns();
        clock_.enter(&PhaseTimes::read_back_ns);
        load_->read_back([&](const Pending& pending) { return monitor_.await(when, pending); });
    }

    void stop_clients() {
        clock_.enter(&PhaseTimes::teardown_ns);
        driver_.stop();
        nodes_.expect_end();
        // A client may have broken in its last request, which can be the cause of being stuck.
        if (report_.problems.empty() || report_.worst() == Verdict::stuck) monitor_.healthy();
        if (!report_.exits.empty()) monitor_.await_more_exits();
        monitor_.note_last_violations();
        for (const Node& node : nodes_)
            if (report_.worst() == Verdict::stuck) node.add_complaints(report_.causes);
        report_.faults = nemesis_.reports();
        requests_.add_to(report_, driver_.now_ns());
        report_.padded_bytes = driver_.padded_bytes();
        report_.events = nemesis_.seen_events();
        report_.allowed_exits = nodes_.allowed_exits();
        report_.leader_overlaps = find_leader_overlaps(driver_.tenures(), plan_.cluster);
    }

    // The scenario's own checks follow that of the history, and may ask the nodes.
    void check(bool own_checks) {
        clock_.enter(&PhaseTimes::check_ns);
        report_.ended_early = !report_.problems.empty();
        report_.network = network_.statistics();
        report_.command_requests = contact_.requests();
        conclude_run(context_, *load_, monitor_, actions_.with_stops(nemesis_.kills_ns()));
        if (awaits_contact_ && report_.command_exit == 0) require_contact(plan_, options_, report_);
        if (own_checks) {
            monitor_.succeeded(run_checks(
                plan_, options_, nodes_, [this] { monitor_.note_exits(); }, report_));
            monitor_.note_exits();
            monitor_.note_last_violations();
            kill_nodes();
        }
        live::require_live_faults(nemesis_, report_);
    }

    // The disks stay, in case the verdict needs them saved.
    void kill_nodes() {
        nodes_.kill_all();
        nodes_.report_unmodelled(report_);
    }

    Result<void> save_disks() {
        return create_privately([this]() -> Result<void> {
            if (plan_.cluster.disk) std::ranges::for_each(nodes_, &Node::save_disk);
            return {};
        });
    }

    const Plan& plan_;
    const RunOptions& options_;
    Network& network_;
    PhaseClock& clock_;
    Observed& report_;
    const KeepsDisks& keeps_disks_;
    const netns::Fabric& fabric_ = network_.fabric();
    Nodes nodes_{plan_, options_, fabric_};
    const bool awaits_contact_ = plan_.cluster.await_contact && !options_.command.empty();
    ContactWatch contact_{};
    RequestWatch requests_{plan_};
    workload::Driver driver_{plan_.scenario.seed};
    Nemesis nemesis_{plan_, options_, network_, nodes_, driver_};
    Actions actions_{
        plan_, options_, fabric_, nodes_, driver_, report_, [this] { return nemesis_.reports(); }};
    RunContext context_{plan_, options_, fabric_, nodes_, driver_, nemesis_, report_};
    std::unique_ptr<RunWorkload> load_ = RunWorkload::create(context_);
    Monitor monitor_{context_, *load_};
};

} // namespace

bool must_start_again(const Plan& plan, const Observed& report) {
    return !plan.cluster.fresh_keys && !report.no_fresh_keys.empty() && report.violations.empty();
}

Result<void> run_live(
    const Plan& plan, const RunOptions& options, Network& network, PhaseClock& clock,
    Observed& report, const KeepsDisks& keeps_disks) {
    clock.enter(&PhaseTimes::machines_ns);
    report.node_names = node_names_of(plan);
    return LiveRun(plan, options, network, clock, report, keeps_disks).run();
}

} // namespace promtact::chaos
