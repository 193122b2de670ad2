// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Checks are transactions that ran in isolation. The host gets the result of running them one after
// another, without those that would then have read something else.
#pragma once

#include "check_changes_internal.hpp"
#include "file_uses_internal.hpp"

namespace promtact::powercut {

/// Withholds the checks that do not fit the host or each other, and returns the sum of the rest.
/// `probed`: find_uses() has repeated checks, and met no error.
sandbox::Deliveries merge_checks(CheckJournal& journal, const FileUses& uses, bool probed);

/// Writes `changes` to the host, keeps the withheld checks and `of_program` below `out`, and
/// returns warnings that say so.
std::vector<std::string> deliver_checks(
    CheckJournal& journal, const sandbox::Deliveries& changes,
    const sandbox::Deliveries& of_program, const std::filesystem::path& out);

/// A few names for each directory, so that a full one hides no other.
std::string summary_of(const std::vector<std::string>& paths);

} // namespace promtact::powercut
