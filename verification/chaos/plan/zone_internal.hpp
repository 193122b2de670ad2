// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The names of a run, and the DNS messages that ask for them. It uses no socket.
#pragma once

#include <set>

#include <promtact/chaos/plan.hpp>

namespace promtact::chaos {

/// Of a DNS message over UDP.
inline constexpr std::size_t dns_bytes_max = 512;

enum class DnsCode : std::uint8_t { no_error = 0, server_failure = 2, no_such_name = 3 };

struct DnsQuery {
    std::string name{}; // in lower case, without a final dot
    std::uint16_t type = 0;
    std::string bytes{}; // the header and the question
};

/// Unset unless it is a standard query with one question of class IN.
std::optional<DnsQuery> parse_dns_query(std::string_view message);
/// A response without records.
std::string dns_response(const DnsQuery& query, DnsCode code);

/// With ASCII letters in lower case, as names are compared.
std::string folded_name(std::string name);
/// Whether it has labels of 1 to 63 letters, digits, - and _, and no resolver takes it for an
/// address or for the loopback.
bool is_host_name(const std::string& name);
/// How many addresses fit into a response for the name.
std::size_t addresses_max(const std::string& name);

struct Zone {
    explicit Zone(const Plan& plan);

    [[nodiscard]] std::set<std::uint32_t> hosts_of(const std::string& name) const {
        if (pointers.contains(name)) return {pointers.at(name)};
        return hosts.contains(name) ? hosts.at(name) : std::set<std::uint32_t>{};
    }
    [[nodiscard]] bool has(const std::string& name) const { return !hosts_of(name).empty(); }
    /// Leaves out the hosts that are `absent`.
    [[nodiscard]] std::string
    answer(const DnsQuery& query, const std::set<std::uint32_t>& absent = {}) const;

    struct Record {
        std::string name{};
        std::string address{}; // 4 bytes
    };
    std::vector<Record> records{};                          // by host
    std::map<std::string, std::set<std::uint32_t>> hosts{}; // by folded name; 0 is the clients'
    std::map<std::string, std::uint32_t> pointers{};        // hosts, by name in in-addr.arpa
};

} // namespace promtact::chaos
