// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a member was asked and has not answered yet, and what became of the rest.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include <promtact/engine/client.hpp>
#include <promtact/kv/answer.hpp>
#include <promtact/raft/output.hpp>
#include <promtact/raft/status.hpp>
#include <promtact/sim/session.hpp>

namespace promtact::raft_sim {

class Requests {
  public:
    /// A proposal became an entry. Without an operation nobody waits for more than its count.
    void proposed(
        const raft::ProposeResult& result, const std::optional<engine::ClientOperation>& operation,
        std::uint64_t now);
    void read_asked(
        std::uint64_t context, const engine::ClientOperation& operation, raft::Index committed,
        std::uint64_t now);
    /// Refused at once, or answered by nobody: counted by its reason.
    void refused(std::string_view why, const std::optional<engine::ClientOperation>& operation);

    /// The entry at the index was applied; answer: of the state machine, for commands.
    void applied(const raft::Entry& entry, const kv::Answer* answer);
    void failed(const raft::FailedProposals& proposals);
    void failed(const raft::FailedRead& read);
    /// The read that was asked with this context, which is forgotten.
    struct Asked {
        engine::ClientOperation operation{};
        raft::Index committed = 0;
    };
    std::optional<Asked> take_read(std::uint64_t context);
    void answered_read(const Asked& asked, std::optional<std::uint64_t> value);
    /// A snapshot took the place of the entries up to here: what became of them is not known.
    void skipped(raft::Index through);
    void crashed();

    [[nodiscard]] std::vector<engine::ClientAnswer>& answers() noexcept { return answers_; }
    /// When the oldest that is open was asked; nothing when none is. Reads and proposals.
    struct Oldest {
        std::uint64_t since = 0;
        std::string_view what{};  // a proposal or a read
        std::uint64_t number = 0; // its index or context
    };
    [[nodiscard]] std::optional<Oldest> oldest() const noexcept;
    void add_to(sim::RequestsReport& report) const;
    /// How many were let down after they were taken, for whatever reason of raft::Failure.
    [[nodiscard]] std::uint64_t let_down() const noexcept { return let_down_; }

  private:
    struct Waiting {
        raft::Term term = 0;
        std::optional<engine::ClientOperation> operation{};
        std::uint64_t since = 0;
    };
    struct WaitingRead {
        Asked asked{};
        std::uint64_t since = 0;
    };
    void unknown(const Waiting& waiting, std::string_view why);

    std::map<raft::Index, Waiting> waiting_{};
    std::map<std::uint64_t, WaitingRead> reads_{}; // by context
    std::vector<engine::ClientAnswer> answers_{};
    std::uint64_t asked_ = 0;
    std::uint64_t answered_ = 0;
    std::uint64_t let_down_ = 0;
    std::map<std::string_view, std::uint64_t> failed_{}; // by reason: words of the program
};

} // namespace promtact::raft_sim
