// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Tells a program's rare work, such as a compaction, from the writes that it makes all the time.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include <promtact/crash_model/model.hpp>

namespace promtact::crash_model {

/// For each operation of `longer`, whether it is at or near work that `known` has not done since
/// its first line. Both are runs of one program from the same start.
std::vector<bool> find_new_work(const Recording& known, const Recording& longer);

/// For RecordOptions::wants_stack. It chooses the first calls of each kind, and those just after.
std::function<bool(const Op&)> stacks_of_rare_calls();

/// The path_pattern() of the files that a program has stopped using.
struct Turnover {
    std::set<std::string> rotated{};  // took several commits, and then got a successor
    std::set<std::string> replaced{}; // by a rename, or by a truncation to 0 bytes
    std::set<std::string> removed{};

    /// Adds those from the operation `from` on.
    void add(const Model& model, Index from);
};

} // namespace promtact::crash_model
