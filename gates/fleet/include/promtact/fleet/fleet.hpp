// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The results of many hosts side by side. docs/hosts/fleet.md has the rules and the formats.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/gates/host_verdict.hpp>

namespace promtact::gates {

/// From worst to best.
enum class HostStatus : std::uint8_t { not_qualified, damaged, missing, undecided, qualified };
inline constexpr std::array<HostStatus, 5> host_statuses{
    HostStatus::not_qualified, HostStatus::damaged, HostStatus::missing, HostStatus::undecided,
    HostStatus::qualified};
/// The enumerator's name.
std::string_view to_string(HostStatus status) noexcept;

/// One row of the summary.
struct FleetHost {
    std::string name{};
    std::string address{};                          // from a host list
    std::vector<std::filesystem::path> campaigns{}; // newest first
    HostStatus status = HostStatus::missing;
    std::string reason{};
    /// The one that counts. Nothing for a damaged or missing host.
    std::optional<HostVerdict> verdict{};
    std::filesystem::path report{}; // report.html of the run that counts, or else of the newest
    std::vector<std::string> outliers{};
    std::size_t paths = 0; // from or to this host
    std::size_t bad_paths = 0;
    MetricValues worst_path{}; // the worst value of each metric over those paths
    std::string machine{};     // the fingerprint in its newest run; may be empty
};

/// A path as one host measured it.
struct FleetPath {
    std::string from{};
    std::string to{}; // a host's name, or else the address
    PathVerdict measured{};
    std::string blamed{}; // the one end that a bad path counts against; empty: both
    std::vector<std::string> outliers{};
};

/// Hosts and paths come worst first. Names are unique, and every text is valid UTF-8 without
/// control characters.
struct Fleet {
    std::vector<FleetHost> hosts{};
    std::vector<FleetPath> paths{};

    /// The number of hosts with that status.
    [[nodiscard]] std::size_t count(HostStatus status) const;
    /// Yes if there are hosts and all are qualified; unknown if the others are only undecided.
    [[nodiscard]] Assessment overall() const;
};

/// A line of a host list.
struct ExpectedHost {
    std::string name{};
    std::string address{};
    friend bool operator==(const ExpectedHost&, const ExpectedHost&) = default;
};

/// NAME [ADDRESS] on each line. Names are percent-decoded, like those of folders.
/// Errors: format, naming the source and the line
Result<std::vector<ExpectedHost>> parse_host_list(std::string_view text, std::string_view source);

/// The hosts below the folders, and those of `lists` and of each folder's hosts.txt that are
/// missing. Reads no result. Errors: not_found for a folder that is none; those of a host list
Result<std::vector<FleetHost>> find_hosts(
    std::span<const std::filesystem::path> folders, std::span<const std::filesystem::path> lists);

/// How old a measurement may be and still qualify a host.
struct ResultAge {
    std::int64_t now_s = 0; // since 1970
    std::int64_t max_s = 0; // 0: no limit
};

/// Gives each host that has campaigns its verdict, or marks it damaged. Uses several threads.
/// A good disk or network is `unknown` if it was measured before `age` allows, or in the future.
void read_hosts(std::span<FleetHost> hosts, ResultAge age = {}, const Profile& profile = {});

/// Joins the paths to the hosts, decides each host's status, finds outliers, and sorts.
Fleet compare_hosts(std::vector<FleetHost> hosts);

/// Tables for a terminal; the last line is the fleet's verdict.
std::string fleet_text(const Fleet& fleet);
/// One page without scripts. Its links to the hosts' reports are relative to `folder`.
std::string fleet_html(const Fleet& fleet, const std::filesystem::path& folder);
/// Schema promtact.gates-summary/1.
std::string fleet_json(const Fleet& fleet);
/// One row for each host. No cell is a formula, and a spreadsheet takes no name for a number.
std::string fleet_csv(const Fleet& fleet);
/// The same with one row for each path.
std::string fleet_paths_csv(const Fleet& fleet);
/// Prometheus's text format, for the node exporter's textfile collector.
std::string fleet_prometheus(const Fleet& fleet);

} // namespace promtact::gates
