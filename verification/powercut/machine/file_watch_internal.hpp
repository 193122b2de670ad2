// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a command does to the files that it finds in an overlay.
#pragma once

#include <sys/inotify.h>

#include <promtact/sandbox/overlay.hpp>

namespace promtact::powercut {

/// Reading through a mapping shows only when the file is closed.
inline constexpr std::uint32_t read_events = IN_ACCESS | IN_CLOSE_NOWRITE;
inline constexpr std::uint32_t removal_events = IN_DELETE_SELF | IN_MOVE_SELF;
inline constexpr std::uint32_t write_events = IN_MODIFY | removal_events;

/// An inotify event for each path that had one.
using FileEvents = std::map<std::string, std::uint32_t>;

/// Notes the first of `events` for each file, and only removals for a directory. For one thread.
class FileWatch {
  public:
    explicit FileWatch(std::uint32_t events) : events_(events) {}

    /// Watches the files of the view's layer, except those below `skipped`.
    void start(const sandbox::Overlay& view, const std::string& skipped);
    /// In doubt a file counts as read, which keeps more from the host.
    FileEvents take();

  private:
    std::uint32_t events_;
    UniqueFd queue_{};
    std::multimap<int, std::string> watched_{}; // by watch, or -1 if none could be set
};

} // namespace promtact::powercut
