// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The workload of hosted programs, which bring their own operations, properties and goals.
#include <algorithm>
#include <utility>

#include <promtact/base/text/format.hpp>

#include "workload_internal.hpp"

namespace promtact::chaos {
namespace {

class HostedWorkload final : public RunWorkload {
  public:
    HostedWorkload(const RunContext& run, hosted::Session& session)
        : RunWorkload(run), session_(session) {}

    [[nodiscard]] bool needs_leader() const override { return false; }

    void begin() override {
        session_.enter(hosted::Phase::direct);
        RunWorkload::begin();
    }

    // The clients follow the steps too, or they could stop before the faults that they must meet.
    void pace(std::uint64_t now_ns) override {
        if (run_.plan.cluster.speaks != Dialect::node) return;
        const std::uint64_t lost_ns = time_lost(now_ns - std::exchange(paced_ns_, now_ns));
        run_.nemesis.postpone(lost_ns);
        const Step step = run_.nemesis.step_at(now_ns);
        run_.driver.set_load_time(step.value() * run_.plan.scenario.tick_ns);
        if (const auto& load = run_.plan.scenario.workload; load && step < load->end)
            run_.report.load_postponed_ns += lost_ns;
    }

    void offer(std::uint64_t now_ns, Step step, std::uint32_t leader) override {
        for (const std::string& news : session_.hub().advance(step.value(), leader)) {
            run_.options.progress(
                format_text("{:6.2f} s  {}", static_cast<double>(now_ns) / 1e9, news));
        }
    }

    void note_violations(std::uint64_t now_ns) override {
        session_.hub().note_findings(now_ns, run_.report);
        RunWorkload::note_violations(now_ns);
    }

    void read_back(const Await& await) override {
        const bool converges = session_.hub().is_eventual();
        run_.driver.verify_recovery();
        if (!converges) session_.enter(hosted::Phase::read_back);
        if (!(converges ? await_convergence(await) : finish_clients(await))) return;
        if (await([this] { return session_.hub().unsettled(); }) && converges)
            update_each_node(await);
    }

    [[nodiscard]] Result<void> fit() const override { return session_.hub().fit(); }
    [[nodiscard]] bool has_history() const override {
        return RunWorkload::has_history() && session_.checks_history();
    }
    void excuse_nodes(Coverage& coverage) const override { session_.excuse_nodes(coverage); }
    void conclude() override { session_.conclude(run_.report); }

  private:
    // A simulated node boots at once, so a scenario leaves no time for that. Returns how much of
    // the time since the last turn does not count towards the steps.
    std::uint64_t time_lost(std::uint64_t turn_ns) {
        bool boots = false;
        for (std::uint32_t id = 1; id <= run_.plan.scenario.nodes; ++id) {
            boots |= run_.nodes[id].running() && !run_.nodes[id].disk()->impaired() &&
                     !session_.hub().poll_ready(id);
        }
        booting_ = boots ? booting_ + std::chrono::nanoseconds(turn_ns) : std::chrono::seconds(0);
        if (boots && booting_ < run_.plan.cluster.ready_timeout) return turn_ns;
        return turn_ns - std::min(turn_ns, 2 * run_.plan.scenario.tick_ns); // such as a remount
    }

    bool await_convergence(const Await& await) {
        run_.driver.finish_without_read_back();
        if (!await([this] { return run_.driver.waiting_for(); })) return false;
        session_.expect_convergence(run_.driver);
        return await([this]() -> Result<std::string> {
            PROMTACT_TRY(run_.nodes.start_missing());
            return session_.diverged(run_.nodes.members());
        });
    }

    // This comes last, because new traffic could repair what the other checks look for.
    void update_each_node(const Await& await) {
        const auto members = run_.nodes.members();
        for (const std::uint32_t node : members)
            if (!await([&] { return session_.unseen_update(node, members); })) return;
    }

    hosted::Session& session_;
    std::uint64_t paced_ns_ = 0;
    std::chrono::nanoseconds booting_{}; // how long some node program has been starting
};

} // namespace

std::unique_ptr<RunWorkload> RunWorkload::create(const RunContext& run) {
    if (run.nodes.hosted() == nullptr) return std::make_unique<RunWorkload>(run);
    return std::make_unique<HostedWorkload>(run, *run.nodes.hosted());
}

} // namespace promtact::chaos
