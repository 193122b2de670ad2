// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A blocking client for the replicated service. It finds the leader and retries a write under the
// same session and request number, so that the write is applied at most once.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <promtact/client/connection.hpp>
#include <promtact/wire/cluster_file.hpp>

namespace promtact::client {

/// Where the cluster is and how long to try.
struct Options {
    std::vector<std::string> addresses{}; // client addresses, tried in this order
    wire::ClusterId cluster{};            // zeros: accept any cluster
    std::optional<wire::TlsContext> tls{};
    /// For one call, with all its retries.
    std::chrono::nanoseconds timeout = std::chrono::seconds(5);
    /// Silence after which the next member is tried. Doubles if a member is silent again. A query
    /// that was sent waits for all of `timeout`, since it may be what keeps its member busy.
    std::chrono::nanoseconds attempt_timeout = std::chrono::seconds(1);
    /// False: ignore redirects and only ever talk to `addresses`.
    bool follow_leader = true;
};

/// The addresses, cluster id and client certificate of a cluster file.
/// Errors: those of TlsContext::load()
Result<Options> options_for(const wire::ClusterFile& file);

/// What the caller may conclude from a call.
enum class Outcome : std::uint8_t {
    success, // took effect exactly once
    failure, // did not and will not take effect; includes a compare-and-set mismatch
    unknown, // a write that may have taken effect, or still may; never a read
};
std::string_view to_string(Outcome outcome) noexcept;

/// The last response of a call, and its meaning.
struct [[nodiscard]] Reply : wire::Response {
    Outcome outcome = Outcome::failure;
    bool answered = false;      // false: no member responded, and `status` is unavailable
    std::uint32_t attempts = 0; // including connections that failed
    std::string address{};      // of the member that responded

    [[nodiscard]] bool ok() const noexcept { return outcome == Outcome::success; }
    /// Codes: indeterminate (unknown outcome), not_found (no member responded), busy (no leader or
    /// overload), refused. Requires: !ok()
    [[nodiscard]] Error error() const;
};

/// The sessions, redirects and retries of Client, without its clock and socket, for programs with
/// their own event loop. After begin(), alternate next() and finish() until the call is done.
class Retrier {
  public:
    /// The deadlines of one attempt to send request() to address().
    struct Attempt {
        Deadline connect_by{};
        Deadline respond_by{};
    };

    explicit Retrier(Options options) : options_(std::move(options)) {}

    /// Begins a call, as Client::call().
    void begin(wire::Request request, Deadline now);
    /// Begins a call that ends the session. Without a session it is done at once.
    void begin_close(Deadline now);
    /// The next attempt, or std::nullopt if the call is done.
    std::optional<Attempt> next(Deadline now);
    /// Ends the attempt. `connected`: the request may have been sent. Returns the earliest time for
    /// next().
    Deadline finish(bool connected, Result<wire::Response> response, Deadline now);
    /// No further attempt is needed.
    [[nodiscard]] bool done() const noexcept { return phase_ == Phase::done; }
    /// Requires: done()
    Reply take_reply() { return std::move(reply_); }

    /// What the current attempt sends, and where.
    [[nodiscard]] const wire::Request& request() const noexcept {
        if (probe_ == Probe::in_flight) return status_;
        return phase_ == Phase::opening ? open_ : request_;
    }
    [[nodiscard]] const std::string& address() const noexcept { return address_; }
    /// Whether address() came from the first pass through the list, which has more to offer.
    [[nodiscard]] bool has_untried_addresses() const noexcept {
        return next_address_ > 0 && next_address_ < options_.addresses.size() &&
               address_ == options_.addresses[next_address_ - 1];
    }
    /// As given to the constructor.
    [[nodiscard]] const Options& options() const noexcept { return options_; }
    /// As Client::prefer().
    void prefer(const std::string& address);
    /// Whether finish() or prefer() has made the connection useless since the last call.
    bool take_disconnect() noexcept { return std::exchange(disconnect_, false); }

  private:
    enum class Phase : std::uint8_t { done, opening, writing, other };
    enum class Probe : std::uint8_t { none, in_flight, answered };

    void refuse(wire::Status status, std::string message);
    void begin_exchange(Phase phase);
    void begin_write();
    void end_exchange();
    Deadline on_silence(const Error& error, Deadline now);
    [[nodiscard]] Deadline back_off(bool overloaded, Deadline now) const;

    Options options_;
    std::string address_{}; // empty: take the next one of options_.addresses
    std::size_t next_address_ = 0;
    bool disconnect_ = false;
    std::uint64_t last_id_ = 0;
    std::uint64_t session_ = 0;
    std::uint64_t last_number_ = 0;

    Phase phase_ = Phase::done;
    wire::Request request_{};
    wire::Request open_{.op = wire::Op::open_session};
    wire::Request status_{.op = wire::Op::status};
    Probe probe_ = Probe::none;
    std::string alive_{}; // the address of the last response
    Deadline alive_until_{};
    Deadline deadline_{};
    // Of the attempts to send one request.
    Reply reply_{};
    std::chrono::nanoseconds patience_{};
    std::set<std::string> silent_{};
    std::size_t refusals_ = 0; // by a member of another cluster, or by TLS
    unsigned transfers_ = 0;
    std::map<std::string, std::string> failures_{}; // why an address gave no answer
};

/// One request at a time; use one Client per thread. It starts no threads and connects on demand,
/// in the calling thread's network namespace.
class Client {
  public:
    explicit Client(Options options) : retrier_(std::move(options)) {}

    Reply put(std::string key, std::string value);
    /// Linearizable. An absent key is a success with `found` false.
    Reply get(std::string key);
    Reply remove(std::string key);
    /// `expected` std::nullopt: the key must be absent. On a mismatch the outcome is failure,
    /// `status` is mismatch, and `found` and `value` describe the key.
    Reply compare_and_set(std::string key, std::optional<std::string> expected, std::string value);
    /// One linearizable page of [from, end); an empty `end` is unbounded. If `more` is set,
    /// continue from the last key followed by a zero byte.
    Reply range(std::string from, std::string end, std::uint32_t limit = 0);
    /// Has an application's state machine apply these bytes at most once. `value` is its reply.
    Reply command(std::string command);
    /// A linearizable query of an application's state machine. `value` is its reply.
    Reply query(std::string query);
    /// Succeeds once a quorum has confirmed `leader`, whatever the state machine. `index` then
    /// includes every acknowledged write.
    Reply barrier();
    /// Any operation. Sets the id and cluster, and the session fields of a write that has none.
    Reply call(wire::Request request);

    /// Downloads a backup and checks its SHA-256. The file appears complete and durable, or not at
    /// all. With `stale`, a member without a quorum serves its own state.
    /// Errors: exists; corrupt; those of Reply::error() and of writing
    Result<void> backup(const std::string& file, bool stale = false);

    /// Sends the next request to this member first, keeping the session.
    void prefer(const std::string& address);
    /// Ends the session, if possible within attempt_timeout. Otherwise the cluster expires it.
    void close();

  private:
    Reply complete();
    Result<void> connect(Deadline deadline);

    Retrier retrier_;
    std::optional<Connection> connection_{};
    std::map<std::string, std::size_t> dials_{}; // by address
};

/// Asks one member for its status, once, within options.attempt_timeout. Needs no quorum.
Result<wire::NodeStatus> status_of(const std::string& address, const Options& options);

} // namespace promtact::client
