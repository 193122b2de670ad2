// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cstdint>
#include <deque>
#include <random>
#include <span>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include <promtact/base/bytes.hpp>

#include "packets_internal.hpp"

namespace promtact::sim::serving {
namespace packets_test {

constexpr std::uint64_t seeds = 300;

class Generator {
  public:
    explicit Generator(std::uint64_t seed) : bits_(seed) {}

    std::uint64_t below(std::uint64_t limit) { return bits_() % limit; }
    /// Lifetime: it lasts as long as the generator.
    const std::string& text() {
        std::string& one = texts_.emplace_back(below(3) == 0 ? 0 : below(100), '\0');
        for (char& byte : one)
            byte = static_cast<char>(bits_());
        return one;
    }
    Packet packet(Sender sender) {
        const auto id = [this] { return static_cast<std::uint32_t>(bits_()); };
        if (sender == Sender::unknown) return Hello{{std::byte{7}}, id(), id(), text(), text()};
        if (sender == Sender::client) return Question{bits_(), text(), text()};
        if (below(2) == 0) return Message{text()};
        return Answer{bits_(), static_cast<std::uint8_t>(below(6)), text()};
    }

  private:
    std::mt19937_64 bits_;
    std::deque<std::string> texts_{};
};

TEST(ServedPackets, AStreamGivesTheSamePacketsHoweverItIsSplit) {
    for (std::uint64_t seed = 0; seed < seeds; ++seed) {
        Generator draw(seed);
        const auto sender = static_cast<Sender>(seed % 3);
        std::vector<Packet> sent;
        wire::Bytes stream;
        for (int count = 0; count < 10; ++count)
            encode(sent.emplace_back(draw.packet(sender)), stream);
        std::vector<Packet> received;
        for (std::size_t used = 0, arrived = 0; used < stream.size();) {
            const auto next = decode(std::span(stream).first(arrived).subspan(used), sender);
            ASSERT_TRUE(next) << "seed " << seed;
            ASSERT_TRUE(*next || arrived < stream.size()) << "seed " << seed;
            if (*next) received.push_back((*next)->packet);
            if (*next) used += (*next)->size;
            if (!*next) arrived = std::min(stream.size(), arrived + 1 + draw.below(40));
        }
        EXPECT_TRUE(received == sent) << "seed " << seed;
    }
}

TEST(ServedPackets, NoAlteredByteAndNoOtherSenderGivesAPacket) {
    for (std::uint64_t seed = 0; seed < seeds; ++seed) {
        Generator draw(seed);
        const auto sender = static_cast<Sender>(seed % 3);
        wire::Bytes frame;
        encode(draw.packet(sender), frame);
        EXPECT_FALSE(decode(frame, static_cast<Sender>((seed + 1) % 3))) << "seed " << seed;
        EXPECT_FALSE(decode(frame, static_cast<Sender>((seed + 2) % 3))) << "seed " << seed;
        for (std::byte& byte : frame) {
            const auto change = static_cast<std::byte>(1 + draw.below(255));
            byte ^= change;
            const auto next = decode(frame, sender);
            EXPECT_TRUE(!next || !*next) << "seed " << seed;
            byte ^= change;
        }
    }
}

TEST(ServedPackets, ALargeFrameIsRefusedAtItsHeader) {
    const auto accepts = [](Sender sender, std::size_t size) {
        wire::Bytes frame;
        encode(Message{}, frame);
        store_le<std::uint32_t>(frame, 8, static_cast<std::uint32_t>(size));
        return decode(frame, sender).has_value();
    };
    EXPECT_FALSE(accepts(Sender::unknown, 5000));
    EXPECT_TRUE(accepts(Sender::client, input_bytes_max + 100));
    EXPECT_FALSE(accepts(Sender::client, input_bytes_max + 2000));
    EXPECT_TRUE(accepts(Sender::node, message_bytes_max + 100));
    EXPECT_FALSE(accepts(Sender::node, message_bytes_max + 2000));
}

} // namespace packets_test
} // namespace promtact::sim::serving
