// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Checks the request for a search, prepares what it needs, and stores its report.
#include <string>
#include <utility>
#include <vector>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/host/job_limits.hpp>
#include <promtact/base/os/private_files.hpp>
#include <promtact/base/os/private_outputs.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/search/saved_scenario.hpp>

#include "checklist_internal.hpp"
#include "guide_internal.hpp"
#include "searcher_internal.hpp"

namespace promtact::chaos {

Result<SearchReport> search(const SearchOptions& options) {
    std::string text = options.text;
    if (text.empty()) {
        PROMTACT_TRY_ASSIGN(text, read_scenario_text(options.file, options.run.progress));
    }
    PROMTACT_TRY_ASSIGN(ScenarioFile file, ScenarioFile::read(text, options.file));
    const bool tests = !options.run.command.empty();
    if (file.plan().cluster.loopback && !tests)
        return Error{Errc::invalid_argument, 0, "a search on loopback needs a test after --"};
    if (!file.plan().cluster.has_client() && !tests)
        return misuse("a search needs a cluster with a \"client\", or a test after --");
    if (file.plan().cluster.outage_max && tests)
        return misuse("cluster.maxOutage cannot be applied to a test after --; remove one of them");
    if (options.time.count() == 0 && options.shard >= options.runs) {
        return misuse(
            format_text("--runs {} leaves no run for shard {}", options.runs, options.shard));
    }
    const Result<void> power = file.allow_power_cuts();
    std::vector<Kind> kinds;
    if (options.faults > 0) {
        PROMTACT_TRY_ASSIGN(kinds, choose_kinds(file, options.kinds));
        PROMTACT_TRY(keep_kinds_for(tests, kinds));
    }
    TrafficPoints points(kinds, options);
    std::string known;
    if (!options.accept.empty()) {
        PROMTACT_TRY_ASSIGN(known, read_text_file(options.accept, Bytes{1U << 20}));
    }
    PROMTACT_TRY_ASSIGN(const auto entries, read_accept_entries(known, options.accept.string()));
    PROMTACT_TRY_ASSIGN(OutputDirectory directory, claim_search_output(options));
    if (file.plan().cluster.speaks != Dialect::none) {
        PROMTACT_TRY_ASSIGN(const bool leads, has_leader(file, options));
        file.pin_hosting(leads);
    }
    SearchOptions used = options;
    used.feedback = options.feedback && !is_uniform(file, options.kinds);
    SearchReport report;
    if (tests) {
        PROMTACT_TRY_ASSIGN(report, run_baseline(file, used, points));
    }
    report.limits = limits_of(file, kinds);
    file.allow_length(options.longest_run);
    std::error_code unknown; // the sizes are then the largest number
    file.limit_padding(padding_that_fits(
        file.plan(),
        jobs_at_start(options.jobs, file.has_own_data()) * (options.jobs > 0 ? 1 : jobs_growth_max),
        available_memory().value_or(UINT64_MAX),
        std::filesystem::space(options.run.out, unknown).available));
    PROMTACT_TRY_ASSIGN(
        report, run_search(used, file, std::move(kinds), points, entries, report, power));
    const bool open = report.verdict == Verdict::pass && !has_private_input;
    if (open) directory.keep_modes();
    if (report.failure && options.save.empty())
        PROMTACT_TRY(file.save_origin_of(report.failure->scenario));
    const auto write = [&] {
        return write_file_atomic(options.run.out / "search.json", to_json(report, options));
    };
    PROMTACT_TRY(open ? write() : create_privately(write));
    return report;
}

} // namespace promtact::chaos
