// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A message with a member of every form that the encoder knows, for its tests and its fuzz target.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <variant>
#include <vector>

#include <promtact/sim/node.hpp>

namespace promtact::sim::testing {

/// It encodes itself as its text, which must not be "?".
struct Word {
    std::string text{};
    [[nodiscard]] std::string encode() const { return text; }
    static std::optional<Word> decode(std::string_view bytes) {
        return bytes == "?" ? std::nullopt : std::optional(Word{std::string(bytes)});
    }
    bool operator==(const Word&) const = default;
};

/// It is trivially copyable, so to_bytes() stores its memory.
struct Ballot {
    bool granted = false;
    std::optional<NodeId> leader{};
    std::variant<std::uint8_t, bool> vote{};
    bool operator==(const Ballot&) const = default;
};

struct Sample {
    enum class Kind : std::int16_t { low = -2, high = 0x0102 };

    Kind kind = Kind::low;
    float share = 0;
    std::chrono::milliseconds timeout{};
    std::string text = "a default that decoding must replace";
    std::vector<std::uint16_t> numbers{};
    std::vector<bool> flags{true};
    std::set<NodeId> members{};
    std::map<std::string, std::vector<Ballot>> ballots{};
    std::optional<Word> word = Word{};
    std::array<std::variant<std::monostate, Word, std::tuple<char, std::int64_t>>, 2> choices{};
    bool operator==(const Sample&) const = default;
};

} // namespace promtact::sim::testing
