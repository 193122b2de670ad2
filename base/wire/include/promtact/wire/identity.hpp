// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// How clusters and members are named and addressed.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include <promtact/base/result.hpp>

namespace promtact::wire {

/// Written as 32 hexadecimal digits (strings::hex). All zeros means "any cluster".
using ClusterId = std::array<std::byte, 16>;

/// Errors: invalid_argument
Result<ClusterId> parse_cluster_id(std::string_view text);
ClusterId random_cluster_id();

/// Ids are never reused, so their range is much larger than a cluster.
inline constexpr std::uint64_t member_id_max = 0xffff'ffff;
inline constexpr std::size_t members_max = 64;
inline constexpr std::size_t address_bytes_max = 260;

struct Address {
    std::string host{}; // a name or an IP address, without brackets
    std::uint16_t port = 0;

    /// True for "localhost", 127.0.0.0/8 and ::1. Resolves nothing.
    [[nodiscard]] bool is_loopback() const;
};

/// Parses "host:port", "[v6]:port" or ":port" (0.0.0.0). Errors: invalid_argument
Result<Address> parse_address(std::string_view text);

/// The address at which others reach `listening`: a wildcard host is replaced by that of `peer`.
std::string dialable(const std::string& listening, const std::string& peer);

struct Member {
    std::uint64_t id = 0;
    std::string peer{};   // host:port
    std::string client{}; // host:port; empty if unknown
    bool learner = false;
    std::uint64_t match = 0; // last index replicated to it; only the leader reports this
    bool connected = false;  // to the node that reports it
    friend bool operator==(const Member&, const Member&) = default;
};

} // namespace promtact::wire
