// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A fast path for the answers of node programs. parse_json() follows every byte for the positions
// in its messages, which only a malformed answer needs.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include <promtact/base/json_reader.hpp>

namespace promtact::sim::program {

/// What parse_json() gives, without positions. Nothing for an error, and for valid JSON that is not
/// plain: escapes, non-ASCII text, other numbers than short unsigned integers, or large objects.
std::optional<JsonValue> parse_plain_json(std::string_view text);

/// Reads plain JSON without white space, and builds no values. Such text is what json_line()
/// writes. A result that is false or empty means that the text is something else.
class CompactScanner {
  public:
    explicit CompactScanner(std::string_view text) : rest_(text) {}

    [[gnu::always_inline]] bool take(std::string_view word) {
        if (!rest_.starts_with(word)) return false;
        rest_.remove_prefix(word.size());
        return true;
    }
    bool number(std::uint64_t& value);
    /// Without its quotes.
    bool string(std::string_view& text);
    /// The text of any value.
    std::string_view value(unsigned depth = 0);
    /// read(name) consumes the value of a member.
    template <class Read>
    bool object(const Read& read) {
        if (!take("{")) return false;
        if (take("}")) return true;
        std::array<std::string_view, 16> names;
        for (std::size_t count = 0; count < names.size(); ++count) {
            if (!string(names[count]) || !take(":")) return false;
            for (std::size_t earlier = 0; earlier < count; ++earlier)
                if (names[earlier] == names[count]) return false;
            if (!read(names[count])) return false;
            if (!take(",")) return take("}");
        }
        return false;
    }
    /// read() consumes an item.
    template <class Read>
    bool array(const Read& read) {
        if (!take("[")) return false;
        if (take("]")) return true;
        while (read())
            if (!take(",")) return take("]");
        return false;
    }
    [[nodiscard]] bool at_end() const { return rest_.empty(); }

  protected:
    std::string_view rest_;
};

} // namespace promtact::sim::program
