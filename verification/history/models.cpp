// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <string>

#include <promtact/base/text/format.hpp>
#include <promtact/cli/word.hpp>
#include <promtact/history/workload.hpp>

#include "log_events_internal.hpp"
#include "models_internal.hpp"

namespace promtact::history::detail {
namespace {

constexpr std::array<FunctionName, 12> function_names{{
    {"read", Function::read, Model::cas_register},
    {"write", Function::write, Model::cas_register},
    {"cas", Function::cas, Model::cas_register},
    {"delete", Function::erase, Model::cas_register},
    {"erase", Function::erase, Model::cas_register},
    {"get", Function::read, Model::kv},
    {"put", Function::write, Model::kv},
    {"append", Function::append, Model::kv},
    {"acquire", Function::acquire, Model::mutex},
    {"release", Function::release, Model::mutex},
    {"lock", Function::acquire, Model::mutex},
    {"unlock", Function::release, Model::mutex},
}};

struct OtherFunction {
    std::string_view name;
    std::string_view model;
};
constexpr std::string_view set_or_counter = "set or counter";
constexpr std::string_view list_append = list_transactions;
constexpr std::string_view registers = register_transactions;
constexpr std::array<OtherFunction, 16> other_functions{{
    {"transfer", "bank"},
    {"add", set_or_counter},
    {"remove", "set"},
    {"inc", "counter"},
    {"incr", "counter"},
    {"increment", "counter"},
    {"decr", "counter"},
    {"decrement", "counter"},
    {"enqueue", "queue"},
    {"dequeue", "queue"},
    {"drain", "queue"},
    {"txn", registers},
    {"generate", "unique-ids"},
    {"broadcast", "broadcast"},
    {"send", "Kafka log"},
    {"poll", "Kafka log"},
}};

} // namespace

const FunctionName* find_function(std::string_view name) {
    const auto* const known = std::ranges::find(function_names, name, &FunctionName::name);
    return known == function_names.end() ? nullptr : known;
}

bool is_operation_name(std::string_view name) {
    return find_function(name) != nullptr || name == "add" || name == "enqueue" ||
           name == "dequeue" || name == "drain" || name == "transfer" || name == "txn";
}

std::string_view model_of_value(const Form& value) {
    const auto has = [&](std::string_view name) { return &member_of(value, name) != &missing; };
    if (has("from") && has("to") && has("amount")) return "bank";
    if (value.kind != Form::Kind::list) return {};
    std::string_view model;
    for (const Form* step = value.first(); step != value.sibling(); step = step->sibling()) {
        if (step->kind != Form::Kind::list || step->items != 3) return {};
        const std::string_view f = name_of(*step->first());
        if (f != "append" && f != "r" && f != "w" && f != "read" && f != "write") return {};
        if (model != list_append) model = f == "append" ? list_append : registers;
    }
    return model;
}

Error other_model(std::uint64_t line, std::string_view cause, std::string_view model) {
    const std::string_view first = model.substr(0, model.find(' '));
    std::string advice = "the supported models are cas-register, kv, mutex, set, counter, queue, "
                         "bank, log, list-append and rw-register";
    if (std::ranges::count(workload_models, first) > 0)
        advice = format_text("give --model {}", model.ends_with("transaction") ? first : model);
    return error_at(line, format_text("{}, so this is a {} history; {}", cause, model, advice));
}

std::optional<Error> find_other_model(std::string_view text, Format format) {
    std::uint64_t line = 0;
    std::string cause;
    std::string_view model;
    std::string_view by_reads = set_or_counter;
    const auto visit = [&](const Event& event) -> Result<void> {
        if (is_nemesis(event)) return {};
        const std::string_view f = name_of(*event.f);
        const std::string_view by_value =
            is_log_event(event) ? "log" : model_of_value(*event.value);
        const auto* const other = std::ranges::find(other_functions, f, &OtherFunction::name);
        if (model.empty() && (other != other_functions.end() || !by_value.empty())) {
            line = event.line;
            model = by_value.empty() ? other->model : by_value;
            cause = other == other_functions.end()
                        ? "value is " + harness::shown(canonical(*event.value))
                        : "f is " + harness::shown(f);
        }
        if (model == registers && by_value == list_append) model = list_append;
        if (f == "read" && name_of(*event.type) == "ok" && event.value->kind != Form::Kind::nil)
            by_reads = event.value->is_collection() ? "set" : "counter";
        return {};
    };
    static_cast<void>(for_each_event(text, format, visit)); // the caller has its own error
    if (model.empty()) return std::nullopt;
    return other_model(line, cause, model == set_or_counter ? by_reads : model);
}

} // namespace promtact::history::detail
