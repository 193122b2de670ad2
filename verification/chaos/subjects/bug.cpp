// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cstdio>
#include <initializer_list>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include <promtact/base/json_reader.hpp>
#include <promtact/base/unique_fd.hpp>

#include "bug_internal.hpp"

namespace promtact::subject {
namespace {

/// `names` are in the order of the enum.
template <class Enum>
Enum read_name(
    ObjectReader& fields, const char* key, std::initializer_list<std::string_view> names) {
    const auto* found = std::find(names.begin(), names.end(), fields.require_string(key));
    if (found == names.end()) fields.complain(key, "has an unknown value");
    return static_cast<Enum>(found - names.begin());
}

Fault read_fault(ObjectReader& fields, const char* key) {
    return read_name<Fault>(
        fields, key,
        {"none", "crash", "power", "pause", "isolation", "peer_loss", "partial_partition",
         "one_way", "latency", "reset", "slow_disk", "disk_error", "clock_forward", "clock_back"});
}

} // namespace

void log_line(const std::string& line) {
    std::fputs((line + '\n').c_str(), stderr);
}

Result<Bug> Bug::parse(std::string_view json, std::string marker) {
    PROMTACT_TRY_ASSIGN(const JsonValue root, read_json(json, "BUG"));
    if (root.kind != JsonKind::object) return Error{Errc::format, 0, "BUG: not an object"};
    JsonProblems problems;
    ObjectReader fields(root, problems);
    Bug bug;
    bug.fault_ = read_fault(fields, "fault");
    bug.second_ = read_fault(fields, "second");
    bug.role_ = read_name<Role>(fields, "role", {"any", "leader", "follower"});
    bug.moment_ = read_name<Moment>(
        fields, "moment",
        {"any", "elected", "restarted", "installed", "idle", "append", "vote", "snapshot_write",
         "snapshot_receive", "snapshot_rename", "log_switch"});
    bug.symptom_ = read_name<Symptom>(
        fields, "symptom", {"none", "lost_write", "stale_read", "crash", "no_recovery"});
    bug.least_ = Millis(fields.require_i64("least_ms", 0));
    bug.second_least_ = Millis(fields.require_i64("second_least_ms", 0));
    bug.marker_ = std::move(marker);
    fields.finish();
    if (!problems.empty()) return problems.to_error("BUG");
    return bug;
}

void Bug::notice(const Observation& seen) {
    if (latent) {
        const bool later = !latent_since_ || seen.onset > *latent_since_;
        if (later && seen.fault == second_ && seen.length >= second_least_) triggered_ = true;
    } else if (
        seen.fault == fault_ && seen.length >= least_ && seen.situation.has(moment_) &&
        (role_ == Role::any || seen.situation.leads == (role_ == Role::leader))) {
        triggered_ = second_ == Fault::none;
        latent = !triggered_;
        latent_since_ = read_clock();
    }
    if (!shows(Symptom::crash)) return;
    log_line("panic: the replica's state is inconsistent");
    ::_exit(70);
}

bool Bug::shows(Symptom symptom) {
    if (!triggered_ || symptom != symptom_) return false;
    // A log line or a file in the data directory would give the search a hint.
    if (!std::exchange(marked_, true)) {
        const UniqueFd marker(::creat(marker_.c_str(), 0600));
        PROMTACT_ASSERT(marker.get() >= 0);
    }
    return true;
}

} // namespace promtact::subject
