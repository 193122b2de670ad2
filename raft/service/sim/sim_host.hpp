// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A replica's Host in virtual time. The files outside the directories of the Drive are only ever
// replaced atomically and durably, and are kept in a map.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "disk/host.hpp"
#include "sim/drive.hpp"
#include "sim/world.hpp"

namespace promtact::service_sim {

class SimHost final : public service::Host {
  public:
    SimHost(const World& world, NodeId machine);

    void advance(std::uint64_t steps) { now_ += world_.steps(steps); }
    /// Moves the wall clock, but not the monotonic one.
    void step_wall_clock(Time by) { wall_offset_ += by; }
    /// Empties the data directory. Requires: no replica runs
    void wipe();
    /// False if a directory is missing or the disk is full. Requires: no replica runs here
    bool copy_data_of(SimHost& source);
    [[nodiscard]] Drive& drive() { return drive_; }
    /// The files outside the Drive, by path.
    [[nodiscard]] std::map<std::string, std::string>& files() { return files_; }
    /// Whether a snapshot call can return now.
    [[nodiscard]] bool job_due() const { return now_ >= job_due_; }
    /// Runs the worker's next job if it is due, and says whether it did.
    bool run_worker();
    /// Snapshot calls that begin within `steps` return only after that time.
    void stall_jobs(std::uint64_t steps) { stalled_until_ = now_ + world_.steps(steps); }

    /// The application applies a command, which takes `apply_steps` until the step `slow_until`.
    void spend_apply_time();

    std::uint64_t apply_steps = 0;
    std::uint64_t slow_until = 0;
    std::uint64_t busy_steps = 0; // for which the server still computes
    std::uint64_t quota = 0;
    bool cramped = false;              // it has room for no key at all, until it is wiped
    bool lost_snapshot_volume = false; // snapshots/ cannot be made again, until it is wiped
    bool copied = false;               // its files are a copy, unlike a restored virtual machine's
    std::function<void(service::Event)> on_event{};

    [[nodiscard]] Time now() const override { return now_; }
    [[nodiscard]] Time wall_time() const override;
    wire::ClusterId random_id() override;
    std::unique_ptr<service::Background> background(service::LoopStorage& files) override;
    std::unique_ptr<service::Worker> worker(service::LoopStorage& files) override;
    [[nodiscard]] std::uint64_t default_quota(const std::string& /*directory*/) const override {
        return cramped ? 1 : quota;
    }
    void note(service::Event event) override {
        if (on_event) on_event(event);
    }
    void scale(raft::Options& options) const override;
    void scale(raft_store::StoreOptions& options) const override;
    [[nodiscard]] std::size_t scale_piece(std::size_t /*bytes*/) const override { return 2048; }

    Result<UniqueFd> lock_directory(const std::string& path, bool create) override;
    [[nodiscard]] bool exists(const std::string& path) const override;
    [[nodiscard]] std::optional<service::FileFacts>
    examine(const std::string& path) const override {
        return drive_.examine(path);
    }
    [[nodiscard]] Result<std::vector<std::string>> list(const std::string& path) const override;
    [[nodiscard]] Result<std::string> read_file(const std::string& path) const override;
    [[nodiscard]] Result<service::InputFile> open_file(const std::string& path) const override;
    Result<void> publish_file(
        const std::string& path, const std::function<Result<void>(const service::Append&)>& write,
        const std::function<Result<void>(const std::string&)>& check) override;
    Result<void> write_file(const std::string& path, std::string_view text) override;
    service::PendingWrite
    overwrite(const std::string& path, std::uint64_t offset, std::string bytes) override;
    [[nodiscard]] bool is_linked(const std::string& path) const override {
        return drive_.is_linked(path);
    }
    Result<void> copy_file(const std::string& from, const std::string& to) override;
    Result<void> remove_file(const std::string& path) override;
    Result<void> reset_directory(const std::string& path) override;
    Result<void> rename(const std::string& from, const std::string& to) override;
    Result<std::unique_ptr<Storage>>
    open_directory(const std::string& path, bool read_only) override;
    [[nodiscard]] bool was_copied(const std::string& /*directory*/) const override {
        return copied;
    }
    Result<void> record_location(const std::string& /*directory*/) override {
        copied = false;
        return {};
    }
    Result<std::string_view> open_storage(
        const std::string& directory, service::IoMode mode, std::span<std::byte> arena,
        service::LoopStorage& wal, service::LoopStorage& snapshots) override;
    void await(service::LoopStorage& /*wal*/) override { drive_.disk().hurry(); }

  private:
    class Jobs;
    class SlowWorker;
    struct Work {
        Time due{};
        std::function<void()> job{};
    };
    Result<void> admit(const std::string& path);

    const World& world_;
    Draws draws_;
    Time now_ = std::chrono::hours(1);
    Time wall_offset_{};
    Time job_due_ = Time::max();
    Time stalled_until_{};
    std::deque<Work> work_{};
    Drive drive_;
    std::map<std::string, std::string> files_{};
};

} // namespace promtact::service_sim
