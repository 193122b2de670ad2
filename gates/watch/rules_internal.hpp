// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// From stalls to diagnoses. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <promtact/gates/diagnosis.hpp>

#include "ledger_internal.hpp"

namespace promtact::gates::stalls {

struct WaitInfo {
    const char* id;
    const char* label;
    const char* colour;
    Cause cause;
    const char* summary;
    const char* remedy;
    const char* outside_syncs = nullptr; // replaces a summary that speaks of syncs
};
const WaitInfo& info(Wait wait);

/// A process that ended with a status other than 0.
struct Exit {
    DiskUser process{};
    int status = 0; // as waitpid() gives it
    bool main = false;
    bool out_of_memory = false;
    bool killed_by_server = false;

    /// A child may exit with any code, and the server may kill it.
    [[nodiscard]] bool is_crash() const;
    /// "postgres (pid 812) was ended by signal 11"
    [[nodiscard]] std::string text() const;
};

/// What is known beside the stalls.
struct Circumstances {
    std::uint64_t slow_ns = 0;
    std::uint64_t watched_ns = 0;
    std::string not_traced{};           // why; empty if the kernel split the syncs
    std::vector<std::string> untimed{}; // what the tracer could not time
    std::string io_limits{};
    std::string cpu_limit{};
    std::uint64_t failed_calls = 0;
    int first_errno = 0;
    bool ended = false;
    std::optional<int> exit_status{}; // as waitpid() gives it; only the tracer knows it
    std::uint64_t crashes = 0;
    std::optional<Exit> first_crash{};
    std::uint64_t restarts = 0;
    std::uint64_t blind_ns = 0; // in which the watch did not run
    bool is_etcd = false;
};

/// "other I/O 91 %, device 8 %"
std::string split_text(const Split& split);
/// "dd (pid 812, cgroup backup.service)"
std::string user_text(const DiskUser& user);
/// "less (pid 812), which is not part of the server"
std::string owner_text(const ThreadOwner& owner);
/// "2 calls failed: Input/output error"
std::string errors_text(const Circumstances& known);
/// What an estimate cannot know. Requires: not traced
std::string estimate_caveat(const Circumstances& known);

/// The ids of the rows that a gate's stalls would explain.
struct Rows {
    std::vector<std::string> frequent{}; // quantiles and rates
    std::vector<std::string> longest{};  // one stall
    std::vector<std::string> paused{};   // one stall in which the process did not run
    bool device_keeps_up = false;        // the quantiles pass without the wait for a CPU

    /// In a trace, a pause of the whole machine looks like a slow device.
    void add_stall(const std::string& row, bool host_paused) {
        (host_paused ? paused : longest).push_back(row);
    }
};
/// At most one diagnosis for each cause. `longest` is the stall that those rows measured.
std::vector<Diagnosis> explain_rows(
    const Ledger& ledger, const Stall& longest, const Circumstances& known, const Rows& rows);

/// The outcome of a watch.
struct Assessment {
    enum Outcome : std::uint8_t { pass, fail, vacuous, unsupported };
    Outcome outcome = pass;
    std::string reason{};
    std::vector<Diagnosis> diagnoses{}; // at most one for each cause, the largest first
    std::string warning{};              // the limit that stalls broke, although no probe noticed
};
struct ProbeTotals;
/// With a probe, its outages and hangs decide. Stalls beyond their limits are still diagnosed.
Assessment
assess(const Ledger& ledger, const Circumstances& known, const ProbeTotals* probe = nullptr);

} // namespace promtact::gates::stalls
