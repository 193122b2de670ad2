// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Passes tokens around a ring, and prints how many it has received.
// verification/campaigns/served_node_speed.py measures it under `promtact chaos`.
#include <cstdint>
#include <iostream>
#include <string>

#include <promtact/sim/node.hpp>

namespace {

namespace sim = promtact::sim;
using promtact::NodeId;

struct Token {
    std::uint64_t hops = 0;
    [[nodiscard]] std::string describe() const { return "token " + std::to_string(hops); }
};

class Ring : public sim::Node<Token> {
  public:
    void on_start() override {
        for (std::uint64_t left = setting("tokens", 1); left > 0; --left)
            on_message(id(), {});
        on_timer(0);
    }
    void on_message(NodeId /*from*/, const Token& token) override {
        ++received_;
        send(NodeId(id().value() % cluster_size() + 1), {token.hops + 1});
    }
    void on_timer(std::uint64_t timer) override {
        check(received_ > 0, "the node has had a token");
        std::cerr << "received " + std::to_string(received_) + "\n";
        set_timer(timer, 1);
    }
    void on_request(const sim::Request& request) override { reject(request); }
    [[nodiscard]] std::string describe() const override { return {}; }

  private:
    std::uint64_t received_ = 0;
};

} // namespace

int main(int argc, char** argv) {
    return sim::sim_main(
        argc, argv, {sim::node_protocol<Ring>("ring", {.settings = {{"tokens", 1, 10'000}}})});
}
