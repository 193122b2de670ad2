// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A client's authenticated TCP connection to a listener.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include <promtact/gates/gate.hpp>

#include "socket_internal.hpp"
#include "wire_internal.hpp"

namespace promtact::gates::peer {

inline constexpr std::chrono::seconds reply_timeout{15};

/// What arrived with other bytes than were sent. "Out" is from this host to the listener.
struct AlteredCounts {
    std::atomic<std::uint64_t> tcp_out = 0; // connections
    std::atomic<std::uint64_t> tcp_back = 0;
    std::atomic<std::uint64_t> udp_out = 0; // packets
    std::atomic<std::uint64_t> udp_back = 0;
};

/// One thread at a time. Every error names the peer.
class Session {
  public:
    /// Errors: invalid_argument, not_found; system if the peer is unreachable or does not answer
    static Result<Session> open(const Peer& peer);
    /// Another connection to the same address.
    [[nodiscard]] Result<Session> sibling() const;

    /// Sends a request and waits for its reply, skipping the replies to earlier ones.
    Result<Values> call(Kind kind, const Values& values = {});
    Result<void> send(Kind kind, const Values& values);
    /// The next reply; nothing if none has arrived by the deadline or a signal came.
    /// Errors: corrupt if either end has received altered bytes; system
    Result<std::optional<Message>> receive(Time deadline);

    [[nodiscard]] int fd() const { return fd_.get(); }
    [[nodiscard]] const Address& address() const { return address_; }
    [[nodiscard]] const Token& token() const { return token_; }
    [[nodiscard]] std::uint64_t id() const { return id_; }
    /// Of this session and all its siblings. Any thread may use it.
    [[nodiscard]] AlteredCounts& altered() const { return *altered_; }
    [[nodiscard]] bool on_this_host() const { return boot_ == boot_id(); }
    /// Errors: invalid_argument if the connection stays within this host's network stack
    [[nodiscard]] Result<void> require_remote() const;
    /// How long the listener had left when the session began.
    [[nodiscard]] std::chrono::seconds lifetime() const { return lifetime_; }
    [[nodiscard]] Error failure(const std::string& what, int sys_errno = 0) const {
        return {Errc::system, sys_errno, name_ + ": " + what};
    }

  private:
    Session() = default;
    static Result<Session> greet(const std::string& name, const Address& address, Token token);
    Result<void> connect();

    std::string name_{};
    Address address_{};
    Token token_{};
    UniqueFd fd_{};
    std::uint64_t id_ = 0;
    std::uint64_t boot_ = 0;
    std::chrono::seconds lifetime_{};
    std::uint64_t sent_ = 0;     // number of the last request
    std::uint64_t received_ = 0; // number of the last reply
    Frame frame_{};
    std::size_t filled_ = 0;
    // Shared with the siblings, which may outlive this session.
    std::shared_ptr<AlteredCounts> altered_ = std::make_shared<AlteredCounts>();
};

} // namespace promtact::gates::peer
