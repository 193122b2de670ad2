// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <chrono>
#include <span>

#include <gtest/gtest.h>

#include <promtact/sim/node.hpp>

namespace promtact::sim {
namespace encoding_test {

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
    EXPECT_EQ(encodable_wrappers<std::string>, 0);
    EXPECT_FALSE(encodes<First<const int&>>);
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
