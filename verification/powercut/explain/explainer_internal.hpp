// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Turns failing crash states into the causes of a report.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>

#include "explore/repairs_internal.hpp"
#include "session_internal.hpp"

namespace promtact::powercut {

/// How much a damaged file seems to matter. A command depends on what it reads, while it would
/// write a pid file or a log again without looking.
struct Impact {
    bool read = false;       // the command reads its old content
    std::uint64_t bytes = 0; // of its larger version, or 0 for a log
};

/// Used by one thread, while no worker runs.
class Explainer {
  public:
    Explainer(Session& session, Subject& subject, Executor& executor, AcceptedCauses& accepted)
        : session_(session), subject_(subject), executor_(executor), accepted_(accepted) {}

    /// Names the run without faults that others are compared with. Call it before explain().
    void compare_with(const Scenario& first) { first_ = &first; }
    /// Adds the failing state's causes to the report, if the program still fails without the known
    /// ones.
    Step explain(const FailingState& failing);
    /// A quick search that has failed waits the whole timeout for only one hang.
    [[nodiscard]] bool is_impatient() const {
        return plan_.quick && !plan_.keep_going && session_.failed() && executor_.has_hung;
    }
    [[nodiscard]] const Repairs& repairs() const { return repairs_; }
    /// Only the built-in check knows the damaged file, so with a checker all impacts are equal.
    [[nodiscard]] Impact impact_of(const Finding& cause) const;

  private:
    Step find_causes(FailingState failing);
    void limit_checks(bool guesses);
    Result<Outcome> check_again(const FailingState& failing, Hazard hazard);
    Step explain_each_file(const FailingState& failing);
    bool add_to_sample(
        const FailingState& failing, const Outcome& outcome, const std::string& file,
        std::uint64_t history);
    [[nodiscard]] bool is_excused(const Scenario& scenario, const crash_model::Crash& crash) const;
    Signature
    name_cause(const FailingState& failing, const crash_model::Cause& cause, Finding& finding);
    [[nodiscard]] crash_model::Index shrink_floor(const FailingState& failing) const;
    Result<crash_model::Cause> shrink(FailingState& failing, bool on_linux, bool avoids_windows);
    Result<Hazard> mildest_hazard(FailingState& failing, crash_model::Cause& cause);
    Step find_cause(const FailingState& found, bool avoids_windows = false);
    Step look_behind_window(FailingState found, const crash_model::Cause& window);
    void announce(const Finding& finding) const;
    Step list_cause(
        const FailingState& failing, const crash_model::Cause& cause, std::set<Hazard> hazards);
    bool is_repeat(Signature signature, const crash_model::Cause& cause, Finding& finding);
    Step
    try_other_tears(const FailingState& failing, const crash_model::Cause& cause, Finding& finding);

    Session& session_;
    const Plan& plan_ = session_.plan;
    Report& report_ = session_.report;
    Subject& subject_;
    const Scenario* first_ = nullptr;
    Executor& executor_;
    AcceptedCauses& accepted_;
    Repairs repairs_{!is_wanted(plan_, Hazard::posix)};
    std::map<std::string, std::string> known_{}; // signatures, and that of the cause that is listed
    std::set<std::string> retried_{};
    std::map<std::pair<std::string, std::uint64_t>, std::set<std::string>> sampled_{};
    std::map<std::string, Impact> impacts_{}; // by signature
    bool knows_first_start_ = false;          // a cause is limited to it
    std::optional<Hazard> hang_{}; // of a state that had the whole timeout, until a cause uses it
    bool slow_ = false;            // a check that seemed to hang may only have been slow
    std::int64_t patience_ = 1;    // doubles each time that happens after a real hang
};

/// For a line that the checker rejects whatever was written. Errors: invalid_argument, quoting it,
/// if it does not look like the lines that the checker does verify; those of running the checker.
Result<void> refuse_stray_line(
    Executor& executor, const Subject& subject, const Scenario& scenario,
    const crash_model::Cause& cause);

} // namespace promtact::powercut
