// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Accepted results are published, so they must not say what else runs on somebody's machine.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace promtact::gates {

enum class Syntax : std::uint8_t { json, html };

/// Replaces each "NAME (pid N)" in a campaign's file, with the cgroup or the file that follows it,
/// by "another program". It works on the text, because released results have no other record of
/// them.
std::string without_other_programs(std::string_view text, Syntax syntax);

} // namespace promtact::gates
