// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <optional>

#include <promtact/base/durations.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/scenario/kernel.hpp>
#include <promtact/scenario/read_scenario.hpp>

#include "fault_fields_internal.hpp"

namespace promtact::scenario {
namespace {

constexpr std::uint64_t delay_limit = std::uint64_t{1} << 40;
constexpr std::uint64_t run_limit_ns = 10 * 365 * 86'400'000'000'000ULL;
constexpr std::size_t faults_max = 10'000;
constexpr std::size_t file_max = std::size_t{4} << 20;

class ScenarioReader {
  public:
    ScenarioReader(const JsonValue& value, JsonProblems& problems, const NodeWords* words)
        : problems_(problems), object_(value, problems), words_(words) {}

    Scenario run() {
        scenario_.name = object_.optional_string("name").value_or("");
        scenario_.protocol = object_.optional_string("protocol").value_or("");
        read_seed();
        scenario_.nodes = static_cast<std::uint32_t>(object_.require_u64("nodes", 1, nodes_max));
        scenario_.steps = object_.require_u64("steps", 1, steps_limit);
        read_tick();
        read_key();
        scenario_.drop = share("dropPermille", "dropPpm");
        scenario_.duplicate = share("duplicatePermille", "duplicatePpm");
        scenario_.max_delay = {object_.optional_u64("maxDelay", 0, delay_limit).value_or(0)};
        scenario_.propose_every = {
            object_.optional_u64("proposeEvery", 0, steps_limit).value_or(0)};
        scenario_.restart_every = {
            object_.optional_u64("restartEvery", 0, steps_limit).value_or(0)};
        scenario_.crash_loses_sent = object_.optional_bool("crashLosesSent").value_or(true);
        read_workload();
        read_settings();
        const FaultContext plain{.nodes = scenario_.nodes, .steps = scenario_.steps};
        scenario_.operations = read_list("operations", "an operation", read_operation, plain);
        scenario_.faults = read_list(
            "faults", "a fault", read_fault,
            {plain.nodes, plain.steps, /*roles=*/true, /*kernel=*/words_ != nullptr, words_});
        read_expectation();
        object_.optional_object("cluster"); // real processes: read by the chaos runner alone
        object_.finish();
        return std::move(scenario_);
    }

  private:
    void read_seed() {
        const JsonValue* value = object_.any("seed");
        if (value == nullptr) return static_cast<void>(object_.require_string("seed"));
        std::string text = value->text;
        if (value->kind == JsonKind::integer) {
            text = (value->negative ? "-" : "") + std::to_string(value->integer);
        } else if (value->kind != JsonKind::text) {
            return object_.complain(
                "seed", "must be a 64-bit integer or a string such as \"0x4A2C\"");
        }
        if (text.empty()) return object_.complain("seed", "is an invalid seed: it is empty");
        const auto seed = parse_seed(text);
        if (!seed) return object_.complain("seed", "is an invalid seed: " + seed.error().context);
        scenario_.seed = *seed;
    }
    void read_tick() {
        const auto text = object_.optional_string("tick");
        if (!text) return;
        const auto tick = parse_duration(*text);
        if (!tick) return object_.complain("tick", "says " + tick.error().context);
        if (tick->count() == 0)
            return object_.complain("tick", "must not be 0: a step takes some time");
        scenario_.tick_ns = static_cast<std::uint64_t>(tick->count());
        if (scenario_.steps > run_limit_ns / scenario_.tick_ns) {
            object_.complain(
                "tick", "times \"steps\" is more than ten years: no clock counts so far");
        }
    }
    void read_key() {
        const auto text = object_.optional_string("key");
        if (!text) return;
        if (*text == "index") {
            scenario_.key = DecisionKey::index;
        } else if (*text != "time") {
            object_.complain("key", "is neither \"time\" nor \"index\"");
        }
    }
    /// A probability, coarse or fine, not both.
    Ppm share(std::string_view permille, std::string_view ppm) {
        const auto coarse = object_.optional_u64(permille, 0, Permille::one);
        const auto fine = object_.optional_u64(ppm, 0, Ppm::one);
        if (coarse && fine) {
            object_.complain(
                ppm, "must not be given together with \"" + std::string(permille) + "\"");
        }
        if (fine) return Ppm(static_cast<std::uint32_t>(*fine));
        return Permille(static_cast<std::uint32_t>(coarse.value_or(0))).to_ppm();
    }
    void read_workload() {
        const JsonValue* value = object_.optional_object("workload");
        if (value == nullptr) return;
        ObjectReader fields(*value, problems_);
        Workload workload;
        workload.type = fields.optional_string("type").value_or("");
        workload.consistency = fields.optional_string("consistency").value_or("");
        workload.clients =
            static_cast<std::uint32_t>(fields.optional_u64("clients", 1, 1000).value_or(1));
        workload.keys =
            static_cast<std::uint32_t>(fields.optional_u64("keys", 1, 1'000'000).value_or(1));
        workload.reads = Ppm(static_cast<std::uint32_t>(
            fields.optional_u64("reads", 0, Ppm::one).value_or(workload.reads.value)));
        workload.sessions = fields.optional_bool("sessions").value_or(false);
        workload.repeats = optional_ppm(fields, "repeats").value_or(Ppm{});
        workload.deletes = optional_ppm(fields, "deletes").value_or(Ppm{});
        workload.compare_and_sets = optional_ppm(fields, "compareAndSets");
        workload.expect_seen = optional_ppm(fields, "expectSeen");
        if (workload.repeats != Ppm{} && !workload.sessions)
            fields.complain("repeats", "needs sessions: without, it would be done twice");
        workload.start = Step(fields.optional_u64("start", 0, steps_limit).value_or(0));
        if (const auto end = fields.optional_u64("end", 1, steps_limit)) workload.end = Step(*end);
        if (workload.end <= workload.start) fields.complain("end", "must be after start");
        fields.finish();
        scenario_.workload = workload;
    }
    static std::optional<Ppm> optional_ppm(ObjectReader& fields, std::string_view name) {
        const auto value = fields.optional_u64(name, 0, Ppm::one);
        if (!value) return std::nullopt;
        return Ppm(static_cast<std::uint32_t>(*value));
    }
    void read_settings() {
        const JsonValue* value = object_.optional_object("settings");
        if (value == nullptr) return;
        for (const JsonValue& item : value->children) {
            if (item.kind != JsonKind::integer || item.negative) {
                problems_.add(item.at, "\"" + item.name + "\" must be a whole number from 0 on");
                continue;
            }
            scenario_.settings.push_back({item.name, item.integer});
        }
    }
    template <class Item>
    std::vector<Item> read_list(
        std::string_view name, std::string_view an_item,
        Item (*read_item)(const JsonValue&, const FaultContext&, JsonProblems&),
        const FaultContext& context) {
        const JsonValue* value = object_.optional_array(name);
        if (value == nullptr) return {};
        if (value->children.size() > faults_max) {
            problems_.add(value->at, format_text("more than {} {}", faults_max, name));
            return {};
        }
        std::vector<Item> items;
        for (const JsonValue& item : value->children) {
            if (item.kind == JsonKind::object) {
                items.push_back(read_item(item, context, problems_));
            } else {
                problems_.add(
                    item.at, format_text("{} is an object, not {}", an_item, to_string(item.kind)));
            }
        }
        return items;
    }
    void read_expectation() {
        const JsonValue* value = object_.optional_object("expect");
        if (value == nullptr) return;
        ObjectReader fields(*value, problems_);
        if (const JsonValue* goals = fields.optional_array("goals"))
            scenario_.expect.goals = string_items(*goals, problems_);
        if (const auto text = fields.optional_string("trace")) {
            const auto trace = parse_digest128(*text);
            if (trace) {
                scenario_.expect.trace = *trace;
            } else {
                fields.complain("trace", "says " + trace.error().context);
            }
        }
        fields.finish();
    }

    JsonProblems& problems_;
    ObjectReader object_;
    const NodeWords* words_; // null for the simulator
    Scenario scenario_{};
};

Scenario read_for_runner(const JsonValue& value, JsonProblems& problems, const NodeWords* words) {
    if (value.kind != JsonKind::object) {
        problems.add(
            value.at, "a scenario is an object, not " + std::string(to_string(value.kind)));
        return {};
    }
    require_printable(value, problems);
    return ScenarioReader(value, problems, words).run();
}

} // namespace

Scenario read_scenario(const JsonValue& value, JsonProblems& problems) {
    return read_for_runner(value, problems, nullptr);
}

Scenario
read_kernel_scenario(const JsonValue& value, JsonProblems& problems, const NodeWords& words) {
    return read_for_runner(value, problems, &words);
}

Result<Scenario> read_scenario(std::string_view text, std::string_view source) {
    JsonProblems problems;
    const auto value = parse_json(text, problems, {.bytes_max = file_max});
    Scenario scenario;
    const JsonValue* schema = value ? value->find("schema") : nullptr;
    if (schema != nullptr) {
        problems.add(
            schema->at, "this is no scenario but a file of \"" + schema->text +
                            "\": a scenario has no schema; replay runs a recorded case again");
    } else if (value) {
        scenario = read_scenario(*value, problems);
    }
    if (!problems.empty()) return problems.to_error(source);
    return scenario;
}

} // namespace promtact::scenario
