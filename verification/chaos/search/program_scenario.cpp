// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/search/program_scenario.hpp>

#include "chaos/hosted/control_internal.hpp"
#include "chaos/hosted/maelstrom_internal.hpp"
#include "chaos/plan/hosted_plan_internal.hpp"
#include "schedule_internal.hpp"

namespace promtact::chaos {
namespace {

JsonValue object_at(const JsonValue& parent, std::string_view name) {
    const JsonValue* found = parent.find(name);
    return found != nullptr ? *found : JsonValue{.kind = JsonKind::object};
}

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
    const auto bad = [](const std::string& cause) {
        return Error{Errc::invalid_argument, 0, "--maelstrom " + cause};
    };
    const hosted::MaelstromWorkload* named = hosted::maelstrom_workload(name);
    if (named == nullptr) return bad("takes one of " + hosted::maelstrom_workload_names());
    JsonValue load = object_at(root, "workload");
    if (load.find("type") != nullptr && text_at(load, "type") != named->type &&
        text_at(load, "type") != name)
        return bad(name + " does not fit the workload type of the scenario");
    set_member(load, "type", json_text(name));
    if (!program.consistency.empty())
        set_member(load, "consistency", json_text(program.consistency));
    if (!named->eventual && load.find("keys") == nullptr) set_member(load, "keys", json_number(4));
    set_member(root, "workload", std::move(load));
    return {};
}

} // namespace

bool wants_program(std::string_view text, bool search) {
    const Result<JsonValue> root = read_json(text, "scenario");
    if (!root) return false;
    const JsonValue& cluster = hosted::field(*root, "cluster");
    if (cluster.find("speaks") != nullptr) return true;
    for (const char* server : {"command", "root", "overrides", "roles", "loopback"})
        if (cluster.find(server) != nullptr) return false;
    const std::string_view protocol = text_at(*root, "protocol");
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
    JsonValue cluster = object_at(root, "cluster");
    if (root.kind != JsonKind::object || cluster.kind != JsonKind::object)
        return read_plan(text, file).error();
    if (!program.maelstrom.empty()) {
        PROMTACT_TRY(set_maelstrom_workload(root, program));
        set_member(cluster, "speaks", json_text("maelstrom"));
    } else if (cluster.find("speaks") == nullptr) {
        set_member(cluster, "speaks", json_text("node"));
    }
    JsonValue command{.kind = JsonKind::array};
    for (const std::string& word : program.command)
        command.children.push_back(json_text(as_literal(word)));
    set_member(cluster, "command", std::move(command));
    std::error_code ignored;
    set_member(cluster, "directory", json_text(std::filesystem::current_path(ignored).string()));
    set_member(root, "cluster", std::move(cluster));
    PROMTACT_TRY(plan_of(root, file));
    return json_document(root);
}

} // namespace promtact::chaos
