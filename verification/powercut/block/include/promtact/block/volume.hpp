// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A real file system on a modelled disk that loses unflushed writes when its power is cut. The disk
// is a loop device over one FUSE file, served from memory by a child process. Nothing outlives this
// process, even after SIGKILL.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string_view>

#include <promtact/base/result.hpp>
#include <promtact/block/file_changes.hpp>

namespace promtact::block {

/// ext4 without a journal is repaired by e2fsck after each cut, as at boot.
enum class FileSystem : std::uint8_t { ext4, ext4_nojournal, xfs, btrfs };
/// "ext4", "ext4-nojournal", "xfs" or "btrfs".
std::string_view to_string(FileSystem kind) noexcept;
/// The inverse of to_string().
std::optional<FileSystem> file_system_named(std::string_view name) noexcept;

/// Which unflushed writes survive a cut. The last three keep a seeded subset, in that unit.
enum class Keep : std::uint8_t { nothing, everything, whole_writes, sectors_4096, sectors_512 };
/// "nothing", "everything", "whole-writes", "4096" or "512".
std::string_view to_string(Keep keep) noexcept;
/// One of the five, by seed.
Keep draw_keep(std::uint64_t seed) noexcept;
/// The nearest choice that the file system's own metadata survives, so that a loss is always the
/// program's fault: XFS and btrfs tear at 4,096 bytes, and ext4 without a journal keeps nothing.
Keep survivable(FileSystem kind, Keep keep) noexcept;

/// What a cut did to the writes that the disk had completed but not flushed.
struct Cut {
    std::uint64_t unflushed_bytes = 0;
    std::uint64_t kept_bytes = 0;
    std::uint64_t torn_writes = 0; // kept in part
    bool inside_flush = false;
};

/// The disk's behaviour while it has power.
struct Behaviour {
    /// A flush takes effect at its end, so that cuts can land inside it.
    std::chrono::microseconds flush_time{1000};
    std::chrono::microseconds write_time{0};
    bool stalled = false; // no request completes
    /// Writes and flushes fail with EIO. The file system then stays read-only or shut down until
    /// it is mounted again: power_off(), then power_on(Keep::everything, ...).
    bool failing = false;
    /// Flushes succeed and do nothing. Writes become durable when the 64 MiB cache overflows.
    bool ignores_flushes = false;
    /// The share of requests that the two times, `failing` and `ignores_flushes` apply to.
    std::uint32_t slow_ppm = 1'000'000;
    std::uint32_t failing_ppm = 1'000'000;
    std::uint32_t ignoring_ppm = 1'000'000;
    bool unreadable = false; // reads fail with EIO
};

/// Totals since the file system was first mounted. Requests after a cut are not counted.
struct Counters {
    std::uint64_t writes = 0;
    std::uint64_t flushes = 0;
    std::uint64_t delayed = 0; // requests that took longer than by default
    std::uint64_t stalled = 0;
    std::uint64_t failed = 0;
    std::uint64_t ignored_flushes = 0;
    std::uint64_t flipped_bits = 0;
    std::uint64_t rotten_reads = 0; // reads that returned a flipped bit
    std::uint64_t memory_peak_bytes = 0;
    std::uint64_t unflushed_bytes = 0; // no total: what is in the disk's cache now
};

/// See Volume::hold_next_flush().
enum class FlushHold : std::uint8_t { none, wanted, holding };

/// A cut that the disk makes by itself, at an exact request.
struct Trigger {
    /// The kind of request that is counted.
    enum class At : std::uint8_t { write, flush };
    At at = At::flush;
    std::uint64_t count = 1; // 1: the next such request, which does not take effect
    bool hold = true;        // false: as if release() followed at once
    /// Puts the cut off until a write or flush finds earlier writes unflushed. Many flushes of a
    /// journalling file system have nothing to write.
    bool needs_unflushed_data = false;
};

/// How to make a volume.
struct VolumeOptions {
    std::filesystem::path mount_point{}; // created if missing; empty outside our mount namespace
    FileSystem file_system = FileSystem::ext4;
    std::uint64_t size_bytes = std::uint64_t{1} << 30; // a multiple of 4096, at least 320 MiB
    std::uint64_t memory_max_bytes = std::uint64_t{2} << 30;
    std::filesystem::path image{}; // if set, start from this saved image instead of formatting
};

/// Whether this host can make such a volume. Errors: denied or unsupported, naming what is missing.
Result<void> check_host(FileSystem kind);

/// Moves the calling thread into a private mount namespace, unless it is there already. Threads and
/// processes that it starts afterwards see the volumes; the rest of the host does not.
/// Volume::create() calls this. Errors: denied.
Result<void> isolate_mounts();

/// A power cut is: power_off() on every volume, send SIGKILL to their users, release(), wait for
/// the users to exit, power_on(). A process that waits for a held disk cannot die, and one that is
/// alive after release() is told that its discarded writes are durable.
///
/// A mount namespace copied from ours must be a slave (MS_SLAVE), or it keeps the volume mounted.
/// power_off(), arm(), powered(), release(), set(), counters() and the three calls that hold a
/// flush may be called from any thread; the rest from one thread at a time, inside the namespace.
class Volume {
  public:
    /// Formats and mounts. Errors: those of check_host(); invalid_argument; io if mkfs fails;
    /// corrupt if the image does not mount.
    static Result<Volume> create(const VolumeOptions& options);
    Volume(Volume&& other) noexcept;
    Volume& operator=(Volume&& other) noexcept;
    ~Volume();

    /// An empty, durable directory on the volume.
    [[nodiscard]] const std::filesystem::path& data() const noexcept;

    /// From now on no request completes until release().
    void power_off() noexcept;
    /// Replaces any earlier trigger.
    void arm(const Trigger& trigger) noexcept;
    /// Leaves the next flush that finds unflushed writes unanswered, and all requests behind it,
    /// until release_flush() or a cut. After a cut that flush has had no effect.
    void hold_next_flush() noexcept;
    [[nodiscard]] FlushHold flush_hold() const noexcept;
    /// Also withdraws a hold that no flush has met.
    void release_flush() noexcept;
    /// False from a cut until settle().
    [[nodiscard]] bool powered() const noexcept;
    /// After a cut: completes requests again, and discards their effect.
    void release() noexcept;
    /// Writes back dirty pages and unmounts. Does nothing if the volume is not mounted.
    /// Errors: busy if a process or a mount namespace still uses it after 30 s.
    Result<void> unmount();
    /// Cuts the power if it is still on, unmounts, decides which writes survive and restores power.
    /// `keep` passes through survivable().
    /// Errors: those of unmount() and healthy().
    Result<Cut> settle(Keep keep, std::uint64_t seed);
    /// Recovers and mounts the file system. Errors: corrupt if it refuses.
    Result<void> mount();
    /// settle(), then mount().
    Result<Cut> power_on(Keep keep, std::uint64_t seed);

    /// ext4 without a journal can write half of a rename, unlink or truncation, and e2fsck then
    /// destroys a file that the program had synced. This completes such operations as `before`,
    /// from capture_tree(), shows them, makes that part of the last cut, and returns their number.
    /// It does nothing on other file systems.
    /// Requires: mounted and powered; no program has run since the cut
    Result<std::uint64_t> complete_half_done(const FileTree& before);

    /// Makes all names, sizes and other metadata durable and leaves unsynced file data in the page
    /// cache, as the file system's commit timer does every 5 to 30 s. ext4 without a journal writes
    /// its metadata in place. Waits while the disk holds its requests. Requires: mounted
    Result<void> commit_journal();

    /// Stays in force across cuts.
    void set(const Behaviour& behaviour) noexcept;
    /// Takes all free space with a file outside data(), or gives it back. Returns the bytes taken.
    /// With `spare`, `df` goes down to that many bytes, and a writer never finds the disk full.
    /// Nothing is synced, since that would sync other files too. So repeat the call after a cut.
    Result<std::uint64_t> fill(bool full, std::uint64_t spare = 0);
    /// Flips one bit on the disk, in a nonzero block of a file below data(), and evicts that file
    /// from the page cache. Returns the file. Errors: not_found if no such block has reached the
    /// disk; unsupported on btrfs.
    Result<std::filesystem::path> flip_bit(std::uint64_t seed);

    [[nodiscard]] Counters counters() const noexcept;
    /// Check this before blaming a program. Errors: out_of_range if the disk has reached its memory
    /// limit and refused a write; io if its server has died.
    Result<void> healthy();
    /// Writes the disk as the last cut left it, before any recovery, as a sparse file.
    Result<void> save_image(const std::filesystem::path& path);
    /// Keeps the disk as the last cut left it across further cuts, or stops doing so. That takes
    /// memory for each block that changes.
    Result<void> pin_image(bool pinned);
    /// Like save_image(), for the pinned image if there is one.
    Result<void> save_pinned_image(const std::filesystem::path& path);

  private:
    struct State;
    explicit Volume(std::unique_ptr<State> state) noexcept;

    std::unique_ptr<State> state_;
};

} // namespace promtact::block
