// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include <sys/stat.h>

#include <promtact/base/assert.hpp>

#include "trial/subject_internal.hpp"

namespace promtact::durability {

Enough few_lines(const Plan& plan) {
    using namespace std::chrono_literals;
    return {.lines = 4, .most = std::clamp<std::chrono::nanoseconds>(plan.load, 300ms, 5s)};
}

Phase Scenario::phase_at(posix::Index point) const {
    if (parent != nullptr) return phase;
    if (point > first && phase != Phase::run) return phase;
    return model.acknowledged(point) == 0 && run > 0 ? Phase::first_start : Phase::run;
}

posix::Index Scenario::first_line() const {
    posix::Index point = 0;
    while (point < model.size() && model.acknowledged(point) == 0)
        ++point;
    return point;
}

std::vector<posix::Index> Scenario::rare_points(std::uint64_t count, posix::Index floor) const {
    std::map<std::uint64_t, std::pair<std::uint64_t, posix::Index>> shapes; // count, and the latest
    for (posix::Index index = floor; index < model.size(); ++index) {
        if (!model.op(index).mutates()) continue;
        auto& shape = shapes[model.facts(index).shape];
        shape = {shape.first + 1, index};
    }
    // Among equally rare operations, those of the first start come last.
    std::set<std::pair<std::uint64_t, posix::Index>> rarest;
    for (const auto& [key, shape] : shapes)
        rarest.emplace(shape.first, model.size() - shape.second);
    std::vector<posix::Index> points;
    for (const auto& [times, from_end] : rarest) {
        const posix::Index after = model.size() - from_end + 1;
        posix::Index line = after;
        while (line < model.size() && model.acknowledged(line) == model.acknowledged(after))
            ++line;
        for (const posix::Index point : {after, line}) {
            if (points.size() < count && std::ranges::count(points, point) == 0)
                points.push_back(point);
        }
    }
    return points;
}

Result<Checked> run_check(
    Station& station, const Plan& plan, Check check, posix::Image disk,
    const sandbox::Layer& outside, std::string lines, std::uint64_t run) {
    PROMTACT_ASSERT(!plan.checker.empty());
    Checked checked;
    const bool restart = check == Check::restart;
    // A known cause must not hide another function's in the writer's recovery.
    const bool stacks = restart && (plan.keep_going || !plan.accept.empty());
    PROMTACT_TRY(station.boot(
        std::move(disk), outside,
        {.enough_lines = recorded_lines_max, .races = restart, .stacks = stacks}));
    PROMTACT_TRY_ASSIGN(
        checked.outcome, restart ? station.write(run + 1, lines, few_lines(plan))
                                 : station.run(Role::checker, run, lines));
    PROMTACT_TRY_ASSIGN(checked.recording, station.shut_down());
    checked.outside = station.take_outside();
    const auto start = [&] { return Result<posix::Image>(checked.recording.start); };
    if (checked.outcome.code) station.outside().offer_sample(start, lines, run);
    if (!restart || checked.outcome.failed()) return checked;
    lines += lines_of(checked.recording.ops);
    if (lines.empty()) return checked; // the checker may not accept a store that is still empty
    PROMTACT_TRY_ASSIGN(
        const Checked then, run_check(
                                station, plan, Check::checker, checked.recording.end(),
                                checked.outside.layers.last(), lines, run + 1));
    checked.outcome = then.outcome;
    return checked;
}

Outcome Subject::check_files(
    const Scenario& scenario, const posix::Tree& disk, std::string_view lines) const {
    return files->check(
        disk, !lines.empty(), scenario.phase == Phase::run ? nullptr : &scenario.model);
}

std::string
Subject::promised(const Scenario& scenario, const posix::Crash& crash, posix::Index point) const {
    if (plan.promise == Promise::atomic && !crash.losses.empty())
        point = std::min(point, crash.losses.front().op);
    return scenario.lines(point);
}

Result<Checked> Subject::test(
    Station& station, const Scenario& scenario, Check check, const posix::Crash& crash,
    const std::string& lines) const {
    const posix::Model& model = scenario.model;
    if (files) return Checked{check_files(scenario, model.image(crash).tree, lines)};
    const sandbox::Layer outside = scenario.outside.layers.at(crash.point);
    const auto run = [&](const std::string& input) {
        return run_check(station, plan, check, model.image(crash), outside, input, scenario.run);
    };
    PROMTACT_TRY_ASSIGN(Checked checked, run(lines));
    if (!checked.outcome.failed() || scenario.outside.layers.empty()) return checked;
    if (!scenario.outside.is_sure(crash.point)) {
        ledger.note_undecided();
        return Checked{};
    }
    // The files outside are those before the next operation, so they may be ahead of the lines.
    posix::Index next = crash.point;
    while (next < model.size() && model.op(next).call == posix::Call::acknowledge)
        ++next;
    if (next <= crash.point + 1 || lines != scenario.lines(crash.point)) return checked;
    PROMTACT_TRY_ASSIGN(const Checked later, run(scenario.lines(next)));
    return later.outcome.failed() ? std::move(checked) : Checked{};
}

posix::Image empty_disk() {
    posix::Image disk;
    disk.tree.apply(
        {.call = posix::Call::create,
         .inode = disk.tree.next_inode(),
         .directory = posix::root_inode,
         .mode = S_IFDIR | 0755,
         .name = "data"});
    return disk;
}

} // namespace promtact::durability
