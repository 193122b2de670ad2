// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The three ends of a host: its program, the runner's hub and the other nodes.
#pragma once

#include <chrono>
#include <filesystem>

#include <promtact/base/os/process.hpp>

#include "chaos/hosted/control_internal.hpp"
#include "chaos/hosted/line_stream_internal.hpp"
#include "datagrams_internal.hpp"

namespace promtact::node_host {

using chaos::field;
using chaos::hosted::LineStream;
using chaos::hosted::ns_on;

/// The hub's first line.
struct Setup {
    std::uint32_t node = 0;
    std::uint32_t nodes = 0;
    std::uint64_t serial = 0;
    bool maelstrom = false;
    std::uint64_t tick_ns = 0;
    bool wall_clock = false; // ticks follow the clock that a `clock` fault moves
    std::uint64_t origin_ns = 0;
    std::uint64_t now = 0; // the last tick of the previous incarnation, with wall_clock
    std::uint64_t hold_ns = 0;
    std::uint64_t patience_ns = 0; // for one answer of the program
};

struct Message {
    std::uint32_t from = 0;
    std::string text{};
};

/// Main thread. Its errors have the code `format` or `timeout` if the program is to blame.
class Endpoints {
  public:
    explicit Endpoints(UniqueFd hub) : hub_(std::move(hub)) {}

    /// Reads the setup, binds the node's port and starts the program.
    Result<void> open(std::vector<std::string> command);
    [[nodiscard]] const Setup& setup() const { return setup_; }

    /// Replaces this process with the program, which is a sim::Node and so has a host of its own.
    /// It returns only with an error.
    Result<void> become_program(const std::filesystem::path& data);

    /// Moves data, and returns false if nothing happened in time. `other` also ends the wait.
    /// Errors: the program or the hub has ended, or the program's line is too long
    Result<bool> wait(std::chrono::milliseconds time, int other = -1);

    void tell_program(std::string_view line) { input_.send(line); }
    std::optional<std::string> from_program() { return output_.take_line(); }
    /// Sends a line and waits for one.
    Result<std::string> ask_program(std::string_view line);

    /// `value` is JSON, and `more` are further members, each after a comma.
    void
    tell_hub(std::string_view what, std::string_view value = "null", std::string_view more = "");
    std::optional<std::string> from_hub() { return hub_.take_line(); }

    /// Requires: `to` is a node
    void send(std::uint32_t to, std::string_view text);
    std::vector<Message> from_nodes();

    /// Reports why the host cannot go on, and returns its exit code.
    int end(const Error& error);

  private:
    Result<void> bind_port();
    Result<void> start_program();
    void receive_datagrams();

    Setup setup_{};
    std::string setup_line_{};
    std::vector<std::string> command_{};
    LineStream hub_;
    LineStream input_{};
    LineStream output_{};
    std::optional<process::Process> program_{};
    UniqueFd socket_{};
    std::map<std::uint32_t, std::uint64_t> sent_{}; // messages, by receiver
    std::map<std::uint32_t, Inbox> inboxes_{};      // by sender
    std::vector<Message> own_{};                    // to this node, which no fault affects
};

/// These return only when the host must end.
Result<void> host_node_program(Endpoints& station, const std::filesystem::path& data);
Result<void> host_maelstrom_program(Endpoints& station);

/// The start of a line, fit for a message.
std::string excerpt(std::string_view line);

} // namespace promtact::node_host
