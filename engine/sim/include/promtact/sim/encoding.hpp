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

/// A plain struct as the content of a file. Padding becomes zeros, if the compiler can do that.
template <class T>
std::string to_bytes(const T& value) {
    static_assert(std::is_trivially_copyable_v<T>, "encode strings and containers yourself");
    alignas(T) std::array<char, sizeof(T)> copy{};
    std::memcpy(copy.data(), &value, sizeof value);
#if __has_builtin(__builtin_clear_padding)
    __builtin_clear_padding(reinterpret_cast<T*>(copy.data()));
#endif
    return {copy.data(), copy.size()};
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

/// Whether the bytes of a T mean the same in another process.
template <class T>
struct IsPlain;

/// Initialises a member of a struct that is plain, or one that is not. A deleted conversion, unlike
/// a missing one, keeps the compiler from trying the members of that member instead.
template <bool plain>
struct Member {
    template <class T, std::enable_if_t<IsPlain<T>::value == plain, int> = 0>
    operator T() const;
    template <class T, std::enable_if_t<IsPlain<T>::value != plain, int> = 0>
    operator T() const = delete;
};

template <class T, class... Members>
concept TakesMembers = requires {
    T{Members{}...};
};
template <class T, class... Members>
concept TakesMoreThan = requires {
    T{Members{}..., {}};
};

/// Adds initialisers until the struct takes no more. A C array takes one for each element, so the
/// search has a limit. A std::variant takes either initialiser if one alternative does.
template <class T, class... Members>
constexpr bool has_plain_members() {
    constexpr std::size_t members_max = 128;
    if constexpr (sizeof...(Members) > members_max || TakesMembers<T, Members..., Member<false>>) {
        return false;
    } else if constexpr (TakesMembers<T, Members...> && !TakesMoreThan<T, Members...>) {
        return true;
    } else {
        return has_plain_members<T, Members..., Member<true>>();
    }
}

/// std::bit_cast is no constant expression for a type that holds a pointer, reference or union.
template <class T>
concept OnlyNumbers = requires {
    typename std::bool_constant<(void(std::bit_cast<T>(std::array<char, sizeof(T)>{})), true)>;
};

template <class T>
constexpr bool is_plain() {
    constexpr bool is_struct =
        std::is_trivially_copyable_v<T> && std::is_aggregate_v<T> && !std::is_union_v<T>;
    if constexpr (is_struct && !OnlyNumbers<T>) {
        // The union may be that of a std::optional. A reference member prevents assignment.
        return std::is_copy_assignable_v<T> && has_plain_members<T>();
    } else {
        return OnlyNumbers<T>;
    }
}

template <class T>
struct IsPlain : std::bool_constant<is_plain<T>()> {};
template <class T>
struct IsPlain<std::optional<T>> : IsPlain<T> {};
template <class T, std::size_t size>
struct IsPlain<std::array<T, size>> : IsPlain<T> {};
template <class... Ts>
struct IsPlain<std::variant<Ts...>> : std::conjunction<IsPlain<Ts>...> {};

/// encode() and decode() require `exists`.
template <class T>
struct Encoding {
    static constexpr bool exists = EncodesItself<T> || IsPlain<T>::value;

    static std::string encode(const T& message) {
        if constexpr (EncodesItself<T>) {
            return message.encode();
        } else {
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

/// A real cluster sends a plain struct as its bytes. That is a trivially copyable type without
/// pointers, views and unions, other than std::optional and std::variant. Any other message needs
/// the two members that the advice below names. The simulator needs neither.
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
