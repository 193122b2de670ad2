// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// How requests reach a run. Abstract Unix sockets leave no file behind, even after SIGKILL, and
// belong to a network namespace, so a test finds its own run whatever its environment and /tmp.
// They have no permissions, so each end checks the other's user.
#pragma once

#include <chrono>

#include <promtact/netns/namespace.hpp>

#include "request_internal.hpp"

namespace promtact::chaos::live {

struct Answer {
    std::string text{};
    int fd = -1; // the caller gets a copy
};

/// The run's end. One thread at a time.
class Channel {
  public:
    using Handler = std::function<Result<Answer>(const Request&)>;

    /// Serves the programs in one of the run's namespaces.
    Result<void> listen_inside(const netns::Namespace& where);
    /// Serves only `chaos begin` and `chaos end` there, beside any other channel.
    Result<void> listen_for_marks(const netns::Namespace& where);
    /// Serves other terminals. Returns a line that tells the user how, or why that failed.
    std::string listen_outside();
    /// Answers the requests that have arrived, or do so within `wait`. No caller can block it.
    void serve(std::chrono::milliseconds wait, const Handler& handler);

  private:
    Result<void> listen(std::uint64_t run);
    void admit(const UniqueFd& listener);

    std::vector<UniqueFd> listeners_{};
    std::vector<UniqueFd> callers_{}; // oldest first
};

} // namespace promtact::chaos::live
