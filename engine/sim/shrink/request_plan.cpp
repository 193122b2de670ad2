// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <span>
#include <utility>

#include <promtact/base/assert.hpp>

#include "request_plan_internal.hpp"

namespace promtact::sim {
namespace {

thread_local RequestPlan* current_request_plan = nullptr;

/// The free clients that send the requests after skipping so many turns; empty if they do not.
std::vector<std::size_t> senders_of(
    std::span<const PlannedRequest> wanted, std::size_t free, std::uint64_t skipped,
    const RequestPlan::Draw& draw) {
    std::vector<PlannedRequest> left(wanted.begin(), wanted.end());
    std::vector<std::size_t> senders;
    for (std::size_t n = 0; !left.empty() && n + left.size() <= free; ++n) {
        const ClientCall call = draw(n, skipped);
        const auto same = std::ranges::find_if(left, [&call](const PlannedRequest& one) {
            return one.node == call.node && one.command == call.operation.command &&
                   one.key == call.operation.key;
        });
        if (same == left.end()) continue;
        left.erase(same);
        senders.push_back(n);
    }
    if (!left.empty()) senders.clear();
    return senders;
}

} // namespace

RequestPlan::RequestPlan(const PlannedRequests& requests) : requests_(requests) {
    PROMTACT_ASSERT(current_request_plan == nullptr);
    PROMTACT_ASSERT(std::ranges::is_sorted(requests, {}, &PlannedRequest::step));
    current_request_plan = this;
}

RequestPlan::~RequestPlan() {
    current_request_plan = nullptr;
}

RequestPlan* RequestPlan::current() {
    return current_request_plan;
}

std::uint64_t
RequestPlan::choose(Step now, std::size_t free, std::uint64_t count, const Draw& draw) {
    constexpr std::uint64_t skipped_max = 2000; // each turn takes room in the case
    std::size_t due = 0;
    while (due < free && next_ + due < requests_.size() && requests_[next_ + due].step <= now)
        ++due;
    for (; due > 0; --due) { // those that no turn has room for wait a step
        for (std::uint64_t skipped = 0; skipped <= skipped_max; ++skipped) {
            const auto senders =
                senders_of(std::span(requests_).subspan(next_, due), free, skipped, draw);
            if (senders.empty()) continue;
            for (const std::size_t n : senders)
                sent_.insert(count + skipped * free + n + 1);
            if (skipped > 0) skipped_[now.value()] = skipped;
            next_ += due;
            return skipped;
        }
    }
    return 0;
}

void RequestPlan::write_to(Case& run, std::uint64_t count) const {
    run.skipped_turns = skipped_;
    for (std::uint64_t id = 1; id <= count; ++id)
        if (!sends(id)) run.without_commands.insert(run.without_commands.end(), id);
}

std::optional<PlannedRequests> requests_of(const Protocol& protocol, const Case& run) {
    struct Recorder final : EventSink {
        void on_client_request(const engine::ClientOperation& operation) override {
            next = operation;
        }
        void on_event(const engine::Event& event, std::string_view /*words*/) override {
            // An operator's event is one without a request.
            if (event.kind == engine::EventKind::client && std::exchange(next.client, 0) > 0)
                requests.push_back({event.time, event.from, next.command, next.key});
        }
        engine::ClientOperation next{};
        PlannedRequests requests{};
    } recorder;
    if (!run.scenario.workload || run.scenario.workload->sessions) return std::nullopt;
    const RunReport report = run_case(protocol, run, {.sink = &recorder});
    if (!report.clients.history.property.empty()) return std::nullopt; // of another workload
    return std::move(recorder.requests);
}

RunReport run_planned(const Protocol& protocol, Case& run, const PlannedRequests& requests) {
    run.without_commands.clear();
    run.skipped_turns.clear();
    RequestPlan plan(requests);
    RunReport report = run_case(protocol, run);
    plan.write_to(run, report.commands);
    return report;
}

} // namespace promtact::sim
