// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Tells the operations that play the same role in a program, such as appends to any log segment.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include <promtact/crash_model/hash.hpp>

namespace promtact::crash_model {

/// Gives paths that differ only in numbers, hashes or random letters the same value.
class PathPatterns {
  public:
    std::uint64_t of(std::string_view path);

  private:
    std::map<std::uint64_t, std::set<std::string>> names_{}; // by directory and extension
};

} // namespace promtact::crash_model
