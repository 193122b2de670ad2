// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <chrono>

#include "machine/checker_files_internal.hpp"
#include "trial/trial_internal.hpp"

namespace promtact::durability {
namespace log_probe {
namespace {

TextUse use_of(std::string_view first, std::string_view second) {
    if (second.size() <= first.size() || !second.starts_with(first)) return {};
    const std::uint64_t added = count_lines(second.substr(first.size()));
    std::size_t end = 0;
    for (std::uint64_t lines = count_lines(first); lines > added; --lines)
        end = first.find('\n', end) + 1;
    return {true, std::string(first.substr(0, end))};
}

Result<void> probe(Station& station, CheckSample sample, std::map<std::string, TextUse>& uses) {
    const auto check = [&](const sandbox::Layer& files) -> Result<sandbox::Layer> {
        ModelTrial trial(station, sample.disk, files);
        PROMTACT_TRY(trial.run_checker(sample.run, sample.lines));
        return sandbox::Layer(trial.first->outside.layers.last());
    };
    for (const std::string& path : sample.paths)
        sample.outside.erase(path);
    PROMTACT_TRY_ASSIGN(const sandbox::Layer first, check(sample.outside));
    std::erase_if(sample.paths, [&](const std::string& path) { return !first.contains(path); });
    const auto repeat_with = [&](const std::vector<std::string>& paths) -> Result<void> {
        sandbox::Layer given = sample.outside;
        for (const std::string& path : paths) {
            for (std::filesystem::path up = path; first.contains(up); up = up.parent_path())
                given[up] = first.at(up);
            given[path].modified_ns ^= 1; // so that the same text, written again, shows
        }
        PROMTACT_TRY_ASSIGN(const sandbox::Layer second, check(given));
        for (const std::string& path : paths) {
            if (second.contains(path) && second.at(path) != given[path])
                uses[path] = use_of(given[path].bytes(), second.at(path).bytes());
        }
        return {};
    };
    if (!sample.paths.empty()) PROMTACT_TRY(repeat_with(sample.paths));
    if (sample.paths.size() < 2) return {};
    // One file, such as a lock, may have stopped the checker before it reached the others.
    constexpr std::size_t single_tries_max = 8;
    std::erase_if(sample.paths, [&](const std::string& path) { return uses.contains(path); });
    std::ranges::stable_sort(
        sample.paths, {}, [](const std::string& path) { return std::ranges::count(path, '/'); });
    sample.paths.resize(std::min(sample.paths.size(), single_tries_max));
    for (const std::string& path : sample.paths)
        PROMTACT_TRY(repeat_with({path}));
    return {};
}

} // namespace
} // namespace log_probe

Result<std::map<std::string, TextUse>>
find_logs(Plan plan, const RunOptions& options, const std::vector<CheckSample>& samples) {
    using std::chrono::steady_clock;
    std::map<std::string, TextUse> uses;
    if (samples.empty()) return uses;
    plan.share.clear();
    // An interrupted run keeps its log too.
    RunOptions patient = options;
    patient.interrupted = [&, until = steady_clock::now() + std::chrono::seconds(5)] {
        return options.interrupted() && steady_clock::now() > until;
    };
    OutsideLedger unused(plan);
    PROMTACT_TRY_ASSIGN(Station station, Station::create(plan, patient, unused));
    for (const CheckSample& sample : samples)
        PROMTACT_TRY(log_probe::probe(station, sample, uses));
    return uses;
}

bool CheckerFile::add_text(std::string_view before, std::string_view after) {
    if (!after.starts_with(before)) {
        restarted = true;
        before = {};
    }
    after.remove_prefix(before.size());
    if (after.find('\0') != std::string_view::npos) is_text = false;
    if (!is_text || after.empty()) return false;
    if (overflowed) return true;
    parts.push_back({std::string(after), before.empty()});
    part_bytes += sizeof(Part) + after.size();
    return true;
}

void CheckerFile::drop_parts() {
    parts = std::vector<Part>();
    part_bytes = 0;
}

bool CheckerFile::is_log() const {
    return is_text && (use ? use->appends : extends_host && !restarted);
}

sandbox::Delivery CheckerFile::merged() const {
    if (!is_log() || parts.empty()) return last;
    std::string heading = use ? use->heading : "";
    for (const Part& part : parts)
        if (part.starts_file && !part.text.starts_with(heading)) heading.clear();
    std::string text;
    for (const Part& part : parts)
        text.append(part.text, part.starts_file && !text.empty() ? heading.size() : 0);
    sandbox::Delivery log{last.file, last.attributes, !restarted};
    // Shared only because a layer's content is.
    log.file.content = std::make_shared<const std::string>(std::move(text));
    return log;
}

} // namespace promtact::durability
