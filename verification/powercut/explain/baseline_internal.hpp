// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Writes the causes of a run to an accept file, in lines that also match those of the next run.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <promtact/crash_model/model.hpp>

#include "accepted_internal.hpp"

namespace promtact::powercut {

/// Learns from several runs of a program which of its file names are generated. Their spelling is
/// not enough: mkstemp() may draw a plain word, and git's objects/db is the start of a hash.
class GeneratedNames {
  public:
    void add_run(const crash_model::Model& model);
    /// For an entry's file.
    [[nodiscard]] std::string pattern_of(const std::string& path) const;

  private:
    [[nodiscard]] std::string pattern_of_name(const std::string& name) const;

    std::set<std::string> sharded_{};  // directories like objects/
    std::set<std::string> existing_{}; // names that were there before the program ran
    /// By call stack and length: each new name, and in how many runs it was given.
    std::map<std::pair<std::uint64_t, std::size_t>, std::map<std::string, int>> created_{};
};

/// Sorted lines that accept the causes, each with its harm as a comment. None is redundant.
std::vector<std::string> entries_for(std::vector<Signature> causes, const GeneratedNames& names);

/// Errors: invalid_argument if add_entries() could not write there
Result<void> check_baseline(const std::filesystem::path& path);
/// Appends atomically, with the file's own line ends. Creates a missing file, and follows a link.
/// The file has a comment that marks it as incomplete until a `complete` search adds to it.
Result<void> add_entries(
    const std::filesystem::path& path, const std::vector<std::string>& entries, bool complete);

} // namespace promtact::powercut
