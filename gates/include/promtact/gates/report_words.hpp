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
std::string upper_case(std::string text);

inline constexpr std::size_t verdict_width = 11; // "UNSUPPORTED"
/// The line that a run prints for a result. It starts with the verdict, padded to verdict_width.
std::string result_line(const GateRecord& record, std::size_t id_width);
/// "warning: Time synchronisation: off (limit: on advised)". Requires: a warning, or worse
std::string check_text(const Check& check);

} // namespace promtact::gates
