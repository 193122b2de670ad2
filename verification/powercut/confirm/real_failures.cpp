// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/error_text.hpp>
#include <promtact/crash_model/candidates.hpp>

#include "confirm_internal.hpp"
#include "real_failures_internal.hpp"
#include "report/saved_case_internal.hpp"

namespace promtact::powercut {
namespace {

// Replaces an earlier failure, whose cause was milder or not confirmed.
void adopt(
    Session& session, const Subject& subject, const FailingState& failing, RealFailure& real,
    Hazard hazard) {
    if (!needs_real_failure(session.plan) || subject.focus) return;
    Report& report = session.report;
    std::error_code ignored;
    if (report.failure) std::filesystem::remove_all(report.failure->directory, ignored);
    std::erase_if(session.evidence.observations, [](const Observation& one) {
        return one.seen <= Seen::hung;
    });
    const bool cut = !failing.crash.losses.empty() ||
                     failing.scenario->model.first_error() >= failing.crash.point;
    session.note(
        {real.outcome.stuck() ? Seen::hung : Seen::rejected,
         real.outcome.symptom + (cut ? " after a power cut" : " after an I/O error"), "", hazard});
    report.failure = real.cut;
    report.failure->command = name_of(real.outcome.role);
    report.failure->harmful_cut = real.cut.cut;
    report.failure->checked = failing.check == Check::checker;
    report.failure->output = real.outcome.output;
    report.cuts = 1;
    report.by_moment = {};
    report.by_situation = report.by_file_system = {};
    ++report.by_moment[static_cast<std::size_t>(real.cut.moment)];
    ++report.by_situation[static_cast<std::size_t>(real.cut.situation)];
    ++report.by_file_system[static_cast<std::size_t>(real.cut.file_system)];
    report.lossy_cuts = real.cut.effect.kept_bytes < real.cut.effect.unflushed_bytes ? 1 : 0;
    report.torn_cuts = real.cut.effect.torn_writes > 0 ? 1 : 0;
    RealTrial trial(real.rig, session.plan, session.options);
    report.failure->directory = save_case(session, trial, real.rig.acknowledged, subject.files);
    save_report(report);
}

} // namespace

std::size_t confirmed_causes(const Report& report, Harm harm) {
    return static_cast<std::size_t>(
        std::ranges::count_if(report.causes, [harm](const Finding& one) {
            return mildness(one.harm) <= mildness(harm) && !one.confirmed_on.empty();
        }));
}

Result<std::vector<FailingState>> confirm_cause(
    Session& session, const Subject& subject, const FailingState& failing,
    const crash_model::Cause& cause, Finding& finding, std::chrono::nanoseconds usual_limit) {
    const Plan& plan = session.plan;
    Report& report = session.report;
    // What a real file system shows is no matter of portability.
    const Hazard of_cut = failing.scenario->hazard_of({failing.crash.point}) == Hazard::disk_errors
                              ? Hazard::disk_errors
                              : Hazard::power_cut;
    std::vector<FailingState> others;
    const auto other = [&](RealFailure& failure) {
        others.push_back({failing.scenario, failure.observed, failing.check});
        if (!report.failure && plan.accept.empty())
            adopt(session, subject, failing, failure, of_cut);
    };
    for (const block::FileSystem kind : plan.posix ? plan.confirm : plan.file_systems) {
        Confirmer confirmer(subject, session.options, kind);
        if (finding.stuck) confirmer.hang_limit = usual_limit + std::chrono::seconds(2);
        if (!confirmer.can_try(failing)) continue;
        const std::string name(to_string(kind));
        const std::size_t causes = report.causes.size();
        session.options.progress(
            causes, (causes == 1 ? "cause; confirming on " : "causes; confirming on ") + name);
        const Result<void> host = block::check_host(kind);
        auto real = host ? confirmer.confirm(failing, cause, other) : host.error();
        if (!real && session.options.interrupted()) return real.error();
        if (!real) {
            const std::string why =
                "a cause was not tried on " + name + ": " + describe(real.error());
            if (needs_real_failure(plan)) {
                report.untested.push_back({name, why + ". --fs posix shows it", !host});
            } else {
                report.warnings.push_back(why);
            }
        } else if (*real) {
            if (*finding.hazards.begin() == Hazard::posix) finding.hazards = including(of_cut);
            if (confirmed_causes(report, finding.harm) == 0)
                adopt(session, subject, failing, **real, *finding.hazards.begin());
            finding.confirmed_on.push_back(kind);
            if ((*real)->by_program) finding.confirmed_by_program = true;
        } else {
            finding.not_confirmed_on.push_back(kind);
            finding.tries.push_back(confirmer.tries());
        }
    }
    return others;
}

Step cut_after_rare_operations(
    Session& session, const Subject& subject, const Scenario& scenario,
    const std::function<Step(const FailingState&)>& explain) {
    const Plan& plan = session.plan;
    Report& report = session.report;
    const std::vector<crash_model::Index> points = scenario.rare_points(
        std::max<std::uint64_t>(plan.cuts / 5 / plan.file_systems.size(), 2),
        subject.accepts_unused_disk ? 0 : scenario.first_line());
    for (const block::FileSystem kind : plan.file_systems) {
        if (kind == block::FileSystem::ext4_nojournal) continue;
        for (const crash_model::Index point : points) {
            if (!scenario.outside.is_sure(point)) continue;
            const FailingState failing{
                &scenario, crash_model::crash_of(
                               scenario.model, {point, 0, crash_model::Variant::everything}, 0)};
            auto cut =
                Confirmer(subject, session.options, kind).cut_once(failing, report.replayed_cuts++);
            if (!cut && cut.error().code == Errc::refused) { // SIGKILL may be enough
                PROMTACT_TRY(explain({&scenario, {point}}));
                if (session.failed() || !any_loss_counts(plan, report)) return {};
                continue;
            }
            PROMTACT_TRY_ASSIGN(auto real, std::move(cut));
            if (!real) continue;
            adopt(session, subject, failing, *real, Hazard::power_cut);
            const FailingState observed{&scenario, real->observed};
            real.reset();
            static_cast<void>(explain(observed)); // the failure stands without a cause
            return {};
        }
    }
    return {};
}

} // namespace promtact::powercut
