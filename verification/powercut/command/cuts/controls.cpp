// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Shows, before any cut, what the checker's answers are worth.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "cuts/sampler_internal.hpp"

namespace promtact::durability {
namespace {

// Leaves an unused disk, which is a new one if the checker has changed the first.
Step unused_disk_control(Trial& trial) {
    PROMTACT_TRY(trial.new_disk(trial.plan.file_systems[0]));
    const auto before = powercut::list_tree(trial.volume().data());
    std::optional<int> code;
    PROMTACT_TRY(trial.run_command(Role::control, code));
    trial.accepts_unused_disk = code == 0;
    trial.rig().restore_outside(trial.rig().outside_at_cut());
    const auto after = powercut::list_tree(trial.volume().data());
    const auto same = [](const auto& a, const auto& b) {
        return a.first == b.first && a.second.changed_ns == b.second.changed_ns;
    };
    if (before && after && std::ranges::equal(*before, *after, same)) return {};
    return trial.new_disk(trial.plan.file_systems[0]);
}

// With every write on the disk the checker must succeed, or its failures would mean nothing.
Step positive_control(Trial& trial) {
    PROMTACT_TRY(trial.write_for(trial.plan.load / 4));
    PROMTACT_TRY(trial.restart_cleanly());
    std::optional<int> code;
    PROMTACT_TRY(trial.run_command(Role::checker, code));
    if (code == 0) return {};
    Step broken_checker = trial.blame(Role::checker, code);
    constexpr int not_executable = 126; // a shell's codes from here on are no verdicts
    if (code.value_or(not_executable) >= not_executable || trial.rig().nearly_full())
        return broken_checker;
    if (!trial.accepts_unused_disk) {
        std::string lines = std::exchange(trial.rig().acknowledged, {});
        PROMTACT_TRY(trial.run_command(Role::control, code));
        trial.rig().acknowledged = std::move(lines);
        if (code != 0) return broken_checker;
    }
    if (!trial.report.failure) return broken_checker; // interrupted
    trial.report.failure->checked = true;
    trial.suspect = Suspect::sigkill;
    return Conclusion{
        Verdict::fail,
        "the checker rejected the acknowledged lines after SIGKILL alone, with nothing lost from "
        "the disk. Either the program does not survive SIGKILL or acknowledges what it has not "
        "written, or the checker and the writer do not match"};
}

// After a whole run of the writer has been lost, the checker must fail.
Step negative_control(Trial& trial) {
    if (trial.plan.cuts_per_disk == 1) PROMTACT_TRY(trial.new_disk(trial.plan.file_systems[0]));
    trial.volume().set({.ignores_flushes = true});
    PROMTACT_TRY(trial.write_for(trial.plan.load / 4));
    PROMTACT_TRY(trial.volume().power_on(powercut::Keep::nothing, 0));
    trial.rig().reboot();
    std::optional<int> code;
    PROMTACT_TRY(trial.run_command(Role::checker, code));
    trial.report.control_caught = code != 0;
    return {};
}

} // namespace

Step run_controls(Trial& trial, StartCost& first_start) {
    trial.options.progress(0, "controls");
    PROMTACT_TRY(unused_disk_control(trial));
    PROMTACT_TRY(positive_control(trial));
    first_start = trial.last_start;
    PROMTACT_TRY(negative_control(trial));
    trial.report.acknowledged = 0;
    return {};
}

} // namespace promtact::durability
