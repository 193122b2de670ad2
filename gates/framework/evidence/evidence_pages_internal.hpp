// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include <promtact/gates/evidence.hpp>
#include <promtact/gates/standing.hpp>

namespace promtact::gates {

inline constexpr std::string_view nothing_yet = "No result has been accepted yet.\n";

/// Adds a result, or lets it replace the one with its id by the rule of hosts_of().
void add_newer(std::vector<StandingResult>& standing, const StandingResult& newer);
/// One result per id over all hosts, chosen by the same rule.
std::vector<StandingResult> across_hosts(const std::vector<HostEvidence>& hosts);

/// Requires: of one host, oldest first
std::vector<PastRun> accepted_runs(std::span<const AcceptedCampaign* const> campaigns);
/// What the fleet summary says of these campaigns. Requires: of one host, oldest first, not none
HostVerdict accepted_verdict(std::span<const AcceptedCampaign* const> campaigns);
/// "The host is **NOT qualified** (disk measured on 2026-11-29): ...". Escaped.
std::string verdict_sentence(const HostVerdict& verdict);

/// The text of a passed result's entry in headlines.json, filled in and escaped; without an entry,
/// its summary. Errors: format, for a name that the result does not have
Result<std::string> headline_text(const Evidence& evidence, const StandingResult& result);

/// The rows of the README: the first headlines that have one of `results`.
std::vector<Headline>
shown_headlines(const Evidence& evidence, const std::vector<StandingResult>& results);

/// "2026-11-29, 0123456"
std::string date_and_commit(const GateRecord& record);

/// What stands between the README's markers.
Result<std::string> headline_block(const Evidence& evidence);
/// What the run with the first headline printed for the first 3 headlines, and its last line.
std::string excerpt_block(const Evidence& evidence);

/// First line of every generated page.
std::string generated_banner();

/// The measurements that the text of the result's entry names or, if it names none, the first few.
std::vector<const Measurement*>
headline_measurements(const GateRecord& record, const std::vector<Headline>& headlines);

/// A section of the host's page: verdict, reason, control, headline measurements, what the result
/// does not establish, and a link to its file.
std::string result_section(const StandingResult& result, const std::vector<Headline>& headlines);

/// "20261129T204820Z-0123456789ab" as "2026-11-29 20:48:20 UTC"
std::string campaign_time(std::string_view name);

/// The word of a verdict as pages show it: "pass", "**fail**", "inconclusive", "not run: denied".
std::string verdict_cell(const GateRecord& record);
/// The verdict of the latest run, followed by the last pass or failure if that is older.
std::string standing_cell(const StandingResult& result);
/// Why the latest run did not pass, and why the last decided one failed. Escaped.
std::string standing_reason(const StandingResult& result);

/// One table per host. The details of a result are on the page of its host.
std::string evidence_page(const Evidence& evidence);
std::string status_page(const Evidence& evidence, std::span<const GateEntry> catalog);
/// The page of one host, and the pictures of its results that are among `pictured`.
std::vector<Document> host_documents(
    const HostEvidence& host, const std::vector<Headline>& headlines,
    const std::vector<Headline>& pictured);

/// A host on which only benchmarks ran has no verdict to show.
bool has_gates(const HostEvidence& host);

} // namespace promtact::gates
