// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <charconv>

#include <promtact/base/assert.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/crc32c.hpp>
#include <promtact/base/json_reader.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/user_text.hpp>
#include <promtact/wal/export.hpp>

namespace promtact::wal {
namespace {

bool parse_uuid(std::string_view text, LogUuid& out) noexcept {
    return text.find_first_of("ABCDEF") == text.npos && strings::from_hex(text, out);
}

/// One that no log reaches is refused before anybody counts with it.
Lsn require_lsn(ObjectReader& object, std::string_view name, Lsn least, Lsn most = lsn_last) {
    const Lsn lsn = object.require_u64(name);
    if (lsn > most) {
        object.complain(name, format_text("is {}, but {}", lsn, lsn_last_words()));
        return 0;
    }
    if (lsn < least) object.complain(name, "must be at least " + std::to_string(least));
    return lsn;
}

void read_header(ObjectReader& object, ExportItem& item) {
    item.kind = ExportItem::Kind::header;
    if (object.require_string("schema") != export_schema)
        object.complain("schema", "must be \"" + std::string(export_schema) + "\"");
    if (!parse_uuid(object.require_string("uuid"), item.header.uuid))
        object.complain("uuid", "must be 32 hexadecimal digits in lower case");
    const std::string layout = object.require_string("layout");
    if (layout != "variable" && layout != "fixed")
        object.complain("layout", "must be \"variable\" or \"fixed\"");
    item.header.layout = layout == "fixed" ? Layout::fixed : Layout::variable;
    item.header.segment_bytes =
        object.require_u64("segment_bytes", segment_bytes_min, segment_bytes_max);
    if (item.header.segment_bytes % block_bytes != 0)
        object.complain("segment_bytes", "must be a multiple of 4096");
    item.header.first_lsn = require_lsn(object, "first_lsn", 1, lsn_last + 1);
}

void read_record(ObjectReader& object, ExportItem& item, std::uint32_t& crc) {
    item.kind = ExportItem::Kind::record;
    item.lsn = require_lsn(object, "lsn", 1);
    item.tag.type = static_cast<std::uint16_t>(object.require_u64("type", 0, UINT16_MAX));
    item.tag.flags = static_cast<std::uint16_t>(object.require_u64("flags", 0, UINT16_MAX));
    item.tag.schema = static_cast<std::uint32_t>(object.require_u64("schema", 0, UINT32_MAX));
    crc = static_cast<std::uint32_t>(object.require_u64("crc", 0, UINT32_MAX));
    if (!parse_base64(object.require_string("payload"), item.payload))
        object.complain("payload", "is not base64 with padding");
}

/// The member that only this kind of line has decides what it is.
void read_line(const JsonValue& value, ObjectReader& object, ExportItem& item, std::uint32_t& crc) {
    using Kind = ExportItem::Kind;
    if (value.find("payload") != nullptr) return read_record(object, item, crc);
    if (value.find("keep") != nullptr) {
        item.kind = Kind::truncation;
        item.lsn = require_lsn(object, "lsn", 1);
        item.keep = require_lsn(object, "keep", 0);
    } else if (value.find("gap") != nullptr) {
        item.kind = Kind::gap;
        item.lsn = require_lsn(object, "gap", 1);
        item.last = require_lsn(object, "last", item.lsn);
    } else if (value.find("digest") != nullptr) {
        item.kind = Kind::end;
        item.lsn = require_lsn(object, "next_lsn", 1, lsn_last + 1);
        item.last = object.require_u64("records");
        item.unread = object.optional_u64("unread", 1);
        crc = static_cast<std::uint32_t>(object.require_u64("digest", 0, UINT32_MAX));
    } else {
        read_header(object, item);
    }
}

template <class Number>
bool take_number(std::string_view& rest, std::string_view before, Number& number) {
    if (!rest.starts_with(before)) return false;
    rest.remove_prefix(before.size());
    const auto [end, error] = std::from_chars(rest.data(), rest.data() + rest.size(), number);
    const auto digits = static_cast<std::size_t>(end - rest.data());
    if (error != std::errc{} || (digits > 1 && rest[0] == '0')) return false;
    rest.remove_prefix(digits);
    return true;
}

/// Reads a valid record that is spelt exactly as ExportWriter spells it. The JSON parser, which
/// would take most of an import's time, gets every other line and so words every error.
bool read_written_record(std::string_view rest, ExportItem& item, std::uint32_t& crc) {
    constexpr std::string_view open = R"(,"payload":")";
    constexpr std::string_view close = R"("})";
    if (rest.size() > ExportReader::line_bytes_max || !take_number(rest, R"({"lsn":)", item.lsn) ||
        !take_number(rest, R"(,"type":)", item.tag.type) ||
        !take_number(rest, R"(,"flags":)", item.tag.flags) ||
        !take_number(rest, R"(,"schema":)", item.tag.schema) ||
        !take_number(rest, R"(,"crc":)", crc) || !rest.starts_with(open))
        return false;
    rest.remove_prefix(open.size());
    if (!rest.ends_with(close) || item.lsn == 0 || item.lsn > lsn_last) return false;
    rest.remove_suffix(close.size());
    item.kind = ExportItem::Kind::record;
    return parse_base64(rest, item.payload);
}

} // namespace

Error ExportReader::bad(Errc code, const std::string& what) const {
    return Error{code, 0, format_text("line {}: {}", lines_, what)};
}

Result<ExportItem> ExportReader::read(std::string_view line) {
    ++lines_;
    if (ended_) return bad(Errc::format, "something follows the end of the export");
    std::uint32_t crc = 0;
    if (ExportItem record; read_written_record(line, record, crc))
        return accept(std::move(record), crc);
    if (strings::without_byte_order_mark(line) != line)
        return bad(Errc::format, "starts with a byte order mark");
    JsonProblems problems;
    const auto value = parse_json(line, problems, {.bytes_max = line_bytes_max, .depth_max = 4});
    if (value && value->kind != JsonKind::object)
        return bad(Errc::format, "is not a JSON object; an export has one on every line");
    ExportItem item;
    if (value && problems.empty()) {
        ObjectReader object(*value, problems);
        read_line(*value, object, item, crc);
        object.finish();
    }
    if (!problems.empty()) {
        const JsonProblem& first = problems.list().front();
        return bad(Errc::format, format_text("column {}: {}", first.at.column, first.message));
    }
    return accept(std::move(item), crc);
}

Result<ExportItem> ExportReader::accept(ExportItem item, std::uint32_t crc) {
    using Kind = ExportItem::Kind;
    if (begun_ != (item.kind != Kind::header))
        return bad(Errc::format, begun_ ? "a second header" : "an export begins with its header");
    if (item.kind == Kind::header) {
        begun_ = true;
        first_ = next_ = item.header.first_lsn;
        return item;
    }
    if (item.lsn != next_) {
        return bad(
            Errc::corrupt,
            format_text(
                "LSN {} where {} must be: a line is missing or out of place", item.lsn, next_));
    }
    if (item.kind == Kind::end) {
        if (item.last != records_ || crc != digest_)
            return bad(Errc::corrupt, "the records do not match the trailer");
        if (item.unread && *item.unread != unread_)
            return bad(Errc::corrupt, "the gaps do not match the trailer");
        ended_ = true;
        return item;
    }
    next_ = (item.kind == Kind::gap ? item.last : item.lsn) + 1;
    if (item.kind == Kind::gap) unread_ += item.last - item.lsn + 1;
    if (item.kind == Kind::truncation && (item.keep >= item.lsn || item.keep + 1 < first_))
        return bad(Errc::format, "a truncation points past the last record");
    if (item.kind != Kind::record) return item;
    if (crc != export_checksum(item.lsn, item.tag, item.payload))
        return bad(Errc::corrupt, "the record's checksum does not match");
    std::array<std::byte, 4> bytes{};
    store_le<std::uint32_t>(bytes, 0, crc);
    digest_ = crc32c_extend(digest_, bytes);
    ++records_;
    return item;
}

Result<void> ExportReader::finish() const {
    if (ended_) return {};
    return Error{
        Errc::corrupt, 0,
        format_text(
            "the export was cut short after line {}: the trailer with the record count is missing",
            lines_)};
}

} // namespace promtact::wal
