// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Answers GET /metrics. No client can make it wait or grow.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "support/peer/socket_internal.hpp"

namespace promtact::gates::stalls {

/// Used by one thread. Until listen() succeeds, it only waits.
class MetricsServer {
  public:
    /// Returns the bound address. Errors: invalid_argument; those of bind
    Result<std::string> listen(const std::string& address);
    /// Returns after the first activity or signal, or at the deadline.
    void serve(peer::Time deadline, const std::function<std::string()>& metrics);

  private:
    struct Client {
        UniqueFd socket{};
        std::string request{};
        std::string unsent{};
    };
    /// False when the connection is done with.
    static bool advance(Client& client, const std::function<std::string()>& metrics);

    UniqueFd listener_{};
    std::vector<Client> clients_{}; // the oldest first
};

} // namespace promtact::gates::stalls
