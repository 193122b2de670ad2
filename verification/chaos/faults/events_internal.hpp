// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Collects the events of a running cluster, for triggers and for the feedback of a search.
#pragma once

#include <deque>

#include "file_watch_internal.hpp"
#include "nodes/nodes_internal.hpp"
#include "probe_files_internal.hpp"

namespace promtact::chaos {

/// It looks only for what the plan or the options ask for. Used by the thread that runs the nodes.
class Events {
  public:
    Events(const Plan& plan, const RunOptions& options, Nodes& nodes);

    /// What has happened since the last call. The first call only starts to look.
    Result<std::vector<Event>> collect(std::uint64_t now_ns);
    /// Sleeps for at most this long. `alert` ends the sleep at a log line or a file operation, and
    /// a sync on one of `syncing` always does. That sync stays in flight until release_sync().
    void wait(std::uint64_t ns, bool alert, const std::vector<std::uint32_t>& syncing);
    void release_sync(std::uint32_t node);
    /// The node's data has been mounted anew.
    void remounted(std::uint32_t node);
    /// After a kill or a cut: the last changes to names that the node made in the second before it,
    /// such as "removed `log`, created `tmp`". Empty if there were none. Each is returned once.
    std::string take_last_operations(std::uint32_t node, std::uint64_t now_ns);
    /// Watches new directories. Requires: no sync is held
    Result<void> follow_files();

    /// Without the calls on probe files.
    [[nodiscard]] std::vector<SeenEvent> seen() const;

  private:
    struct Log {
        std::uint32_t node = 0;
        std::filesystem::path file{};
        UniqueFd fd{};
        std::string partial{}; // the start of a line
    };
    struct Activity {
        std::deque<std::pair<std::uint64_t, Event>> names{}; // the last changes, with their times
        std::optional<std::uint64_t> write_ns{};             // of the last write to a file
        std::optional<std::uint64_t> disk_writes{};
    };
    struct Counts {
        std::map<std::uint32_t, std::uint64_t> next_ns{}; // by node: when to list another
        std::map<std::uint32_t, std::uint64_t> by_node{};
    };
    [[nodiscard]] bool wanted(EventKind kind) const { return wanted_.contains(kind); }
    Result<void> start();
    static void read_lines(Log& log, std::vector<Event>& events);
    void read_files(std::uint64_t now_ns);
    void note_disk_writes(std::uint64_t now_ns, std::vector<Event>& events);
    Result<void> note_states(std::vector<Event>& events);
    void remember(const Event& event, std::uint64_t now_ns);

    const Plan& plan_;
    const RunOptions& options_;
    Nodes& nodes_;
    std::set<EventKind> wanted_{};
    bool started_ = false;
    bool needs_files_ = false; // otherwise they are watched only to explain a failure
    std::optional<FileWatch> files_{};
    std::vector<Event> file_events_{};             // that collect() has yet to return
    std::map<std::uint32_t, Activity> activity_{}; // by node
    std::vector<Log> logs_{};
    std::set<std::uint32_t> unready_{};
    std::set<std::uint32_t> holding_{};
    std::vector<std::uint32_t> leaders_{}; // the last one of each role
    std::vector<SeenEvent> seen_{};
    std::map<std::pair<EventKind, std::string>, Counts> seen_counts_{};
    ProbeFiles probes_{};
};

} // namespace promtact::chaos
