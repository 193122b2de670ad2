// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Field encoding: little-endian integers, and strings and lists with a 32-bit length. Writer and
// Reader have the same interface, so one function template describes a layout for both directions.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/bytes.hpp>
#include <promtact/base/result.hpp>
#include <promtact/wire/frame.hpp>

namespace promtact::wire {

class Writer {
  public:
    explicit Writer(Bytes& out) : out_(&out) {}

    template <class... Fields>
    void operator()(const Fields&... fields) {
        (field(fields), ...);
    }
    template <class T, class Each>
    void list(const std::vector<T>& items, std::size_t /*count_max*/, const Each& each) {
        field(static_cast<std::uint32_t>(items.size()));
        for (const T& item : items)
            each(item);
    }
    void raw(std::span<const std::byte> bytes) {
        out_->insert(out_->end(), bytes.begin(), bytes.end());
    }

  private:
    template <StoredInteger T>
    void field(T value) {
        std::array<std::byte, sizeof(T)> bytes{};
        store_le<T>(bytes, 0, value);
        raw(bytes);
    }
    void field(bool value) { field(static_cast<std::uint8_t>(value)); }
    void field(const std::array<std::byte, 16>& id) { raw(id); }
    void field(std::string_view text) {
        field(static_cast<std::uint32_t>(text.size()));
        raw(bytes_of(text));
    }

    Bytes* out_;
};

/// Reads untrusted bytes. After the first bad field the rest are left alone and finish() fails.
class Reader {
  public:
    explicit Reader(std::span<const std::byte> bytes) : rest_(bytes) {}

    template <class... Fields>
    void operator()(Fields&... fields) {
        (field(fields), ...);
    }
    /// Allocates for the items that are present, not for the count that is announced.
    template <class T, class Each>
    void list(std::vector<T>& items, std::size_t count_max, const Each& each) {
        std::uint32_t count = 0;
        field(count);
        require(count <= count_max);
        for (; good_ && count > 0; --count)
            each(items.emplace_back());
    }
    void require(bool condition) noexcept { good_ = good_ && condition; }
    /// Errors: corrupt, unless every field was valid and no byte is left
    Result<void> finish(std::string_view what) const {
        if (good_ && rest_.empty()) return {};
        const char* why = good_ ? " has trailing bytes" : " is truncated or has an invalid field";
        return Error{Errc::corrupt, 0, std::string(what) + why};
    }

  private:
    std::span<const std::byte> take(std::size_t count) noexcept {
        require(count <= rest_.size());
        if (!good_) return {};
        const auto taken = rest_.first(count);
        rest_ = rest_.subspan(count);
        return taken;
    }
    template <StoredInteger T>
    void field(T& value) {
        const auto bytes = take(sizeof(T));
        if (good_) value = load_le<T>(bytes, 0);
    }
    void field(bool& value) {
        std::uint8_t byte = 0;
        field(byte);
        require(byte <= 1);
        value = byte == 1;
    }
    void field(std::array<std::byte, 16>& id) { std::ranges::copy(take(id.size()), id.begin()); }
    void field(std::string_view& text) {
        std::uint32_t size = 0;
        field(size);
        text = text_of(take(size));
    }
    void field(std::string& text) {
        std::string_view view;
        field(view);
        text = view;
    }

    std::span<const std::byte> rest_;
    bool good_ = true;
};

} // namespace promtact::wire
