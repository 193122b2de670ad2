// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <set>
#include <system_error>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/read_file.hpp>

#include "checkout_path_internal.hpp"
#include "evidence_files_internal.hpp"
#include "evidence_pages_internal.hpp"
#include "machines_internal.hpp"

namespace promtact::gates {
namespace {

namespace fs = std::filesystem;

// What may not stand as evidence although its files are intact. A campaign that was accepted stays
// so when the history is squashed or rebased.
void check_origin(const Campaign& campaign, bool accepted, History& history, Findings& findings) {
    std::vector<std::string>& unrelated = accepted ? findings.notes : findings.problems;
    const std::string place = "results/hosts/" + campaign.host + "/" + campaign.name;
    std::set<std::string> seen;
    for (const GateRecord& record : campaign.records) {
        const std::string file = place + "/" + record.id + ".json";
        if (record.run.dirty || record.run.commit == "unknown") {
            findings.problems.push_back(
                file + ": comes from a tree with uncommitted changes, so it cannot be accepted");
            continue;
        }
        if (!seen.insert(record.run.commit).second) continue;
        switch (history.ancestry(record.run.commit)) {
        case Ancestry::ancestor:
            break;
        case Ancestry::stranger:
            unrelated.push_back(
                file + ": its commit " + record.run.commit + " is not an ancestor of this tree");
            break;
        case Ancestry::unknown:
            findings.notes.push_back(
                file + ": cannot tell whether commit " + record.run.commit + " is an ancestor");
            break;
        }
    }
}

Result<std::vector<CampaignName>> read_accepted(const fs::path& root) {
    const fs::path path = root / accepted_file;
    PROMTACT_TRY_ASSIGN(const std::string text, read_text_file(path, document_bytes_max));
    return accepted_from_json(text, accepted_file);
}

// Every campaign on disk that may stand as evidence, accepted already or not.
Evidence load_candidates(
    const fs::path& hosts, const Evidence& before, History& history, Findings& findings) {
    Evidence evidence;
    for (const CampaignName& name : list_campaigns(hosts)) {
        Result<Campaign> campaign = load_campaign(hosts / name.host / name.campaign);
        if (!campaign) {
            findings.problems.push_back(campaign.error().context);
            continue;
        }
        const bool accepted =
            std::ranges::contains(before.campaigns, name, &AcceptedCampaign::name);
        Findings origin;
        check_origin(*campaign, accepted, history, origin);
        if (origin.problems.empty()) {
            evidence.campaigns.push_back({.campaign = std::move(*campaign)});
        } else {
            findings.notes.push_back("skipped " + origin.problems.front());
        }
    }
    return evidence;
}

// Deleting a superseded campaign must not change the verdict. A failure that stays for another of
// its results would stand again without the pass that replaced it.
void keep_for_verdict(const HostEvidence& host, std::set<CampaignName>& kept) {
    std::vector<PastRun> left = accepted_runs(host.campaigns);
    const std::vector<fs::path> deciding = deciding_campaigns(left);
    for (std::size_t i = 0; i < left.size();) {
        const CampaignName name{host.newest().host, left[i].campaign};
        std::vector<PastRun> without = left;
        without.erase(without.begin() + static_cast<std::ptrdiff_t>(i));
        if (!kept.contains(name) && deciding_campaigns(without) == deciding) {
            left = std::move(without);
        } else {
            kept.insert(name);
            ++i;
        }
    }
}

void keep_standing(const HostEvidence& host, std::set<CampaignName>& kept) {
    for (const StandingResult& result : host.results) {
        for (const AcceptedCampaign* one : {result.accepted, result.latest().accepted})
            kept.insert(one->name());
    }
}

Result<void> accept_candidates(
    const fs::path& root, Evidence candidates, std::string_view replaced, Findings& findings) {
    PROMTACT_TRY_ASSIGN(const std::vector<CampaignName> listed, read_accepted(root));
    const std::set<CampaignName> accepted(listed.begin(), listed.end());
    std::set<CampaignName> retired;
    if (!replaced.empty()) {
        PROMTACT_TRY_ASSIGN(retired, retire_host(candidates, accepted, replaced));
    }
    const auto old_names = separate_machines(candidates, accepted);
    std::set<CampaignName> kept;
    for (const HostEvidence& host : hosts_of(candidates)) {
        keep_standing(host, kept);
        keep_for_verdict(host, kept);
    }
    for (const auto& [name, old] : old_names)
        PROMTACT_TRY(copy_to_host(root, old, name.host));
    for (const CampaignName& name : kept)
        PROMTACT_TRY(remove_checkout_path(root, name, findings));
    // The list is written first, so that it never names a deleted campaign.
    const std::string list = to_json(std::vector<CampaignName>(kept.begin(), kept.end()));
    PROMTACT_TRY(write_file_atomic(root / accepted_file, std::string_view(list)));
    const auto remove = [&](const char* verb, const CampaignName& name, const std::string& rest) {
        const fs::path path = root / "results/hosts" / name.host / name.campaign;
        std::error_code error;
        fs::remove_all(path, error);
        if (error) {
            findings.problems.push_back("remove " + path.string() + ": " + error.message());
        } else {
            findings.notes.push_back(verb + path.string() + rest);
        }
    };
    for (const auto& [name, old] : old_names)
        remove("moved ", old, " to the host " + name.host + ", to keep its machine apart");
    for (const CampaignName& name : retired)
        remove("removed ", name, ": its host is replaced");
    for (const AcceptedCampaign& one : candidates.campaigns) {
        const CampaignName name = one.name();
        if (!kept.contains(name)) remove("removed ", name, ": newer or fuller results exist");
    }
    return {};
}

} // namespace

Evidence load_evidence(
    const fs::path& root, std::span<const GateEntry> catalog, History& history,
    Findings& findings) {
    Evidence evidence;
    const Result<std::vector<CampaignName>> accepted = read_accepted(root);
    if (!accepted) {
        findings.problems.push_back(describe(accepted.error()));
        return evidence;
    }
    for (const CampaignName& name : *accepted) {
        const fs::path place = fs::path("results/hosts") / name.host / name.campaign;
        const FileKind kind = file_kind(root / place);
        if (kind != FileKind::directory) {
            findings.problems.push_back(
                std::string(accepted_file) +
                (kind == FileKind::absent ? ": there is no campaign "
                                          : ": is unreadable or not a directory: ") +
                place.string());
            continue;
        }
        Result<Campaign> campaign = load_campaign(root / place);
        if (!campaign) {
            findings.problems.push_back(campaign.error().context);
            continue;
        }
        check_origin(*campaign, /*accepted=*/true, history, findings);
        AcceptedCampaign one;
        for (const GateRecord& record : campaign->records)
            one.stale.push_back(is_stale(record, catalog, history));
        one.campaign = std::move(*campaign);
        evidence.campaigns.push_back(std::move(one));
    }
    if (const auto loaded = load_headlines(root, evidence); !loaded)
        findings.problems.push_back(describe(loaded.error()));
    return evidence;
}

Findings accept_campaigns(const fs::path& root, History& history, std::string_view replaced) {
    Findings findings;
    const Evidence before = load_evidence(root, {}, history, findings); // which must be intact
    if (!findings.problems.empty()) return findings;
    const fs::path hosts = root / "results/hosts";
    Evidence candidates = load_candidates(hosts, before, history, findings);
    if (!findings.problems.empty()) return findings;
    if (const auto done = accept_candidates(root, std::move(candidates), replaced, findings); !done)
        findings.problems.push_back(describe(done.error()));
    return findings;
}

std::vector<Document>
render_evidence(const Evidence& evidence, std::span<const GateEntry> catalog) {
    std::vector<Document> documents{
        {"results/EVIDENCE.md", evidence_page(evidence)},
        {"results/STATUS.md", status_page(evidence, catalog)}};
    const std::vector<HostEvidence> hosts = hosts_of(evidence);
    const std::vector<Headline> pictured = shown_headlines(evidence, across_hosts(hosts));
    for (const HostEvidence& host : hosts)
        documents.append_range(host_documents(host, evidence.headlines, pictured));
    return documents;
}

std::vector<HostEvidence> hosts_of(const Evidence& evidence) {
    std::vector<HostEvidence> hosts;
    for (const AcceptedCampaign& accepted : evidence.campaigns) {
        if (hosts.empty() || hosts.back().newest().host != accepted.campaign.host)
            hosts.emplace_back();
        HostEvidence& host = hosts.back();
        host.campaigns.push_back(&accepted);
        for (std::size_t i = 0; i < accepted.campaign.records.size(); ++i)
            add_newer(host.results, {&accepted, i});
    }
    return hosts;
}

bool has_gates(const HostEvidence& host) {
    return std::ranges::any_of(host.results, [](const StandingResult& result) {
        return result.record().kind == RecordKind::gate;
    });
}

std::vector<fs::path>
stray_documents(const fs::path& root, const std::vector<Document>& documents) {
    std::set<fs::path> rendered;
    for (const Document& document : documents)
        rendered.insert(document.path);
    std::vector<fs::path> strays;
    const auto consider = [&](const fs::path& path) {
        const fs::path relative = path.lexically_relative(root);
        if (!rendered.contains(relative)) strays.push_back(relative);
    };
    const fs::path hosts = root / "results/hosts";
    for (const std::string& host : list_directory(hosts).value_or({})) {
        if (const fs::path page = hosts / host / "README.md"; file_kind(page) != FileKind::absent)
            consider(page);
        for (const std::string& figure : list_directory(hosts / host / "figures").value_or({})) {
            // A picture that someone else has put there stays.
            const fs::path path = hosts / host / "figures" / figure;
            const std::string text = read_text_file(path, document_bytes_max).value_or("");
            if (text.find(R"(role="img" font-family="sans-serif" font-size="11">)") <
                text.find('\n'))
                consider(path);
        }
    }
    std::sort(strays.begin(), strays.end());
    return strays;
}

Result<std::vector<fs::path>>
write_documents(const fs::path& root, const std::vector<Document>& documents) {
    std::vector<fs::path> changed;
    for (const Document& document : documents) {
        const fs::path path = root / document.path;
        const Result<std::string> before = read_text_file(path, document_bytes_max);
        if (before && *before == document.text) continue;
        std::error_code error;
        fs::create_directories(path.parent_path(), error);
        if (error) return Error::from_errno(error.value(), "create " + path.parent_path().string());
        PROMTACT_TRY(write_file_atomic(path, std::string_view(document.text)));
        changed.push_back(document.path);
    }
    for (const fs::path& stray : stray_documents(root, documents)) {
        std::error_code error;
        fs::remove(root / stray, error);
        if (error) return Error::from_errno(error.value(), "remove " + stray.string());
        changed.push_back(stray);
    }
    return changed;
}

} // namespace promtact::gates
