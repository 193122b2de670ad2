// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <fmt/format.h>

#include <promtact/base/durations.hpp>
#include <promtact/base/error_text.hpp>

#include "cuts/sampler_internal.hpp"
#include "machine/commands_internal.hpp"

namespace promtact::durability {
namespace {

constexpr const char* cannot_resume =
    "If it cannot continue on existing data, use --cuts-per-disk 1";

} // namespace

powercut::Counters Trial::requests_since(const powercut::Counters& before) {
    const powercut::Counters now = volume().counters();
    return {.writes = now.writes - before.writes, .flushes = now.flushes - before.flushes};
}

Step Trial::still_valid() {
    if (options.interrupted()) return Conclusion{Verdict::invalid, "interrupted"};
    return volume().healthy();
}

void Trial::note_memory() {
    if (!rig_) return;
    report.memory_peak_bytes =
        std::max(report.memory_peak_bytes, volume().counters().memory_peak_bytes);
}

void Trial::close_disk() {
    PROMTACT_ASSERT(!writer_);
    note_memory();
    rig_.reset();
    suspect = Suspect::none;
    last_cut.reset();
    unchecked_cut.reset();
}

Step Trial::open_disk(powercut::FileSystem kind, const std::filesystem::path& image) {
    close_disk();
    PROMTACT_TRY_ASSIGN(Rig made, Rig::create(plan, ledger, kind, image));
    rig_.emplace(std::move(made));
    return {};
}

Step Trial::new_disk(powercut::FileSystem kind) {
    PROMTACT_TRY(open_disk(kind, {}));
    if (!plan.volumes.empty()) PROMTACT_TRY(seed_disk(plan, volume().data()));
    if (plan.setup.empty()) return plan.volumes.empty() ? Step{} : restart_cleanly();
    std::optional<int> code;
    PROMTACT_TRY(run_command(Role::setup, code));
    if (code != 0) return blame(Role::setup, code);
    return restart_cleanly();
}

Step Trial::restart_cleanly() {
    PROMTACT_TRY(volume().unmount());
    PROMTACT_TRY(volume().power_on(powercut::Keep::everything, 0));
    return rig_->reboot_after_cut();
}

Step Trial::run_command(Role role, std::optional<int>& code) {
    PROMTACT_TRY_ASSIGN(code, rig_->run_to_end(role, run, [this] { return over(); }));
    return still_valid();
}

Step Trial::check() {
    std::optional<int> code;
    PROMTACT_TRY(run_command(Role::checker, code));
    rig_->disarm();
    if (!volume().powered()) return {};
    if (last_cut) last_cut->facts.checked = true;
    return code == 0 ? Step{} : blame(Role::checker, code);
}

Step Trial::launch_writer() {
    PROMTACT_ASSERT(!writer_);
    requests_at_launch_ = volume().counters();
    PROMTACT_TRY_ASSIGN(Writer started, rig_->start_writer(++run));
    writer_.emplace(std::move(started));
    launched_ = std::chrono::steady_clock::now();
    return {};
}

Step Trial::await_first_line() {
    writer_->collect(plan.timeout, [this] { return !writer_->lines().empty() || over(); });
    if (!volume().powered()) return {};
    if (!writer_->lines().empty()) {
        last_start = {
            requests_since(requests_at_launch_), std::chrono::steady_clock::now() - launched_};
        return {};
    }
    const std::optional<int> code = writer_->exit_code();
    rig_->disarm();
    writer_->kill(volume());
    writer_.reset();
    if (code.value_or(0) != 0 || (suspect != Suspect::none && !code))
        return blame(Role::writer, code);
    PROMTACT_TRY(still_valid());
    note_failure("writer");
    return Conclusion{
        Verdict::vacuous,
        fmt::format(
            "the writer {}. {}",
            code ? "ended without acknowledging anything"
                 : "acknowledged nothing within " + format_duration(plan.timeout),
            rig_->acknowledged.empty() ? "It must print and flush one line for each durable write"
                                       : cannot_resume)};
}

Step Trial::start_writer() {
    PROMTACT_TRY(launch_writer());
    return await_first_line();
}

Step Trial::take_lines_and_kill() {
    writer_->collect({}, [] { return true; });
    writer_->kill(volume());
    const std::optional<int> code = writer_->exit_code();
    const std::string lines(writer_->lines());
    writer_.reset();
    // The saved image is that of the last cut, so the saved lines must be too.
    if (code.value_or(0) != 0) return blame(Role::writer, code);
    rig_->acknowledged += lines;
    report.acknowledged += count_lines(lines);
    return still_valid();
}

Step Trial::write_for(std::chrono::nanoseconds time) {
    PROMTACT_TRY(start_writer());
    writer_->collect(time, [this] { return over(); });
    return take_lines_and_kill();
}

void Trial::note_failure(std::string_view role) {
    report.failure = last_cut && suspect == Suspect::power_cut ? last_cut->facts : Failure{};
    report.failure->run = run;
    report.failure->file_system = rig_->kind();
    report.failure->acknowledged = count_lines(rig_->acknowledged);
    report.failure->command = role;
}

Step Trial::blame(Role role, std::optional<int> code) {
    PROMTACT_TRY(still_valid());
    const std::string late = (role == Role::writer ? "acknowledged nothing" : "did not end") +
                             (" within " + format_duration(plan.timeout));
    const std::string what =
        fmt::format("the {} {}", name_of(role), code ? chaos::describe_exit(*code) : late);
    note_failure(name_of(role));
    if (rig_->nearly_full())
        return Conclusion{Verdict::error, what + " on a full disk; raise --size"};
    if (role == Role::checker && new_checker && could_not_run(code))
        return Conclusion{Verdict::error, what + checker_could_not_run};
    if (suspect == Suspect::none) {
        const bool again = role == Role::writer && !rig_->acknowledged.empty();
        return Conclusion{
            Verdict::error,
            what + " before any power cut" + (again ? std::string(". ") + cannot_resume : "")};
    }
    const Verdict verdict = code ? Verdict::fail : Verdict::stuck;
    if (suspect == Suspect::power_cut) return Conclusion{verdict, what + " after a power cut"};
    PROMTACT_TRY(restart_cleanly()); // no cut has made an image to save
    return Conclusion{verdict, what + " after SIGKILL, with nothing lost from the disk"};
}

Result<void> Trial::conclude(const Step& ending) {
    PROMTACT_ASSERT(!ending);
    if (writer_) writer_->kill(volume());
    writer_.reset();
    if (rig_) static_cast<void>(rig_->outside()); // for the ledger
    note_memory();
    if (const Conclusion* conclusion = ending.conclusion()) {
        report.verdict = conclusion->verdict;
        report.reason = conclusion->reason;
        return {};
    }
    const Error& error = *ending.host_error();
    if (options.interrupted()) return conclude(Conclusion{Verdict::invalid, "interrupted"});
    const bool ours = error.code == Errc::io || error.code == Errc::out_of_range ||
                      error.code == Errc::corrupt || error.code == Errc::busy;
    if (!ours) return error;
    report.verdict = Verdict::error;
    report.reason = error.sys_errno == 0 ? error.context : describe(error);
    if (error.code == Errc::out_of_range)
        report.reason += "; raise --memory, or lower --cuts-per-disk or --load";
    if (error.code == Errc::corrupt && rig_) note_failure("");
    return {};
}

} // namespace promtact::durability
