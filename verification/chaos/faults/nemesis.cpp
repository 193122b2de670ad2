// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/scenario/kernel.hpp>

#include "nemesis_internal.hpp"
#include "plan/node_names_internal.hpp"
#include "plan/roles_internal.hpp"

namespace promtact::chaos {
namespace {

// Above the index of any fault in a file, and below Network::background_id.
constexpr std::uint32_t first_repeat_id = 1U << 20;

std::uint64_t time_of(Step step, const Scenario& scenario) {
    return step.value() > UINT64_MAX / scenario.tick_ns ? UINT64_MAX
                                                        : step.value() * scenario.tick_ns;
}

template <class Detail>
const Detail* detail_as(const FaultReport& report) {
    return report.detail ? std::get_if<Detail>(&*report.detail) : nullptr;
}

bool sends_signals(const FaultReport& report) {
    return is_process_fault(report.fault.kind) && !scenario::is_quiet(report.fault) &&
           !report.detail;
}

} // namespace

Nemesis::Nemesis(
    const Plan& plan, const RunOptions& options, Network& network, Nodes& nodes,
    workload::Driver& driver)
    : plan_(plan), options_(options), network_(network), nodes_(nodes), driver_(driver),
      events_(plan, options, nodes) {
    for (const auto& [id, fault] : plan.faults) {
        const auto action = plan.disk_actions.find(id);
        const DiskAction disk =
            action == plan.disk_actions.end() ? DiskAction::none : action->second;
        Entry entry{.id = id, .report = {.fault = fault, .disk = disk}, .planned = entries_.size()};
        if (plan.processes.contains(id)) entry.report.process = plan.processes.at(id);
        if (plan.details.contains(id)) entry.report.detail = plan.details.at(id);
        entry.report.selectors = selectors_in(plan.cluster, fault);
        const auto timing = plan.timings.find(id);
        if (timing != plan.timings.end() && !timing->second.fills_window()) {
            const Cue cue(
                timing->second, time_of(fault.start, plan.scenario),
                time_of(fault.end, plan.scenario));
            if (timing->second.on) entry.report.trigger = describe(*timing->second.on);
            entry.report.only_thread = timing->second.on && timing->second.on->only_thread;
            cued_.emplace(entry.planned, Cued{cue, entry});
        }
        entries_.push_back(std::move(entry));
    }
}

std::optional<Fault> Nemesis::resolve(Fault fault, std::uint32_t leader) const {
    const auto running = [this](std::uint32_t node) { return nodes_[node].running(); };
    if (!nodes_.leaders().select(fault, running)) return std::nullopt;
    return scenario::resolve_roles(std::move(fault), plan_.scenario.nodes, leader, running);
}

bool Nemesis::watches(const Cue& cue, std::uint32_t node, std::uint32_t leader) const {
    if (!cue.timing().on) return false;
    const std::optional<Fault> watched = resolve({.a = cue.timing().on->nodes}, leader);
    return watched && (watched->a.empty() || std::ranges::count(watched->a, NodeId(node)) > 0);
}

// Empty if the fault would hit nothing at the moment.
std::optional<Fault> Nemesis::aim(const Cued& cued, std::uint32_t leader) const {
    Fault planned = cued.fresh.report.fault;
    if (cued.fresh.report.only_thread) {
        if (!nodes_.traps().holds(cued.hold)) return std::nullopt;
        planned.a = {scenario::event_source};
    }
    if (scenario::names_source(planned)) {
        const NodeId source(cued.cue.event()->node);
        if (source.value() == 0) return std::nullopt;
        std::vector meant{source};
        if (cued.cue.timing().on->peers) {
            meant.clear();
            for (const std::uint32_t id : nodes_.members()) {
                const bool alike =
                    role_of(plan_.cluster, id) == role_of(plan_.cluster, source.value());
                if (alike && id != source.value()) meant.emplace_back(id);
            }
            if (meant.empty()) return std::nullopt;
        }
        for (std::vector<NodeId>* side : {&planned.a, &planned.b}) {
            if (std::erase(*side, scenario::event_source) > 0) side->append_range(meant);
        }
    }
    std::optional<Fault> fault = resolve(std::move(planned), leader);
    if (!fault || !sends_signals(cued.fresh.report)) return fault;
    const auto runs = [this](NodeId node) { return nodes_[node.value()].running(); };
    return std::ranges::any_of(fault->a, runs) ? fault : std::nullopt;
}

void Nemesis::announce(const Event& event, std::uint64_t now_ns) {
    for (auto& entry : cued_)
        entry.second.cue.see(event, now_ns);
}

void Nemesis::announce(EventKind kind, const Entry& entry, std::uint64_t now_ns) {
    const auto timing = plan_.timings.find(entries_[entry.planned].id);
    if (timing == plan_.timings.end() || timing->second.name.empty()) return;
    const bool port = detail_as<PortFault>(entry.report) != nullptr;
    const std::vector<NodeId>& nodes = port ? entry.report.fault.b : entry.report.fault.a;
    const bool on_node = !nodes.empty() && nodes[0] != scenario::clients_host;
    announce({kind, on_node ? nodes[0].value() : 0, timing->second.name}, now_ns);
}

void Nemesis::wait(std::uint64_t ns, std::uint32_t leader) {
    const std::uint64_t now = driver_.now_ns();
    const auto wake_at = [&](std::uint64_t time) {
        if (time > now) ns = std::min(ns, time - now);
    };
    for (const Entry& entry : entries_)
        if (entry.active) wake_at(entry.until_ns);
    bool alert = false;
    std::vector<std::uint32_t> syncing;
    for (const auto& entry : cued_) {
        const Cue& cue = entry.second.cue;
        wake_at(cue.due_ns(now).value_or(0));
        if (!cue.timing().on || !cue.listens(cue.timing().on->kind, now)) continue;
        alert = alert || cue.timing().on->kind < EventKind::sync;
        if (cue.timing().on->kind != EventKind::sync) continue;
        for (std::uint32_t id = 1; id <= plan_.scenario.nodes; ++id) {
            if (nodes_[id].running() && watches(cue, id, leader) &&
                std::ranges::count(syncing, id) == 0)
                syncing.push_back(id);
        }
    }
    events_.wait(ns, alert, syncing);
}

void Nemesis::begin(Entry& entry, const Fault& fault, std::uint64_t now_ns) {
    PROMTACT_ASSERT(!entry.report.started);
    entry.report.fault = fault;
    entry.report.started = true;
    entry.report.begin_ns = now_ns;
    entry.active = true;
    announce(EventKind::begin, entry, now_ns);
    if (scenario::is_quiet(fault)) {
        entry.withheld_before = driver_.withheld();
        return driver_.withhold_updates();
    }
    if (entry.report.detail) return begin_detail(entry);
    if (is_network_fault(fault.kind)) network_.start(entry.id, fault);
    if (entry.report.disk == DiskAction::power) {
        for (const NodeId node : fault.a)
            network_.silence(node.value());
    }
    if (fault.kind == FaultKind::clock) move_clocks(entry);
    driver_.expect_loss();
}

std::size_t Nemesis::begin_live(const Fault& fault, std::string command, std::uint64_t now_ns) {
    PROMTACT_ASSERT(is_network_fault(fault.kind));
    PROMTACT_ASSERT(fault.end == end_of_run);
    Entry& entry = entries_.emplace_back();
    entry.id = first_repeat_id + static_cast<std::uint32_t>(entries_.size());
    entry.planned = entries_.size() - 1;
    entry.report.live = true;
    entry.report.trigger = std::move(command);
    begin(entry, fault, now_ns);
    return entry.planned;
}

void Nemesis::end_early(std::size_t index, std::uint64_t now_ns) {
    PROMTACT_ASSERT(entries_.at(index).active);
    end(entries_[index], now_ns);
}

std::map<std::size_t, FaultReport> Nemesis::network_faults() const {
    std::map<std::size_t, FaultReport> found;
    for (std::size_t index = 0; index < entries_.size(); ++index) {
        const Entry& entry = entries_[index];
        if (entry.active && is_network_fault(entry.report.fault.kind)) found[index] = entry.report;
    }
    return found;
}

void Nemesis::begin_detail(const Entry& entry) {
    const Fault& fault = entry.report.fault;
    if (const auto* dns = detail_as<DnsFault>(entry.report))
        nodes_.names()->start(entry.id, fault.a, *dns);
    if (const auto* cpu = detail_as<CpuFault>(entry.report))
        nodes_.cpu().start(entry.id, fault.a, cpu->share);
    if (const auto* port = detail_as<PortFault>(entry.report))
        network_.close_port(entry.id, fault, port->port, port->reject);
    driver_.expect_loss();
}

void Nemesis::end_expired(std::uint64_t now_ns) {
    const Step step = step_at(now_ns);
    for (Entry& entry : entries_) {
        if (!entry.active) continue;
        if (cued_.contains(entry.planned) ? now_ns >= entry.until_ns
                                          : !entry.report.fault.active(step))
            end(entry, now_ns);
    }
}

void Nemesis::begin_scheduled(
    std::uint64_t now_ns, std::uint32_t leader, std::vector<Entry*>& starting) {
    const Step step = step_at(now_ns);
    for (Entry& entry : entries_) {
        if (entry.report.started || cued_.contains(entry.planned)) continue;
        if (plan_.connection_faults.contains(entry.id)) continue; // RequestWatch injects it
        // On a busy host, a short window can pass between two calls. A single event still happens.
        const Fault& planned = entry.report.fault;
        const bool kills = is_process_fault(planned.kind) && planned.kind != FaultKind::pause;
        const bool single =
            kills || planned.kind == FaultKind::clock || entry.report.disk == DiskAction::bitrot;
        const bool overdue = single && next_step_ <= planned.start && planned.start <= step;
        if (!planned.active(step) && !overdue) continue;
        const std::optional<Fault> fault = resolve(planned, leader);
        if (!fault) continue;
        begin(entry, *fault, now_ns);
        starting.push_back(&entry);
    }
    next_step_ = step + 1;
}

void Nemesis::note_trigger(Cued& cued, const Fault& fault, Entry& entry, std::uint64_t now_ns) {
    const Event& event = *cued.cue.event();
    FaultReport& report = entry.report;
    const std::uint64_t late_ms = (now_ns - cued.cue.event_ns()) / 1'000'000;
    report.trigger = late_ms == 0 ? "when " + describe(event)
                                  : format_text("{} ms after {}", late_ms, describe(event));
    report.held = nodes_.traps().holds(cued.hold);
    if (!report.held && is_file_event(event.kind) && cued.cue.timing().on->delay_ns == 0)
        report.trigger += " (the call could not be held)";
    // SIGSTOP would let the thread finish its call.
    const bool pauses_caller = fault.kind == FaultKind::pause && sends_signals(report) &&
                               report.process.empty() &&
                               std::ranges::count(fault.a, NodeId(event.node)) > 0;
    if (pauses_caller) entry.hold = std::exchange(cued.hold, 0);
}

void Nemesis::begin_cued(
    std::uint64_t now_ns, std::uint32_t leader, std::vector<Entry*>& starting) {
    for (auto& [planned, cued] : cued_) {
        if (cued.cue.due_ns(now_ns).value_or(UINT64_MAX) > now_ns) continue;
        const std::optional<Fault> fault = aim(cued, leader);
        // Any other fault waits for its target, and lets the call go on.
        if (!fault && cued.fresh.report.only_thread) cued.cue.drop_event();
        if (!fault) continue;
        Entry* entry = &entries_[planned];
        if (entry->report.started) {
            entry = &entries_.emplace_back(cued.fresh);
            entry->id = first_repeat_id + static_cast<std::uint32_t>(entries_.size());
            entry->report.repeats = planned;
        }
        if (cued.cue.event()) note_trigger(cued, *fault, *entry, now_ns);
        entry->until_ns = cued.cue.begin(now_ns);
        if (fault->kind == FaultKind::clock && cued.cue.timing().length_ns == 0)
            entry->until_ns = now_ns;
        begin(*entry, *fault, now_ns);
        starting.push_back(entry);
    }
}

void Nemesis::arm_traps(std::uint64_t now_ns, std::uint32_t leader) {
    for (const auto& [planned, cued] : cued_) {
        if (!nodes_.traps().has_trap(cued.fresh.id)) continue;
        const bool listens = cued.cue.listens(cued.cue.timing().on->kind, now_ns);
        std::set<std::uint32_t> watched;
        for (std::uint32_t id = 1; listens && id <= plan_.scenario.nodes; ++id)
            if (watches(cued.cue, id, leader)) watched.insert(id);
        nodes_.traps().arm(cued.fresh.id, std::move(watched));
    }
}

Result<void> Nemesis::see_events(std::uint64_t now_ns, std::uint32_t leader) {
    CallTraps& traps = nodes_.traps();
    PROMTACT_TRY_ASSIGN(const std::vector<Event> events, events_.collect(now_ns));
    for (const Event& event : events) {
        traps.offer(event);
        for (auto& [planned, cued] : cued_) {
            Cue& cue = cued.cue;
            if (!cue.listens(event.kind, now_ns) || !watches(cue, event.node, leader)) continue;
            // A trap counts its own events, and the cue only notes the paths that did not match.
            if (!traps.has_trap(cued.fresh.id) || !is_wanted(*cue.timing().on, event))
                cue.see(event, now_ns);
        }
    }
    for (const CallTraps::Hit& hit : traps.take_hits()) {
        for (auto& [planned, cued] : cued_) {
            if (cued.fresh.id != hit.fault) continue;
            PROMTACT_ASSERT(cued.hold == 0);
            cued.hold = hit.hold;
            if (cued.cue.listens(hit.event.kind, now_ns)) cued.cue.accept(hit.event, now_ns);
        }
    }
    return {};
}

void Nemesis::release_calls() {
    for (auto& [planned, cued] : cued_)
        nodes_.traps().release(std::exchange(cued.hold, 0));
    for (Entry& entry : entries_)
        if (!entry.active && entry.hold != 0) nodes_.traps().release(std::exchange(entry.hold, 0));
}

// The traps are armed before a process starts or a thread goes on, so that they see its next call.
Result<void> Nemesis::advance(std::uint64_t now_ns, std::uint32_t leader) {
    PROMTACT_TRY(see_events(now_ns, leader));
    end_expired(now_ns);
    std::vector<Entry*> starting;
    begin_scheduled(now_ns, leader, starting);
    begin_cued(now_ns, leader, starting);
    arm_traps(now_ns, leader);
    // The network first, because killing and starting processes takes milliseconds.
    network_.commit();
    PROMTACT_TRY(hit_disks(starting, now_ns));
    for (Entry* entry : starting) {
        if (entry->report.disk != DiskAction::power) continue;
        note_last_operations(*entry);
        if (entry->report.fault.kind != FaultKind::restart) continue;
        end(*entry, now_ns);
        network_.commit();
    }
    PROMTACT_TRY(events_.follow_files());
    PROMTACT_TRY(nodes_.start_missing());
    for (Entry* entry : starting) {
        const bool on_disk = entry->report.disk != DiskAction::none;
        if (sends_signals(entry->report) && !on_disk) hit_processes(*entry);
        const double seconds = static_cast<double>(now_ns) / 1e9;
        options_.progress(
            format_text("{:6.2f} s  {}", seconds, entry->report.name()) +
            names_note(entry->report.fault, node_names_of(plan_)));
    }
    arm_traps(now_ns, leader);
    release_calls();
    PROMTACT_TRY(nodes_.cpu().status());
    return nodes_.start_missing();
}

Result<void> Nemesis::hit_disks(const std::vector<Entry*>& starting, std::uint64_t now_ns) {
    if (!plan_.cluster.disk) return {};
    std::map<std::uint32_t, std::optional<std::uint32_t>> cuts;
    for (const Entry* entry : starting) {
        const Fault& fault = entry->report.fault;
        for (const NodeId node : fault.a) {
            if (const auto* params = std::get_if<DiskParams>(&fault.params))
                nodes_[node.value()].disk()->start(entry->id, entry->report.disk, *params);
            if (entry->report.disk != DiskAction::power) continue;
            nodes_[node.value()].hold_down();
            cuts.emplace(node.value(), entry->id);
        }
    }
    for (std::uint32_t id = 1; id <= plan_.scenario.nodes; ++id) {
        if (nodes_[id].disk()->needs_remount()) cuts.emplace(id, std::nullopt);
        if (!cuts.contains(id)) events_.release_sync(id);
    }
    if (!cuts.empty()) {
        driver_.expect_loss();
        PROMTACT_TRY(nodes_.cut_power(cuts, [&] {
            driver_.expect_loss();
            if (now_ns > 0) kills_ns_.push_back(driver_.now_ns());
        }));
        for (const auto& [id, fault] : cuts) {
            events_.release_sync(id);
            events_.remounted(id);
            if (fault) PROMTACT_TRY(network_.reboot(id));
            if (fault && nodes_.names() != nullptr) PROMTACT_TRY(nodes_.names()->listen(id));
        }
    }
    for (std::uint32_t id = 1; id <= plan_.scenario.nodes; ++id)
        PROMTACT_TRY(nodes_[id].disk()->apply());
    return {};
}

void Nemesis::hit_processes(Entry& entry) {
    if (entry.report.only_thread) {
        entry.report.fired = entry.report.held ? 1 : 0;
        return;
    }
    const Fault& fault = entry.report.fault;
    for (const NodeId node : fault.a) {
        const std::uint32_t id = node.value();
        const std::string& process = entry.report.process;
        if (fault.kind == FaultKind::pause ? nodes_[id].pause(process) : nodes_[id].crash(process))
            ++entry.report.fired;
    }
    driver_.expect_loss(); // again: a read until now may have come from the old process
    // The clock starts after the faults of step 0.
    if (fault.kind != FaultKind::pause && entry.report.begin_ns > 0)
        kills_ns_.push_back(driver_.now_ns());
    if (fault.kind != FaultKind::pause) note_last_operations(entry);
    if (fault.kind == FaultKind::restart) end(entry, entry.report.begin_ns);
}

void Nemesis::note_last_operations(Entry& entry) {
    for (const NodeId node : entry.report.fault.a) {
        std::string text = events_.take_last_operations(node.value(), entry.report.begin_ns);
        if (!text.empty()) entry.report.last_operations.push_back({node.value(), std::move(text)});
    }
}

void Nemesis::move_clocks(Entry& entry) {
    // An implied fault stands for a clockOffset, which has been in force since the node started.
    const bool implied = entry.id >= Network::background_id;
    const Fault& fault = entry.report.fault;
    for (const NodeId node : fault.a) {
        Tracers& clock = nodes_[node.value()].clock();
        if (!implied) clock.jump(std::get<ClockParams>(fault.params).jump_ns);
        entry.reads_before[node.value()] = implied ? 0 : clock.reads();
    }
}

// The fault has fired only if it has reached each of its nodes.
void Nemesis::count_clock_reads(const Entry& entry, FaultReport& report) const {
    for (const auto& [node, before] : entry.reads_before) {
        const Tracers& clock = nodes_[node].clock();
        report.fired += clock.reads() - before;
        std::string_view why;
        if (clock.reads() == before) why = "did not read the clock";
        if (clock.timer_missed()) why = "had a wall-clock timer that a jump cannot reach";
        if (clock.missed()) why = "ran a program that kept the host's clock";
        if (why.empty()) continue;
        report.fired = 0;
        report.not_reached = format_text("node {} {}", node, why);
        return;
    }
}

void Nemesis::end(Entry& entry, std::uint64_t now_ns) {
    const Fault& fault = entry.report.fault;
    entry.active = false;
    entry.report.end_ns = now_ns;
    if (const auto cued = cued_.find(entry.planned); cued != cued_.end()) cued->second.cue.end();
    announce(EventKind::end, entry, now_ns);
    if (scenario::is_quiet(fault)) {
        entry.report.fired = driver_.withheld() - entry.withheld_before;
        return driver_.resume_updates();
    }
    driver_.expect_loss();
    if (is_network_fault(fault.kind)) return network_.stop(entry.id);
    if (detail_as<DnsFault>(entry.report) != nullptr) return nodes_.names()->stop(entry.id);
    if (detail_as<CpuFault>(entry.report) != nullptr) return nodes_.cpu().stop(entry.id);
    if (fault.kind == FaultKind::clock) return; // as in the simulator, a jump is not undone
    if (entry.report.only_thread) return;
    for (const NodeId node : fault.a) {
        if (entry.report.disk == DiskAction::power) network_.end_silence(node.value());
        if (fault.kind == FaultKind::disk) {
            nodes_[node.value()].disk()->stop(entry.id);
        } else if (fault.kind == FaultKind::pause) {
            nodes_[node.value()].end_pause(entry.report.process);
        } else {
            nodes_[node.value()].end_crash(entry.report.process);
        }
    }
}

Result<void> Nemesis::heal(std::uint64_t now_ns) {
    nodes_.traps().close();
    for (Entry& entry : entries_)
        if (entry.active) end(entry, now_ns);
    network_.commit();
    PROMTACT_TRY(hit_disks({}, now_ns));
    PROMTACT_TRY(hit_disks({}, now_ns)); // for a request that failed while its fault was ending
    return nodes_.cpu().status();
}

bool Nemesis::met_packet(std::size_t index) const {
    return network_.met_packet(entries_.at(index).id);
}

std::vector<FaultReport> Nemesis::reports() const {
    std::vector<FaultReport> all;
    for (const Entry& entry : entries_) {
        FaultReport& report = all.emplace_back(entry.report);
        if (is_network_fault(report.fault.kind)) report.fired = network_.fired(entry.id);
        if (detail_as<DnsFault>(report) != nullptr) {
            report.fired = nodes_.names()->fired(entry.id);
            report.cut_links = nodes_.names()->cut_links(entry.id);
        }
        if (detail_as<PortFault>(report) != nullptr)
            report.cut_links = network_.cut_links(entry.id);
        if (detail_as<CpuFault>(report) != nullptr) report.fired = nodes_.cpu().fired(entry.id);
        count_clock_reads(entry, report);
        const auto cued = cued_.find(entry.planned);
        if (!report.started && cued != cued_.end() && !cued->second.cue.unmatched().empty()) {
            report.trigger += format_text(
                ", and saw paths such as {}", strings::joined(cued->second.cue.unmatched(), ", "));
        }
        if (!report.started && nodes_.traps().missed(entry.id))
            report.trigger += "; it came only in calls that cannot be held";
        if (!report.started && nodes_.traps().has_trap(entry.id) &&
            plan_.timings.at(entry.id).on->kind == EventKind::fsync)
            report.trigger += "; syncs through io_uring, msync or O_SYNC cannot be held";
        if (report.disk == DiskAction::none || !report.started) continue;
        for (const NodeId node : report.fault.a)
            nodes_[node.value()].disk()->count(entry.id, report);
    }
    return all;
}

std::vector<bool> fired_faults(const Observed& report) {
    std::vector<bool> fired;
    for (const FaultReport& fault : report.faults) {
        if (fault.live) continue;
        if (!fault.repeats) fired.push_back(false);
        if (fault.fired > 0) fired.at(fault.repeats.value_or(fired.size() - 1)) = true;
    }
    return fired;
}

} // namespace promtact::chaos
