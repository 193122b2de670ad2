// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <net/ethernet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include <promtact/base/assert.hpp>

#include "segment_internal.hpp"

namespace promtact::chaos {
namespace segment {
namespace {

constexpr std::size_t ip = ETHER_HDR_LEN;
constexpr std::size_t header_bytes_min = 20; // of IPv4, and of TCP
constexpr std::size_t ipv6_header_bytes = 40;

} // namespace
} // namespace segment

std::optional<Segment> Segment::in(Frame& frame) {
    using segment::header_bytes_min;
    using segment::ip;
    if (frame.size() < ip + 2 * header_bytes_min) return std::nullopt;
    Segment one(frame);
    const std::uint32_t type = one.number(ip - 2, 2);
    one.v6_ = type == ETHERTYPE_IPV6;
    const bool whole_v4 = type == ETHERTYPE_IP && (one.number(ip + 6, 2) & 0x3FFFU) == 0;
    if (!(one.v6_ || whole_v4) || one.number(ip + (one.v6_ ? 6 : 9), 1) != IPPROTO_TCP)
        return std::nullopt;
    one.tcp_ =
        ip + (one.v6_ ? segment::ipv6_header_bytes : std::size_t{4} * (one.number(ip, 1) & 0xFU));
    const std::size_t end = one.v6_ ? one.tcp_ + one.number(ip + 4, 2) : ip + one.number(ip + 2, 2);
    // A veth device pads nothing.
    if (end != frame.size() || one.tcp_ < ip + header_bytes_min ||
        one.tcp_ + header_bytes_min > end)
        return std::nullopt;
    one.payload_ = one.tcp_ + std::size_t{4} * (one.number(one.tcp_ + 12, 1) >> 4U);
    if (one.payload_ < one.tcp_ + header_bytes_min || one.payload_ > end) return std::nullopt;
    return one;
}

std::uint32_t Segment::number(std::size_t at, std::size_t bytes) const {
    std::uint32_t value = 0;
    for (const std::byte byte : std::span(*frame_).subspan(at, bytes))
        value = value << 8U | std::to_integer<std::uint32_t>(byte);
    return value;
}

void Segment::put(std::size_t at, std::size_t bytes, std::size_t value) {
    for (; bytes > 0; value >>= 8U)
        (*frame_)[at + --bytes] = static_cast<std::byte>(value);
}

std::size_t Segment::addresses() const {
    return segment::ip + (v6_ ? 8 : 12);
}

Segment::End Segment::end(std::size_t which) const {
    End one{.port = static_cast<std::uint16_t>(number(tcp_ + 2 * which, 2))};
    std::copy_n(
        &(*frame_)[addresses() + which * address_bytes()], address_bytes(), one.address.begin());
    return one;
}

// RFC 1071, of the bytes from `begin` to `end` and of `sum`.
void Segment::put_checksum(std::size_t at, std::size_t begin, std::size_t end, std::size_t sum) {
    put(at, 2, 0);
    for (std::size_t byte = begin; byte < end; ++byte)
        sum += number(byte, 1) << ((byte - begin) % 2 == 0 ? 8U : 0U);
    while (sum > 0xFFFF)
        sum = (sum & 0xFFFFU) + (sum >> 16U);
    put(at, 2, ~sum);
}

void Segment::rewrite(std::uint32_t flags, std::size_t payload_bytes) {
    using segment::ip;
    PROMTACT_ASSERT(payload_bytes <= payload().size());
    const std::size_t end = payload_ + payload_bytes;
    frame_->resize(end);
    put(tcp_ + 13, 1, flags);
    v6_ ? put(ip + 4, 2, end - tcp_) : put(ip + 2, 2, end - ip);
    if (!v6_) put_checksum(ip + 10, ip, tcp_, 0);
    std::size_t pseudo_header = IPPROTO_TCP + end - tcp_;
    for (std::size_t word = 0; word < address_bytes(); ++word)
        pseudo_header += number(addresses() + 2 * word, 2);
    put_checksum(tcp_ + 16, tcp_, end, pseudo_header);
}

void Segment::finish_after(std::size_t bytes) {
    rewrite(TH_ACK | TH_PUSH | TH_FIN, bytes);
}

void Segment::keep_acknowledgement() {
    rewrite(TH_ACK, 0);
}

void Segment::address_to_sender(Frame& other) const {
    constexpr std::size_t both = std::size_t{2} * ETHER_ADDR_LEN;
    PROMTACT_ASSERT(other.size() >= both);
    const std::byte* own = frame_->data();
    std::rotate_copy(own, own + ETHER_ADDR_LEN, own + both, other.begin());
}

// Each end finds the sequence number that it expects next. Exchanges keep the checksums valid.
Frame Segment::reset_both_ends() {
    rewrite(TH_ACK | TH_RST, 0);
    Frame answer = *frame_;
    const auto exchange = [&answer](std::size_t at, std::size_t bytes) {
        std::swap_ranges(&answer[at], &answer[at + bytes], &answer[at + bytes]);
    };
    exchange(0, ETHER_ADDR_LEN);
    exchange(addresses(), address_bytes());
    exchange(tcp_, 2);
    exchange(tcp_ + 4, 4);
    return answer;
}

} // namespace promtact::chaos
