// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Numbers of things that are told apart by 64 or 128 bits: one flat table, since a search asks it
// for every transition.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include <promtact/base/assert.hpp>
#include <promtact/base/trace_hash.hpp>

namespace promtact::engine {

/// No number.
inline constexpr std::uint32_t no_id = ~std::uint32_t{0};

/// From keys to numbers. Open addressing; at most half full. Keys need not be random: pairs of
/// small numbers are common.
template <class Key>
class IdMap {
  public:
    /// no_id: the key is not there.
    [[nodiscard]] std::uint32_t find(const Key& key) const noexcept {
        return slots_.empty() ? no_id : slots_[slot_of(key)].value;
    }
    /// Requires: the key is not there; value != no_id
    void add(const Key& key, std::uint32_t value) {
        PROMTACT_ASSERT(value != no_id);
        if ((size_ + 1) * 2 > slots_.size()) grow();
        Slot& slot = slots_[slot_of(key)];
        PROMTACT_ASSERT(slot.value == no_id);
        slot = {key, value};
        ++size_;
    }
    [[nodiscard]] std::size_t size() const noexcept { return size_; }

  private:
    struct Slot {
        Key key{};
        std::uint32_t value = no_id;
    };
    static constexpr std::uint64_t odd = 0x9E3779B97F4A7C15; // 2^64 over the golden ratio
    static std::uint64_t mixed(std::uint64_t key) noexcept { return (key ^ key >> 32) * odd; }
    static std::uint64_t mixed(const Digest128& key) noexcept {
        return mixed(key.low ^ key.high * odd);
    }
    /// Where the key is or belongs.
    [[nodiscard]] std::size_t slot_of(const Key& key) const noexcept {
        const std::size_t mask = slots_.size() - 1;
        std::size_t at = static_cast<std::size_t>(mixed(key) >> 24) & mask;
        while (slots_[at].value != no_id && slots_[at].key != key)
            at = (at + 1) & mask;
        return at;
    }
    void grow() {
        std::vector<Slot> old(slots_.empty() ? 1024 : slots_.size() * 2);
        old.swap(slots_);
        for (const Slot& slot : old)
            if (slot.value != no_id) slots_[slot_of(slot.key)] = slot;
    }

    std::vector<Slot> slots_{};
    std::size_t size_ = 0;
};

} // namespace promtact::engine
