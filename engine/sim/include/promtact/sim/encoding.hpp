// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// How a sim::Node turns values into bytes: for its files, and for its messages on a real cluster.
// docs/simulate/encoding.md lists the types and gives the format.
#pragma once

#include <array>
#include <bit>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>

#include <promtact/base/assert.hpp>
#include <promtact/sim/encoding_shapes.hpp>

namespace promtact::sim {
namespace detail {

static_assert(std::endian::native == std::endian::little, "numbers are copied as they are");

/// The type of every length and count in the format.
using EncodedSize = std::uint32_t;

/// Appends the value's memory. Padding becomes zeros, if the compiler can do that.
template <class T>
void write_memory(std::string& out, const T& value) {
    alignas(T) std::array<char, sizeof(T)> copy{};
    std::memcpy(copy.data(), &value, sizeof value);
#if __has_builtin(__builtin_clear_padding)
    __builtin_clear_padding(reinterpret_cast<T*>(copy.data()));
#endif
    out.append(copy.data(), copy.size());
}

/// A container whose memory is already the encoding of its elements.
template <class T>
concept NumbersInRow = Number<typename T::value_type> && requires(T& row) { row.data(); };

/// Requires: is_encodable<T>()
template <class T>
void write_value(std::string& out, const T& value) {
    constexpr Form form = ShapeOf<T>::form;
    if constexpr (form == Form::own) {
        write_value<std::string>(out, value.encode());
    } else if constexpr (form == Form::empty) {
        out += '\0';
    } else if constexpr (form == Form::number || form == Form::flag) {
        out.append(reinterpret_cast<const char*>(&value), sizeof value);
    } else if constexpr (form == Form::memory) {
        write_memory(out, value);
    } else if constexpr (form == Form::members) {
        with_members(value, [&out](const auto&... all) { (detail::write_value(out, all), ...); });
    } else if constexpr (form == Form::optional) {
        out += static_cast<char>(value.has_value());
        if (value) detail::write_value(out, *value);
    } else if constexpr (form == Form::variant) {
        out += static_cast<char>(value.index());
        std::visit([&out](const auto& one) { detail::write_value(out, one); }, value);
    } else {
        if constexpr (form == Form::container) {
            PROMTACT_ASSERT(std::in_range<EncodedSize>(value.size()));
            write_value(out, static_cast<EncodedSize>(value.size()));
        }
        if constexpr (NumbersInRow<T>) {
            const std::size_t bytes = value.size() * sizeof(typename T::value_type);
            out.append(reinterpret_cast<const char*>(value.data()), bytes);
        } else if constexpr (Map<T>) {
            for (const auto& [key, mapped] : value) {
                detail::write_value(out, key);
                detail::write_value(out, mapped);
            }
        } else {
            for (const typename T::value_type& one : value)
                detail::write_value(out, one);
        }
    }
}

/// Reads values from bytes that may be anything. Every value takes at least 1 byte, and a container
/// grows only by elements that have been read, so the input's size bounds time and memory.
class ValueReader {
  public:
    explicit ValueReader(std::string_view bytes) : rest_(bytes) {}

    [[nodiscard]] bool at_end() const { return rest_.empty(); }

    /// The next value, or nullopt if the bytes are no T. Requires: is_encodable<T>()
    template <class T>
    std::optional<T> take() {
        constexpr Form form = ShapeOf<T>::form;
        if constexpr (form == Form::own) {
            EncodedSize size = 0;
            if (!read(size) || size > rest_.size()) return std::nullopt;
            return T::decode(std::exchange(rest_, rest_.substr(size)).substr(0, size));
        } else if constexpr (form == Form::memory) {
            std::array<char, sizeof(T)> bytes{};
            if (!copy(bytes.data(), bytes.size())) return std::nullopt;
            return std::bit_cast<T>(bytes);
        } else if constexpr (form == Form::variant) {
            std::uint8_t index = 0;
            if (!read(index)) return std::nullopt;
            return take_alternative<T>(index, std::make_index_sequence<std::variant_size_v<T>>());
        } else {
            std::optional<T> value(std::in_place);
            if (!read(*value)) value.reset();
            return value;
        }
    }

  private:
    bool copy(void* to, std::size_t size) {
        if (size > rest_.size()) return false;
        rest_.remove_prefix(rest_.copy(static_cast<char*>(to), size));
        return true;
    }

    template <class T>
    bool read(T& value) {
        constexpr Form form = ShapeOf<T>::form;
        if constexpr (form == Form::number) {
            return copy(&value, sizeof value);
        } else if constexpr (form == Form::empty || form == Form::flag) {
            std::uint8_t byte = 0;
            if (!read(byte)) return false;
            if constexpr (form == Form::flag) value = static_cast<T>(byte != 0);
            return byte <= (form == Form::flag ? 1 : 0);
        } else if constexpr (form == Form::members) {
            return with_members(value, [this](auto&... all) { return (this->read(all) && ...); });
        } else if constexpr (form == Form::optional) {
            bool present = false;
            value.reset();
            if (!read(present)) return false;
            if (!present) return true;
            auto inner = take<typename T::value_type>();
            if (inner) value.emplace(*std::move(inner));
            return value.has_value();
        } else if constexpr (form == Form::array) {
            for (auto& one : value)
                if (!read(one)) return false;
            return true;
        } else if constexpr (form == Form::container) {
            return read_elements(value);
        } else {
            std::optional<T> whole = take<T>();
            if (!whole) return false;
            value = *std::move(whole);
            return true;
        }
    }

    template <class T>
    bool read_elements(T& container) {
        using Element = typename ElementOf<T>::type;
        EncodedSize count = 0;
        if (!read(count) || count > rest_.size()) return false;
        if constexpr (NumbersInRow<T>) {
            if (count > rest_.size() / sizeof(Element)) return false;
            container.resize(count);
            return copy(container.data(), count * sizeof(Element));
        } else {
            container.clear();
            for (EncodedSize i = 0; i < count; ++i) {
                std::optional<Element> one = take<Element>();
                if (!one) return false;
                if constexpr (requires { container.push_back(*std::move(one)); }) {
                    container.push_back(*std::move(one));
                } else {
                    container.insert(container.end(), *std::move(one));
                }
            }
            return container.size() == count; // a set or a map drops a repeated key
        }
    }

    template <class Variant, std::size_t... indices>
    std::optional<Variant>
    take_alternative(std::size_t wanted, std::index_sequence<indices...> /*all*/) {
        std::optional<Variant> value;
        const auto attempt = [&]<std::size_t index>(std::in_place_index_t<index> place) {
            if (index != wanted) return;
            auto one = this->take<std::variant_alternative_t<index, Variant>>();
            if (one) value.emplace(place, *std::move(one));
        };
        (attempt(std::in_place_index<indices>), ...);
        return value;
    }

    std::string_view rest_;
};

/// The format of messages. encode() and decode() require `exists`.
template <class T>
struct Encoding {
    static constexpr bool exists = is_encodable<T>();

    static std::string encode(const T& message) {
        std::string bytes;
        detail::write_value(bytes, message);
        return bytes;
    }
    /// The message, or nullopt unless the bytes are exactly one.
    static std::optional<T> decode(std::string_view bytes) {
        ValueReader reader(bytes);
        std::optional<T> message = reader.take<T>();
        if (!reader.at_end()) message.reset();
        return message;
    }
};

/// Whether memory that was copied from a file has only valid bools, optionals and variants.
template <class T>
bool is_valid_memory(const T& value) {
    constexpr Form form = ShapeOf<T>::form;
    [[maybe_unused]] const auto* bytes = reinterpret_cast<const unsigned char*>(&value);
    if constexpr (form == Form::flag) {
        return bytes[0] <= 1;
    } else if constexpr (form == Form::optional) {
        // The standard libraries of GCC and LLVM put the flag directly behind the value.
        const unsigned char present = bytes[sizeof(typename T::value_type)];
        return present == 0 || (present == 1 && detail::is_valid_memory(*value));
    } else if constexpr (form == Form::variant) {
        return value.index() < std::variant_size_v<T> &&
               std::visit([](const auto& one) { return detail::is_valid_memory(one); }, value);
    } else if constexpr (form == Form::members) {
        return with_members(
            value, [](const auto&... all) { return (detail::is_valid_memory(all) && ...); });
    } else if constexpr (form == Form::array) {
        for (const auto& one : value)
            if (!detail::is_valid_memory(one)) return false;
    }
    return true;
}

/// Gives one error for a type that `holds` refuses, wherever it is asked for.
template <bool holds>
constexpr bool require_encoding() {
    static_assert(
        holds,
        "this type has no encoding. It may hold numbers, enums, strings, containers, optionals, "
        "variants and aggregates of those, but no pointer, view or union. Replace that member, or "
        "add: std::string encode() const; static std::optional<T> decode(std::string_view)");
    return holds;
}

} // namespace detail

/// A value as the content of a file. A trivially copyable value is stored as its memory, so it has
/// sizeof(T) bytes. Any other value has the format of a message.
template <class T>
std::string to_bytes(const T& value) {
    std::string bytes;
    if constexpr (detail::IsPlain<T>::value) {
        detail::write_memory(bytes, value);
    } else if constexpr (detail::Encoding<T>::exists) {
        detail::write_value(bytes, value);
    } else {
        detail::require_encoding<detail::Encoding<T>::exists>();
    }
    return bytes;
}

/// The reverse of to_bytes(); nullopt if the file is missing, or its bytes are not exactly one T.
template <class T>
std::optional<T> from_bytes(const std::optional<std::string>& bytes) {
    if (!bytes) return std::nullopt;
    if constexpr (detail::IsPlain<T>::value) {
        if (bytes->size() != sizeof(T)) return std::nullopt;
        T value{};
        std::memcpy(static_cast<void*>(&value), bytes->data(), sizeof value);
        if (detail::is_valid_memory(value)) return value;
    } else if constexpr (detail::Encoding<T>::exists) {
        return detail::Encoding<T>::decode(*bytes);
    } else {
        detail::require_encoding<detail::Encoding<T>::exists>();
    }
    return std::nullopt;
}

/// A real cluster sends messages as bytes, and the simulator does not. So write
/// `static_assert(sim::has_encoding<Message>())` to learn at compile time that they can be sent.
template <class Message>
constexpr bool has_encoding() {
    detail::require_encoding<detail::Encoding<Message>::exists>();
    return true;
}

} // namespace promtact::sim
