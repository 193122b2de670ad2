// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/assert.hpp>
#include <promtact/base/choice.hpp>
#include <promtact/sim/clients.hpp>

#include "call_log_internal.hpp"
#include "shrink/request_plan_internal.hpp"

namespace promtact::sim {
namespace {

// Choices about one operation, told apart by the last number of their key.
enum Choice : std::uint64_t {
    which_command,
    which_key,
    which_node,
    whether_cas,
    which_expected,
    whether_delete,
    whether_seen,
};
constexpr std::uint64_t choices = 8;

constexpr std::uint64_t attempt_choices = 4; // of one attempt
constexpr std::uint64_t attempts_max = 1024; // of one operation, for its choices

} // namespace

std::string detail::question_text(const engine::ClientOperation& operation) {
    using engine::ClientCommand;
    std::string text = std::to_string(operation.key);
    if (operation.command == ClientCommand::compare_and_set)
        text += " " + (operation.expected ? std::to_string(*operation.expected) : std::string("-"));
    if (operation.command == ClientCommand::write ||
        operation.command == ClientCommand::compare_and_set)
        text += " " + std::to_string(operation.value);
    return text;
}

std::string detail::answer_text(engine::ClientCommand command, const engine::ClientAnswer& answer) {
    using engine::ClientCommand;
    if (command == ClientCommand::compare_and_set) return answer.succeeded ? "true" : "false";
    return command == ClientCommand::read && answer.value ? std::to_string(*answer.value) : "";
}

Clients::Clients(const Workload& workload, std::uint64_t seed, std::span<const NodeId> nodes)
    : workload_(workload), seed_(seed), nodes_(nodes.begin(), nodes.end()),
      clients_(workload.clients) {
    PROMTACT_ASSERT(!nodes_.empty());
    for (Client& client : clients_)
        client.name = ++names_;
}

void Clients::note(
    const Client& client, HistoryPhase phase, Step now, std::string_view f, std::string value) {
    if (calls_ != nullptr) return;
    history_.push_back(
        {.client = client.name,
         .op_id = client.open,
         .phase = phase,
         .time_ns = now.value(),
         .f = std::string(f),
         .value = std::move(value)});
}

/// Whatever it waited for may have happened. Its next operation is another client's.
void Clients::give_up(Client& client, Step now) {
    if (calls_ != nullptr)
        calls_->complete({.id = client.open, .done = false, .unknown = true}, now);
    if (client.operation.command != engine::ClientCommand::open_session)
        note(client, HistoryPhase::info, now, "", "");
    client.open = 0;
    client.session = 0;
    client.request = 0;
    client.name = ++names_;
}

void Clients::hear_one(Client& client, const engine::ClientAnswer& answer, Step now) {
    using engine::ClientCommand;
    if (answer.unknown) return give_up(client, now);
    const ClientCommand command = client.operation.command;
    if (command == ClientCommand::open_session) {
        client.open = 0;
        client.session = answer.done ? answer.value.value_or(0) : 0;
        client.request = 0;
        return;
    }
    // An earlier try may still be on its way: this refusal says nothing about it.
    if (!answer.done && client.operation.session != 0 && client.attempts > 0) return;
    if (calls_ != nullptr) calls_->complete(answer, now);
    note(
        client, answer.done ? HistoryPhase::ok : HistoryPhase::fail, now,
        engine::to_string(command), detail::answer_text(command, answer));
    if (workload_.expect_seen && answer.done) {
        std::optional<std::uint64_t>& seen = seen_[client.operation.key];
        if (command == ClientCommand::read) {
            seen = answer.value;
        } else if (command == ClientCommand::remove) {
            seen.reset();
        } else if (command == ClientCommand::write || answer.succeeded) {
            seen = client.operation.value;
        }
    }
    answered_ += answer.done ? 1 : 0;
    client.open = 0;
}

void Clients::hear(std::span<const engine::ClientAnswer> answers, Step now, std::size_t earlier) {
    for (std::size_t i = 0; i < answers.size(); ++i) {
        const engine::ClientAnswer& answer = answers[i];
        const auto client = std::find_if(clients_.begin(), clients_.end(), [&](const Client& one) {
            return one.name == answer.client && one.open == answer.id;
        });
        // Nobody waits for the others any longer.
        if (client != clients_.end())
            hear_one(*client, answer, i < earlier ? Step(now.value() - 1) : now);
    }
    for (Client& client : clients_) {
        const std::uint64_t waits = asks_again(client) ? session_patience : patience;
        if (client.open != 0 && now - client.asked >= waits) give_up(client, now);
    }
}

bool Clients::asks_again(const Client& client) const {
    return client.open != 0 && client.operation.session != 0;
}

engine::ClientOperation
Clients::next_operation(const Client& client, std::size_t index, std::uint64_t id) const {
    const ChoiceStream stream(seed_, Purpose::workload, index);
    const auto at = [&](Choice choice) { return ChoicePosition{client.number * choices + choice}; };
    engine::ClientOperation operation{.client = client.name, .id = id};
    if (workload_.sessions && client.session == 0) {
        operation.command = engine::ClientCommand::open_session;
        return operation;
    }
    operation.key = stream.between(at(which_key), 1, workload_.keys);
    if (stream.chance(at(which_command), workload_.reads)) return operation;
    operation.command = engine::ClientCommand::write;
    // The default share has a draw of its own, on which recorded trace hashes depend.
    constexpr Ppm quarter(Ppm::one / 4);
    const Ppm share = workload_.compare_and_sets.value_or(quarter);
    const bool conditional = share == quarter ? stream.between(at(whether_cas), 0, 3) == 0
                                              : stream.chance(at(whether_cas), share);
    if (id > 1 && conditional) {
        operation.command = engine::ClientCommand::compare_and_set;
        operation.expected = stream.between(at(which_expected), 1, id - 1);
        if (workload_.expect_seen && stream.chance(at(whether_seen), *workload_.expect_seen)) {
            const auto seen = seen_.find(operation.key);
            operation.expected = seen == seen_.end() ? std::nullopt : seen->second;
        }
    } else if (stream.chance(at(whether_delete), workload_.deletes)) {
        operation.command = engine::ClientCommand::remove;
    }
    // Every write is told from every other.
    if (operation.command != engine::ClientCommand::remove) operation.value = id;
    if (client.session == 0) return operation;
    operation.session = client.session;
    operation.number = client.request + 1;
    return operation;
}

NodeId Clients::first_node(const Client& client, std::size_t index) const {
    const ChoiceStream stream(seed_, Purpose::workload, index);
    const std::uint64_t node =
        stream.between({client.number * choices + which_node}, 0, nodes_.size() - 1);
    return nodes_[static_cast<std::size_t>(node)];
}

ChoicePosition Clients::attempt(const Client& client, Draw draw) const {
    PROMTACT_ASSERT(client.attempts < attempts_max);
    return {
        (client.operation.id * attempts_max + client.attempts) * attempt_choices +
        static_cast<std::uint64_t>(draw)};
}
NodeId Clients::draw_node(std::size_t index, const Client& client, Draw draw) const {
    // Apart from the stream of first attempts.
    const ChoiceStream stream(seed_, Purpose::workload, index | std::uint64_t{1} << 32);
    const std::uint64_t node = stream.between(attempt(client, draw), 0, nodes_.size() - 1);
    return nodes_[static_cast<std::size_t>(node)];
}

std::vector<ClientCall> Clients::ask(
    Step now, const std::function<bool(std::uint64_t)>& may,
    const std::function<bool(NodeId)>& up) {
    RequestPlan* plan = RequestPlan::current();
    if (plan != nullptr && now >= workload_.start && now < workload_.end) {
        std::vector<std::size_t> free;
        for (std::size_t index = 0; index < clients_.size(); ++index)
            if (clients_[index].open == 0) free.push_back(index);
        skip(plan->choose(now, free.size(), count_, [&](std::size_t n, std::uint64_t skipped) {
            Client later = clients_[free[n]];
            later.number += skipped;
            const std::uint64_t id = count_ + skipped * free.size() + n + 1;
            return ClientCall{first_node(later, free[n]), next_operation(later, free[n], id)};
        }));
    }
    std::vector<ClientCall> calls;
    for (std::size_t index = 0; index < clients_.size(); ++index) {
        Client& client = clients_[index];
        if (client.open == 0) {
            if (now >= workload_.start && now < workload_.end) ask_anew(index, now, may, up, calls);
            continue;
        }
        if (!asks_again(client) || now - client.sent < asks_again_after) continue;
        client.sent = now;
        ++client.attempts;
        const NodeId node = draw_node(index, client, Draw::node);
        if (!up(node)) continue;
        ++repeated_;
        calls.push_back({.node = node, .operation = client.operation});
    }
    return calls;
}

void Clients::skip(std::uint64_t turns) noexcept {
    for (Client& client : clients_) {
        if (client.open != 0) continue;
        client.number += turns;
        count_ += turns;
    }
}

void Clients::ask_anew(
    std::size_t index, Step now, const std::function<bool(std::uint64_t)>& may,
    const std::function<bool(NodeId)>& up, std::vector<ClientCall>& calls) {
    Client& client = clients_[index];
    const std::uint64_t id = ++count_;
    engine::ClientOperation operation = next_operation(client, index, id);
    const NodeId node = first_node(client, index);
    ++client.number;
    const RequestPlan* plan = RequestPlan::current();
    if (!(plan == nullptr ? may(id) : plan->sends(id)) || !up(node)) return;
    if (calls_ != nullptr) {
        // A stream per operation, so that a generator can draw as often as it likes.
        const ChoiceStream own(seed_, Purpose::workload, index | std::uint64_t{2} << 32);
        calls_->invoke(operation, {own.bits({client.number}), Purpose::workload, 0});
    }
    client.open = id;
    client.operation = operation;
    client.asked = now;
    client.sent = now;
    client.attempts = 0;
    calls.push_back({.node = node, .operation = operation});
    if (operation.command == engine::ClientCommand::open_session) return;
    ++asked_;
    note(
        client, HistoryPhase::invoke, now, to_string(operation.command),
        detail::question_text(operation));
    if (operation.session == 0) return;
    client.request = operation.number;
    const ChoiceStream stream(seed_, Purpose::workload, index | std::uint64_t{1} << 32);
    if (!stream.chance(attempt(client, Draw::repeated), workload_.repeats)) return;
    const NodeId second = draw_node(index, client, Draw::second_node);
    client.attempts = 1;
    if (!up(second)) return;
    ++repeated_;
    calls.push_back({.node = second, .operation = operation});
}

HistoryReport Clients::check(const std::function<bool()>& give_up) const {
    return calls_ == nullptr ? judge_history(history_, give_up) : calls_->check(give_up);
}

std::string Clients::property() const {
    return calls_ == nullptr ? std::string() : calls_->property();
}

std::string Clients::words(const engine::ClientOperation& operation) const {
    return calls_ == nullptr ? std::string() : calls_->words(operation);
}

std::string Clients::words(const engine::ClientAnswer& answer) const {
    return calls_ == nullptr ? std::string() : calls_->words(answer);
}

} // namespace promtact::sim
