// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <cstring>
#include <sstream>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <promtact/base/numbers.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/ebpf/port_shared.h>

#include "idle_connections_internal.hpp"

namespace promtact::chaos::live {
namespace prod {
namespace {

struct End {
    in6_addr address{}; // IPv4 as ::ffff:a.b.c.d
    std::uint16_t port = 0;
};

// "0100007F:1538". The kernel prints an address as words in the byte order of the host.
End read_end(const std::string& text) {
    const auto hex = [&text](std::size_t at, std::size_t digits) {
        return static_cast<std::uint32_t>(parse_u64("0x" + text.substr(at, digits)).value_or(0));
    };
    const std::size_t colon = text.find(':');
    PROMTACT_ASSERT(colon == 8 || colon == 32);
    std::array<std::uint32_t, 4> words{0, 0, htonl(0xFFFF), 0};
    for (std::size_t word = 0; word < colon / 8; ++word)
        words.at(words.size() - colon / 8 + word) = hex(8 * word, 8);
    End end{.port = static_cast<std::uint16_t>(hex(colon + 1, 4))};
    std::memcpy(&end.address, words.data(), sizeof end.address);
    return end;
}

// The prefix of a mapped address adds nothing, so this serves both families.
std::uint16_t checksum(const End& from, const End& to, const tcphdr& header) {
    std::array<std::uint16_t, 16 + sizeof header / 2> words{};
    std::memcpy(words.data(), &from.address, sizeof from.address);
    std::memcpy(&words[8], &to.address, sizeof to.address);
    std::memcpy(&words[16], &header, sizeof header);
    std::uint32_t sum = htons(IPPROTO_TCP + sizeof header);
    for (const std::uint16_t word : words)
        sum += word;
    sum = (sum & 0xFFFFU) + (sum >> 16U);
    return static_cast<std::uint16_t>(~(sum + (sum >> 16U)));
}

template <class Address>
void send_raw(int family, const Address& from, const Address& to, const tcphdr& header) {
    const UniqueFd raw(::socket(family, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_TCP));
    if (::bind(raw.get(), reinterpret_cast<const sockaddr*>(&from), sizeof from) != 0) return;
    ::sendto(
        raw.get(), &header, sizeof header, MSG_DONTWAIT, reinterpret_cast<const sockaddr*>(&to),
        sizeof to);
}

// A connected socket answers any SYN with an acknowledgement (RFC 5961, section 4).
void send_prod(const End& from, const End& to) {
    tcphdr header{};
    header.th_sport = htons(from.port);
    header.th_dport = htons(to.port);
    header.th_off = sizeof header / 4;
    header.th_flags = PROMTACT_PROD_FLAGS;
    header.th_sum = checksum(from, to, header);
    if (IN6_IS_ADDR_V4MAPPED(&from.address)) {
        const auto v4 = [](const End& end) {
            return sockaddr_in{AF_INET, 0, {end.address.s6_addr32[3]}, {}};
        };
        return send_raw(AF_INET, v4(from), v4(to), header);
    }
    const auto v6 = [](const End& end) { return sockaddr_in6{AF_INET6, 0, 0, end.address, 0}; };
    send_raw(AF_INET6, v6(from), v6(to), header);
}

void prod_table(const char* file, const std::set<std::uint16_t>& ports) {
    std::istringstream rows(read_text_file(file, Bytes{256U << 20}).value_or(""));
    for (std::string row; std::getline(rows, row);) {
        std::array<std::string, 4> words;
        std::istringstream(row) >> words[0] >> words[1] >> words[2] >> words[3];
        const std::uint64_t state = parse_u64("0x" + words[3]).value_or(0); // 0 in the heading
        if (state != TCP_ESTABLISHED && state != TCP_CLOSE_WAIT) continue;
        const End local = read_end(words[1]);
        const End remote = read_end(words[2]);
        if (ports.contains(0) || ports.contains(local.port) || ports.contains(remote.port))
            send_prod(local, remote);
    }
}

} // namespace
} // namespace prod

void prod_connections(const netns::Namespace& where, const std::set<std::uint16_t>& ports) {
    static_cast<void>(netns::run_inside(where, [&ports]() -> Result<void> {
        prod::prod_table("/proc/thread-self/net/tcp", ports);
        prod::prod_table("/proc/thread-self/net/tcp6", ports);
        return {};
    }));
}

} // namespace promtact::chaos::live
