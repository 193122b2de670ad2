// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The files that a program wrote outside {data}.
#pragma once

#include <promtact/durability/runner.hpp>

namespace promtact::durability {

/// Those of `written` that may hold data: no parent of another, and no cache of a compiler or a
/// test runner.
std::vector<std::string> untested_files(const Plan& plan, const std::set<std::string>& written);
/// How to get them tested, as a clause.
std::string remedy_for_untested_files(const Plan& plan);
/// Names those among the report's `outside_files`.
void warn_of_untested_files(const Plan& plan, Report& report);

} // namespace promtact::durability
