// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The check renders everything anew and compares. Pages show the commit of each result, so editing
// a source file never makes them wrong.
#include <algorithm>
#include <sstream>
#include <system_error>

#include <promtact/base/error_text.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/gates/text_table.hpp>

#include "checkout_path_internal.hpp"
#include "evidence_files_internal.hpp"
#include "evidence_pages_internal.hpp"

namespace promtact::gates {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view repair = "run `promtact evidence render` (make evidence)";

std::vector<std::string> lines_of(const std::string& text) {
    std::vector<std::string> lines;
    std::istringstream stream(text);
    for (std::string line; std::getline(stream, line);)
        lines.push_back(line);
    return lines;
}

void compare_document(
    const fs::path& path, const std::string& on_disk, const std::string& rendered,
    Findings& findings) {
    if (on_disk == rendered) return;
    const std::vector<std::string> have = lines_of(on_disk);
    const std::vector<std::string> want = lines_of(rendered);
    const auto [left, right] = std::ranges::mismatch(have, want);
    if (left == have.end() && right == want.end()) {
        return findings.problems.push_back(
            path.string() + ": differs from the results in line endings: " + std::string(repair));
    }
    findings.problems.push_back(format_text(
        "{}:{}: differs from the results: {}\n  document: {}\n  results:  {}", path.string(),
        left - have.begin() + 1, repair, left == have.end() ? "(ends)" : *left,
        right == want.end() ? "(ends)" : *right));
}

void check_readme(const fs::path& root, const Evidence& evidence, Findings& findings) {
    const Result<std::string> readme = read_text_file(root / "README.md", document_bytes_max);
    if (!readme) {
        if (readme.error().code != Errc::not_found)
            findings.problems.push_back(describe(readme.error()));
        return;
    }
    const Result<std::string> rendered = render_readme(evidence, *readme);
    if (!rendered) {
        findings.problems.push_back(rendered.error().context);
    } else {
        compare_document("README.md", *readme, *rendered, findings);
    }
}

// Leaves out each gate that is newer than the pages and has no result, so that a release which adds
// a gate accepts the pages of the last one.
std::vector<GateEntry> gates_of_the_pages(
    const fs::path& root, const Evidence& evidence, std::span<const GateEntry> catalog,
    Findings& findings) {
    std::vector<GateEntry> gates(catalog.begin(), catalog.end());
    const auto page = read_text_file(root / "results/STATUS.md", document_bytes_max);
    if (!page) return gates; // reported with the other documents
    const std::vector<HostEvidence> hosts = hosts_of(evidence);
    const std::vector<StandingResult> results = across_hosts(hosts);
    std::erase_if(gates, [&](const GateEntry& gate) {
        const std::string id(gate.info->id);
        const auto measured = [&](const StandingResult& one) { return one.record().id == id; };
        if (gate.info->on_request || std::ranges::any_of(results, measured) ||
            page->find("| " + markdown_escaped(id) + " |") != std::string::npos)
            return false;
        findings.notes.push_back(
            "results/STATUS.md: does not list the gate " + id + " yet: " + std::string(repair));
        return true;
    });
    return gates;
}

// Also campaigns that nobody accepted must be what they say.
void check_all_campaigns(const fs::path& root, const Evidence& evidence, Findings& findings) {
    const fs::path hosts = root / "results/hosts";
    for (const CampaignName& name : list_campaigns(hosts)) {
        if (std::ranges::contains(evidence.campaigns, name, &AcceptedCampaign::name)) continue;
        const Result<Campaign> campaign = load_campaign(hosts / name.host / name.campaign);
        if (!campaign) findings.problems.push_back(campaign.error().context);
    }
}

// Depends on the working tree and on the depth of the clone, so no page may show it.
void note_stale_results(const Evidence& evidence, Findings& findings) {
    for (const HostEvidence& host : hosts_of(evidence)) {
        std::vector<std::string> stale;
        for (const StandingResult& result : host.results)
            if (result.latest().stale()) stale.push_back(result.record().id);
        if (stale.empty()) continue;
        findings.notes.push_back(format_text(
            "{}: the code of {} of {} results has changed since they were recorded: {}",
            host.newest().host, stale.size(), host.results.size(), strings::joined(stale)));
    }
}

} // namespace

Findings
check_evidence(const fs::path& root, std::span<const GateEntry> catalog, History& history) {
    Findings findings;
    const Evidence evidence = load_evidence(root, catalog, history, findings);
    // Comparing pages with half of the results would only bury the cause.
    if (!findings.problems.empty()) return findings;
    const std::vector<Document> documents =
        render_evidence(evidence, gates_of_the_pages(root, evidence, catalog, findings));
    for (const Document& document : documents) {
        const Result<std::string> on_disk =
            read_text_file(root / document.path, document_bytes_max);
        if (!on_disk) {
            findings.problems.push_back(
                document.path.string() + ": is missing: " + std::string(repair));
        } else {
            compare_document(document.path, *on_disk, document.text, findings);
        }
    }
    for (const fs::path& stray : stray_documents(root, documents)) {
        findings.problems.push_back(
            stray.string() + ": nothing renders it: " + std::string(repair));
    }
    check_readme(root, evidence, findings);
    for (const AcceptedCampaign& one : evidence.campaigns)
        check_checkout_path(root, one.name(), findings);
    note_stale_results(evidence, findings);
    check_all_campaigns(root, evidence, findings);
    return findings;
}

} // namespace promtact::gates
