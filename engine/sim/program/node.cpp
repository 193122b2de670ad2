// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The sim::Node that passes its events to a process and carries out the effects in the answer.
#include <algorithm>
#include <utility>

#include <fmt/compile.h>
#include <fmt/format.h>

#include <promtact/base/base64.hpp>
#include <promtact/base/json_line.hpp>
#include <promtact/harness/word.hpp>
#include <promtact/sim/workloads.hpp>

#include "kills_internal.hpp"
#include "node/host_internal.hpp"
#include "oversight_internal.hpp"
#include "own_workload_internal.hpp"
#include "run_internal.hpp"

namespace promtact::sim::program {
namespace {

struct JsonMessage {
    std::string body{};
    std::string label{};
    [[nodiscard]] std::string describe() const {
        return label.empty() ? body : label + detail::label_end + body;
    }
};

/// More would mostly be dropped by a node that syncs.
constexpr std::size_t lookahead_events_max = 12;

std::string message_event(std::uint64_t now, NodeId from, std::string_view body) {
    fmt::memory_buffer text;
    fmt::format_to(
        fmt::appender(text), FMT_COMPILE(R"("event":"message","now":{},"from":{},"body":{})"), now,
        from.value(), body);
    return fmt::to_string(text);
}

/// An "agree" effect.
struct Claim {
    std::string property{};
    std::string key{};
    std::string value{};
};

std::string number_or_null(std::optional<std::uint64_t> number) {
    return number ? std::to_string(*number) : "null";
}

std::string workload_name(const Hello& hello, const Scenario& scenario) {
    const bool named = scenario.workload && !scenario.workload->type.empty();
    if (named) return scenario.workload->type;
    return hello.workloads.empty() ? "register" : hello.workloads.front();
}

std::string register_fields(const Request& request) {
    const char* name = "delete";
    if (request.command == Command::read) name = "read";
    if (request.command == Command::write) name = "write";
    if (request.command == Command::compare_and_set) name = "cas";
    std::string fields = fmt::format(R"("f":"{}","key":{})", name, request.key);
    if (request.command == Command::write || request.command == Command::compare_and_set)
        fields += fmt::format(R"(,"value":{})", request.value);
    if (request.command == Command::compare_and_set)
        fields += R"(,"expected":)" + number_or_null(request.expected);
    return fields;
}

std::string model_fields(const std::any& input) {
    if (const auto* own = std::any_cast<OwnInput>(&input)) return own->fields();
    if (const auto* eventual = std::any_cast<Request>(&input)) return register_fields(*eventual);
    const JsonRequest request = to_json(input);
    return fmt::format(R"("f":"{}","value":{})", request.f, request.value);
}

constexpr const char* read_value_rule =
    R"(the "value" of a read must be an unsigned integer or null)";

Result<std::any> model_output(const std::any& input, const JsonValue& value) {
    if (std::any_cast<OwnInput>(&input) != nullptr)
        return std::any(OwnOutput{json_line(value, JsonStyle::sorted)});
    const auto* eventual = std::any_cast<Request>(&input);
    if (eventual == nullptr) return output_from_json(input, &value);
    if (eventual->command != Command::read || value.kind == JsonKind::null)
        return std::any(SetModel::Output{});
    if (value.kind != JsonKind::integer || value.negative)
        return Error{Errc::format, 0, read_value_rule};
    return std::any(SetModel::Output{{static_cast<std::int64_t>(value.integer)}});
}

std::string undeclared(const Effect& effect, std::string_view list) {
    return fmt::format(
        R"({} is not among the "{}" in the answer to hello)", harness::shown(effect.name), list);
}

class ProgramNode final : public Node<JsonMessage> {
  public:
    // The program is shared with the protocol.
    explicit ProgramNode(const std::shared_ptr<Program>& program)
        : run_(*program->current), incarnation_(run_.begin(id())) {
        if (run_.hello().runtime && run_.revision != Revision::first) host().disk().hold_tree();
        if (run_.kills != nullptr) {
            run_.kills->enrol(id(), host().disk(), [this](std::string_view event, NodeId peer) {
                host().post([this, event, peer] {
                    handle(event, fmt::format(R"("peer":{})", peer.value()));
                });
            });
        }
        if (run_.oversight == nullptr) return;
        own_host_ = &run_.oversight->enrol(id(), [this](const Offer& one) { on_operation(one); });
    }
    ~ProgramNode() override { run_.end(incarnation_); }

    void on_start() override;
    void on_message(NodeId from, const JsonMessage& message) override {
        handle(message_event(now(), from, message.body));
    }
    void on_timer(std::uint64_t timer) override {
        handle("timer", fmt::format(R"("timer":{})", timer));
    }
    void on_request(const Request& request) override;
    [[nodiscard]] std::string describe() const override { return state_; }

    [[nodiscard]] const Incarnation& incarnation() const { return incarnation_; }
    [[nodiscard]] const std::vector<Claim>& claims() const { return claims_; }

  private:
    [[nodiscard]] detail::NodeHost& host() const { return detail::NodeHost::of(*this); }
    void on_operation(const Offer& offer);
    void handle(std::string_view event, const std::string& fields);
    void handle(const std::string& fields);
    [[nodiscard]] std::vector<std::string> upcoming_events() const;
    /// These return what is wrong with the effect; empty: nothing.
    std::string apply(const Effect& effect);
    std::string apply_reply(const Effect& effect);
    std::string apply_to_files(const Effect& effect);
    std::string apply_to_properties(const Effect& effect);
    std::string apply_to_oversight(const Effect& effect);

    Run& run_;
    Incarnation& incarnation_;
    std::string state_{};
    std::vector<Claim> claims_{};
    detail::NodeHost* own_host_ = nullptr; // if the run has an Oversight
    std::optional<Offer> offer_{};         // of this event, until it is accepted or declined
};

void ProgramNode::on_start() {
    std::string settings;
    for (const auto& [name, value] : run_.scenario().settings) {
        if (std::ranges::count(run_.hello().settings, name, &SettingRange::name) == 0) continue;
        settings += fmt::format("{}{}:{}", settings.empty() ? "" : ",", json_string(name), value);
    }
    std::string contents;
    std::string stamps;
    for (const std::string& name : files().list()) {
        contents += fmt::format(
            R"({}{}:"{}")", contents.empty() ? "" : ",", json_string(name),
            strings::to_base64(files().read(name).value_or("")));
        if (const std::string stamp = host().disk().stamp_of(name); !stamp.empty()) {
            stamps += fmt::format(
                "{}{}:{}", stamps.empty() ? "" : ",", json_string(name), json_string(stamp));
        }
    }
    std::string optional = stamps.empty() ? "" : R"(,"stamps":{)" + stamps + "}";
    if (run_.hello().runtime && run_.revision == Revision::first) optional += R"(,"revision":1)";
    if (!run_.hello().operations.empty()) {
        const std::set<NodeId> initial = initial_members(run_.scenario());
        optional += R"(,"members":)" + json_ids({initial.begin(), initial.end()});
    }
    handle(
        "start",
        fmt::format(
            R"("node":{},"nodes":{},"seed":{},"workload":"{}","settings":{{{}}},"files":{{{}}}{})",
            id().value(), cluster_size(), random(0, seed_max),
            workload_name(run_.hello(), run_.scenario()), settings, contents, optional));
}

void ProgramNode::on_operation(const Offer& offer) {
    offer_ = offer;
    handle(
        "operation",
        fmt::format(R"("operation":"{}","targets":{})", offer.name, json_ids(offer.targets)));
    if (offer_) own_host_->after_effects([done = offer.done] { done(Tried::not_now); });
    offer_.reset();
}

void ProgramNode::on_request(const Request& request) {
    run_.requests[request.id] = request;
    const std::any* input = input_of(request);
    handle(
        "request", fmt::format(
                       R"("request":{},"client":{},{})", request.id, request.client,
                       input == nullptr ? register_fields(request) : model_fields(*input)));
}

void ProgramNode::handle(std::string_view event, const std::string& fields) {
    handle(fmt::format(R"("event":"{}","now":{},{})", event, now(), fields));
}

std::vector<std::string> ProgramNode::upcoming_events() const {
    std::vector<std::string> events;
    if (!run_.looks_ahead(incarnation_)) return events;
    const auto messages = detail::NodeHost::upcoming(*this, lookahead_events_max);
    events.reserve(messages.size());
    for (const detail::NodeMessage* message : messages) {
        const std::string text = message->envelope().describe();
        const std::size_t label = text.find(detail::label_end);
        const auto body = std::string_view(text).substr(label == std::string::npos ? 0 : label + 1);
        events.push_back(message_event(now(), message->route().from, body));
    }
    return events;
}

void ProgramNode::handle(const std::string& fields) {
    Answer answer = run_.ask(incarnation_, fields, upcoming_events());
    for (std::size_t i = 0; i < answer.effects.size(); ++i) {
        const std::string problem = apply(answer.effects[i]);
        if (!problem.empty())
            return run_.refuse_answer(incarnation_, fmt::format("effect {}: {}", i + 1, problem));
    }
    if (answer.state) state_ = *std::move(answer.state);
}

std::string ProgramNode::apply(const Effect& effect) {
    if (effect.kind == EffectKind::stamp) return apply_to_files(effect);
    if (effect.kind >= EffectKind::invoke) return "only the model of a workload has this effect";
    if (effect.kind >= EffectKind::accept) return apply_to_oversight(effect);
    if (effect.kind >= EffectKind::check) return apply_to_properties(effect);
    if (effect.kind >= EffectKind::write) return apply_to_files(effect);
    if (effect.kind >= EffectKind::reply) return apply_reply(effect);
    if (effect.kind == EffectKind::send) {
        if (effect.subject > cluster_size())
            return fmt::format("there is no node {} among {}", effect.subject, cluster_size());
        send(NodeId(static_cast<std::uint32_t>(effect.subject)), {effect.text, effect.name});
    }
    if (effect.kind == EffectKind::broadcast) broadcast({effect.text, effect.name});
    if (effect.kind == EffectKind::set_timer) set_timer(effect.subject, effect.amount);
    if (effect.kind == EffectKind::cancel_timer) cancel_timer(effect.subject);
    return {};
}

std::string ProgramNode::apply_reply(const Effect& effect) {
    const auto known = run_.requests.find(effect.subject);
    if (known == run_.requests.end())
        return fmt::format("no node has received a request {}", effect.subject);
    const Request& request = known->second;
    const JsonValue& value = effect.value;
    if (effect.kind == EffectKind::reject) {
        reject(request);
    } else if (effect.kind == EffectKind::reply_unknown) {
        reply_unknown(request);
    } else if (const std::any* input = input_of(request)) {
        Result<std::any> output = model_output(*input, value);
        if (!output) return harness::printable(output.error().context);
        reply_with(request, *std::move(output));
    } else if (request.command == Command::compare_and_set) {
        if (value.kind != JsonKind::boolean) return R"(the "value" of a cas must be true or false)";
        reply_cas(request, value.truth);
    } else if (request.command != Command::read || value.kind == JsonKind::null) {
        reply(request);
    } else {
        if (value.kind != JsonKind::integer || value.negative) return read_value_rule;
        reply(request, value.integer);
    }
    return {};
}

std::string ProgramNode::apply_to_files(const Effect& effect) {
    using enum EffectKind;
    const EffectKind kind = effect.kind;
    const std::string& name = effect.name;
    const bool needs_file = kind == truncate || kind == sync || kind == rename || kind == remove ||
                            kind == sync_async || kind == stamp;
    if (needs_file && !host().has_file(name)) return "there is no file " + harness::shown(name);
    const auto done = [this, token = effect.subject] {
        handle("disk", fmt::format(R"("token":{})", token));
    };
    if (effect.in_place) host().write_at(name, effect.amount, effect.text);
    if (kind == write && !effect.in_place) files().write(name, effect.text);
    if (kind == append) files().append(name, effect.text);
    if (kind == truncate) files().truncate(name, effect.amount);
    if (kind == sync) files().sync(name);
    if (kind == rename) files().rename(name, effect.text);
    if (kind == remove) files().remove(name);
    if (kind == sync_directory) host().sync_names(effect.text, {});
    if (kind == EffectKind::write_async) Node::write_async(name, effect.amount, effect.text, done);
    if (kind == EffectKind::append_async) Node::append_async(name, effect.text, done);
    if (kind == EffectKind::sync_async) Node::sync_async(name, done);
    if (kind == EffectKind::sync_directory_async) host().sync_names(effect.text, done);
    if (kind == stamp)
        host().after_effects([this, name, text = effect.text] { host().disk().stamp(name, text); });
    return {};
}

std::string ProgramNode::apply_to_properties(const Effect& effect) {
    const Hello& hello = run_.hello();
    if (effect.kind == EffectKind::check) {
        check(effect.holds, effect.name);
    } else if (effect.kind == EffectKind::agree) {
        if (std::ranges::count(hello.invariants, effect.name) == 0)
            return undeclared(effect, "invariants");
        ++run_.claims[effect.name];
        claims_.push_back({effect.name, effect.text, json_line(effect.value, JsonStyle::sorted)});
    } else if (effect.kind == EffectKind::reach) {
        if (std::ranges::count(hello.goals, effect.name) == 0) return undeclared(effect, "goals");
        reach(effect.name);
    } else {
        set_leader_term(effect.holds ? std::optional(effect.amount) : std::nullopt);
    }
    return {};
}

/// Like a message, these count only if the node survives the syncs before them.
std::string ProgramNode::apply_to_oversight(const Effect& effect) {
    if (effect.kind == EffectKind::observe) {
        if (std::ranges::count(run_.hello().eventually, effect.name) == 0)
            return undeclared(effect, "eventually");
        const std::string value = json_line(effect.value, JsonStyle::sorted);
        own_host_->after_effects(
            [this, name = effect.name, value] { run_.oversight->observe(id(), name, value); });
    } else if (effect.kind == EffectKind::members) {
        if (run_.hello().operations.empty())
            return R"(it needs "operations" in the answer to hello)";
        const std::set<NodeId> nodes(effect.nodes.begin(), effect.nodes.end());
        if (const std::uint32_t last = nodes.rbegin()->value(); last > cluster_size())
            return fmt::format("there is no node {} among {}", last, cluster_size());
        own_host_->after_effects([this, nodes, version = effect.amount] {
            run_.oversight->report_members(id(), nodes, version);
        });
    } else {
        if (!offer_) return "this event has no operation left to accept or decline";
        const bool accepts = effect.kind == EffectKind::accept;
        own_host_->after_effects([this, accepts, offer = *offer_] {
            if (accepts) run_.oversight->accepted(id(), offer);
            offer.done(accepts ? Tried::taken : Tried::refused);
        });
        offer_.reset();
    }
    return {};
}

/// The invariant that each key has one value, on all nodes and throughout the run.
class Agreement {
  public:
    explicit Agreement(std::string property) : property_(std::move(property)) {}

    Holds operator()(const std::vector<const ProgramNode*>& nodes) {
        for (const ProgramNode* node : nodes) {
            const std::vector<Claim>& claims = node->claims();
            for (std::size_t& next = seen_[&node->incarnation()]; next < claims.size(); ++next)
                if (claims[next].property == property_) add(node->id(), claims[next]);
        }
        return conflict_;
    }

  private:
    struct First {
        NodeId node{};
        std::string value{};
    };

    void add(NodeId node, const Claim& claim) {
        const First& first = values_.try_emplace(claim.key, First{node, claim.value}).first->second;
        if (first.value == claim.value || !conflict_.empty()) return;
        conflict_ = fmt::format(
            "for key {}, node {} has {} and node {} has {}", claim.key, first.node.value(),
            first.value, node.value(), claim.value);
    }

    std::string property_;
    std::map<const Incarnation*, std::size_t> seen_{}; // how many of its claims; never iterated
    std::map<std::string, First> values_{};            // by key
    std::string conflict_{};
};

// The program is shared with the protocol.
Protocol protocol_with(const std::shared_ptr<Program>& program, std::vector<WorkloadType> types) {
    const Hello& hello = program->hello;
    std::vector<NodeOptions<ProgramNode>::Property> invariants;
    invariants.reserve(hello.invariants.size());
    for (const std::string& name : hello.invariants)
        invariants.push_back({name, Agreement(name)});
    NodeOptions<NodeBase> options{
        .invariants = detail::erased_properties<ProgramNode>(invariants),
        .answer_within = hello.answer_within,
        .goals = hello.goals,
        .settings = hello.settings,
        .workloads = std::move(types)};
    // The first of a name counts, so a program's own workload hides a built-in one.
    for (auto name = hello.workloads.rbegin(); name != hello.workloads.rend(); ++name)
        options.workloads.insert(options.workloads.begin(), own_workload(program, *name));
    detail::Supervision supervision{
        .supervisor = [program] { return program->current->oversight; }};
    for (const OperationType& type : hello.operations)
        supervision.operations.push_back(type.name);
    if (!hello.operations.empty()) {
        options.settings.push_back({std::string(members_setting), 1, nodes_max, true});
        options.settings.push_back({std::string(nemesis_setting), 0, 64});
    }
    if (hello.kills) options.settings.push_back({std::string(kill_setting), 0, 100});
    return detail::supervised_protocol(
        std::string(name_prefix) + hello.name,
        [program] { return std::make_unique<ProgramNode>(program); }, options, supervision);
}

} // namespace

// The program is shared with the protocol.
Protocol node_protocol_of(const std::shared_ptr<Program>& program) {
    const Protocol strong = protocol_with(program, built_in_workloads());
    const Protocol eventual = protocol_with(program, eventual_workloads());
    const auto select = [program, strong, eventual](const Case& run) -> const Protocol& {
        return is_eventual(program->hello, run.scenario) ? eventual : strong;
    };
    Protocol protocol = strong;
    protocol.problems = [select](const Case& run) { return select(run).problems(run); };
    protocol.start = [select](const Case& run) { return select(run).start(run); };
    if (program->hello.operations.empty()) return protocol;
    protocol.nemesis = [program](Case& run, std::uint64_t count_max) {
        draw_operations(program->hello.operations, run, count_max);
    };
    return protocol;
}

} // namespace promtact::sim::program
