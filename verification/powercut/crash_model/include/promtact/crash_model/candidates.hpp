// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The crash states of a recording that are worth checking, and which of them are alike.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include <promtact/crash_model/model.hpp>

namespace promtact::crash_model {

/// Which of the pending operations a candidate loses.
enum class Variant : std::uint8_t {
    nothing,
    everything,
    all_data,
    all_names,
    all_but_one,
    subset,
    one,
    rest_of_file, // one, and everything later in the same file
    data_of_one,  // an append's size is there, and its data is not
    size_of_one,  // a write across the end has changed the old bytes, and not the size
    first_sector, // the remaining variants tear one write
    all_but_first_sector,
    last_sector,
    middle,
    short_append,
    first_page_of_append, // the file ends at the first page boundary within the write
    killed_early,         // SIGKILL ends the write at its first page boundary,
    killed_midway,        // at a drawn one,
    killed_late,          // or at its last
    dropped,              // only what the failed sync `op` was to make durable
    dropped_as_zeros,     // the same, but appends keep their size
};

/// A crash state in a few bytes.
struct Candidate {
    Index point = 0;
    Index op = 0; // the one that the variant speaks of; for a subset, its number
    Variant variant = Variant::nothing;
};

/// A candidate, and where it belongs.
struct Classified {
    Candidate candidate{};
    /// Equal for candidates that lose the same kind of operation in the same situation.
    std::uint64_t group = 0;
    /// Equal for groups that damage the same kind of file in the same way.
    std::uint64_t damage = 0;
    /// From 0, for states that lose acknowledged data or tear live metadata, to 3.
    std::uint8_t rank = 0;
    static constexpr std::uint8_t ordinary = 4;
    /// Orders the groups of one rank, from 0 to `ordinary`.
    std::uint8_t urgency = ordinary;
};

/// Visits the candidates of every crash point after `first`. Their number per point is bounded.
void enumerate(
    const Model& model, Index first, const std::function<void(const Classified&)>& visit);

/// For each call on each kind of file, visits the candidate that loses the one which the most
/// acknowledgements and syncs of other files have overtaken, at the last point at which it can be
/// lost. For each kind of rename or link, also visits one that loses the file's last write. They
/// have rank 0, and lost renames are the most urgent. enumerate() includes them.
void enumerate_overtaken(
    const Model& model, Index first, const std::function<void(const Classified&)>& visit);

/// Visits the candidates in which SIGKILL has ended a buffered write between two pages.
void enumerate_killed_writes(
    const Model& model, Index first, const std::function<void(const Classified&)>& visit);
/// Whether the crash is such a state, and so needs no power cut.
bool is_killed_write(const Model& model, const Crash& crash);

/// Visits the candidates that show what the program made of the recording's error: wherever it
/// acknowledges or stops, and after each change that may rely on a failed sync. The rank is 0 for
/// the files as the failed run left them, and otherwise counts the groups with the same damage.
void enumerate_after_error(const Model& model, const std::function<void(const Classified&)>& visit);

/// The path with "#" in place of each number, hash or run of random letters.
std::string path_pattern(std::string_view path);

/// The crash that a candidate stands for. The seed decides subsets and the place of a tear.
Crash crash_of(const Model& model, const Candidate& candidate, std::uint64_t seed);

} // namespace promtact::crash_model
