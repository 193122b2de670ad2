// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The files that a program wrote outside {data}.
#pragma once

#include <promtact/powercut/runner.hpp>
#include <promtact/sandbox/layer.hpp>

namespace promtact::powercut {

/// The files that differ in `after`, by the names that the commands use, with their paths in the
/// layer.
std::map<std::string, std::string>
changed_outside(const sandbox::Layer& before, const sandbox::Layer& after);
/// The untested files that existed in `before` or below it, and that `after` removes or gives
/// another content. Files named *.log are left out. Errors: those of opening the plan's root
Result<std::vector<std::string>>
replaced_outside(const Plan& plan, const sandbox::Layer& before, const sandbox::Layer& after);
/// Those of `written` that may hold data: no parent of another, and no cache of a compiler or a
/// test runner.
std::vector<std::string> untested_files(const Plan& plan, const std::set<std::string>& written);
/// How to get them tested, as a clause.
std::string remedy_for_untested_files(const Plan& plan);
/// Names those among the report's `outside_files`.
void warn_of_untested_files(const Plan& plan, Report& report);

} // namespace promtact::powercut
