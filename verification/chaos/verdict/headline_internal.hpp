// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The top of report.html.
#pragma once

#include <promtact/chaos/run.hpp>

namespace promtact::chaos {

/// Gives the page one sentence as its reason, and tables of the report's reasons and causes.
void add_headline(history::Run& page, const Report& report);

} // namespace promtact::chaos
