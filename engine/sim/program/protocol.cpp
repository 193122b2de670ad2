// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The session around a cluster of program nodes, which ends the run when the program fails.
#include <algorithm>
#include <utility>

#include <sys/resource.h>

#include <fmt/format.h>

#include <promtact/base/env.hpp>

#include "run_internal.hpp"

namespace promtact::sim::program {
namespace {

class ProgramSession final : public Session {
  public:
    // The program is shared with the protocol, which a session may outlive.
    ProgramSession(std::shared_ptr<Program> program, const Protocol& nodes, const Case& run)
        : program_(std::move(program)), run_(*program_, run.scenario), inner_(nodes.start(run)) {}

    bool step() override {
        if (stop_) return false;
        program_->current = &run_;
        const bool goes_on = inner_->step();
        note_failure();
        return goes_on && !stop_;
    }
    void finish(const std::function<bool()>& give_up) override {
        if (!stop_) inner_->finish(give_up);
        run_.finish(inner_->stop().has_value());
        note_failure();
    }
    [[nodiscard]] const std::optional<engine::Stop>& stop() const override {
        return stop_ ? stop_ : inner_->stop();
    }
    /// An invariant about which no node has said anything was not checked.
    [[nodiscard]] std::vector<PropertyCount> properties() const override {
        std::vector<PropertyCount> all = inner_->properties();
        for (const std::string& name : run_.hello().invariants) {
            PropertyCount& one = *std::ranges::find(all, name, &PropertyCount::name);
            const auto claims = run_.claims.find(name);
            one.evaluations = claims == run_.claims.end() ? 0 : claims->second;
            if (one.evaluations == 0) one.unchecked = R"(no node had an "agree" effect for it)";
        }
        if (!program_->clocks_unchecked.empty()) {
            all.push_back(
                {.name = std::string(failure_property),
                 .unchecked =
                     "it may have a timeout on the host's clock: " + program_->clocks_unchecked,
                 .required = !program_->clock_check_waived});
        }
        return all;
    }

    [[nodiscard]] engine::RunPlace place() const override { return inner_->place(); }
    [[nodiscard]] engine::RunCounts counts() const override { return inner_->counts(); }
    [[nodiscard]] engine::ChanceCounts chance() const override { return inner_->chance(); }
    [[nodiscard]] std::vector<std::uint64_t> fault_counts() const override {
        return inner_->fault_counts();
    }
    [[nodiscard]] std::vector<std::uint64_t> operation_counts() const override {
        return inner_->operation_counts();
    }
    [[nodiscard]] std::vector<engine::Goals::Goal> goals() const override {
        return inner_->goals();
    }
    [[nodiscard]] std::vector<NodeState> nodes() const override { return inner_->nodes(); }
    [[nodiscard]] std::optional<NodeId> leader() const override { return inner_->leader(); }
    [[nodiscard]] bool kept(std::string_view bound) const override { return inner_->kept(bound); }
    [[nodiscard]] std::uint64_t commands() const override { return inner_->commands(); }
    [[nodiscard]] std::uint64_t restarts() const override { return inner_->restarts(); }
    [[nodiscard]] ClientsReport clients() const override { return inner_->clients(); }
    [[nodiscard]] RequestsReport requests() const override { return inner_->requests(); }
    void observe(EventSink* sink) override { inner_->observe(sink); }
    void edit_fates(engine::FateEditor* editor) override { inner_->edit_fates(editor); }

  private:
    void note_failure() {
        const std::optional<Failure>& failure = run_.failure();
        if (!failure) return;
        stop_ = engine::Stop{.verdict = failure->verdict, .text = failure->text, .place = place()};
        // With a property, `stuck` would mean a liveness bound.
        if (failure->verdict == engine::Verdict::stuck) {
            stop_->text = fmt::format("{}: {}", failure_property, failure->text);
            return;
        }
        stop_->violation = engine::Violation{
            .property = std::string(failure_property),
            .broken = {.text = failure->text, .key = failure->key},
            .place = stop_->place};
    }

    std::shared_ptr<Program> program_; // shared with the protocol
    Run run_;
    std::unique_ptr<Session> inner_; // its nodes refer to run_
    std::optional<engine::Stop> stop_{};
};

/// Each process takes 7 descriptors, and two runs of 64 nodes may be alive.
void allow_many_descriptors() {
    constexpr rlim_t wanted = 4096;
    rlimit limit{};
    if (::getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur >= wanted) return;
    limit.rlim_cur = std::min(limit.rlim_max, wanted);
    static_cast<void>(::setrlimit(RLIMIT_NOFILE, &limit));
}

/// Greets the program, and finds out whether audits can shift its clocks.
Result<void> try_program(Program& program) {
    program.clock_check_waived = environment_value("PROMTACT_SKIP_CLOCK_CHECK") == "1";
    if (program.clock_check_waived) {
        program.clocks_unchecked = "PROMTACT_SKIP_CLOCK_CHECK is set";
    } else {
        const auto child = start_process(program, ClockKind::shifted);
        if (child && !(*child)->clock()->missed) return {};
        const std::string cause = child ? "it is a 32-bit program" : child.error().context;
        program.clocks_unchecked = fmt::format(
            "the check for that needs x86-64, ptrace and seccomp, and under it {}; set "
            "PROMTACT_SKIP_CLOCK_CHECK=1 to pass without it",
            cause.substr(0, cause.find('\n')));
    }
    if (const auto child = start_process(program); !child) return child.error();
    return {};
}

} // namespace

Result<Protocol> protocol_of(const Options& options) {
    allow_many_descriptors();
    const auto program = std::make_shared<Program>(); // shared by the protocol and its sessions
    program->options = options;
    PROMTACT_TRY(try_program(*program));
    const Protocol nodes = node_protocol_of(program);
    Protocol protocol = nodes;
    protocol.start = [program, nodes](const Case& run) -> std::unique_ptr<Session> {
        return std::make_unique<ProgramSession>(program, nodes, run);
    };
    return protocol;
}

std::string_view why_not_shrunk(const Outcome& outcome) {
    if (outcome.property == failure_property && outcome.key == nondeterminism_key)
        return "the program is not deterministic";
    const bool hangs = outcome.verdict == engine::Verdict::stuck && outcome.property.empty() &&
                       outcome.text.starts_with(failure_property);
    return hangs ? "the program does not answer" : "";
}

} // namespace promtact::sim::program
