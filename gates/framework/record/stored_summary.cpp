// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// summary/run.json
#include <algorithm>
#include <array>
#include <utility>

#include <promtact/base/text.hpp>
#include <promtact/gates/run_summary.hpp>

#include "record_parts_internal.hpp"
#include "rows_internal.hpp"
#include "stored_verdict_internal.hpp"

namespace promtact::gates {
namespace stored_summary {
namespace {

constexpr std::string_view schema = "promtact.run-summary/1";
// Each is in the order of its enumerators.
constexpr std::array<std::string_view, 3> bulks{"none", "stream", "full"};
constexpr std::array<std::string_view, 3> reaches{"profile", "filesystem", "drive"};
constexpr std::pair<const char*, std::string Place::*> place_texts[] = {
    {"machine", &Place::machine}, {"filesystem", &Place::filesystem}, {"device", &Place::device},
    {"kernel", &Place::kernel},   {"setup", &Place::setup},           {"below", &Place::below}};

constexpr std::pair<const char*, std::uint64_t Observed::*> observations[] = {
    {"missed_p99_ns", &Observed::missed_p99_ns},
    {"stall_ns", &Observed::stall_ns},
    {"snapshot_stall_ns", &Observed::snapshot_stall_ns},
    {"stalled_snapshot_bytes", &Observed::snapshot_bytes}};

template <class Enum>
Enum read_word(ObjectReader& reader, const char* name, std::span<const std::string_view> words) {
    const auto found = std::ranges::find(words, reader.require_string(name));
    if (found != words.end()) return static_cast<Enum>(found - words.begin());
    reader.complain(name, "must be one of " + strings::joined(words));
    return {};
}

} // namespace
} // namespace stored_summary

std::string to_json(const RunSummary& summary) {
    JsonWriter json;
    json.field("schema", stored_summary::schema);
    json.field("sequence", summary.sequence);
    for (const auto& [name, field] : stored_summary::place_texts)
        json.field(name, summary.place.*field);
    json.strings("drives", summary.place.drives);
    stored_verdict::write_profile(json, summary.profile);
    json.field("duration_ns", summary.load.duration_ns);
    json.field_bool("full_class", summary.load.full_class);
    json.field("bulk_io", stored_summary::bulks[static_cast<std::size_t>(summary.load.bulk)]);
    json.field("blocks", summary.load.blocks);
    json.field("answer", to_string(summary.answer));
    json.field("reach", stored_summary::reaches[static_cast<std::size_t>(summary.reach)]);
    json.field("snapshot_bytes", summary.snapshot_bytes);
    json.strings("gates", summary.gates);
    json.strings("checks", summary.checks);
    json.field("plug_pull", to_string(summary.power_cut));
    json.array("paths");
    for (const PathAnswer& path : summary.paths) {
        json.object_item();
        json.field("listener", path.listener);
        json.field("answer", to_string(path.answer));
        json.field_bool("damages", path.damages);
        json.end();
    }
    json.end();
    json.field("command", summary.command);
    json.field("path_command", summary.path_command);
    json.field("host", summary.place.host);
    for (const auto& [name, field] : stored_summary::observations)
        json.field(name, summary.observed.*field);
    stored_rows::write(json, summary.carried);
    return json.finish();
}

Result<RunSummary> run_summary_from_json(std::string_view text, std::string_view source) {
    using stored_summary::read_word;
    JsonProblems problems;
    const std::optional<JsonValue> root = parse_json(text, problems);
    if (!root) return problems.to_error(source);
    ObjectReader reader(*root, problems);
    require_schema(reader, stored_summary::schema);
    RunSummary summary{.sequence = reader.require_u64("sequence", 0, INT64_MAX)};
    for (const auto& [name, field] : stored_summary::place_texts)
        summary.place.*field = reader.require_string(name);
    summary.place.drives = texts_of(reader.require_array("drives"), problems);
    summary.profile = stored_verdict::read_profile(reader.require_object("profile"), problems);
    summary.load = {
        reader.require_u64("duration_ns"), reader.require_bool("full_class"),
        read_word<Bulk>(reader, "bulk_io", stored_summary::bulks), reader.require_u64("blocks")};
    summary.answer = read_word<Fitness>(reader, "answer", fitness_names);
    summary.reach = read_word<Reach>(reader, "reach", stored_summary::reaches);
    summary.snapshot_bytes = reader.require_u64("snapshot_bytes");
    summary.gates = texts_of(reader.require_array("gates"), problems);
    std::ranges::sort(summary.gates);
    summary.checks = texts_of(reader.require_array("checks"), problems);
    summary.power_cut = read_word<Fitness>(reader, "plug_pull", fitness_names);
    for (const JsonValue& item : children_of(reader.require_array("paths"))) {
        ObjectReader path(item, problems);
        summary.paths.push_back(
            {path.require_string("listener"), read_word<Fitness>(path, "answer", fitness_names),
             path.require_bool("damages")});
    }
    summary.command = reader.require_string("command");
    summary.path_command = reader.require_string("path_command");
    summary.place.host = reader.optional_string("host").value_or("");
    for (const auto& [name, field] : stored_summary::observations)
        summary.observed.*field = reader.optional_u64(name).value_or(0);
    summary.carried = stored_rows::read_load(reader, problems);
    if (!problems.empty()) return problems.to_error(source);
    return summary;
}

} // namespace promtact::gates
