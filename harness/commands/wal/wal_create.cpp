// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// promtact wal create: an empty log, in a directory that is made or that holds nothing.
#include <algorithm>
#include <array>
#include <cstdio>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/json_writer.hpp>
#include <promtact/cli/flags.hpp>
#include <promtact/wal/fill.hpp>

#include "wal_directory.hpp"
#include "wal_input.hpp"
#include "wal_verbs.hpp"

namespace promtact::harness {
namespace {

constexpr std::string_view create_footer =
    R"(The directory must be absent or empty. An interrupted create can be repeated. The segment
size and the layout cannot be changed later.
)";

/// Takes back what was made of a log. Requires: the directory is locked, and there was no log
/// before
void take_back(const std::filesystem::path& path, bool made_directory) {
    std::error_code ignored;
    const auto names = list_directory(path);
    if (!names) return;
    for (const std::string& name : *names) {
        if (wal::parse_segment_name(name) == 0 && wal::parse_segment_name(name, true) == 0)
            continue;
        if (!std::filesystem::remove(path / name, ignored)) return;
    }
    // Segments without SUPER are a damaged log, whereas SUPER alone is an empty one.
    if (!sync_directory(path)) return;
    std::filesystem::remove(path / wal::super_name, ignored);
    if (!made_directory) return;
    std::filesystem::remove(path, ignored); // not when somebody put something there
}

Result<void> create(const std::string& path, const wal::LogOptions& options) {
    PROMTACT_TRY_ASSIGN(const bool made_directory, make_wal_directory(path));
    PROMTACT_TRY_ASSIGN(const WalContent before, wal_content(path));
    if (before == WalContent::other)
        return Error{Errc::exists, 0, path + " holds files that do not belong to a log"};
    PROMTACT_TRY_ASSIGN(const WalDirectory log, open_wal_to_change(path));
    // Again, now that nobody else can make one: what is taken back must be ours.
    PROMTACT_TRY_ASSIGN(const WalContent content, wal_content(path));
    auto filler = wal::LogFiller::create(*log.storage, options);
    Result<void> made = filler ? (*filler)->close() : Result<void>(filler.error());
    if (!made && content == WalContent::nothing) take_back(path, made_directory);
    return made;
}

std::string created_text(const std::string& path, const wal::LogOptions& options, bool json) {
    const std::string uuid = strings::hex(options.uuid);
    const char* const layout = options.layout == wal::Layout::fixed ? "fixed" : "variable";
    if (!json) {
        return format_text(
            "made      {}\nuuid      {}\nlayout    {}\nsegments  {} bytes each\nfirst     LSN {}\n",
            path, uuid, layout, options.segment_bytes, options.first_lsn);
    }
    JsonWriter out;
    out.field("schema", "promtact.wal-create/1");
    out.field("directory", path);
    out.field("uuid", uuid);
    out.field("layout", layout);
    out.field("segment_bytes", options.segment_bytes);
    out.field("first_lsn", options.first_lsn);
    return out.finish();
}

} // namespace

int wal_create(std::span<const std::string> words) {
    std::vector<std::string> paths;
    std::string layout = "variable";
    wal::LogOptions options;
    bool json = false;
    FlagSet flags("promtact wal create", "Creates an empty log.");
    flags.positionals("directory", paths, 1, 1, "directory for the new log");
    flags.number(
        "segment-bytes", options.segment_bytes, wal::segment_bytes_min, wal::segment_bytes_max,
        "size of each segment, a multiple of 4096");
    flags.choice(
        "layout", layout, {"variable", "fixed"},
        "variable: records of any length; fixed: records of 112 bytes, 36 to a block");
    flags.number("first-lsn", options.first_lsn, 1, wal::lsn_last, "LSN of the first record");
    flags.flag("json", json, "print JSON");
    flags.footer(
        std::string(create_footer) + "\n" +
        wal_footer("create /data/log --segment-bytes 16777216"));
    if (const auto exit = flags.parse(words)) return *exit;
    if (options.segment_bytes % wal::block_bytes != 0) {
        return wal_fail(
            "create",
            Error{Errc::invalid_argument, 0, "--segment-bytes is not a multiple of 4096"});
    }
    options.layout = layout == "fixed" ? wal::Layout::fixed : wal::Layout::variable;
    options.entropy = wal_entropy();
    store_le<std::uint64_t>(options.uuid, 0, wal_entropy());
    store_le<std::uint64_t>(options.uuid, 8, wal_entropy());
    const auto made = create(paths.front(), options);
    if (!made)
        return wal_fail("create", made.error(), {.directory = paths.front(), .changes = true});
    std::fputs(created_text(paths.front(), options, json).c_str(), stdout);
    return 0;
}

} // namespace promtact::harness
