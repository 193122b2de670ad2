// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Checks, diagnoses and the carried load, as a gate's result and a host's verdict both store them.
#include <algorithm>
#include <array>

#include <promtact/base/assert.hpp>
#include <promtact/base/text.hpp>
#include <promtact/gates/gate.hpp>

#include "record_parts_internal.hpp"
#include "rows_internal.hpp"

namespace promtact::gates {
namespace stored_rows {
namespace {

constexpr std::array<std::string_view, 5> results{"pass", "not run", "warning", "unknown", "fail"};
constexpr std::array<std::string_view, 11> causes{
    "device", "neighbour", "throttle",    "filesystem", "cpu",  "pause",
    "memory", "volume",    "unexplained", "output",     "limit"};
static_assert(causes.size() == static_cast<std::size_t>(Cause::limit) + 1);

template <class Enum>
std::optional<Enum> enumerator(std::span<const std::string_view> names, std::string_view name) {
    const auto found = std::ranges::find(names, name);
    if (found == names.end()) return std::nullopt;
    return static_cast<Enum>(found - names.begin());
}

// A device or a program can have any name, and a result must not act on a terminal.
void blank_controls(std::string& text) {
    std::ranges::replace_if(text, [](unsigned char c) { return c < 0x20 || c == 0x7f; }, ' ');
    for (std::size_t at = 0; at + 1 < text.size(); ++at) { // C1 controls, in UTF-8
        if (text[at] == '\xc2' && (text[at + 1] & 0xe0) == 0x80) text[at] = text[at + 1] = ' ';
    }
}

} // namespace

void write(JsonWriter& json, std::span<const Check> checks) {
    json.array("checks");
    for (const Check& check : checks) {
        json.object_item();
        json.field("check", check.id);
        json.field("title", check.title);
        json.field("value", check.value);
        json.field("limit", check.limit);
        json.field("result", to_string(check.result));
        json.field("remedy", check.remedy);
        json.field("detail", check.detail);
        json.end();
    }
    json.end();
}

void write(JsonWriter& json, std::span<const Diagnosis> diagnoses) {
    json.array("diagnoses");
    for (const Diagnosis& diagnosis : diagnoses) {
        json.object_item();
        json.field("cause", to_string(diagnosis.cause));
        json.field("summary", diagnosis.summary);
        json.strings("evidence", diagnosis.evidence);
        json.field("remedy", diagnosis.remedy);
        json.strings("checks", diagnosis.checks);
        json.field("share_ppm", diagnosis.share_ppm);
        json.end();
    }
    json.end();
}

void write(JsonWriter& json, const std::optional<CarriedLoad>& load) {
    if (!load) return;
    json.object("load");
    json.field("writes_per_second", load->rate);
    json.field("next_writes_per_second", load->next);
    json.field("limit", load_limit_names[static_cast<std::size_t>(load->limit)]);
    json.end();
}

std::vector<Check> read_checks(ObjectReader& owner, JsonProblems& problems) {
    std::vector<Check> all;
    for (const JsonValue& item : children_of(owner.optional_array("checks"))) {
        ObjectReader row(item, problems);
        all.push_back(
            {row.require_string("check"), row.require_string("title"), row.require_string("value"),
             row.require_string("limit"),
             check_result_from(row.require_string("result")).value_or(CheckResult::unknown),
             row.require_string("remedy"), row.require_string("detail")});
    }
    return all;
}

std::vector<Diagnosis> read_diagnoses(ObjectReader& owner, JsonProblems& problems) {
    std::vector<Diagnosis> all;
    for (const JsonValue& item : children_of(owner.optional_array("diagnoses"))) {
        ObjectReader reader(item, problems);
        const auto lines = [&](std::string_view name) {
            return texts_of(reader.require_array(name), problems);
        };
        all.push_back(
            {cause_from(reader.require_string("cause")).value_or(Cause::unexplained),
             reader.require_string("summary"), lines("evidence"), reader.require_string("remedy"),
             lines("checks"), reader.require_u64("share_ppm")});
    }
    return all;
}

std::optional<CarriedLoad> read_load(ObjectReader& owner, JsonProblems& problems) {
    const JsonValue* object = owner.optional_object("load");
    if (object == nullptr) return std::nullopt;
    ObjectReader reader(*object, problems);
    const auto limit = enumerator<LoadLimit>(load_limit_names, reader.require_string("limit"));
    if (!limit) reader.complain("limit", "must be one of " + strings::joined(load_limit_names));
    return CarriedLoad{
        reader.require_u64("writes_per_second", 0, UINT32_MAX),
        reader.require_u64("next_writes_per_second", 0, UINT32_MAX),
        limit.value_or(LoadLimit::untried)};
}

} // namespace stored_rows

std::string_view to_string(CheckResult result) noexcept {
    return stored_rows::results[static_cast<std::size_t>(result)];
}

std::optional<CheckResult> check_result_from(std::string_view text) noexcept {
    return stored_rows::enumerator<CheckResult>(stored_rows::results, text);
}

std::string_view to_string(Cause cause) noexcept {
    return stored_rows::causes[static_cast<std::size_t>(cause)];
}

std::optional<Cause> cause_from(std::string_view text) noexcept {
    return stored_rows::enumerator<Cause>(stored_rows::causes, text);
}

void add_check(GateReport& report, Check check) {
    PROMTACT_ASSERT(!check.id.empty());
    PROMTACT_ASSERT(!std::ranges::contains(report.checks, check.id, &Check::id));
    for (std::string* text :
         {&check.title, &check.value, &check.limit, &check.remedy, &check.detail})
        stored_rows::blank_controls(*text);
    report.checks.push_back(std::move(check));
}

void add_diagnosis(GateReport& report, Diagnosis diagnosis) {
    PROMTACT_ASSERT(!std::ranges::contains(report.diagnoses, diagnosis.cause, &Diagnosis::cause));
    stored_rows::blank_controls(diagnosis.summary);
    stored_rows::blank_controls(diagnosis.remedy);
    std::ranges::for_each(diagnosis.evidence, stored_rows::blank_controls);
    report.diagnoses.push_back(std::move(diagnosis));
}

} // namespace promtact::gates
