// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The bounds of a search as people write them: key=value, or an object in a file.
#include <algorithm>
#include <array>
#include <set>
#include <type_traits>

#include <promtact/base/numbers.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/sim/search.hpp>

namespace promtact::sim {
namespace {

constexpr Bytes file_max{std::uint64_t{1} << 20};
constexpr std::uint64_t actions_max = 1'000'000;
constexpr std::uint64_t states_max = std::uint64_t{1} << 40;
constexpr std::uint64_t terms_max = 100;

/// Where a bound is kept and how far it may go.
struct Bound {
    std::string_view name{};
    std::uint64_t least = 0;
    std::uint64_t most = actions_max;
    std::uint64_t nothing = ~std::uint64_t{0}; // the value that limits nothing, and is not written
    std::uint64_t (*get)(const engine::ExploreBounds&) = nullptr;
    void (*set)(SearchBounds&, std::uint64_t) = nullptr;
};

template <auto Member>
std::uint64_t get(const engine::ExploreBounds& bounds) {
    return bounds.*Member;
}
template <auto Member>
void set(SearchBounds& bounds, std::uint64_t value) {
    auto& target = bounds.explore.*Member;
    target = static_cast<std::remove_reference_t<decltype(target)>>(value);
}
template <auto Member>
constexpr Bound bound(
    std::string_view name, std::uint64_t least, std::uint64_t most,
    std::uint64_t nothing = ~std::uint64_t{0}) {
    return {name, least, most, nothing, get<Member>, set<Member>};
}

using Explore = engine::ExploreBounds;
constexpr std::array all_bounds{
    bound<&Explore::states>("states", 1, states_max),
    bound<&Explore::depth>("depth", 0, ~std::uint32_t{0}, ~std::uint32_t{0}),
    bound<&Explore::commands>("commands", 0, actions_max),
    bound<&Explore::ticks>("ticks", 0, actions_max),
    bound<&Explore::timeouts>("timeouts", 0, actions_max),
    bound<&Explore::losses>("drops", 0, actions_max),
    bound<&Explore::copies>("duplicates", 0, actions_max),
    bound<&Explore::crashes>("crashes", 0, actions_max),
    bound<&Explore::under_way>("underWay", 1, actions_max),
    bound<&Explore::terms>("terms", 0, terms_max, 0),
    bound<&Explore::log>("log", 0, terms_max, 0),
};
constexpr std::string_view nodes_name = "nodes";

bool heeds(const Searching& searching, const Bound& bound) {
    return std::ranges::contains(searching.bounds, bound.name);
}
std::string names_of(const Searching* searching) {
    std::string names(nodes_name);
    for (const Bound& one : all_bounds)
        if (searching == nullptr || heeds(*searching, one)) names += ", " + std::string(one.name);
    return names;
}

Result<void> take(
    SearchBounds& bounds, std::string_view name, std::string_view digits,
    const Searching& searching) {
    const auto wrong = [&](const std::string& why) {
        return Error{Errc::invalid_argument, 0, format_text("\"{}={}\": {}", name, digits, why)};
    };
    const auto value = parse_u64(digits);
    if (!value) return wrong(value.error().context);
    const auto outside = [&](std::uint64_t least, std::uint64_t most) {
        return wrong(format_text("must be {} to {}", least, most));
    };
    if (name == nodes_name) {
        if (*value < 1 || *value > nodes_max) return outside(1, nodes_max);
        bounds.nodes = static_cast<std::uint32_t>(*value);
        return {};
    }
    for (const Bound& one : all_bounds) {
        if (one.name != name || !heeds(searching, one)) continue;
        if (*value < one.least || *value > one.most) return outside(one.least, one.most);
        one.set(bounds, *value);
        return {};
    }
    return wrong("there are only the bounds " + names_of(&searching));
}

Result<SearchBounds> bounds_of_list(std::string_view text, const Searching& searching) {
    SearchBounds bounds{.explore = searching.defaults};
    std::set<std::string_view> given;
    while (!text.empty()) {
        const std::size_t comma = text.find(',');
        const std::string_view one = text.substr(0, comma);
        text.remove_prefix(comma == std::string_view::npos ? text.size() : comma + 1);
        const std::size_t equals = one.find('=');
        if (equals == std::string_view::npos) {
            return Error{
                Errc::invalid_argument, 0,
                "\"" + std::string(one) + "\" is no bound; write for example states=100000"};
        }
        if (!given.insert(one.substr(0, equals)).second)
            return Error{Errc::invalid_argument, 0, "\"" + std::string(one) + "\": given before"};
        PROMTACT_TRY(take(bounds, one.substr(0, equals), one.substr(equals + 1), searching));
    }
    return bounds;
}

/// The fields of an object, each taken when `heeded` says so.
template <class Heeded>
void read_fields(ObjectReader& fields, SearchBounds& bounds, const Heeded& heeded) {
    for (const Bound& one : all_bounds) {
        if (!heeded(one)) continue;
        if (const auto given = fields.optional_u64(one.name, one.least, one.most))
            one.set(bounds, *given);
    }
    fields.finish();
}

} // namespace

std::string bound_names() {
    return names_of(nullptr);
}

void write_bounds(JsonWriter& json, const engine::ExploreBounds& bounds) {
    for (const Bound& one : all_bounds) {
        const std::uint64_t value = one.get(bounds);
        if (value != one.nothing) json.field(one.name, value);
    }
}

engine::ExploreBounds read_bounds(const JsonValue& value, JsonProblems& problems) {
    SearchBounds bounds;
    ObjectReader fields(value, problems);
    read_fields(fields, bounds, [](const Bound&) { return true; });
    return bounds.explore;
}

Result<SearchBounds> parse_bounds(const std::string& text, const Searching& of) {
    if (text.empty() || text.find('=') != std::string::npos) return bounds_of_list(text, of);
    PROMTACT_TRY_ASSIGN(const std::string content, read_text_file(text, file_max));
    JsonProblems problems;
    const auto value = parse_json(content, problems);
    if (value && value->kind != JsonKind::object) problems.add(value->at, "bounds are an object");
    SearchBounds bounds{.explore = of.defaults};
    if (value && problems.empty()) {
        ObjectReader fields(*value, problems);
        if (const auto nodes = fields.optional_u64(nodes_name, 1, nodes_max))
            bounds.nodes = static_cast<std::uint32_t>(*nodes);
        read_fields(fields, bounds, [&of](const Bound& one) { return heeds(of, one); });
    }
    if (!problems.empty()) return problems.to_error(text);
    return bounds;
}

} // namespace promtact::sim
