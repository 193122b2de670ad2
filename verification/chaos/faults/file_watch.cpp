// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cstring>

#include <sys/inotify.h>
#include <unistd.h>

#include <promtact/base/os/list_directory.hpp>

#include "file_watch_internal.hpp"

namespace promtact::chaos {

Result<FileWatch> FileWatch::open(bool writes) {
    UniqueFd fd(::inotify_init1(IN_NONBLOCK | IN_CLOEXEC));
    if (!fd) return Error::from_errno(errno, "watch files (see fs.inotify.max_user_instances)");
    return FileWatch(std::move(fd), writes);
}

Result<void> FileWatch::wake_on_writes(const std::filesystem::path& directory) {
    if (::inotify_add_watch(fd(), directory.c_str(), IN_MODIFY) >= 0) return {};
    return Error::from_errno(errno, "watch " + directory.string());
}

// What a new directory holds was created before it could be watched, and is reported as that.
Result<void> FileWatch::add(const Tops& tops, Directory top, bool is_new) {
    const std::uint32_t mask =
        IN_CREATE | IN_DELETE | IN_MOVE | IN_ONLYDIR | IN_DONT_FOLLOW | (writes_ ? IN_MODIFY : 0);
    for (std::vector<Directory> pending{std::move(top)}; !pending.empty();) {
        const Directory directory = std::move(pending.back());
        pending.pop_back();
        const std::filesystem::path& store = directory.in_layer ? tops.layer : tops.volumes;
        const std::filesystem::path path = directory.path.starts_with('/')
                                               ? store / directory.path.substr(1)
                                               : tops.data / directory.path;
        const int watch = ::inotify_add_watch(fd(), path.c_str(), mask);
        if (watch < 0 && (errno == ENOSPC || errno == ENOMEM))
            return Error::from_errno(errno, "watch files (see fs.inotify.max_user_watches)");
        if (watch < 0) continue; // it is gone again
        const bool first = directories_.insert_or_assign(watch, directory).second;
        if (directory.path.empty()) followed_.insert(directory.node);
        for (const std::string& name : list_directory(path).value_or(std::vector<std::string>{})) {
            const std::string below = directory.path + name;
            if (is_new && first) events_.push_back({EventKind::create, directory.node, below});
            std::error_code gone;
            if (is_directory(std::filesystem::symlink_status(path / name, gone)))
                pending.push_back({directory.node, below + "/", directory.in_layer});
        }
    }
    return {};
}

Result<void> FileWatch::follow(std::uint32_t node, const Tops& tops) {
    if (!followed_.contains(node)) {
        PROMTACT_TRY(add(tops, {.node = node}, false));
        PROMTACT_TRY(add(tops, {node, "/"}, false));
        if (!tops.layer.empty()) PROMTACT_TRY(add(tops, {node, "/", true}, false));
    }
    for (auto& entry : std::exchange(unlisted_, {})) {
        if (entry.first.node == node) {
            PROMTACT_TRY(add(tops, std::move(entry.first), entry.second));
        } else {
            unlisted_.push_back(std::move(entry));
        }
    }
    return {};
}

void FileWatch::translate(
    int watch, std::uint32_t mask, std::uint32_t cookie, std::string_view name) {
    if ((mask & IN_Q_OVERFLOW) != 0) followed_.clear(); // new directories may have been missed
    const auto found = directories_.find(watch);
    if (found == directories_.end()) return;
    const std::uint32_t node = found->second.node;
    const std::string path = found->second.path + std::string(name);
    if ((mask & IN_IGNORED) != 0) {
        if (path.empty()) followed_.erase(node);
        directories_.erase(found);
        return;
    }
    if ((mask & IN_MOVED_FROM) != 0) moved_ = {cookie, path};
    if ((mask & IN_MOVED_TO) != 0) {
        events_.push_back(
            {EventKind::rename, node, path, moved_.first == cookie ? moved_.second : ""});
    }
    if ((mask & IN_CREATE) != 0) events_.push_back({EventKind::create, node, path});
    if ((mask & IN_DELETE) != 0) events_.push_back({EventKind::unlink, node, path});
    if ((mask & IN_MODIFY) != 0) events_.push_back({EventKind::write, node, path});
    // Watching a renamed directory again corrects the paths below it.
    if ((mask & IN_ISDIR) != 0 && (mask & (IN_CREATE | IN_MOVED_TO)) != 0) {
        unlisted_.emplace_back(
            Directory{node, path + "/", found->second.in_layer}, (mask & IN_CREATE) != 0);
    }
}

void FileWatch::forget(std::uint32_t node) {
    drain();
    followed_.erase(node);
    std::erase_if(unlisted_, [node](const auto& entry) { return entry.first.node == node; });
    std::erase_if(directories_, [&](const auto& entry) {
        if (entry.second.node == node) ::inotify_rm_watch(fd(), entry.first);
        return entry.second.node == node;
    });
}

void FileWatch::drain() {
    constexpr int reads_max = 64; // a busy node must not hold up the faults
    std::array<char, 16'384> buffer{};
    for (int reads = 0; reads < reads_max; ++reads) {
        const ssize_t size = ::read(fd(), buffer.data(), buffer.size());
        if (size <= 0) break;
        for (std::size_t at = 0; at < static_cast<std::size_t>(size);) {
            inotify_event event{};
            std::memcpy(&event, &buffer[at], sizeof event);
            at += sizeof event;
            translate(event.wd, event.mask, event.cookie, event.len == 0 ? "" : &buffer[at]);
            at += event.len;
        }
    }
}

void FileWatch::read(std::vector<Event>& events) {
    drain();
    std::ranges::move(events_, std::back_inserter(events));
    events_.clear();
}

} // namespace promtact::chaos
