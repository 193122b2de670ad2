// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A blocking client for the key-value service. It finds the leader and retries a write under the
// same session and request number, so that the write is applied at most once.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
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
    /// Silence after which the next member is tried. Doubles if a member is silent again.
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

/// One request at a time; use one Client per thread. It starts no threads and connects on demand,
/// in the calling thread's network namespace.
class Client {
  public:
    explicit Client(Options options) : options_(std::move(options)) {}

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
    Reply write(wire::Request& request, Deadline deadline);
    Reply retry(wire::Request& request, Deadline deadline);
    Result<void> connect(Deadline deadline);

    Options options_;
    std::optional<Connection> connection_{};
    std::string address_{}; // empty: take the next one of options_.addresses
    std::size_t next_address_ = 0;
    std::uint64_t last_id_ = 0;
    std::uint64_t session_ = 0;
    std::uint64_t last_number_ = 0;
};

/// Asks one member for its status, once, within options.attempt_timeout. Needs no quorum.
Result<wire::NodeStatus> status_of(const std::string& address, const Options& options);

} // namespace promtact::client
