// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// One client with large values and range reads. It makes snapshots span chunks and fills the quota.
// Nobody else uses its keys, so it knows what they hold, except after a write of unknown outcome.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "caller.hpp"

namespace promtact::service_sim {

class BulkClient {
  public:
    using Values = std::map<std::string, std::string>;

    BulkClient(const World& world, Caller& caller) : world_(world), caller_(caller) {}

    [[nodiscard]] static bool owns(std::string_view key) { return key.starts_with('b'); }
    [[nodiscard]] bool idle() const { return caller_.idle(); }
    /// Requires: idle()
    void command(std::uint64_t number);
    /// Requires: idle()
    void read_all() { read({.op = wire::Op::range, .key = "b"}); }
    /// Every server is about to be replaced by one that holds these values.
    void reset(const Values& values);

  private:
    struct Key {
        std::string value{};              // empty: absent
        std::set<std::string> in_doubt{}; // writes that may still take effect
    };

    void write(const wire::Request& request);
    void check_refusal(const wire::Request& request);
    void read(const wire::Request& request);
    void check_range(const wire::Request& request, const client::Reply& reply);
    void see(const std::string& name, const std::string& value);

    const World& world_;
    Caller& caller_;
    std::map<std::string, Key> keys_{};
    std::uint64_t resets_ = 0;
    bool refused_ = false; // the last put
};

} // namespace promtact::service_sim
