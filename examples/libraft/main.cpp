// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A replicated map on the installed, unmodified libraft, with the simulator as its raft_io.
// docs/simulate/library.md explains it. It takes no snapshots and does not change membership.
#include <algorithm>
#include <cstdint>
#include <cstring>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "storage.hpp"

namespace libraft {
namespace {

using promtact::NodeId;

/// The data of a log entry. A value of 0 stands for an absent key.
struct Operation {
    std::uint64_t request = 0;
    std::uint64_t command = 0;
    std::uint64_t key = 0;
    std::uint64_t value = 0;
    std::uint64_t expected = 0;
};

class Server final : public StoringNode {
  public:
    Server() {
        connect_storage();
        connect_network_and_time();
        fsm_.version = 1;
        fsm_.data = this;
        fsm_.apply = [](raft_fsm* fsm, const raft_buffer* data, void** /*result*/) {
            static_cast<Server*>(fsm->data)->apply(bytes_of(*data));
            return 0;
        };
        raft_init(&raft_, &io_, &fsm_, id().value(), std::to_string(id().value()).c_str());
        raft_set_heartbeat_timeout(&raft_, heartbeat_ticks);
        raft_set_election_timeout(&raft_, 4 * heartbeat_ticks);
        raft_set_snapshot_threshold(&raft_, ~0U);
    }
    ~Server() override { raft_close(&raft_, nullptr); }

    void on_start() override {
        if (!has_log()) create_log(first_configuration());
        check(raft_start(&raft_) == 0, "libraft starts");
        set_timer(0, heartbeat_ticks);
        after_library_call();
    }
    void on_timer(std::uint64_t timer) override {
        set_timer(timer, heartbeat_ticks);
        tick_(&io_);
        after_library_call();
    }
    void on_message(NodeId from, const Message& message) override {
        const std::string address = std::to_string(from.value());
        raft_message rpc = message.rpc;
        rpc.server_id = from.value();
        rpc.server_address = address.c_str();
        if (rpc.type == RAFT_IO_APPEND_ENTRIES)
            rpc.append_entries.entries = to_library(message.entries);
        receive_(&io_, &rpc);
        after_library_call();
    }

    /// Reads go through the log too.
    void on_request(const sim::Request& request) override {
        if (raft_.state != RAFT_LEADER) return reject(request);
        const Operation operation{
            request.id, static_cast<std::uint64_t>(request.command), request.key, request.value,
            request.expected.value_or(0)};
        const raft_buffer data{raft_malloc(sizeof operation), sizeof operation};
        std::memcpy(data.base, &operation, sizeof operation);
        Proposal& proposal = proposals_[request.id] = {.server = this, .request = request};
        proposal.handle.data = &proposal;
        const auto finished = [](struct raft_apply* handle, int status, void* /*result*/) {
            const auto& [server, asked, unused] = *static_cast<Proposal*>(handle->data);
            if (status != 0) server->reply_unknown(asked); // the next leader may commit it
            server->proposals_.erase(std::uint64_t{asked.id});
        };
        if (raft_apply(&raft_, &proposal.handle, &data, 1, finished) != 0) {
            raft_free(data.base);
            proposals_.erase(request.id);
            reject(request);
        }
        after_library_call();
    }

    [[nodiscard]] std::string describe() const override {
        const std::vector<std::string> roles{"stopped", "follower", "candidate", "leader"};
        return roles[raft_.state] + " in term " + std::to_string(raft_.current_term) + ", stored " +
               std::to_string(raft_.last_stored) + ", committed " +
               std::to_string(raft_.commit_index);
    }
    /// The requests that this incarnation has applied, in order.
    [[nodiscard]] const std::vector<std::uint64_t>& applied() const { return applied_; }

  private:
    static constexpr unsigned heartbeat_ticks = 5;
    struct Proposal {
        Server* server = nullptr;
        sim::Request request{};
        struct raft_apply handle {};
    };

    static Server& of(raft_io* io) { return *static_cast<Server*>(io->impl); }

    void connect_storage() {
        io_.load = [](raft_io* io, raft_term* term, raft_id* voted_for, raft_snapshot** snapshot,
                      raft_index* first_index, raft_entry** entries, std::size_t* count) {
            const Vote vote = of(io).load_vote();
            const std::vector<Entry> log = of(io).load_log();
            *term = vote.term;
            *voted_for = vote.candidate;
            *snapshot = nullptr;
            *first_index = 1;
            *entries = to_library(log);
            *count = log.size();
            return 0;
        };
        io_.set_term = [](raft_io* io, raft_term term) {
            of(io).save_vote({.term = term});
            return 0;
        };
        io_.set_vote = [](raft_io* io, raft_id candidate) {
            of(io).save_vote({.term = of(io).load_vote().term, .candidate = candidate});
            return 0;
        };
        io_.append = [](raft_io* io, raft_io_append* request, const raft_entry* entries,
                        unsigned count, raft_io_append_cb stored) {
            of(io).append(from_library({entries, count}), [=] { stored(request, 0); });
            return 0;
        };
        io_.truncate = [](raft_io* io, raft_index index) {
            of(io).truncate(index);
            return 0;
        };
    }

    void connect_network_and_time() {
        io_.version = 1;
        io_.impl = this;
        io_.init = [](raft_io*, raft_id, const char*) { return 0; };
        io_.start = [](raft_io* io, unsigned, raft_io_tick_cb tick, raft_io_recv_cb receive) {
            of(io).tick_ = tick;
            of(io).receive_ = receive;
            return 0;
        };
        io_.close = [](raft_io* io, raft_io_close_cb closed) {
            of(io).release_requests();
            of(io).complete_sends();
            closed(io);
        };
        io_.send = [](raft_io* io, raft_io_send* request, const raft_message* rpc,
                      raft_io_send_cb sent) {
            if (rpc->server_id == 0) return RAFT_NOCONNECTION; // a reply while it knows no leader
            Message message{*rpc};
            if (rpc->type == RAFT_IO_APPEND_ENTRIES) {
                const raft_append_entries& append = rpc->append_entries;
                message.entries = from_library({append.entries, append.n_entries});
            }
            of(io).send(NodeId(static_cast<std::uint32_t>(rpc->server_id)), message);
            if (sent != nullptr) of(io).sends_.emplace_back(request, sent);
            return 0;
        };
        io_.time = [](raft_io* io) -> raft_time { return of(io).now(); };
        io_.random = [](raft_io* io, int low, int high) {
            return low + static_cast<int>(of(io).random(0, static_cast<unsigned>(high - low - 1)));
        };
    }

    /// The library is not reentrant, so a send completes after the call that made it has returned.
    void complete_sends() {
        for (const auto& [request, sent] : std::exchange(sends_, {}))
            sent(request, 0);
    }
    void after_library_call() override {
        complete_sends();
        const bool leads = raft_.state == RAFT_LEADER;
        set_leader_term(leads ? std::optional<std::uint64_t>(raft_.current_term) : std::nullopt);
    }

    [[nodiscard]] Entry first_configuration() const {
        raft_configuration voters{};
        raft_configuration_init(&voters);
        for (raft_id node = 1; node <= cluster_size(); ++node)
            raft_configuration_add(&voters, node, std::to_string(node).c_str(), RAFT_VOTER);
        raft_buffer encoded{};
        raft_configuration_encode(&voters, &encoded);
        Entry entry{.term = 1, .type = RAFT_CHANGE, .data = bytes_of(encoded)};
        raft_free(encoded.base);
        raft_configuration_close(&voters);
        return entry;
    }

    void apply(const std::string& data) {
        const Operation operation = sim::from_bytes<Operation>(data).value_or(Operation{});
        if (compares_logs_) applied_.push_back(operation.request);
        const auto command = static_cast<sim::Command>(operation.command);
        std::uint64_t& value = values_[operation.key];
        const bool compares = command == sim::Command::compare_and_set;
        const bool changes = compares ? value == operation.expected : command != sim::Command::read;
        if (changes) value = command == sim::Command::remove ? 0 : operation.value;

        const auto proposal = proposals_.find(operation.request);
        if (proposal == proposals_.end()) return;
        if (compares) return reply_cas(proposal->second.request, changes);
        reply(proposal->second.request, value == 0 ? std::nullopt : std::optional(value));
    }

    raft raft_{};
    raft_io io_{};
    raft_fsm fsm_{};
    raft_io_tick_cb tick_ = nullptr;
    raft_io_recv_cb receive_ = nullptr;
    std::vector<std::pair<raft_io_send*, raft_io_send_cb>> sends_{};
    std::map<std::uint64_t, Proposal> proposals_{}; // by request
    std::map<std::uint64_t, std::uint64_t> values_{};
    std::vector<std::uint64_t> applied_{};
    bool compares_logs_ = setting("compareLogs", 1) == 1; // 0 leaves only the clients' history
};

/// Raft's State Machine Safety. It remembers what nodes applied before they crashed.
struct SameCommands {
    std::vector<std::uint64_t> longest{};

    sim::Holds operator()(const std::vector<const Server*>& servers) {
        for (const Server* server : servers) {
            const auto [own, known] = std::ranges::mismatch(server->applied(), longest);
            if (own == server->applied().end()) continue;
            if (known != longest.end()) {
                return "node " + std::to_string(server->id().value()) + " applied request " +
                       std::to_string(*own) + " in place of the committed request " +
                       std::to_string(*known);
            }
            longest = server->applied();
        }
        return true;
    }
};

} // namespace
} // namespace libraft

int main(int argc, char** argv) {
    namespace sim = promtact::sim;
    const sim::NodeOptions<libraft::Server> options{
        .invariants = {{"all nodes apply the same commands", libraft::SameCommands{}}},
        .settings = {{"compareLogs", 0, 1}}};
    return sim::sim_main(argc, argv, {sim::node_protocol("libraft", options)});
}
