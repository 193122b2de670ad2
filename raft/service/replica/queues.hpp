// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The reads and writes that wait for an answer. Used by the replica's thread.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <promtact/raft/message.hpp>
#include <promtact/wire/client.hpp>

#include "machine/hosted_machine.hpp"
#include "replica/node.hpp"

namespace promtact::service {

/// Who waits for an answer.
struct Caller {
    ConnectionId connection = 0;
    std::uint64_t id = 0;
    wire::Op op = wire::Op::status;
    std::chrono::nanoseconds arrived{};
    bool stale = false;
};
/// Taken out of a queue; each must be answered.
using Callers = std::vector<Caller>;

/// Reads join the next ReadIndex round, and can be answered once a quorum has confirmed it.
class ReadQueue {
  public:
    struct Read {
        Caller caller{};
        Query query{};
        std::uint64_t round = 0; // set by add()
    };

    /// A stale read counts as confirmed at once.
    void add(Read read, bool stale);
    /// Even if no read waits for it.
    void ask_for_round() noexcept { round_due_ = true; }
    [[nodiscard]] bool round_due() const noexcept { return round_due_; }
    /// Returns its ReadIndex context. Later reads join the next round.
    std::uint64_t begin_round() noexcept;
    void confirm(std::uint64_t round);
    [[nodiscard]] Callers fail(std::uint64_t round);
    [[nodiscard]] Callers expire(std::chrono::nanoseconds arrived_before);
    [[nodiscard]] Callers expire_confirmed(std::chrono::nanoseconds arrived_before);

    [[nodiscard]] bool has_confirmed() const noexcept { return !confirmed_.empty(); }
    /// Requires: has_confirmed()
    Read take_confirmed();

  private:
    using Reads = std::deque<Read>;
    std::pair<Reads::iterator, Reads::iterator> reads_of(std::uint64_t round);

    Reads unconfirmed_{}; // ascending rounds
    Reads confirmed_{};
    std::uint64_t round_ = 1; // that new reads join
    bool round_due_ = false;
};

/// Writes are staged until their batch is proposed, and then wait for their entry to be applied.
class WriteQueue {
  public:
    struct Write {
        Caller caller{};
        wire::Bytes command{};
    };
    struct Proposal {
        Caller caller{};
        raft::Term term = 0;
    };

    void stage(const Caller& caller, wire::Bytes command);
    /// Oldest first.
    [[nodiscard]] const std::vector<Write>& staged() const noexcept { return staged_; }
    [[nodiscard]] std::size_t staged_bytes() const noexcept { return staged_bytes_; }
    void clear_staged() noexcept;
    [[nodiscard]] Callers expire_staged(std::chrono::nanoseconds arrived_before);

    /// Requires: no proposal has this index
    void add_proposal(raft::Index index, const Proposal& proposal);
    [[nodiscard]] std::size_t proposed() const noexcept { return proposals_.size(); }
    [[nodiscard]] std::optional<Proposal> take_proposal(raft::Index index);
    [[nodiscard]] Callers fail_proposals(raft::Index first, raft::Index last);
    [[nodiscard]] Callers expire_proposals(std::chrono::nanoseconds arrived_before);

  private:
    std::vector<Write> staged_{};
    std::size_t staged_bytes_ = 0;
    std::map<raft::Index, Proposal> proposals_{};
};

} // namespace promtact::service
