// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Recovers the images of a failure's cuts once more, so that a passing cut pays for no comparison
// and the files are seen before any program has opened them.
#include <filesystem>
#include <optional>
#include <string>
#include <utility>

#include <promtact/base/error_text.hpp>

#include "sampler_internal.hpp"

namespace promtact::powercut {
namespace {

Step list_changes(
    Sampler& sampler, const CutRecord& cut, const std::filesystem::path& image, Failure& facts) {
    PROMTACT_TRY(sampler.open_disk(cut.facts.file_system, image));
    sampler.rig().restore_outside(cut.outside);
    if (!cut.view) return cut.view.error();
    PROMTACT_TRY(sampler.volume().complete_half_done(*cut.view));
    PROMTACT_TRY(sampler.rig().compare_files(*cut.view, facts));
    PROMTACT_TRY_ASSIGN(auto paths, changed_paths(*cut.view, sampler.volume().data()));
    sampler.changed_paths.merge(paths);
    return {};
}

// False if the image cannot be checked.
bool examine(
    Sampler& sampler, const CutRecord& cut, const std::filesystem::path& image, Failure& facts) {
    const Step listed = list_changes(sampler, cut, image, facts);
    if (const Error* error = listed.host_error())
        sampler.report.warnings.push_back("the files were not compared: " + describe(*error));
    return static_cast<bool>(listed);
}

// Whether the command that failed after the last cut also fails on the open disk. Empty if unknown.
std::optional<bool> fails_again(Sampler& sampler, const Failure& failure) {
    const bool writer_failed = failure.command == "writer";
    if (!writer_failed || failure.checked) {
        const Result<Outcome> checked =
            sampler.trial().run(Role::control, sampler.run, sampler.rig().acknowledged);
        if (!checked || (writer_failed && checked->failed())) return std::nullopt;
        if (!writer_failed) return checked->failed();
    }
    std::string lines = sampler.rig().acknowledged;
    const Result<Outcome> outcome =
        sampler.trial().run_writer(sampler.run + 1, lines, longest_run(sampler.plan));
    return outcome ? std::optional(outcome->failed()) : std::nullopt;
}

} // namespace

void diagnose(Sampler& sampler) {
    Report& report = sampler.report;
    Failure& failure = *report.failure;
    PROMTACT_ASSERT(failure.cut == sampler.last_cut->facts.cut);
    const CutRecord last = *std::move(sampler.last_cut);
    const std::optional<CutRecord> earlier = std::move(sampler.unchecked_cut);
    const std::string lines = sampler.rig().acknowledged;
    const std::filesystem::path image = failure.directory / "unchecked.img";
    const bool saved = earlier && sampler.volume().save_pinned_image(image);
    examine(sampler, last, failure.directory / "disk.img", failure);
    if (!earlier) {
        failure.harmful_cut = failure.cut;
        return;
    }
    report.unchecked_cut = earlier->facts;
    const bool opened = saved && examine(sampler, *earlier, image, *report.unchecked_cut);
    std::error_code ignored;
    std::filesystem::remove(image, ignored);
    if (!opened) return;
    sampler.rig().acknowledged = lines.substr(0, earlier->acknowledged_bytes);
    sampler.run = earlier->facts.run;
    if (const std::optional<bool> again = fails_again(sampler, failure))
        failure.harmful_cut = *again ? earlier->facts.cut : failure.cut;
}

} // namespace promtact::powercut
