// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <utility>

#include <sys/stat.h>
#include <unistd.h>

#include "file_watch_internal.hpp"

namespace promtact::powercut {

void FileWatch::start(const sandbox::Overlay& view, const std::string& skipped) {
    take(); // by other commands
    for (const auto& [path, file] : view.layer()) {
        const std::uint32_t events = S_ISREG(file.mode) ? events_ : events_ & removal_events;
        if (file.mode == 0 || events == 0 || sandbox::is_within(path, skipped)) continue;
        if (!queue_) queue_ = UniqueFd(::inotify_init1(IN_NONBLOCK | IN_CLOEXEC));
        const int watch = ::inotify_add_watch(
            queue_.get(), view.reach(path).c_str(), events | IN_ONESHOT | IN_DONT_FOLLOW);
        watched_.emplace(watch, path);
    }
}

FileEvents FileWatch::take() {
    std::map<int, std::uint32_t> fired{{-1, IN_ACCESS}};
    bool overflowed = false;
    inotify_event event{}; // that of a watched file has no name
    while (queue_ && ::read(queue_.get(), &event, sizeof event) > 0) {
        if ((event.mask & events_) != 0) fired.emplace(event.wd, event.mask);
        if ((event.mask & IN_Q_OVERFLOW) != 0) overflowed = true;
    }
    FileEvents events;
    for (const auto& [watch, path] : std::exchange(watched_, {})) {
        const auto first = fired.find(overflowed && !fired.contains(watch) ? -1 : watch);
        if (first != fired.end()) events[path] = first->second;
    }
    return events;
}

} // namespace promtact::powercut
