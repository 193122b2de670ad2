// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The writable layer of a container, on the node's modelled disk.
#pragma once

#include <promtact/sandbox/root.hpp>

namespace promtact::chaos {

/// Used by the run's thread. All but files() wait for the disk.
class ContainerLayer {
  public:
    /// `data` is the data directory of a block device.
    explicit ContainerLayer(const std::filesystem::path& data)
        : upper_(data / "layer"), work_(data.parent_path() / "layer-work") {}

    /// What the container has written, each file under its own path.
    [[nodiscard]] const std::filesystem::path& files() const { return upper_; }
    [[nodiscard]] bool mounted() const { return mounted_; }
    /// Like Root::mount(), below this layer. Requires: it is not mounted
    Result<void> mount(
        sandbox::Root root, const sandbox::Machine& machine, const netns::Namespace& where,
        std::span<const sandbox::Share> shares);
    /// If it is mounted. This syncs the disk, so in a power cut that must be off already.
    Result<void> unmount(const sandbox::Machine& machine, const netns::Namespace& where);
    /// Requires: it is not mounted
    Result<void> erase() const;

  private:
    Result<void> mount_over(const sandbox::Root& root) const;

    std::filesystem::path upper_;
    std::filesystem::path work_; // outside `data`, so that no report of a cut lists it
    bool mounted_ = false;
};

} // namespace promtact::chaos
