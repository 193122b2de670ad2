// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A sim::Node as a node program, which is how `promtact chaos` runs it on a real cluster.
//
// The node has the same NodeHost as in a simulation. The server calls a handler for each event,
// and writes the effects that the host has queued as its answer, in place of carrying them out.
#pragma once

#include <any>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <promtact/base/json_reader.hpp>

#include "host_internal.hpp"

namespace promtact::sim::detail {

struct ServedProtocol {
    std::string name{};
    MakeNode make{};
    NodeOptions<NodeBase> options{};
    std::vector<SettingRange> settings{}; // those of the options, and the simulator's
    bool encodes_messages = false;
};

/// Protocol::serve of a sim::Node.
int serve_node(const ServedProtocol& protocol);

/// Used by one thread.
class NodeServer final : private NodeReports {
  public:
    /// Lifetime: the protocol outlives it.
    explicit NodeServer(const ServedProtocol& protocol) : protocol_(protocol) {}

    /// The answer to one line. Errors: format, if the node cannot take that event
    Result<std::string> answer(std::string_view line);

    // For the node.
    void reply_cas(const Request& request, bool swapped);
    void reply_with(const Request& request, const std::any& output);
    [[nodiscard]] const std::any* input_of(const Request& request) const;

  private:
    void accepted(NodeId /*node*/, const Offer& /*offer*/) override {}
    void
    report_members(NodeId node, const std::set<NodeId>& members, std::uint64_t version) override;
    void observe(NodeId node, const std::string& property, std::string value) override;

    [[nodiscard]] std::string hello() const;
    Result<void> start(const JsonValue& event);
    Result<void> handle(const std::string& kind, const JsonValue& event);
    Result<void> on_message(const JsonValue& event);
    Result<void> on_request(const JsonValue& event);
    void on_operation(const JsonValue& event);
    void restart();
    void reply(const Request& request, const std::string& value);

    void emit(std::string_view kind, std::string_view fields = {});
    void emit_effects();
    void emit_answer(const engine::ClientAnswer& answer);
    void emit_disk(const NodeHost::DiskRequest& request);
    void emit_async(AsyncRequest& request);
    void emit_state();

    const ServedProtocol& protocol_;
    std::string effects_{}; // of this answer, with commas between them
    engine::Goals goals_{};
    std::string workload_{};
    std::map<std::uint64_t, std::any> inputs_{};                   // by request
    std::map<std::uint64_t, std::function<void()>> completions_{}; // by token
    std::uint64_t tokens_ = 0;
    // What the answers so far have said.
    std::map<std::uint64_t, std::uint64_t> timers_{}; // when each is due
    std::optional<std::uint64_t> leader_term_{};
    std::map<std::string, std::string> stored_{}; // the files, which crash_here() goes back to
    std::unique_ptr<NodeWorld> world_{};
    std::unique_ptr<NodeHost> host_{}; // last, because the node's destructor may use the others
};

} // namespace promtact::sim::detail
