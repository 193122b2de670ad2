// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The runner's end of the connections to the hosts of a node program or a Maelstrom program.
#pragma once

#include <condition_variable>
#include <deque>
#include <list>
#include <mutex>
#include <thread>

#include "ledger_internal.hpp"
#include "line_stream_internal.hpp"
#include "maelstrom_internal.hpp"
#include "operator_internal.hpp"
#include "settling_internal.hpp"
#include "traffic_internal.hpp"

namespace promtact::chaos::hosted {

/// What became of a Query.
struct Response {
    enum class Kind : std::uint8_t { reply, rejected, unknown, timeout, crashed, not_sent };
    Kind kind = Kind::timeout;
    JsonValue value{}; // of a reply; from a Maelstrom program, its body
};

/// Any thread may call it. A thread of its own reads the connections.
class Hub {
  public:
    explicit Hub(const Plan& plan);
    ~Hub();

    /// Returns the socket for the host of the node's next incarnation.
    Result<UniqueFd> connect(std::uint32_t node);
    /// Whether the program has handled its `start` or `init`. The first call that finds all hosts
    /// listening sends those, so that no node's first messages are lost.
    bool poll_ready(std::uint32_t node);

    std::uint64_t new_client();
    /// Blocks for at most the client's timeout.
    Response call(std::uint32_t node, std::uint64_t client, const Query& query);
    std::optional<std::uint64_t> leader_term(std::uint32_t node);
    /// The node that reports the highest term; 0 if none does.
    std::uint32_t leader();
    /// Offers the operations that are due. Returns Operator::take_news().
    std::vector<std::string> advance(std::uint64_t step, std::uint32_t leader);
    /// Requires, as do the next two: a node is ready
    bool is_eventual();
    NodeIds members();
    /// Whether the run is stuck if the node neither serves nor rejects requests.
    bool must_answer(std::uint32_t node);

    /// Describes a node that is still busy with what it had at the first call, an unfinished
    /// operation, or an eventual property that has yet to stay true. Empty if there is none.
    std::string unsettled();
    /// Starts to watch a condition of the healed cluster.
    Settling watch();
    /// Starts or stops counting, and returns what was counted.
    Traffic measure(bool on);
    /// Adds the violations and errors so far that the report lacks.
    void note_findings(std::uint64_t now_ns, Observed& report);
    /// Errors: those of declare()
    Result<void> fit();
    /// Whether any node has sent a message to another.
    bool used_network();
    /// Requires: a node was ready
    void conclude(Observed& report);

  private:
    enum class Stage : std::uint8_t { launched, listening, starting, serving };
    enum class Ping : std::uint8_t { unsent, sent, answered };
    /// One incarnation of a node.
    struct Connection {
        std::uint32_t node = 0;
        std::uint64_t serial = 0;
        LineStream stream{};
        Stage stage = Stage::launched;
        Ping ping = Ping::unsent;
        std::optional<std::uint64_t> term{};
        std::map<std::string, std::string> views{}; // by eventual property
        std::deque<std::size_t> offers{};           // operations that it has yet to answer
    };
    /// An eventual property.
    struct Eventual {
        bool held = false;
        std::optional<std::uint64_t> lapsed_ns{};
        std::uint64_t period_ns = 0;        // between its last two lapses
        std::optional<Settling> settling{}; // once the cluster has healed
    };
    struct Waiting {
        std::uint64_t serial = 0;
        std::uint64_t client = 0;
        std::optional<Response> response{};
        std::condition_variable done{};
    };

    void run();
    // These need the lock.
    void drain(Connection& from);
    void close(Connection& gone);
    void send(Connection& to, std::string_view line);
    void start(Connection& host);
    void greet(Connection& from, const JsonValue& hello);
    void answer(std::uint64_t request, Response response);
    Result<void> take(Connection& from, const JsonValue& line);
    Result<void> take_effect(Connection& from, const JsonValue& effect);
    Result<void> take_envelope(Connection& from, const JsonValue& message);
    Connection* serving(std::uint32_t node);
    [[nodiscard]] std::uint32_t reported_leader() const;
    std::string disagreement(const std::string& property);
    void note_view(const std::string& property);
    void offer(std::uint64_t step, std::uint32_t leader);
    std::string unfinished_operation();
    [[nodiscard]] Settling watch_for(std::uint64_t at_least_ns) const;
    Result<void> take_setup_reply(Connection& from, const JsonValue& body);

    const Plan& plan_;
    const bool maelstrom_;
    const std::uint64_t origin_ns_;                   // of the nodes' clocks
    const std::uint64_t wall_origin_ns_;              // the same instant
    std::mutex mutex_;                                // guards everything below
    std::list<Connection> connections_{};             // oldest first; only run() removes one
    std::map<std::uint32_t, std::uint64_t> latest_{}; // the serial of each node
    std::map<std::uint32_t, std::uint64_t> ticks_{};  // of nodes whose clock can jump back
    std::uint64_t serials_ = 0;
    std::uint64_t clients_ = 0;
    std::map<std::uint64_t, Waiting> waiting_{}; // by request
    Declaration declared_{};
    Ledger ledger_{declared_};
    std::optional<Operator> operator_{}; // set with declared_
    MaelstromServices services_;
    Result<void> fit_{};
    std::optional<std::pair<Verdict, std::string>> broken_{}; // the first error of a program
    bool released_ = false;                                   // the first nodes have their `start`
    bool used_network_ = false;
    std::map<std::string, Eventual> eventual_{};
    std::optional<std::uint64_t>
        healed_ns_{}; // the first call of unsettled() that found no node busy
    Traffic traffic_{};
    bool measures_ = false;
    bool stopping_ = false;
    UniqueFd wake_{};
    std::thread thread_{};
};

} // namespace promtact::chaos::hosted
