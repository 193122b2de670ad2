// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <utility>

#include <promtact/base/error_text.hpp>
#include <promtact/base/host/job_limits.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/crash_model/rare_work.hpp>

#include "long_run_internal.hpp"

namespace promtact::powercut {
namespace {

// Beyond the 64 MiB at which RocksDB, Redis and etcd start a new log.
constexpr std::uint64_t long_run_bytes = std::uint64_t{80} << 20;
// Beyond the largest common memtable, of 256 MiB, and its log's overhead.
constexpr std::uint64_t growing_run_bytes = std::uint64_t{320} << 20;

std::uint64_t written_bytes(const crash_model::Recording& recording) {
    std::uint64_t bytes = 0;
    for (const crash_model::Op& op : recording.ops)
        if (op.call == crash_model::Call::write) bytes += op.data.size();
    return bytes;
}

std::uint64_t stored_bytes(const crash_model::Tree& tree) {
    std::uint64_t bytes = 0;
    tree.walk(
        [&](const std::string&, crash_model::Inode, std::string_view, crash_model::Inode inode) {
            for (const crash_model::Extent& extent : tree[inode].content.extents())
                bytes += extent.length;
        });
    return bytes;
}

// A log that is allocated in advance, as etcd's is, says when it will be full. Returns how much the
// writer will have written to all its files a little after that, or 0 if that is out of reach.
std::uint64_t bytes_to_fill_log(const crash_model::Model& model) {
    std::map<crash_model::Inode, std::uint64_t> syncs;
    std::map<crash_model::Inode, std::uint64_t> written;
    for (const crash_model::Op& op : model.recording().ops) {
        if (op.call == crash_model::Call::sync) ++syncs[op.inode];
        if (op.call == crash_model::Call::write) written[op.inode] += op.data.size();
    }
    if (syncs.empty()) return 0;
    const auto count = [](const auto& file) { return file.second; };
    const crash_model::Inode most_synced = std::ranges::max_element(syncs, {}, count)->first;
    const crash_model::Node& log = model.end()[most_synced];
    if (log.links == 0 || log.content.extents().empty()) return 0;
    const std::uint64_t used = log.content.extents().back().end();
    if (written[most_synced] >= 2 * used) return 0; // it is overwritten, as a database is
    const std::uint64_t runs = log.content.size() / used;
    if (runs < 2 || runs > long_run_operations / model.size()) return 0;
    return written_bytes(model.recording()) * (runs + 1) * 5 / 4;
}

// The recording, a repetition and a disk in memory each hold the log and what replaces it.
std::uint64_t room_to_grow(const Plan& plan) {
    return std::min(
        {growing_run_bytes, plan.size_bytes / 3, plan.memory_bytes / 4,
         available_memory().value_or(UINT64_MAX) / 6});
}

// Shrinking looks for the end of a window behind the crash, so some routine work stays.
void drop_routine_end(crash_model::Recording& recording, std::vector<bool>& new_work) {
    constexpr std::size_t margin = 1000;
    const auto end = static_cast<std::size_t>(
        new_work.rend() - std::find(new_work.rbegin(), new_work.rend(), true));
    new_work.resize(end == 0 ? 0 : std::min(end + margin, new_work.size()));
    recording.ops.resize(new_work.size());
    if (recording.ops.size() < long_run_operations / 2) recording.ops.shrink_to_fit();
}

std::optional<LongRun> without_long_run(Report& report, const std::string& why) {
    report.untested.push_back(
        {"long-run", "the writer's later work was not tested: " + why + ". --quick leaves it out"});
    return std::nullopt;
}

// The longest that a long run takes on an idle host.
std::chrono::nanoseconds long_run_time(const Plan& plan) {
    const std::chrono::nanoseconds most = std::chrono::seconds(30);
    return plan.time ? std::min(most, *plan.time / 2) : most;
}

} // namespace

bool needs_long_run(const Plan& plan, const FirstRun& first) {
    // A store that has overwritten or removed this much has shown how it reuses its space.
    constexpr std::uint64_t discarded_bytes = std::uint64_t{8} << 20;
    const crash_model::Model& model = first.scenario->model;
    if (!first.stopped || plan.load >= long_run_time(plan)) return false;
    if (bytes_to_fill_log(model) > 0) return true;
    const std::uint64_t written = written_bytes(model.recording());
    return written < growing_run_bytes && model.size() < long_run_operations &&
           written < stored_bytes(model.end()) + discarded_bytes;
}

Result<std::optional<LongRun>>
record_long_run(Executor& executor, const Subject& subject, const FirstRun& first, Report& report) {
    const Plan& plan = subject.plan;
    const std::uint64_t to_fill = bytes_to_fill_log(first.scenario->model);
    const std::uint64_t bytes = std::max(
        std::min(long_run_bytes, plan.size_bytes / 8), std::min(to_fill, plan.size_bytes / 3));
    const auto slowdown = plan.time ? 1
                          : to_fill >= long_run_bytes / 2
                              ? 4
                              : 1 + current_grace() / std::chrono::seconds(5);
    const Enough enough{
        .lines = UINT64_MAX,
        .most = long_run_time(plan) * std::min<std::int64_t>(slowdown, 4),
        .activity = "lines of a long run"};
    PROMTACT_TRY(executor.boot(
        subject.start, subject.after_setup,
        {.enough_operations = long_run_operations,
         .enough_bytes = std::min(bytes, plan.memory_bytes / 4),
         .enough_growing_bytes = to_fill == 0 ? room_to_grow(plan) : 0,
         .races = true,
         .stacks = true,
         .wants_stack = crash_model::stacks_of_rare_calls()}));
    PROMTACT_TRY_ASSIGN(const Outcome outcome, executor.write(1, "", enough));
    Result<crash_model::Recording> recording = executor.shut_down();
    if (!recording) return without_long_run(report, describe(recording.error()));
    OutsideHistory outside = executor.take_outside();
    const std::string lines = lines_of(recording->ops);
    LongRun run{count_lines(lines), written_bytes(*recording), !outcome.code};
    const std::string death = format_text(
        "{} after {} lines, without any fault",
        outcome.failed() ? outcome.symptom : "the writer ended", run.lines);
    if (lines.empty()) return without_long_run(report, death);
    const auto cpu_before = cpu_of_children();
    const auto began = executor.backend().now();
    PROMTACT_TRY_ASSIGN(
        run.at_end, ModelTrial(executor, recording->end(), outside.layers.at(recording->ops.size()))
                        .run_checker(1, lines));
    run.check_cpu = cpu_of_children() - cpu_before;
    run.check_time = executor.backend().now() - began;
    // A slow checker must not be blamed on a crash.
    if (run.at_end.stuck() || could_not_run(run.at_end.code)) {
        return without_long_run(
            report, format_text(
                        "{}{}{}",
                        outcome.failed() ? death + ". On the files that it left, "
                                         : format_text("with {} lines, ", run.lines),
                        run.at_end.symptom, run.at_end.stuck() ? "; raise --timeout" : ""));
    }
    if (!outside.is_sure(recording->ops.size())) run.at_end = {};
    if (outcome.failed()) {
        report.warnings.push_back(format_text(
            "{}, and the checker {} its files", death,
            run.at_end.failed() ? "rejects" : "accepts"));
    }
    // A store that is full has kept its data, but every restart near its end would fail.
    if (outcome.failed() && !run.at_end.failed())
        recording->ops.resize(recording->ops.size() * 9 / 10);
    std::vector<bool> new_work = find_new_work(first.scenario->model.recording(), *recording);
    if (!run.at_end.failed()) drop_routine_end(*recording, new_work);
    if (!new_work.empty()) {
        run.scenario.emplace(Scenario{
            .model = {*std::move(recording), plan.sector_bytes},
            .outside = std::move(outside),
            .long_time = 2 * enough.most,
            .new_work = std::move(new_work)});
    }
    return std::optional(std::move(run));
}

void allow_long_run(const Scenario& scenario, crash_model::RecordOptions& options, Enough& enough) {
    if (!scenario.long_time) return;
    options.enough_lines = enough.lines + recorded_lines_max;
    options.wants_stack = crash_model::stacks_of_rare_calls();
    enough.most += *scenario.long_time;
}

} // namespace promtact::powercut
