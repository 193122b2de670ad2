// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Any text is either refused with a line number, or can be checked and reported.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include <promtact/history/read.hpp>
#include <promtact/history/workload.hpp>

namespace {

void check_as_workload(std::string text) {
    namespace consistency = promtact::consistency;
    namespace history = promtact::history;
    const std::size_t size = text.size();
    std::string_view model = history::detect_workload(text);
    if (model.empty()) model = history::workload_models[size % history::workload_models.size()];
    history::WorkloadOptions options{.typed_values = size % 2 == 1, .steps_max = 100'000};
    if (size % 5 == 1) options.order = history::Order::time;
    if (model == "list-append" || model == "rw-register") {
        options.consistency =
            static_cast<consistency::Level>(size % consistency::level_names.size());
    }
    if ((model == "counter" || model == "bank") && size % 3 == 1) options.allow = {"stale"};
    if ((model == "rw-register" || model == "bank") && size % 7 == 1) options.initial = 0;
    const auto checked = history::check_workload(text, "h", model, options);
    if (!checked) {
        PROMTACT_ASSERT(checked.error().context.starts_with("h:"));
        return;
    }
    const consistency::Report& report = checked->report;
    PROMTACT_ASSERT(
        report.anomalies.empty() != (report.verdict == consistency::Verdict::violation));
    if (report.verdict == consistency::Verdict::pass)
        PROMTACT_ASSERT(report.results > 0 || model.ends_with("queue"));
    if (options.consistency && options.order) {
        const bool ruled_out = std::ranges::count(checked->ruled_out, *options.consistency) > 0;
        PROMTACT_ASSERT(ruled_out == (report.verdict == consistency::Verdict::violation));
    }
    promtact::JsonWriter json;
    history::write_json(json, *checked);
    const std::string page = history::to_html(*checked, {.faults = checked->faults});
    PROMTACT_ASSERT(checked->text.find('\x1B') == std::string::npos);
    PROMTACT_ASSERT(page.find("<script") == std::string::npos);
}

} // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    namespace history = promtact::history;
    check_as_workload(std::string(data, data + size));
    history::ReadOptions options{.typed_values = size % 2 == 1};
    if (size % 3 == 1) options.order = history::Order::time;
    auto file = history::read_history(std::string(data, data + size), "h", options);
    if (!file) file = history::read_history(std::string(data, data + size), "h");
    if (!file) {
        PROMTACT_ASSERT(file.error().context.find_first_of("123456789") == 2);
        return 0;
    }
    const auto decided = history::decide_file(*file, {.states_max = 10'000});
    if (!decided) return 0;
    const history::Analysis& analysis = *decided;
    if (analysis.verdict == promtact::lin::Verdict::linearizable)
        PROMTACT_ASSERT(analysis.coverage.results > 0);
    const std::string text = history::to_text(file->history, analysis);
    const std::string page = history::to_html(file->history, analysis, {.faults = file->faults});
    PROMTACT_ASSERT(text.find('\x1B') == std::string::npos);
    PROMTACT_ASSERT(page.find("<script") == std::string::npos);
    return 0;
}
