// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What clients ask of a bounded FIFO queue, and what a correct one answers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/sim/model.hpp>

namespace queue {

namespace sim = promtact::sim;

struct Model {
    static constexpr std::string_view name = "queue";
    /// Each order of the waiting items is a state for the checker, so keep them few.
    static constexpr std::size_t capacity = 3;

    struct Input {
        std::uint64_t item = 0; // to enqueue; 0: dequeue
        bool operator==(const Input&) const = default;
        [[nodiscard]] std::string describe() const {
            return item == 0 ? "dequeue" : "enqueue " + std::to_string(item);
        }
    };
    struct Output {
        enum Kind : std::uint8_t { ok, full, empty, found };
        Kind kind = ok;
        std::uint64_t item = 0;
        bool operator==(const Output&) const = default;
        [[nodiscard]] std::string describe() const {
            if (kind == found) return std::to_string(item);
            return kind == ok ? "ok" : kind == full ? "full" : "empty";
        }
    };
    using State = std::vector<std::uint64_t>;

    static Input generate(sim::Draw& draw) { return {draw.read ? 0 : draw.id}; }
    static sim::Access access(const Input& /*input*/) { return sim::Access::update; }

    static Output apply(State& items, const Input& input) {
        if (input.item != 0) {
            if (items.size() == capacity) return {Output::full};
            items.push_back(input.item);
            return {Output::ok};
        }
        if (items.empty()) return {Output::empty};
        const Output first{Output::found, items.front()};
        items.erase(items.begin());
        return first;
    }
    static std::string describe(const State& items) {
        std::string text;
        for (const std::uint64_t item : items)
            text += (text.empty() ? "" : " ") + std::to_string(item);
        return "[" + text + "]";
    }
};

} // namespace queue
