// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Everything that a replica takes from its machine, except the network. The server passes
// system_host() and the simulator one of its own.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/base/storage.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/raft/options.hpp>
#include <promtact/service/server.hpp>
#include <promtact/store/options.hpp>

#include "disk/event.hpp"
#include "machine/worker.hpp"

namespace promtact::service {

class LoopStorage;

/// A regular file that is open for reading.
struct InputFile {
    std::uint64_t size = 0;
    /// Fills all of the span. Requires: it ends within `size`
    std::function<Result<void>(std::uint64_t offset, std::span<std::byte> out)> read{};
};
/// Appends to a file that is being written.
using Append = std::function<Result<void>(std::span<const std::byte> bytes)>;

/// Returns the result of a write once, or nothing while it is in flight and `wait` is false.
using PendingWrite = std::function<std::optional<Result<void>>(bool wait)>;

/// 0 where the host does not know.
struct FileFacts {
    std::uint64_t inode = 0;
    std::uint64_t size = 0;
    std::uint64_t device = 0; // the copy of a volume has the same inode numbers
};

struct ProcessUsage {
    std::chrono::nanoseconds cpu{};
    std::uint64_t resident_bytes = 0; // 0: unknown
};

/// Runs one job at a time that blocks on the snapshot files. A job and its caller never run at
/// once, so they share data without locks; the caller runs whenever the job waits for the disk.
class Background {
  public:
    /// The job in flight is completed or never begun.
    virtual ~Background() = default;

    /// Requires: !busy()
    virtual void start(std::function<void()> job) = 0;
    /// Lets the job go on if the disk has answered. False once it has returned.
    virtual bool busy() = 0;
    /// Blocks until the job has returned.
    virtual void finish() = 0;
};

/// Used by the replica's thread.
class Host {
  public:
    virtual ~Host() = default;

    /// Monotonic.
    [[nodiscard]] virtual std::chrono::nanoseconds now() const = 0;
    /// Since 1970. It may jump.
    [[nodiscard]] virtual std::chrono::nanoseconds wall_time() const = 0;
    virtual wire::ClusterId random_id() = 0;
    std::uint64_t random();
    /// Lifetime: `files` outlives the result.
    virtual std::unique_ptr<Background> background(LoopStorage& files) = 0;
    /// Wakes the loop through the eventfd of `files`, which outlives the result.
    virtual std::unique_ptr<Worker> worker(LoopStorage& files) = 0;
    /// The quota that its memory and disk allow; 0 for no limit.
    [[nodiscard]] virtual std::uint64_t default_quota(const std::string& /*directory*/) const {
        return 0;
    }
    [[nodiscard]] virtual ProcessUsage usage() const { return {}; }
    /// Of the running program's file.
    [[nodiscard]] virtual std::uint64_t executable_hash() const { return 0; }
    /// Returns freed memory to the system.
    virtual void trim_heap() {}
    virtual void note(Event /*event*/) {}
    /// May shrink buffers and limits, so that a short run reaches them.
    virtual void scale(raft::Options& /*options*/) const {}
    virtual void scale(raft_store::StoreOptions& /*options*/) const {}
    [[nodiscard]] virtual std::size_t scale_piece(std::size_t bytes) const { return bytes; }

    // The data directory. These calls block. Errors: by errno

    /// With `create`, a missing directory is created durably. Errors: busy
    virtual Result<UniqueFd> lock_directory(const std::string& path, bool create) = 0;
    [[nodiscard]] virtual bool exists(const std::string& path) const = 0;
    /// Empty if the file does not exist.
    [[nodiscard]] virtual std::optional<FileFacts> examine(const std::string& path) const {
        return exists(path) ? std::optional(FileFacts{}) : std::nullopt;
    }
    [[nodiscard]] virtual Result<std::vector<std::string>> list(const std::string& path) const = 0;
    /// A text file of up to 1 MiB.
    [[nodiscard]] virtual Result<std::string> read_file(const std::string& path) const = 0;
    /// Errors: format (not a regular file). Their text does not name the path.
    [[nodiscard]] virtual Result<InputFile> open_file(const std::string& path) const = 0;
    /// Lets `write` fill a file named `path`.partial-*, syncs it, and gives it the name `path` if
    /// `check` accepts it. Never overwrites. Durable: yes
    virtual Result<void> publish_file(
        const std::string& path, const std::function<Result<void>(const Append&)>& write,
        const std::function<Result<void>(const std::string& partial)>& check) = 0;
    /// Atomic. Durable: yes
    virtual Result<void> write_file(const std::string& path, std::string_view text) = 0;
    /// Writes in place and syncs, without blocking the caller. Creates a missing file.
    virtual PendingWrite
    overwrite(const std::string& path, std::uint64_t offset, std::string bytes) = 0;
    /// Whether it is a symbolic link, or a file with a second hard link.
    [[nodiscard]] virtual bool is_linked(const std::string& path) const = 0;
    /// Atomically gives the name `to`, which may be `from`, to a new copy. Durable: yes
    virtual Result<void> copy_file(const std::string& from, const std::string& to) = 0;
    /// After a process was killed in write_file(): makes the file durable and removes temporaries.
    virtual Result<void> settle_file(const std::string& /*path*/) { return {}; }
    /// A missing file is no error. Durable: yes
    virtual Result<void> remove_file(const std::string& path) = 0;
    /// Creates the directory, or empties it.
    virtual Result<void> reset_directory(const std::string& path) = 0;
    /// Of a file or a directory, within its parent. Durable: yes
    virtual Result<void> rename(const std::string& from, const std::string& to) = 0;
    /// A storage that completes its requests when it is polled.
    virtual Result<std::unique_ptr<Storage>>
    open_directory(const std::string& path, bool read_only) = 0;

    /// Whether the files of the data directory are other ones than record_location() last saw.
    /// False if it has never run there.
    [[nodiscard]] virtual bool was_copied(const std::string& directory) const = 0;
    /// Durable: yes
    virtual Result<void> record_location(const std::string& directory) = 0;

    /// Sets `below` of both storages and returns the name of the WAL's backend.
    virtual Result<std::string_view> open_storage(
        const std::string& directory, IoMode mode, std::span<std::byte> arena, LoopStorage& wal,
        LoopStorage& snapshots) = 0;
    /// Waits briefly for a completion, while a store opens or closes.
    virtual void await(LoopStorage& wal) = 0;
};

/// This machine. It has no state, so all threads may use it.
Host& system_host();

} // namespace promtact::service
