// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The machines as a cluster of the engine, and the properties that span them.
#include <algorithm>
#include <array>
#include <cstdio>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <utility>

#include <promtact/base/os/log.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/service_sim/machine_protocol.hpp>
#include <promtact/service_sim/protocol.hpp>
#include <promtact/sim/protocol.hpp>

#include "machine/hosted_machine.hpp"
#include "sim/admin.hpp"
#include "sim/faults/nemesis.hpp"
#include "sim/faults/rewind.hpp"
#include "sim/machine_clients.hpp"
#include "sim/oracles/audit.hpp"
#include "sim/oracles/durability.hpp"

namespace promtact::service_sim {
namespace {

void vary(World& world) {
    Draws draws(world.seed, Draws::Stream::variety);
    world.varied = true;
    world.sector_bytes = draws.one_in(2) ? 512 : 4096;
    world.chunk_bytes = std::array{512U, 4096U, 256U << 10}[draws.between(0, 2)];
    world.job_steps = std::array{2U, 2U, 8U, 20U}[draws.between(0, 3)];
    if (draws.one_in(8)) world.queue_capacity = static_cast<std::uint32_t>(draws.between(2, 6));
    if (draws.one_in(3)) world.quota = 160 * world.keys + draws.between(300, 2500);
    world.quota_in_file = world.quota != 0 && draws.one_in(2);
    world.stale_files = draws.one_in(2);
    world.terse_files = draws.one_in(4);
    world.wildcard = draws.one_in(4);
    world.strict = draws.one_in(12);
    // While one founder keeps its data, the wiped ones must be found out even without "founded".
    if (world.founders >= 3 && draws.one_in(3)) world.close_founding = false;
    world.log_volume = draws.one_in(3);
}

World world_of(const Scenario& scenario) {
    Draws draws(scenario.seed, Draws::Stream::settings);
    World world{.seed = scenario.seed, .step = Time(scenario.tick_ns), .machines = scenario.nodes};
    std::uint32_t voters = 3;
    if (sim::setting_of(scenario, "upgrades", 0) != 0)
        voters = std::array{1U, 2U, 3U, 3U, 3U, 5U}[draws.between(0, 5)];
    world.voters = sim::setting_of(scenario, "voters", std::min(scenario.nodes, voters));
    world.rewinds = sim::setting_of(scenario, "rewinds", 0);
    std::uint64_t founders = draws.one_in(3) ? 1 : world.voters;
    if (world.rewinds > 0) founders = draws.between(1, world.voters);
    world.founders = sim::setting_of(scenario, "founders", founders);
    world.clients = sim::setting_of(scenario, "clients", 6);
    // Saved cases may name clients of version 1, which run as ordinary ones.
    world.clients += sim::setting_of(scenario, "version1Clients", 0);
    world.readers = sim::setting_of(scenario, "readers", 0) != 0;
    world.reply_lost_every = sim::setting_of(scenario, "replyLostEvery", 0);
    world.keys = sim::setting_of(scenario, "keys", 3);
    world.snapshot_entries = sim::setting_of(scenario, "snapshotEntries", draws.between(8, 80));
    world.disk_steps = sim::setting_of(scenario, "diskSteps", draws.between(0, 2));
    world.close_founding = sim::setting_of(scenario, "founded", 1) != 0;
    world.audit = sim::setting_of(scenario, "audit", 0) != 0;
    if (sim::setting_of(scenario, "varied", 0) != 0) vary(world);
    return world;
}

/// What a protocol for an application's state machine is made of.
struct Subject {
    service::MachineType type{};
    ErasedTest test{};
};

class Site;
using SiteEngine = engine::Engine<Site>;

class Site {
  public:
    using Message = Segment;

    /// Without a subject it runs the key-value store. Lifetime: the subject outlives it.
    explicit Site(const Scenario& scenario, const Subject* subject = nullptr)
        : scenario_(scenario), world_{.seed = scenario.seed}, machines_(populate(subject)),
          users_(world_, machines_), admin_(world_, machines_, users_),
          audit_(world_, admin_, users_), rewind_(world_, machines_, admin_, users_) {
        for (Machine& machine : machines_) {
            ids_.push_back(machine.id());
            by_id_.push_back(&machine);
        }
        if (subject == nullptr) return;
        clients_.emplace(
            world_, machines_, *oracle_, subject->test, sim::setting_of(scenario, "clients", 6));
    }
    ~Site() { set_log_sink({}); }

    [[nodiscard]] std::span<const NodeId> nodes() const { return ids_; }
    void tick(NodeId id) {
        if (!complete()) at(id).step();
    }
    void resume(NodeId id, std::uint64_t ticks) { at(id).host().advance(ticks); }
    void deliver(NodeId id, const Message& message) {
        if (world_.now() >= at(id).dark_until) at(id).sockets().deliver(message);
    }
    void drain(NodeId id, engine::Outbox<Message>& outbox) {
        if (complete()) return;
        at(id).run();
        for (Message& message : at(id).sockets().take_segments())
            outbox.send(std::move(message));
    }
    void crash(NodeId id) { at(id).lose_power(); }
    void restart(NodeId /*id*/) {} // its supervisor starts the server
    engine::SimDisk& disk(NodeId id) { return at(id).drive().disk(); }
    [[nodiscard]] engine::Route route(const Message& message) const { return message.route; }
    [[nodiscard]] std::uint64_t size(const Message& message) const {
        return 40 + (message.payload ? (*message.payload)->bytes.size() : 0);
    }
    [[nodiscard]] Digest128 digest(const Message& message) const;
    [[nodiscard]] std::string describe(const Message& message) const {
        const std::size_t bytes = message.payload ? (*message.payload)->bytes.size() : 0;
        return message.header() + (bytes == 0 ? "" : format_text(", {} bytes", bytes));
    }
    [[nodiscard]] std::string describe(NodeId id) const { return machine(id).describe(); }

    [[nodiscard]] const Machine& machine(NodeId id) const { return machines_[id.value() - 1]; }
    [[nodiscard]] sim::RequestsReport requests() const {
        return clients_ ? clients_->requests() : users_.requests();
    }
    void check_history() {
        clients_ ? clients_->check_failed_commands() : users_.check_history();
        if (oracle_) oracle_->check_builds();
    }
    void count_properties(std::vector<sim::PropertyCount>& counts) const {
        if (oracle_) oracle_->count_properties(counts);
    }
    void attach(SiteEngine& run);
    void command(std::uint64_t number) {
        if (clients_) return clients_->request(number, runs_);
        if (!closing()) users_.command(number, runs_);
    }
    sim::Tried operate(const Operation& operation) { return admin_.operate(operation, runs_); }
    void administer();

  private:
    std::deque<Machine> populate(const Subject* subject) {
        if (subject != nullptr) oracle_.emplace(world_, subject->type, subject->test);
        world_ = world_of(scenario_);
        if (oracle_) { // an application has no keys, and its clients are not those of Users
            world_.machine_type = oracle_->watched_type();
            world_.type_of = [this](Program program) { return oracle_->watched_type(program); };
            world_.keys = world_.clients = 0;
            world_.reply_lost_every = sim::setting_of(scenario_, "replyLostEvery", 32);
        }
        std::deque<Machine> machines;
        for (std::uint32_t id = 1; id <= world_.machines; ++id)
            machines.emplace_back(world_, NodeId(id));
        return machines;
    }
    Machine& at(NodeId id) { return *by_id_[id.value() - 1]; }
    [[nodiscard]] bool recovered() const {
        const std::uint64_t written = clients_ ? world_.written_at : users_.last_write();
        return written >= world_.calm && admin_.unfinished().empty();
    }
    /// The clients have stopped for the last part of the run.
    [[nodiscard]] bool closing() const { return audit_.begun() || rewind_.begun(); }
    [[nodiscard]] bool complete() const { return audit_.complete() || rewind_.complete(); }
    void expect_recovery(SiteEngine& run);
    void note_state(std::uint64_t index, const std::string& digest, std::uint64_t member);

    Scenario scenario_;
    World world_;
    std::optional<MachineOracle> oracle_{};
    std::deque<Machine> machines_;
    Users users_;
    Admin admin_;
    Audit audit_;
    Rewind rewind_;
    std::optional<MachineClients> clients_{};
    bool timely_ = false;
    std::optional<engine::Broken> disagreement_{};
    std::vector<Machine*> by_id_{};
    std::vector<NodeId> ids_{};
    Users::Runs runs_{};
    /// By generation and applied index: the first member that reported a digest, and the digest.
    std::map<std::pair<std::uint64_t, std::uint64_t>, std::pair<std::uint64_t, std::string>>
        digests_{};
};

Digest128 Site::digest(const Message& message) const {
    TraceHash hash;
    const std::uint64_t payload = message.payload ? (*message.payload)->digest : 0;
    hash.add<7>(
        {{static_cast<std::uint64_t>(message.kind), message.port, message.source, message.target,
          message.sequence, message.acknowledged, payload}});
    return hash.value();
}

void Site::attach(SiteEngine& run) {
    runs_ = [&run](NodeId id) { return run.runs(id); };
    world_.now = [&run] { return run.now().value(); };
    world_.reach = [&run](std::string_view name) { run.goals().reach(name); };
    world_.violate = [&run](std::string_view property, const std::string& text) {
        if (!run.stop()) run.violate(std::string(property), {.text = text});
    };
    world_.violated = [&run] { return static_cast<bool>(run.stop()); };
    world_.on_chunk = [this](NodeId receiver, bool last) { admin_.ambush(receiver, last); };
    world_.on_acknowledged =
        std::bind_front(check_acknowledgement, std::cref(world_), std::ref(machines_));
    world_.runs_clone = [this](NodeId id) { return at(id).condition.clone; };
    world_.note_state = std::bind_front(&Site::note_state, this);
    run.goals().declare(std::string(goal::written));
    if (oracle_) {
        run.goals().declare(std::string(goal::state_changed));
        for (const std::string_view name :
             {goal::upgraded, goal::went_back, goal::copied, goal::handed_over, goal::reached_back,
              goal::threw, goal::recalled})
            run.goals().declare(std::string(name), true);
    }
    for (const std::string_view name :
         {goal::duplicate,     goal::no_effect,    goal::expired,        goal::backup,
          goal::installed,     goal::promoted,     goal::removed,        goal::turned_away,
          goal::restored,      goal::timed_out,    goal::no_commit,      goal::slow_leader,
          goal::start_cut,     goal::snapshot_cut, goal::rewritten,      goal::rejected,
          goal::abandoned,     goal::rebuilt,      goal::leftover,       goal::over_quota,
          goal::diverged,      goal::salvaged,     goal::audited,        goal::clone,
          goal::lost_log,      goal::older_copy,   goal::failed_call,    goal::several,
          goal::rolled_back,   goal::tidied,       goal::rewound_serves, goal::rewound_forks,
          goal::rewound_waits, goal::rewound}) {
        run.goals().declare(std::string(name), true);
    }
    run.watch("replicas agree at every index", [this] { return disagreement_; });
    expect_recovery(run);
    const bool shown = sim::setting_of(scenario_, "log", 0) != 0;
    set_log_sink([&run,
                  shown](LogLevel level, std::string_view text, std::span<const LogField> all) {
        if (Process* server = running_machine().process()) server->conduct().on_log(level, text);
        if (!shown) return;
        const std::string line = format_log_line(0, level, text, all);
        const std::string shorter = format_text(
            "step={} machine={}{}\n", run.now().value(), running_machine().id().value(),
            line.substr(line.find(' ')));
        std::fputs(shorter.c_str(), stderr);
    });
}

void Site::note_state(std::uint64_t index, const std::string& digest, std::uint64_t member) {
    const auto& first =
        digests_.try_emplace({admin_.generation(), index}, member, digest).first->second;
    if (first.second == digest) return;
    const auto name = [](std::uint64_t id) {
        return id == 0 ? "a backup" : "member " + std::to_string(id);
    };
    disagreement_ = engine::Broken{
        .text = format_text(
            "{} and {} have different states at index {}", name(first.first), name(member), index)};
}

void Site::administer() {
    if (complete()) return;
    if (!rewind_.begun()) admin_.step(runs_);
    if (world_.rewinds > 0) rewind_.record();
    if (!world_.audit && world_.rewinds == 0) return;
    if (!closing() && !(timely_ && world_.now() >= world_.calm && recovered())) return;
    world_.audit ? audit_.step() : rewind_.step();
}

void Site::expect_recovery(SiteEngine& run) {
    std::optional<Step> from = engine::healed_at(run.config());
    for (const Operation& operation : scenario_.operations) {
        if (from)
            from = std::max(*from, operation.end == end_of_run ? operation.start : operation.end);
    }
    timely_ = scenario_.max_delay.value <= timely_delay_steps &&
              scenario_.drop.value <= timely_loss_ppm &&
              std::ranges::none_of(scenario_.faults, [](const Fault& fault) {
                  return fault.end == end_of_run && engine::is_background(fault);
              });
    world_.calm = from ? from->value() : ~std::uint64_t{0};
    run.expect(
        {.name = "writes succeed and every voter is ready again",
         .within = recovery_steps,
         .holds = [this] { return closing() || recovered(); },
         .expected = [this] { return timely_ && scenario_.propose_every.value > 0; },
         .explain =
             [this] {
                 const std::string why = admin_.unfinished();
                 return why.empty() ? "no write succeeds" : why;
             },
         .from = from});
}

std::optional<sim::Objection> objection_to(const Scenario& scenario) {
    if (scenario.tick_ns < 1'000'000 || scenario.tick_ns > 100'000'000) {
        return sim::Objection{
            "tick", R"(a step must last from 1ms to 100ms, as in "tick": "10ms")"};
    }
    const World world = world_of(scenario);
    if (world.voters > scenario.nodes)
        return sim::Objection{"settings.voters", "there are more voters than nodes"};
    if (world.founders > world.voters)
        return sim::Objection{"settings.founders", "there are more founders than voters"};
    if (world.audit && world.rewinds > 0)
        return sim::Objection{"settings.rewinds", "a run ends with rewinds or with an audit"};
    for (std::size_t n = 0; n < scenario.operations.size(); ++n) {
        const std::vector<NodeId>& nodes = scenario.operations[n].nodes;
        if (nodes.size() > 1 || (!nodes.empty() && nodes[0].value() - 1 >= scenario.nodes)) {
            return sim::Objection{
                "operations." + std::to_string(n), "name at most one of the nodes"};
        }
    }
    for (const Fault& fault : scenario.faults) {
        const auto* params = std::get_if<DiskParams>(&fault.params);
        if (params != nullptr && params->fault != DiskFault::slow &&
            params->fault != DiskFault::torn && params->fault != DiskFault::full)
            return sim::Objection{"faults", "the only disk faults are slow, torn and full"};
    }
    return std::nullopt;
}

/// What the key-value store and an application have in common.
sim::Parts<Site> common_parts() {
    sim::Parts<Site> parts;
    parts.prepare = [](SiteEngine& run, Site& site) { site.attach(run); };
    parts.propose = [](SiteEngine&, Site& site, std::uint64_t number) { site.command(number); };
    parts.refuse = objection_to;
    parts.operate = [](SiteEngine&, Site& site, const Operation& operation, std::uint64_t) {
        return site.operate(operation);
    };
    parts.after_step = [](SiteEngine&, Site& site) { site.administer(); };
    parts.judge = [](SiteEngine&, Site& site, const sim::HistoryReport&) { site.check_history(); };
    parts.requests = [](const Site& site) { return site.requests(); };
    parts.leader_term = [](const Site& site, NodeId id) -> std::optional<std::uint64_t> {
        const wire::NodeStatus* node = site.machine(id).status();
        if (node == nullptr || node->leader != node->id) return std::nullopt;
        return node->term;
    };
    return parts;
}

} // namespace

sim::Protocol protocol() {
    sim::Parts<Site> parts = common_parts();
    parts.make = [](const Scenario& scenario) { return std::make_unique<Site>(scenario); };
    parts.settings = {
        {"voters", 1, 9},           {"founders", 1, 9},   {"clients", 1, 64},
        {"keys", 1, 1000},          {"diskSteps", 0, 10}, {"snapshotEntries", 1, 1'000'000},
        {"founded", 0, 1},          {"nemesis", 0, 100},  {"log", 0, 1},
        {"version1Clients", 0, 64}, {"readers", 0, 1},    {"replyLostEvery", 0, 1'000'000},
        {"varied", 0, 1},           {"audit", 0, 1},      {"rewinds", 0, 16}};
    parts.words = Admin::words();
    sim::Protocol result = sim::protocol<Site>("service", std::move(parts));
    result.nemesis = add_incidents;
    return result;
}

sim::Protocol machine_protocol(service::MachineType type, ErasedTest test) {
    // Shared by the copies of the protocol and by its runs.
    const auto subject = std::make_shared<const Subject>(Subject{std::move(type), std::move(test)});
    sim::Parts<Site> parts = common_parts();
    parts.make = [subject](const Scenario& scenario) {
        return std::make_unique<Site>(scenario, subject.get());
    };
    parts.refuse = [subject](const Scenario& scenario) -> std::optional<sim::Objection> {
        if (const Result<void> valid = service::validate(subject->type); !valid)
            return sim::Objection{"protocol", valid.error().context};
        if (!subject->type.make || (!subject->test.command && !subject->test.command_for))
            return sim::Objection{"protocol", "it needs a state machine and MachineTest::command"};
        return objection_to(scenario);
    };
    parts.count_properties = &Site::count_properties;
    parts.settings = {{"voters", 1, 9},    {"founders", 1, 9},
                      {"clients", 1, 64},  {"diskSteps", 0, 10},
                      {"nemesis", 0, 100}, {"snapshotEntries", 1, 1'000'000},
                      {"log", 0, 1},       {"replyLostEvery", 0, 1'000'000},
                      {"upgrades", 0, 100}};
    // The other operations discard acknowledged commands, or test only the service's own files.
    parts.words = {"backup", "cutAnywhere", "cutSnapshot", "cutStart", "kill",
                   "lag",    "replace",     "settime",     "stop",     "transfer",
                   "wipe",   "upgrade",     "slowApply",   "stopOne"};
    sim::Protocol result = sim::protocol<Site>(subject->type.name, parts);
    result.nemesis = [words = parts.words](sim::Case& run, std::uint64_t most) {
        add_incidents(run, most);
        std::erase_if(run.scenario.operations, [&words](const Operation& operation) {
            return std::ranges::count(words, operation.word) == 0;
        });
    };
    return result;
}

} // namespace promtact::service_sim
