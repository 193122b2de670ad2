// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <sstream>

#include <arpa/inet.h>

#include <promtact/sandbox/machine.hpp>

#include "roles_internal.hpp"
#include "zone_internal.hpp"

namespace promtact::chaos {
namespace dns {
namespace {

// The offsets of the header's 16-bit fields.
constexpr std::size_t flags_at = 2;
constexpr std::size_t questions_at = 4;
constexpr std::size_t answers_at = 6;
constexpr std::size_t header_bytes = 12;

constexpr std::size_t label_max = 63;
constexpr std::size_t name_max = 253;
constexpr std::uint16_t class_in = 1;
constexpr std::uint16_t type_a = 1;
constexpr std::uint16_t type_ptr = 12;

std::uint16_t field(std::string_view bytes, std::size_t at) {
    return static_cast<std::uint16_t>(
        static_cast<std::uint8_t>(bytes[at]) << 8 | static_cast<std::uint8_t>(bytes[at + 1]));
}

std::string encoded(std::size_t value) {
    return {static_cast<char>(value >> 8 & 0xFF), static_cast<char>(value & 0xFF)};
}

std::vector<std::string> labels(const std::string& name) {
    std::vector<std::string> all;
    std::istringstream text(name + ".");
    for (std::string label; std::getline(text, label, '.');)
        all.push_back(label);
    return all;
}

// Its name points to the question's. It lives for 1 s, so that a cache does not hide a fault.
void add_record(std::string& response, std::uint16_t type, const std::string& data) {
    response += encoded(0xC000 | header_bytes) + encoded(type) + encoded(class_in) + encoded(0) +
                encoded(1) + encoded(data.size()) + data;
    response.replace(answers_at, 2, encoded(field(response, answers_at) + 1U));
}

} // namespace
} // namespace dns

std::string folded_name(std::string name) {
    for (char& one : name)
        if (one >= 'A' && one <= 'Z') one = static_cast<char>(one - 'A' + 'a');
    return name;
}

bool is_host_name(const std::string& name) {
    const auto is_label = [](const std::string& label) {
        return !label.empty() && label.size() <= dns::label_max && label[0] != '-' &&
               label.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") ==
                   std::string::npos;
    };
    in_addr address{};
    return name.size() <= dns::name_max && folded_name(name) != "localhost" &&
           std::ranges::all_of(dns::labels(folded_name(name)), is_label) &&
           ::inet_aton(name.c_str(), &address) == 0;
}

std::size_t addresses_max(const std::string& name) {
    constexpr std::size_t record_bytes = 16;
    PROMTACT_ASSERT(name.size() <= dns::name_max);
    const std::size_t question_bytes = name.size() + 6;
    return (dns_bytes_max - dns::header_bytes - question_bytes) / record_bytes;
}

std::optional<DnsQuery> parse_dns_query(std::string_view message) {
    constexpr std::uint16_t response_and_opcode = 0xF800;
    if (message.size() < dns::header_bytes) return std::nullopt;
    if ((dns::field(message, dns::flags_at) & response_and_opcode) != 0) return std::nullopt;
    if (dns::field(message, dns::questions_at) != 1) return std::nullopt;
    std::string name;
    std::size_t at = dns::header_bytes;
    while (at < message.size() && message[at] != 0) {
        const std::size_t length = static_cast<std::uint8_t>(message[at]);
        name.append(name.empty() ? "" : ".").append(message.substr(at + 1, length));
        if (length > dns::label_max || name.size() > dns::name_max) return std::nullopt;
        at += 1 + length;
    }
    const std::size_t end = at + 5;
    if (end > message.size() || dns::field(message, at + 3) != dns::class_in) return std::nullopt;
    return DnsQuery{
        folded_name(name), dns::field(message, at + 1), std::string(message.substr(0, end))};
}

std::string dns_response(const DnsQuery& query, DnsCode code) {
    constexpr std::size_t authoritative_and_recursive = 0x8480;
    constexpr std::size_t recursion_desired = 0x0100;
    std::string response = query.bytes;
    const std::size_t flags = authoritative_and_recursive | static_cast<std::size_t>(code) |
                              (dns::field(response, dns::flags_at) & recursion_desired);
    response.replace(dns::flags_at, 2, dns::encoded(flags));
    std::fill(response.begin() + dns::answers_at, response.begin() + dns::header_bytes, '\0');
    return response;
}

Zone::Zone(const Plan& plan) {
    for (std::uint32_t host = 0; host <= plan.scenario.nodes; ++host) {
        std::vector<std::string> names;
        if (host != netns::Fabric::clients) names = host_names_of(plan.cluster, host);
        names.push_back(sandbox::host_name(host));
        for (const std::string& name : names)
            hosts[folded_name(name)].insert(host);
        const netns::TestAddress address = address_of(plan.cluster, host);
        records.push_back({names[0], {address.bytes().begin(), address.bytes().begin() + 4}});
        std::string reversed = "in-addr.arpa";
        for (const std::string& octet : dns::labels(address.text()))
            reversed.insert(0, octet + ".");
        pointers[reversed] = host;
    }
}

std::string Zone::answer(const DnsQuery& query, const std::set<std::uint32_t>& absent) const {
    const bool reverse = pointers.contains(query.name);
    std::set<std::uint32_t> found = hosts_of(query.name);
    std::erase_if(found, [&absent](std::uint32_t host) { return absent.contains(host); });
    if (found.empty()) return dns_response(query, DnsCode::no_such_name);
    std::string response = dns_response(query, DnsCode::no_error);
    if (query.type == dns::type_a && !reverse) {
        for (const std::uint32_t host : found)
            dns::add_record(response, query.type, records.at(host).address);
    }
    if (query.type == dns::type_ptr && reverse) {
        std::string name;
        for (const std::string& label : dns::labels(records.at(*found.begin()).name))
            name.append(1, static_cast<char>(label.size())).append(label);
        dns::add_record(response, query.type, name + '\0');
    }
    return response;
}

} // namespace promtact::chaos
