// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The words a gate may answer with, and nothing else (shared by every command).
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string_view>

namespace promtact::gates {

enum class Verdict : std::uint8_t {
    pass,        // asked and answered yes; the negative control failed as it must
    fail,        // asked and answered no
    unsupported, // the host lacks something, named in the reason
    denied,      // a privilege is missing, named in the reason
    blocked,     // a required gate did not pass
    error,       // the gate broke, overran its budget, or its control did not fail
    vacuous,     // the event that the gate tests for did not happen
};

/// The enumerators' names, in their order.
inline constexpr std::array<std::string_view, 7> verdict_names{
    "pass", "fail", "unsupported", "denied", "blocked", "error", "vacuous"};
static_assert(verdict_names.size() == static_cast<std::size_t>(Verdict::vacuous) + 1);

constexpr std::string_view to_string(Verdict verdict) noexcept {
    return verdict_names[static_cast<std::size_t>(verdict)];
}

constexpr std::optional<Verdict> verdict_from(std::string_view text) noexcept {
    for (std::size_t i = 0; i < verdict_names.size(); ++i)
        if (verdict_names[i] == text) return static_cast<Verdict>(i);
    return std::nullopt;
}

/// Grey: not asked, or not answerable here. Never shown as green.
constexpr bool is_grey(Verdict verdict) noexcept {
    return verdict == Verdict::unsupported || verdict == Verdict::denied ||
           verdict == Verdict::blocked;
}

/// Exit codes: 0 pass, 1 fail, vacuous or gate error, 77 grey.
constexpr int exit_code(Verdict verdict) noexcept {
    if (verdict == Verdict::pass) return 0;
    return is_grey(verdict) ? 77 : 1;
}

} // namespace promtact::gates
