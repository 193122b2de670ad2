// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The call stack of a recorded operation, and its source lines.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace promtact::crash_model {

/// An executable or a shared library.
class Binary;

/// A call in progress.
struct StackFrame {
    std::shared_ptr<Binary> binary{}; // shared by all recordings, and outlives its process
    std::uint64_t address = 0;        // of the instruction's last byte, as addr2line takes it
};
/// Innermost first.
using Stack = std::vector<StackFrame>;

/// What a binary says about an address. Anything that it lacks is empty or 0.
struct SourceLine {
    std::string function{};
    std::string file{};
    std::uint64_t line = 0;
    std::string binary{}; // as the program sees its path
    std::uint64_t address = 0;
};

/// Innermost first, with an entry of its own for each inlined call. Any thread may call it.
std::vector<SourceLine> source_lines(const Stack& stack);
/// Whether the path names the C or C++ runtime, whose separate debug files are not read.
bool is_runtime_library(std::string_view path);
/// Why this build records no stacks. Empty if it does.
std::string_view why_no_stacks() noexcept;

} // namespace promtact::crash_model
