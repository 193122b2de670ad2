// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/numbers.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/json_line.hpp>
#include <promtact/workload/driver.hpp>
#include <promtact/workload/json_lines.hpp>

#include "client_internal.hpp"
#include "control_internal.hpp"

namespace promtact::chaos::hosted {
namespace {

using history::Function;
using history::Outcome;

// After its own node has rejected a request, a client sends so many to the leader. The next one
// shows whether that node has begun to serve, rightly or not.
constexpr unsigned to_leader_max = 19;

struct Answered {
    Outcome outcome = Outcome::info;
    std::string error{};
    JsonValue value{};
};

Answered from_node_program(Response response) {
    switch (response.kind) {
    case Response::Kind::reply:
        return {Outcome::ok, "", std::move(response.value)};
    case Response::Kind::rejected:
        return {Outcome::fail, "rejected"};
    case Response::Kind::not_sent:
        return {Outcome::fail, "the node is down"};
    case Response::Kind::unknown:
        return {Outcome::info, "the node answered \"unknown\""};
    case Response::Kind::timeout:
        return {Outcome::info, "no answer"};
    case Response::Kind::crashed:
        return {Outcome::info, "the node went down"};
    }
    PROMTACT_UNREACHABLE();
}

Result<Answered> from_maelstrom(const Query& query, const JsonValue& body, bool registers) {
    const Result<Outcome> outcome = maelstrom_outcome(query.f, body, registers);
    if (!outcome) return bad_reply(query, body, outcome.error().context);
    Answered answered{*outcome};
    if (field(body, "type").text != "error") {
        if (query.result.empty()) return answered;
        if (body.find(query.result) == nullptr)
            return bad_reply(query, body, json_string(query.result) + " is missing");
        answered.value = field(body, query.result);
    } else if (*outcome != Outcome::ok) {
        answered.error =
            format_text("error {}: {:.180}", field(body, "code").integer, field(body, "text").text);
    }
    return answered;
}

// No client writes 0, which a Go map returns for a missing key.
std::string registers_text(JsonValue steps) {
    for (JsonValue& step : steps.children)
        if (step.children.size() == 3 && integer_of(step.children[2]) == 0) step.children[2] = {};
    return json_line(steps, JsonStyle::compact);
}

class HubClient final : public workload::Client {
  public:
    HubClient(const Plan& plan, Hub& hub, Routing& routing, std::uint32_t node)
        : plan_(plan), hub_(hub), routing_(routing), node_(node), next_(node),
          maelstrom_(plan.cluster.speaks == Dialect::maelstrom), first_key_(maelstrom_ ? 0 : 1) {}

    Result<void> invoke(history::Operation& operation) override {
        // Maelstrom's cas cannot expect a missing key, and an eventual register has no cas.
        if (operation.function == Function::cas &&
            (hub_.is_eventual() || (maelstrom_ && !operation.expected))) {
            operation.function = Function::write;
            operation.expected.reset();
        }
        const Query query = query_of(operation);
        operation.outcome = Outcome::info;
        PROMTACT_TRY_ASSIGN(Answered answered, ask(query, operation));
        const JsonValue& value = answered.value;
        if (answered.outcome == Outcome::ok && query.f == "cas" && !maelstrom_) {
            if (value.kind != JsonKind::boolean)
                return bad_reply(query, value, "expected true or false");
            if (!value.truth) answered.outcome = Outcome::mismatch;
        } else if (answered.outcome == Outcome::ok && !query.updates) {
            if (value.kind != JsonKind::null && value.kind != JsonKind::integer)
                return bad_reply(query, value, "expected an integer or null");
            if (value.kind != JsonKind::null)
                operation.value = json_line(value, JsonStyle::compact);
        }
        operation.outcome = answered.outcome;
        operation.error = std::move(answered.error);
        return {};
    }

    Result<void> call(const workload::Spec& spec, workload::Call& sent) override {
        if (routing_.own) return call_own(sent);
        for (workload::ListStep& step : sent.steps)
            step.key += first_key_;
        Result<void> called = call_as_is(spec, sent);
        for (workload::ListStep& step : sent.steps)
            step.key -= first_key_;
        return called;
    }

    Result<std::optional<std::uint64_t>> leader_term() override { return hub_.leader_term(node_); }

  private:
    // "recovered" is written after the last read, so it may share a key with the workload.
    [[nodiscard]] std::uint64_t key_of(std::string_view name) const {
        constexpr std::uint64_t first_fresh_key = 1'000'000;
        const std::size_t digits = std::min(name.find_first_of("0123456789"), name.size());
        return parse_u64(name.substr(digits)).value_or(0) +
               (workload::is_fresh_key(name) ? first_fresh_key : first_key_);
    }

    [[nodiscard]] Query query_of(const history::Operation& operation) const {
        const Function f = operation.function;
        Query query{
            std::string(f == Function::erase ? "delete" : to_string(f)),
            format_text(R"(,"key":{})", key_of(operation.key)), f != Function::read};
        if (f == Function::read) query.result = "value";
        if (f == Function::write) query.fields += format_text(R"(,"value":{})", *operation.value);
        if (f != Function::cas) return query;
        query.fields += format_text(
            R"(,"{}":{},"{}":{})", maelstrom_ ? "to" : "value", *operation.value,
            maelstrom_ ? "from" : "expected", operation.expected.value_or("null"));
        return query;
    }

    // The call gets the outcome of its last request.
    Result<void> call_own(workload::Call& sent) {
        if (routing_.phase == Phase::startup) { // the answer to `init` has shown that it serves
            sent.record.outcome = Outcome::ok;
            sent.result = {0};
            return {};
        }
        const auto exchange = [&](const Query& query) -> Result<Exchange> {
            consistency::Call made{.client = sent.record.client, .begin = now_ns()};
            PROMTACT_TRY_ASSIGN(Answered answered, ask(query, sent.record));
            made.end = now_ns();
            if (answered.outcome == Outcome::ok) made.outcome = consistency::Outcome::ok;
            if (answered.outcome == Outcome::fail) made.outcome = consistency::Outcome::fail;
            sent.record.outcome = answered.outcome;
            sent.record.error = std::move(answered.error);
            return Exchange{made, std::move(answered.value)};
        };
        const Turn turn{sent.record.client, node_, exchange};
        return sent.is_final ? routing_.own->read_back(turn)
                             : routing_.own->perform(turn, !sent.updates());
    }

    [[nodiscard]] Query query_of(const workload::Spec& spec, const workload::Call& sent) const {
        const Result<JsonValue> request = read_json(workload::to_line({}, spec, sent), "request");
        const auto as = [&request](std::string_view name) {
            return format_text(
                R"(,"{}":{})", name, json_line(field(*request, "value"), JsonStyle::compact));
        };
        if (!maelstrom_) return {std::string(to_string(sent.action)), as("value"), sent.updates()};
        if (has_transactions(spec.type)) return {"txn", as("txn"), sent.updates(), "txn"};
        const bool broadcasts = plan_.hosting.workload_type == "broadcast";
        if (!sent.updates()) return {"read", "", false, broadcasts ? "messages" : "value"};
        return {broadcasts ? "broadcast" : "add", as(broadcasts ? "message" : "element"), true};
    }

    Result<void> call_as_is(const workload::Spec& spec, workload::Call& sent) {
        const Query query = query_of(spec, sent);
        PROMTACT_TRY_ASSIGN(Answered answered, ask(query, sent.record));
        if (answered.outcome != Outcome::ok) {
            sent.record.outcome = answered.outcome;
            sent.record.error = std::move(answered.error);
            return {};
        }
        const std::string line = format_text(
            R"({{"type":"ok","value":{}}})", spec.type == workload::Type::rw_register
                                                 ? registers_text(answered.value)
                                                 : lists_text(answered.value));
        const Result<void> parsed = workload::parse_reply(line, {}, spec.type, sent);
        if (!parsed) return bad_reply(query, answered.value, parsed.error().context);
        return {};
    }

    [[nodiscard]] std::uint64_t now_ns() const {
        return ns_on<std::chrono::steady_clock>() - routing_.origin_ns;
    }

    void keep(
        const Query& query, const Answered& answer, const history::Operation& record,
        std::uint64_t begin_ns) {
        const bool has_result = answer.value.kind != JsonKind::null;
        const std::lock_guard lock(routing_.mutex);
        routing_.exchanges.push_back(
            {.client = record.client,
             .f = query.f,
             .outcome = answer.outcome,
             .value = query.fields.empty() ? "" : format_text("{{{}}}", query.fields.substr(1)),
             .result = has_result ? json_line(answer.value, JsonStyle::compact) : "",
             .begin_ns = begin_ns,
             .end_ns = now_ns(),
             .node = record.node,
             .error = answer.error});
    }

    Result<Answered> ask(const Query& query, history::Operation& record) {
        const Phase phase = routing_.phase;
        if (std::exchange(phase_, phase) != phase || phase == Phase::direct) next_ = node_;
        if (phase == Phase::direct) follow_leader();
        record.node = std::to_string(next_);
        if (number_ == 0) number_ = hub_.new_client();
        const std::uint64_t begin_ns = now_ns();
        const std::uint32_t asked = next_;
        Response response = hub_.call(asked, number_, query);
        const Response::Kind kind = response.kind;
        Result<Answered> answered = maelstrom_ && kind == Response::Kind::reply
                                        ? from_maelstrom(query, response.value, !plan_.workload)
                                        : from_node_program(std::move(response));
        if (!answered) return answered;
        if (phase != Phase::startup && hub_.is_eventual()) keep(query, *answered, record, begin_ns);
        // As in the simulator, a client whose request may still be in flight is replaced.
        if (answered->outcome == Outcome::info) number_ = 0;
        if (kind != Response::Kind::not_sent && kind != Response::Kind::crashed)
            route(answered->outcome, query);
        if (asked == node_) to_leader_ = kind == Response::Kind::rejected ? to_leader_max : 0;
        if (answered->outcome == Outcome::info) to_leader_ = 0;
        if (kind == Response::Kind::not_sent && next_ != node_) move_on();
        return answered;
    }

    // A node that claims to lead keeps its clients, since it may be deposed and serve them wrongly.
    void follow_leader() {
        if (to_leader_ == 0 || hub_.leader_term(node_)) return;
        --to_leader_;
        if (const std::uint32_t leader = hub_.leader(); leader != 0) next_ = leader;
    }

    void move_on() { next_ = next_ % plan_.scenario.nodes + 1; }

    void route(Outcome outcome, const Query& query) {
        if (next_ == node_) silent_ = outcome == Outcome::info;
        if (outcome == Outcome::ok || outcome == Outcome::mismatch) {
            if (phase_ == Phase::read_back && !query.updates) routing_.read_back.at(next_) = true;
            if (query.updates) routing_.writable.at(next_) = true;
            // A node that rejects gets each request first; waiting for a silent one takes too long.
            if (!silent_) next_ = node_;
        } else if (outcome == Outcome::fail || !hub_.must_answer(next_)) {
            if (phase_ != Phase::startup) routing_.declined.at(next_) = true;
            move_on();
        }
    }

    const Plan& plan_;
    Hub& hub_;
    Routing& routing_;
    std::uint32_t node_;
    std::uint32_t next_; // gets the next request
    bool maelstrom_;
    std::uint64_t first_key_; // the simulator counts keys from 1
    std::uint64_t number_ = 0;
    unsigned to_leader_ = 0;       // requests until node_ gets one again
    Phase phase_ = Phase::startup; // of the last request
    bool silent_ = false;          // node_ left the outcome of its last request unknown
};

} // namespace

std::unique_ptr<workload::Client>
hub_client(const Plan& plan, Hub& hub, Routing& routing, std::uint32_t node) {
    return std::make_unique<HubClient>(plan, hub, routing, node);
}

} // namespace promtact::chaos::hosted
