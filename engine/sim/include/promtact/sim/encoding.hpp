// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// How a sim::Node turns values into bytes: for its files, and for its messages on a real cluster.
#pragma once

#include <array>
#include <bit>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <variant>

namespace promtact::sim {

/// A plain struct as the content of a file.
template <class T>
std::string to_bytes(const T& value) {
    static_assert(std::is_trivially_copyable_v<T>, "encode strings and containers yourself");
    return {reinterpret_cast<const char*>(&value), sizeof value};
}
/// The reverse; nullopt if the file is missing or has another size.
template <class T>
std::optional<T> from_bytes(const std::optional<std::string>& bytes) {
    static_assert(std::is_trivially_copyable_v<T>, "decode strings and containers yourself");
    if (!bytes || bytes->size() != sizeof(T)) return std::nullopt;
    T value{};
    std::memcpy(&value, bytes->data(), sizeof value);
    return value;
}

namespace detail {

template <class T>
concept EncodesItself = requires(const T& message, std::string_view bytes) {
    { message.encode() } -> std::convertible_to<std::string>;
    { T::decode(bytes) } -> std::convertible_to<std::optional<T>>;
};

/// encode() and decode() require `exists`.
template <class T>
struct Encoding {
    static constexpr bool exists = EncodesItself<T> || std::is_trivially_copyable_v<T>;

    static std::string encode(T message) {
        if constexpr (EncodesItself<T>) {
            return message.encode();
        } else {
#if __has_builtin(__builtin_clear_padding)
            __builtin_clear_padding(&message);
#endif
            return to_bytes(message);
        }
    }
    static std::optional<T> decode(std::string_view bytes) {
        if constexpr (EncodesItself<T>) {
            return T::decode(bytes);
        } else {
            std::array<char, sizeof(T)> copy{};
            if (bytes.size() != copy.size()) return std::nullopt;
            bytes.copy(copy.data(), copy.size());
            return std::bit_cast<T>(copy);
        }
    }
};

/// The index of the alternative comes first.
template <class... Ts>
struct Encoding<std::variant<Ts...>> {
    using Variant = std::variant<Ts...>;
    static constexpr bool exists = sizeof...(Ts) <= 256 && (Encoding<Ts>::exists && ...);

    static std::string encode(const Variant& message) {
        const auto bytes = []<class T>(const T& one) { return Encoding<T>::encode(one); };
        return static_cast<char>(message.index()) + std::visit(bytes, message);
    }
    template <std::size_t index = 0>
    static std::optional<Variant> decode(std::string_view bytes) {
        if constexpr (index == sizeof...(Ts)) {
            return std::nullopt;
        } else {
            if (!bytes.starts_with(static_cast<char>(index))) return decode<index + 1>(bytes);
            auto one =
                Encoding<std::variant_alternative_t<index, Variant>>::decode(bytes.substr(1));
            if (!one) return std::nullopt;
            return Variant(std::in_place_index<index>, *std::move(one));
        }
    }
};

} // namespace detail

/// A real cluster sends a trivially copyable message as its bytes, so it must hold no pointer. Any
/// other message needs the two members that the advice below names. The simulator needs neither.
/// `static_assert(sim::has_encoding<Message>())` gives that advice at compile time.
template <class Message>
constexpr bool has_encoding() {
    static_assert(
        detail::Encoding<Message>::exists,
        "to run on a real cluster, a message that is not a plain struct needs: std::string "
        "encode() const; static std::optional<Message> decode(std::string_view)");
    return true;
}

} // namespace promtact::sim
