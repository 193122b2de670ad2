// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>

#include <fnmatch.h>
#include <sys/stat.h>

#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/path_prefix.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/sandbox/host_file.hpp>
#include <promtact/sandbox/root.hpp>

#include "check_merge_internal.hpp"
#include "outside_internal.hpp"
#include "untested_files_internal.hpp"

namespace promtact::powercut {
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

// Opening a file for writing puts it into a layer too, so only the content shows a change.
bool replaces_original(const sandbox::LayerFile& file, const std::filesystem::path& original) {
    const mode_t mode = sandbox::link_status(original).st_mode;
    if (!S_ISREG(mode)) return S_ISDIR(mode) || S_ISLNK(mode);
    const auto old = read_text_file(original, Bytes{file.bytes().size() + 1});
    return !old || *old != file.bytes();
}

} // namespace

std::map<std::string, std::string>
changed_outside(const sandbox::Layer& before, const sandbox::Layer& after) {
    std::map<std::string, std::string> changed;
    for (const auto& [path, file] : after) {
        const auto old = before.find(path);
        if (S_ISDIR(file.mode) || is_volatile(path)) continue;
        if (old == before.end() || old->second != file)
            changed[path.substr(is_within(path, root_graft) ? root_graft.size() : 0)] = path;
    }
    return changed;
}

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

Result<std::vector<std::string>>
replaced_outside(const Plan& plan, const sandbox::Layer& before, const sandbox::Layer& after) {
    std::set<std::string> names;
    std::optional<sandbox::Root> root;
    for (const auto& [name, path] : changed_outside(before, after)) {
        if (name.ends_with(".log")) continue;
        const sandbox::LayerFile& file = after.at(path);
        if (const auto old = before.find(path); old != before.end()) {
            if (old->second.mode != 0 && old->second.bytes() != file.bytes()) names.insert(name);
            continue;
        }
        const bool in_root = name != path;
        if (in_root && !root) {
            PROMTACT_TRY_ASSIGN(root, sandbox::Root::open(plan.root));
        }
        if (replaces_original(file, in_root ? root->directory.string() + name : name))
            names.insert(name);
    }
    return untested_files(plan, names);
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

} // namespace promtact::powercut
