// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/clock.hpp>
#include <promtact/base/json_reader.hpp>
#include <promtact/gates/run_summary.hpp>

#include "record_parts_internal.hpp"
#include "rows_internal.hpp"
#include "stored_verdict_internal.hpp"

namespace promtact::gates {
namespace stored_verdict {
namespace {

constexpr std::string_view schema = "promtact.host-verdict/1";

Assessment read_assessment(ObjectReader& reader) {
    const auto* word = std::ranges::find(fitness_names, reader.require_string("answer"));
    std::string reason = reader.require_string("reason");
    if (word != fitness_names.end())
        return {static_cast<Fitness>(word - fitness_names.begin()), std::move(reason)};
    reader.complain("answer", "must be yes, no, unknown or untested");
    return {Fitness::unknown, std::move(reason)};
}

MetricValues
read_metrics(ObjectReader& owner, std::span<const Metric> known, JsonProblems& problems) {
    MetricValues values;
    const JsonValue* object = owner.require_object("metrics");
    if (object == nullptr) return values;
    ObjectReader reader(*object, problems);
    for (const Metric& metric : known)
        if (const auto value = reader.optional_u64(metric.key)) values.emplace(metric.key, *value);
    return values;
}

void read_disk(const JsonValue* object, HostVerdict& verdict, JsonProblems& problems) {
    if (object == nullptr) return;
    ObjectReader reader(*object, problems);
    verdict.disk = read_assessment(reader);
    verdict.filesystem = reader.require_string("filesystem");
    verdict.device = reader.require_string("device");
    verdict.write_cache = reader.require_string("write_cache");
    verdict.disk_measured_at = reader.require_string("measured_at");
    if (!verdict.disk_measured_at.empty() && !parse_utc(verdict.disk_measured_at))
        reader.complain("measured_at", "must be empty or look like 2026-11-29T20:48:20Z");
    verdict.metrics = read_metrics(reader, disk_metrics, problems);
}

void read_network(const JsonValue* object, HostVerdict& verdict, JsonProblems& problems) {
    if (object == nullptr) return;
    ObjectReader network(*object, problems);
    verdict.network = read_assessment(network);
    for (const JsonValue& item : children_of(network.require_array("paths"))) {
        ObjectReader reader(item, problems);
        PathVerdict& path = verdict.paths.emplace_back();
        path.address = reader.require_string("address");
        path.local_address = reader.require_string("local_address");
        path.fitness = read_assessment(reader);
        if (path.fitness.answer == Fitness::untested)
            reader.complain("answer", "of a path must be yes, no or unknown");
        if (path.fitness.answer > verdict.network.answer)
            reader.complain("answer", "is worse than that of the network");
        path.warnings = texts_of(reader.require_array("warnings"), problems);
        path.metrics = read_metrics(reader, path_metrics, problems);
    }
}

// Earlier releases stored fewer of these.
void read_checks(ObjectReader& root, HostVerdict& verdict, JsonProblems& problems) {
    verdict.warnings = texts_of(root.optional_array("warnings"), problems);
    verdict.waived = texts_of(root.optional_array("waived"), problems);
    verdict.advice = root.optional_string("advice").value_or("");
    verdict.checks = stored_rows::read_checks(root, problems);
    verdict.diagnoses = stored_rows::read_diagnoses(root, problems);
    verdict.load = stored_rows::read_load(root, problems);
}

void write_network(JsonWriter& json, const HostVerdict& verdict) {
    json.object("network");
    write_assessment(json, verdict.network);
    json.array("paths");
    for (const PathVerdict& path : verdict.paths) {
        json.object_item();
        json.field("address", path.address);
        json.field("local_address", path.local_address);
        write_assessment(json, path.fitness);
        json.strings("warnings", path.warnings);
        write_metrics(json, path.metrics);
        json.end();
    }
    json.end();
    json.end();
}

} // namespace

Profile read_profile(const JsonValue* object, JsonProblems& problems) {
    if (object == nullptr) return {};
    ObjectReader reader(*object, problems);
    Profile profile{
        reader.require_string("name"), reader.require_u64("election_timeout_ns"),
        reader.require_u64("snapshot_bytes"), reader.require_u64("sync_p99_ns")};
    if (const JsonValue* ports = reader.require_array("ports")) {
        for (const std::uint64_t port : unsigned_items(*ports, problems)) {
            if (port > UINT16_MAX) reader.complain("ports", "must be at most 65535");
            profile.ports.push_back(static_cast<std::uint16_t>(port));
        }
    }
    profile.snapshot_filesystem = reader.optional_string("snapshot_filesystem").value_or("");
    profile.load_rate = reader.optional_u64("load_rate", 0, UINT32_MAX).value_or(default_load_rate);
    return profile;
}

void write_profile(JsonWriter& json, const Profile& profile) {
    json.object("profile");
    json.field("name", profile.name);
    json.field("election_timeout_ns", profile.election_timeout_ns);
    json.field("snapshot_bytes", profile.snapshot_bytes);
    json.field("sync_p99_ns", profile.sync_p99_ns);
    json.field("load_rate", profile.load_rate);
    json.numbers("ports", std::vector<std::uint64_t>(profile.ports.begin(), profile.ports.end()));
    if (!profile.snapshot_filesystem.empty())
        json.field("snapshot_filesystem", profile.snapshot_filesystem);
    json.end();
}

} // namespace stored_verdict

void write_assessment(JsonWriter& json, const Assessment& assessment) {
    json.field("answer", to_string(assessment.answer));
    json.field("reason", assessment.reason);
}

void write_checks(JsonWriter& json, const HostVerdict& verdict) {
    stored_verdict::write_profile(json, verdict.profile);
    if (verdict.safe_snapshot_bytes > 0)
        json.field("safe_snapshot_bytes", verdict.safe_snapshot_bytes);
    if (!verdict.waived.empty()) json.strings("waived", verdict.waived);
    if (!verdict.advice.empty()) json.field("advice", verdict.advice);
    stored_rows::write(json, verdict.load);
    stored_rows::write(json, verdict.diagnoses);
    json.strings("warnings", verdict.warnings);
    stored_rows::write(json, verdict.checks);
}

void write_load(JsonWriter& json, const std::optional<CarriedLoad>& load) {
    stored_rows::write(json, load);
}

void write_metrics(JsonWriter& json, const MetricValues& metrics) {
    json.object("metrics");
    for (const auto& [key, value] : metrics)
        json.field(key, value);
    json.end();
}

std::string to_json(const StoredVerdict& stored) {
    const HostVerdict& verdict = stored.verdict;
    JsonWriter json;
    json.field("schema", stored_verdict::schema);
    write_assessment(json, verdict.overall());
    json.field("kernel", verdict.kernel);
    json.object("disk");
    write_assessment(json, verdict.disk);
    json.field("filesystem", verdict.filesystem);
    json.field("device", verdict.device);
    json.field("write_cache", verdict.write_cache);
    json.field("measured_at", verdict.disk_measured_at);
    write_metrics(json, verdict.metrics);
    json.end();
    stored_verdict::write_network(json, verdict);
    json.array("failed_gates");
    for (const FailedGate& gate : verdict.failed_gates) {
        json.object_item();
        json.field("id", gate.id);
        write_assessment(json, gate.fitness);
        json.end();
    }
    json.end();
    write_checks(json, verdict);
    if (verdict.qualified_for_safe_size) json.field_bool("qualified_for_safe_size", true);
    json.field("results_sha256", stored.results_sha256);
    return json.finish();
}

Result<StoredVerdict> stored_verdict_from_json(std::string_view text, std::string_view source) {
    JsonProblems problems;
    const std::optional<JsonValue> root = parse_json(text, problems);
    if (!root) return problems.to_error(source);
    ObjectReader reader(*root, problems);
    require_schema(reader, stored_verdict::schema);
    StoredVerdict stored{.results_sha256 = reader.require_string("results_sha256")};
    HostVerdict& verdict = stored.verdict;
    verdict.kernel = reader.require_string("kernel");
    stored_verdict::read_disk(reader.require_object("disk"), verdict, problems);
    stored_verdict::read_network(reader.require_object("network"), verdict, problems);
    for (const JsonValue& item : children_of(reader.require_array("failed_gates"))) {
        ObjectReader gate(item, problems);
        verdict.failed_gates.push_back(
            {gate.require_string("id"), stored_verdict::read_assessment(gate)});
    }
    verdict.profile = stored_verdict::read_profile(reader.optional_object("profile"), problems);
    verdict.safe_snapshot_bytes = reader.optional_u64("safe_snapshot_bytes").value_or(0);
    verdict.qualified_for_safe_size =
        reader.optional_bool("qualified_for_safe_size").value_or(false);
    stored_verdict::read_checks(reader, verdict, problems);
    if (stored_verdict::read_assessment(reader).answer != verdict.overall().answer)
        reader.complain("answer", "does not follow from those of the disk, network and gates");
    if (!problems.empty()) return problems.to_error(source);
    return stored;
}

} // namespace promtact::gates
