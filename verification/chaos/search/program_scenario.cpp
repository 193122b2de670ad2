// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <ranges>

#include <promtact/search/program_scenario.hpp>

#include "chaos/plan/hosted_plan_internal.hpp"
#include "schedule_internal.hpp"

namespace promtact::chaos {
namespace {

// Doubles the braces that expand() would replace.
std::string as_literal(std::string word) {
    for (std::size_t end = 0; (end = word.find('}', end)) != std::string::npos; ++end) {
        const std::size_t start = word.rfind('{', end);
        if (start == std::string::npos || word.find('}', start) != end) continue;
        if (start > 0 && word[start - 1] == '$') continue;
        if (expand(std::string_view(word).substr(start, end + 1 - start), {})) continue;
        word.insert(end, 1, '}').insert(start, 1, '{');
        end += 2;
    }
    return word;
}

Result<void> set_maelstrom_workload(JsonValue& root, const GivenProgram& program) {
    const std::string& name = program.maelstrom;
    const auto bad = [](const std::string& cause) { return misuse("--maelstrom " + cause); };
    const hosted::MaelstromWorkload* named = hosted::maelstrom_workload(name);
    if (named == nullptr) return bad("takes one of " + hosted::maelstrom_workload_names());
    JsonValue& load = member_of(root, "workload");
    if (load.kind != JsonKind::object) return bad("needs a workload that is an object");
    if (load.find("type") != nullptr && field(load, "type").text != named->type &&
        field(load, "type").text != name)
        return bad(name + " does not fit the workload type of the scenario");
    put(load, "type", json_of(name));
    if (!program.consistency.empty()) put(load, "consistency", json_of(program.consistency));
    if (!named->eventual && load.find("keys") == nullptr) put(load, "keys", json_of(4));
    return {};
}

} // namespace

bool wants_program(std::string_view text, bool search) {
    const Result<JsonValue> root = read_json(text, "scenario");
    if (!root) return false;
    const JsonValue& cluster = field(*root, "cluster");
    if (cluster.find("speaks") != nullptr) return true;
    for (const char* server : {"command", "root", "overrides", "roles", "loopback"})
        if (cluster.find(server) != nullptr) return false;
    const std::string_view protocol = field(*root, "protocol").text;
    return protocol.starts_with("program.") || root->find("tick") == nullptr ||
           (protocol.empty() && search);
}

// Each node is isolated for long enough that Maelstrom's Raft demos elect another leader.
std::string default_maelstrom_scenario(bool with_faults) {
    const std::string start =
        R"({"seed": 1, "nodes": 3, "tick": "100ms", "steps": 300, "workload": {"clients": 6})";
    if (!with_faults) return start + "}";
    return start + R"(,
        "faults": [{"type": "isolate", "nodes": 1, "start": 20, "end": 80},
                   {"type": "isolate", "nodes": 2, "start": 100, "end": 160},
                   {"type": "isolate", "nodes": 3, "start": 180, "end": 240},
                   {"type": "pause", "nodes": 1, "start": 250, "end": 280}]})";
}

Result<std::string> scenario_with(
    const GivenProgram& program, std::string_view text, const std::filesystem::path& file) {
    PROMTACT_TRY_ASSIGN(JsonValue root, read_json(text, file.string()));
    if (root.kind != JsonKind::object || member_of(root, "cluster").kind != JsonKind::object)
        return read_plan(text, file).error();
    if (!program.maelstrom.empty()) PROMTACT_TRY(set_maelstrom_workload(root, program));
    JsonValue& cluster = member_of(root, "cluster");
    if (!program.maelstrom.empty()) {
        put(cluster, "speaks", json_of("maelstrom"));
    } else if (cluster.find("speaks") == nullptr) {
        put(cluster, "speaks", json_of("node"));
    }
    put(cluster, "command", json_list(program.command | std::views::transform(as_literal)));
    std::error_code ignored;
    put(cluster, "directory", json_of(std::filesystem::current_path(ignored).string()));
    PROMTACT_TRY(plan_of(root, file));
    return json_document(root);
}

} // namespace promtact::chaos
