// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The words that the terminal and the HTML report share.
#pragma once

#include <string>

#include <promtact/gates/check.hpp>
#include <promtact/gates/record.hpp>

namespace promtact::gates {

/// The gate's own verdict, whatever the checklist makes of its measurements.
std::string verdict_word(const GateRecord& record);
/// "warning: Time synchronisation: off (limit: on advised)". Requires: a warning, or worse
std::string check_text(const Check& check);

} // namespace promtact::gates
