// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A check finds no file of another, so `>`, `>>` and an update of a database all leave just a file.
// Repeating a check on what the checks have left tells them apart.
#pragma once

#include <set>

#include <promtact/crash_model/image.hpp>
#include <promtact/powercut/runner.hpp>
#include <promtact/sandbox/layer.hpp>

namespace promtact::powercut {

/// All that is needed to run a check again.
struct CheckSample {
    crash_model::Image disk{};
    std::string lines{};
    std::uint64_t run = 0;
    sandbox::Layer outside{};
    std::set<std::string> paths{}; // that it changed
};

/// What a checker does to a file that an earlier check has left. Of two, the later one counts.
enum class FileUse : std::uint8_t {
    unknown,
    replaces, // unread, like a report
    appends,  // text, unread, like a log
    keeps,    // reads it, or writes it only if it is absent, like a cache
    updates,  // reads and changes it, like a database
};

/// By path.
struct FileUses {
    std::map<std::string, FileUse> uses{};
    std::map<std::string, std::string> headings{}; // written only by the check that starts a log
    /// What a check removes, if it is there, when it writes this path.
    std::map<std::string, std::set<std::string>> removals{};

    [[nodiscard]] FileUse of(const std::string& path) const {
        return uses.contains(path) ? uses.at(path) : FileUse::unknown;
    }
    [[nodiscard]] bool is_output(const std::string& path) const {
        return of(path) == FileUse::replaces || of(path) == FileUse::appends;
    }
};

/// Runs each sample alone, and then on its own output and the files of `others`. No write reaches
/// the host and no verdict counts. After an error, `found` has what was seen until then.
Result<void> find_uses(
    Plan plan, const RunOptions& options, const std::vector<CheckSample>& samples,
    const sandbox::Layer& others, FileUses& found);

} // namespace promtact::powercut
