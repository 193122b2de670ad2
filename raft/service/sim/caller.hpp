// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A client program on one machine: the real retry logic, with a simulated connection in place of
// its socket. It also checks each response against what earlier attempts were told.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include <promtact/client/client.hpp>

#include "disk/host.hpp"
#include "sim/world.hpp"

namespace promtact::service_sim {

class Caller {
  public:
    /// The `value` of a successful backup is the whole file.
    using Done = std::function<void(const client::Reply&)>;

    /// `id` is that of a user's client, which may lose replies, or 0 for the operator's.
    Caller(
        const World& world, Sockets& sockets, const service::Host& clock, client::Options options,
        std::uint64_t id);

    [[nodiscard]] bool idle() const { return !done_; }
    /// Requires: idle()
    void call(wire::Request request, Done done);
    /// Whether run() has something to do.
    [[nodiscard]] bool due(Time time) const {
        return done_ && client::Deadline(time) >= deadline_.value_or(not_before_);
    }
    /// Starts attempts and ends those that are overdue.
    void run();
    /// False if the connection is somebody else's.
    bool on_event(const Sockets::Event& event) {
        if (event.connection != connection_) return false;
        take(event);
        return true;
    }
    /// The machine has lost power: the call ends with an unknown outcome, and the session is gone.
    void crash();

  private:
    [[nodiscard]] client::Deadline now() const { return client::Deadline(clock_.now()); }
    void take(const Sockets::Event& event);
    void attempt();
    void ask_for_piece();
    void transmit(const wire::Request& request);
    void on_response(wire::Response response);
    void check(const wire::Response& response);
    void end_attempt(Result<wire::Response> response);
    void download(client::Reply chunk);
    void complete(const client::Reply& reply);
    void disconnect();

    const World& world_;
    Sockets& sockets_;
    const service::Host& clock_;
    client::Options options_;
    client::Retrier retrier_;
    std::uint64_t id_;
    Draws draws_;
    Done done_{};

    ConnectionId connection_ = 0;
    bool connected_ = false;
    wire::Bytes input_{};
    std::optional<client::Deadline> deadline_{}; // of the attempt in flight
    client::Deadline not_before_{};
    std::optional<std::string> downloaded_{};

    /// What is known of the earlier attempts of the write that was sent last.
    struct Sent {
        std::uint64_t session = 0;
        std::uint64_t number = 0;
        std::uint64_t attempts = 0;
        bool in_doubt = false;
    };
    Sent sent_{};
};

} // namespace promtact::service_sim
