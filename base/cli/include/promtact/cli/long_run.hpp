// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a command that runs long owes: it asks first where its findings can be written, and an
// interrupt does not take them away.
#pragma once

#include <filesystem>
#include <span>
#include <string_view>
#include <vector>

#include <promtact/base/os/interrupt_guard.hpp>
#include <promtact/base/result.hpp>

namespace promtact::harness {

/// A file that a command is told to write; an empty path is none.
struct OutputFile {
    std::filesystem::path path{};
    /// What stands near the beginning of every such file. One that is there already is written over
    /// only when it has it: anything else was not meant.
    std::string_view mark{};
};

/// Whether files can be written there: asked before time is spent on what goes into them. Nothing
/// that the command reads may be lost by it, nor may one output take the place of another.
/// Errors: of the first that cannot, naming the path
Result<void>
may_write(const std::vector<OutputFile>& files, std::span<const std::filesystem::path> read = {});

} // namespace promtact::harness
