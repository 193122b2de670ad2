// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <new>
#include <utility>
#include <vector>

#include <promtact/base/assert.hpp>

namespace promtact::engine {

/// Objects by number, at addresses that hold: the pool grows by chunks, and a number that was given
/// back is used again first.
template <class T>
class SlotPool {
  public:
    static constexpr std::uint32_t none = ~std::uint32_t{0};

    SlotPool() = default;
    SlotPool(const SlotPool&) = delete;
    SlotPool& operator=(const SlotPool&) = delete;
    ~SlotPool() {
        for (std::uint32_t slot = 0; slot < count_; ++slot)
            if (live(slot)) std::destroy_at(&place(slot).object);
    }

    [[gnu::always_inline]] std::uint32_t put(T&& object) {
        const std::uint32_t slot = free_ != none ? free_ : add();
        Place& place = this->place(slot);
        const std::uint32_t following = place.following;
        std::construct_at(&place.object, std::move(object));
        place.following = used;
        free_ = following;
        return slot;
    }
    /// The object is destroyed at once: it may own memory. Requires: put() gave the slot
    void give_back(std::uint32_t slot) noexcept { give_back(slot, (*this)[slot]); }
    /// The same without a lookup. Requires: `object` is that of the slot
    void give_back(std::uint32_t slot, T* object) noexcept {
        Place& place = *reinterpret_cast<Place*>(object); // its first member
        std::destroy_at(object);
        place.following = std::exchange(free_, slot);
    }
    [[nodiscard]] T* operator[](std::uint32_t slot) noexcept {
        PROMTACT_ASSERT(live(slot));
        return &place(slot).object;
    }
    /// Says that the object will be read soon. Inlined: g++ takes a function that only fetches for
    /// one without effect, and leaves calls of it out.
    [[gnu::always_inline]] void fetch(std::uint32_t slot) const noexcept {
        const auto* bytes = reinterpret_cast<const std::byte*>(&place(slot));
        constexpr std::size_t fetched = std::min(sizeof(Place), fetched_max);
        for (std::size_t at = 0; at < fetched; at += 64)
            __builtin_prefetch(bytes + at);
    }

  private:
    static constexpr std::uint32_t chunk_slots = 64;
    static constexpr std::uint32_t used = none - 1;
    static constexpr std::size_t fetched_max = 256; // bytes

    struct Place {
        union {
            T object;
        };
        std::uint32_t following = none; // the next that is free, or `used`
        Place() noexcept {}             // NOLINT(modernize-use-equals-default): no object yet
        ~Place() {}                     // NOLINT(modernize-use-equals-default): the pool does it
        Place(const Place&) = delete;
        Place& operator=(const Place&) = delete;
    };

    [[nodiscard]] bool live(std::uint32_t slot) const noexcept {
        return slot < count_ && place(slot).following == used;
    }
    [[nodiscard, gnu::always_inline]] Place& place(std::uint32_t slot) const noexcept {
        return chunks_[slot / chunk_slots][slot % chunk_slots];
    }
    [[gnu::noinline]] std::uint32_t add() {
        PROMTACT_ASSERT(count_ < used);
        if (count_ % chunk_slots == 0) chunks_.push_back(std::make_unique<Place[]>(chunk_slots));
        return count_++;
    }

    std::vector<std::unique_ptr<Place[]>> chunks_{};
    std::uint32_t count_ = 0;
    std::uint32_t free_ = none;
};

} // namespace promtact::engine
