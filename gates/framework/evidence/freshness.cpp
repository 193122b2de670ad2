// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/gates/freshness.hpp>

namespace promtact::gates {
namespace {

std::vector<std::string> folders_of(const GateRecord& record) {
    std::vector<std::string> folders = record.qualifies;
    if (record.kind != RecordKind::gate) return folders;
    folders.push_back("gates/" + record.id);
    folders.push_back("gates/support"); // shared by the bodies
    return folders;
}

bool changes_answers(std::string_view path) {
    for (const std::string_view end :
         {".md", "_test.cpp", "_test_internal.hpp", "_fixture_internal.hpp", "_bench.cpp",
          "_fuzz.cpp", "_campaign.cpp"})
        if (path.ends_with(end)) return false;
    for (const std::string_view part : {"/corpus/", "/testdata/", "/testing/"})
        if (path.find(part) != std::string_view::npos) return false;
    return true;
}

} // namespace

bool is_stale(const GateRecord& record, std::span<const GateEntry> catalog, History& history) {
    const auto same_body = [&](const GateEntry& entry) {
        return entry.info->id == record.id && entry.info->revision == record.revision;
    };
    if (record.kind == RecordKind::gate && std::ranges::none_of(catalog, same_body)) return true;
    const auto changed = history.changed_since(record.run.commit, folders_of(record));
    return changed && std::ranges::any_of(*changed, changes_answers);
}

} // namespace promtact::gates
