// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/sim/crash.hpp>

#include "crash_probe_internal.hpp"
#include "step_watch_internal.hpp"

namespace promtact::sim {
namespace {

/// Runs the real session up to the step in which the probe crashed, and plays that step back from
/// what the probe saw. Counts and node states are therefore those before the step.
class IsolatedSession final : public Session {
  public:
    IsolatedSession(Protocol protocol, Case run)
        : protocol_(std::move(protocol)), run_(std::move(run)) {}
    ~IsolatedSession() override {
        // Its destructor may be what crashed. It stays reachable so that it is not called a leak.
        static auto* const abandoned = std::make_unique<std::vector<Session*>>().release();
        if (crashes_at_end()) abandoned->push_back(inner_.release());
    }

    bool step() override {
        begin();
        if (stop_) return false;
        if (!crash_ || crashes_at_end() || inner_->place().step + 1 < crash_->place.step)
            return inner_->step();
        play_crash();
        return false;
    }
    void finish(const std::function<bool()>& give_up) override {
        begin();
        if (!crash_) return inner_->finish(give_up);
        if (!stop_) play_crash();
    }

    [[nodiscard]] const std::optional<engine::Stop>& stop() const override {
        return stop_ || !inner_ ? stop_ : inner_->stop();
    }
    [[nodiscard]] engine::RunPlace place() const override {
        return stop_ ? stop_->place : ask(&Session::place);
    }
    [[nodiscard]] engine::RunCounts counts() const override { return ask(&Session::counts); }
    [[nodiscard]] engine::ChanceCounts chance() const override { return ask(&Session::chance); }
    [[nodiscard]] std::vector<std::uint64_t> fault_counts() const override {
        return ask(&Session::fault_counts);
    }
    [[nodiscard]] std::vector<std::uint64_t> operation_counts() const override {
        return ask(&Session::operation_counts);
    }
    [[nodiscard]] std::vector<engine::Goals::Goal> goals() const override {
        return ask(&Session::goals);
    }
    [[nodiscard]] std::uint64_t restarts() const override { return ask(&Session::restarts); }
    [[nodiscard]] ClientsReport clients() const override { return ask(&Session::clients); }
    [[nodiscard]] std::optional<NodeId> leader() const override { return ask(&Session::leader); }
    // These call the protocol, and may be what crashed at the end.
    [[nodiscard]] std::vector<PropertyCount> properties() const override {
        return crashes_at_end() ? std::vector<PropertyCount>{} : ask(&Session::properties);
    }
    [[nodiscard]] std::vector<NodeState> nodes() const override {
        return crashes_at_end() ? std::vector<NodeState>{} : ask(&Session::nodes);
    }
    [[nodiscard]] RequestsReport requests() const override {
        return crashes_at_end() ? RequestsReport{} : ask(&Session::requests);
    }
    [[nodiscard]] std::uint64_t commands() const override {
        return std::max(ask(&Session::commands), stop_ ? crash_->last_operation : 0);
    }
    [[nodiscard]] bool kept(std::string_view bound) const override {
        return inner_ && inner_->kept(bound);
    }
    void observe(EventSink* sink) override {
        sink_ = sink;
        if (inner_) inner_->observe(sink);
    }
    void edit_fates(engine::FateEditor* editor) override {
        editor_ = editor;
        if (inner_) inner_->edit_fates(editor);
    }

  private:
    template <class Value>
    [[nodiscard]] Value ask(Value (Session::*query)() const) const {
        return inner_ ? ((*inner_).*query)() : Value{};
    }
    [[nodiscard]] bool crashes_at_end() const { return crash_ && crash_->after_last_step; }
    /// Deferred until the sink is known, because describing messages is slow.
    void begin() {
        if (inner_ || stop_) return;
        crash_ = probe_run(
            protocol_, [this] { return run_; }, sink_);
        const std::uint64_t step = run_position.step;
        run_position.step = 0; // construction precedes the first step
        if (crash_ && crash_->place.step == Step(0)) return play_crash();
        inner_ = protocol_.start(run_);
        run_position.step = step;
        inner_->observe(sink_);
        inner_->edit_fates(editor_);
    }
    void play_crash() {
        for (ObservedCall& call : crash_->calls) {
            auto* decision = std::get_if<ObservedCall::Decision>(&call.arguments);
            if (decision != nullptr && editor_ != nullptr)
                editor_->edit(decision->key, decision->fate);
            if (sink_ != nullptr) play(call);
        }
        stop_ = engine::Stop{
            .verdict = engine::Verdict::error, .text = crash_->text, .place = crash_->place};
    }
    void play(const ObservedCall& call) {
        const auto* arguments = &call.arguments;
        if (const auto* event = std::get_if<engine::Event>(arguments))
            sink_->on_event(*event, call.words);
        if (const auto* send = std::get_if<ObservedCall::Send>(arguments))
            sink_->on_send(crash_->place.step, send->message);
        if (const auto* disk = std::get_if<ObservedCall::Disk>(arguments))
            sink_->on_disk(disk->node, disk->activity, call.words);
        if (const auto* request = std::get_if<engine::ClientOperation>(arguments))
            sink_->on_client_request(*request);
        if (const auto* answer = std::get_if<engine::ClientAnswer>(arguments))
            sink_->on_client_answer(*answer);
    }

    Protocol protocol_;
    Case run_;
    EventSink* sink_ = nullptr;
    engine::FateEditor* editor_ = nullptr;
    std::optional<Crash> crash_{};
    std::unique_ptr<Session> inner_{}; // none if constructing it crashes
    std::optional<engine::Stop> stop_{};
};

} // namespace

Protocol isolated(Protocol protocol) {
    protocol.start = [start = protocol.start](const Case& run) {
        return std::make_unique<IsolatedSession>(Protocol{.start = start}, run);
    };
    // This constructs a cluster. If that crashes, the run reports it.
    protocol.problems = [problems = protocol.problems](const Case& run) {
        return ends_process([&] { problems(run); }) ? std::vector<engine::PlanProblem>{}
                                                    : problems(run);
    };
    if (!protocol.nemesis) return protocol;
    // A nemesis rehearses the run. Take as many incidents as it can plan without crashing.
    protocol.nemesis = [nemesis = protocol.nemesis](Case& run, std::uint64_t incidents) {
        while (incidents > 0 && ends_process([&] { nemesis(run, incidents); }))
            --incidents;
        if (incidents > 0) nemesis(run, incidents);
    };
    return protocol;
}

bool is_crash(const Outcome& outcome) {
    return outcome.verdict == engine::Verdict::error && outcome.text.starts_with(crash_prefix);
}

} // namespace promtact::sim
