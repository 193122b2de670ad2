// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/os/read_file.hpp>
#include <promtact/base/os/saved_failure.hpp>
#include <promtact/search/saved_scenario.hpp>

#include "schedule_internal.hpp"

namespace promtact::chaos {
namespace {

constexpr Bytes scenario_bytes_max{4U << 20};

std::optional<JsonValue> parse_saved(const std::string& text) {
    JsonProblems problems;
    std::optional<JsonValue> root = parse_json(text, problems);
    if (!root || root->children.size() < 3) return std::nullopt;
    const std::vector<JsonValue>& members = root->children;
    const bool saved = members[0].name == "seed" && members[0].text.starts_with("0x") &&
                       members[1].name == "name" && members.back().name == "faults" &&
                       json_document(*root) == text;
    if (!saved) return std::nullopt;
    return root;
}

// The strings of a scenario that may name files of the host.
struct ScenarioWords {
    std::vector<std::string*> words{};
    bool in_image = false;

    explicit ScenarioWords(JsonValue& root) { add(root, false); }

    void add(JsonValue& value, bool wanted) {
        in_image = in_image || value.name == "root";
        for (const char* name : {"command", "init", "setup", "root", "from"})
            wanted = wanted || value.name == name;
        if (wanted && value.kind == JsonKind::text) words.push_back(&value.text);
        for (JsonValue& child : value.children)
            add(child, wanted);
    }
};

} // namespace

bool is_saved_scenario(const std::filesystem::path& file) {
    return parse_saved(read_text_file(file, scenario_bytes_max).value_or("")).has_value();
}

Result<void> ScenarioFile::save_origin_of(const std::filesystem::path& saved) const {
    JsonValue root = root_;
    return save_origin({saved, plan_.directory, ScenarioWords(root).words});
}

Result<std::string> read_scenario_text(
    const std::filesystem::path& file, const std::function<void(const std::string&)>& note) {
    PROMTACT_TRY_ASSIGN(std::string text, read_text_file(file, scenario_bytes_max));
    std::optional<JsonValue> root = parse_saved(text);
    if (!root) return text;
    const auto cluster = std::ranges::find(root->children, "cluster", &JsonValue::name);
    if (cluster == root->children.end() || cluster->kind != JsonKind::object) return text;
    std::error_code ignored;
    const std::filesystem::path stated =
        std::filesystem::absolute(file, ignored).parent_path() / text_at(*cluster, "directory");
    const ScenarioWords found(*root);
    PROMTACT_TRY_ASSIGN(const auto home, follow_move({file, stated, found.words, found.in_image}));
    if (home != stated) {
        set_member(*cluster, "directory", json_text(home.string()));
        if (note) note("the failure has moved; its commands run in " + home.string());
    }
    return json_document(*root);
}

} // namespace promtact::chaos
