// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The keys and values of the state machine, in key order. An item takes one allocation and 16 bytes
// in a sorted leaf, about 100 bytes less than in a std::map of strings. Like CutMap, it can be read
// as it was at one moment while it goes on changing.
#pragma once

#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace promtact::kv {

/// Single-threaded. Any change invalidates all iterators and views.
class ValueMap {
  public:
    /// A key and its value.
    class Item {
      public:
        /// Requires: both are shorter than 4 GiB
        Item(std::string_view key, std::string_view value);
        Item(const Item& other) : Item(other.key(), other.value()) {}
        Item(Item&&) noexcept = default;
        Item& operator=(const Item& other) { return *this = Item(other); }
        Item& operator=(Item&&) noexcept = default;
        ~Item() = default;

        [[nodiscard]] std::string_view key() const noexcept { return {bytes_.get(), key_size_}; }
        [[nodiscard]] std::string_view value() const noexcept {
            return {bytes_.get() + key_size_, value_size_};
        }

      private:
        std::unique_ptr<char[]> bytes_;
        std::uint32_t key_size_;
        std::uint32_t value_size_;
    };

  private:
    struct Less {
        using is_transparent = void; // NOLINT(readability-identifier-naming): the standard's name
        bool operator()(std::string_view a, std::string_view b) const noexcept { return a < b; }
    };
    using Leaf = std::vector<Item>;
    /// By the lowest key that the leaf may hold, which is "" for the first. No leaf is empty.
    using Leaves = std::map<std::string, Leaf, Less>;

  public:
    /// Visits items in ascending order of their keys.
    class Iterator {
      public:
        const Item& operator*() const noexcept { return leaf_->second[at_]; }
        const Item* operator->() const noexcept { return &**this; }
        Iterator& operator++() noexcept {
            if (++at_ == leaf_->second.size()) *this = {std::next(leaf_), 0};
            return *this;
        }
        friend bool operator==(const Iterator&, const Iterator&) = default;

      private:
        friend class ValueMap;
        Iterator(Leaves::const_iterator leaf, std::size_t at) : leaf_(leaf), at_(at) {}

        Leaves::const_iterator leaf_;
        std::size_t at_;
    };

    [[nodiscard]] std::size_t size() const noexcept { return size_; }
    [[nodiscard]] Iterator begin() const noexcept { return {leaves_.begin(), 0}; }
    [[nodiscard]] Iterator end() const noexcept { return {leaves_.end(), 0}; }
    /// The first item whose key is not less than `key`.
    [[nodiscard]] Iterator lower_bound(std::string_view key) const;
    /// The value of a key.
    [[nodiscard]] std::optional<std::string_view> find(std::string_view key) const;

    /// Returns the item that this one replaces.
    std::optional<Item> put(std::string_view key, std::string_view value);
    /// Returns the item that was removed.
    std::optional<Item> erase(std::string_view key);

    /// From now on the cut is the map of this moment. Requires: no cut is in progress
    void begin_cut();
    /// The next item of the cut in ascending order, or nullptr at its end. Valid until the next
    /// call or change. Requires: begin_cut()
    const Item* next_of_cut();
    /// Frees what is kept for the cut.
    void end_cut() noexcept;

  private:
    void keep(std::string_view key, const Item* item);
    void insert(Leaves::iterator leaf, std::size_t at, Item item);
    void merge_with_next(Leaves::iterator leaf);

    Leaves leaves_{};
    std::size_t size_ = 0;
    bool cut_ = false;
    std::optional<std::string> reached_{};                    // the last key that was visited
    std::map<std::string, std::optional<Item>, Less> kept_{}; // above it, as at the cut
    std::optional<Item> visited_{};                           // taken from kept_
};

} // namespace promtact::kv
