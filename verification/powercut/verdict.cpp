// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>

#include "verdict_internal.hpp"

namespace promtact::powercut {
namespace {


Verdict verdict_for(Seen seen) {
    switch (seen) {
    case Seen::rejected:
        return Verdict::fail;
    case Seen::hung:
        return Verdict::stuck;
    case Seen::interrupted:
        return Verdict::invalid;
    case Seen::broken:
        return Verdict::error;
    case Seen::unsupported:
        return Verdict::unsupported;
    case Seen::nothing_to_test:
    case Seen::blind_checker:
    case Seen::undecided:
        return Verdict::vacuous;
    case Seen::accepted:
        break;
    }
    return Verdict::pass;
}

bool is_required(const Plan& plan, Hazard hazard) {
    if (!plan.survives.empty()) return plan.survives.contains(hazard);
    return hazard != Hazard::posix || !plan.linux_only;
}

void add_causes(const Plan& plan, Hazard hazard, const Report& report, HazardRow& row) {
    const auto worsen = [](std::optional<Harm>& worst, Harm harm) {
        worst = std::ranges::min(worst.value_or(harm), harm, {}, mildness);
    };
    bool decides = row.status == HazardRow::Status::failed;
    std::optional<Harm> confirmed;
    for (const std::vector<Finding>* list : {&report.causes, &report.risks}) {
        for (const Finding& cause : *list) {
            if (!cause.hazards.contains(hazard) || cause.harm == Harm::leftover) continue;
            row.status = HazardRow::Status::failed;
            decides = decides || fails_the_run(plan, cause);
            worsen(row.harm, cause.harm);
            if (including(*cause.hazards.begin()).contains(hazard) && !cause.confirmed_on.empty())
                worsen(confirmed, cause.harm);
        }
    }
    row.warning = row.status == HazardRow::Status::failed && !decides;
    if (confirmed) row.confirmed = true;
    if (row.confirmed && row.harm != confirmed) row.model_harm = std::exchange(row.harm, confirmed);
}

HazardRow row_for(const Plan& plan, Hazard hazard, const Report& report, const Evidence& evidence) {
    const Tally& tally = evidence.tallies[row_of(hazard)];
    HazardRow row{.checks = tally.checks};
    if (hazard == Hazard::power_cut && !report.failure)
        row.checks += report.cuts + report.replayed_cuts;
    bool doubted = false;
    for (const Observation& one : evidence.observations) {
        doubted = doubted || one.seen > Seen::hung;
        if (one.seen > Seen::hung || !including(one.hazard).contains(hazard)) continue;
        row.status = HazardRow::Status::failed;
        row.confirmed = report.failure.has_value();
    }
    add_causes(plan, hazard, report, row);
    if (row.status == HazardRow::Status::failed || row.checks == 0) return row;
    if (evidence.need_page_faults.contains(hazard))
        row.reason = "only the FUSE recorder can make a page of a mapping fail";
    if (tally.abandoned) row.reason = "another failure ended the search";
    if (tally.needs_store_order || evidence.need_store_order.contains(hazard))
        row.reason = "it depends on the order of stores to a mapping, which is not recorded";
    if (doubted || !row.reason.empty()) return row;
    row.status = HazardRow::Status::survived;
    row.accepted = std::ranges::any_of(
        report.accepted, [&](const Finding& one) { return one.hazards.contains(hazard); });
    return row;
}

// Empty if the hazard was tested, or need not be.
std::optional<Untested> untested_hazard(const Plan& plan, Hazard hazard, const Report& report) {
    const HazardRow& row = report.hazards[row_of(hazard)];
    if (row.status != HazardRow::Status::not_tested) return std::nullopt;
    if (!row.chosen && (!plan.posix || !is_required(plan, hazard))) return std::nullopt;
    const auto because = [&](std::string_view why, bool host_lacks = false) {
        return Untested{
            std::string(to_string(hazard)),
            format_text(
                "not tested: {}, because {}. A --survives without it leaves it out",
                to_string(hazard), why),
            host_lacks};
    };
    if (!row.reason.empty()) return because(row.reason, report.recorder == Recorder::ptrace);
    const auto has_cases = [&](const Gap& gap) { return gap.hazard == hazard && gap.total > 0; };
    if (std::ranges::any_of(report.not_reached, has_cases))
        return because("the budget ended before its turn; raise --states or --duration");
    if (!row.chosen) return std::nullopt;
    return because("the program makes no call that it can hit, or the settings allow none");
}

bool is_left_out(const Plan& plan, Hazard hazard) {
    const bool errors = plan.io_errors.value_or(plan.failed_syncs);
    if (hazard == Hazard::full_disk && !errors) return true;
    if (hazard == Hazard::disk_errors && !errors && !plan.failed_syncs) return true;
    return !is_wanted(plan, hazard) || (plan.states == 0U && hazard != Hazard::power_cut);
}

// A doubt holds for every row, and a failure ends the search early, so neither blames a hazard.
void list_items(const Plan& plan, const Evidence& evidence, bool ended_early, Report& report) {
    const auto add = [&](const Untested& one) {
        if (!std::ranges::contains(report.untested, one.reason, &Untested::reason))
            report.untested.push_back(one);
    };
    for (const Observation& one : evidence.observations) {
        if (one.is_doubt())
            add({one.seen == Seen::nothing_to_test ? "program" : one.item, one.text});
    }
    for (const Hazard hazard : all_hazards) {
        const auto untested = untested_hazard(plan, hazard, report);
        if (untested && !ended_early) add(*untested);
        if (is_left_out(plan, hazard) && !std::ranges::contains(report.left_out, to_string(hazard)))
            report.left_out.emplace_back(to_string(hazard));
    }
    if (!ended_early && report.untested.empty() &&
        std::ranges::max(report.hazards, {}, &HazardRow::checks).checks == 0)
        add({"program", "no crash state could be checked"});
}

std::string reason_of_pass(const Plan& plan, const Report& report) {
    if (!report.accepted.empty()) return "only accepted causes were found";
    if (!plan.survives.empty())
        return "the program survived " + strings::joined(names_of(plan.survives));
    if (plan.posix) return "the data was intact after each required crash and error that was tried";
    if (report.cuts > 0) {
        return std::string("the checker accepted the data after every cut") +
               (report.cuts < 200 ? ". A bug in a narrow window needs --cuts 200 or more" : "");
    }
    return "no real file system showed a failure";
}

} // namespace

std::set<Hazard> including(Hazard hazard) {
    if (hazard != Hazard::kill && hazard != Hazard::power_cut) return {hazard};
    return {hazard, Hazard::power_cut, Hazard::posix};
}

bool is_wanted(const Plan& plan, Hazard hazard) {
    const std::set<Hazard> rows = including(hazard);
    return plan.survives.empty() || std::ranges::find_first_of(rows, plan.survives) != rows.end();
}

bool fails_the_run(const Plan& plan, const Finding& cause) {
    if (cause.harm == Harm::leftover) return false;
    if (needs_real_failure(plan)) return cause.self_inflicted || !cause.confirmed_on.empty();
    // The cause of a saved state has no hazard.
    return (cause.hazards.empty() && plan.survives.empty()) ||
           std::ranges::any_of(cause.hazards, [&](Hazard one) { return is_required(plan, one); });
}

bool any_loss_counts(const Plan& plan, const Report& report) {
    const auto needs_error = [](const Finding& known) { return !known.error.empty(); };
    return plan.promise == Promise::durable && std::ranges::all_of(report.accepted, needs_error);
}

Report decide(const Plan& plan, Report report, const Evidence& evidence) {
    for (const Hazard hazard : all_hazards) {
        HazardRow& row = report.hazards[row_of(hazard)] = row_for(plan, hazard, report, evidence);
        row.chosen = plan.survives.contains(hazard);
    }
    std::vector<Observation> all = evidence.observations;
    if (!report.failure && !report.causes.empty() && fails_the_run(plan, report.causes[0])) {
        const Finding& cause = report.causes[0];
        const bool crashed = cause.error.empty() || !cause.lost.empty();
        all.push_back(
            {cause.stuck ? Seen::hung : Seen::rejected,
             cause.symptom + (crashed ? " after a crash" : " after an I/O error")});
    }
    list_items(plan, evidence, !all.empty(), report);
    const auto lacking = std::ranges::find(report.untested, true, &Untested::host_lacks);
    if (lacking != report.untested.end()) all.push_back({Seen::unsupported, lacking->reason});
    for (const Untested& one : report.untested)
        all.push_back({Seen::undecided, one.reason});
    all.push_back({Seen::accepted, reason_of_pass(plan, report)});
    const Observation& first = *std::ranges::min_element(all, {}, &Observation::seen);
    report.verdict = verdict_for(first.seen);
    report.reason = first.text;
    report.output = first.output;
    return report;
}

} // namespace promtact::powercut
