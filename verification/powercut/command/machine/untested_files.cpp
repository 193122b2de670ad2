// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>

#include <fnmatch.h>

#include <promtact/base/list_directory.hpp>
#include <promtact/base/path_prefix.hpp>

#include "machine/check_merge_internal.hpp"
#include "machine/untested_files_internal.hpp"

namespace promtact::durability {
namespace {

// Of tools that do not tag their caches.
constexpr std::array tool_caches{
    "*/__pycache__",
    "*/pytest-cache-files-*",
    "*/pytest-of-*",
    "*/go-build",
    "/tmp/go-build[0-9]*",
    "*/go/telemetry",
    "*/.cargo/.global-cache*",
    "*/.cargo/.package-cache*",
    "*/.npm",
    "*/node_modules/.cache",
    "*/node_modules/.vite*",
    "*/node-compile-cache",
    "/tmp/hsperfdata_*"};

// A tag counts only under --test, whose store is in $TMPDIR. A writer's may be a cache itself.
// Cargo offers tests the folder `tmp` of its cache.
bool is_in_tagged_cache(
    const Plan& plan, const std::set<std::string>& written, const std::filesystem::path& file) {
    if (!plan.test) return false;
    std::error_code ignored;
    const std::string project = std::filesystem::weakly_canonical(plan.directory, ignored);
    for (auto at = file; !is_within(project, at.native()) && at.has_relative_path();
         at = at.parent_path()) {
        const std::filesystem::path tag = at / "CACHEDIR.TAG";
        if (written.contains(tag) || file_kind(tag) == FileKind::regular)
            return !is_within(file.native(), (at / "tmp").native());
    }
    return false;
}

} // namespace

std::vector<std::string> untested_files(const Plan& plan, const std::set<std::string>& written) {
    std::vector<std::string> files;
    for (const std::string& path : written) {
        const auto below = written.lower_bound(path + "/");
        const auto matches = [&](const char* glob) {
            return ::fnmatch(glob, path.c_str(), FNM_LEADING_DIR) == 0;
        };
        if ((below == written.end() || !is_within(*below, path)) &&
            std::ranges::none_of(tool_caches, matches) && !is_in_tagged_cache(plan, written, path))
            files.push_back(path);
    }
    return files;
}

std::string remedy_for_untested_files(const Plan& plan) {
    if (plan.test) return "put them in the test's directory";
    return plan.recorder == Recorder::ptrace ? "put them in {data}"
                                             : "list their folders in --volumes";
}

void warn_of_untested_files(const Plan& plan, Report& report) {
    const std::vector<std::string> files =
        untested_files(plan, {report.outside_files.begin(), report.outside_files.end()});
    if (files.empty()) return;
    report.warnings.push_back(
        "the program wrote outside {data}, so these private copies were not tested: " +
        summary_of(files) + ". To test them, " + remedy_for_untested_files(plan) +
        "; to keep a log, list it in --share");
}

} // namespace promtact::durability
