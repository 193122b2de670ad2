// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The attempts of one node's `ready.command`.
#pragma once

#include <chrono>
#include <list>

#include <promtact/chaos/sandbox.hpp>

namespace promtact::chaos {

/// An attempt that takes long may be slow or hung. It keeps running, and the next starts beside it.
class ReadyCommand {
  public:
    /// Starts an attempt if one is due, and returns true once any has exited with 0. Never waits.
    Result<bool> poll(
        const netns::Namespace& where, const process::Options& program,
        std::chrono::nanoseconds timeout, const std::function<int()>& inside = {});
    /// "exited with code 3", or that no attempt has ended.
    [[nodiscard]] std::string outcome() const;

  private:
    struct Attempt {
        Sandbox process;
        std::chrono::steady_clock::time_point began;
    };
    std::list<Attempt> attempts_{}; // oldest first
    std::optional<int> last_exit_{};
};

} // namespace promtact::chaos
