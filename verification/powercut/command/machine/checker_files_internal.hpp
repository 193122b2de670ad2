// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What the checks of a run wrote outside {data}, merged into one version of each file.
#pragma once

#include <set>

#include <promtact/durability/runner.hpp>
#include <promtact/posix/image.hpp>
#include <promtact/sandbox/delivery.hpp>

namespace promtact::durability {

/// All that is needed to run a check again.
struct CheckSample {
    posix::Image disk{};
    std::string lines{};
    std::uint64_t run = 0;
    sandbox::Layer outside{};
    std::vector<std::string> paths{}; // that it wrote, and that may be logs
};

/// What a checker does to a text file that an earlier check has left.
struct TextUse {
    bool appends = false;
    std::string heading{}; // written only when it starts the file
};

/// A check finds no file of another, so `>` and `>>` leave the same. This tells them apart: it
/// repeats each sample on its own output, where no write reaches the host and no verdict counts.
/// A file that the repetition does not touch is left out.
Result<std::map<std::string, TextUse>>
find_logs(Plan plan, const RunOptions& options, const std::vector<CheckSample>& samples);

/// One file, over all checks.
struct CheckerFile {
    /// The text of one check.
    struct Part {
        std::string text{};
        bool starts_file = false;
    };

    sandbox::Delivery last{};
    std::vector<Part> parts{};
    std::uint64_t part_bytes = 0;
    bool is_text = true;
    bool extends_host = false; // a check kept text that the host's file has
    bool restarted = false;    // a check did not keep the text that it found
    bool sampled = false;
    bool overflowed = false; // the parts were dropped
    std::optional<TextUse> use{};

    /// A check found `before`, and left `after`.
    /// Returns whether that added text.
    bool add_text(std::string_view before, std::string_view after);
    void drop_parts();
    [[nodiscard]] bool is_log() const;
    /// The text of every check if it is a log, and else the last version.
    [[nodiscard]] sandbox::Delivery merged() const;
};

} // namespace promtact::durability
