// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/base/text/format.hpp>

#include "later_answers_internal.hpp"
#include "outcomes_internal.hpp"
#include "run/forwarding_session_internal.hpp"

namespace promtact::sim::detail {
namespace {

class LaterAnswersSession final : public ForwardingSession {
  public:
    LaterAnswersSession(std::unique_ptr<Session> nodes, const LaterAnswers& answers, CallLog* calls)
        : ForwardingSession(std::move(nodes)), answers_(answers), calls_(calls) {}

    void finish(const std::function<bool()>& give_up) override {
        inner().finish(give_up);
        if (stop()) return;
        const std::optional<std::string> text = answers_.check(calls_, give_up);
        if (!text) return;
        set_stop(
            {engine::Verdict::fail, *text, place(),
             engine::Violation{std::string(one_outcome_property), {.text = *text}, place()}});
    }
    [[nodiscard]] std::vector<PropertyCount> properties() const override {
        return inner().properties();
    }

  private:
    const LaterAnswers& answers_;
    CallLog* calls_;
};

} // namespace

void LaterAnswers::sent(const engine::ClientOperation& request, bool changes, Step now) {
    requests_.try_emplace(requests_.end(), request.id, Served{request.command, changes});
    events_.push_back({.what = request, .step = now});
}

void LaterAnswers::answered(
    const engine::ClientAnswer& answer, NodeId node, Step now, CallLog* calls) {
    const auto request = requests_.find(answer.id);
    if (request == requests_.end()) return;
    std::vector<engine::ClientAnswer>& earlier = request->second.answers;
    const auto same = [&answer](const auto& one) { return one.done && one.value == answer.value; };
    const std::size_t round = earlier.size();
    if (round > 0 &&
        (request->second.changes || !answer.done || std::ranges::any_of(earlier, same)))
        return;
    earlier.push_back(answer);
    rounds_ = std::max(rounds_, round);
    const std::uint64_t position = round > 0 && calls != nullptr ? calls->take_position() : 0;
    events_.push_back({answer, now, node, round, position});
}

/// The client of a read with a later result went on meanwhile, so that read gets a client of its
/// own.
std::vector<HistoryEvent> LaterAnswers::register_history(std::size_t round) const {
    std::uint64_t names = 0;
    for (const Event& event : events_)
        names = std::max(names, std::visit([](const auto& one) { return one.client; }, event.what));
    std::map<std::uint64_t, std::uint64_t> clients; // by request
    std::vector<HistoryEvent> history;
    for (const Event& event : events_) {
        const std::uint64_t id = std::visit([](const auto& one) { return one.id; }, event.what);
        const Served& served = requests_.at(id);
        const bool replaced = served.answers.size() > round;
        HistoryEvent one{
            .op_id = id,
            .time_ns = event.step.value(),
            .f = std::string(to_string(served.command))};
        if (const auto* request = std::get_if<engine::ClientOperation>(&event.what)) {
            clients[id] = replaced ? ++names : request->client;
            one.phase = HistoryPhase::invoke;
            one.value = question_text(*request);
        } else {
            const auto& answer = std::get<engine::ClientAnswer>(event.what);
            if (answer.unknown || event.round != (replaced ? round : 0)) continue;
            one.phase = answer.done ? HistoryPhase::ok : HistoryPhase::fail;
            one.value = answer_text(served.command, answer);
        }
        one.client = clients.at(id);
        history.push_back(std::move(one));
    }
    return history;
}

std::string LaterAnswers::answers_text(std::size_t round, const HistoryReport& broken) const {
    std::string text;
    for (const Event& event : events_) {
        if (event.round != round) continue;
        const auto& answer = std::get<engine::ClientAnswer>(event.what);
        if (std::ranges::count(broken.conflict, answer.id) == 0) continue;
        text += format_text(
            "node {} answered request {} of client {} again at step {}; ", event.node.value(),
            answer.id, answer.client, event.step.value());
    }
    return text;
}

std::optional<std::string>
LaterAnswers::check(CallLog* calls, const std::function<bool()>& give_up) const {
    for (std::size_t round = 1; round <= rounds_; ++round) {
        std::vector<CallLog::LaterReply> later;
        for (const Event& event : events_) {
            if (event.round == round)
                later.push_back({std::get<engine::ClientAnswer>(event.what), event.position});
        }
        PROMTACT_ASSERT(!later.empty());
        const HistoryReport report = calls == nullptr
                                         ? judge_history(register_history(round), give_up)
                                         : calls->check_with(later, give_up);
        if (report.verdict != HistoryReport::Verdict::broken) continue;
        return format_text(
            "{}with the later result of a read, as that of a new client: {}",
            answers_text(round, report), report.text);
    }
    return std::nullopt;
}

std::unique_ptr<Session>
with_later_answers(std::unique_ptr<Session> inner, const LaterAnswers& answers, CallLog* calls) {
    return std::make_unique<LaterAnswersSession>(std::move(inner), answers, calls);
}

} // namespace promtact::sim::detail
