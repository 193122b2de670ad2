// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Connects TCP ports of the private localhost to the same ports of the host's. The faults act
// between the test and this relay, so to the host it is one more ordinary client.
#pragma once

#include <atomic>
#include <list>
#include <map>
#include <set>
#include <thread>

#include <promtact/chaos/invoker.hpp>
#include <promtact/netns/namespace.hpp>

namespace promtact::chaos::live {

struct ForwardedConnection;

/// Relays on a thread of its own. One other thread uses it, in the host's network namespace.
class Forwarder {
  public:
    /// The kernel goes on sending for a test that has exited. This allows for 3 retransmissions.
    static constexpr std::chrono::seconds usual_patience{2};

    Forwarder();
    Forwarder(const Forwarder&) = delete;
    ~Forwarder();

    /// The connections to the host belong to `invoker`, unless that is null.
    Result<void> start(
        const netns::Namespace& where, const std::set<std::uint16_t>& ports,
        const Invoker* invoker);
    /// Lets what the clients have sent arrive, until nothing has for `patience`, and resets the
    /// connections that they have not ended by then. Returns warnings about those, and about each
    /// port that the host always refused.
    std::vector<std::string>
    finish(std::chrono::nanoseconds patience, const std::function<bool()>& give_up);
    /// A port to which the host has refused every connection. Requires: finish()
    [[nodiscard]] std::optional<std::uint16_t> refused_port() const;

  private:
    struct Listener {
        UniqueFd socket{};
        std::uint16_t port = 0;
        int family = 0;
    };
    void run();
    void await_events();
    void admit(const Listener& listener);
    bool connect(ForwardedConnection& connection);

    std::vector<Listener> listeners_{};
    std::list<ForwardedConnection> connections_;
    std::map<std::uint16_t, bool> reached_{}; // by port, once a connection has been tried
    bool starved_ = false;                    // of descriptors
    std::atomic<bool> stopping_ = false;
    std::atomic<bool> idle_ = true;
    std::atomic<std::chrono::steady_clock::time_point> moved_{}; // bytes last went to a server
    std::thread thread_{};
};

} // namespace promtact::chaos::live
