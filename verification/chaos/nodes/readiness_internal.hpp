// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The readiness checks of one process. None of them waits.
#pragma once

#include <chrono>
#include <list>

#include <promtact/netns/fabric.hpp>
#include <promtact/sandbox/sandbox.hpp>

namespace promtact::chaos {

class ReadyPort {
  public:
    /// Returns true once the node's port has accepted a connection from the clients' host.
    Result<bool> poll(const netns::Fabric& fabric, std::uint32_t id, std::uint16_t port);

  private:
    UniqueFd connecting_{};
    std::chrono::steady_clock::time_point began_{};
    bool open_ = false;
};

/// An attempt that takes long may be slow or hung. It keeps running, and the next starts beside it.
class ReadyCommand {
  public:
    /// Starts an attempt if one is due, and returns true once any has exited with 0. Never waits.
    Result<bool> poll(
        const netns::Namespace& where, const process::Options& program,
        std::chrono::nanoseconds timeout, const std::function<int()>& inside = {});
    /// Whether an attempt has started within the given time.
    [[nodiscard]] bool started_within(std::chrono::nanoseconds time) const {
        return !attempts_.empty() &&
               std::chrono::steady_clock::now() - attempts_.back().began < time;
    }
    /// "exited with code 3", or that no attempt has ended.
    [[nodiscard]] std::string outcome() const;
    /// Kills the attempts, without waiting for one that a stalled disk holds.
    void abandon();

  private:
    struct Attempt {
        sandbox::Sandbox process;
        std::chrono::steady_clock::time_point began;
    };
    std::list<Attempt> attempts_{}; // oldest first
    std::list<Attempt> abandoned_{};
    std::optional<int> last_exit_{};
};

struct ReadyProbe {
    ReadyPort port{};
    ReadyCommand command{};
};

} // namespace promtact::chaos
