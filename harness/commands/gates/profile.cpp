// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "profile.hpp"

#include <algorithm>
#include <cctype>
#include <set>

#include <promtact/base/durations.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/text.hpp>
#include <promtact/gates/bulk_io.hpp>
#include <promtact/gates/load.hpp>

#include "gates_text.hpp"

namespace promtact::harness {
namespace gates_profile {
namespace {

constexpr std::size_t ports_max = 8;

std::string system_names() {
    return strings::joined(gates::known_systems(), ", ", &gates::SystemRequirements::name);
}

Result<gates::Profile> profile_named(std::string name) {
    if (name.empty()) return gates::Profile{};
    for (char& c : name)
        c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    for (const gates::SystemRequirements& one : gates::known_systems())
        if (one.name == name) return gates::profile_for(one);
    return bad_flag("--for must be one of: " + system_names());
}

} // namespace
} // namespace gates_profile

void ProfileFlags::add_timing_to(FlagSet& flags) {
    flags.text("for=SYSTEM", system, "use the requirements of: " + gates_profile::system_names());
    flags.text(
        "election-timeout=DURATION", election_timeout,
        "that the time limits follow from; default: the system's, or 1s");
}

void ProfileFlags::add_to(FlagSet& flags) {
    add_timing_to(flags);
    flags.text("snapshot-size=SIZE", snapshot_size, "of the system's snapshots; default: 256MiB");
    flags.text(
        "load=CLASS|RATE", load,
        "writes per second to carry: small (150, the default), medium (1000), large (8000), xlarge "
        "(15000) or a number");
    flags.texts("port=PORT", ports, "TCP port that must reach each peer, instead of the system's");
}

void ProfileFlags::add_layout_to(FlagSet& flags) {
    flags.text(
        "snapshot-directory=DIR", snapshot_directory,
        "where the snapshots go, if the log in --directory has a disk of its own");
}

Result<gates::Profile> ProfileFlags::profile() const {
    PROMTACT_TRY_ASSIGN(gates::Profile chosen, gates_profile::profile_named(system));
    if (!election_timeout.empty()) {
        const auto timeout = parse_duration(election_timeout);
        if (!timeout) return bad_flag("--election-timeout: " + timeout.error().context);
        if (*timeout < std::chrono::milliseconds{50} || *timeout > std::chrono::minutes{1})
            return bad_flag("--election-timeout must be between 50ms and 1m");
        chosen.set_election_timeout(static_cast<std::uint64_t>(timeout->count()));
    }
    if (!snapshot_size.empty()) {
        PROMTACT_TRY_ASSIGN(chosen.snapshot_bytes, gates::parse_snapshot_size(snapshot_size));
    }
    if (!load.empty()) {
        PROMTACT_TRY_ASSIGN(chosen.load_rate, gates::parse_load(load));
    }
    if (!snapshot_directory.empty() && file_kind(snapshot_directory) != FileKind::directory)
        return bad_flag("--snapshot-directory: " + snapshot_directory + " is not a directory");
    chosen.snapshot_directory = snapshot_directory;
    std::set<std::uint16_t> numbers;
    for (const std::string& port : ports) {
        const std::uint64_t number = parse_u64(port).value_or(0);
        if (number == 0 || number > UINT16_MAX)
            return bad_flag("--port must be a number from 1 to 65535");
        numbers.insert(static_cast<std::uint16_t>(number));
    }
    if (numbers.size() > gates_profile::ports_max) return bad_flag("--port: at most 8 are tried");
    if (!numbers.empty()) chosen.ports.assign(numbers.begin(), numbers.end());
    return chosen;
}

} // namespace promtact::harness
