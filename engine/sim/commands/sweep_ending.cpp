// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cstdio>
#include <filesystem>

#include <promtact/cli/long_run.hpp>
#include <promtact/cli/outputs.hpp>
#include <promtact/sim/shard.hpp>

#include "command_common_internal.hpp"
#include "sweep/failure_groups_internal.hpp"
#include "sweep_ending_internal.hpp"
#include "sweep_text_internal.hpp"

namespace promtact::sim {

Result<void> SweepEnding::claim(const SweepFlags& flags, const Shard& shard) {
    json_ = flags.json;
    conclusion.name = flags.merged.empty() ? flags.config : "merged shards";
    if (flags.reports.junit.empty() && flags.reports.html.empty()) return {};
    const bool launched = flags.shard.starts_with("auto");
    const harness::ReportFiles files{
        .junit = shard_path(flags.reports.junit, shard, launched),
        .html = shard_path(flags.reports.html, shard, launched)};
    std::vector<std::filesystem::path> read(flags.merged.begin(), flags.merged.end());
    read.emplace_back(flags.config);
    // What --out may replace depends on the strategy, which checks it again.
    PROMTACT_TRY(harness::claim_reports(
        files, conclusion, {read},
        {{shard_path(flags.out, shard, false), harness::marked_with("")}}));
    files_ = files;
    return {};
}

void SweepEnding::print(const SweepReport& report, const SweepFlags& flags) {
    conclusion.verdict = to_string(leading_verdict(report));
    conclusion.reasons = {leading_text(report)};
    conclusion.output = text_of(report, flags.verbose);
    const bool cut_short = conclusion.verdict == "pass" && InterruptGuard::seen();
    const std::string verdict = cut_short ? "invalid" : conclusion.verdict;
    const std::string text = flags.json ? write_sweep(report, verdict) : conclusion.output;
    std::fputs(text.c_str(), stdout);
}

int SweepEnding::finish(const Tool& tool, int code) {
    conclusion.duration_ns = static_cast<std::uint64_t>((clock_.now() - begin_).count());
    const bool summarised = !json_ && !conclusion.output.empty();
    const auto written = harness::conclude(conclusion, code, files_, summarised ? stdout : nullptr);
    return written ? code : refuse(tool, written.error());
}

} // namespace promtact::sim
