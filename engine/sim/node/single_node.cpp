// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The world of a NodeHarness. It drives one NodeHost as the engine drives those of a cluster.
#include <algorithm>
#include <any>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <promtact/base/assert.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/sim/testing/node_harness.hpp>
#include <promtact/sim/workloads.hpp>

#include "host_internal.hpp"
#include "run/call_log_internal.hpp"
#include "supervisor_internal.hpp"

namespace promtact::sim::detail {
namespace {

void abort_on_violation(const std::string& property, const std::string& text) {
    std::fputs(format_text("violated \"{}\": {}\n", property, text).c_str(), stderr);
    std::abort();
}

/// Stores a file durably before the node starts.
void preload(NodeDisk& disk, const std::string& name, std::string content) {
    const bool stored =
        disk.call({.kind = IoKind::create, .name = name}) >= 0 &&
        (content.empty() ||
         disk.call({.kind = IoKind::write, .data = std::as_writable_bytes(std::span(content))}) >=
             0) &&
        disk.call({.kind = IoKind::sync_all}) >= 0 && disk.call({.kind = IoKind::sync_dir}) >= 0;
    PROMTACT_ASSERT(stored);
}

/// The register workload has no calls of its own, and a test needs them for the strings of a
/// StringMap.
class StringCalls final : public WorkloadRun {
  public:
    Invocation generate(Draw& /*draw*/) override { return {}; }
    [[nodiscard]] std::optional<std::string>
    describe(const std::any& /*input*/, const std::any& output) const override {
        if (std::any_cast<StringMap::Output>(&output) == nullptr) return std::nullopt;
        return "output";
    }
    HistoryReport
    check(std::span<const Call> /*calls*/, const std::function<bool()>& /*give_up*/) override {
        return {};
    }
};

} // namespace

/// Reports about the whole cluster have no reader here.
struct SingleNode::State final : NodeReports {
    NodeOptions<NodeBase> options{};
    engine::Goals goals{};
    Step now{1};
    std::uint64_t last_request = 0;
    std::uint64_t operations = 0;
    AdminAnswer admin_answer = AdminAnswer::postpone; // to the last of those operations
    NodeWorld world{};
    std::vector<NodeMessage> arriving{};
    std::unique_ptr<NodeHost> host{}; // last, because the node's destructor may use the others
};

SingleNode::SingleNode(HarnessSetup setup, MakeNode make, NodeOptions<NodeBase> options)
    : state_(std::make_unique<State>()) {
    PROMTACT_ASSERT(setup.id != NodeId(0) && setup.id.value() <= setup.nodes);
    State& state = *state_;
    state.options = std::move(options);
    for (const std::string& goal : state.options.goals)
        state.goals.declare(goal);
    NodeWorld& world = state.world;
    world.scenario.seed = setup.seed;
    world.scenario.nodes = setup.nodes;
    world.scenario.settings = std::move(setup.settings);
    if (!std::ranges::contains(world.scenario.settings, sync_steps_setting, &Setting::name))
        world.scenario.settings.push_back({std::string(sync_steps_setting), 0});
    world.make = std::move(make);
    world.options = &state.options;
    world.settings = state.options.settings;
    world.goals = &state.goals;
    world.reports = &state;
    world.now = [&state] { return state.now; };
    world.violate = setup.on_violation ? std::move(setup.on_violation) : abort_on_violation;
    world.scenario.workload.emplace();
    world.calls = open_calls(state.options.workloads, world.scenario);

    state.host = std::make_unique<NodeHost>(world, setup.id);
    state.host->disk().advance(state.now);
    for (auto& [name, content] : setup.files)
        preload(state.host->disk(), name, std::move(content));
}

SingleNode::~SingleNode() {
    // As at the end of a run, a check() in the node's destructor does not count.
    state_->world.violate = [](const std::string&, const std::string&) {};
}

void SingleNode::run() {
    State& state = *state_;
    NodeHost& host = *state.host;
    engine::Outbox<NodeMessage> outbox;
    do {
        host.set_clock(state.now.value());
        host.run(outbox);
        for (const NodeMessage& message : std::exchange(state.arriving, {})) {
            host.deliver(message);
            host.run(outbox);
        }
        for (const NodeMessage& message : outbox.messages()) {
            const NodeId to = message.route().to;
            if (to != NodeId(0) && to.value() <= state.world.scenario.nodes) {
                on_sent(to, message.envelope());
            } else {
                state.world.violate(
                    "sim::Node is used correctly",
                    format_text("a message to node {}, which does not exist", to.value()));
            }
        }
        outbox.clear();
        if (host.io_failed()) { // after crash_here()
            crash();
            host.run(outbox);
        }
    } while (!state.arriving.empty() || outbox.size() > 0);
}

void SingleNode::crash() {
    state_->arriving.clear();
    state_->host->crash();
    state_->host->disk().lose_unsynced();
    on_crash();
}

void SingleNode::restart() {
    crash();
    run();
}

void SingleNode::deliver(NodeId from, Envelope& envelope) {
    const NodeId to = state_->host->id();
    const bool from_another_node =
        from != to && from != NodeId(0) && from.value() <= state_->world.scenario.nodes;
    PROMTACT_ASSERT(from_another_node);
    state_->arriving.emplace_back(engine::Route{from, to}, envelope);
}

Request SingleNode::request(Request request) {
    if (request.id == 0) request.id = state_->last_request + 1;
    if (request.client == 0) request.client = request.id;
    state_->last_request = std::max(state_->last_request, request.id);
    state_->host->submit(request, state_->now);
    run();
    return request;
}

Request SingleNode::invoke(Invocation invocation) {
    std::unique_ptr<CallLog>& calls = state_->world.calls;
    const auto* strings = std::any_cast<StringMap::Input>(&invocation.input);
    const std::optional command = strings ? std::optional(strings->command) : std::nullopt;
    if (command && !calls)
        calls = std::make_unique<CallLog>("strings", std::make_unique<StringCalls>());
    PROMTACT_ASSERT(calls != nullptr);
    Request made = calls->invoke_last(0, std::move(invocation));
    made.command = command.value_or(made.command);
    return request(made);
}

AdminAnswer SingleNode::admin(const AdminOperation& operation) {
    State& state = *state_;
    state.admin_answer = AdminAnswer::postpone;
    const auto done = [&state, number = ++state.operations](Tried tried) {
        if (tried == Tried::not_now || number != state.operations) return;
        state.admin_answer = tried == Tried::taken ? AdminAnswer::accept : AdminAnswer::decline;
    };
    state.host->post([&state, offer = Offer{operation.name, operation.targets, done}] {
        state.host->offer(offer);
    });
    run();
    return state.admin_answer;
}

void SingleNode::advance(std::uint64_t ticks) {
    for (; ticks > 0; --ticks) {
        state_->now = state_->now + 1;
        state_->host->disk().advance(state_->now);
        on_tick();
        run();
    }
}

std::vector<Answer> SingleNode::take_answers() {
    std::vector<Answer> answers;
    state_->host->take_answers(answers);
    return answers;
}

const std::any& SingleNode::erased_output(const Answer& answer) const {
    PROMTACT_ASSERT(answer.done && state_->world.calls != nullptr);
    return state_->world.calls->output_of(answer);
}

const Files& SingleNode::files() const {
    return *state_->host;
}

std::uint64_t SingleNode::now() const {
    return state_->now.value();
}

std::optional<std::uint64_t> SingleNode::leader_term() const {
    return state_->host->leader_term();
}

NodeBase& SingleNode::erased_node() const {
    return *state_->host->node();
}

} // namespace promtact::sim::detail
