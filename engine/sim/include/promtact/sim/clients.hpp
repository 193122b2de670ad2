// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The clients of a scenario's workload: what they ask, whom, and what they saw.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/choice.hpp>
#include <promtact/base/history.hpp>
#include <promtact/base/scenario.hpp>
#include <promtact/engine/client.hpp>

namespace promtact::sim {

/// Workload::type of the built-in map of 64-bit values.
inline constexpr std::string_view register_workload = "register";

namespace detail {
class CallLog;
} // namespace detail
struct HistoryReport;

/// A question and whom it is for.
struct ClientCall {
    NodeId node{};
    engine::ClientOperation operation{};
};

/// Clients with one operation at a time each. Choices are functions of the seed, the client and how
/// many operations it had, so that one that is left out moves no other.
class Clients {
  public:
    /// A client that waits longer for an answer takes it for lost: it may have happened or not.
    static constexpr std::uint64_t patience = 200; // steps
    /// With a session it asks again, whoever it likes, until it gives up altogether.
    static constexpr std::uint64_t asks_again_after = 30;    // steps without an answer
    static constexpr std::uint64_t session_patience = 1'000; // steps

    Clients(const Workload& workload, std::uint64_t seed, std::span<const NodeId> nodes);
    /// Takes the operations from there, in place of the register's; nullptr changes nothing.
    /// Call it before ask(). Lifetime: `calls` outlives the clients.
    void use(detail::CallLog* calls) noexcept { calls_ = calls; }

    /// Notes what was answered at this step, then what is not waited for any longer.
    /// The first `earlier` answers were given at the end of the previous step.
    void hear(std::span<const engine::ClientAnswer> answers, Step now, std::size_t earlier = 0);
    /// What the clients that are free ask now. may(number): whether the operation of that number is
    /// given at all; up(node): whether the node can be asked.
    std::vector<ClientCall>
    ask(Step now, const std::function<bool(std::uint64_t)>& may,
        const std::function<bool(NodeId)>& up);
    /// Each free client leaves out its next operations. Call it between hear() and ask().
    void skip(std::uint64_t turns) noexcept;

    /// Operations numbered so far, left out ones too.
    [[nodiscard]] std::uint64_t count() const noexcept { return count_; }
    [[nodiscard]] std::uint64_t asked() const noexcept { return asked_; }
    [[nodiscard]] std::uint64_t answered() const noexcept { return answered_; }
    /// How often somebody asked again, or two at once.
    [[nodiscard]] std::uint64_t repeated() const noexcept { return repeated_; }
    [[nodiscard]] const std::vector<HistoryEvent>& history() const noexcept { return history_; }
    /// Checks what the clients saw. give_up: as for judge_history()
    [[nodiscard]] HistoryReport check(const std::function<bool()>& give_up) const;
    /// HistoryReport::property of that check.
    [[nodiscard]] std::string property() const;
    /// The label in a trace; empty for the register, whose labels follow from the fields.
    [[nodiscard]] std::string words(const engine::ClientOperation& operation) const;
    [[nodiscard]] std::string words(const engine::ClientAnswer& answer) const;

  private:
    struct Client {
        std::uint64_t name = 0;              // changes after an answer that never came
        std::uint64_t number = 0;            // of its operations so far
        std::uint64_t session = 0;           // 0: none yet
        std::uint64_t request = 0;           // the last number of the session
        std::uint64_t open = 0;              // id of the operation it waits for, 0: none
        engine::ClientOperation operation{}; // that one
        Step asked{};
        Step sent{}; // for the last time
        std::uint64_t attempts = 0;
    };
    /// Draws of one attempt, told apart by the last number of their key.
    enum class Draw : std::uint64_t { node, repeated, second_node };
    [[nodiscard]] NodeId draw_node(std::size_t index, const Client& client, Draw draw) const;
    [[nodiscard]] ChoicePosition attempt(const Client& client, Draw draw) const;
    [[nodiscard]] engine::ClientOperation
    next_operation(const Client& client, std::size_t index, std::uint64_t id) const;
    [[nodiscard]] NodeId first_node(const Client& client, std::size_t index) const;
    [[nodiscard]] bool asks_again(const Client& client) const;
    void ask_anew(
        std::size_t index, Step now, const std::function<bool(std::uint64_t)>& may,
        const std::function<bool(NodeId)>& up, std::vector<ClientCall>& calls);
    void hear_one(Client& client, const engine::ClientAnswer& answer, Step now);
    void give_up(Client& client, Step now);
    void
    note(const Client& client, HistoryPhase phase, Step now, std::string_view f, std::string value);

    Workload workload_;
    std::uint64_t seed_;
    std::vector<NodeId> nodes_;
    std::vector<Client> clients_;
    /// By key, the value in the latest successful operation. Kept only for expect_seen.
    std::map<std::uint64_t, std::optional<std::uint64_t>> seen_{};
    std::uint64_t names_ = 0;
    std::uint64_t count_ = 0;
    std::uint64_t asked_ = 0;
    std::uint64_t answered_ = 0;
    std::uint64_t repeated_ = 0;
    std::vector<HistoryEvent> history_{}; // of the register only
    detail::CallLog* calls_ = nullptr;
};

/// What is to be said about a history.
struct HistoryReport {
    enum class Verdict : std::uint8_t { none, holds, broken, vacuous, budget_exhausted };
    Verdict verdict = Verdict::none; // none: no clients
    std::string text{};
    std::string key{};                     // of the map, where it is broken
    std::vector<std::uint64_t> conflict{}; // ids of the operations that have no legal order
    Step step{};                           // at which the last of them completed
    std::string property{};                // what was checked; empty: linearizability
};
/// give_up: asked now and then; true cuts it off, and its budget is exhausted.
HistoryReport
judge_history(std::span<const HistoryEvent> history, const std::function<bool()>& give_up = {});

} // namespace promtact::sim
