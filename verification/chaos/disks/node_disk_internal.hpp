// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The modelled disk under one node's data directory, and the disk faults that act on it.
#pragma once

#include <map>

#include <promtact/base/os/process.hpp>
#include <promtact/block/volume.hpp>
#include <promtact/chaos/run.hpp>

#include "disk_support_internal.hpp"

namespace promtact::chaos {

/// The value of `cluster.disk.fileSystem`.
inline constexpr std::string_view posix_file_system = "posix";

/// Used by the thread that created it, which moves into a private mount namespace.
class NodeDisk {
  public:
    /// Lifetime: the plan outlives the disk.
    static Result<std::unique_ptr<NodeDisk>>
    create(const Plan& plan, const std::filesystem::path& out, std::uint32_t node);
    NodeDisk(const NodeDisk&) = delete;
    NodeDisk& operator=(const NodeDisk&) = delete;
    virtual ~NodeDisk() = default;

    [[nodiscard]] virtual const std::filesystem::path& data() const = 0;
    /// Errors: the model has failed, so nothing that follows is the node's fault
    virtual Result<void> healthy() = 0;
    /// Call this for each program that writes to data(), after Machine::place(). Otherwise `posix`
    /// does not see its sync() and syncfs(). Lifetime: the disk outlives the options.
    virtual void watch(process::Options& /*program*/) {}
    /// Adds a warning for each way in which a program could tell this disk from a real one.
    virtual void report_differences(Observed& /*report*/) const {}
    /// Makes all that is in data() durable. A syncfs() of our own would not reach `posix`.
    virtual Result<void> sync() = 0;
    /// The files so far are ours. A fault fires only once the node has changed something.
    virtual Result<void> mark_unused() = 0;

    /// Faults start and end at the next apply(), after the power cuts of the same step.
    /// Requires: a block device
    virtual void start(std::uint32_t /*id*/, DiskAction /*action*/, const DiskParams& /*params*/) {
        PROMTACT_ASSERT(false);
    }
    virtual void stop(std::uint32_t /*id*/) { PROMTACT_ASSERT(false); }
    /// Also updates the counters, so call it in every step.
    virtual Result<void> apply() { return {}; }
    /// Adds what a fault did here.
    virtual void count(std::uint32_t id, FaultReport& report) const;

    /// A cut is power_off(), SIGKILL to the disk's users, release(), their exit, and power_on().
    virtual void power_off() = 0;
    virtual void release() = 0;
    /// `id` is that of the power fault; without one, the disk keeps all that it has received.
    /// Errors: corrupt if the file system does not mount; busy
    virtual Result<void> power_on(std::optional<std::uint32_t> id) = 0;

    // Any thread may call these. None of them waits for the disk.
    /// Grows between two cuts: the write requests, or the recorded operations on `posix`.
    [[nodiscard]] virtual std::uint64_t writes() const = 0;
    /// What a cut could lose now in the disk's cache, or in the `posix` model.
    [[nodiscard]] virtual std::uint64_t unflushed_bytes() const = 0;
    /// Leaves the next sync unanswered until release_sync() or a power cut, after which it has had
    /// no effect. A block device passes over flushes that have nothing to write. While a sync is
    /// held, any use of data() may block, also listing it.
    virtual void hold_next_sync() = 0;
    [[nodiscard]] virtual bool holds_sync() const = 0;
    /// Also withdraws a hold that no sync has met.
    virtual void release_sync() = 0;

    /// A process may be waiting for the disk for as long as the schedule says, and cannot die.
    [[nodiscard]] virtual bool may_block() const = 0;
    /// A fault delays or fails requests now.
    [[nodiscard]] virtual bool impaired() const { return false; }
    /// An `eio` fault has ended and left a file system that must be mounted again.
    [[nodiscard]] virtual bool needs_remount() const { return false; }
    /// The node has read a flipped bit, or lost what it had flushed.
    [[nodiscard]] virtual bool damaged() const { return false; }

    /// Ends the faults, and saves the disk as the last cut left it to disks/N.img.
    virtual void save() { release_sync(); }

  protected:
    NodeDisk(const Plan& plan, std::filesystem::path out, std::uint32_t node)
        : plan_(&plan), out_(std::move(out)), node_(node) {}
    [[nodiscard]] std::uint64_t seed_of_cut(std::uint32_t id) const;
    /// For count(). `used`: the node has had files here.
    void record_cut(
        std::uint32_t id, bool used, const block::Cut& cut, std::vector<std::string> changes);

    const Plan* plan_;
    std::filesystem::path out_;
    std::uint32_t node_;

  private:
    std::map<std::uint32_t, FaultReport> cuts_{};
};

/// The two kinds that NodeDisk::create() chooses from.
Result<std::unique_ptr<NodeDisk>>
block_disk(const Plan& plan, const std::filesystem::path& out, std::uint32_t node);
Result<std::unique_ptr<NodeDisk>>
posix_disk(const Plan& plan, const std::filesystem::path& out, std::uint32_t node);

} // namespace promtact::chaos
