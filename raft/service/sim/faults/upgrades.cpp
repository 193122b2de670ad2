// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The operator changes an application's program on one member at a time, and goes back if the new
// one has a flaw. Meanwhile other members may be slow, or stay down until the rest have served.
#include <algorithm>
#include <utility>

#include "sim/admin.hpp"

namespace promtact::service_sim {

sim::Tried Admin::change_program(const std::string& word, Machine& machine, std::uint64_t end) {
    end = std::min(end, std::max(world_.calm, world_.now()));
    if (word == "slowApply") {
        machine.host().apply_steps = draws_.between(1, 12);
        machine.host().slow_until = within(16 * election_steps, end);
        return sim::Tried::taken;
    }
    if (member_on(machine) == 0 || !steady() || members_.size() < 3 || !all_ready() ||
        upgrading_ != nullptr || kept_down_ != nullptr) {
        return sim::Tried::not_now;
    }
    if (word == "stopOne") {
        keep_down(machine);
        return sim::Tried::taken;
    }
    using Flaw = Program::Flaw;
    const Program earlier = machine.program;
    const Flaw flaw = draws_.one_in(3) ? Flaw::none : draws_.one_in(2) ? Flaw::reply : Flaw::state;
    // A correct build often goes to several members in turn.
    if (flaw == Flaw::none && draws_.one_in(2)) correct_build_ = world_.now();
    restart_with(machine, {flaw == Flaw::none ? correct_build_ : ~world_.now(), flaw});
    upgrading_ = &machine;
    world_.reach(goal::upgraded);
    if (flaw == Flaw::none) return sim::Tried::taken;
    world_.flawed = true;
    const std::uint64_t back = within(12 * election_steps, end);
    later(back, machine, [this, &machine, earlier] {
        restart_with(machine, earlier);
        world_.reach(goal::went_back);
    });
    // Without a third member, nobody outvotes the flawed program.
    Machine* third = with_others(machine).back();
    if (third != &machine) {
        later(within(12 * election_steps, back), *third, [this, third] { keep_down(*third); });
    }
    return sim::Tried::taken;
}

void Admin::restart_with(Machine& machine, Program program) {
    machine.program = program;
    upgraded_at_ = world_.now();
    if (draws_.one_in(2)) return machine.terminate();
    machine.kill(draws_.between(0, election_steps));
}

void Admin::keep_down(Machine& machine) {
    machine.kill(0);
    machine.held = true;
    kept_down_ = &machine;
    upgraded_at_ = world_.now();
}

void Admin::release_once_served() {
    if (kept_down_ != nullptr && world_.written_at > upgraded_at_ &&
        (upgrading_ == nullptr || !upgrading_->condition.flawed))
        std::exchange(kept_down_, nullptr)->held = false;
    if (upgrading_ == nullptr || upgrading_->program.flaw != Program::Flaw::none) return;
    const wire::NodeStatus* node = upgrading_->status();
    const bool runs_it = node != nullptr && upgrading_->process()->options().machine.build ==
                                                std::to_string(upgrading_->program.build);
    if (!runs_it || !node->ready) {
        ready_at_ = 0;
    } else if (ready_at_ == 0) {
        ready_at_ = world_.now();
    } else if (world_.written_at > ready_at_) { // so that the next build is ready at a later index
        upgrading_ = nullptr;
        ready_at_ = 0;
    }
}

} // namespace promtact::service_sim
