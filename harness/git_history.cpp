// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "git_history.hpp"

#include <set>
#include <sstream>

#include <promtact/base/os/process.hpp>

namespace promtact::harness {
namespace {

bool is_commit(std::string_view text) {
    return text.size() == 40 &&
           text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

} // namespace

GitHistory::GitHistory(std::filesystem::path root) : root_(std::move(root)) {}

GitHistory::Answer GitHistory::git(std::vector<std::string> arguments) const {
    // Paths are shown as they are, and a hostile configuration may not start programs.
    std::vector<std::string> words{"git",          "-C",
                                   root_.string(), "--no-optional-locks",
                                   "-c",           "core.quotePath=false",
                                   "-c",           "core.fsmonitor=false"};
    words.insert(words.end(), arguments.begin(), arguments.end());
    // A list of commits takes 41 bytes for each, so 1 GiB holds 26 million.
    auto ran = process::run({.argv = std::move(words)}, {.output_max = std::size_t{1} << 30});
    if (!ran) return {};
    return {.status = ran->exit_code, .output = std::move(ran->out)};
}

bool GitHistory::has_commit(std::string_view commit) {
    if (!is_commit(commit)) return false;
    const auto known = known_.find(commit);
    if (known != known_.end()) return known->second;
    const bool has = git({"cat-file", "-e", std::string(commit) + "^{commit}"}).status == 0;
    known_.emplace(commit, has);
    return has;
}

// Git is asked once, because each start costs more the more results this process has loaded.
const GitHistory::Lineage& GitHistory::lineage() {
    if (lineage_) return *lineage_;
    Lineage& found = lineage_.emplace(Lineage{});
    const Answer listed = git({"rev-list", "--ignore-missing", "HEAD", "--"});
    if (listed.status != 0) return found;
    std::istringstream stream(listed.output);
    for (std::string commit; std::getline(stream, commit);)
        found.commits.insert(commit);
    found.read = true;
    found.complete = git({"rev-parse", "--is-shallow-repository"}).output.starts_with("false");
    return found;
}

gates::Ancestry GitHistory::ancestry(std::string_view commit) {
    const Lineage& head = lineage();
    if (head.commits.contains(commit)) return gates::Ancestry::ancestor;
    // In a full clone a missing commit is a stranger; a shallow one cannot know.
    const bool unrelated = head.complete || (head.read && has_commit(commit));
    return unrelated ? gates::Ancestry::stranger : gates::Ancestry::unknown;
}

std::optional<std::vector<std::string>>
GitHistory::changed_since(std::string_view commit, const std::vector<std::string>& folders) {
    if (!has_commit(commit)) return std::nullopt;
    std::vector<std::string> words{
        "diff", "--name-only", "--no-renames", "--relative", "-z", std::string(commit), "--"};
    words.insert(words.end(), folders.begin(), folders.end());
    const Answer changed = git(words);
    // A new file that is not added yet belongs to the working tree, too.
    std::vector<std::string> more{"ls-files", "--others", "--exclude-standard", "-z", "--"};
    more.insert(more.end(), folders.begin(), folders.end());
    const Answer added = git(more);
    if (changed.status != 0 || added.status != 0) return std::nullopt;
    std::set<std::string> paths;
    std::istringstream stream(changed.output + added.output);
    for (std::string path; std::getline(stream, path, '\0');)
        paths.insert(path);
    return std::vector<std::string>(paths.begin(), paths.end());
}

} // namespace promtact::harness
