// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <charconv>
#include <string>

#include "plain_json_internal.hpp"

namespace promtact::sim::program {
namespace {

constexpr unsigned plain_depth_max = 16;
constexpr auto ends_plain_string = [](char c) {
    return c == '"' || c == '\\' || c < ' ' || c > '~';
};

/// Adds spaces between tokens, and builds the values.
class PlainParser : public CompactScanner {
  public:
    using CompactScanner::CompactScanner;

    bool read(JsonValue& into, unsigned depth) {
        if (token("{")) return read_children(into, JsonKind::object, depth);
        if (take("[")) return read_children(into, JsonKind::array, depth);
        if (rest_.starts_with('"')) {
            into.kind = JsonKind::text;
            return read_string(into.text);
        }
        if (take("null")) return true;
        into.truth = take("true");
        into.kind = into.truth || take("false") ? JsonKind::boolean : JsonKind::integer;
        return into.kind == JsonKind::boolean || number(into.integer);
    }

  private:
    static constexpr std::size_t members_max = 32; // the search for duplicates is quadratic

    void skip_spaces() {
        while (rest_.starts_with(' '))
            rest_.remove_prefix(1);
    }
    bool token(std::string_view wanted) {
        skip_spaces();
        return take(wanted);
    }
    bool read_string(std::string& text) {
        skip_spaces();
        std::string_view plain;
        if (!string(plain)) return false;
        text = plain;
        return true;
    }
    bool read_children(JsonValue& parent, JsonKind kind, unsigned depth) {
        const bool named = kind == JsonKind::object;
        parent.kind = kind;
        if (token(named ? "}" : "]")) return true;
        if (depth == plain_depth_max) return false;
        parent.children.reserve(4);
        do {
            JsonValue& child = parent.children.emplace_back();
            if (named && (!read_string(child.name) || !token(":"))) return false;
            if (named &&
                (parent.children.size() > members_max || parent.find(child.name) != &child))
                return false;
            if (!read(child, depth + 1)) return false;
        } while (token(","));
        return token(named ? "}" : "]");
    }
};

} // namespace

bool CompactScanner::number(std::uint64_t& value) {
    const char* first = rest_.data();
    const auto [end, error] = std::from_chars(first, first + rest_.size(), value);
    rest_.remove_prefix(static_cast<std::size_t>(end - first));
    return error == std::errc{} && (*first != '0' || end == first + 1);
}

bool CompactScanner::string(std::string_view& text) {
    if (!take("\"")) return false;
    text = {rest_.begin(), std::ranges::find_if(rest_, ends_plain_string)};
    rest_.remove_prefix(text.size());
    return take("\"");
}

std::string_view CompactScanner::value(unsigned depth) {
    if (rest_.empty() || depth == plain_depth_max) return {};
    const std::string_view before = rest_;
    const auto child = [this, depth](auto...) { return !value(depth + 1).empty(); };
    const auto skip = [&] {
        std::string_view text;
        std::uint64_t integer = 0;
        if (before.front() == '{') return object(child);
        if (before.front() == '[') return array(child);
        if (before.front() == '"') return string(text);
        return take("null") || take("true") || take("false") || number(integer);
    };
    return skip() ? before.substr(0, before.size() - rest_.size()) : std::string_view();
}

std::optional<JsonValue> parse_plain_json(std::string_view text) {
    PlainParser parser(text);
    std::optional<JsonValue> value(std::in_place);
    if (!parser.read(*value, 0) || !parser.at_end()) value.reset();
    return value;
}

} // namespace promtact::sim::program
