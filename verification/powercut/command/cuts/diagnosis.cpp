// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Recovers the images of a failure's cuts once more, so that a passing cut pays for no comparison
// and the files are seen before any program has opened them.
#include <chrono>
#include <filesystem>
#include <optional>
#include <string>
#include <utility>

#include <promtact/base/error_text.hpp>

#include "cuts/sampler_internal.hpp"

namespace promtact::durability {
namespace {

Step list_changes(
    Trial& trial, const CutRecord& cut, const std::filesystem::path& image, Failure& facts) {
    PROMTACT_TRY(trial.open_disk(cut.facts.file_system, image));
    trial.rig().restore_outside(cut.outside);
    if (!cut.view) return cut.view.error();
    PROMTACT_TRY(trial.volume().complete_half_done(*cut.view));
    PROMTACT_TRY(trial.rig().compare_files(*cut.view, facts));
    PROMTACT_TRY_ASSIGN(auto paths, changed_paths(*cut.view, trial.volume().data()));
    trial.changed_paths.merge(paths);
    return {};
}

// False if the image cannot be checked.
bool examine(
    Trial& trial, const CutRecord& cut, const std::filesystem::path& image, Failure& facts) {
    const Step listed = list_changes(trial, cut, image, facts);
    if (const Error* error = listed.host_error())
        trial.report.warnings.push_back("the files were not compared: " + describe(*error));
    return static_cast<bool>(listed);
}

// Whether the command that failed after the last cut also fails on the open disk. Empty if unknown.
std::optional<bool> fails_again(Trial& trial, const Failure& failure) {
    const bool writer_failed = failure.command == "writer";
    if (!writer_failed || failure.checked) {
        std::optional<int> code;
        if (!trial.run_command(Role::control, code)) return std::nullopt;
        if (!writer_failed) return code != 0;
        if (code != 0) return std::nullopt;
    }
    Result<Writer> writer = trial.rig().start_writer(trial.run + 1);
    if (!writer) return std::nullopt;
    const auto interrupted = trial.options.interrupted;
    writer->collect(trial.plan.timeout, [&] { return !writer->lines().empty() || interrupted(); });
    writer->collect(2 * trial.plan.load + std::chrono::milliseconds(500), interrupted);
    writer->kill(trial.volume());
    if (interrupted()) return std::nullopt;
    return writer->exit_code().value_or(writer->lines().empty() ? 1 : 0) != 0;
}

} // namespace

void diagnose(Trial& trial) {
    Report& report = trial.report;
    Failure& failure = *report.failure;
    PROMTACT_ASSERT(failure.cut == trial.last_cut->facts.cut);
    const CutRecord last = *std::move(trial.last_cut);
    const std::optional<CutRecord> earlier = std::move(trial.unchecked_cut);
    const std::string lines = trial.rig().acknowledged;
    const std::filesystem::path image = failure.directory / "unchecked.img";
    const bool saved = earlier && trial.volume().save_pinned_image(image);
    examine(trial, last, failure.directory / "disk.img", failure);
    if (!earlier) {
        failure.harmful_cut = failure.cut;
        return;
    }
    report.unchecked_cut = earlier->facts;
    const bool opened = saved && examine(trial, *earlier, image, *report.unchecked_cut);
    std::error_code ignored;
    std::filesystem::remove(image, ignored);
    if (!opened) return;
    trial.rig().acknowledged = lines.substr(0, earlier->acknowledged_bytes);
    trial.run = earlier->facts.run;
    if (const std::optional<bool> again = fails_again(trial, failure))
        failure.harmful_cut = *again ? earlier->facts.cut : failure.cut;
}

} // namespace promtact::durability
