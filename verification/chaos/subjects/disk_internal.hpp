// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The files of a node, in the working directory:
//   vote         the term and the vote
//   snap/state   a checkpoint: its generation N, the snapshot and the entries of that time
//   wal/N.log    the entries since then
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>

#include <promtact/base/unique_fd.hpp>
#include <promtact/raft/memory_store.hpp>
#include <promtact/wire/codec.hpp>

#include "bug_internal.hpp"

namespace promtact::subject {

/// Each call returns once `image` is durable, and waits for a failing disk to work again.
class Disk {
  public:
    Disk(raft::Image& image, Bug& bug) : image_(image), bug_(bug) {}

    /// Fills the image, and tells the bug how the last incarnation ended. Returns this one's
    /// number.
    std::uint32_t recover();
    /// Requires: the image has the batch
    void save(const raft::Output& batch);
    void checkpoint(Moment why);
    /// Appends an empty record if the last one is old or describes another situation.
    void keep_alive(Situation situation, Millis now);

  private:
    /// In every record.
    struct Header {
        std::uint32_t generation = 0;
        std::string boot{};
        std::uint64_t wall_ms = 0;
        Situation situation{};
        bool latent = false;
    };

    Result<void> load();
    void replay(std::span<const std::byte> payload);
    void report_restart(const std::string& boot);
    wire::Bytes record(raft::Index first, bool with_snapshot);
    bool step(Moment moment, const std::function<bool()>& calls);
    bool write_vote();
    bool write_checkpoint(Moment why);
    bool append(raft::Index first);
    void rewrite();

    raft::Image& image_;
    Bug& bug_;
    Header header_{};
    raft::HardState voted_{};
    UniqueFd log_{};
    Millis written_{};
};

} // namespace promtact::subject
