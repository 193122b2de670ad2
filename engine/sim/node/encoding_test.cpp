// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <chrono>
#include <cstdint>
#include <cstring>
#include <deque>
#include <format>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include <promtact/base/choice.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/sim/node.hpp>

#include "../testing/encoded_sample.hpp"

namespace promtact::sim {
namespace encoding_test {

using namespace std::string_literals;
using testing::Ballot;
using testing::Sample;
using testing::Word;

/// Each wrapper hides the member in another way, and the optional makes the check visit each one.
template <class T>
struct First {
    T member;
    std::optional<int> other{};
};
template <class T>
struct Last {
    NodeId node{};
    std::optional<NodeId> leader{};
    std::array<char, 4000> text{};
    T member{};
};
template <class T>
struct Nested {
    First<T> inner[2]; // NOLINT(modernize-avoid-c-arrays): users' messages have them
};
template <class T>
struct Derived : First<T> {
    int more = 0;
};

template <class T>
constexpr bool encodes = detail::Encoding<T>::exists;
template <class T>
constexpr int encodable_wrappers =
    int{encodes<First<T>>} + encodes<Last<T>> + encodes<Nested<T>> + encodes<Derived<T>> +
    encodes<First<std::optional<T>>> + encodes<First<std::array<T, 3>>> +
    encodes<First<std::variant<bool, T>>> + encodes<std::variant<Request, Last<T>>>;

TEST(Encoding, APlainStructNeedsNoCode) {
    EXPECT_EQ(encodable_wrappers<std::uint64_t>, 8);
    EXPECT_EQ(encodable_wrappers<double>, 8);
    EXPECT_EQ(encodable_wrappers<Command>, 8);
    EXPECT_EQ(encodable_wrappers<NodeId>, 8);
    EXPECT_EQ(encodable_wrappers<Request>, 8);
    EXPECT_EQ(encodable_wrappers<std::chrono::seconds>, 8);
}

TEST(Encoding, AnAddressIsNotSentToAnotherProcess) {
    EXPECT_EQ(encodable_wrappers<const char*>, 0);
    EXPECT_EQ(encodable_wrappers<void (*)()>, 0);
    EXPECT_EQ(encodable_wrappers<std::string_view>, 0);
    EXPECT_EQ(encodable_wrappers<std::span<const int>>, 0);
    EXPECT_EQ(encodable_wrappers<std::unique_ptr<int>>, 0);
    EXPECT_EQ(encodable_wrappers<std::vector<std::string_view>>, 0);
    EXPECT_EQ((encodable_wrappers<std::map<int, First<int*>>>), 0);
    EXPECT_FALSE(encodes<First<const int&>>);
}

struct Tree {
    std::vector<Tree> children;
};
struct Tagged {
    std::string name;
    union {
        int number;
        const char* text;
    };
};
struct Log : std::vector<int> {
    int first = 0;
};

TEST(Encoding, WhatItCannotEncodeWholeIsRefused) {
    EXPECT_EQ(encodable_wrappers<std::string>, 6); // all but the C array and the base class
    EXPECT_FALSE(encodes<Nested<std::string>>);
    EXPECT_FALSE(encodes<Derived<std::string>>);
    EXPECT_FALSE(encodes<Tree>);
    EXPECT_FALSE(encodes<Tagged>);
    EXPECT_FALSE(encodes<Log>);
    EXPECT_FALSE(encodes<First<long double>>);
}

template <class T>
std::optional<T> sent(const T& message) {
    return detail::Encoding<T>::decode(detail::Encoding<T>::encode(message));
}

TEST(Encoding, TheFormatIsThatOfTheManual) {
    const Sample sample{
        .kind = Sample::Kind::high,
        .share = 1.5F,
        .timeout = std::chrono::milliseconds(-2),
        .text = "hi",
        .numbers = {1, 0x0203},
        .flags = {false, true},
        .members = {NodeId(7)},
        .ballots = {{"k", {{.granted = true, .leader = NodeId(3), .vote = true}}}},
        .word = std::nullopt,
        .choices = {std::monostate(), Word{"w"}}};
    const std::string bytes = "\2\1"
                              "\0\0\xC0\x3F"
                              "\xFE\xFF\xFF\xFF\xFF\xFF\xFF\xFF"
                              "\2\0\0\0hi"
                              "\2\0\0\0\1\0\3\2"
                              "\2\0\0\0\0\1"
                              "\1\0\0\0\7\0\0\0"
                              "\1\0\0\0\1\0\0\0k\1\0\0\0\1\1\3\0\0\0\1\1"
                              "\0"
                              "\0\0\1\1\0\0\0w"s;
    EXPECT_EQ(to_bytes(sample), bytes);
    EXPECT_EQ(from_bytes<Sample>(bytes), sample);
}

Sample drawn_sample(std::uint64_t seed) {
    Draw draw(ChoiceStream(seed, user_purpose(1), 0));
    const auto below = [&draw](std::uint64_t bound) { return draw.between(0, bound - 1); };
    const auto node = [&] { return NodeId(static_cast<std::uint32_t>(below(1ULL << 32))); };
    const auto text = [&] { return std::string(below(20), static_cast<char>(below(63))); };
    Sample sample{.share = static_cast<float>(below(99)) / 7, .text = text(), .flags = {}};
    for (std::uint64_t left = below(6); left > 0; --left) {
        sample.numbers.push_back(static_cast<std::uint16_t>(below(1 << 16)));
        sample.flags.push_back(below(2) == 0);
        sample.members.insert(node());
        std::vector<Ballot>& ballots = sample.ballots[text()];
        ballots.resize(below(3), {.granted = below(2) == 0});
        if (below(2) == 0) ballots.push_back({.leader = node(), .vote = below(2) == 0});
    }
    sample.word = below(2) == 0 ? std::nullopt : std::optional(Word{text()});
    for (auto& choice : sample.choices) {
        if (below(2) == 0) choice = Word{text()};
        if (below(3) == 0) choice = std::tuple('\xF0', -static_cast<std::int64_t>(below(1000)));
    }
    return sample;
}

TEST(Encoding, EveryValueComesBackAndNoPrefixOrExtensionOfItIsOne) {
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        const Sample sample = drawn_sample(seed);
        const std::string bytes = to_bytes(sample);
        ASSERT_EQ(from_bytes<Sample>(bytes), sample) << "seed " << seed;
        ASSERT_FALSE(from_bytes<Sample>(bytes + '\0')) << "seed " << seed;
        for (std::size_t size = 0; size < bytes.size(); ++size)
            ASSERT_FALSE(from_bytes<Sample>(bytes.substr(0, size))) << "seed " << seed;
    }
}

TEST(Encoding, AChangedByteNeverGivesTheSameValue) {
    for (std::uint64_t seed = 1; seed <= 50; ++seed) {
        const Sample sample = drawn_sample(seed);
        const std::string bytes = to_bytes(sample);
        for (std::size_t at = 0; at < bytes.size(); ++at) {
            std::string changed = bytes;
            changed[at] = static_cast<char>(changed[at] ^ (1 << (seed + at) % 7));
            ASSERT_NE(from_bytes<Sample>(changed), sample) << "seed " << seed << ", byte " << at;
        }
    }
}

TEST(Encoding, BytesThatAreNoValueAreRefused) {
    EXPECT_FALSE(from_bytes<Sample>(std::nullopt));
    EXPECT_FALSE(from_bytes<std::vector<bool>>("\1\0\0\0\2"s));
    EXPECT_FALSE(from_bytes<std::optional<std::string>>("\2\0\0\0\0"s));
    EXPECT_FALSE((from_bytes<std::variant<char, std::string>>("\2x"s)));
    EXPECT_FALSE(from_bytes<std::set<char>>("\2\0\0\0xx"s));
    EXPECT_FALSE(from_bytes<Word>("\1\0\0\0?"s));
}

/// It notes the largest allocation.
template <class T>
struct Watched : std::allocator<T> {
    static inline std::size_t largest = 0;
    T* allocate(std::size_t count) {
        largest = std::max(largest, count);
        return std::allocator<T>::allocate(count);
    }
    template <class U>
    struct rebind { // NOLINT(readability-identifier-naming): the standard names it
        using other = Watched<U>;
    };
};

TEST(Encoding, ACountAllocatesNothingThatTheInputDoesNotHold) {
    using Block = std::array<std::uint64_t, 100>;
    for (const std::string& count : {"\xFF\xFF\xFF\xFF"s, "\xE8\3\0\0"s}) {
        const std::string bytes = count + std::string(1000, '\0');
        EXPECT_FALSE((from_bytes<std::vector<double, Watched<double>>>(bytes)));
        EXPECT_FALSE((from_bytes<std::vector<Block, Watched<Block>>>(bytes)));
    }
    EXPECT_EQ(Watched<double>::largest, 0U);
    EXPECT_EQ(Watched<Block>::largest, 1U);
    EXPECT_FALSE(from_bytes<std::vector<std::monostate>>("\xFF\xFF\xFF\xFF"s));
}

struct Bits {
    unsigned low : 3;
    unsigned high : 5;
    bool operator==(const Bits&) const = default;
};
struct [[gnu::packed]] Packed {
    char tag;
    std::uint32_t number;
    bool operator==(const Packed&) const = default;
};
struct Constructed {
    constexpr explicit Constructed(int number) : value(number) {}
    int value;
    bool operator==(const Constructed&) const = default;
};

TEST(Encoding, OtherContainersAndPlainTypesComeBack) {
    using Others = std::tuple<
        std::deque<Bits>, std::unordered_map<int, Packed>, std::multiset<char>,
        std::vector<std::variant<Constructed, std::u16string>>>;
    const Others others{
        {{5, 17}}, {{1, {'a', 2}}, {3, {'b', 4}}}, {'x', 'x'}, {Constructed(6), u"ü"}};
    EXPECT_EQ(sent(others), others);
    EXPECT_EQ(sent(Constructed(1)), Constructed(1));
    EXPECT_EQ(sent(Derived<int>{{1, 2}, 3}).value().other, 2);
}

TEST(Encoding, APlainStructIsStoredAsInRelease0_10) {
    // The bytes that the release wrote for this value.
    const std::string stored = "\1\0\0\0\3\0\0\0\1\0\0\0\1\1\0\0"s;
    const Ballot ballot{.granted = true, .leader = NodeId(3), .vote = true};
    EXPECT_EQ(from_bytes<Ballot>(stored), ballot);
    EXPECT_EQ(to_bytes(ballot).size(), stored.size());
    EXPECT_EQ(from_bytes<Ballot>(to_bytes(ballot)), ballot);
    for (const std::size_t flag : {0U, 8U, 12U, 13U}) {
        std::string damaged = stored;
        damaged[flag] = 2;
        EXPECT_FALSE(from_bytes<Ballot>(damaged)) << "byte " << flag;
    }
}

TEST(Encoding, ANodeIdIsFormattedAsItsNumber) {
    EXPECT_EQ(format_text("{} {:02x}", NodeId(3), NodeId(10)), "3 0a");
}

#if __has_builtin(__builtin_clear_padding)
TEST(Encoding, PaddingDoesNotReachAFile) {
    struct Padded {
        std::uint8_t flag;
        std::uint64_t number;
    };
    Padded value{};
    std::memset(&value, 0xFF, sizeof value);
    EXPECT_EQ(to_bytes(value), "\xFF" + std::string(7, '\0') + std::string(8, '\xFF'));
}
#endif

} // namespace encoding_test
} // namespace promtact::sim
