// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <map>
#include <set>
#include <utility>

#include <sys/stat.h>

#include <promtact/base/assert.hpp>
#include <promtact/crash_model/candidates.hpp>
#include <promtact/crash_model/cause.hpp>

#include "subject_internal.hpp"

namespace promtact::powercut {

Hazard Scenario::hazard_of(const crash_model::Crash& crash) const {
    Hazard hazard = origin_hazard;
    if (model.first_error() < crash.point) {
        const crash_model::Op& op = model.op(model.first_error());
        hazard = std::max(
            hazard, op.failed || op.error == EIO ? Hazard::disk_errors : Hazard::full_disk);
    }
    if (crash.losses.empty() || crash_model::is_killed_write(model, crash)) return hazard;
    const bool possible = crash_model::on_linux(model, crash) == model.closed(crash);
    return std::max(hazard, possible ? Hazard::power_cut : Hazard::posix);
}

bool Scenario::is_stranded(crash_model::Index point) const {
    while (point > model.first_error() && !model.op(point - 1).mutates())
        if (--point == model.first_error()) return true;
    return false;
}

Phase Scenario::phase_at(crash_model::Index point) const {
    if (point > first && phase != Phase::run) return phase;
    if (parent != nullptr) return Phase::recovery;
    return model.acknowledged(point) == 0 && run > 0 ? Phase::first_start : Phase::run;
}

crash_model::Index Scenario::first_line() const {
    crash_model::Index point = 0;
    while (point < model.size() && model.acknowledged(point) == 0)
        ++point;
    return point;
}

std::vector<crash_model::Index>
Scenario::rare_points(std::uint64_t count, crash_model::Index floor) const {
    std::map<std::uint64_t, std::pair<std::uint64_t, crash_model::Index>>
        shapes; // count, and the latest
    for (crash_model::Index index = floor; index < model.size(); ++index) {
        if (!model.op(index).mutates()) continue;
        auto& shape = shapes[model.facts(index).shape];
        shape = {shape.first + 1, index};
    }
    // Among equally rare operations, those of the first start come last.
    std::set<std::pair<std::uint64_t, crash_model::Index>> rarest;
    for (const auto& [key, shape] : shapes)
        rarest.emplace(shape.first, model.size() - shape.second);
    std::vector<crash_model::Index> points;
    for (const auto& [times, from_end] : rarest) {
        const crash_model::Index after = model.size() - from_end + 1;
        crash_model::Index line = after;
        while (line < model.size() && model.acknowledged(line) == model.acknowledged(after))
            ++line;
        for (const crash_model::Index point : {after, line}) {
            if (points.size() < count && std::ranges::count(points, point) == 0)
                points.push_back(point);
        }
    }
    return points;
}

Scenario Subject::recovery(const FailingState& failing, Checked checked) const {
    const Scenario& parent = *failing.scenario;
    PROMTACT_ASSERT(parent.parent == nullptr);
    return {
        .model = {std::move(checked.recording), plan.sector_bytes},
        .phase = Phase::recovery,
        .run = parent.run + (failing.check == Check::restart ? 1 : 0),
        .earlier_lines = promised(parent, failing.crash, failing.crash.point),
        .parent = &parent,
        .origin = failing.crash,
        .outside = std::move(checked.outside),
        .origin_hazard = parent.hazard_of(failing.crash)};
}

Result<Outcome> Subject::test(Executor& executor, const FailingState& failing) const {
    const std::string lines = promised(*failing.scenario, failing.crash, failing.crash.point);
    PROMTACT_TRY_ASSIGN(
        const Checked checked,
        test(executor, *failing.scenario, failing.check, failing.crash, lines));
    return checked.outcome;
}

Outcome Subject::check_files(
    const Scenario& scenario, const crash_model::Tree& disk, std::string_view lines) const {
    Outcome outcome =
        files->check(disk, !lines.empty(), scenario.phase == Phase::run ? nullptr : &scenario);
    if (!watched_file.empty() && !outcome.damaged.contains(watched_file)) return {.code = 0};
    return outcome;
}

std::string Subject::promised(
    const Scenario& scenario, const crash_model::Crash& crash, crash_model::Index point) const {
    if (plan.promise == Promise::atomic && !crash.losses.empty())
        point = std::min(point, crash.losses.front().op);
    return scenario.lines(point);
}

Result<Checked> Subject::test(
    Executor& executor, const Scenario& scenario, Check check, const crash_model::Crash& crash,
    const std::string& lines) const {
    const crash_model::Model& model = scenario.model;
    if (files) return Checked{check_files(scenario, model.image(crash).tree, lines)};
    const auto run = [&](const std::string& input) -> Result<Checked> {
        ModelTrial trial(executor, model.image(crash), scenario.outside.layers.at(crash.point));
        PROMTACT_TRY_ASSIGN(
            trial.first->outcome, trial.test(check, scenario.run, input, few_lines(plan)));
        return *std::move(trial.first);
    };
    PROMTACT_TRY_ASSIGN(Checked checked, run(lines));
    if (!checked.outcome.failed() || scenario.outside.layers.empty()) return checked;
    if (!scenario.outside.is_sure(crash.point)) {
        ledger.note_undecided();
        return Checked{};
    }
    // The files outside are those before the next operation, so they may be ahead of the lines.
    crash_model::Index next = crash.point;
    while (next < model.size() && model.op(next).call == crash_model::Call::acknowledge)
        ++next;
    if (next <= crash.point + 1 || lines != scenario.lines(crash.point)) return checked;
    PROMTACT_TRY_ASSIGN(const Checked later, run(scenario.lines(next)));
    return later.outcome.failed() ? std::move(checked) : Checked{};
}

crash_model::Image empty_disk() {
    crash_model::Image disk;
    disk.tree.apply(
        {.call = crash_model::Call::create,
         .inode = disk.tree.next_inode(),
         .directory = crash_model::root_inode,
         .mode = S_IFDIR | 0755,
         .name = "data"});
    return disk;
}

} // namespace promtact::powercut
