// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Small answers of /proc and /sys.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>

namespace promtact::gates {

/// The file's trimmed text; "unknown" if it is empty or cannot be read.
std::string fact_or_unknown(const std::filesystem::path& path);

/// From the text of /proc/cpuinfo on x86 or arm64; "unknown" otherwise.
std::string cpu_vendor_of(std::string_view cpuinfo);
std::string cpu_model_of(std::string_view cpuinfo);

/// The directory, or its nearest parent that exists; canonical if possible.
std::filesystem::path nearest_existing(const std::filesystem::path& directory);

} // namespace promtact::gates
