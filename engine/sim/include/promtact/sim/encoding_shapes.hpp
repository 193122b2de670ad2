// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Finds out at compile time what a type consists of, for <promtact/sim/encoding.hpp>.
//
// C++23 has no reflection. The number of an aggregate's members is the number of initialisers that
// it takes, and a structured binding with that many names then gives the members.
#pragma once

#include <array>
#include <bit>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <variant>

namespace promtact::sim::detail {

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
concept TakesMembers = requires { T{Members{}...}; };
template <class T, class... Members>
concept TakesMoreThan = requires { T{Members{}..., {}}; };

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

/// Decides IsPlain for a type that is no optional, array or variant.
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

/// Any type without a specialisation below.
template <class T>
struct IsPlain : std::bool_constant<is_plain<T>()> {};
/// An optional is plain if its value is.
template <class T>
struct IsPlain<std::optional<T>> : IsPlain<T> {};
/// An array is plain if its elements are.
template <class T, std::size_t size>
struct IsPlain<std::array<T, size>> : IsPlain<T> {};
/// So is a C array.
template <class T, std::size_t size>
struct IsPlain<T[size]> : IsPlain<T> {}; // NOLINT(modernize-avoid-c-arrays): users have them
/// A variant is plain if all its alternatives are.
template <class... Ts>
struct IsPlain<std::variant<Ts...>> : std::conjunction<IsPlain<Ts>...> {};

/// A decoder can create a T first, and then fill in its parts.
template <class T>
concept Fillable = std::is_default_constructible_v<T> && std::is_move_assignable_v<T>;

/// Initialises any member but a union, which a structured binding refuses if it has no name.
struct AnyMember {
    template <class T, std::enable_if_t<!std::is_union_v<T>, int> = 0>
    operator T() const {
        std::unreachable();
    }
    template <class T, std::enable_if_t<std::is_union_v<T>, int> = 0>
    operator T() const = delete;
};
/// Initialises only a base class of Derived.
template <class Derived>
struct AnyBase {
    template <class T>
        requires(std::is_base_of_v<T, Derived> && !std::is_same_v<T, Derived>)
    operator T() const;
};

inline constexpr std::size_t bound_members_max = 24;

/// 0 if a structured binding cannot take the aggregate apart.
template <class T, class... Members>
constexpr std::size_t count_members() {
    if constexpr (sizeof...(Members) > bound_members_max) {
        return 0;
    } else if constexpr (TakesMembers<T, Members..., AnyMember>) {
        return count_members<T, Members..., AnyMember>();
    } else {
        // In braces, a C array has taken one initialiser for each element. In parentheses it fails.
        constexpr bool exact = sizeof...(Members) == 1 || std::is_constructible_v<T, Members...>;
        return exact && !TakesMoreThan<T, Members...> ? sizeof...(Members) : 0;
    }
}

template <class T>
inline constexpr std::size_t member_count = 0;
template <class T>
    requires(std::is_class_v<T> && std::is_aggregate_v<T> && Fillable<T> &&
             !TakesMembers<T, AnyBase<T>> && !requires { std::tuple_size<T>::value; })
inline constexpr std::size_t member_count<T> = count_members<T>();
template <Fillable First, Fillable Second>
inline constexpr std::size_t member_count<std::pair<First, Second>> = 2;
template <Fillable... Ts>
inline constexpr std::size_t member_count<std::tuple<Ts...>> = sizeof...(Ts);

/// Returns use(members...). It returns void if there are no members to bind, or if `use` does not
/// take them, as a reference does not take a bit-field.
template <class T, class Use>
auto with_members([[maybe_unused]] T& value, [[maybe_unused]] Use use) {
#define PROMTACT_BIND(count, ...)                                                                  \
    if constexpr (member_count<std::remove_const_t<T>> == (count)) {                               \
        auto& [__VA_ARGS__] = value;                                                               \
        if constexpr (requires { use(__VA_ARGS__); }) return use(__VA_ARGS__);                     \
    }
    PROMTACT_BIND(1, a)
    PROMTACT_BIND(2, a, b)
    PROMTACT_BIND(3, a, b, c)
    PROMTACT_BIND(4, a, b, c, d)
    PROMTACT_BIND(5, a, b, c, d, e)
    PROMTACT_BIND(6, a, b, c, d, e, f)
    PROMTACT_BIND(7, a, b, c, d, e, f, g)
    PROMTACT_BIND(8, a, b, c, d, e, f, g, h)
    PROMTACT_BIND(9, a, b, c, d, e, f, g, h, i)
    PROMTACT_BIND(10, a, b, c, d, e, f, g, h, i, j)
    PROMTACT_BIND(11, a, b, c, d, e, f, g, h, i, j, k)
    PROMTACT_BIND(12, a, b, c, d, e, f, g, h, i, j, k, l)
    PROMTACT_BIND(13, a, b, c, d, e, f, g, h, i, j, k, l, m)
    PROMTACT_BIND(14, a, b, c, d, e, f, g, h, i, j, k, l, m, n)
    PROMTACT_BIND(15, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o)
    PROMTACT_BIND(16, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p)
    PROMTACT_BIND(17, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q)
    PROMTACT_BIND(18, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r)
    PROMTACT_BIND(19, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s)
    PROMTACT_BIND(20, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t)
    PROMTACT_BIND(21, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u)
    PROMTACT_BIND(22, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v)
    PROMTACT_BIND(23, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w)
    PROMTACT_BIND(24, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x)
#undef PROMTACT_BIND
}

/// How a type is encoded.
enum class Form : std::uint8_t {
    none,
    own, // by its encode() and decode()
    empty,
    flag, // a bool
    number,
    memory, // a plain type whose members are out of reach, such as NodeId
    members,
    optional,
    variant,
    array,
    container,
};

/// The form of a type, and the types of its members, alternatives or elements.
template <Form which, class... Parts>
struct Shape {
    static constexpr Form form = which;
};

/// The members of a packed struct may be misaligned, so a reference must not point to them.
template <class T>
struct ShapeOfMembers {
    template <class... Members>
        requires((alignof(Members) <= alignof(T)) && ...)
    Shape<Form::members, Members...> operator()(Members&... /*members*/) const {
        return {};
    }
};
template <class T>
using MembersShape = decltype(detail::with_members(std::declval<T&>(), ShapeOfMembers<T>()));

template <class T>
concept Flag = std::same_as<T, bool> || std::same_as<std::underlying_type_t<T>, bool>;
/// A long double has another layout on arm64 than on x86-64.
template <class T>
concept Number =
    (std::is_arithmetic_v<T> || std::is_enum_v<T>) && !Flag<T> && !std::same_as<T, long double>;

template <class T>
concept Map = requires { typename T::mapped_type; };
/// What a decoder inserts into a container.
template <class T>
struct ElementOf : std::type_identity<typename T::value_type> {};
/// A map's own value_type has a constant key, which cannot be filled in.
template <Map T>
struct ElementOf<T> : std::type_identity<std::pair<typename T::key_type, typename T::mapped_type>> {
};

/// A container that owns its elements. A class that derives from one may hold more, and is none.
template <class T>
inline constexpr bool is_container = false;
template <template <class...> class Template, class... Ts>
    requires requires(Template<Ts...>& all, typename Template<Ts...>::value_type& one) {
        all.get_allocator();
        all.insert(all.end(), std::move(one));
    }
inline constexpr bool is_container<Template<Ts...>> =
    (std::is_same_v<Ts, typename Template<Ts...>::allocator_type> || ...);

/// Returns the Shape of a type that is no optional, variant or array.
template <class T>
auto shape_of() {
    if constexpr (std::is_const_v<T> || std::is_same_v<T, long double>) {
        return Shape<Form::none>();
    } else if constexpr (Flag<T> || Number<T>) {
        return Shape<(Flag<T> ? Form::flag : Form::number)>();
    } else if constexpr (EncodesItself<T>) {
        return Shape<Form::own>();
    } else if constexpr (std::is_empty_v<T> && std::is_default_constructible_v<T>) {
        return Shape<Form::empty>();
    } else if constexpr (is_container<T>) {
        return Shape<Form::container, typename ElementOf<T>::type>();
    } else if constexpr (!std::is_void_v<MembersShape<T>>) {
        return MembersShape<T>();
    } else {
        return Shape<(IsPlain<T>::value && !std::is_array_v<T> ? Form::memory : Form::none)>();
    }
}

/// The Shape of any type.
template <class T>
struct ShapeOf : decltype(shape_of<T>()) {};
/// An optional has its value as its only part.
template <class T>
struct ShapeOf<std::optional<T>> : Shape<Form::optional, T> {};
template <class... Ts>
struct ShapeOf<std::variant<Ts...>>
    : Shape<(sizeof...(Ts) <= 256 ? Form::variant : Form::none), Ts...> {};
template <Fillable T, std::size_t size>
    requires(size > 0)
struct ShapeOf<std::array<T, size>> : Shape<Form::array, T> {};

/// Outer: the types that hold this one. A type that holds itself is refused, because the input
/// would then decide how deep the decoder recurses.
template <class T, class... Outer>
constexpr bool is_encodable() {
    if constexpr ((std::is_same_v<T, Outer> || ...)) {
        return false;
    } else {
        return []<Form form, class... Parts>(Shape<form, Parts...> /*shape*/) {
            return form != Form::none && (is_encodable<Parts, T, Outer...>() && ...);
        }(ShapeOf<T>());
    }
}

} // namespace promtact::sim::detail
