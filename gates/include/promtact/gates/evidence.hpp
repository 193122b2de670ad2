// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Accepted results as documents. A claim with no result behind it cannot be rendered; that is the
// point.
#pragma once

#include <filesystem>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/gates/accepted.hpp>
#include <promtact/gates/campaign.hpp>
#include <promtact/gates/freshness.hpp>
#include <promtact/gates/gate.hpp>

namespace promtact::gates {

inline constexpr std::string_view figures_begin = "<!-- promtact:figures:begin -->";
inline constexpr std::string_view figures_end = "<!-- promtact:figures:end -->";
inline constexpr std::string_view excerpt_begin = "<!-- promtact:excerpt:begin -->";
inline constexpr std::string_view excerpt_end = "<!-- promtact:excerpt:end -->";

/// One accepted campaign with what the history says of its results.
struct AcceptedCampaign {
    Campaign campaign{};
    std::vector<bool> stale{}; // one per record, same order

    [[nodiscard]] CampaignName name() const { return {campaign.host, campaign.name}; }
};

/// One entry of results/headlines.json: a row of the README.
struct Headline {
    std::string result{}; // id of a gate or benchmark
    std::string label{};
    std::string text{};   // {name}: a measurement, parameter or peer; empty: the result's summary
    bool neutral = false; // the text claims no pass, so it also describes a failure
};

struct Evidence {
    std::vector<AcceptedCampaign> campaigns{}; // sorted by host and time
    std::vector<Headline> headlines{};         // most important first
    bool count_gates = false; // the README counts gates, and missed speed targets apart from them
};

/// A generated file. Paths are relative to the root of the tree.
struct Document {
    std::filesystem::path path{};
    std::string text{};
};

/// What evidence_check and the renderer found; one sentence each, with the file it is about.
struct Findings {
    std::vector<std::string> problems{}; // the check fails
    std::vector<std::string> notes{};    // worth knowing
};

/// Reads accepted.json and its campaigns; adds a problem for whatever may not stand as evidence:
/// unknown campaign, broken checksum or schema, dirty or unknown commit. A commit that is no
/// ancestor is a note.
Evidence load_evidence(
    const std::filesystem::path& root, std::span<const GateEntry> catalog, History& history,
    Findings& findings);

/// Rewrites accepted.json to name the campaigns under results/hosts that hold a standing result
/// (see hosts_of), and deletes the superseded ones. A campaign from a dirty tree or an unrelated
/// commit stays on disk, unaccepted, with a note. Paths inside the checkout become relative in the
/// accepted ones. If any campaign is damaged or missing, nothing changes.
/// A second machine of one name moves to a host of its own. `replaced` names a host whose accepted
/// campaigns are deleted in favour of the machine that was measured last.
Findings accept_campaigns(
    const std::filesystem::path& root, History& history, std::string_view replaced = {});

/// All documents but the README: EVIDENCE.md, STATUS.md, a page and pictures per host. Pure.
std::vector<Document> render_evidence(const Evidence& evidence, std::span<const GateEntry> catalog);
/// The README with its figures block filled in, and its excerpt if it has one. Errors: format when
/// the markers are not there once each, in order, or a headline names an unknown measurement.
Result<std::string> render_readme(const Evidence& evidence, std::string_view readme);

/// Writes the documents atomically and removes generated files that are no longer rendered.
/// Returns the paths that changed.
Result<std::vector<std::filesystem::path>>
write_documents(const std::filesystem::path& root, const std::vector<Document>& documents);

/// Everything `promtact evidence check` holds against the tree: load_evidence's findings, documents
/// that differ from their JSON (first differing line), stray generated files, broken campaigns
/// anywhere under results/hosts, and a checkout's absolute path in an accepted one.
Findings check_evidence(
    const std::filesystem::path& root, std::span<const GateEntry> catalog, History& history);

/// The last accepted pass or failure of one gate or benchmark on a host, and a newer run that
/// decided nothing, if there is one. If no run has decided, both are the latest run.
struct StandingResult {
    const AcceptedCampaign* accepted = nullptr;
    std::size_t index = 0;                   // into its records
    const AcceptedCampaign* later = nullptr; // holds the newer, undecided run
    std::size_t later_index = 0;

    [[nodiscard]] const GateRecord& record() const { return accepted->campaign.records[index]; }
    [[nodiscard]] bool stale() const { return accepted->stale[index]; }
    /// The newer, undecided run if there is one, else this result.
    [[nodiscard]] StandingResult latest() const {
        return later == nullptr ? *this : StandingResult{later, later_index};
    }
};

struct HostEvidence {
    std::vector<const AcceptedCampaign*> campaigns{}; // oldest first, never empty
    std::vector<StandingResult> results{};            // one per id, in the order they first came

    [[nodiscard]] const Campaign& newest() const { return campaigns.back()->campaign; }
};

/// What stands on each host, sorted by its name. Only a pass or a failure replaces a pass or a
/// failure; an undecided run is kept beside it. A quick run never replaces a full failure, a quick
/// pass never replaces a full run that measured, and a skipped gate replaces no run.
/// Lifetime: points into `evidence`
std::vector<HostEvidence> hosts_of(const Evidence& evidence);

} // namespace promtact::gates
