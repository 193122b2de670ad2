// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Any text as an export: it is refused in words, or makes a log that exports the same items.
#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/assert.hpp>
#include <promtact/wal/fill.hpp>
#include <promtact/wal/memory_storage.hpp>

#include "testing/fuzz_bases.hpp"

namespace promtact::wal {
namespace {

constexpr std::uint64_t device_bytes = std::uint64_t{4} << 20;

std::string_view take_line(std::string_view& text) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    return line;
}

std::vector<ExportItem> exported_items(Storage& storage) {
    std::string text;
    const auto tally = export_log(storage, {}, [&](std::string_view part) {
        text += part;
        return Result<void>{};
    });
    PROMTACT_ASSERT(tally.has_value());
    ExportReader reader;
    std::vector<ExportItem> items;
    for (std::string_view rest = text; !rest.empty();) {
        auto item = reader.read(take_line(rest));
        PROMTACT_ASSERT(item.has_value());
        items.push_back(std::move(*item));
    }
    PROMTACT_ASSERT(reader.finish().has_value());
    return items;
}

/// The import chooses its own segment size, and fills a gap with records that it then truncates.
void compare(const std::vector<ExportItem>& given, const std::vector<ExportItem>& exported) {
    std::size_t at = 0;
    for (const ExportItem& item : given) {
        const bool gap = item.kind == ExportItem::Kind::gap;
        if (gap) at += item.last - item.lsn;
        PROMTACT_ASSERT(at < exported.size());
        const ExportItem& found = exported[at++];
        if (gap) {
            PROMTACT_ASSERT(found.kind == ExportItem::Kind::truncation);
            PROMTACT_ASSERT(found.lsn == item.last && found.keep < item.lsn);
            continue;
        }
        ExportHeader header = found.header;
        header.segment_bytes = item.header.segment_bytes;
        PROMTACT_ASSERT(found.kind == item.kind && header == item.header);
        PROMTACT_ASSERT(found.lsn == item.lsn && found.keep == item.keep);
        PROMTACT_ASSERT(found.tag == item.tag && found.payload == item.payload);
    }
    PROMTACT_ASSERT(at == exported.size());
}

void run(std::string_view text) {
    static disk::Pool pool(4096);
    const testing::PoolMark mark(pool);
    MemoryStorageOptions options;
    options.capacity_bytes = device_bytes;
    MemoryStorage storage(pool, {}, options);
    // Gaps may be long, and every one of their LSNs is a record.
    const bool gaps = text.size() < 2000;
    LogImport import(
        storage, {.entropy = 1, .segment_bytes = 16 * block_bytes, .accept_gaps = gaps});
    ExportReader reader;
    std::vector<ExportItem> given;
    while (!text.empty() && given.size() < 200) {
        const std::string_view line = take_line(text);
        if (const auto taken = import.line(line); !taken) {
            PROMTACT_ASSERT(!taken.error().context.empty());
            return;
        }
        auto item = reader.read(line);
        PROMTACT_ASSERT(item.has_value());
        given.push_back(std::move(*item));
    }
    if (import.finish()) compare(given, exported_items(storage));
}

} // namespace
} // namespace promtact::wal

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size);
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    promtact::wal::run(promtact::text_of(std::as_bytes(std::span(data, size))));
    return 0;
}
