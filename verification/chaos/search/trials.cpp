// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>

#include <fcntl.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/directory_lock.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/list_directory.hpp>
#include <promtact/base/shell_word.hpp>

#include "trials_internal.hpp"

namespace promtact::chaos {

std::vector<std::string> violations_of(const Report& report) {
    if (report.history.operations.empty()) return {};
    if (report.verdict == Verdict::stuck) return {"stuck"};
    if (report.verdict != Verdict::fail) return {};
    std::vector<std::string> kinds;
    if (std::ranges::count(report.lost_writes, false, &LostWrite::on_some_nodes) > 0)
        kinds.emplace_back("lost writes");
    if (report.workload && report.workload->checked) {
        for (const auto& anomaly : report.workload->checked->report.anomalies)
            kinds.push_back("the anomaly " + anomaly.type);
        if (kinds.empty() && report.analysis.verdict == lin::Verdict::violation)
            kinds.emplace_back("a wrong read-back");
    } else if (report.analysis.verdict == lin::Verdict::violation || !report.lost_writes.empty()) {
        kinds.emplace_back(report.workload ? "two holders of a lock" : "not linearizable");
    }
    if (kinds.empty()) kinds.emplace_back("node exit");
    return kinds;
}

void excuse_drawn_faults(Report& report, std::size_t own, std::size_t drawn) {
    if (drawn == 0 || report.verdict > Verdict::vacuous) return;
    bool fired = false;
    for (std::size_t index = own; index < std::min(own + drawn, report.faults.size()); ++index) {
        const FaultReport& fault = report.faults[index];
        fired = fired || fault.fired > 0;
        if (fault.fired > 0) continue;
        // Only one, since a fault of the file may have the same name.
        const auto reason =
            std::ranges::find(report.reasons, "fault \"" + fault.name() + "\" never fired");
        if (reason != report.reasons.end()) report.reasons.erase(reason);
    }
    if (!fired) report.reasons.emplace_back("none of the drawn faults fired");
    report.verdict = report.reasons.empty() ? Verdict::pass : Verdict::vacuous;
}

Result<UniqueFd> claim_search_output(const SearchOptions& options) {
    namespace fs = std::filesystem;
    const fs::path& out = options.run.out;
    const std::string marker = ".promtact-chaos-search";
    const auto refuse = [&out](const std::string& cause) {
        return Error{Errc::refused, 0, out.string() + " " + cause + "; choose another --out"};
    };
    std::error_code error;
    fs::create_directories(out, error);
    if (error) return Error::from_errno(error.value(), "create " + out.string());
    PROMTACT_TRY_ASSIGN(const auto names, list_directory(out));
    if (!names.empty() && std::ranges::count(names, marker) == 0)
        return refuse("is not empty and not from an earlier search");
    const fs::path inside = fs::relative(options.file, out, error);
    if (!inside.empty() && *inside.begin() != "..") return refuse("holds the scenario");
    UniqueFd lock(::open((out / marker).c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0644));
    if (!lock) return Error::from_errno(errno, "write to " + out.string());
    if (!lock_descriptor(lock.get(), LockMode::exclusive, std::chrono::seconds(1)))
        return Error{Errc::busy, 0, "another search is using " + out.string()};
    for (const char* name : {"search.json", "failure.json", "runs"}) {
        fs::remove_all(out / name, error);
        if (error) return Error::from_errno(error.value(), "remove " + (out / name).string());
    }
    fs::create_directory(out / "runs", error);
    if (error) return Error::from_errno(error.value(), "write to " + out.string());
    return lock;
}

std::filesystem::path Trials::next_directory() const {
    return options_.run.out / "runs" / std::to_string(count_ + 1);
}

std::filesystem::path Trials::scenario_of(std::filesystem::path directory) {
    directory += ".json";
    return directory;
}

Result<TrialRun> Trials::run(const Schedule& schedule) {
    const std::filesystem::path scenario = scenario_of(next_directory());
    PROMTACT_TRY(write_file_atomic(scenario, file_.text(schedule, scenario)));
    return run_file(scenario);
}

Result<TrialRun> Trials::run_file(const std::filesystem::path& scenario) {
    RunOptions options = options_.run;
    options.out = next_directory();
    options.progress = [](const std::string&) {};
    options.command_line = "promtact chaos -c " + shell_word(scenario.string()) + " --yes-really";
    const Result<Plan> plan = load_plan(scenario);
    Result<Report> report = plan ? options_.runner(*plan, options) : Result<Report>(plan.error());
    ++count_;
    if (report) return TrialRun{*std::move(report), options.out};
    if (count_ == 1) return report.error();
    TrialRun broken{.directory = options.out};
    broken.report.add(Verdict::error, describe(report.error()));
    return broken;
}

void Trials::discard(const std::filesystem::path& directory) {
    std::error_code ignored;
    std::filesystem::remove_all(directory, ignored);
    std::filesystem::remove(scenario_of(directory), ignored);
}

} // namespace promtact::chaos
