// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the readers of registers and of the other models share.
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/history/report.hpp>

#include "events_internal.hpp"

namespace promtact::history::detail {

template <class Number = std::uint64_t>
std::optional<Number> number_of(const Form& form) {
    Number number = 0;
    const char* const end = form.text.data() + form.text.size();
    const auto parsed = std::from_chars(form.text.data(), end, number);
    if (parsed.ec != std::errc{} || parsed.ptr != end) return std::nullopt;
    return number;
}

/// "LINE: NAME is FOUND; expected EXPECTED"
Error bad_field(
    const Event& event, std::string_view name, const Form& found, std::string_view expected);

/// For a file without operations: refuses text that is in no format.
Result<void> require_empty_log(std::string_view text, Format format);

void warn_about(
    const SkippedLines& lines, std::string_view where, std::vector<std::string>& warnings);
void warn_about(const Skipped& skipped, std::vector<std::string>& warnings);

/// Turns the events of the nemesis into fault windows.
class NemesisWindows {
  public:
    void add(std::string_view action, std::uint64_t now);
    std::vector<FaultWindow> finish(std::uint64_t now);

  private:
    std::vector<FaultWindow> faults_{};
    std::string last_action_{};
    bool open_ = false;
};

} // namespace promtact::history::detail
