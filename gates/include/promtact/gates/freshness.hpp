// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Whether a result still speaks of the code in the tree.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/gates/gate.hpp>
#include <promtact/gates/record.hpp>

namespace promtact::gates {

enum class Ancestry : std::uint8_t { ancestor, stranger, unknown };

/// What version control knows. Implemented outside this library, which starts no program.
class History {
  public:
    History() = default;
    History(const History&) = delete;
    History& operator=(const History&) = delete;
    virtual ~History() = default;
    /// Of a commit to the one checked out.
    virtual Ancestry ancestry(std::string_view commit) = 0;
    /// Files under the folders that differ between the commit and the working tree, sorted; nothing
    /// when that cannot be told.
    virtual std::optional<std::vector<std::string>>
    changed_since(std::string_view commit, const std::vector<std::string>& folders) = 0;
};

/// Stale when the gate's body has a newer revision, or when a file that can change the answer
/// changed since the commit: anything under the qualified units, the gate's folder or what the
/// bodies of its tier share, but Markdown, tests, benchmarks, fuzz targets and their data.
/// False if the history cannot tell.
bool is_stale(const GateRecord& record, std::span<const GateEntry> catalog, History& history);

} // namespace promtact::gates
