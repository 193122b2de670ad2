// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A failure of the POSIX model leaves crash.state in place of disk.img. A command without a checker
// also leaves old.state, new.state and sources, a list of paths that each end in a NUL.
#include <sstream>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/read_file.hpp>
#include <promtact/posix/image.hpp>
#include <promtact/sandbox/rootless.hpp>

#include "machine/commands_internal.hpp"
#include "report/saved_case_internal.hpp"
#include "search_internal.hpp"

namespace promtact::durability {
namespace {

Result<posix::Image> load_state(const std::filesystem::path& path) {
    PROMTACT_TRY_ASSIGN(
        const std::string bytes, read_text_file(path, Bytes{std::uint64_t{64} << 30}));
    Result<posix::Image> image = posix::decode(bytes);
    if (!image) return Error{Errc::format, 0, path.string() + ": " + image.error().context};
    return image;
}

// The checker could not use their files, and would be blamed for that.
Result<void> refuse_other_users(const posix::Tree& tree) {
    bool others = false;
    tree.walk([&](const std::string&, posix::Inode, std::string_view, posix::Inode inode) {
        others = others || tree[inode].attributes.uid != 0 || tree[inode].attributes.gid != 0;
    });
    if (!others) return {};
    return Error{Errc::denied, 0, "checking a saved state with files of other users needs root"};
}

} // namespace

Result<void> save_old_and_new(const OldOrNew& files, const std::filesystem::path& directory) {
    PROMTACT_TRY(write_file_atomic(directory / "old.state", posix::encode(files.old.tree)));
    std::string sources;
    for (const std::string& path : files.sources)
        sources.append(path) += '\0';
    PROMTACT_TRY(write_file_atomic(directory / "sources", sources));
    return write_file_atomic(directory / "new.state", posix::encode(files.fresh.tree));
}

Result<Outcome> check_saved_files(
    const std::filesystem::path& directory, const posix::Tree& disk, std::string_view lines) {
    OldOrNew files;
    PROMTACT_TRY_ASSIGN(files.old, load_state(directory / "old.state"));
    PROMTACT_TRY_ASSIGN(files.fresh, load_state(directory / "new.state"));
    PROMTACT_TRY_ASSIGN(
        const std::string text, read_text_file(directory / "sources", Bytes{64U << 20}));
    std::istringstream sources(text);
    for (std::string path; std::getline(sources, path, '\0');)
        files.sources.push_back(path);
    return files.check(disk, !lines.empty());
}

Result<void> save_state(
    const Subject& subject, const Lead& lead, const Station& station,
    const std::filesystem::path& out, Finding& finding) {
    PROMTACT_TRY_ASSIGN(const std::filesystem::path directory, new_case_directory(out));
    const Scenario& scenario = *lead.scenario;
    Plan saved = subject.plan;
    saved.file_systems.clear();
    const posix::Image disk = scenario.model.image(lead.crash);
    PROMTACT_TRY(write_file_atomic(directory / "crash.state", posix::encode(disk.tree)));
    PROMTACT_TRY(write_file_atomic(
        directory / "acks", subject.promised(scenario, lead.crash, lead.crash.point)));
    PROMTACT_TRY(save_plan(saved, directory));
    PROMTACT_TRY(save_outside(saved, scenario.outside.layers.at(lead.crash.point), directory));
    if (subject.files) PROMTACT_TRY(save_old_and_new(*subject.files, directory));
    const Role role = lead.outcome.role;
    std::error_code ignored;
    std::filesystem::copy_file(
        station.log(role), directory / station.log(role).filename(), ignored);
    finding.directory = directory;
    return {};
}

Step recheck_state(
    const Plan& plan, const std::filesystem::path& directory, const SavedCase& saved,
    const RunOptions& options, OutsideLedger& ledger, Report& report) {
    PROMTACT_TRY_ASSIGN(const posix::Image disk, load_state(directory / "crash.state"));
    report.acknowledged = count_lines(saved.acknowledged);
    Outcome outcome;
    if (plan.checker.empty()) {
        PROMTACT_TRY_ASSIGN(outcome, check_saved_files(directory, disk.tree, saved.acknowledged));
    } else {
        if (sandbox::is_rootless()) PROMTACT_TRY(refuse_other_users(disk.tree));
        PROMTACT_TRY_ASSIGN(Station station, Station::create(plan, options, ledger));
        station.output_lines = 1000; // the log vanishes with the run
        const Check check = saved.writer_came_first ? Check::restart : Check::checker;
        PROMTACT_TRY_ASSIGN(
            const Checked checked,
            run_check(station, plan, check, disk, saved.outside, saved.acknowledged, saved.run));
        outcome = checked.outcome;
        station.report_differences(report);
    }
    if (!outcome.failed()) return Conclusion{Verdict::pass, "the saved state was accepted"};
    report.output = outcome.output;
    if (saved.new_checker && could_not_run(outcome.code))
        return Conclusion{Verdict::error, outcome.symptom + checker_could_not_run};
    return Conclusion{
        outcome.stuck() ? Verdict::stuck : Verdict::fail, outcome.symptom + " on the saved state"};
}

} // namespace promtact::durability
