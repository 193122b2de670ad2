// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The file of known causes. docs/powercut/reference.md has its format.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/durability/runner.hpp>

namespace promtact::durability {

/// Circumstances that make a cause milder or rarer than its line would say, as a set of bits.
using Limits = unsigned;
inline constexpr Limits only_at_end = 1;      // a tear of a write that extends its file
inline constexpr Limits only_first_start = 2; // nothing was acknowledged yet
inline constexpr Limits only_recovery = 4;    // after a crash, SIGKILL or an error
inline constexpr Limits all_limits = only_at_end | only_first_start | only_recovery;
/// Whether an entry or a repair with `limits` applies in these circumstances.
constexpr bool applies(Limits limits, Limits circumstances) {
    return (limits & ~circumstances) == 0;
}

/// What stays the same about a cause from run to run, and from build to build.
struct Signature {
    Harm harm{};
    std::string kind{};
    std::string call{};
    std::string file{};     // a path; in an entry, a pattern
    bool renamed = false;   // the file got that name after the call
    Phase phase{};          // `run`, unless the cause needs SIGKILL or an error
    std::string function{}; // of the program, if known
    bool temporary = false; // the file is deleted later, so any name may be a random one
    Limits limits = 0;
    /// If `function` is a script's, the interpreter's own, by which earlier entries know the cause.
    std::optional<std::string> native_function{};

    [[nodiscard]] Limits circumstances() const {
        return limits | (phase >= Phase::after_kill ? only_recovery : 0);
    }
    /// The entry that accepts this cause.
    [[nodiscard]] std::string line() const;
};

class AcceptedCauses {
  public:
    /// Errors: format, with "source:line"
    static Result<AcceptedCauses> read(std::string_view text, const std::string& source);
    /// An empty path accepts nothing. Errors: those of read(); invalid_argument
    static Result<AcceptedCauses> load(const std::filesystem::path& path);

    /// Marks the entries that match, and returns the limits of the widest.
    std::optional<Limits> match(const Signature& cause);
    bool accepts(const Signature& cause) { return match(cause).has_value(); }
    /// Adds those that never did.
    void report_stale(Report& report) const;

  private:
    struct Entry {
        Signature wanted{};
        std::string text{};
        std::string place{};
        bool matched = false;
    };
    std::vector<Entry> entries_{};
};

} // namespace promtact::durability
