// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The far end of the gates that need a second host: it echoes probes, sends and receives bulk data,
// and keeps the ledgers of plug-pull tests. docs/hosts/guide.md describes its use.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include <promtact/base/result.hpp>
#include <promtact/gates/gate.hpp>

namespace promtact::gates {

/// Checks the form of the address and the token. Sends nothing and resolves no name.
/// Errors: invalid_argument
Result<void> check_peer(const Peer& peer);

/// What Listener::open() binds and accepts.
struct ListenerOptions {
    std::string address{}; // HOST or HOST:PORT; port 0 takes a free one
    std::string token{};   // 32 hexadecimal digits; empty: a random one
    std::chrono::nanoseconds lifetime = std::chrono::hours{1};
};

/// One TCP and one UDP socket on the same address and port. One thread at a time.
class Listener {
  public:
    /// Errors: invalid_argument for a wildcard or multicast address or a bad token; those of bind
    static Result<Listener> open(const ListenerOptions& options);
    Listener(Listener&&) noexcept;
    ~Listener();

    /// The bound address and the token, as a client needs them.
    [[nodiscard]] Peer peer() const;

    /// Serves until the lifetime ends or `stop`, which is polled every 100 ms, returns true. `log`
    /// gets a line for each event of a plug-pull test.
    void serve(const std::function<bool()>& stop, const std::function<void(std::string_view)>& log);

  private:
    struct State;
    explicit Listener(std::unique_ptr<State> state) noexcept;
    std::unique_ptr<State> state_;
};

} // namespace promtact::gates
