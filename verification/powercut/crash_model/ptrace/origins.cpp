// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <fcntl.h>

#include "origins_internal.hpp"

namespace promtact::crash_model::traced {

void Origins::add(const std::string& host, const struct stat& status) {
    by_copy_[host] = &(by_host_[host] = {host, status, host});
}

void Origins::drop(const std::string& host) {
    std::erase_if(twins_, [&](const auto& twin) { return twin.second->host == host; });
    by_copy_.erase(host);
    by_host_.erase(host);
}

const Origin* Origins::of_host(const std::string& host) const {
    const auto found = by_host_.find(host);
    return found == by_host_.end() ? nullptr : &found->second;
}

const Origin* Origins::of_copy(const std::string& path) const {
    const auto found = by_copy_.find(path);
    return found == by_copy_.end() ? nullptr : found->second;
}

const Origin* Origins::of_twin(const struct stat& status) const {
    const auto found = twins_.find({status.st_dev, status.st_ino});
    return found == twins_.end() ? nullptr : found->second;
}

const Origin* Origins::of_unnamed(ino_t copy) const {
    const auto found = unnamed_.find(copy);
    return found == unnamed_.end() ? nullptr : found->second;
}

void Origins::expect_removal(const std::string& path, const std::string& copy) {
    constexpr std::size_t held_max = 64; // descriptors are scarce
    struct stat status {};
    if (::lstat(copy.c_str(), &status) != 0) return;
    unnamed_.erase(status.st_ino);
    const auto found = by_copy_.find(path);
    if (found == by_copy_.end()) return;
    Origin& origin = *found->second;
    origin.last = status;
    unnamed_[status.st_ino] = &origin;
    if (!origin.written || origin.held) return;
    origin.held = UniqueFd(::open(copy.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
    held_.push_back(&origin);
    if (held_.size() <= held_max) return;
    held_.front()->held.reset();
    held_.pop_front();
}

void Origins::note_write(const std::string& path) {
    const auto found = by_copy_.find(path);
    if (found == by_copy_.end()) return;
    Origin& origin = *found->second;
    origin.written = true;
    if (S_ISREG(origin.status.st_mode) && origin.status.st_nlink > 1)
        twins_[{origin.status.st_dev, origin.status.st_ino}] = &origin;
}

void Origins::note_link(const std::string& from, const std::string& to) {
    if (!by_copy_.contains(from)) return;
    by_copy_[to] = by_copy_.at(from);
    linked_ = true;
}

Origins::Names Origins::extract(const std::string& path) {
    const auto first = by_copy_.lower_bound(path + '/');
    const auto end = by_copy_.lower_bound(path + char{'/' + 1});
    Names names(first, end);
    by_copy_.erase(first, end);
    names.insert(by_copy_.extract(path));
    return names;
}

void Origins::insert(const Names& names, const std::string& from, const std::string& to) {
    for (const auto& [path, origin] : names) {
        origin->now = to + path.substr(from.size());
        by_copy_[origin->now] = origin;
    }
}

void Origins::note_rename(const std::string& from, const std::string& to, bool exchanges) {
    if (!exchanges) note_removal(to);
    const Names moved = extract(from);
    insert(extract(to), to, from);
    insert(moved, from, to);
}

void Origins::note_removal(const std::string& path) {
    for (const auto& name : extract(path)) {
        const auto other =
            linked_ ? std::ranges::find(by_copy_, name.second, &Names::value_type::second)
                    : by_copy_.end();
        name.second->removed = other == by_copy_.end();
        if (!name.second->removed) name.second->now = other->first;
    }
}

} // namespace promtact::crash_model::traced
