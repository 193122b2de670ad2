// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>

#include <promtact/base/text/format.hpp>
#include <promtact/sim/event_log.hpp>
#include <promtact/sim/viewer.hpp>

#include "run/disk_recorder_internal.hpp"
#include "run/step_watch_internal.hpp"
#include "timeline_internal.hpp"

namespace promtact::sim {
namespace {

using engine::EventKind;

/// About 100 steps of 3 nodes with heartbeats. Finding what a failure needs costs up to one replay
/// for each of them.
constexpr std::size_t small_case_moments = 400;

class TimelineSink final : public EventSink {
  public:
    TimelineSink(Timeline& timeline, const Case& run, Step until, EventSink* events = nullptr)
        : timeline_(timeline), until_(until), events_(events) {
        const engine::RunConfig config = config_of(run);
        for (std::size_t i = 0; i < config.faults.size(); ++i)
            faults_[config.fault_id(i)] = name_of(config.faults[i]);
    }
    [[nodiscard]] bool wants_words() const override { return true; }
    [[nodiscard]] bool wants_disk_activity() const override { return true; }

    void on_step(Step step) override { delivered_until_ = step; }
    void on_send(Step step, std::uint64_t number) override {
        sends_[number] = {step, position(), delivered_until_ + 1};
        if (sends_.size() > viewer_events_max) sends_.erase(sends_.begin());
    }
    void on_client_request(const engine::ClientOperation& request) override {
        const ClientSpan span{.request = request, .begin = position(), .begin_step = now()};
        const bool first = timeline_.operations.try_emplace(request.id, span).second;
        next_ = {
            .words = label_of(span) + (first ? "" : " (retry)"),
            .client = request.client,
            .operation = request.id};
    }
    void on_client_answer(const engine::ClientAnswer& answer) override {
        next_ = {.words = "answer to no request", .client = answer.client};
        const auto found = timeline_.operations.find(answer.id);
        if (found == timeline_.operations.end()) return;
        ClientSpan& span = found->second;
        next_.words = label_of({.request = span.request, .answer = answer});
        if (span.answer && span.answer->done) return; // the client ignores a second answer
        next_.operation = answer.id;
        unknown_ = answer.unknown;
        span.answer = answer;
        span.end = position();
        span.end_step = now();
    }
    void on_event(const engine::Event& event, std::string_view words) override {
        if (events_ != nullptr) events_->on_event(event, words);
        Moment moment = std::exchange(next_, {});
        moment.event = event;
        if (event.kind == EventKind::client) asked_[moment.operation] = event.to;
        if (std::exchange(unknown_, false)) // the engine may have got it from another node
            moment.event.from = moment.event.to = asked_[moment.operation];
        moment.sent = event.time;
        moment.sent_after = position();
        if (const auto send = sends_.find(event.message); send != sends_.end()) {
            moment.sent = send->second.step;
            moment.sent_after = send->second.position;
            moment.delayed = event.time > send->second.due;
        }
        if (event.message > 0 || event.kind == EventKind::crash) moment.words = words;
        if ((event.kind == EventKind::client || event.kind == EventKind::answer) &&
            !words.empty()) {
            moment.words = words;
            if (moment.operation > 0) timeline_.operations[moment.operation].words = words;
        }
        if (event.kind == EventKind::begin || event.kind == EventKind::end ||
            event.kind == EventKind::disk)
            moment.words = faults_[event.digest.low];
        add(std::move(moment));
    }
    void on_disk(NodeId node, DiskActivity activity, std::string_view words) override {
        add(
            {.event = {.time = now(), .kind = EventKind::disk, .from = node, .to = node},
             .disk = activity,
             .words = std::string(words)});
    }

  private:
    struct Send {
        Step step{};
        std::uint64_t position = 0;
        Step due{}; // without a delay: the next step, if this one's deliveries were over
    };
    static Step now() { return Step(run_position.step); }
    [[nodiscard]] std::uint64_t position() const {
        return timeline_.dropped + timeline_.moments.size();
    }
    void add(Moment moment) {
        if (timeline_.moments.size() == viewer_events_max) {
            if (moment.event.time > until_) return;
            timeline_.moments.pop_front();
            ++timeline_.dropped;
        }
        timeline_.moments.push_back(std::move(moment));
    }

    Timeline& timeline_;
    Step until_; // later moments displace no earlier ones
    EventSink* events_;
    Moment next_{};
    bool unknown_ = false;                    // next_ is such an answer
    std::map<std::uint64_t, NodeId> asked_{}; // by operation
    std::map<std::uint64_t, std::string> faults_{};
    std::map<std::uint64_t, Send> sends_{};
    Step delivered_until_{};
};

enum class CauseKind : std::uint8_t { node, directory, disk, window, loss, delay, none };

CauseKind cause_kind(const Moment& moment) {
    if (moment.words.ends_with(directory_loss_note)) return CauseKind::directory;
    if (moment.disk == DiskActivity::loss || moment.disk == DiskActivity::error)
        return CauseKind::disk;
    switch (moment.event.kind) {
    case EventKind::crash:
    case EventKind::pause:
        return CauseKind::node;
    case EventKind::client: // without a request, it is an operator's event
        return moment.operation == 0 ? CauseKind::node : CauseKind::none;
    case EventKind::begin:
        // These windows have an event of their own.
        for (const std::string_view kind : {"crash", "restart", "pause"})
            if (moment.words.starts_with(kind)) return CauseKind::none;
        return CauseKind::window;
    case EventKind::lose:
    case EventKind::cut:
    case EventKind::purge:
    case EventKind::corrupt:
    case EventKind::duplicate:
        return CauseKind::loss;
    case EventKind::deliver:
        return moment.delayed ? CauseKind::delay : CauseKind::none;
    default:
        return CauseKind::none;
    }
}

} // namespace

bool Timeline::conflicts(std::uint64_t operation) const {
    return std::ranges::count(report.clients.history.conflict, operation) > 0;
}

Step failure_step(const RunReport& report) {
    const HistoryReport& history = report.clients.history;
    if (!report.stop) return report.end.step;
    return history.conflict.empty() ? report.stop->place.step : history.step;
}

Timeline timeline_of(
    const Protocol& protocol, const Case& run,
    const std::function<void(const Session&)>& after_step, EventSink* events) {
    Timeline timeline;
    TimelineSink sink(timeline, run, end_of_run, events);
    timeline.report = run_case(protocol, run, {.sink = &sink, .after_step = after_step});
    const Step failure = failure_step(timeline.report);
    if (timeline.dropped > 0 && failure < timeline.report.end.step) {
        timeline = {};
        TimelineSink early(timeline, run, failure);
        timeline.report = run_case(protocol, run, {.sink = &early});
    }
    // Parts::judge may accept a history that is not linearizable.
    if (!timeline.report.stop) timeline.report.clients.history.conflict.clear();
    timeline.failure_end = timeline.moments.size();
    const bool stalled = timeline.report.verdict == engine::Verdict::stuck;
    while (stalled && timeline.failure_end > 0 &&
           timeline.moments[timeline.failure_end - 1].event.time > failure)
        --timeline.failure_end;
    for (std::size_t i = 0; i < timeline.moments.size(); ++i)
        if (timeline.conflicts(timeline.moments[i].operation)) timeline.failure_end = i + 1;
    timeline.small = run.fates && timeline.dropped + timeline.failure_end <= small_case_moments;
    return timeline;
}

std::string label_of(const ClientSpan& span) {
    using engine::ClientCommand;
    if (!span.words.empty()) return span.words;
    const auto value = [](std::optional<std::uint64_t> one) {
        return one ? std::to_string(*one) : "nil";
    };
    const engine::ClientOperation& request = span.request;
    const bool swaps = request.command == ClientCommand::compare_and_set;
    std::string label = format_text("{} k{}", to_string(request.command), request.key);
    if (request.command == ClientCommand::open_session) label = "open session";
    if (request.command == ClientCommand::write) label += " = " + value(request.value);
    if (swaps) label += format_text(" from {} to {}", value(request.expected), request.value);
    if (!span.answer) return label;
    if (!span.answer->done) return label + (span.answer->unknown ? ": unknown" : ": rejected");
    if (request.command == ClientCommand::read) return label + " = " + value(span.answer->value);
    return label + (swaps && !span.answer->succeeded ? ": mismatch" : ": ok");
}

std::string line_of(const Moment& moment) {
    const engine::Event& event = moment.event;
    const std::string step = format_text("step {}  ", event.time.value());
    const std::string node = format_text("node {}", event.from.value());
    const auto lost = [&](std::string_view why) {
        return format_text(
            "{}lost message {}->{}{}{}{}", step, event.from.value(), event.to.value(), why,
            moment.words.empty() ? "" : "  ", moment.words);
    };
    if (moment.disk)
        return step + node + (moment.disk == DiskActivity::loss ? " " : " disk: ") + moment.words;
    switch (event.kind) {
    case EventKind::client:
        if (moment.operation == 0) return format_text("{}{}: {}", step, node, moment.words);
        return format_text("{}client {} -> {}  {}", step, moment.client, node, moment.words);
    case EventKind::answer:
        return format_text("{}client {} <- {}  {}", step, moment.client, node, moment.words);
    case EventKind::begin:
        return step + "fault begins: " + moment.words;
    case EventKind::end:
        return step + "fault ends: " + moment.words;
    case EventKind::crash:
        return step + node + " crashed" + (moment.words.empty() ? "" : " (" + moment.words + ")");
    case EventKind::restart:
        return step + node + " restarted";
    case EventKind::pause:
        return step + node + " paused";
    case EventKind::resume:
        return step + node + " resumed";
    case EventKind::lose:
        return lost("");
    case EventKind::cut:
        return lost(" (partition)");
    case EventKind::purge:
        return lost(" (node down)");
    default:
        const std::string line = line_of(ToldEvent{event, moment.words});
        return moment.delayed ? format_text("{} (delayed since step {})", line, moment.sent.value())
                              : line;
    }
}

Causes causes_of(const Timeline& timeline) {
    std::array<std::size_t, 6> room{4, 3, 4, 4, 8, 4}; // in the order of CauseKind
    Causes causes;
    for (std::size_t i = timeline.failure_end; i-- > 0;) {
        const CauseKind kind = cause_kind(timeline.moments[i]);
        if (kind == CauseKind::none) continue;
        if (std::size_t& left = room[static_cast<std::size_t>(kind)]; left > 0) {
            --left;
            causes.moments.push_back(i);
        } else {
            ++causes.omitted;
        }
    }
    std::ranges::reverse(causes.moments);
    return causes;
}

} // namespace promtact::sim
