// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A member's WalStore on real files, adapted to an event loop.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/service/server.hpp>
#include <promtact/store/wal_store.hpp>

#include "disk/host.hpp"

namespace promtact::service {

/// Polls the storage below only after a submission or a signal, which saves system calls, and lets
/// a Background job give way to the event loop while it waits.
class LoopStorage final : public Storage {
  public:
    enum class Ruling : std::uint8_t {
        pass,
        hold,  // submit() returns false
        stale, // the request is answered with ESTALE
    };

    std::unique_ptr<Storage> below{};
    /// poll() has something to submit or may find a completion. Set it when event_fd() fires.
    bool active = true;
    /// If set, wait() calls it first, and sleeps only if it returns false.
    std::function<bool()> yield{};
    /// If set, called before each request.
    std::function<Ruling(const IoOp& op)> screen{};

    [[nodiscard]] StorageLimits limits() const override { return below->limits(); }
    [[nodiscard]] int event_fd() const override { return below->event_fd(); }
    Result<void> claim(DirectoryLocks& held) override { return below->claim(held); }
    bool submit(const IoOp& op) override;
    std::size_t poll(std::span<IoDone> done) override;
    std::size_t wait(std::span<IoDone> done, std::uint64_t timeout_ns) override;

  private:
    std::vector<std::uint64_t> stale_{}; // ids of requests that await that answer
};

class Disk {
  public:
    /// Opens wal/ and snapshots/ in the directory and blocks until recovery is complete.
    static Result<std::unique_ptr<Disk>> open(
        const std::string& directory, raft_store::StoreOptions options, IoMode mode,
        Host& host = system_host());
    explicit Disk(Host& host) : host_(host) {}
    ~Disk();

    [[nodiscard]] raft_store::WalStore& store() noexcept { return *store_; }
    [[nodiscard]] LoopStorage& wal_files() noexcept { return wal_files_; }
    [[nodiscard]] LoopStorage& snapshot_files() noexcept { return snapshot_files_; }
    [[nodiscard]] std::string_view backend() const noexcept { return backend_; }

    /// Collects completions and submits whatever can be written now.
    void pump();
    /// Blocks until everything is durable and the log is marked as cleanly closed.
    Result<void> close();

  private:
    Result<void> pump_while(raft_store::WalStore::State state);

    Host& host_;
    wal::AlignedBytes arena_{};
    LoopStorage wal_files_{};
    LoopStorage snapshot_files_{};
    std::optional<raft_store::WalStore> store_{};
    std::string_view backend_{};
};

} // namespace promtact::service
