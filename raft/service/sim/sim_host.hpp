// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A replica's Host in virtual time. The WAL and the snapshots share one SimDisk. The few files
// beside them are only ever replaced atomically and durably, and are kept in a map.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <promtact/base/split_storage.hpp>
#include <promtact/engine/sim_disk.hpp>

#include "disk/host.hpp"
#include "sim/world.hpp"

namespace promtact::service_sim {

/// No real directory can be here, so code that bypasses the host fails instead of writing files.
inline constexpr const char* data_directory = "/dev/null/data";

class SimHost final : public service::Host {
  public:
    SimHost(const World& world, NodeId machine);

    void advance(std::uint64_t steps) { now_ += world_.steps(steps); }
    /// Moves the wall clock, but not the monotonic one.
    void step_wall_clock(Time by) { wall_offset_ += by; }
    /// Empties the data directory. Requires: no replica runs
    void wipe();
    [[nodiscard]] engine::SimDisk& disk() { return disk_; }

    [[nodiscard]] Time now() const override { return now_; }
    [[nodiscard]] Time wall_time() const override;
    wire::ClusterId random_id() override;
    std::unique_ptr<service::Background> background(service::LoopStorage& files) override;
    void scale(raft::Options& options) const override;
    void scale(raft_store::StoreOptions& options) const override;

    Result<UniqueFd> lock_directory(const std::string& path, bool create) override;
    [[nodiscard]] bool exists(const std::string& path) const override;
    [[nodiscard]] Result<std::vector<std::string>> list(const std::string& path) const override;
    [[nodiscard]] Result<std::string> read_file(const std::string& path) const override;
    [[nodiscard]] Result<service::Backup> read_backup(const std::string& path) const override;
    Result<void> write_file(const std::string& path, std::string_view text) override;
    Result<void> remove_file(const std::string& path) override;
    Result<void> reset_directory(const std::string& path) override;
    Result<std::string_view> open_storage(
        const std::string& directory, service::IoMode mode, std::span<std::byte> arena,
        service::LoopStorage& wal, service::LoopStorage& snapshots) override;
    void await(service::LoopStorage& /*wal*/) override { disk_.hurry(); }

  private:
    void empty_disk();

    const World& world_;
    Draws draws_;
    Time now_ = std::chrono::hours(1);
    Time wall_offset_{};
    disk::Pool pool_{512};
    engine::SimDisk disk_;
    std::optional<SplitStorage> split_{};
    std::map<std::string, std::string> files_{};
};

} // namespace promtact::service_sim
