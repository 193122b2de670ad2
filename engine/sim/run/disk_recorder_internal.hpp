// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Describes the activity of SimDisks for failure reports.
#pragma once

#include <map>
#include <string>

#include <promtact/base/storage.hpp>
#include <promtact/engine/disk_control.hpp>
#include <promtact/sim/session.hpp>

namespace promtact::sim {

/// Ends the description of a lost create, rename or unlink.
inline constexpr std::string_view directory_loss_note = " (no directory sync)";

/// While it lives, this thread's disks report to the sink, if there is one and it wants that.
class DiskRecorder final : private engine::detail::DiskObserver {
  public:
    explicit DiskRecorder(EventSink* sink);
    ~DiskRecorder();
    DiskRecorder(const DiskRecorder&) = delete;
    DiskRecorder& operator=(const DiskRecorder&) = delete;

  private:
    void submitted(const disk::ModelStorage& storage) override;
    void completing(const disk::ModelStorage& storage, std::size_t index) override;
    void completed(NodeId node, std::int64_t result, bool took_effect) override;
    void lost(NodeId node, const disk::ModelStorage& storage, std::size_t index) override;
    void crashed(const disk::ModelStorage& storage) override;

    struct Unsynced {
        std::string words{};
        std::uint64_t step = 0;
    };
    struct Disk {
        std::map<std::uint32_t, std::string> names{}; // by file number
        std::map<std::uint64_t, Unsynced> unsynced{}; // by ticket
    };

    EventSink* sink_;
    engine::detail::DiskObserver* previous_;
    std::map<const disk::ModelStorage*, Disk> disks_{};
    // The request that is completing.
    std::string words_{};
    IoKind kind_{};
};

} // namespace promtact::sim
