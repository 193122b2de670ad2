// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// How sweep, chaos, powercut and check end: with the same report files and the same last line.
#pragma once

#include <cstdint>
#include <cstdio>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>

namespace promtact::harness {

/// The result of a command. The strings may hold any bytes.
struct Conclusion {
    std::string suite{};           // such as "promtact.sweep"
    std::string name{};            // of the test case
    std::string verdict = "error"; // a word of docs/reference/verdicts.md
    std::vector<std::string> reasons{};
    std::uint64_t duration_ns = 0;
    std::string output{}; // the summary as text
    std::string logs{};
    std::string page{}; // the HTML report; if empty, one is made of the fields above
};

/// The values of --junit and --html; an empty path is not written.
struct ReportFiles {
    std::string junit{};
    std::string html{};
};

/// What an existing report must hold to be replaced; see OutputFile::mark.
inline constexpr std::string_view junit_mark = "<testsuite";
inline constexpr std::string_view html_mark = "<html";

/// A document with one test case. "fail" and "stuck" are failures, and all other verdicts but
/// "pass" are errors. Bytes that XML 1.0 cannot hold appear as \xNN.
std::string to_junit(const Conclusion& conclusion);

/// The verdict of a command that `error` stopped: "unsupported", "denied" or "error".
std::string verdict_of(const Error& error);

/// Removes the reports of an earlier run, which CI would read if this process were killed.
/// Requires: the command reads neither file
void remove_reports(const ReportFiles& files);

/// Writes the reports, and then `result: VERDICT` to `summary` unless that is null. With an exit
/// code other than 0, a pass becomes "invalid" (interrupted) or "error". Errors: of writing a file
Result<void>
conclude(Conclusion conclusion, int exit_code, const ReportFiles& files, std::FILE* summary);

} // namespace promtact::harness
