// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <utility>

#include <promtact/base/text.hpp>

#include "verdict_internal.hpp"

namespace promtact::powercut {
namespace {

using Status = HazardRow::Status;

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
    bool decides = row.status == Status::failed;
    std::optional<Harm> confirmed;
    for (const std::vector<Finding>* list : {&report.causes, &report.risks}) {
        for (const Finding& cause : *list) {
            if (!cause.hazards.contains(hazard) || cause.harm == Harm::leftover) continue;
            row.status = Status::failed;
            decides = decides || fails_the_run(plan, cause);
            worsen(row.harm, cause.harm);
            if (including(*cause.hazards.begin()).contains(hazard) && !cause.confirmed_on.empty())
                worsen(confirmed, cause.harm);
        }
    }
    row.warning = row.status == Status::failed && !decides;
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
        row.status = Status::failed;
        row.confirmed = report.failure.has_value();
    }
    add_causes(plan, hazard, report, row);
    if (row.status == Status::failed || row.checks == 0) return row;
    if (evidence.need_page_faults.contains(hazard))
        row.reason = "only the FUSE recorder can make a page of a mapping fail";
    if (tally.abandoned) row.reason = "another failure ended the search";
    if (tally.needs_store_order || evidence.need_store_order.contains(hazard))
        row.reason = "it depends on the order of stores to a mapping, which is not recorded";
    if (doubted || !row.reason.empty()) return row;
    row.status = Status::survived;
    row.accepted = std::ranges::any_of(
        report.accepted, [&](const Finding& one) { return one.hazards.contains(hazard); });
    return row;
}

// Many programs read their files through a mapping, and the rest of that row can still fail.
bool lacks_only_read_faults(Hazard hazard, const Evidence& evidence) {
    const Tally& tally = evidence.tallies[row_of(hazard)];
    return hazard == Hazard::disk_errors && !tally.abandoned && !tally.needs_store_order &&
           !evidence.need_store_order.contains(hazard);
}

std::string reason_of_pass(const Plan& plan, const Report& report) {
    if (!report.accepted.empty()) return "only accepted causes were found";
    if (!plan.survives.empty())
        return "the program survived " + strings::joined(names_of(plan.survives));
    if (plan.posix) return "the data was intact after every crash and error that was tried";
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
    std::vector<Hazard> untested;
    for (const Hazard hazard : all_hazards) {
        HazardRow& row = report.hazards[row_of(hazard)] = row_for(plan, hazard, report, evidence);
        row.chosen = plan.survives.contains(hazard);
        const bool needed =
            row.chosen || (plan.posix && is_required(plan, hazard) && !row.reason.empty() &&
                           !lacks_only_read_faults(hazard, evidence));
        if (needed && row.status != Status::survived) untested.push_back(hazard);
    }
    std::vector<Observation> all = evidence.observations;
    if (!report.failure && !report.causes.empty() && fails_the_run(plan, report.causes[0])) {
        const Finding& cause = report.causes[0];
        const bool crashed = cause.error.empty() || !cause.lost.empty();
        all.push_back(
            {cause.stuck ? Seen::hung : Seen::rejected,
             cause.symptom + (crashed ? " after a crash" : " after an I/O error")});
    }
    if (all.empty() && !untested.empty()) {
        const std::string& reason = report.hazards[row_of(untested[0])].reason;
        all.push_back(
            {Seen::nothing_to_test,
             "not tested: " + strings::joined(names_of(untested)) +
                 (reason.empty()
                      ? ". The program makes no call that this can hit, or the settings allow none"
                      : ", because " + reason)});
    }
    if (all.empty() && std::ranges::max(report.hazards, {}, &HazardRow::checks).checks == 0)
        all.push_back({Seen::nothing_to_test, "no crash state could be checked"});
    all.push_back({Seen::accepted, reason_of_pass(plan, report)});
    const Observation& first = *std::ranges::min_element(all, {}, &Observation::seen);
    report.verdict = verdict_for(first.seen);
    report.reason = first.text;
    report.output = first.output;
    const auto undecided = std::ranges::find(all, Seen::undecided, &Observation::seen);
    if (undecided != all.end()) report.cannot_pass = undecided->text;
    return report;
}

} // namespace promtact::powercut
