// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A read may be served twice, with two results, and its client takes the first. The network could
// have lost that one, so the history must be legal with each of the later results too.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <promtact/sim/session.hpp>

#include "run/call_log_internal.hpp"

namespace promtact::sim::detail {

class LaterAnswers {
  public:
    /// Of every request, as its node receives it. changes: it may change the state
    void sent(const engine::ClientOperation& request, bool changes, Step now);
    /// calls: nullptr for the register, as in check()
    void answered(const engine::ClientAnswer& answer, NodeId node, Step now, CallLog* calls);
    /// After the last step: why a later result is impossible, if one is.
    [[nodiscard]] std::optional<std::string>
    check(CallLog* calls, const std::function<bool()>& give_up) const;

  private:
    struct Event {
        std::variant<engine::ClientOperation, engine::ClientAnswer> what{};
        Step step{};
        NodeId node{};
        std::size_t round = 0;      // of an answer: 0 for the first, n for the nth other result
        std::uint64_t position = 0; // of a later one, in the CallLog
    };
    struct Served {
        engine::ClientCommand command{};
        bool changes = false;
        std::vector<engine::ClientAnswer> answers{}; // the first, and each other result of a read
    };
    [[nodiscard]] std::vector<HistoryEvent> register_history(std::size_t round) const;
    [[nodiscard]] std::string answers_text(std::size_t round, const HistoryReport& broken) const;

    std::vector<Event> events_{};
    std::map<std::uint64_t, Served> requests_{}; // by id
    std::size_t rounds_ = 0;
};

/// Fails the run after its last step if check() finds something. Lifetime: `inner` owns the others.
std::unique_ptr<Session>
with_later_answers(std::unique_ptr<Session> inner, const LaterAnswers& answers, CallLog* calls);

} // namespace promtact::sim::detail
