// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The disk of a sim::Node: one blocking request at a time, beside many asynchronous ones.
//
// A sync reaches the SimDisk when it is issued, because that moment decides what it covers. An
// asynchronous write reaches it when it is due, or in a crash. The disk model keeps whole sectors,
// and needs the writes of one file to complete in the order in which it saw them.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

#include <promtact/base/scenario.hpp>
#include <promtact/engine/sim_disk.hpp>

namespace promtact::sim::detail {

inline constexpr std::string_view async_steps_setting = "asyncSteps";

/// A write, sync_all or sync_dir. The name of a sync_dir is that of directory_tree_internal.hpp, or
/// empty for all directories.
struct AsyncRequest {
    IoKind kind = IoKind::write;
    std::string name{};
    std::uint64_t offset = 0;
    std::string bytes{};
    std::function<void()> done{};
    std::function<void(std::error_code)> failed{};
};

/// Used by the thread of its run.
class NodeDisk {
  public:
    static constexpr std::uint32_t in_flight_max = 1024;

    NodeDisk(disk::Pool& pool, const Scenario& scenario, NodeId node);

    // What the engine needs of a disk.
    void advance(Step now) {
        now_ = now;
        disk_.advance(now);
    }
    void crash();
    void begin(std::uint32_t id, const DiskParams& params) { disk_.begin(id, params); }
    void end(std::uint32_t id) { disk_.end(id); }
    [[nodiscard]] std::uint64_t fired(std::uint32_t id) const { return disk_.fired(id); }

    /// The next crash() ends only the process: what it has issued completes, and stays unsynced.
    void keep_power() { keeps_power_ = true; }
    /// A crash() that keeps none of the unsynced changes.
    void lose_unsynced();
    /// From now on the names form a tree, so a directory that a power cut loses takes its files.
    void hold_tree() { holds_tree_ = true; }
    /// A text that stays with the file through renames and crashes; empty if it has none.
    [[nodiscard]] std::string stamp_of(const std::string& name) const;
    void stamp(const std::string& name, std::string text);

    [[nodiscard]] const disk::DiskModel& model() const { return disk_.model(); }
    /// Carries out a request in no virtual time. Requires: nothing is in flight
    std::int64_t call(const IoOp& op);

    /// Starts the blocking request, which takes at least `steps`. Its id must be 0.
    void submit(const IoOp& op, std::uint64_t steps);
    /// The result of the blocking request, once it has completed.
    std::optional<std::int64_t> take_result();
    /// Whether a blocking write or truncation of the file must wait for asynchronous writes.
    [[nodiscard]] bool must_wait(const std::string& name, const IoOp& op) const;

    /// The file number under which the file is open for asynchronous requests, if it is.
    [[nodiscard]] std::optional<std::uint32_t> number_of(const std::string& name) const;
    /// A file number for the caller to open the file under.
    std::uint32_t reserve_number(const std::string& name);
    /// Requires: number_of(request.name) unless it syncs the directory; in_flight() < in_flight_max
    void issue(AsyncRequest request);
    [[nodiscard]] std::size_t in_flight() const { return flights_.size(); }
    /// Moves the asynchronous requests on, and passes on the completions. False after an I/O error
    /// that the request has no handler for.
    bool progress(const std::function<void(std::function<void()>)>& completed);

  private:
    struct Flight {
        AsyncRequest request{};
        std::uint64_t id = 0;
        std::uint32_t file = 0;
        std::uint32_t inode = disk::DiskModel::npos;
        Step due{};
        bool submitted = false;
    };
    struct OpenFile {
        std::string name{};
        std::uint32_t inode = 0;
    };

    void submit_after(const IoOp& op, std::uint64_t steps);
    void submit(Flight& flight, std::uint64_t steps);
    [[nodiscard]] bool may_submit(const Flight& write) const;
    void reap();
    void forget_requests();

    engine::SimDisk disk_;
    ChoiceStream latencies_;
    std::uint64_t steps_max_;
    Step now_{};
    std::uint64_t issued_ = 0;
    bool keeps_power_ = false;
    bool holds_tree_ = false;
    std::map<std::uint32_t, std::string> stamps_{}; // by inode

    // Lost in a crash.
    std::list<Flight> flights_{};  // in the order of issue; the SimDisk points into them
    std::vector<OpenFile> open_{}; // by file number - 1
    std::vector<IoDone> reaped_{}; // of flights
    std::optional<std::int64_t> result_{};
    bool blocking_change_ = false; // the blocking request is a write or truncation in flight
};

} // namespace promtact::sim::detail
