// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// One verdict for a host's disk and network, with the measurements that a fleet is compared by.
// docs/hosts/reference.md has the rules.
#pragma once

#include <array>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/base/text/json_writer.hpp>
#include <promtact/gates/check.hpp>
#include <promtact/gates/diagnosis.hpp>
#include <promtact/gates/host_facts.hpp>
#include <promtact/gates/load.hpp>
#include <promtact/gates/profile.hpp>

namespace promtact::gates {

struct RunOutcome;

/// Whether something is fit for a replicated log, from best to worst. `unknown`: the test ran, or
/// is required, and gave no answer.
enum class Fitness : std::uint8_t { yes, untested, unknown, no };
/// The enumerators' names, in their order.
inline constexpr std::array<std::string_view, 4> fitness_names{"yes", "untested", "unknown", "no"};
/// The enumerator's name.
std::string_view to_string(Fitness fitness) noexcept;

/// "qualified", "NOT qualified" or "undecided". Only `no` is NOT qualified.
std::string answer_text(Fitness fitness);

/// An answer with its reason.
struct Assessment {
    Fitness answer = Fitness::untested;
    std::string reason{};
    friend bool operator==(const Assessment&, const Assessment&) = default;
};

/// A measurement that a verdict keeps.
struct Metric {
    std::string_view key{};
    std::string_view title{};
    std::string_view unit{}; // as for value_text()
};

inline constexpr std::array<Metric, 6> disk_metrics{{
    {"overwrite_p50_ns", "overwrite p50", "ns"},
    {"overwrite_p99_ns", "overwrite p99", "ns"},
    {"append_p50_ns", "append p50", "ns"},
    {"append_p99_ns", "append p99", "ns"},
    {"slowest_write_ns", "slowest write", "ns"},
    {"writes_per_second", "synced writes/s", "count"},
}};

inline constexpr std::array<Metric, 9> path_metrics{{
    {"round_trip_p50_ns", "round trip p50", "ns"},
    {"round_trip_p99_ns", "round trip p99", "ns"},
    {"loaded_round_trip_p99_ns", "p99 under load", "ns"},
    {"loss_ppm", "loss", "ppm"},
    {"loaded_loss_ppm", "loss under load", "ppm"},
    {"outage_ns", "longest outage", "ns"},
    {"out_bits_per_second", "throughput out", "bits_per_second"},
    {"back_bits_per_second", "throughput back", "bits_per_second"},
    {"mtu_bytes", "path MTU", "bytes"},
}};

/// By Metric::key. What was not measured is absent.
using MetricValues = std::map<std::string, std::uint64_t, std::less<>>;

/// The path from the host to one peer.
struct PathVerdict {
    std::string address{};       // as given to --peer
    std::string local_address{}; // of the host on this path; empty if it was not recorded
    Assessment fitness{};
    std::vector<std::string> warnings{};
    MetricValues metrics{};
    friend bool operator==(const PathVerdict&, const PathVerdict&) = default;
};

/// A gate that failed or broke, other than those that `disk` and `network` rest on.
struct FailedGate {
    std::string id{};
    Assessment fitness{};
    friend bool operator==(const FailedGate&, const FailedGate&) = default;
};

/// The row of the JSON that counts the plain gates that passed. People are shown each gate instead.
inline constexpr const char* other_gates_row = "other_gates";

/// A result that is dated further ahead comes from a wrong clock.
inline constexpr std::int64_t clock_lead_max_s = std::int64_t{60} * 60;

/// What one run says about its host.
struct HostVerdict {
    std::string kernel{};
    std::string filesystem{};
    std::string device{}; // name and model
    std::string write_cache{};
    Assessment disk{};
    std::string disk_measured_at{}; // UTC; empty without `metrics`
    MetricValues metrics{};
    Assessment network{};
    std::vector<PathVerdict> paths{};
    std::vector<FailedGate> failed_gates{};
    std::vector<Check> checks{};         // worst first
    std::vector<std::string> warnings{}; // of the checks, except those that `paths` have
    std::vector<Diagnosis> diagnoses{};  // one for each cause, the weightiest first
    Profile profile{};
    /// A size of snapshot that the disk can take, if the profile's is not known to be one; else 0.
    std::uint64_t safe_snapshot_bytes = 0;
    bool qualified_for_safe_size = false; // only larger snapshots leave the host undecided
    std::vector<std::string> waived{};    // the checks that the operator waived; they are warnings
    std::string advice{};                 // the next step, if the rows do not give it
    /// These two are set by readers and are not stored: the campaign that the answer for the disk
    /// comes from, and when the newest run began in which a path passed.
    std::filesystem::path source{};
    std::int64_t network_measured_s = 0;

    std::optional<CarriedLoad> load{}; // nothing if no run that counts has measured it

    /// Inserts a row in its place, and notes it if it is a warning.
    void add(Check check);
    /// Puts a row that was read just now in place of the stored one. It counts like any
    /// other, unless the run waived that check.
    void add_reading(Check check);
    /// Adds a row and a clause about the age of the disk's measurement, unless it is under a day.
    void add_age(std::int64_t now_s);

    /// The worst of disk, network and failed gates; never `untested`. An untested disk makes it
    /// `unknown`. An untested network is named in the reason.
    [[nodiscard]] Assessment overall() const;
    /// "qualified for snapshots of up to ..." if only their size leaves it undecided; else empty.
    [[nodiscard]] std::string partial_text() const;
    /// "This host is qualified: ...", with answer_text() and the reason, or with partial_text().
    [[nodiscard]] std::string headline() const;
    /// "This host is NOT qualified: 2 checks failed, 1 warning, 3 not run".
    [[nodiscard]] std::string short_headline() const;
    /// The answer at the end of a run, whose checklist has already given the reasons.
    [[nodiscard]] std::string closing_line() const;
    /// "see ... above", with the titles of the rows that decide.
    [[nodiscard]] std::string deciding_rows() const;
    /// The diagnosis that a row stands under; nullptr if there is none.
    [[nodiscard]] const Diagnosis* diagnosis_of(const Check& check) const;
    /// "not run: ..." with what can fail a host but was absent or skipped; otherwise empty.
    [[nodiscard]] std::string not_run_text() const;
    /// "waived: open_files"; empty if no check was.
    [[nodiscard]] std::string waived_text() const;
    friend bool operator==(const HostVerdict&, const HostVerdict&) = default;
};

/// The verdict of judge_run().
HostVerdict host_verdict(const RunOutcome& outcome);
/// False for the checks that show lost or damaged data, or that no server can do without.
bool can_be_waived(std::string_view check);

/// True if some run can have a row of that name. Gates without a role are not known here.
bool is_known_check(std::string_view id);
/// The names to suggest for one that is not.
std::vector<std::string_view> known_checks();

/// As HostVerdict::device gives it.
std::string disk_name(const StorageFacts& storage);

/// The worst of the paths, with the reasons of all that are as bad. Requires: at least one path
Assessment assess_paths(std::span<const PathVerdict> paths);

/// Adds the fields "answer" and "reason" to the open object.
void write_assessment(JsonWriter& json, const Assessment& assessment);
/// Adds the object "profile", any "safe_snapshot_bytes", "waived", "advice" and "load", and the
/// arrays "diagnoses", "warnings" and "checks".
void write_checks(JsonWriter& json, const HostVerdict& verdict);
/// Adds the object "load", if there is one.
void write_load(JsonWriter& json, const std::optional<CarriedLoad>& load);
/// Adds the object "metrics".
void write_metrics(JsonWriter& json, const MetricValues& metrics);

/// Where a campaign keeps its verdict. Releases take every JSON file at its top for a gate's.
inline constexpr std::string_view host_verdict_file = "summary/verdict.json";

/// The content of that file.
struct StoredVerdict {
    HostVerdict verdict{};
    /// Of the lines of SHA256SUMS before the file's own.
    std::string results_sha256{};
    friend bool operator==(const StoredVerdict&, const StoredVerdict&) = default;
};

/// Byte-stable.
std::string to_json(const StoredVerdict& stored);
/// Ignores unknown fields, which a later version may add. Errors: format, with line and column
Result<StoredVerdict> stored_verdict_from_json(std::string_view text, std::string_view source);

} // namespace promtact::gates
