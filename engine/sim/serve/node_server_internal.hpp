// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// One sim::Node on real files, timers and sockets.
//
// The node has the same NodeHost as in a simulation. So a handler runs to its end against a copy of
// the files in memory, and its effects are then carried out in order. Whatever precedes a sync is
// sent before it, and nothing that follows a sync happens unless that succeeds.
#pragma once

#include <any>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

#include <promtact/sim/data_files.hpp>
#include <promtact/sim/model.hpp>

#include "network_internal.hpp"
#include "node/host_internal.hpp"

namespace promtact::sim::detail {

/// What Protocol::serve of a sim::Node holds.
struct ServedProtocol {
    std::string name{};
    MakeNode make{};
    NodeOptions<NodeBase> options{};
    std::vector<SettingRange> settings{}; // those of the options, and the simulator's
    bool encodes_messages = false;
    ModelCodec codec{}; // of a ModelNode

    /// Runs one node for `promtact chaos`, which speaks first on stdin. Returns the exit code.
    int operator()() const;
    /// Errors: invalid_argument, if the node cannot run outside the simulator
    [[nodiscard]] Result<void> check() const;
};

/// Errors: invalid_argument, if it is no sim::Node; those of check()
Result<ServedProtocol> served_protocol(const Protocol& protocol);

/// Used by one thread. A subclass brings the requests and the clock, and takes the answers.
class NodeServer {
  public:
    NodeServer(const NodeServer&) = delete;
    NodeServer& operator=(const NodeServer&) = delete;
    virtual ~NodeServer() = default;

    // For the node.
    [[nodiscard]] virtual const std::any* input_of(const Request& request) const = 0;
    /// Whether the operations of StringMap come from clients, and do not stand for numbers.
    [[nodiscard]] virtual bool passes_strings() const = 0;
    void reply_with(const Request& request, std::any output);
    std::error_code try_io(const std::function<void()>& io);

  protected:
    /// Requires: as Network
    NodeServer(ServedProtocol protocol, wire::ClusterFile cluster, std::uint32_t id);

    /// The time since tick 1 began. If it goes back, the node's clock stands still.
    [[nodiscard]] virtual std::chrono::nanoseconds elapsed() const = 0;
    /// output: that of reply_with(), the bool of reply_cas(), or empty
    virtual void answered(const engine::ClientAnswer& answer, const std::any& output) = 0;
    virtual void violated(const std::string& property, const std::string& text) = 0;
    /// The effects of a handler have been carried out.
    virtual void handled(const std::vector<Claim>& claims) = 0;
    /// Sends what is queued. It is called before each wait and each sync.
    virtual void flush() { network_.flush(); }
    /// Takes a Message. Errors: format, if it cannot be decoded
    virtual Result<void> receive(const serving::Origin& origin, const serving::Packet& packet);

    /// Loads the files and calls on_start(). Requires: the network is open
    Result<void> start(
        const std::filesystem::path& directory, std::uint64_t seed, std::vector<Setting> settings,
        NodeReports& reports);
    /// Waits at most that long for input, and handles it. Errors: the argument of stop()
    Result<void> turn(std::chrono::milliseconds time);
    void deliver(const Request& request);
    void deliver(const Offer& offer);
    /// No handler runs and no effect is carried out after this. The first reason counts.
    void stop(Error why);
    /// Destroys the node, whose destructor may call the subclass, and closes the sockets.
    void shut_down();

    [[nodiscard]] const Result<void>& status() const { return status_; }
    [[nodiscard]] const NodeHost& host() const { return *host_; }
    [[nodiscard]] std::uint64_t now() const { return host_->now_; }
    void misuse(const std::string& text) const { host_->misuse(text); }

    const ServedProtocol protocol_;
    const wire::ClusterFile cluster_;
    const std::uint32_t id_;
    serving::Network network_;
    engine::Goals goals_{};
    NodeWorld world_{};

  private:
    std::chrono::nanoseconds read_clock();
    void restart();
    void finish_handler();
    void run_due();
    void carry_out();
    void send(NodeMessage message);
    void apply(NodeHost::DiskRequest& request);
    void apply(AsyncRequest& request);
    void collect_completions();

    Result<void> status_{};
    program::DataFiles files_{};
    std::map<std::uint64_t, std::function<void()>> completions_{}; // by token
    std::uint64_t tokens_ = 0;
    std::optional<int> attempt_{}; // in try_io(): the errno so far, or 0
    std::unique_ptr<NodeHost> host_{};
};

} // namespace promtact::sim::detail
