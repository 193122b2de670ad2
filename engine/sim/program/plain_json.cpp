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

class PlainParser {
  public:
    explicit PlainParser(std::string_view text) : rest_(text) {}

    bool read(JsonValue& value, unsigned depth) {
        if (take('"')) {
            value.kind = JsonKind::text;
            return read_string(value.text);
        }
        if (take('{')) return read_children(value, JsonKind::object, depth);
        if (take('[')) return read_children(value, JsonKind::array, depth);
        if (take_word("null")) return true;
        value.truth = take_word("true");
        if (value.truth || take_word("false")) {
            value.kind = JsonKind::boolean;
            return true;
        }
        value.kind = JsonKind::integer;
        const char* first = rest_.data();
        const auto [end, error] = std::from_chars(first, first + rest_.size(), value.integer);
        rest_.remove_prefix(static_cast<std::size_t>(end - first));
        return error == std::errc{} && (*first != '0' || end == first + 1);
    }
    [[nodiscard]] bool at_end() const { return rest_.empty(); }

  private:
    static constexpr std::size_t members_max = 32; // the search for duplicates is quadratic

    bool take(char wanted) {
        while (rest_.starts_with(' '))
            rest_.remove_prefix(1);
        if (!rest_.starts_with(wanted)) return false;
        rest_.remove_prefix(1);
        return true;
    }
    bool take_word(std::string_view word) {
        if (!rest_.starts_with(word)) return false;
        rest_.remove_prefix(word.size());
        return true;
    }
    bool read_string(std::string& text) {
        text.assign(rest_.begin(), std::ranges::find_if(rest_, ends_plain_string));
        rest_.remove_prefix(text.size());
        return take_word("\"");
    }
    bool read_children(JsonValue& value, JsonKind kind, unsigned depth) {
        const bool named = kind == JsonKind::object;
        value.kind = kind;
        if (take(named ? '}' : ']')) return true;
        if (depth == plain_depth_max) return false;
        value.children.reserve(4);
        do {
            JsonValue& child = value.children.emplace_back();
            if (named && (!take('"') || !read_string(child.name) || !take(':'))) return false;
            if (named && (value.children.size() > members_max || value.find(child.name) != &child))
                return false;
            if (!read(child, depth + 1)) return false;
        } while (take(','));
        return take(named ? '}' : ']');
    }

    std::string_view rest_;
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
