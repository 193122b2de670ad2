// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The file in which a member keeps what it has seen of the cluster. It has 2 slots that are
// overwritten in turn, so a write changes no metadata and a torn one leaves the other slot.
#pragma once

#include <cstdint>
#include <string>

#include <promtact/wire/peer.hpp>

#include "disk/data_directory.hpp"

namespace promtact::service {

inline constexpr const char* witness_name = "WITNESS";

/// Used by the replica's thread. Of a report it keeps `sightings`.
/// Lifetime: the directory outlives it.
class WitnessFile {
  public:
    explicit WitnessFile(const DataDirectory& directory)
        : directory_(directory), path_(directory.path() + "/" + witness_name) {}

    /// Empty if the file is missing, damaged or another directory's.
    wire::Report load();
    /// Starts a write, unless the file has this content already. Requires: settle() returned true
    void save(wire::Report content);
    /// False while a write is in flight and `wait` is not set.
    bool settle(bool wait);
    /// Empty unless the last write failed.
    [[nodiscard]] const std::string& warning() const noexcept { return warning_; }

  private:
    [[nodiscard]] wire::Instance owner() const;

    const DataDirectory& directory_;
    std::string path_;
    std::uint64_t generation_ = 0; // of the last durable slot
    wire::Report saved_{};
    PendingWrite pending_{};
    std::string warning_{};
};

} // namespace promtact::service
