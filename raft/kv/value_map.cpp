// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <iterator>
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/kv/value_map.hpp>

namespace promtact::kv {
namespace {

constexpr std::size_t leaf_items_max = 64;
constexpr std::size_t leaf_growth = 8; // doubling would leave a third of the slots unused

std::size_t position_in(const std::vector<ValueMap::Item>& leaf, std::string_view key) {
    const auto place = std::ranges::lower_bound(leaf, key, {}, &ValueMap::Item::key);
    return static_cast<std::size_t>(place - leaf.begin());
}

auto slot_of(std::vector<ValueMap::Item>& leaf, std::size_t at) {
    return leaf.begin() + static_cast<std::ptrdiff_t>(at);
}

} // namespace

ValueMap::Item::Item(std::string_view key, std::string_view value)
    : bytes_(std::make_unique_for_overwrite<char[]>(key.size() + value.size())),
      key_size_(static_cast<std::uint32_t>(key.size())),
      value_size_(static_cast<std::uint32_t>(value.size())) {
    PROMTACT_ASSERT(key_size_ == key.size());
    PROMTACT_ASSERT(value_size_ == value.size());
    std::copy(value.begin(), value.end(), std::copy(key.begin(), key.end(), bytes_.get()));
}

ValueMap::Iterator ValueMap::lower_bound(std::string_view key) const {
    if (leaves_.empty()) return end();
    const auto next = leaves_.upper_bound(key);
    const auto leaf = std::prev(next);
    const std::size_t at = position_in(leaf->second, key);
    return at == leaf->second.size() ? Iterator(next, 0) : Iterator(leaf, at);
}

std::optional<std::string_view> ValueMap::find(std::string_view key) const {
    const Iterator place = lower_bound(key);
    if (place == end() || place->key() != key) return std::nullopt;
    return place->value();
}

std::optional<ValueMap::Item> ValueMap::put(std::string_view key, std::string_view value) {
    if (leaves_.empty()) leaves_.try_emplace("");
    const auto leaf = std::prev(leaves_.upper_bound(key));
    Leaf& items = leaf->second;
    const std::size_t at = position_in(items, key);
    const bool exists = at < items.size() && items[at].key() == key;
    keep(key, exists ? &items[at] : nullptr);
    if (exists) return std::exchange(items[at], Item(key, value));
    insert(leaf, at, Item(key, value));
    return std::nullopt;
}

void ValueMap::insert(Leaves::iterator leaf, std::size_t at, Item item) {
    ++size_;
    Leaf& items = leaf->second;
    if (items.size() == items.capacity()) items.reserve(items.size() + leaf_growth);
    items.insert(slot_of(items, at), std::move(item));
    if (items.size() < leaf_items_max) return;
    // Keys that arrive in order, as those of a snapshot do, leave full leaves behind.
    const bool appended = at + 1 == items.size() && std::next(leaf) == leaves_.end();
    const auto middle = slot_of(items, appended ? at : items.size() / 2);
    Leaf upper(std::make_move_iterator(middle), std::make_move_iterator(items.end()));
    items.erase(middle, items.end());
    items.shrink_to_fit();
    std::string lowest(upper.front().key());
    leaves_.emplace_hint(std::next(leaf), std::move(lowest), std::move(upper));
}

std::optional<ValueMap::Item> ValueMap::erase(std::string_view key) {
    if (leaves_.empty()) return std::nullopt;
    const auto leaf = std::prev(leaves_.upper_bound(key));
    Leaf& items = leaf->second;
    const std::size_t at = position_in(items, key);
    if (at == items.size() || items[at].key() != key) return std::nullopt;
    keep(key, &items[at]);
    Item removed = std::move(items[at]);
    items.erase(slot_of(items, at));
    if (items.capacity() > items.size() + 2 * leaf_growth) items.shrink_to_fit();
    merge_with_next(leaf);
    if (leaf != leaves_.begin()) merge_with_next(std::prev(leaf));
    if (--size_ == 0) leaves_.clear();
    return removed;
}

/// Only if one of the two is empty or both are small.
void ValueMap::merge_with_next(Leaves::iterator leaf) {
    const auto next = std::next(leaf);
    if (next == leaves_.end()) return;
    Leaf& lower = leaf->second;
    Leaf& upper = next->second;
    const std::size_t both = lower.size() + upper.size();
    if (!lower.empty() && !upper.empty() && both > leaf_items_max / 2) return;
    lower.reserve(both);
    std::move(upper.begin(), upper.end(), std::back_inserter(lower));
    leaves_.erase(next);
}

/// Before the item changes. `item` is nullptr if the key is absent.
void ValueMap::keep(std::string_view key, const Item* item) {
    if (!cut_ || (reached_ && key <= *reached_)) return;
    const auto [place, first] = kept_.try_emplace(std::string(key));
    if (first && item != nullptr) place->second = *item;
}

void ValueMap::begin_cut() {
    PROMTACT_ASSERT(!cut_);
    cut_ = true;
}

const ValueMap::Item* ValueMap::next_of_cut() {
    PROMTACT_ASSERT(cut_);
    Iterator now = reached_ ? lower_bound(*reached_) : begin();
    while (true) {
        if (now != end() && reached_ && now->key() == *reached_) ++now;
        if (kept_.empty() || (now != end() && now->key() < kept_.begin()->first)) {
            if (now == end()) return nullptr;
            reached_ = now->key();
            return &*now;
        }
        auto kept = kept_.extract(kept_.begin());
        reached_ = std::move(kept.key());
        visited_ = std::move(kept.mapped());
        if (visited_) return &*visited_; // otherwise the key came after the cut
    }
}

void ValueMap::end_cut() noexcept {
    cut_ = false;
    kept_.clear();
    reached_.reset();
    visited_.reset();
}

} // namespace promtact::kv
