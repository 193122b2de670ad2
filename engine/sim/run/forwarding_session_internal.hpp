// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The base of a session that adds a verdict of its own to another.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include <promtact/sim/session.hpp>

namespace promtact::sim {

class ForwardingSession : public Session {
  public:
    explicit ForwardingSession(std::unique_ptr<Session> inner) : inner_(std::move(inner)) {}

    bool step() override { return inner_->step(); }
    void finish(const std::function<bool()>& give_up) override { inner_->finish(give_up); }
    [[nodiscard]] const std::optional<engine::Stop>& stop() const final {
        return stop_ ? stop_ : inner_->stop();
    }
    [[nodiscard]] engine::RunPlace place() const final { return inner_->place(); }
    [[nodiscard]] engine::RunCounts counts() const final { return inner_->counts(); }
    [[nodiscard]] engine::ChanceCounts chance() const final { return inner_->chance(); }
    [[nodiscard]] std::vector<std::uint64_t> fault_counts() const final {
        return inner_->fault_counts();
    }
    [[nodiscard]] std::vector<std::uint64_t> operation_counts() const final {
        return inner_->operation_counts();
    }
    [[nodiscard]] std::vector<engine::Goals::Goal> goals() const final { return inner_->goals(); }
    [[nodiscard]] std::vector<NodeState> nodes() const final { return inner_->nodes(); }
    [[nodiscard]] std::optional<NodeId> leader() const final { return inner_->leader(); }
    [[nodiscard]] bool kept(std::string_view bound) const final { return inner_->kept(bound); }
    [[nodiscard]] std::uint64_t commands() const final { return inner_->commands(); }
    [[nodiscard]] std::uint64_t restarts() const final { return inner_->restarts(); }
    [[nodiscard]] ClientsReport clients() const final { return inner_->clients(); }
    [[nodiscard]] RequestsReport requests() const final { return inner_->requests(); }
    void observe(EventSink* sink) override { inner_->observe(sink); }
    void edit_fates(engine::FateEditor* editor) override { inner_->edit_fates(editor); }
    bool aim(std::size_t fault, const Fault& resolved) override {
        return inner_->aim(fault, resolved);
    }

  protected:
    [[nodiscard]] Session& inner() const { return *inner_; }
    [[nodiscard]] bool has_own_stop() const { return stop_.has_value(); }
    /// It takes the place of the inner session's.
    void set_stop(engine::Stop stop) { stop_ = std::move(stop); }

  private:
    std::unique_ptr<Session> inner_;
    std::optional<engine::Stop> stop_{};
};

} // namespace promtact::sim
