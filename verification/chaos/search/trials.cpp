// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/private_files.hpp>
#include <promtact/base/shell_word.hpp>

#include "chaos/verdict/violations_internal.hpp"
#include "trials_internal.hpp"

namespace promtact::chaos {

std::vector<std::string> violations_of(const Report& report) {
    if (report.history.operations.empty() && report.violations.empty() && !report.program)
        return {};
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
    const bool exited = kinds.empty() && (!report.exits.empty() || report.violations.empty());
    for (const Violation& one : report.violations)
        if (one.kind != ViolationKind::outage) kinds.push_back(violation_title(one));
    if (exited) kinds.emplace_back("node exit");
    // Any other failure can cause an outage.
    for (const Violation& one : report.violations)
        if (one.kind == ViolationKind::outage) kinds.push_back(violation_title(one));
    return kinds;
}

Result<OutputDirectory> claim_search_output(const SearchOptions& options) {
    const std::filesystem::path& out = options.run.out;
    std::error_code ignored;
    if (is_reserved(OutputKind::search, std::filesystem::relative(options.file, out, ignored)))
        return Error{Errc::refused, 0, out.string() + " holds the scenario; choose another --out"};
    return OutputDirectory::claim(out, OutputKind::search, options.run.progress);
}

std::filesystem::path Trials::directory_of(std::uint64_t number) const {
    return options_.run.out / "runs" / std::to_string(number);
}

std::filesystem::path Trials::scenario_of(std::filesystem::path directory) {
    directory += ".json";
    return directory;
}

std::uint64_t Trials::start(const ScenarioFile& file, const Schedule& schedule, bool observe) {
    const std::filesystem::path scenario = scenario_of(directory_of(count_ + 1));
    const auto write = [&] { return write_file_atomic(scenario, file.text(schedule, scenario)); };
    if (written_) written_ = create_privately(write);
    return start_file(scenario, observe);
}

std::uint64_t Trials::start_file(const std::filesystem::path& scenario, bool observe) {
    PROMTACT_ASSERT(in_flight() < jobs_);
    const std::uint64_t number = ++count_;
    RunOptions options = options_.run;
    options.out = directory_of(number);
    options.progress = [](const std::string&) {};
    options.interrupted = [this] { return cancelled_ || options_.run.interrupted(); };
    options.command_line = "promtact chaos -c " + shell_word(scenario.string()) + " --yes-really";
    options.observe = observe;
    options.observe_syncs = observe_syncs_;
    options.repeated = true;
    const auto run = [this, number, scenario, options] {
        const Result<Plan> plan = load_plan(scenario);
        Ended ended{number, plan ? options_.runner(*plan, options) : Result<Report>(plan.error())};
        const std::lock_guard lock(mutex_);
        ended_.push_back(std::move(ended));
        run_ended_.notify_one();
    };
    threads_[number] = jobs_ > 1 ? std::thread(run) : std::thread();
    if (jobs_ == 1) run();
    return number;
}

Trials::Ended Trials::take() {
    PROMTACT_ASSERT(in_flight() > 0);
    std::unique_lock lock(mutex_);
    run_ended_.wait(lock, [this] { return !ended_.empty(); });
    Ended ended = std::move(ended_.front());
    ended_.pop_front();
    lock.unlock();
    if (std::thread& thread = threads_.at(ended.number); thread.joinable()) thread.join();
    threads_.erase(ended.number);
    return ended;
}

Result<TrialRun> Trials::next() {
    Ended ended = take();
    PROMTACT_TRY(written_);
    TrialRun run{.directory = directory_of(ended.number), .number = ended.number};
    if (!std::exchange(any_ended_, true) && !ended.report) return ended.report.error();
    if (ended.report) {
        run.report = *std::move(ended.report);
    } else {
        run.report.add(Verdict::error, describe(ended.report.error()));
    }
    return run;
}

void Trials::cancel() {
    cancelled_ = true;
    while (in_flight() > 0)
        discard(directory_of(take().number));
    cancelled_ = false;
}

void Trials::discard(const std::filesystem::path& directory) {
    std::error_code ignored;
    std::filesystem::remove_all(directory, ignored);
    std::filesystem::remove(scenario_of(directory), ignored);
}

} // namespace promtact::chaos
