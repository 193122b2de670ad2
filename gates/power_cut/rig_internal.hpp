// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Modelled disks with one kind of file system, and the schedules by which their power is cut.
//
// Most subjects run in this process and outlive the cut: the disk goes on answering, and discards
// their writes afterwards. An acknowledgement therefore counts only if powered() is still true
// after it was received.
#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <promtact/base/os/sys.hpp>
#include <promtact/base/result.hpp>
#include <promtact/block/volume.hpp>

#include "body_internal.hpp"

namespace promtact::gates::power_cut {

struct Tally {
    std::uint64_t cuts = 0;
    std::uint64_t with_unflushed_data = 0;
    std::uint64_t inside_flush = 0;
    std::uint64_t with_torn_writes = 0;
    std::uint64_t during_recovery = 0;
    std::uint64_t acknowledged = 0;

    void add(const Tally& other);
    /// Why these cuts prove nothing; empty if they do.
    [[nodiscard]] std::string vacuity() const;
};

/// Used by one thread. powered() may be called from any.
class Rig {
  public:
    static constexpr std::size_t disks = 3;

    /// Lifetime: `scratch` outlives the rig.
    Rig(std::filesystem::path scratch, block::FileSystem kind, std::uint64_t seed);

    /// Requires: fresh_directory() has succeeded for this disk
    block::Volume& disk(std::size_t index = 0) { return volumes_[index]; }
    [[nodiscard]] bool powered() const noexcept { return volumes_.front().powered(); }
    [[nodiscard]] const std::filesystem::path& scratch() const noexcept { return scratch_; }
    /// The next seeded number below `bound`.
    std::uint64_t draw(std::uint64_t bound);

    /// Empties the disk and returns a new, durable directory on it. `neighbours` files are created
    /// after it: ext4 syncs inodes by the block, so a file's fate depends on those next to it.
    Result<std::filesystem::path> fresh_directory(std::uint64_t neighbours, std::size_t index = 0);
    /// Makes everything written to the disk so far durable.
    Result<void> sync(std::size_t index = 0);
    /// Cuts the power of the first `count` disks if it is still on, and mounts them again.
    /// Without `keep`, the surviving writes are drawn for each disk.
    Result<void> reboot(std::optional<block::Keep> keep, std::size_t count = 1);

    /// Set once the rig itself has failed, which says nothing about the subject.
    [[nodiscard]] const std::optional<Error>& broken() const noexcept { return broken_; }

    Tally tally{};

  private:
    Error fail(Error error);

    std::filesystem::path scratch_;
    block::FileSystem kind_;
    std::uint64_t seed_;
    std::uint64_t draws_ = 0;
    std::vector<block::Volume> volumes_{};
    std::optional<Error> broken_{};
};

/// A store that is written continuously and remembers what was acknowledged.
class Workload {
  public:
    Workload() = default;
    Workload(const Workload&) = delete;
    Workload& operator=(const Workload&) = delete;
    virtual ~Workload() = default;

    /// Opens or creates the store and checks its content. `boot` selects the I/O backend.
    virtual Result<void> recover(const std::filesystem::path& directory, std::uint64_t boot) = 0;
    /// Writes a little and waits for the acknowledgement.
    virtual Result<void> write() = 0;
    /// Closes all files. The power is off, unless this is the end of the run.
    virtual void stop() = 0;
};

/// A cut under load, at one of the next writes or flushes. That of boot 1 waits for unflushed data,
/// so that even the shortest run is not vacuous by chance.
block::Trigger draw_trigger(Rig& rig, std::uint64_t boot, std::uint64_t count_max, bool hold);

/// Cuts in turn during creation or recovery, at a drawn write or flush, and just after an
/// acknowledgement.
Result<void> cut_workload(Rig& rig, Workload& workload, std::uint64_t cuts);

/// Something that is done once and promises to be durable when it returns.
struct Operation {
    using Path = std::filesystem::path;
    std::string name{};
    std::function<Result<void>(const Path& directory)> prepare{}; // optional; made durable
    std::function<Result<void>(const Path& directory)> run{};
    /// `completed`: run() returned before the cut.
    std::function<Result<void>(const Path& directory, bool completed)> check{};
};

struct OperationCut {
    std::uint64_t flush = 0; // cut inside this flush; 0: after the operation has returned
    std::uint64_t neighbours = 0;
    std::optional<block::Keep> keep{};
};

/// Runs the operation in a fresh directory, cuts and checks. Returns how many flushes it made.
Result<std::uint64_t> cut_operation(Rig& rig, const Operation& operation, const OperationCut& cut);

/// Cuts once after the operation, then inside `cuts_inside` of its flushes, evenly spread, and
/// inside more if none of those had anything to write.
Result<void> sweep_operation(Rig& rig, const Operation& operation, std::uint64_t cuts_inside);

/// For the negative control: fsync and fdatasync report success without being called.
const SysCalls& calls_without_syncs();

} // namespace promtact::gates::power_cut
