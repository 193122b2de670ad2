// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The cost of sim::Node: one ring of 5 nodes, written with it and as a cluster adapter, and a node
// that saves a file all the time. Each benchmark's label is the trace hash of its last run.
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include <benchmark/benchmark.h>

#include <promtact/sim/node.hpp>
#include <promtact/sim/protocol.hpp>
#include <promtact/sim/run.hpp>

namespace promtact::sim {
namespace {

constexpr std::uint64_t tokens_per_node = 4;

struct Token {
    std::uint64_t hops = 0;
    [[nodiscard]] std::string describe() const { return "token " + std::to_string(hops); }
};

class RingNode : public Node<Token> {
  public:
    void on_start() override {
        for (std::uint64_t i = 0; i < tokens_per_node; ++i)
            on_message(id(), {});
    }
    void on_message(NodeId /*from*/, const Token& token) override {
        send(NodeId(id().value() % cluster_size() + 1), {token.hops + 1});
    }
    void on_timer(std::uint64_t /*timer*/) override {}
    void on_request(const Request& request) override { reject(request); }
    [[nodiscard]] std::string describe() const override { return ""; }
};

class Saver : public RingNode {
  public:
    void on_start() override { on_timer(0); }
    void on_timer(std::uint64_t timer) override {
        files().save("state", to_bytes(now()));
        set_timer(timer, 1);
    }
};

class RingCluster {
  public:
    struct Message {
        engine::Route route{};
        std::uint64_t hops = 0;
    };
    explicit RingCluster(std::uint32_t size) : unsent_(size) {
        for (std::uint32_t id = 1; id <= size; ++id) {
            ids_.emplace_back(id);
            for (std::uint64_t i = 0; i < tokens_per_node; ++i)
                deliver(NodeId(id), {});
        }
    }
    [[nodiscard]] std::span<const NodeId> nodes() const { return ids_; }
    void tick(NodeId /*node*/) {}
    void deliver(NodeId node, const Message& message) {
        const NodeId next(node.value() % static_cast<std::uint32_t>(unsent_.size()) + 1);
        unsent_[node.value() - 1].push_back({{node, next}, message.hops + 1});
    }
    void drain(NodeId node, engine::Outbox<Message>& outbox) {
        for (const Message& message : unsent_[node.value() - 1])
            outbox.send(message);
        unsent_[node.value() - 1].clear();
    }
    [[nodiscard]] static engine::Route route(const Message& message) { return message.route; }
    [[nodiscard]] static Digest128 digest(const Message& message) {
        return digest128(std::as_bytes(std::span(&message.hops, 1)));
    }

  private:
    std::vector<NodeId> ids_{};
    std::vector<std::vector<Message>> unsent_;
};

void measure(benchmark::State& state, const Protocol& protocol) {
    const auto steps = static_cast<std::uint64_t>(state.range(0));
    const Case run{.scenario = {.seed = 1, .nodes = 5, .steps = steps, .max_delay = {3}}};
    std::uint64_t delivered = 0;
    for (auto _ : state) {
        const RunReport report = run_case(protocol, run);
        if (report.stop) state.SkipWithError(report.text.c_str());
        delivered += report.counts.delivered;
        state.SetLabel(to_hex(report.end.trace));
    }
    state.counters["deliveries"] =
        benchmark::Counter(static_cast<double>(delivered), benchmark::Counter::kIsRate);
}

void node_ring(benchmark::State& state) {
    measure(state, node_protocol<RingNode>("ring"));
}
BENCHMARK(node_ring)->Arg(5000)->Unit(benchmark::kMillisecond);

void node_ring_with_invariant(benchmark::State& state) {
    const auto all_up = [](const auto& nodes) { return nodes.size() == 5; };
    measure(state, node_protocol<RingNode>("ring", {.invariants = {{"all are up", all_up}}}));
}
BENCHMARK(node_ring_with_invariant)->Arg(5000)->Unit(benchmark::kMillisecond);

void adapter_ring(benchmark::State& state) {
    Parts<RingCluster> parts;
    parts.make = [](const Scenario& scenario) {
        return std::make_unique<RingCluster>(scenario.nodes);
    };
    measure(state, protocol("ring", parts));
}
BENCHMARK(adapter_ring)->Arg(5000)->Unit(benchmark::kMillisecond);

void node_saves(benchmark::State& state) {
    measure(state, node_protocol<Saver>("saver"));
}
BENCHMARK(node_saves)->Arg(500)->Arg(5000)->Unit(benchmark::kMillisecond);

} // namespace
} // namespace promtact::sim
