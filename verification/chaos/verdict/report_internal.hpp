// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The parts of a run's reports. A search's summary shares some.
#pragma once

#include <promtact/base/text/json_writer.hpp>
#include <promtact/chaos/run.hpp>

namespace promtact::chaos {

/// "nodes 4,5,6; led by 4, then 6".
std::string describe_role(const RoleReport& role);
/// The members "leaders", "phases" and "roles".
void write_leaders(JsonWriter& json, const std::vector<history::LeaderChange>& leaders);
void write_phases(JsonWriter& json, const PhaseTimes& times);
void write_roles(JsonWriter& json, const Report& report);

/// Gives the page one sentence as its reason, and tables of the report's reasons and causes.
void add_headline(history::Run& page, const Report& report);

/// The first `count` lines, indented, and how many the report has besides.
std::string first_lines(
    const std::vector<std::string>& lines, std::size_t count,
    const std::vector<std::string>& names);

/// The members "verdict", "reasons", "untested" and "left_out".
void write_decision(JsonWriter& json, const Decision& decision);
/// The verdict, its reasons, the evidence and what was left out.
std::string verdict_text(
    const Decision& decision, const std::vector<std::string>& causes,
    const std::vector<std::string>& names);

/// "k1 = 7", "delete k1" or "element 7".
std::string describe_write(const history::Operation& write);

/// The first `listed_max` changes of a power cut on each node, as one line.
std::map<std::uint32_t, std::string>
changes_by_node(const FaultReport& cut, std::size_t listed_max);

/// Adds timeline rows and tables, of a size that does not grow with the history.
void add_findings(history::Run& page, const Report& report);

/// Whole lines; empty if there is nothing to show.
std::string findings_text(const Report& report);

/// "; no update went through node 2" and so on, to end the summary of what was covered.
std::string describe_idle_nodes(const Observed& report);

std::string actions_text(const Report& report);
void write_actions(JsonWriter& json, const Report& report);
void add_actions(history::Run& page, const Report& report, const std::filesystem::path& out);

Result<void> write_reports(const Plan& plan, const RunOptions& options, const Report& report);

/// The last sentence for a failure on `posix`.
inline constexpr std::string_view confirm_on_ext4 =
    "only the POSIX model has shown this failure, and it loses more than a real file system may; "
    "to confirm it, set cluster.disk.fileSystem to \"ext4\" and run again with several seeds";

/// The value of Report::causes. Requires: all else in the report is final
std::vector<std::string> find_causes(const Plan& plan, const Report& report);

/// The faults that the causes name, in their order and with repeats.
std::vector<const FaultReport*> cited_faults(const Report& report);

} // namespace promtact::chaos
