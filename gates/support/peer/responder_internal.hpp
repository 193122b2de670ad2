// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The listener's decisions, without its sockets.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string_view>

#include "ledger_internal.hpp"
#include "socket_internal.hpp"
#include "wire_internal.hpp"

namespace promtact::gates::peer {

inline constexpr std::size_t ledgers_max = 64;

/// The protocol state of one TCP connection.
struct Conversation {
    enum class Mode : std::uint8_t { greeting, requests, upload, download };
    Mode mode = Mode::greeting;
    std::uint64_t session = 0; // random, set when the connection is accepted
    std::uint64_t number = 0;  // of the last request
    std::uint64_t probes = 0;
    std::uint64_t altered_probes = 0; // since the last echo
    std::uint64_t mtu = 0;
    std::uint64_t place = 0; // with `run`, the ledger that it appends to
    std::uint64_t run = 0;
    Time appended{};
};

class Responder {
  public:
    using Log = std::function<void(std::string_view)>;
    Responder(Time end, Log log) : end_(end), log_(std::move(log)) {}

    /// The reply to a message on TCP. Nothing if it breaks the protocol: close the connection.
    std::optional<Message> answer(Conversation& from, const Message& request, Time time);
    /// The reply to a message on UDP, if it is a probe of this conversation.
    static std::optional<Message> echo(Conversation& from, const Message& request);
    /// Tells the client that its bytes on TCP arrived changed.
    static Message altered(const Conversation& from);
    /// The connection has ended, or has been idle for too long.
    void disconnected(Conversation& from, Time time);
    [[nodiscard]] std::size_t ledgers() const { return ledgers_.size(); }

  private:
    std::optional<Values> perform(Conversation& from, const Message& request, Time time);
    bool open_ledger(Conversation& from, const Values& values);
    Ledger* ledger_of(const Conversation& from);
    void close_ledger(Conversation& from, Ending ending);

    Time end_;
    Log log_;
    std::uint64_t boot_ = boot_id();
    std::map<std::uint64_t, Ledger> ledgers_{}; // by place; only the newest run
};

} // namespace promtact::gates::peer
