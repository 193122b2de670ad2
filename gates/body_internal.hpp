// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the bodies of most gates share.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include <promtact/gates/gate.hpp>

namespace promtact::gates {

inline Measurement count_measurement(std::string name, std::string method, std::uint64_t value) {
    return {std::move(name), "count", std::move(method), Scalar{value}};
}

inline Parameter sample_parameter(const GateContext& context) {
    return {"sample", std::string(to_string(context.options().sample))};
}

inline std::uint64_t ns_since(std::chrono::steady_clock::time_point start) {
    const std::chrono::nanoseconds elapsed = std::chrono::steady_clock::now() - start;
    return static_cast<std::uint64_t>(elapsed.count());
}

/// Fails the report if it has a reason, and otherwise passes it with the summary.
inline GateReport concluded(GateReport report, std::string summary) {
    report.verdict = report.reason.empty() ? Verdict::pass : Verdict::fail;
    if (report.reason.empty()) report.summary = std::move(summary);
    return report;
}

/// The same for a new report, which shows a reason as its summary too.
inline GateReport report_for(const std::string& reason, std::string summary) {
    return concluded({.reason = reason, .summary = reason}, std::move(summary));
}

/// Errors: corrupt, with the message, unless `holds`
inline Result<void> require(bool holds, std::string otherwise) {
    if (holds) return {};
    return Error{Errc::corrupt, 0, std::move(otherwise)};
}

} // namespace promtact::gates
