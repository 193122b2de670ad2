// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a sweep found as a file, and several put together.
#include <algorithm>
#include <set>

#include <promtact/base/numbers.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/json_writer.hpp>
#include <promtact/scenario/read_scenario.hpp>
#include <promtact/sim/run.hpp>
#include <promtact/sim/sweep.hpp>

#include "coverage_internal.hpp"
#include "failure_groups_internal.hpp"
#include "report/report_internal.hpp"
#include "sweep_shared_internal.hpp"

namespace promtact::sim {
namespace {

constexpr std::string_view sweep_schema = "promtact.sweep/1";
constexpr Bytes sweep_bytes_max{std::uint64_t{16} << 20};

void write_shard(JsonWriter& json, const Shard& shard) {
    json.field("index", shard.index);
    json.field("of", shard.of);
}

void write_totals(JsonWriter& json, const SweepTotals& totals) {
    json.object("totals");
    json.field("seeds", totals.seeds);
    json.field("steps", totals.steps);
    json.field("deliveries", totals.deliveries);
    json.field("twins", totals.twins);
    if (totals.forgotten > 0) json.field("forgotten", totals.forgotten);
    json.numbers("verdicts", totals.verdicts);
    json.numbers("faults", totals.faults);
    json.numbers("struck", totals.struck);
    write_goals(json, totals.goals);
    write_properties(json, totals.properties);
    json.end();
}

void write_failures(JsonWriter& json, const std::vector<SweepFailure>& failures) {
    json.array("failures");
    for (const SweepFailure& failure : failures) {
        json.object_item();
        json.field("seed", format_seed(failure.seed));
        write_outcome_fields(json, failure.outcome);
        json.field_bool("endedProcess", failure.ended_process);
        json.end();
    }
    json.end();
}

class SweepReader {
  public:
    SweepReader(const JsonValue& root, JsonProblems& problems)
        : problems_(problems), object_(root, problems) {}

    SweepReport run() {
        if (!is_of_schema(object_, problems_, sweep_schema, "what a sweep found")) return {};
        static_cast<void>(object_.optional_string("verdict")); // of --json; the rest implies it
        for (const char* name : {"untested", "left_out"})
            static_cast<void>(object_.optional_array(name)); // likewise
        report_.protocol = object_.require_string("protocol");
        report_.build = object_.optional_string("build").value_or("");
        report_.store = object_.optional_string("store").value_or("");
        if (const JsonValue* value = object_.require_object("scenario"))
            report_.scenario = scenario::read_scenario(*value, problems_);
        report_.strategy = object_.require_string("strategy");
        report_.strategy_faults =
            static_cast<std::uint32_t>(object_.require_u64("strategyFaults", 0, 1000));
        report_.draws = object_.require_string("draws");
        report_.first = seed(object_, "first");
        if (const JsonValue* value = object_.require_object("shard")) report_.shard = shard(*value);
        report_.seeds = object_.require_u64("seeds");
        report_.done = object_.require_u64("done");
        report_.wall = std::chrono::nanoseconds(
            static_cast<std::int64_t>(object_.require_u64("wallNs", 0, std::uint64_t{1} << 62)));
        if (const JsonValue* value = object_.require_object("totals")) read_totals(*value);
        read_failures();
        if (const JsonValue* value = object_.optional_object("vacuous")) {
            ObjectReader fields(*value, problems_);
            const std::uint64_t number = seed(fields, "seed");
            report_.vacuous = {.seed = number, .text = fields.require_string("text")};
            fields.finish();
        }
        if (const JsonValue* array = object_.require_array("merged")) {
            for (const JsonValue& item : array->children)
                report_.merged.push_back(shard(item));
        }
        read_array();
        object_.finish();
        return std::move(report_);
    }

  private:
    std::uint64_t seed(ObjectReader& object, std::string_view name) {
        const auto parsed = parse_seed(object.require_string(name));
        if (parsed) return *parsed;
        object.complain(name, "says " + parsed.error().context);
        return 0;
    }
    Shard shard(const JsonValue& value) {
        if (value.kind != JsonKind::object) {
            problems_.add(value.at, "a shard is an object");
            return {};
        }
        ObjectReader fields(value, problems_);
        Shard shard{.index = fields.require_u64("index"), .of = fields.require_u64("of", 1)};
        if (shard.index >= shard.of) fields.complain("index", "must be below the number of shards");
        fields.finish();
        return shard;
    }
    void read_array() {
        const JsonValue* value = object_.optional_object("slurmArray");
        if (value == nullptr) return;
        ObjectReader fields(*value, problems_);
        report_.array = {
            .first = fields.require_u64("first", 0, UINT32_MAX),
            .step = fields.require_u64("step", 1, UINT32_MAX),
            .count = fields.require_u64("count", 1, UINT32_MAX)};
        fields.finish();
    }
    void read_totals(const JsonValue& value) {
        ObjectReader fields(value, problems_);
        SweepTotals& totals = report_.totals;
        totals.seeds = fields.require_u64("seeds");
        totals.steps = fields.require_u64("steps");
        totals.deliveries = fields.require_u64("deliveries");
        totals.twins = fields.require_u64("twins");
        totals.forgotten = fields.optional_u64("forgotten").value_or(0);
        read_counts(fields, "verdicts", totals.verdicts, "must be one number for each verdict");
        read_counts(fields, "struck", totals.struck, "must be one number for each kind of fault");
        if (const JsonValue* array = fields.require_array("faults"))
            totals.faults = unsigned_items(*array, problems_);
        if (totals.faults.size() != report_.scenario.faults.size())
            fields.complain("faults", "must be one number for each fault of the scenario");
        const auto read_goal = [&totals](ObjectReader& goal) {
            totals.goals.push_back(
                {goal.require_string("goal"), goal.require_u64("reached"),
                 goal.optional_bool("seldom").value_or(false)});
        };
        read_objects(fields.require_array("goals"), problems_, "a goal is an object", read_goal);
        totals.properties = read_properties(fields, problems_);
        fields.finish();
    }
    template <std::size_t N>
    void read_counts(
        ObjectReader& fields, std::string_view name, std::array<std::uint64_t, N>& into,
        const std::string& complaint) {
        const JsonValue* array = fields.require_array(name);
        if (array == nullptr) return;
        const auto counts = unsigned_items(*array, problems_);
        if (counts.size() != N) return fields.complain(name, complaint);
        std::copy(counts.begin(), counts.end(), into.begin());
    }
    void read_failures() {
        const auto read = [this](ObjectReader& fields) {
            report_.failures.push_back(
                {seed(fields, "seed"), read_outcome_fields(fields),
                 fields.require_bool("endedProcess")});
        };
        read_objects(object_.require_array("failures"), problems_, "a failure is an object", read);
    }

    JsonProblems& problems_;
    ObjectReader object_;
    SweepReport report_{};
};

struct UntestedItem {
    std::string item;
    std::string reason;
};

/// A goal that is seldom reached counts only where the scenario expects it.
bool is_required(const SweepReport& report, const engine::Goals::Goal& goal) {
    return !goal.seldom || std::ranges::contains(report.scenario.expect.goals, goal.sentence);
}

/// What the sweep had to test and has not, the most basic first.
std::vector<UntestedItem> untested_items(const SweepReport& report) {
    const SweepTotals& totals = report.totals;
    if (!report.merged.empty() && report.merged.size() < report.shard.of) {
        return {
            {"seeds", format_text(
                          "only {} of {} shards were given; missing: {}", report.merged.size(),
                          report.shard.of, report.missing_shards())}};
    }
    const std::uint64_t due =
        report.merged.empty() ? report.shard.share_of(report.seeds) : report.seeds;
    if (report.seeds > 0 && due == 0) return {}; // more shards than seeds
    if (report.done < due) {
        const char* advice = "; sweep --resume with the same --out runs the others";
        return {
            {"seeds", format_text(
                          "only {} of {} seeds were run{}", report.done, due,
                          report.merged.empty() ? "" : advice)}};
    }
    std::vector<UntestedItem> items;
    for (std::size_t i = 0; i < totals.faults.size(); ++i) {
        const std::string name = name_of(report.scenario.faults[i]);
        if (totals.faults[i] == 0) items.push_back({name, "fault never fired: " + name});
    }
    for (const engine::Goals::Goal& goal : totals.goals) {
        if (goal.times == 0 && is_required(report, goal))
            items.push_back({goal.sentence, "goal not reached by any seed: " + goal.sentence});
    }
    if (totals.seeds == 0) items.push_back({"seeds", "no seed was run"});
    for (const PropertyTotal& property : totals.properties) {
        std::string reason = unchecked_text(std::span(&property, 1));
        if (!reason.empty()) items.push_back({property.name, std::move(reason)});
    }
    // What is drawn for a seed may hinder what another one shows, but not in nearly all of them.
    constexpr std::uint64_t passes_least = 10; // percent
    const auto passes = totals.verdicts[static_cast<std::size_t>(engine::Verdict::pass)];
    if (!items.empty() || passes * 100 >= totals.seeds * passes_least) return items;
    std::string reason = format_text(
        "only {} of {} runs were not vacuous, and 10 % are required", passes, totals.seeds);
    if (const auto& first = report.vacuous)
        reason += format_text("; first vacuous seed {}: {}", format_seed(first->seed), first->text);
    return {{"seeds", reason}};
}

/// Why a sweep without a failure means nothing; empty when it does.
std::string vacuous_text(const SweepReport& report) {
    const std::vector<UntestedItem> items = untested_items(report);
    return items.empty() ? "" : items.front().reason;
}

void write_untested(JsonWriter& json, const SweepReport& report) {
    json.array("untested");
    for (const auto& [item, reason] : untested_items(report)) {
        json.object_item();
        json.field("item", item);
        json.field("reason", reason);
        json.end();
    }
    json.end();
    std::vector<std::string> optional;
    for (const PropertyTotal& property : report.totals.properties)
        if (!property.required && property.checked == 0) optional.push_back(property.name);
    json.strings("left_out", optional);
}

} // namespace

engine::Verdict SweepReport::verdict() const {
    if (!failures.empty()) return failures.front().outcome.verdict;
    return vacuous_text(*this).empty() ? engine::Verdict::pass : engine::Verdict::vacuous;
}

std::string SweepReport::missing_shards() const {
    if (merged.empty()) return {};
    std::set<std::uint64_t> present{shard.of}; // closes the last gap
    for (const Shard& part : merged)
        present.insert(part.index);
    std::string gaps;
    std::uint64_t next = 0;
    for (const std::uint64_t index : present) {
        if (index > next) gaps.append(gaps.empty() ? "shard " : ", ").append(std::to_string(next));
        if (index > next + 1) gaps.append("-").append(std::to_string(index - 1));
        next = index + 1;
    }
    return gaps;
}

std::string SweepReport::text() const {
    if (!failures.empty()) {
        const Outcome& outcome = failures.front().outcome;
        return headline(outcome.verdict, outcome.property, outcome.text);
    }
    return vacuous_text(*this);
}

std::string write_sweep(const SweepReport& report, std::string_view verdict) {
    JsonWriter json;
    json.field("schema", sweep_schema);
    if (!verdict.empty()) {
        json.field("verdict", verdict);
        write_untested(json, report);
    }
    json.field("protocol", report.protocol);
    if (!report.build.empty()) json.field("build", report.build);
    if (!report.store.empty()) json.field("store", report.store);
    json.object("scenario");
    scenario::write_scenario(json, report.scenario);
    json.end();
    json.field("strategy", report.strategy);
    json.field("strategyFaults", std::uint64_t{report.strategy_faults});
    json.field("draws", report.draws);
    json.field("first", format_seed(report.first));
    json.object("shard");
    write_shard(json, report.shard);
    json.end();
    json.field("seeds", report.seeds);
    json.field("done", report.done);
    json.field("wallNs", static_cast<std::uint64_t>(report.wall.count()));
    write_totals(json, report.totals);
    write_failures(json, report.failures);
    if (report.vacuous) {
        json.object("vacuous");
        json.field("seed", format_seed(report.vacuous->seed));
        json.field("text", report.vacuous->text);
        json.end();
    }
    if (report.array) {
        json.object("slurmArray");
        json.field("first", report.array->first);
        json.field("step", report.array->step);
        json.field("count", report.array->count);
        json.end();
    }
    json.array("merged");
    for (const Shard& shard : report.merged) {
        json.object_item();
        write_shard(json, shard);
        json.end();
    }
    json.end();
    return json.finish();
}

Result<SweepReport> load_sweep(const std::filesystem::path& path) {
    PROMTACT_TRY_ASSIGN(const std::string text, read_text_file(path, sweep_bytes_max));
    JsonProblems problems;
    const auto value = parse_json(text, problems);
    SweepReport report;
    if (value && value->kind != JsonKind::object)
        problems.add(value->at, "what a sweep found is an object");
    if (value && problems.empty()) report = SweepReader(*value, problems).run();
    if (!problems.empty()) return problems.to_error(path.string());
    return report;
}

Result<SweepReport> merge(const std::vector<SweepReport>& reports) {
    PROMTACT_ASSERT(!reports.empty());
    const auto refuse = [](const std::string& why) {
        return Error{Errc::invalid_argument, 0, "these are not parts of one sweep: " + why};
    };
    SweepReport sum = reports.front();
    const std::string scenario = scenario::write_scenario(sum.scenario);
    sum.merged.clear();
    sum.array.reset();
    for (std::size_t n = 0; n < reports.size(); ++n) {
        const SweepReport& one = reports[n];
        if (!one.merged.empty()) return refuse("one is already a merged result");
        if (one.protocol != sum.protocol) return refuse("the protocols differ");
        if (scenario::write_scenario(one.scenario) != scenario)
            return refuse("the scenarios differ");
        if (one.draws != sum.draws) return refuse("the strategies differ");
        if (one.first != sum.first || one.seeds != sum.seeds || one.shard.of != sum.shard.of)
            return refuse("the seeds or shards differ");
        if (one.build != sum.build) {
            return refuse(format_text(
                "shards {} and {} were run by different builds of the program", sum.shard.index,
                one.shard.index));
        }
        if (std::ranges::contains(sum.merged, one.shard))
            return refuse(format_text("shard {} is given twice", one.shard.index));
        sum.merged.push_back(one.shard);
        if (n == 0) continue;
        const bool sooner = one.vacuous && (!sum.vacuous || one.vacuous->seed - sum.first <
                                                                sum.vacuous->seed - sum.first);
        if (sooner) sum.vacuous = one.vacuous;
        sum.done += one.done;
        sum.wall = std::max(sum.wall, one.wall);
        SweepTotals& totals = sum.totals;
        add_counts(totals, one.totals);
        for (std::size_t i = 0; i < totals.faults.size(); ++i)
            totals.faults[i] += one.totals.faults[i];
        for (const PropertyTotal& property : one.totals.properties)
            add_total(totals.properties, property);
        constexpr auto name = &engine::Goals::Goal::sentence;
        if (!std::ranges::equal(totals.goals, one.totals.goals, {}, name, name))
            return refuse("the goals differ");
        for (std::size_t i = 0; i < totals.goals.size(); ++i)
            totals.goals[i].times += one.totals.goals[i].times;
        sum.failures.insert(sum.failures.end(), one.failures.begin(), one.failures.end());
    }
    sort_by_seed(sum.failures, sum.first);
    limit_failures(sum.failures);
    return sum;
}

} // namespace promtact::sim
