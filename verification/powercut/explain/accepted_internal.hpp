// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The file of known causes. docs/powercut/reference.md has its format.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/powercut/runner.hpp>

namespace promtact::powercut {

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
    std::vector<Signature> former{}; // by which the entries of earlier releases know the cause

    [[nodiscard]] Limits circumstances() const {
        return limits | (phase >= Phase::after_kill ? only_recovery : 0);
    }
    /// The entry that accepts this cause.
    [[nodiscard]] std::string line() const;
    /// The same with this pattern for its file.
    [[nodiscard]] std::string line(const std::string& pattern) const;
};

inline constexpr std::uint64_t accept_file_bytes_max = 1U << 20;

/// Also keeps a name from acting as a pattern.
std::string as_one_word(std::string text);

class AcceptedCauses {
  public:
    /// Errors: format, with "source:line"
    static Result<AcceptedCauses> read(std::string_view text, const std::string& source);
    /// An empty path accepts nothing. Errors: those of read(); invalid_argument
    static Result<AcceptedCauses> load(const std::filesystem::path& path);

    /// From now on, match() also accepts each new cause that blames a call, and lists it.
    void adopt_new_causes() { adopts_ = true; }
    [[nodiscard]] const std::vector<Signature>& adopted() const { return adopted_; }

    /// Marks the entries that match, and returns the limits of the widest.
    std::optional<Limits> match(const Signature& cause);
    bool accepts(const Signature& cause) { return match(cause).has_value(); }
    /// Adds those that never did.
    void report_stale(Report& report) const;
    /// Adds those of them that differ only in their function from one of the report's causes.
    void report_renamed(Report& report) const;

  private:
    struct Entry {
        Signature wanted{};
        std::string text{};
        std::string place{};
        bool matched = false;
    };
    std::optional<Limits> match_entries(const Signature& cause);

    std::vector<Entry> entries_{};
    bool adopts_ = false;
    std::vector<Signature> adopted_{};
    std::map<std::string, Signature> unmatched_{}; // by line
};

} // namespace promtact::powercut
