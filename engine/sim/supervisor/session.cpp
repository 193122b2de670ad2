// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The session that ends a run for what its RunSupervisor finds.
#include <utility>

#include "run/forwarding_session_internal.hpp"
#include "supervisor_internal.hpp"

namespace promtact::sim::program {
namespace {

class OversightSession final : public ForwardingSession {
  public:
    OversightSession(std::unique_ptr<Session> nodes, RunSupervisor* oversight, Kills* kills)
        : ForwardingSession(std::move(nodes)), oversight_(oversight), kills_(kills) {
        OversightSession::edit_fates(nullptr);
        OversightSession::observe(nullptr);
    }

    void observe(EventSink* sink) override {
        if (oversight_ != nullptr) sink = oversight_->intercept(sink);
        inner().observe(kills_ != nullptr ? kills_->intercept(sink) : sink);
    }
    void edit_fates(engine::FateEditor* editor) override {
        inner().edit_fates(oversight_ != nullptr ? oversight_->intercept(editor) : editor);
    }
    bool aim(std::size_t fault, const Fault& resolved) override {
        if (kills_ != nullptr) kills_->expect(resolved);
        return inner().aim(fault, resolved);
    }
    bool step() override {
        if (has_own_stop()) return false;
        const bool goes_on = inner().step();
        if (kills_ != nullptr) kills_->tell_nodes();
        if (oversight_ == nullptr) return goes_on;
        if (goes_on && oversight_->breach()) stop_with(*oversight_->breach(), place());
        if (!conflict_at_ && !oversight_->conflict().empty()) conflict_at_ = place();
        return goes_on && !has_own_stop();
    }
    void finish(const std::function<bool()>& give_up) override {
        if (!has_own_stop()) inner().finish(give_up);
        if (conflict_at_ && (!stop() || stop()->verdict == engine::Verdict::stuck)) {
            stop_with(
                {engine::Verdict::fail,
                 std::string(consistency::configuration_property),
                 {oversight_->conflict()}},
                *conflict_at_);
        }
        if (oversight_ == nullptr || stop()) return;
        if (const auto breach = oversight_->last_breach()) stop_with(*breach, place());
    }
    [[nodiscard]] std::vector<PropertyCount> properties() const override {
        std::vector<PropertyCount> all = inner().properties();
        if (oversight_ != nullptr) oversight_->count_properties(all);
        return all;
    }

  private:
    void stop_with(const Breach& breach, const engine::RunPlace& at) {
        set_stop(
            {breach.verdict, breach.broken.text, at,
             engine::Violation{breach.property, breach.broken, at}});
    }

    RunSupervisor* oversight_;
    Kills* kills_;
    std::optional<engine::RunPlace> conflict_at_{};
};

} // namespace

std::unique_ptr<Session>
with_oversight(std::unique_ptr<Session> inner, RunSupervisor* oversight, Kills* kills) {
    if (oversight == nullptr && kills == nullptr) return inner;
    return std::make_unique<OversightSession>(std::move(inner), oversight, kills);
}

} // namespace promtact::sim::program
