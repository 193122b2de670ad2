// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <functional>

#include <promtact/base/numbers.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/json_items.hpp>
#include <promtact/base/text/json_writer.hpp>
#include <promtact/scenario/read_scenario.hpp>
#include <promtact/sim/crash.hpp>
#include <promtact/sim/event_log.hpp>
#include <promtact/sim/protocol.hpp>
#include <promtact/sim/recording.hpp>

#include "program/program_internal.hpp"
#include "report/report_internal.hpp"
#include "shrink/case_edits_internal.hpp"

namespace promtact::sim {
namespace {

constexpr std::string_view recording_schema = "promtact.case/1";
constexpr Bytes recording_bytes_max{std::uint64_t{1} << 30};
/// Outside the lists that grow with the run. A scenario needs this many for over 100,000 faults.
constexpr std::size_t recording_values_max = 2'000'000;

// --- writing ---

void write_fates(JsonWriter& json, const engine::FateBook& book) {
    json.array("fates");
    for (const auto& [key, fate] : book) {
        const std::array<std::uint64_t, 9> row{
            key.from.value(), key.to.value(),  key.position,      fate.lost.id,     fate.delay,
            fate.copied.id,   fate.copy_delay, fate.corrupted.id, fate.corrupt_bits};
        json.numbers_item(row);
    }
    json.end();
}

void write_events(JsonWriter& json, const std::vector<engine::Event>& events) {
    json.array("events");
    for (const engine::Event& event : events) {
        const std::array<std::uint64_t, 7> row{
            event.time.value(), static_cast<std::uint64_t>(event.kind),
            event.from.value(), event.to.value(),
            event.message,      event.digest.high,
            event.digest.low};
        json.numbers_item(row);
    }
    json.end();
}

/// What a protocol says may be no UTF-8, which a file cannot hold: only what it holds is compared.
std::string as_written(Outcome outcome) {
    // The checker's text depends on its search order, which may differ between versions.
    // That of a crash has a line number, which changes with unrelated edits.
    const bool by_checker = outcome.property == history_property || outcome.key == "history" ||
                            outcome.verdict == engine::Verdict::budget_exhausted;
    if (by_checker || is_crash(outcome)) outcome.text.clear();
    constexpr std::string_view released = "fault never struck";
    if (outcome.text.starts_with(released))
        outcome.text.replace(0, released.size(), "fault never fired");
    JsonWriter json;
    write_outcome_fields(json, outcome);
    return json.finish();
}

std::vector<std::uint64_t> list_of(const std::set<std::uint64_t>& set) {
    return {set.begin(), set.end()};
}

// --- reading ---

/// Takes the lists that grow with the run item by item, and the rest from the tree.
class RecordingReader {
  public:
    explicit RecordingReader(JsonProblems& problems) : problems_(problems) {}

    /// As JsonItems::take.
    bool take(std::string_view member, const JsonValue& item) {
        if (member == "fates") {
            if (const auto row = row_of<9>(item)) add_fate(item, *row);
        } else if (member == "events") {
            if (const auto row = row_of<7>(item)) add_event(item, *row);
        } else if (member == "skippedTurns") {
            if (const auto row = row_of<2>(item)) add_skipped_turns(item, *row);
        } else if (member == "withoutCommands" && is_number(item)) {
            recording_.run.without_commands.insert(item.integer);
        } else if (member == "withoutRestarts" && is_number(item)) {
            recording_.run.without_restarts.insert(item.integer);
        } else {
            return false;
        }
        return true;
    }

    Recording finish(const JsonValue& root) {
        JsonProblems of_schema;
        ObjectReader heading(root, of_schema);
        if (!is_of_schema(heading, of_schema, recording_schema, "a recorded run")) {
            problems_ = std::move(of_schema); // what take() has found in another kind of file
            return {};
        }
        ObjectReader object(root, problems_);
        static_cast<void>(object.any("schema"));
        recording_.protocol = object.require_string("protocol");
        const bool of_program = recording_.protocol.starts_with(program::name_prefix);
        recording_.run.revision = static_cast<Revision>(
            object.optional_u64("revision", 1, static_cast<std::uint64_t>(Revision::current))
                .value_or(of_program ? 1 : 2));
        if (const JsonValue* value = object.require_object("scenario"))
            recording_.run.scenario = scenario::read_scenario(*value, problems_);
        for (const std::uint64_t id : numbers(object, "faultIds"))
            recording_.run.fault_ids.push_back(static_cast<std::uint32_t>(id));
        if (recording_.run.fault_ids.size() != recording_.run.scenario.faults.size())
            object.complain("faultIds", "must be one for each fault of the scenario");
        // Only the items that are not numbers are left in these.
        static_cast<void>(numbers(object, "withoutCommands"));
        static_cast<void>(numbers(object, "withoutRestarts"));
        static_cast<void>(object.optional_array("skippedTurns"));
        if (object.optional_array("fates") != nullptr) recording_.run.fates = std::move(fates_);
        if (const JsonValue* value = object.require_object("outcome")) {
            ObjectReader fields(*value, problems_);
            recording_.outcome = read_outcome_fields(fields);
            fields.finish();
        }
        static_cast<void>(object.require_array("events"));
        object.finish();
        return std::move(recording_);
    }

  private:
    template <std::size_t width>
    using Row = std::array<std::uint64_t, width>;

    static bool is_number(const JsonValue& value) {
        return value.kind == JsonKind::integer && !value.negative;
    }
    std::vector<std::uint64_t> numbers(ObjectReader& object, std::string_view name) {
        const JsonValue* value = object.require_array(name);
        return value == nullptr ? std::vector<std::uint64_t>{} : unsigned_items(*value, problems_);
    }
    template <std::size_t width>
    std::optional<Row<width>> row_of(const JsonValue& item) {
        if (item.kind != JsonKind::array || item.children.size() != width) {
            problems_.add(item.at, format_text("must be {} numbers", width));
            return std::nullopt;
        }
        const std::vector<std::uint64_t> all = unsigned_items(item, problems_);
        if (all.size() != width) return std::nullopt;
        Row<width> row{};
        std::ranges::copy(all, row.begin());
        return row;
    }
    NodeId node(const JsonValue& item, std::uint64_t id) {
        if (id > nodes_max) problems_.add(item.at, "no node has the id " + std::to_string(id));
        return NodeId(static_cast<std::uint32_t>(id));
    }
    void add_skipped_turns(const JsonValue& item, const Row<2>& row) {
        constexpr std::uint64_t turns_max = std::uint64_t{1} << 32;
        if (row[1] > turns_max) problems_.add(item.at, "skips more than 2^32 turns");
        if (!recording_.run.skipped_turns.emplace(row[0], row[1]).second)
            problems_.add(item.at, "this step skips turns already");
    }
    void add_fate(const JsonValue& item, const Row<9>& row) {
        const auto cause = [](std::uint64_t id) {
            return engine::Cause{static_cast<std::uint32_t>(id)};
        };
        const engine::FateKey key{
            .from = node(item, row[0]), .to = node(item, row[1]), .position = row[2]};
        const engine::Fate fate{
            .lost = cause(row[3]),
            .delay = row[4],
            .copied = cause(row[5]),
            .copy_delay = row[6],
            .corrupted = cause(row[7]),
            .corrupt_bits = row[8]};
        const std::size_t before = fates_.size();
        fates_.emplace_hint(fates_.end(), key, fate); // they are written in order
        if (fates_.size() == before) problems_.add(item.at, "this message has a fate already");
    }
    void add_event(const JsonValue& item, const Row<7>& row) {
        if (row[1] >= engine::all_event_kinds.size())
            return problems_.add(item.at, "no kind of event has this number");
        recording_.events.push_back(
            {.sequence = recording_.events.size() + 1,
             .time = Step(row[0]),
             .kind = static_cast<engine::EventKind>(row[1]),
             .from = node(item, row[2]),
             .to = node(item, row[3]),
             .message = row[4],
             .digest = {.high = row[5], .low = row[6]}});
    }

    JsonProblems& problems_;
    Recording recording_{};
    engine::FateBook fates_{};
};

Error too_large(std::string_view what, std::uint64_t bytes) {
    return {
        Errc::out_of_range, 0,
        format_text(
            "{} has {} bytes, and a case may have {}", what, bytes,
            format_size(recording_bytes_max))};
}

} // namespace

Outcome outcome_of(const RunReport& report) {
    Outcome outcome{
        .verdict = report.verdict,
        .text = report.text,
        .step = report.end.step.value(),
        .events = report.end.event,
        .trace = report.end.trace};
    if (report.stop && report.stop->violation) {
        outcome.property = report.stop->violation->property;
        outcome.key = report.stop->violation->broken.key;
    }
    return outcome;
}

void write_outcome_fields(JsonWriter& json, const Outcome& outcome) {
    json.field("verdict", to_string(outcome.verdict));
    json.field("property", outcome.property);
    json.field("key", outcome.key);
    json.field("text", outcome.text);
    json.field("step", outcome.step);
    json.field("events", outcome.events);
    json.field("trace", to_hex(outcome.trace));
}

Outcome read_outcome_fields(ObjectReader& fields) {
    return {
        .verdict = read_verdict(fields),
        .property = fields.require_string("property"),
        .key = fields.require_string("key"),
        .text = fields.require_string("text"),
        .step = fields.require_u64("step"),
        .events = fields.require_u64("events"),
        .trace = read_digest(fields, "trace")};
}

Recording record(const Protocol& protocol, const Case& run) {
    EventLog log(recording_events_max);
    engine::FateRecorder fates;
    const RunReport report = run_case(protocol, run, {.sink = &log, .editor = &fates});
    Recording recording{
        .protocol = protocol.name,
        .run = numbered(run),
        .outcome = outcome_of(report),
        .events = std::move(log.events())};
    recording.run.fates = fates.take();
    return recording;
}

std::string write_recording(const Recording& recording) {
    JsonWriter json;
    json.field("schema", recording_schema);
    json.field("protocol", recording.protocol);
    json.field("revision", static_cast<std::uint64_t>(recording.run.revision));
    json.object("scenario");
    scenario::write_scenario(json, recording.run.scenario);
    json.end();
    const std::vector<std::uint64_t> ids(
        recording.run.fault_ids.begin(), recording.run.fault_ids.end());
    json.numbers("faultIds", ids);
    json.numbers("withoutCommands", list_of(recording.run.without_commands));
    json.numbers("withoutRestarts", list_of(recording.run.without_restarts));
    if (!recording.run.skipped_turns.empty()) {
        json.array("skippedTurns");
        for (const auto& [step, turns] : recording.run.skipped_turns)
            json.numbers_item(std::array{step, turns});
        json.end();
    }
    if (recording.run.fates) write_fates(json, *recording.run.fates);
    json.object("outcome");
    write_outcome_fields(json, recording.outcome);
    json.end();
    write_events(json, recording.events);
    return json.finish();
}

Result<void> check_recording_size(std::string_view text) {
    if (text.size() <= recording_bytes_max.value) return {};
    Error error = too_large("the case was not saved: it", text.size());
    error.context += "; give the scenario fewer steps, or run its seed again instead";
    return error;
}

Result<Recording> read_recording(std::string_view text, std::string_view source) {
    JsonProblems problems;
    RecordingReader reader(problems);
    const auto root = parse_json_items(
        text, problems, {.bytes_max = static_cast<std::size_t>(recording_bytes_max.value)},
        {.take = std::bind_front(&RecordingReader::take, &reader),
         .values_max = recording_values_max});
    Recording recording = root ? reader.finish(*root) : Recording{};
    if (!problems.empty()) return problems.to_error(source);
    return recording;
}

Result<Recording> load_recording(const std::filesystem::path& path) {
    std::error_code unknown; // reading the file gives the cause
    const std::uintmax_t bytes = std::filesystem::file_size(path, unknown);
    if (!unknown && bytes > recording_bytes_max.value) return too_large(path.string(), bytes);
    PROMTACT_TRY_ASSIGN(const std::string text, read_text_file(path, recording_bytes_max));
    PROMTACT_TRY_ASSIGN(Recording recording, read_recording(text, path.string()));
    PROMTACT_TRY(scenario::load_tables(recording.run.scenario, path));
    return recording;
}

std::optional<std::string> first_difference(const Recording& a, const Recording& b) {
    const std::size_t both = std::min(a.events.size(), b.events.size());
    const auto words = [](const Recording& recording, std::size_t at) {
        return at < recording.events.size() ? line_of(ToldEvent{recording.events[at], {}})
                                            : std::string("nothing");
    };
    for (std::size_t i = 0; i <= both; ++i) {
        if (i < both && a.events[i] == b.events[i]) continue;
        if (i == both && a.events.size() == b.events.size()) break;
        return format_text("event {}: {} | {}", i + 1, words(a, i), words(b, i));
    }
    if (a.outcome.trace != b.outcome.trace) {
        return format_text(
            "after the {} events that are kept: trace {} | {}", both, to_hex(a.outcome.trace),
            to_hex(b.outcome.trace));
    }
    if (as_written(a.outcome) == as_written(b.outcome)) return std::nullopt;
    return format_text(
        "the same events, but {} {} | {} {}", to_string(a.outcome.verdict), a.outcome.property,
        to_string(b.outcome.verdict), b.outcome.property);
}

} // namespace promtact::sim
