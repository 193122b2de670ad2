// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The modelled disk as its owner sees it: a loop device, the server behind it, and its switches.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <span>

#include <promtact/base/os/process.hpp>
#include <promtact/base/storage/loop_device.hpp>
#include <promtact/block/volume.hpp>

#include "server_internal.hpp"

namespace promtact::block {

/// The mount namespace that isolate_mounts() left. No volume is mounted in it.
int outer_mounts();
/// Runs serve_disk() in that namespace. `panel_file` is what `setup.panel` maps.
Result<process::Process> start_server_process(const ServerSetup& setup, int panel_file);

class Disk {
  public:
    /// Requires: isolate_mounts() has succeeded
    static Result<Disk> create(std::uint64_t size_bytes, std::uint64_t memory_max_bytes);

    [[nodiscard]] Panel& panel() const noexcept { return *panel_; }
    [[nodiscard]] const LoopDevice& device() const { return *device_; }
    /// Sends an order and receives its reply.
    Result<void> ask(const Order& order, std::span<std::byte> reply);
    Result<void> healthy();
    Result<void> load_image(const std::filesystem::path& path);
    Result<void> save_image(const std::filesystem::path& path, Order::Kind which);
    /// Detaches the loop device before the server goes, so that the kernel sees no I/O error.
    void remove();

  private:
    struct Unmap {
        void operator()(Panel* panel) const noexcept;
    };

    Result<UniqueFd> start_server(int panel_file);

    std::unique_ptr<Panel, Unmap> panel_{};
    UniqueFd control_{};
    std::optional<process::Process> server_{};
    std::optional<LoopDevice> device_{};
    std::uint64_t size_bytes_ = 0;
    std::uint64_t memory_max_bytes_ = 0;
};

} // namespace promtact::block
