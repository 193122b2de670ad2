// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A hash table that numbers values in the order of their first appearance.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include <promtact/base/choice.h>
#include <promtact/consistency/report.hpp>

namespace promtact::consistency::detail {

/// Numbers transactions, keys, appends and graph nodes.
using Id = std::uint32_t;
inline constexpr Id no_id = ~Id{0};

template <class Container>
Id size_of(const Container& container) {
    return static_cast<Id>(container.size());
}

/// The same value has a different number in each `scope`.
class Numbering {
  public:
    /// no_id if the value was never added.
    [[nodiscard]] Id find(Value value, Id scope = 0) const {
        return slots_[index_of(value, scope)].id;
    }

    /// A new value gets the number of values before it.
    Id add(Value value, Id scope = 0) {
        if (std::size_t{size_} * 4 >= slots_.size() * 3) grow();
        Slot& slot = slots_[index_of(value, scope)];
        if (slot.id == no_id) slot = {value, scope, size_++};
        return slot.id;
    }

  private:
    struct Slot {
        Value value = 0;
        Id scope = 0;
        Id id = no_id;
    };

    [[nodiscard]] std::size_t index_of(Value value, Id scope) const {
        const std::size_t mask = slots_.size() - 1;
        const std::uint64_t hash =
            promtact_choose_at(promtact_choose_at(1, scope), static_cast<std::uint64_t>(value));
        for (std::size_t at = hash & mask;; at = (at + 1) & mask) {
            const Slot& slot = slots_[at];
            if (slot.id == no_id || (slot.value == value && slot.scope == scope)) return at;
        }
    }

    void grow() {
        const std::vector<Slot> old = std::exchange(slots_, std::vector<Slot>(2 * slots_.size()));
        for (const Slot& slot : old)
            if (slot.id != no_id) slots_[index_of(slot.value, slot.scope)] = slot;
    }

    std::vector<Slot> slots_ = std::vector<Slot>(16); // a power of 2, never full
    Id size_ = 0;
};

} // namespace promtact::consistency::detail
