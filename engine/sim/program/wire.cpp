// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <utility>

#include <promtact/base/storage/model_storage.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/base64.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/json_line.hpp>
#include <promtact/cli/word.hpp>
#include <promtact/sim/program_wire.hpp>

#include "node/directory_tree_internal.hpp"
#include "plain_json_internal.hpp"

namespace promtact::sim::program {
namespace {

constexpr std::size_t names_max = 32; // in each list of hello
constexpr std::size_t name_bytes_max = 200;
constexpr std::size_t state_bytes_max = 1000;

// In the order of EffectKind.
constexpr std::array<std::string_view, 29> effect_names{
    "send",          "broadcast",      "set_timer",
    "cancel_timer",  "reply",          "reject",
    "reply_unknown", "write",          "append",
    "truncate",      "sync",           "rename",
    "remove",        "sync_directory", "write_async",
    "append_async",  "sync_async",     "sync_directory_async",
    "check",         "agree",          "reach",
    "leader",        "accept",         "decline",
    "members",       "observe",        "invoke",
    "outcome",       "stamp"};
static_assert(effect_names.size() == static_cast<std::size_t>(EffectKind::stamp) + 1);

Error first_problem(const JsonProblems& problems) {
    const JsonProblem& first = problems.list().front();
    return {
        Errc::format, 0,
        format_text("column {}: {}", first.at.column, harness::printable(first.message))};
}

/// Encoders write null for what is empty, so an optional field that is null counts as absent.
bool is_given(ObjectReader& object, std::string_view name) {
    const JsonValue* value = object.any(name);
    return value != nullptr && value->kind != JsonKind::null;
}

bool is_label(std::string_view text) {
    return !text.empty() && text.size() <= name_bytes_max && harness::unfit(text).empty();
}

constexpr std::string_view label_rule = "must be 1 to 200 bytes without control characters";

std::string label_in(ObjectReader& object, std::string_view name) {
    std::string text = object.require_string(name);
    if (!is_label(text)) object.complain(name, label_rule);
    return text;
}

std::string file_in(ObjectReader& object, std::string_view name) {
    std::string text = object.require_string(name);
    if (!disk::detail::is_component(text) || !harness::unfit(text).empty())
        object.complain(name, "must be 1 to 255 bytes without a slash or control characters");
    return text;
}

std::string data_in(ObjectReader& object) {
    std::optional<std::string> bytes =
        strings::from_base64(object.require_string("data"), strings::SpareBits::ignored);
    if (!bytes) object.complain("data", "must be base64 with padding");
    return std::move(bytes).value_or("");
}

std::string json_in(ObjectReader& object, std::string_view name, JsonStyle style) {
    if (const JsonValue* value = object.any(name)) return json_line(*value, style);
    object.complain(name, "is missing");
    return {};
}

JsonValue value_in(ObjectReader& object) {
    const JsonValue* value = object.any("value");
    return value == nullptr ? JsonValue{} : *value;
}

void read_file_fields(ObjectReader& object, Effect& effect) {
    using enum EffectKind;
    const EffectKind kind = effect.kind;
    if (kind != sync_directory && kind != sync_directory_async) {
        effect.name = file_in(object, "file");
    } else if (is_given(object, "directory")) {
        effect.text = object.require_string("directory");
        if (!detail::names_directory(effect.text) || !harness::unfit(effect.text).empty())
            object.complain("directory", R"(must be "." or a file name that ends with %2F)");
    }
    if (kind == write || kind == append || kind == write_async || kind == append_async)
        effect.text = data_in(object);
    if (kind == rename) effect.text = file_in(object, "to");
    if (kind == truncate) effect.amount = object.require_u64("size", 0, 1U << 30U);
    effect.in_place = kind == write && is_given(object, "offset");
    if (kind == write_async || effect.in_place)
        effect.amount = object.require_u64("offset", 0, 1U << 30U);
    if (kind >= write_async) effect.subject = object.require_u64("token");
}

std::vector<NodeId> ids_in(ObjectReader& object) {
    const JsonValue* array = object.require_array("nodes");
    if (array == nullptr) return {};
    std::vector<NodeId> ids;
    for (const JsonValue& item : array->children) {
        if (item.kind == JsonKind::integer && !item.negative && item.integer - 1 < nodes_max)
            ids.emplace_back(static_cast<std::uint32_t>(item.integer));
    }
    if (ids.empty() || ids.size() != array->children.size())
        object.complain("nodes", "must hold one or more node ids");
    return ids;
}

/// The index of an optional field's value among the words.
std::optional<std::size_t>
choice_in(ObjectReader& object, std::string_view name, const std::vector<std::string_view>& words) {
    if (!is_given(object, name)) return std::nullopt;
    const auto found = std::ranges::find(words, object.require_string(name));
    if (found != words.end()) return found - words.begin();
    object.complain(name, "must be " + strings::joined(words, " or "));
    return std::nullopt;
}

void read_invocation(ObjectReader& object, Effect& effect) {
    constexpr std::string_view allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_";
    effect.name = label_in(object, "f");
    if (effect.name.find_first_not_of(allowed) != std::string::npos)
        object.complain("f", "must consist of letters, - and _");
    effect.value = value_in(object);
    if (is_given(object, "key")) effect.subject = object.require_u64("key");
    if (const auto access = choice_in(object, "access", {"read", "write", "update"}))
        effect.access = static_cast<lin::Access>(*access);
}

void read_fields(ObjectReader& object, Effect& effect) {
    using enum EffectKind;
    const EffectKind kind = effect.kind;
    if (kind == send || kind == broadcast) {
        if (kind == send) effect.subject = object.require_u64("to", 1, nodes_max);
        effect.text = json_in(object, "body", JsonStyle::compact);
        if (is_given(object, "label")) effect.name = label_in(object, "label");
    } else if (kind == set_timer || kind == cancel_timer) {
        effect.subject = object.require_u64("timer");
        if (kind == set_timer) effect.amount = object.require_u64("ticks", 1);
    } else if (kind == reply || kind == reject || kind == reply_unknown) {
        effect.subject = object.require_u64("request");
        if (kind == reply) effect.value = value_in(object);
    } else if (kind == check) {
        effect.name = label_in(object, "property");
        effect.holds = object.require_bool("holds");
    } else if (kind == agree) {
        effect.name = label_in(object, "property");
        effect.text = json_in(object, "key", JsonStyle::sorted);
        if (object.any("value") == nullptr) object.complain("value", "is missing");
        effect.value = value_in(object);
    } else if (kind == reach) {
        effect.name = label_in(object, "goal");
    } else if (kind == leader) {
        effect.holds = is_given(object, "term");
        if (effect.holds) effect.amount = object.require_u64("term");
    } else if (kind == members) {
        effect.nodes = ids_in(object);
        effect.amount = object.require_u64("version");
    } else if (kind == observe) {
        effect.name = label_in(object, "property");
        effect.value = value_in(object);
    } else if (kind == invoke) {
        read_invocation(object, effect);
    } else if (kind == outcome) {
        effect.text = json_in(object, "state", JsonStyle::sorted);
        effect.value = value_in(object);
    } else if (kind == stamp) {
        effect.name = file_in(object, "file");
        effect.text = label_in(object, "stamp");
    } else if (kind != accept && kind != decline) {
        read_file_fields(object, effect);
    }
}

Effect read_effect(const JsonValue& value, JsonProblems& problems) {
    Effect effect;
    ObjectReader object(value, problems);
    const std::string name = object.require_string("do");
    const auto known = std::ranges::find(effect_names, name);
    if (known == effect_names.end()) {
        const auto meant = harness::nearest(name, effect_names);
        object.complain(
            "do", format_text(
                      "{} is not an effect; {}", harness::shown(name),
                      meant ? format_text("did you mean \"{}\"?", *meant)
                            : "use one of " + strings::joined(effect_names)));
        return effect;
    }
    effect.kind = static_cast<EffectKind>(known - effect_names.begin());
    read_fields(object, effect);
    object.finish();
    return effect;
}

/// The items of an optional array.
const std::vector<JsonValue>& items_in(ObjectReader& object, std::string_view name) {
    static const std::vector<JsonValue> none;
    const JsonValue* array = is_given(object, name) ? object.require_array(name) : nullptr;
    return array == nullptr ? none : array->children;
}

void require_distinct(ObjectReader& object, std::string_view name, std::vector<std::string> all) {
    if (all.size() > names_max) object.complain(name, "has more than 32 items");
    std::ranges::sort(all);
    const auto twice = std::ranges::adjacent_find(all);
    if (twice != all.end()) object.complain(name, "names " + harness::shown(*twice) + " twice");
}

std::vector<std::string> labels_in(ObjectReader& object, std::string_view name) {
    std::vector<std::string> labels;
    for (const JsonValue& item : items_in(object, name)) {
        if (item.kind != JsonKind::text || !is_label(item.text))
            object.complain(name, format_text("holds strings, which {}", label_rule));
        labels.push_back(item.text);
    }
    require_distinct(object, name, labels);
    return labels;
}

std::vector<SettingRange> settings_in(ObjectReader& object, JsonProblems& problems) {
    std::vector<SettingRange> settings;
    std::vector<std::string> names;
    for (const JsonValue& item : items_in(object, "settings")) {
        ObjectReader setting(item, problems);
        SettingRange range{.name = label_in(setting, "name"), .low = setting.require_u64("min")};
        range.high = setting.require_u64("max", range.low);
        setting.finish();
        names.push_back(range.name);
        settings.push_back(std::move(range));
    }
    require_distinct(object, "settings", std::move(names));
    return settings;
}

/// It becomes part of the names of saved cases.
bool is_program_name(std::string_view name) {
    constexpr std::string_view allowed =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";
    return !name.empty() && name.size() <= 64 &&
           name.find_first_not_of(allowed) == std::string_view::npos;
}

std::vector<OperationType> operations_in(ObjectReader& object, JsonProblems& problems) {
    std::vector<OperationType> types;
    std::vector<std::string> names;
    for (const JsonValue& item : items_in(object, "operations")) {
        std::string name = item.kind == JsonKind::text ? item.text : "";
        std::optional<std::size_t> receiver;
        if (item.kind == JsonKind::object) {
            ObjectReader fields(item, problems);
            name = fields.require_string("name");
            receiver = choice_in(fields, "to", {"leader", "targets"});
            fields.finish();
        }
        if (!is_program_name(name))
            object.complain("operations", "holds names of 1 to 64 letters, digits, - and _");
        const bool needs_leader =
            name == add_operation || name == remove_operation || name == transfer_operation;
        types.push_back({name, receiver ? *receiver == 0 : needs_leader});
        names.push_back(std::move(name));
    }
    require_distinct(object, "operations", std::move(names));
    return types;
}

void require_no_conflict(ObjectReader& object, const Hello& hello) {
    for (const SettingRange& setting : hello.settings) {
        const bool taken = setting.name == members_setting || setting.name == nemesis_setting;
        if (taken && !hello.operations.empty()) {
            object.complain(
                "settings", format_text(R"(names {}, which "operations" adds)", setting.name));
        }
        if (setting.name == kill_setting && hello.kills)
            object.complain("settings", R"(names killPercent, which "kills" adds)");
    }
    for (const std::string& name : hello.eventually) {
        if (std::ranges::count(hello.invariants, name) > 0)
            object.complain("eventually", "names the invariant " + harness::shown(name));
    }
    if (hello.eventual && !hello.workloads.empty())
        object.complain("consistency", "applies only to the built-in workloads");
}

Answer answer_in(const JsonValue& root, std::uint64_t seq, JsonProblems& problems) {
    ObjectReader object(root, problems);
    if (object.require_u64("seq") != seq)
        object.complain("seq", format_text("must be {}, as in the event", seq));
    Answer answer;
    const std::vector<JsonValue>& effects = items_in(object, "effects");
    answer.effects.reserve(effects.size());
    for (const JsonValue& item : effects)
        answer.effects.push_back(read_effect(item, problems));
    if (is_given(object, "state")) {
        const std::string state = object.require_string("state");
        answer.state = harness::printable(std::string_view(state).substr(0, state_bytes_max));
    }
    object.finish();
    return answer;
}

/// Most effects are messages, whose bodies need no parsing. False for anything else.
bool scan_message(CompactScanner& text, Effect& effect) {
    std::string_view kind;
    std::string_view body;
    std::string_view label;
    const bool read = text.object([&](std::string_view name) {
        if (name == "do") return text.string(kind);
        if (name == "to") return text.number(effect.subject) && effect.subject - 1 < nodes_max;
        if (name == "label") return text.take("null") || (text.string(label) && is_label(label));
        return name == "body" && !(body = text.value()).empty();
    });
    if (!read || body.empty() || kind != (effect.subject == 0 ? "broadcast" : "send")) return false;
    effect.kind = effect.subject == 0 ? EffectKind::broadcast : EffectKind::send;
    effect.text = body;
    effect.name = label;
    return true;
}

bool scan_effect(CompactScanner& text, Effect& effect) {
    const CompactScanner start = text;
    if (scan_message(text, effect)) return true;
    text = start;
    const std::optional<JsonValue> value = parse_plain_json(text.value());
    JsonProblems unplaced;
    if (value) effect = read_effect(*value, unplaced);
    return value && unplaced.empty();
}

/// False unless the answer is compact, plain and valid.
bool scan_answer(std::string_view line, std::uint64_t seq, Answer& answer) {
    CompactScanner text(line);
    answer.effects.reserve(3);
    std::optional<std::uint64_t> given;
    const bool read = text.object([&](std::string_view name) {
        if (name == "seq") return text.number(given.emplace());
        if (name == "effects") {
            return text.take("null") ||
                   text.array([&] { return scan_effect(text, answer.effects.emplace_back()); });
        }
        if (name != "state") return false;
        if (text.take("null")) return true;
        std::string_view state;
        if (!text.string(state)) return false;
        answer.state = state.substr(0, state_bytes_max);
        return true;
    });
    return read && text.at_end() && given == seq;
}

} // namespace

Result<Hello> read_hello(std::string_view line) {
    if (line == own_host_answer)
        return Error{Errc::format, 0, "this is a C++ node, so run its own `sweep` or `simulate`"};
    JsonProblems problems;
    const auto root = parse_json(line, problems, {.bytes_max = line_bytes_max});
    if (!problems.empty()) return first_problem(problems);
    ObjectReader object(*root, problems);
    Hello hello{.name = object.require_string("name")};
    if (!is_program_name(hello.name))
        object.complain("name", "must be 1 to 64 letters, digits, - and _");
    if (is_given(object, "answer_within"))
        hello.answer_within = object.require_u64("answer_within", 0, 1'000'000'000);
    if (is_given(object, "tolerates"))
        hello.tolerates = static_cast<std::uint32_t>(object.require_u64("tolerates", 0, nodes_max));
    hello.lookahead = is_given(object, "lookahead") && object.require_bool("lookahead");
    hello.kills = is_given(object, "kills") && object.require_bool("kills");
    hello.end = is_given(object, "end") && object.require_bool("end");
    hello.exits = is_given(object, "exits") && object.require_bool("exits");
    if (const auto runtime = choice_in(object, "runtime", {"asyncio", "nodejs"}))
        hello.runtime = static_cast<Runtime>(*runtime);
    hello.invariants = labels_in(object, "invariants");
    hello.goals = labels_in(object, "goals");
    hello.settings = settings_in(object, problems);
    hello.operations = operations_in(object, problems);
    hello.eventually = labels_in(object, "eventually");
    if (is_given(object, "within")) hello.within = object.require_u64("within", 1, 1'000'000'000);
    hello.eventual = choice_in(object, "consistency", {eventual_consistency}).has_value();
    hello.workloads = labels_in(object, "workloads");
    if (!std::ranges::all_of(hello.workloads, is_program_name))
        object.complain("workloads", "holds names of 1 to 64 letters, digits, - and _");
    require_no_conflict(object, hello);
    // No process can evaluate the predicates of a C++ node, so they count as never checked.
    for (std::string& name : labels_in(object, "predicates"))
        hello.invariants.push_back(std::move(name));
    object.finish();
    if (!problems.empty()) return first_problem(problems);
    return hello;
}

Result<Answer> read_answer(std::string_view line, std::uint64_t seq) {
    if (Answer scanned; line.size() <= line_bytes_max && scan_answer(line, seq, scanned))
        return scanned;
    if (const auto plain = line.size() <= line_bytes_max ? parse_plain_json(line) : std::nullopt) {
        JsonProblems unplaced;
        Answer answer = answer_in(*plain, seq, unplaced);
        if (unplaced.empty()) return answer;
    }
    JsonProblems problems;
    const auto root = parse_json(line, problems, {.bytes_max = line_bytes_max});
    if (!problems.empty()) return first_problem(problems);
    Answer answer = answer_in(*root, seq, problems);
    if (!problems.empty()) return first_problem(problems);
    return answer;
}

std::string json_ids(const std::vector<NodeId>& nodes) {
    return "[" + strings::joined(nodes, ",", &NodeId::value) + "]";
}

} // namespace promtact::sim::program
