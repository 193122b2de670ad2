// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A Bloom filter of the version 1 requests whose records were evicted. Only releases up to 0.9.0
// consult it, to refuse a late retry. It is kept up to date because such a member can receive our
// snapshot during a rolling upgrade, or open it after a downgrade.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include <promtact/base/bytes.hpp>
#include <promtact/base/trace_hash.hpp>

namespace promtact::service {

class ForgottenWrites {
  public:
    static constexpr std::size_t filter_bytes = std::size_t{8} << 20;

    ForgottenWrites() = default;
    /// Requires: `bits` came from bits()
    explicit ForgottenWrites(std::string bits) : bits_(std::move(bits)) {}

    /// Adds the client's requests 1 to `last`, as one aligned range for each bit set in `last`.
    void add(std::uint64_t client, std::uint64_t last) {
        bits_.resize(filter_bytes);
        insert({client, any_request, 0});
        for (std::uint64_t level = 0; level < 64; ++level)
            if ((last >> level & 1U) != 0) insert({client, level, last >> level});
    }

    /// Empty until the first add(), then filter_bytes long.
    [[nodiscard]] const std::string& bits() const noexcept { return bits_; }

  private:
    using Key = std::array<std::uint64_t, 3>;
    static constexpr std::uint64_t any_request = 64;

    static std::array<std::size_t, 8> positions(const Key& key) {
        std::array<std::byte, sizeof(Key)> bytes{};
        for (std::size_t i = 0; i < key.size(); ++i)
            store_le<std::uint64_t>(bytes, 8 * i, key[i]);
        const Digest128 hash = digest128(bytes);
        std::array<std::size_t, 8> found{};
        for (std::size_t i = 0; i < found.size(); ++i)
            found[i] = (hash.low + i * (hash.high | 1U)) % (8 * filter_bytes);
        return found;
    }
    void insert(const Key& key) {
        for (const std::size_t bit : positions(key))
            bits_[bit / 8] = static_cast<char>(bits_[bit / 8] | 1 << bit % 8);
    }

    std::string bits_{};
};

} // namespace promtact::service
