// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reads and rewrites a TCP segment in an Ethernet frame.
#pragma once

#include <array>
#include <span>

#include <promtact/chaos/network.hpp>

namespace promtact::chaos {

/// Lifetime: the frame outlives it.
class Segment {
  public:
    struct End {
        std::array<std::byte, 16> address{};
        std::uint16_t port = 0;
        friend auto operator<=>(const End&, const End&) = default;
    };

    /// Empty unless the frame holds a whole segment, directly in IPv4 or IPv6.
    static std::optional<Segment> in(Frame& frame);

    [[nodiscard]] End source() const { return end(0); }
    [[nodiscard]] End destination() const { return end(1); }
    [[nodiscard]] std::uint32_t sequence() const { return number(tcp_ + 4, 4); }
    [[nodiscard]] std::uint32_t acknowledged() const { return number(tcp_ + 8, 4); }
    /// `flag` is TH_SYN or the like.
    [[nodiscard]] bool has(std::uint32_t flag) const { return (number(tcp_ + 13, 1) & flag) != 0; }
    [[nodiscard]] std::span<const std::byte> payload() const {
        return std::span(*frame_).subspan(payload_);
    }

    /// Keeps that much of the payload, and ends the stream there.
    void finish_after(std::size_t bytes);
    /// Removes the payload and the end of the stream.
    void keep_acknowledgement();
    /// Gives another frame the Ethernet addresses that lead back to the sender of this one.
    void address_to_sender(Frame& other) const;
    /// Makes it a reset for its receiver, and returns one for its sender.
    Frame reset_both_ends();

  private:
    explicit Segment(Frame& frame) : frame_(&frame) {}
    [[nodiscard]] std::uint32_t number(std::size_t at, std::size_t bytes) const;
    [[nodiscard]] std::size_t address_bytes() const { return v6_ ? 16 : 4; }
    [[nodiscard]] std::size_t addresses() const;
    [[nodiscard]] End end(std::size_t which) const;
    void put(std::size_t at, std::size_t bytes, std::size_t value);
    void put_checksum(std::size_t at, std::size_t begin, std::size_t end, std::size_t sum);
    void rewrite(std::uint32_t flags, std::size_t payload_bytes);

    Frame* frame_;
    bool v6_ = false;
    std::size_t tcp_ = 0; // offsets in the frame
    std::size_t payload_ = 0;
};

} // namespace promtact::chaos
