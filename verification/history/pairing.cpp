// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <utility>

#include <promtact/base/text/format.hpp>
#include <promtact/cli/word.hpp>

#include "pairing_internal.hpp"
#include "wording_internal.hpp"

namespace promtact::history::detail {

Error bad_field(
    const Event& event, std::string_view name, const Form& found, std::string_view expected) {
    const std::string text = &found == &missing ? "missing" : harness::shown(canonical(found));
    return error_at(event.line, format_text("{} is {}; expected {}", name, text, expected));
}

Result<void> require_empty_log(std::string_view text, Format format) {
    FormReader start(text, false);
    if (format != Format::log || start.rest().empty()) return {};
    return error_at(
        start.line(), "not a history; expected EDN maps, JSON objects or Jepsen log lines");
}

void warn_about(
    const SkippedLines& lines, std::string_view where, std::vector<std::string>& warnings) {
    if (lines.count == 0) return;
    warnings.push_back(format_text(
        "skipped {} {}, starting on line {}", counted(lines.count, "event"), where, lines.first));
}

void warn_about(const Skipped& skipped, std::vector<std::string>& warnings) {
    warn_about(skipped.comments, "in comments", warnings);
    warn_about(skipped.analysis, "that the printed analysis repeats", warnings);
    warn_about(skipped.messages, "quoted in log messages", warnings);
}

/// The nemesis logs each action twice, when it begins and when it is done.
void NemesisWindows::add(std::string_view action, std::uint64_t now) {
    const bool repeated = action == last_action_;
    last_action_ = action;
    if (open_) faults_.back().end_ns = now;
    if (repeated) return;
    const bool restarts = action == "start" && open_; // after a kill
    open_ = !restarts && !action.starts_with("stop") && !action.starts_with("heal") &&
            !action.starts_with("resume");
    if (open_) faults_.push_back({format_text("nemesis {}", action), now, now});
}

std::vector<FaultWindow> NemesisWindows::finish(std::uint64_t now) {
    if (open_) faults_.back().end_ns = now;
    return std::move(faults_);
}

} // namespace promtact::history::detail
