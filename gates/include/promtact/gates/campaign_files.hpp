// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A campaign read in steps. Unlike
// load_campaign(), these accept a campaign that was copied into a folder of any name.
#pragma once

#include <filesystem>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/gates/campaign.hpp>

namespace promtact::gates {

/// A file that matches its line in SHA256SUMS.
struct CheckedFile {
    std::string name{};
    std::string sha256{};
    std::string text{};
};

/// The files that SHA256SUMS lists, without their text. Errors: format
Result<std::vector<CheckedFile>> list_campaign_files(const std::filesystem::path& directory);
/// The text of one of those. Errors: format if it is absent or changed
Result<std::string>
read_listed_file(const std::filesystem::path& directory, const CheckedFile& listed);
/// True for the result of a gate or a benchmark.
bool is_result(const CheckedFile& file);

/// All files but report.html in the order of SHA256SUMS, one of them host.json.
/// Errors: format, with one line for each file that is absent, changed or not listed
Result<std::vector<CheckedFile>> read_campaign_files(const std::filesystem::path& directory);

/// Parses host.json and the results, and keeps the stored verdict.
/// Requires: `files` are from read_campaign_files(). Errors: format
Result<Campaign>
parse_campaign(const std::filesystem::path& directory, std::span<const CheckedFile> files);

} // namespace promtact::gates
