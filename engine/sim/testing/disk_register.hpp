// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A register that node 1 keeps in a file; the other nodes forward requests to it.
#pragma once

#include <promtact/engine/sim_disk.hpp>
#include <promtact/sim/protocol.hpp>

namespace promtact::sim::testing {

struct DiskRegisterOptions {
    bool syncs_file = true;
    bool syncs_directory = true;
    std::function<void(const engine::ClientOperation&)> on_request{};
};

class DiskRegister {
  public:
    struct Message {
        engine::Route route{};
        engine::ClientOperation request{};
        std::optional<engine::ClientAnswer> answer{};
    };

    DiskRegister(const Scenario& scenario, DiskRegisterOptions options)
        : options_(std::move(options)), disk_(pool_, {.seed = scenario.seed, .node = primary}) {
        for (std::uint32_t id = 1; id <= scenario.nodes; ++id)
            ids_.emplace_back(id);
        restart(primary);
    }

    [[nodiscard]] std::span<const NodeId> nodes() const { return ids_; }
    void tick(NodeId) {}
    void submit(NodeId node, const engine::ClientOperation& request) {
        if (options_.on_request) options_.on_request(request);
        if (node == primary) return answers_.push_back(apply(request));
        out_.push_back({{node, primary}, request});
    }
    void deliver(NodeId node, const Message& message) {
        if (message.answer) return answers_.push_back(*message.answer);
        out_.push_back({{node, message.route.from}, message.request, apply(message.request)});
    }
    void drain(NodeId, engine::Outbox<Message>& outbox) {
        for (const Message& message : std::exchange(out_, {}))
            outbox.send(message);
    }
    void take_answers(NodeId, std::vector<engine::ClientAnswer>& answers) {
        for (const engine::ClientAnswer& answer : std::exchange(answers_, {}))
            answers.push_back(answer);
    }
    Storage* disk(NodeId node) { return node == primary ? &disk_ : nullptr; }
    void crash(NodeId node) {
        if (node == primary) block_ = {};
    }
    void restart(NodeId node) {
        if (node != primary) return;
        io({.kind = IoKind::create, .name = "value"});
        if (options_.syncs_directory) io({.kind = IoKind::sync_dir});
        io({.kind = IoKind::read, .data = std::as_writable_bytes(std::span(block_))});
    }
    [[nodiscard]] engine::Route route(const Message& message) const { return message.route; }
    [[nodiscard]] Digest128 digest(const Message& message) const {
        return message.answer ? digest_of(*message.answer) : digest_of(message.request);
    }
    [[nodiscard]] std::string describe(const Message& message) const {
        return (message.answer ? "reply to " : "forward ") +
               std::string(to_string(message.request.command));
    }

  private:
    static constexpr NodeId primary{1};

    void io(const IoOp& op) {
        std::array<IoDone, 1> done{};
        const bool completed = disk_.submit(op) && disk_.wait(done, 0) == 1;
        PROMTACT_ASSERT(completed);
    }
    engine::ClientAnswer apply(const engine::ClientOperation& request) {
        engine::ClientAnswer answer{.client = request.client, .id = request.id};
        std::uint64_t& value = block_.at(request.key);
        if (request.command == engine::ClientCommand::read) {
            if (value != 0) answer.value = value;
            return answer;
        }
        answer.succeeded = request.command == engine::ClientCommand::write ||
                           request.expected.value_or(0) == value;
        if (!answer.succeeded) return answer;
        value = request.value;
        io({.kind = IoKind::write, .data = std::as_writable_bytes(std::span(block_))});
        if (options_.syncs_file) io({.kind = IoKind::sync_data});
        return answer;
    }

    DiskRegisterOptions options_;
    disk::Pool pool_{512};
    engine::SimDisk disk_;
    std::vector<NodeId> ids_{};
    std::array<std::uint64_t, 64> block_{};
    // The engine drains a node after each call, so all nodes can use these.
    std::vector<Message> out_{};
    std::vector<engine::ClientAnswer> answers_{};
};

inline Protocol
disk_register(const DiskRegisterOptions& options = {}, Parts<DiskRegister> parts = {}) {
    parts.make = [options](const Scenario& scenario) {
        return std::make_unique<DiskRegister>(scenario, options);
    };
    return protocol("register", std::move(parts));
}

inline Scenario restarts(std::uint64_t steps = 300) {
    Scenario scenario{
        .name = "restarts", .seed = 1, .nodes = 2, .steps = steps, .restart_every = {5}};
    scenario.workload.emplace().clients = 2;
    return scenario;
}

} // namespace promtact::sim::testing
