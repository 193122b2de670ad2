// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The operations of a run with a WorkloadType. The engine carries only ClientOperation and
// ClientAnswer, whose `value` is then a digest of the input or output that is kept here.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include <promtact/sim/workload_type.hpp>

namespace promtact::sim::detail {

/// HistoryEvent::value of a request of the register workload, and of its answer.
std::string question_text(const engine::ClientOperation& operation);
std::string answer_text(engine::ClientCommand command, const engine::ClientAnswer& answer);

/// "enqueue" of "enqueue 5".
std::string_view operation_name(std::string_view text);
/// nullptr if there is no such type. Without any types, there is the register.
const WorkloadType* find_type(std::span<const WorkloadType> types, const Workload& workload);
/// Why none of the types can run the scenario's workload, if so.
std::optional<Objection>
refuse_workload(std::span<const WorkloadType> types, const Scenario& scenario);
/// nullptr if the scenario has no workload, or the register. Requires: it is not refused
std::unique_ptr<CallLog> open_calls(std::span<const WorkloadType> types, const Scenario& scenario);

class CallLog {
  public:
    CallLog(std::string name, std::unique_ptr<WorkloadRun> run)
        : name_(std::move(name)), run_(std::move(run)) {}

    // For the clients.
    /// Replaces a register operation with a generated one.
    void invoke(engine::ClientOperation& operation, ChoiceStream stream);
    void complete(const engine::ClientAnswer& answer, Step now);
    [[nodiscard]] std::string property() const { return run_->property(); }
    HistoryReport check(const std::function<bool()>& give_up);

    // For a RunSupervisor.
    /// Requires: the clients invoke nothing more
    engine::ClientOperation invoke_last(std::uint64_t client, Invocation invocation);
    /// Requires: it is from answer()
    [[nodiscard]] const std::any& output_of(const engine::ClientAnswer& answer) const {
        return replies_.at({answer.id, answer.value.value_or(0)}).output;
    }

    // For LaterAnswers.
    struct LaterReply {
        engine::ClientAnswer answer{};
        std::uint64_t position = 0; // from take_position(), when it was given
    };
    std::uint64_t take_position() { return position_++; }
    /// Checks the history in which new clients got these replies in place of the first ones.
    HistoryReport
    check_with(std::span<const LaterReply> replies, const std::function<bool()>& give_up);

    // For the nodes.
    [[nodiscard]] const std::string& name() const { return name_; }
    /// nullptr if no operation has that id.
    [[nodiscard]] const Call* find(std::uint64_t id) const;
    /// The answer that stands for the output; nullopt if it does not fit the operation.
    std::optional<engine::ClientAnswer> answer(const Call& call, std::any output);

    // For traces.
    [[nodiscard]] std::string words(const engine::ClientOperation& operation) const;
    [[nodiscard]] std::string words(const engine::ClientAnswer& answer) const;

  private:
    struct Reply {
        std::any output{};
        std::string text{};
    };

    void add(engine::ClientOperation& operation, Invocation invocation);

    std::string name_;
    std::unique_ptr<WorkloadRun> run_;
    std::deque<Call> calls_{}; // by ascending id; nodes point into it
    std::map<std::pair<std::uint64_t, std::uint64_t>, Reply> replies_{}; // by id and digest
    std::uint64_t position_ = 0;
};

} // namespace promtact::sim::detail
