// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <charconv>

#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/cli/word.hpp>

#include "forms_internal.hpp"

namespace promtact::history::detail {
namespace {

constexpr int nesting_max = 64;
constexpr std::size_t forms_max = 10'000'000; // in one event, such as the read of a set

constexpr auto ends_token = [] {
    std::array<bool, 256> table{};
    for (std::size_t c = 0; c <= ' '; ++c)
        table[c] = true;
    for (const char c : std::string_view(",;\"()[]{}"))
        table[static_cast<unsigned char>(c)] = true;
    return table;
}();

/// 7N and 7.0 are the number 7.
std::string_view plain_number(std::string_view token) {
    const std::size_t end = token.find_first_not_of("0123456789", token[0] == '-' ? 1 : 0);
    if (end == 0 || end == std::string_view::npos) return token;
    return token.substr(end) == "N" || token.substr(end) == ".0" ? token.substr(0, end) : token;
}

/// Appends UTF-16 code units as UTF-8. An unpaired surrogate is encoded like a character.
void append_utf16(std::string& text, std::u16string_view units) {
    for (std::size_t i = 0; i < units.size(); ++i) {
        unsigned point = units[i];
        const unsigned next = i + 1 < units.size() ? units[i + 1] : 0U;
        if ((point & 0xFC00U) == 0xD800U && (next & 0xFC00U) == 0xDC00U) {
            point = 0x10000U + ((point & 0x3FFU) << 10U) + (next & 0x3FFU);
            ++i;
        }
        constexpr std::array lead{0x00U, 0xC0U, 0xE0U, 0xF0U};
        unsigned following = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
        text += static_cast<char>(lead[following] | point >> (6 * following));
        while (following-- > 0)
            text += static_cast<char>(0x80U | (point >> (6 * following) & 0x3FU));
    }
}

} // namespace

std::string in_quotes(std::string_view text) {
    std::string out = "\"";
    for (const char c : text) {
        if (c == '"' || c == '\\') out += '\\';
        out += c;
    }
    return out + '"';
}

std::string canonical(const Form& form) {
    if (form.kind == Form::Kind::nil) return "nil";
    if (!form.is_collection()) return std::string(form.text);
    std::vector<std::string> items;
    const Form* item = form.first();
    for (std::size_t i = 0; i < form.items; ++i, item = item->sibling()) {
        std::string text = canonical(*item);
        if (item->kind == Form::Kind::string) text = in_quotes(text);
        if (form.kind == Form::Kind::map && i % 2 == 1) {
            items.back() += ' ' + text;
        } else {
            items.push_back(std::move(text));
        }
    }
    if (form.kind == Form::Kind::list) return '[' + strings::joined(items, " ") + ']';
    std::sort(items.begin(), items.end());
    return format_text("{}{{{}}}", form.kind == Form::Kind::set ? "#" : "", strings::joined(items));
}

Error error_at(std::uint64_t line, std::string_view cause) {
    return {Errc::format, 0, format_text("{}: {}", line, cause)};
}

bool FormReader::fail(std::uint64_t line, std::string_view cause) {
    error_ = error_at(line, cause);
    return false;
}

std::string_view FormReader::rest() {
    while (!text_.empty()) {
        const char c = text_.front();
        if (c == ' ' || c == ',' || (c >= '\t' && c <= '\r') || (json_ && c == ':')) {
            line_ += c == '\n' ? 1 : 0;
            text_.remove_prefix(1);
        } else if (c == ';' || text_.starts_with("//") || text_.starts_with("# ")) {
            const std::string_view comment = text_.substr(0, text_.find('\n'));
            if (comment.find("type", comment.find('{')) != std::string_view::npos)
                commented_.add(line_);
            text_.remove_prefix(comment.size());
        } else {
            break;
        }
    }
    return text_;
}

bool FormReader::skip(std::string_view token) {
    if (!rest().starts_with(token)) return false;
    text_.remove_prefix(token.size());
    return true;
}

Result<const Form*> FormReader::read() {
    forms_.clear();
    unescaped_.clear();
    rest();
    if (!read_form(0)) return error_;
    return static_cast<const Form*>(forms_.data());
}

std::string_view FormReader::take_token() {
    // A backslash starts a character literal, which may be a delimiter.
    std::size_t size = text_.size() > 1 && text_[0] == '\\' ? 2 : 0;
    while (size < text_.size() && !ends_token[static_cast<unsigned char>(text_[size])])
        ++size;
    const std::string_view token = text_.substr(0, size);
    text_.remove_prefix(size);
    return token;
}

/// Requires: white space has been skipped
bool FormReader::read_form(int depth) {
    if (text_.empty()) return fail(line_, "a value is missing");
    if (depth > nesting_max) return fail(line_, "values are nested more than 64 deep");
    if (forms_.size() > forms_max) return fail(line_, "an event has more than 10000000 values");
    const char c = text_.front();
    if (c == '"') return read_string();
    if (c == '{') return read_collection(Form::Kind::map, '}', depth);
    if (c == '[' || c == '(') return read_collection(Form::Kind::list, c == '[' ? ']' : ')', depth);
    const std::string_view token = take_token();
    if (token.empty()) return fail(line_, "unexpected " + harness::shown(text_.substr(0, 1)));
    if (c == '#' && !token.starts_with("##")) {
        if (token == "#" && text_.starts_with('{'))
            return read_collection(Form::Kind::set, '}', depth);
        rest(); // a tag such as #jepsen.history.Op or #inst stands for the form behind it
        return read_form(depth + 1);
    }
    if (token == "nil" || token == "null") {
        forms_.emplace_back();
    } else if (c == ':') {
        forms_.push_back({Form::Kind::keyword, token.substr(1)});
    } else {
        forms_.push_back({Form::Kind::atom, plain_number(token)});
    }
    return true;
}

bool FormReader::read_collection(Form::Kind kind, char closer, int depth) {
    const std::uint64_t opened = line_;
    const std::size_t self = forms_.size();
    forms_.push_back({kind});
    text_.remove_prefix(1);
    while (!rest().starts_with(closer)) {
        if (text_.empty()) return fail(opened, format_text("the closing {} is missing", closer));
        const bool discarded = text_.starts_with("#_") && skip("#_") && !rest().empty();
        const std::size_t before = forms_.size();
        if (!read_form(depth + 1)) {
            if (depth == 0 && line_ != opened)
                error_.context += format_text(" (in the event that starts on line {})", opened);
            return false;
        }
        if (discarded) {
            forms_.resize(before);
        } else {
            ++forms_[self].items;
        }
    }
    text_.remove_prefix(1);
    forms_[self].extent = forms_.size() - self;
    if (kind == Form::Kind::map && forms_[self].items % 2 != 0)
        return fail(opened, "a map has a key without a value");
    return true;
}

bool FormReader::read_string() {
    const std::uint64_t opened = line_;
    bool has_escapes = false;
    std::size_t end = 1;
    for (; end < text_.size() && text_[end] != '"'; ++end) {
        if (text_[end] == '\n') ++line_;
        if (text_[end] != '\\') continue;
        has_escapes = true;
        ++end;
    }
    if (end >= text_.size() || (json_ && line_ != opened))
        return fail(opened, "the closing quote of a string is missing");
    std::string_view content = text_.substr(1, end - 1);
    text_.remove_prefix(end + 1);
    if (has_escapes) {
        if (!unescape(content, unescaped_.emplace_back())) return false;
        content = unescaped_.back();
    }
    forms_.push_back({Form::Kind::string, content});
    return true;
}

bool FormReader::unescape(std::string_view raw, std::string& text) {
    constexpr std::string_view letters = "nrtbf\"\\/";
    constexpr std::string_view meanings = "\n\r\t\b\f\"\\/";
    while (!raw.empty()) {
        if (raw[0] != '\\') {
            text += raw[0];
            raw.remove_prefix(1);
        } else if (const auto at = letters.find(raw[1]); at != std::string_view::npos) {
            text += meanings[at];
            raw.remove_prefix(2);
        } else {
            std::u16string units;
            for (std::uint16_t unit = 0; raw.starts_with("\\u") && raw.size() >= 6;) {
                const char* const end = raw.data() + 6;
                if (std::from_chars(raw.data() + 2, end, unit, 16).ptr != end) break;
                units += static_cast<char16_t>(unit);
                raw.remove_prefix(6);
            }
            if (units.empty())
                return fail(line_, "invalid escape " + harness::printable(raw.substr(0, 2)));
            append_utf16(text, units);
        }
    }
    return true;
}

} // namespace promtact::history::detail
