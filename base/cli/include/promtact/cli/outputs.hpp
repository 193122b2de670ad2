// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The files that flags name as outputs. A command checks them before it starts work, and writes
// them with write_output(). docs/reference/commands.md has the rules.
#pragma once

#include <filesystem>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/cli/conclusion.hpp>

namespace promtact::harness {

/// Whether a regular file that is not empty is an earlier output, and so may be replaced.
using Recogniser = std::function<bool(const std::filesystem::path&)>;

/// Recognises a file that starts with `text`.
Recogniser starting_with(std::string_view text);
/// Recognises a file with `mark` in its first 512 bytes.
Recogniser marked_with(std::string_view mark);
/// Recognises the HTML reports of every release.
bool is_report_page(const std::filesystem::path& file);
/// Recognises what write_tagged_output() wrote, unless it has changed since.
bool is_tagged_output(const std::filesystem::path& file);

/// A file that a command is told to write; an empty path is none.
struct Output {
    std::filesystem::path path{};
    Recogniser is_ours{};
    bool read_back = false; // the command reads it again, so it cannot be a stream
};

/// What else a command touches.
struct OutputContext {
    std::vector<std::filesystem::path> read{};
    std::filesystem::path created{}; // a directory that will exist when the outputs are written
};

/// Checks that each output can be written, and replaces no input, other output or foreign file.
/// Changes nothing. Errors: of the first that fails, naming its path
Result<void> check_outputs(const std::vector<Output>& outputs, const OutputContext& context = {});

/// Checks that files can be added to a directory, which need not exist; an empty path is none.
Result<void> check_output_directory(const std::filesystem::path& directory);

/// Checks the reports together with the `others`, and removes those of an earlier run. If an
/// output is refused, the earlier reports are replaced by an error of `test` instead.
Result<void> claim_reports(
    const ReportFiles& files, Conclusion test, const OutputContext& context,
    std::vector<Output> others = {});

/// Whether the path leads to a pipe, a terminal, the null device or an open descriptor.
bool is_stream(const std::filesystem::path& path);

/// Follows symbolic links, and then replaces a regular file atomically or appends to a stream.
/// Requires: check_outputs() accepted it. Errors: of writing; timeout if a FIFO gets no reader
Result<void> write_output(const std::filesystem::path& path, std::string_view text);
/// Checks the output once more, and writes it.
Result<void> replace_output(const Output& output, std::string_view text);
/// For text without a format: also stores its digest in an extended attribute, where possible.
Result<void> write_tagged_output(const std::filesystem::path& path, std::string_view text);

} // namespace promtact::harness
