// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <csignal>

#include "node_internal.hpp"
#include "plan/event_shapes_internal.hpp"
#include "plan/settings_internal.hpp"
#include "records/output_internal.hpp"

namespace promtact::chaos {

void Node::Service::enter(Stage next) {
    const bool idle = stage == Stage::down || stage == Stage::excused;
    switch (next) {
    case Stage::held:
        PROMTACT_ASSERT(!process);
        break;
    case Stage::down:
        PROMTACT_ASSERT(!idle);
        break;
    case Stage::starting:
        PROMTACT_ASSERT(idle);
        break;
    case Stage::ready:
        PROMTACT_ASSERT(stage == Stage::starting);
        break;
    case Stage::excused:
    case Stage::killed:
    case Stage::failed:
        PROMTACT_ASSERT(alive());
    }
    stage = next;
    if (next < Stage::starting) process.reset();
}

Node::Node(Site& site, std::uint32_t id)
    : site_(site), plan_(site.plan), id_(id), settings_(settings_of(plan_.cluster, id)),
      state_(starts_late(plan_.cluster, id) ? State::stopped : State::serving) {
    if (tracers_.shifts()) tracers_.jump(settings_.clock_offset_ns.value_or(0));
    const std::string number = std::to_string(id);
    services_.push_back({std::string(main_process), "node " + number, number});
    for (const auto& [name, sidecar] : settings_.sidecars)
        services_.push_back({name, "sidecar " + name + " of node " + number, number + "-" + name});
    configure();
    if (state_ == State::serving) site.members.insert(id);
    // The paths in a node's files and commands must stay valid when an action changes its root.
    for (const OperatorAction& one : plan_.cluster.actions)
        relocated_ |= one.node == id && one.changes && (one.changes->root || one.changes->user);
}

Result<void> Node::create_disk() {
    PROMTACT_TRY_ASSIGN(disk_, NodeDisk::create(plan_, site_.options.out, id_));
    return {};
}

// Derives the settings of each process from those of the node.
void Node::configure() {
    const NodeSettings& all = settings_;
    Sidecar& server = services_[0].settings = {
        all.command, all.user, all.environment, *all.ready,
        all.after.value_or(std::vector<std::uint32_t>{})};
    server.command.insert(server.command.end(), all.arguments.begin(), all.arguments.end());
    if (plan_.cluster.built_in() && server.ready.port == 0) server.ready.port = service_client_port;
    for (std::size_t i = 1; i < services_.size(); ++i) {
        Sidecar& sidecar = services_[i].settings = all.sidecars.at(services_[i].name);
        if (!sidecar.user) sidecar.user = all.user;
        sidecar.environment.insert(all.environment.begin(), all.environment.end());
    }
}

bool Node::may_start(const Service& service) const {
    if (ordered_down() || given_up() || service.process || service.crashes > 0) return false;
    if (service.stage == Stage::held) return has_turn(service);
    if (service.stage == Stage::excused && disk_ && disk_->impaired()) return false;
    return std::chrono::steady_clock::now() >= service.next_start && !start_may_block();
}

void Node::announce() {
    if (site_.names) site_.names->set_up(id_, services_[0].alive() || may_start(services_[0]));
}

Result<void> Node::start_missing() {
    const bool impaired = disk_ && disk_->impaired();
    for (Service& service : services_) {
        if (service.stage == Stage::killed && service.process->exit_code())
            service.enter(Stage::down);
        service.impaired |= impaired;
        if (ordered_down()) continue;
        if (service.stage == Stage::held) PROMTACT_TRY(release(service));
        if (service.stage == Stage::held || !may_start(service)) continue;
        announce();
        service.impaired = impaired;
        outside_.before_start();
        if (mounts_ && service.is(main_process)) PROMTACT_TRY(mounts_->empty_tmpfs(shares()));
        site_.log_pipes.flush();
        service.log_from = log_size(site_.log("node-" + service.label));
        PROMTACT_TRY_ASSIGN(sandbox::Sandbox started, launch(service, service.settings.command));
        service.process.emplace(std::move(started));
        service.enter(Stage::starting);
        service.probe.port = {};
        service.probe.command.abandon();
        if (service.pauses > 0) service.process->pause();
    }
    return {};
}

bool Node::kill(Service& service) {
    const CpuLimits::Lifted unthrottled(site_.cpu, id_);
    if (disk_ && disk_->may_block()) {
        // A process cannot die while it waits for its disk, and the schedule must go on.
        service.enter(Stage::killed);
        return true;
    }
    service.process->kill();
    // Any other code means that it ended just before; unexpected_exit() then reports it.
    if (service.process->exit_code() != 128 + SIGKILL) return false;
    service.enter(Stage::down);
    return true;
}

bool Node::crash(std::string_view process) {
    std::vector<Service*> hit;
    for (Service& service : services_) {
        if (!service.is(process)) continue;
        ++service.crashes;
        if (service.alive() && !service.process->exit_code()) hit.push_back(&service);
    }
    // All at once, so that none has time to exit because another is gone.
    for (Service* service : hit)
        service->process->send_kill();
    bool any = false;
    for (Service* service : hit)
        any |= kill(*service);
    return any;
}

void Node::hold_down() {
    for (Service& service : services_)
        ++service.crashes;
}

void Node::end_crash(std::string_view process) {
    for (Service& service : services_)
        if (service.is(process)) --service.crashes;
}

void Node::send_kill() {
    if (site_.names) site_.names->set_up(id_, false);
    for (Service& service : services_)
        if (service.process) service.process->send_kill();
    if (init_.current) init_.current->send_kill();
    if (command_ && command_needs_node_) command_->send_kill();
    for (const auto& [sandbox, killed] : users_.running) {
        *killed = true;
        sandbox->send_kill();
    }
}

void Node::kill_all() {
    if (disk_) disk_->release_sync();
    init_.current.reset();
    command_.reset();
    for (Service& service : services_) {
        service.probe = {};
        if (service.process) service.enter(Stage::down);
    }
}

Result<void> Node::power_on(std::optional<std::uint32_t> fault) {
    const CpuLimits::Lifted unthrottled(site_.cpu, id_);
    init_interrupted_ |= services_[0].stage == Stage::held && (init_.current || init_.done > 0);
    init_.current.reset();
    if (command_ && command_needs_node_) {
        command_->kill();
        if (command_->exit_code() == 128 + SIGKILL) command_.reset();
    }
    for (Service& service : services_) {
        service.probe = {};
        if (!service.process) continue;
        service.process->kill();
        // Any other code means that it ended just before; unexpected_exit() then reports it.
        if (service.stage == Stage::killed || service.process->exit_code() == 128 + SIGKILL)
            service.enter(Stage::down);
    }
    outside_.after_power_cut();
    PROMTACT_TRY(boot());
    const Result<void> mounted = disk_->power_on(fault);
    if (mounted) return {};
    Error error = mounted.error();
    error.context = "node " + std::to_string(id_) + ", after its power cut: " + error.context;
    if (error.code != Errc::corrupt || !disk_->damaged() || !plan_.cluster.disk->may_exit)
        return error;
    site_.allowed_exits.push_back(
        "node " + std::to_string(id_) + " has lost its file system, and stays down");
    services_[0].damaged_exits = 2;
    return {};
}

bool Node::pause(std::string_view process) {
    const CpuLimits::Lifted unthrottled(site_.cpu, id_);
    bool any = false;
    for (Service& service : services_) {
        if (service.is(process) && ++service.pauses == 1 && service.process)
            any |= service.process->pause();
    }
    return any;
}

void Node::end_pause(std::string_view process) {
    for (Service& service : services_) {
        if (service.is(process) && --service.pauses == 0 && service.process)
            service.process->resume();
    }
}

bool Node::running() const {
    return services_[0].running();
}

bool Node::given_up() const {
    return std::ranges::any_of(
        services_, [](const Service& one) { return one.damaged_exits >= 2; });
}

bool Node::may_exit_with(std::initializer_list<std::string_view> texts) const {
    return std::ranges::any_of(plan_.cluster.may_exit, [texts](const std::string& part) {
        return std::ranges::any_of(texts, [&part](std::string_view text) {
            return matches_pattern("*" + part + "*", text);
        });
    });
}

// A wrapper script ends a moment after its server, and that is one exit. So a crash counts as a
// worker's only once the process that we started has outlived it.
std::optional<DescribedExit> Node::worker_crash(Service& service) {
    const std::chrono::milliseconds outlived(site_.ending ? 0 : 500);
    if (service.alive()) service.workers.learn_names(service.process->proc());
    while (const std::optional<WorkerCrash> crash = service.workers.take(outlived)) {
        site_.log_pipes.flush();
        const std::filesystem::path log = site_.log("node-" + service.label);
        const ExitNote note = explain_exit(log, service.log_from);
        NodeExit ended{
            .node = id_, .process = crash->program, .code = crash->code, .thread = crash->thread};
        std::string exit = "the worker process `" + crash->program + "` of " + service.title + " " +
                           describe_end(crash->code);
        if (note.crash) { // any other line may be about something else
            ended.log_line = note.line;
            ended.place = find_crash_place(read_log_end(log, service.log_from), note.source);
            exit += note.message;
        }
        const bool disk_fault = service.impaired || (disk_ && disk_->damaged());
        // The kernel keeps 15 bytes of a name.
        const auto is_program = [&](const auto& name) {
            return name.substr(0, 15) == crash->program;
        };
        const bool allowed =
            (disk_fault && plan_.cluster.disk->may_exit) ||
            std::ranges::any_of(plan_.cluster.may_exit, is_program) ||
            may_exit_with({crash->program, crash->thread, note.line, note.source}) ||
            (site_.options.accepts_exit && site_.options.accepts_exit(ended));
        if (!allowed)
            return DescribedExit{ended, exit + "; if that is expected, name it in cluster.mayExit"};
        if (std::ranges::count(site_.allowed_exits, exit) == 0) site_.allowed_exits.push_back(exit);
    }
    return {};
}

std::optional<DescribedExit> Node::unexpected_exit() {
    for (Service& service : services_) {
        if (!service.alive() || !service.process->exit_code()) continue;
        site_.log_pipes.flush();
        const int code = *service.process->exit_code();
        if (code != 0 && code != 128 + stop_signal(service)) service.workers.forget();
        if (take_ordered_exit(service)) continue;
        std::string exit = service.title + " " + describe_end(code);
        if (state_ == State::stopped) exit += " during an orderly stop";
        const std::filesystem::path log = site_.log("node-" + service.label);
        const ExitNote note = explain_exit(log, service.log_from);
        const std::string logged = read_log_end(log, service.log_from);
        const NodeExit ended{id_, service.name, code,
                             0,   note.line,    find_crash_place(logged, note.source)};
        const auto reported = [&](const std::string& sentence) {
            service.enter(Stage::failed);
            return DescribedExit{ended, sentence + note.message};
        };
        const bool disk_fault = service.impaired || (disk_ && disk_->damaged());
        const bool excused = disk_fault && plan_.cluster.disk->may_exit;
        if (!excused && restart_by_policy(service, code, logged)) {
            site_.allowed_exits.push_back(exit + ", and restarts by its policy" + note.message);
            continue;
        }
        const auto accepted = [&] {
            return !excused && site_.options.accepts_exit && site_.options.accepts_exit(ended);
        };
        const bool retries = !site_.started && is_container() && settings_.container->retry_start;
        if (retries || may_exit_with({note.line, note.source}) || accepted()) {
            service.enter(Stage::down); // and restart it, as a supervisor would
            service.next_start = std::chrono::steady_clock::now() + std::chrono::milliseconds(250);
            site_.allowed_exits.push_back(exit + note.message);
            continue;
        }
        if (!disk_fault) return reported(exit);
        exit += " under a disk fault";
        if (!plan_.cluster.disk->may_exit)
            return reported(exit + ", which cluster.disk.mayExit would allow");
        if (!service.impaired) ++service.damaged_exits;
        service.enter(Stage::excused);
        site_.allowed_exits.push_back(exit + (given_up() ? ", and stays down" : "") + note.message);
    }
    for (Service& service : services_)
        if (std::optional<DescribedExit> crash = worker_crash(service)) return crash;
    return {};
}

void Node::report_tracing(Tracing& tracing) const {
    tracing.changed_call |= tracers_.changed_call();
    if (tracers_.shifts()) tracing.only_observed = false;
}

bool Node::sees_workers() const {
    return std::ranges::all_of(services_, [](const Service& one) { return one.workers.works(); });
}

void Node::add_complaints(std::vector<std::string>& sentences) const {
    for (const Service& service : services_) {
        const std::string line =
            last_complaint(site_.log("node-" + service.label), service.log_from);
        if (!line.empty())
            sentences.push_back("the last warning or error of " + service.title + ": " + line);
    }
}

// Returns what is missing; empty if the process is ready.
Result<std::string> Node::probe(Service& service) {
    const Readiness& ready = service.settings.ready;
    if (site_.hosted && service.is(main_process) && !site_.hosted->hub().poll_ready(id_))
        return std::string("the program has not answered its first lines; it must flush each");
    if (ready.port != 0) {
        PROMTACT_TRY_ASSIGN(
            const bool open, service.probe.port.poll(site_.fabric, id_, ready.port));
        if (!open) return "port " + std::to_string(ready.port) + " accepts no connection";
    }
    if (ready.command.empty()) return check_health(service);
    if (ready.in_root && start_may_block()) return std::string("a fault holds its disk");
    process::Options check = program(
        ready.command, plan_.cluster.client_environment, placeholders(View::node),
        "ready-" + service.label);
    place(check);
    std::optional<sandbox::RootProgram> rooted;
    std::function<int()> inside = show_directories();
    if (root_ && ready.in_root) {
        rooted.emplace(*root_, check, shares(), mounts_ ? "/" : sandbox::root_scenario_directory);
        inside = [&rooted] {
            const int error = rooted->enter();
            return error != 0 ? error : rooted->exec();
        };
    }
    const Result<bool> passed = service.probe.command.poll(
        site_.fabric.host(netns::Fabric::clients), check, plan_.cluster.ready_timeout, inside);
    if (!passed) return rooted ? rooted->explain(passed.error()) : passed.error();
    if (*passed) return std::string();
    return check.argv[0] + " " + service.probe.command.outcome() + point_to_log(check.log);
}

bool Node::ready() const {
    return std::ranges::all_of(
        services_, [](const Service& one) { return one.stage == Stage::ready; });
}

Result<void> Node::poll_readiness() {
    const auto now = std::chrono::steady_clock::now();
    for (Service& service : services_) {
        if (service.stage == Stage::ready || !service.running() || now < service.next_probe)
            continue;
        service.next_probe = now + std::chrono::milliseconds(20);
        PROMTACT_TRY_ASSIGN(const std::string missing, probe(service));
        if (missing.empty()) service.enter(Stage::ready);
    }
    return {};
}

bool Node::any_starting() const {
    return std::ranges::any_of(services_, [](const Service& one) {
        return one.stage == Stage::starting && one.running();
    });
}

Result<void> Node::find_obstacle(Obstacle& best) {
    using Kind = Obstacle::Kind;
    if (given_up() || ordered_down()) return {};
    const auto note = [&](Kind kind, const Service& service, std::string text) {
        if (kind <= best.kind) return;
        if (kind == Kind::readiness) text += point_to_log(site_.log("node-" + service.label));
        best = {kind, std::move(text)};
    };
    if (init_.current)
        note(Kind::readiness, services_[0], "init of " + services_[0].title + " to finish");
    for (Service& service : services_) {
        if (service.stage == Stage::held) {
            note(Kind::its_turn, service, service.title + " to start");
        } else if (!service.running()) {
            note(Kind::restart, service, service.title + " to restart");
        } else if (service.stage == Stage::starting) {
            PROMTACT_TRY_ASSIGN(const std::string missing, probe(service));
            if (missing.empty()) service.enter(Stage::ready);
            note(
                missing.empty() ? Kind::none : Kind::readiness, service,
                service.title + " to pass its readiness check at " +
                    site_.fabric.address_of(id_).text() + " (" + missing +
                    "); the node is running");
        }
    }
    if (services_[0].stage == Stage::ready) site_.awaited.erase(id_);
    return {};
}

} // namespace promtact::chaos
