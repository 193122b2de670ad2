// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A cluster of sim::Node for the engine. The node and message types are erased, so the engine is
// compiled once here instead of on every edit of a user's protocol.
#include <algorithm>

#include "host_internal.hpp"
#include "invariants_internal.hpp"
#include "read_coverage_internal.hpp"
#include "recovery_internal.hpp"
#include "serve/node_server_internal.hpp"
#include "supervisor/supervisor_internal.hpp"

namespace promtact::sim::detail {
namespace {

class NodeCluster;
using NodeEngine = engine::Engine<NodeCluster>;

class NodeCluster {
  public:
    using Message = NodeMessage;

    /// Lifetime: the options outlive it.
    NodeCluster(
        const Scenario& scenario, const MakeNode& make, const NodeOptions<NodeBase>& options)
        : world_{
              .scenario = scenario,
              .make = make,
              .settings = options.settings,
              .options = &options} {
        world_.has_disk_faults =
            std::ranges::count(scenario.faults, FaultKind::disk, &Fault::kind) > 0;
        for (std::uint32_t id = 1; id <= scenario.nodes; ++id) {
            ids_.emplace_back(id);
            hosts_.push_back(std::make_unique<NodeHost>(world_, NodeId(id)));
        }
    }
    /// The engine is gone by now, and the destructors of nodes may still call check().
    ~NodeCluster() {
        world_.violate = [](const std::string&, const std::string&) {};
        world_.goals = nullptr;
        world_.reports = nullptr;
    }

    [[nodiscard]] std::span<const NodeId> nodes() const { return ids_; }
    void tick(NodeId) {}
    /// The engine calls it in every step for each node that is up, paused or not.
    void set_clock(NodeId id, std::int64_t ns);
    [[gnu::always_inline]] void deliver(NodeId id, const Message& message) {
        at(id).deliver(message);
    }
    [[gnu::always_inline]] void drain(NodeId id, engine::Outbox<Message>& outbox) {
        at(id).run(outbox);
    }
    void crash(NodeId id) { at(id).crash(); }
    void restart(NodeId) {} // the next drain() starts it
    NodeDisk& disk(NodeId id) { return at(id).disk(); }
    void submit(NodeId id, const Request& request) { at(id).submit(request, run_->now()); }
    /// The request waited at a paused node, which has crashed.
    void lose_request(NodeId id, const Request& request) {
        if (revision_ <= Revision::second) return;
        at(id).answer_for_node(
            {.client = request.client, .id = request.id, .done = false, .unknown = true});
    }
    [[gnu::always_inline]] void
    take_answers(NodeId id, std::vector<engine::ClientAnswer>& answers) {
        at(id).take_answers(answers);
        // The engine asks only running nodes, so these would never tell their clients of the crash.
        for (const NodeId gone : world_.recovery.down)
            if (!run_->up(gone)) at(gone).take_answers(answers);
    }
    [[nodiscard]] engine::Route route(const Message& message) const { return message.route(); }
    [[nodiscard]] Digest128 digest(const Message& message) const {
        return message.envelope().digest;
    }
    [[nodiscard]] std::string describe(const Message& message) const {
        std::string text = message.envelope().describe();
        text.resize(std::min(text.size(), text.find(label_end)));
        return text;
    }
    [[nodiscard]] std::string describe(NodeId id) const {
        const NodeBase* node = at(id).node();
        return node == nullptr ? "" : node->describe();
    }

    NodeWorld& world() { return world_; }
    [[nodiscard]] NodeHost& at(NodeId id) const { return *hosts_[id.value() - 1]; }
    /// Before the first step. Registers the invariants.
    void attach(NodeEngine& run, const NodeOptions<NodeBase>& options);
    /// The engine only knows how often it asked for the invariants' results.
    void count_properties(std::vector<PropertyCount>& all) const {
        for (std::size_t i = 0; i < all.size(); ++i) {
            all[i] = invariants_->count(i, all[i].name);
            if (world_.options->invariants[i].holds) continue;
            const auto claims = world_.claims.find(all[i].name);
            all[i].evaluations = claims == world_.claims.end() ? 0 : claims->second;
            if (all[i].evaluations == 0) all[i].unchecked = R"(no node used "agree" for it)";
        }
        all.insert(all.end(), world_.checks.begin(), world_.checks.end());
        if (auto reads = reads_->count(world_.last_read)) all.push_back(*std::move(reads));
        if (lists_nodes_down_) all.push_back(nodes_down_count());
    }
    /// For ClientsReport::forgotten. A request may wait until the nodes have had time to recover.
    [[nodiscard]] std::uint64_t forgotten_requests() const;
    /// Before the engine exists: takes what the scenario does not say.
    void take_case(const Case& run);
    [[nodiscard]] Revision revision() const { return revision_; }
    void end_step();

  private:
    [[nodiscard]] PropertyCount nodes_down_count() const;

    Revision revision_ = Revision::current;
    bool lists_nodes_down_ = false;
    /// Only a run with operations, eventual properties or convergence has one.
    std::optional<program::RunSupervisor> oversight_{};
    std::optional<program::Kills> kills_{};
    NodeWorld world_;
    std::vector<NodeId> ids_{};
    std::vector<std::unique_ptr<NodeHost>> hosts_{};
    const NodeEngine* run_ = nullptr;
    std::optional<NodeInvariants> invariants_{};
    std::optional<ReadCoverage> reads_{};
};

void NodeCluster::set_clock(NodeId id, std::int64_t /*ns*/) {
    at(id).set_clock(run_->clock(id));
    if (invariants_) invariants_->note_step();
}

void NodeCluster::take_case(const Case& run) {
    const NodeOptions<NodeBase>& options = *world_.options;
    revision_ = run.revision;
    reads_.emplace(world_.scenario, run.faults_due);
    world_.recovery = Recovery(options, run);
    const bool is_of_sweep = run.faults_due != Case{}.faults_due;
    lists_nodes_down_ = !world_.recovery.down.empty() ||
                        (is_of_sweep && tolerated_nodes(options, run.scenario) > 0);
    if (options.answer_within > 0)
        world_.progress.emplace(run, options.answer_within, world_.recovery, world_.unanswered);
    if (options.kills) world_.kills = &kills_.emplace(run);
    if (!options.operations.empty() || !options.eventually.empty() ||
        program::converging_type(options, run.scenario) != nullptr)
        world_.reports = world_.supervisor = &oversight_.emplace(options, run, world_.recovery);
}

PropertyCount NodeCluster::nodes_down_count() const {
    const Recovery& recovery = world_.recovery;
    const bool counts = !recovery.down.empty() && run_->now() > *recovery.from;
    return {
        .name = std::string(nodes_down_property),
        .kind = PropertyKind::liveness,
        .evaluations = counts ? run_->now() - *recovery.from : 0,
        .unchecked = counts ? "" : "no bound counted while a node was down",
        .required = false};
}

std::uint64_t NodeCluster::forgotten_requests() const {
    const Step now = run_->now();
    const Step from = world_.recovery.from.value_or(end_of_run);
    const NodeOptions<NodeBase>& options = *world_.options;
    const std::uint64_t within = options.answer_within > 0 ? options.answer_within : options.within;
    if (now < from || now - from < within) return 0;
    return static_cast<std::uint64_t>(
        std::ranges::count_if(world_.unanswered, [now](const auto& one) {
            return now - one.second.sent >= Clients::patience;
        }));
}

void NodeCluster::attach(NodeEngine& run, const NodeOptions<NodeBase>& options) {
    run_ = &run;
    world_.now = [&run] { return run.now(); };
    world_.arriving = [&run](NodeId id, std::vector<const NodeMessage*>& messages) {
        std::size_t left = 256; // a search of all would be quadratic in a flood
        run.each_arriving([&](const engine::InFlight<NodeMessage>& entry) {
            if (entry.to == id) messages.push_back(&entry.message);
            return --left > 0;
        });
    };
    if (options.invariants.empty()) return;
    // A run with roles is one that resolves them. It must see set_leader_term() when a protocol
    // without invariants would, or faults would move.
    world_.stops_in_syncs = std::ranges::none_of(
        world_.scenario.faults, [](const Fault& fault) { return scenario::names_role(fault); });
    world_.invariants = &invariants_.emplace(
        options, world_.scenario, hosts_,
        NodeInvariants::Run{
            .now = [&run] { return run.now(); },
            .runs = [&run](NodeId id) { return run.runs(id); },
            .revision = revision_});
    for (std::size_t i = 0; i < options.invariants.size(); ++i)
        run.watch(options.invariants[i].name, [this, i] { return invariants_->check(i); });
}

void NodeCluster::end_step() {
    if (world_.supervisor != nullptr) world_.supervisor->end_step();
    const Step now = run_->now();
    if (reads_->awaits_fault(now)) reads_->note_faults(now, run_->fault_counts());
    if (!world_.stops_in_syncs || now < Step(world_.scenario.steps)) return;
    // No crash comes after the last step, so what the handlers have left to do is checked too.
    world_.stops_in_syncs = false;
    for (const auto& host : hosts_)
        host->finish_handler();
    invariants_->note_step();
}

void watch_properties(NodeEngine& run, NodeCluster& cluster, const NodeOptions<NodeBase>& options) {
    cluster.attach(run, options);
    cluster.world().goals = &run.goals();
    cluster.world().violate = [&run](const std::string& property, const std::string& text) {
        run.violate(property.empty() ? "check()" : property, {.text = text});
    };
    for (const std::string& goal : options.goals)
        run.goals().declare(goal);
    for (const NodeInjector& injector : options.injectors)
        run.inject(injector.name, injector.allows);
}

/// The engine itself starts no bound while a node is down.
void expect_after(NodeEngine& run, const Recovery& recovery, engine::Eventually bound) {
    if (!recovery.down.empty()) {
        bound.from = recovery.from;
        bound.explain = [&recovery, explain = std::move(bound.explain)] {
            const std::string reason = explain ? explain() : "";
            return reason + (reason.empty() ? "" : "; ") + recovery.text();
        };
    }
    run.expect(std::move(bound));
}

/// The engine checks that the predicate comes to hold, and the oversight that it stays true.
void expect_predicate(
    NodeEngine& run, NodeCluster& cluster, const NodeOptions<NodeBase>::Property& property) {
    program::RunSupervisor& oversight = *cluster.world().supervisor;
    const auto reason = std::make_shared<std::string>(); // shared by the two functions
    const auto holds = [&cluster, &oversight, property, reason] {
        const Holds result = oversight.on_members(property);
        *reason = result.text();
        if (result && cluster.revision() > Revision::second) oversight.keep_true(property);
        return static_cast<bool>(result);
    };
    expect_after(
        run, cluster.world().recovery,
        {.name = property.name,
         .within = cluster.world().options->within,
         .holds = holds,
         .expected = [&oversight] { return oversight.is_undisturbed(); },
         .explain = [reason] { return *reason; }});
}

void expect_answers(NodeEngine& run, const NodeWorld& world, std::uint64_t within) {
    // The engine asks in every step from the end of the last fault. A rejected client asks again at
    // once, so it counts as waiting in the step of its rejection.
    struct Seen {
        std::optional<std::uint64_t> successes{};
        std::uint64_t rejections = 0;
        std::optional<Step> first_rejected{};
        Step last_rejected{};
    };
    const auto seen = std::make_shared<Seen>(); // shared by the two functions
    const auto progressed = [&run, &world, seen] {
        if (!seen->successes) *seen = {world.successes, world.rejections};
        if (std::exchange(seen->rejections, world.rejections) != world.rejections) {
            seen->last_rejected = run.now();
            if (!seen->first_rejected) seen->first_rejected = run.now();
        }
        return world.successes > *seen->successes;
    };
    // One rejection is no outage: they must have gone on for half of the bound.
    const auto expected = [&run, &world, seen, within] {
        if (world.progress->follows_operation(run.now())) return false;
        return !world.unanswered.empty() ||
               (seen->first_rejected && seen->last_rejected == run.now() &&
                run.now() - *seen->first_rejected >= within / 2);
    };
    expect_after(
        run, world.recovery,
        {.name = "a request succeeds after the faults",
         .within = within,
         .holds = progressed,
         .expected = expected});
}

/// Restarts the nodes that had an I/O error.
void supervise(NodeEngine& run, NodeCluster& cluster) {
    for (const NodeId id : cluster.nodes()) {
        if (!cluster.at(id).io_failed()) continue;
        run.crash(id);
        run.restart(id);
    }
    cluster.end_step();
}

void prepare_run(NodeEngine& run, NodeCluster& cluster) {
    NodeWorld& world = cluster.world();
    const NodeOptions<NodeBase>& options = *world.options;
    watch_properties(run, cluster, options);
    for (const auto& property : options.eventually)
        if (property.holds) expect_predicate(run, cluster, property);
    if (options.answer_within > 0) expect_answers(run, world, options.answer_within);
    if (world.supervisor == nullptr) return;
    world.supervisor->attach(
        {.world = &world,
         .host = [&cluster](NodeId id) -> NodeHost& { return cluster.at(id); },
         .runs = [&run](NodeId id) { return run.runs(id); },
         .submit = [&run](NodeId id, const Request& request) { run.submit(id, request); },
         .run_handlers = [&run] { run.collect(); }});
}

/// With the settings that the simulator itself reads.
NodeOptions<NodeBase> with_all_settings(NodeOptions<NodeBase> options) {
    std::vector<SettingRange>& settings = options.settings;
    if (!options.operations.empty()) {
        settings.push_back({std::string(program::members_setting), 1, nodes_max, true});
        settings.push_back({std::string(program::nemesis_setting), 0, 64});
    }
    if (options.kills) settings.push_back({std::string(program::kill_setting), 0, 100});
    settings.push_back({std::string(sync_steps_setting), 0, 1'000'000});
    settings.push_back({std::string(async_steps_setting), 0, 1'000'000});
    settings.push_back({std::string(require_reads_setting), 0, 1});
    return options;
}

std::vector<WorkloadType>
workloads_for(const NodeOptions<NodeBase>& options, const Scenario& scenario) {
    const WorkloadType* type = program::converging_type(options, scenario);
    return type == nullptr ? options.workloads : std::vector{program::as_eventual(*type)};
}

// The options are shared by the parts, which every run keeps alive.
Parts<NodeCluster>
parts_of(const MakeNode& make, const std::shared_ptr<const NodeOptions<NodeBase>>& options) {
    Parts<NodeCluster> parts;
    parts.settings = options->settings;
    parts.make = [make, options](const Scenario& scenario) {
        auto cluster = std::make_unique<NodeCluster>(scenario, make, *options);
        cluster->world().calls = open_calls(workloads_for(*options, scenario), scenario);
        return cluster;
    };
    parts.calls = [](NodeCluster& cluster) { return cluster.world().calls.get(); };
    parts.prepare = prepare_run;
    for (const AdminOperationType& type : options->operations)
        parts.words.push_back(type.name);
    if (!parts.words.empty()) {
        parts.operate = [](NodeEngine&, NodeCluster& cluster, const auto& operation, auto times) {
            return cluster.world().supervisor->operate(operation, times);
        };
    }
    parts.after_step = supervise;
    parts.count_properties = &NodeCluster::count_properties;
    parts.leader_term = [](const NodeCluster& cluster, NodeId id) {
        return cluster.at(id).leader_term();
    };
    parts.sessions = true; // which also allows deletes
    parts.refuse = [options](const Scenario& scenario) -> std::optional<Objection> {
        if (!scenario.workload || !scenario.workload->sessions)
            return refuse_workload(workloads_for(*options, scenario), scenario);
        return Objection{"workload.sessions", "sim::Node does not support client sessions"};
    };
    return parts;
}

// The parts are shared by all runs.
std::unique_ptr<Session>
start_nodes(const std::shared_ptr<const Parts<NodeCluster>>& parts, const Case& run) {
    std::unique_ptr<NodeCluster> cluster = parts->make(run.scenario);
    cluster->take_case(run);
    NodeWorld& world = cluster->world();
    auto nodes = with_later_answers(
        std::make_unique<TypedSession<NodeCluster>>(parts, run, std::move(cluster)),
        world.later_answers, world.calls.get());
    if (world.progress) nodes = with_progress(std::move(nodes), *world.progress);
    return program::with_oversight(std::move(nodes), world.supervisor, world.kills);
}

} // namespace

Protocol erased_protocol(
    const std::string& name, const MakeNode& make, const NodeOptions<NodeBase>& options,
    bool encodes_messages) {
    // Both are shared by the functions of the protocol and by its runs.
    const auto all = std::make_shared<const NodeOptions<NodeBase>>(with_all_settings(options));
    const auto parts = std::make_shared<const Parts<NodeCluster>>(parts_of(make, all));
    Protocol erased = protocol(name, *parts);
    erased.start = [parts](const Case& run) { return start_nodes(parts, run); };
    erased.serve = ServedProtocol{name, make, options, all->settings, encodes_messages};
    if (options.tolerates)
        erased.tolerates = [all](const Scenario& one) { return tolerated_nodes(*all, one); };
    if (options.operations.empty()) return erased;
    erased.nemesis = [all](Case& run, std::uint64_t count_max) {
        program::draw_operations(*all, run, count_max);
    };
    return erased;
}

} // namespace promtact::sim::detail
