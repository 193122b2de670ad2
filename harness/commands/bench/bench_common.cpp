// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "bench_common.hpp"

#include <cstdio>
#include <filesystem>

#include <promtact/base/error_text.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/cli/fail.hpp>
#include <promtact/cli/outputs.hpp>
#include <promtact/gates/host_facts.hpp>

#include "bench/report.hpp"

namespace promtact::harness {

int bench_exit_of(const Error& error) {
    return error.code == Errc::unsupported || error.code == Errc::denied ? 77 : 1;
}

int bench_fail(std::string_view command, const Error& error) {
    const int code = bench_exit_of(error);
    return fail(command, (code == 77 ? "unsupported: " : "") + describe(error), code);
}

void add_bench_flags(FlagSet& flags, BenchCommon& common) {
    flags.text("directory=DIR", common.directory, "directory for the test file");
    flags.text(
        "out=DIR", common.out, "folder of campaigns to add the result to; default: write none");
    flags.text("host=NAME", common.host, "slug that names this host in results; default: derived");
    flags.text("seed=SEED", common.seed, "seed of the resampling");
    flags.flag("json", common.json, "print the result as JSON instead of a table");
}

std::optional<std::string> bench_contradiction(BenchCommon& common) {
    if (!common.host.empty()) {
        if (const auto named = gates::check_host_name(common.host); !named)
            return "--host: " + named.error().context;
    }
    std::error_code ignored;
    if (!std::filesystem::is_directory(common.directory, ignored))
        return "--directory: " + common.directory + " is not a directory";
    if (const auto may = check_output_directory(common.out); !may)
        return "--out: " + describe(may.error());
    const auto seed = parse_seed(common.seed);
    if (!seed) return "--seed: " + seed.error().context;
    common.seed_value = *seed;
    return std::nullopt;
}

int bench_conclude(
    const std::string& command, const BenchCommon& common, std::vector<gates::GateRecord> records,
    std::string text, const Started& started) {
    const auto campaign =
        bench::publish(records, common.out, common.host, common.directory, started.at());
    if (!campaign) return fail(command, describe(campaign.error()), 1);
    if (!campaign->empty()) text += "result: " + campaign->string() + "\n";
    if (common.json) text.clear();
    int code = 0;
    for (const gates::GateRecord& record : records) {
        if (record.verdict == gates::Verdict::fail) code = 1;
        if (record.verdict != gates::Verdict::pass && code == 0) code = 5;
        if (!common.json) continue;
        const auto json = gates::to_json(record);
        if (!json) return fail(command, describe(json.error()), 1);
        text += *json;
    }
    std::fputs(text.c_str(), stdout); // the umbrella flushes and reports a full stdout
    return code;
}

} // namespace promtact::harness
