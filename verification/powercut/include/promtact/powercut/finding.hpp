// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a search of the POSIX model's crash states covered, and what it found.
#pragma once

#include <array>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/block/volume.hpp>

namespace promtact::powercut {

/// What the program was doing at the crash.
enum class Phase : std::uint8_t {
    run,
    first_start,
    recovery,
    after_kill,
    after_failed_sync,
    after_io_error
};
/// The enumerator's name.
std::string_view to_string(Phase phase) noexcept;

/// What a cause does. From the worst to the mildest: destroyed, lost, unusable, leftover.
enum class Harm : std::uint8_t {
    destroyed, // earlier data is gone, or a file or the store is unusable
    lost,      // an acknowledged change is missing
    leftover,  // nothing is missing, so this alone fails no run
    unusable,  // the store is, before it ever held data
};
/// The enumerator's name.
std::string_view to_string(Harm harm) noexcept;

/// What a program may have to survive, from the mildest. docs/powercut/model.md defines each.
enum class Hazard : std::uint8_t { kill, full_disk, power_cut, disk_errors, posix };
/// All of them, in that order.
inline constexpr std::array all_hazards{
    Hazard::kill, Hazard::full_disk, Hazard::power_cut, Hazard::disk_errors, Hazard::posix};
/// The name that --survives takes, such as "full-disk".
std::string_view to_string(Hazard hazard) noexcept;

/// The verdict for one hazard.
struct HazardRow {
    /// `not_tested` also if a control did not hold, or the search ended before this hazard's turn.
    enum class Status : std::uint8_t { not_tested, survived, failed };
    Status status{};
    std::optional<Harm> harm{};       // the worst that is known; if `confirmed`, of those confirmed
    std::uint64_t checks = 0;         // crash states, cuts, or runs with an error
    bool chosen = false;              // by Plan::survives
    bool confirmed = false;           // a real file system showed the failure
    bool accepted = false;            // it would fail but for an accepted cause
    std::string reason{};             // why its checks do not show that the program survives
    std::optional<Harm> model_harm{}; // a worse one, which only the model shows
    bool warning = false;             // it has failed, but that does not fail the run
};

/// The cases of one hazard and phase that a search left out. A case is a group of states, a restart
/// or an error.
struct Gap {
    Hazard hazard{};
    Phase phase{};
    std::uint64_t missed = 0;
    std::uint64_t total = 0;          // 0 if the phase was never recorded
    std::vector<std::string> calls{}; // of the first few that were missed
};

/// How much of a recording's crash states was checked.
struct StateCounts {
    std::uint64_t operations = 0; // of the first recording
    std::uint64_t checked = 0;
    std::uint64_t total = 0;
    std::uint64_t groups_checked = 0;
    std::uint64_t groups = 0;
    std::array<std::uint64_t, 5> by_phase{}; // without after_io_error
    std::uint64_t jobs = 0;
    std::uint64_t duration_ns = 0;     // of checking the states
    std::uint64_t lines = 0;           // of the first recording
    bool writer_stopped = false;       // that recording ended before the writer did
    std::uint64_t syncs_failed = 0;    // with EIO, each in a run of its own
    std::uint64_t syncs_to_fail = 0;   // of that recording; 0 if the plan lets none fail
    std::uint64_t errors_injected = 0; // the other I/O errors, likewise
    std::uint64_t errors_to_inject = 0;
    /// A further, longer run of the writer, of which only the new work is checked. 0 without one.
    std::uint64_t long_run_lines = 0;
    std::uint64_t long_run_bytes = 0;
    std::uint64_t long_run_states = 0; // part of `checked`
    /// The files that a recording did this to after its first line, with "#" for each number.
    std::vector<std::string> rotated{};
    std::vector<std::string> replaced{};
    std::vector<std::string> removed{};
    std::uint64_t reused_checks = 0; // the checker had already accepted the same files and lines
};

/// One line of a finding's timeline.
struct Event {
    /// `blamed` is the operation to repair, and `witness` the one that should have waited for it.
    enum class Role : std::uint8_t { plain, lost, blamed, witness, crash, later };
    Role role = Role::plain;
    std::uint64_t number = 0; // in its recording, from 1; 0 for a remark
    std::string process{};
    std::string call{};
    std::string fate{};
};

/// Another part of the same write was lost, and the failing command printed something else.
struct OtherTear {
    std::string loss{};
    std::string output{};
};

/// A function in a call stack. What its binary does not say is empty or 0.
struct SourceFrame {
    std::string function{};
    std::string file{};
    std::uint64_t line = 0;
    std::string binary{};
    std::uint64_t address = 0; // in the binary, as addr2line takes it
};

/// One cause of failure, shrunk to the fewest lost operations. See docs/powercut/model.md.
struct Finding {
    std::string kind{};
    Phase phase{};
    std::string call{};
    std::string file{};
    std::string process{};
    std::string explanation{};
    std::string remedy{};
    std::string symptom{}; // such as "the checker exited with code 1"
    std::string output{};  // the end of what that command printed
    bool stuck = false;
    bool after_restart = false; // it shows only once the writer has run on the crash state
    std::uint64_t run = 0;
    std::uint64_t acknowledged = 0;
    std::vector<std::string> lost{};
    std::vector<block::FileSystem> confirmed_on{};
    std::vector<block::FileSystem> not_confirmed_on{};
    std::vector<Event> timeline{};
    std::filesystem::path directory{}; // the saved case, if there is one
    std::vector<OtherTear> other_tears{};
    bool matches_cut = false; // a sampled cut that failed changed a file like the one it names
    std::vector<SourceFrame> stack{}; // of the blamed call, innermost first
    std::string stack_note{};         // why that call has no source line
    Harm harm{};
    std::string error{};     // the first that came before: "short", "ENOSPC", "EIO" or none
    std::string signature{}; // the line that accepts this cause
    std::vector<std::uint64_t> tries{}; // on each of not_confirmed_on
    std::set<Hazard> hazards{};         // that show it; it belongs to the first
    bool confirmed_by_program = false;  // it ran into the error on a real file system
    bool self_inflicted = false; // the program did the harm after a failed call, with nothing lost
    std::string command{};       // the one that failed, as in Failure::command
    bool output_shortened = false; // that command had printed more before `output`
};

} // namespace promtact::powercut
