// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The clients' reads, writes and backups, and the checks of what they are told.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/history.hpp>
#include <promtact/sim/session.hpp>

#include "bulk_client.hpp"
#include "sim/machine.hpp"

namespace promtact::service_sim {

/// What a client or the operator is configured with. It starts with `first`.
client::Options client_options(const World& world, NodeId first);

/// Options of a client that stays with the server of this machine.
client::Options local_options(const World& world, NodeId machine);

/// Options of the users' client number `n`, which differ in patience and in whom they ask.
client::Options user_options(const World& world, NodeId machine, std::uint64_t n);

/// Counts requests by their outcome.
struct RequestTally {
    std::uint64_t asked = 0;
    std::uint64_t answered = 0;
    std::map<std::string_view, std::uint64_t> failures{}; // by the word for the outcome

    void end(const client::Reply& reply, bool succeeded);
    [[nodiscard]] sim::RequestsReport report() const;
};

/// A restore or rebuild discards acknowledged writes on purpose, so each begins a new history.
class Users {
  public:
    using Values = std::map<std::string, std::string>;
    using Runs = std::function<bool(NodeId)>;
    struct Backup {
        std::string file{};
        Values values{};
    };

    Users(const World& world, std::deque<Machine>& machines);

    /// Draws command `number` and gives it to an idle client, if there is one.
    void command(std::uint64_t number, const Runs& runs);
    /// `done` gets the digest, which is empty after a failure. Requires: the caller is idle
    void take_backup(Caller& caller, const std::function<void(const std::string&)>& done = {});
    /// Requires: the caller is idle
    void take_stale_backup(Caller& caller);
    /// A backup of stopped servers, which must hold every acknowledged write.
    void take_offline_backup(const std::string& file);
    /// Reads the keys that backups are not checked for.
    void read_ballast();
    [[nodiscard]] bool idle() const;
    /// Every server is about to be replaced by one that holds these values.
    void begin_history(const Values& values);
    /// Checks the current history.
    void check_history();

    [[nodiscard]] const std::optional<Backup>& last_backup() const { return backup_; }
    /// The step in which the latest acknowledged write began.
    [[nodiscard]] std::uint64_t last_write() const { return last_write_; }
    [[nodiscard]] sim::RequestsReport requests() const { return counts_.report(); }

  private:
    struct Call {
        std::string function{};
        std::string arguments{};
        std::uint64_t began = 0;
        bool spans = false;     // it began in an earlier history
        std::uint64_t read = 0; // of a delete: the call that stands for its answer
    };

    void read_locally(Draws& draws, const Runs& runs);
    void call(Caller& caller, std::uint64_t id, const wire::Request& request);
    std::uint64_t invoke(std::string function, std::string arguments);
    void complete(std::uint64_t id, HistoryPhase phase, std::string value = {});
    void record(std::uint64_t id, HistoryPhase phase, std::string value);
    void on_reply(std::uint64_t id, const wire::Request& request, const client::Reply& reply);
    std::vector<std::uint64_t> read_every_key();
    std::string
    on_backup(const std::vector<std::uint64_t>& reads, const client::Reply& reply, bool compare);
    void check_damaged_copy(std::string file) const;
    void note_seen(const std::string& value);

    const World& world_;
    std::vector<std::pair<NodeId, Caller*>> callers_{};
    std::vector<std::pair<const Machine*, Caller*>> readers_{};
    std::optional<BulkClient> ballast_{};
    NodeId ballast_machine_{};
    std::uint64_t histories_ = 0;
    std::vector<HistoryEvent> history_{};
    std::map<std::uint64_t, Call> open_{};
    std::uint64_t last_id_ = 0;
    std::set<std::uint64_t> backup_reads_{};
    std::set<std::string> seen_{};    // values
    std::set<std::string> refused_{}; // values of writes that failed
    Values latest_{};                 // what a compare-and-set expects
    std::optional<Backup> backup_{};
    std::uint64_t last_write_ = 0;
    RequestTally counts_{};
};

} // namespace promtact::service_sim
