// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <utility>

#include <promtact/base/os/read_file.hpp>

#include "check_changes_internal.hpp"

namespace promtact::powercut {
namespace {

bool hides_the_host(const sandbox::Layer& layer, const std::string& path) {
    return std::ranges::any_of(parents_of(path), [&](const std::string& parent) {
        return layer.contains(parent) &&
               (layer.at(parent).replaces || !S_ISDIR(sandbox::link_status(parent).st_mode));
    });
}

sandbox::Delivery file_in(const sandbox::Overlay& view, const std::string& path) {
    const std::string at = view.reach(path);
    if (view.layer().contains(path)) return {view.layer().at(path), sandbox::attributes_of(at)};
    const struct stat status = sandbox::link_status(at);
    if (!S_ISDIR(status.st_mode)) return {};
    return {{status.st_mode, status.st_uid, status.st_gid}, sandbox::attributes_of(at)};
}

// A file is only as private as its directories. A layer does not show that one got an ACL.
void add_parents(CheckChanges& check, const sandbox::Overlay& view) {
    std::set<std::string> parents;
    for (const auto& [path, change] : check.paths) {
        for (const std::string& parent : parents_of(path))
            if (!check.paths.contains(parent)) parents.insert(parent);
    }
    for (const std::string& path : parents) {
        PathChange parent{.rest = file_in(view, path), .implied = view.layer().contains(path)};
        const sandbox::Attributes& attributes = parent.rest.attributes;
        if (!parent.implied && std::ranges::includes(sandbox::attributes_of(path), attributes))
            continue;
        parent.digest = digest_of(parent.rest.file);
        parent.on_host = sandbox::link_status(path).st_mode != 0;
        check.paths[path] = parent;
    }
}

void find_hard_links(CheckChanges& check, const sandbox::Overlay& view) {
    std::map<std::pair<dev_t, ino_t>, std::string> names;
    for (auto& [path, change] : check.paths) {
        const struct stat status = sandbox::link_status(view.upper_path(path));
        if (!S_ISREG(status.st_mode) || status.st_nlink < 2) continue;
        const auto [first, fresh] = names.emplace(std::pair(status.st_dev, status.st_ino), path);
        if (!fresh) change.rest.same_as = first->second;
    }
}

void drop_content(PathChange& change) {
    change.rest.file.content.reset();
    change.dropped = true;
}

} // namespace

std::vector<std::string> parents_of(std::string path) {
    PROMTACT_ASSERT(path.starts_with('/'));
    std::vector<std::string> parents;
    while (path.rfind('/') > 0)
        parents.push_back(path.erase(path.rfind('/')));
    return parents;
}

bool fits_host_directory(const std::string& path, std::uint32_t mode) {
    const mode_t host = sandbox::link_status(path).st_mode;
    return host == 0 || (S_ISDIR(host) && (host & ~mode & 0055U) == 0);
}

std::uint64_t digest_of(const sandbox::LayerFile& file) {
    return file.mode == 0 ? 0 : std::hash<std::string_view>()(file.bytes()) + file.mode;
}

std::string_view PathChange::added() const {
    return dropped ? "" : rest.file.bytes().substr(found_bytes - host_prefix.size());
}

sandbox::Delivery PathChange::whole() const {
    sandbox::Delivery all = rest;
    if (host_prefix.empty()) return all;
    std::string content = std::string(host_prefix).append(rest.file.bytes());
    // Shared only because a layer's content is.
    all.file.content = std::make_shared<const std::string>(std::move(content));
    return all;
}

void CheckChanges::withhold(Withheld why, const std::string& path) {
    if (withheld) return;
    withheld = why;
    culprit = path;
}

CheckJournal::CheckJournal(std::uint64_t bytes_max) : bytes_max_(bytes_max) {
    ::clock_gettime(CLOCK_REALTIME, &began);
}

// Every check has a copy of the host's whole log, which is stored once.
void CheckJournal::split_content(
    const std::string& path, const sandbox::Layer& before, PathChange& change) {
    const auto read_host = [&]() -> std::string {
        if (!change.on_host || !S_ISREG(sandbox::link_status(path).st_mode)) return "";
        return read_text_file(path, Bytes{bytes_max_}).value_or("");
    };
    std::optional<std::string>& host = histories[path].host;
    if (!host && change.on_host) host = read_host();
    const std::string_view original = host && change.on_host ? std::string_view(*host) : "";
    const std::string_view after = change.rest.file.bytes();
    std::string_view found = original;
    std::string edited;
    if (before.contains(path)) {
        found = before.at(path).bytes();
    } else if (sandbox::changed_since(path, began)) {
        // Another program may have added lines since the check took its copy.
        edited = read_host();
        if (!after.starts_with(edited)) {
            edited.erase(std::ranges::mismatch(edited, after).in1, edited.end());
            edited.resize(edited.rfind('\n') + 1);
        }
        found = edited;
    }
    change.restarted = !after.starts_with(found);
    change.found_bytes = change.restarted ? 0 : found.size();
    if (change.restarted || original.empty() || !found.starts_with(original)) return;
    change.host_prefix = original;
    // Shared only because a layer's content is.
    change.rest.file.content = std::make_shared<const std::string>(after.substr(original.size()));
}

std::optional<PathChange> CheckJournal::read(
    const std::string& path, const sandbox::Layer& before, const sandbox::Overlay& view) {
    const sandbox::Layer& layer = view.layer();
    const auto is_gone = [&](const std::string& parent) {
        return !S_ISDIR(sandbox::link_status(view.reach(parent)).st_mode);
    };
    const bool inherited = before.contains(path);
    if (!layer.contains(path) && (!inherited || std::ranges::any_of(parents_of(path), is_gone)))
        return std::nullopt;
    PathChange change{file_in(view, path)};
    sandbox::Delivery& rest = change.rest;
    if (S_ISSOCK(change.mode())) return std::nullopt; // its server has ended
    const struct stat host = sandbox::link_status(path);
    History& history = histories[path];
    history.on_host = history.on_host || host.st_mode != 0;
    change.on_host = history.on_host && !hides_the_host(layer, path);
    change.digest = digest_of(rest.file);
    if (inherited && rest.attributes.empty() && before.at(path).mode == change.mode()) {
        // A layer has none.
        rest.attributes = history.latest != nullptr ? history.latest->rest.attributes
                                                    : sandbox::attributes_of(path);
    }
    if (!S_ISREG(change.mode())) return change;
    split_content(path, before, change);
    const bool only_opened = change.on_host && !inherited && !change.restarted &&
                             change.added().empty() &&
                             rest.file.modified_ns == sandbox::nanoseconds_of(host.st_mtim) &&
                             sandbox::link_status(view.reach(path)).st_nlink == 1 &&
                             sandbox::has_rights(path, rest.file, rest.attributes);
    if (only_opened) return std::nullopt;
    return change;
}

// The largest old version goes first, as it is most likely that of a copy and not of a log.
void CheckJournal::account_for(const std::string& path, PathChange& change) {
    History& history = histories[path];
    ++history.checks;
    if (PathChange* old = std::exchange(history.latest, &change)) {
        const std::size_t size = old->rest.file.bytes().size();
        latest_bytes_ -= size;
        older_bytes_ += size;
        if (size > 0) older_.emplace(size, old);
    }
    if (latest_bytes_ + change.rest.file.bytes().size() > bytes_max_) drop_content(change);
    latest_bytes_ += change.rest.file.bytes().size();
    while (older_bytes_ > bytes_max_ / 8) {
        PROMTACT_ASSERT(!older_.empty());
        older_bytes_ -= older_.begin()->first;
        drop_content(*older_.begin()->second);
        older_.erase(older_.begin());
    }
}

bool CheckJournal::add(
    CheckChanges check, const std::set<std::string>& paths, const sandbox::Layer& before,
    const sandbox::Overlay& view) {
    for (const std::string& path : paths)
        if (auto change = read(path, before, view)) check.paths[path] = *std::move(change);
    if (check.paths.empty()) return false;
    find_hard_links(check, view);
    add_parents(check, view);
    check.number = checks.size() + 1;
    for (auto& [path, change] : checks.emplace_back(std::move(check)).paths)
        account_for(path, change);
    return true;
}

} // namespace promtact::powercut
