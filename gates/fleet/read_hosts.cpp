// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reads each host's campaigns for its verdict.
#include <algorithm>
#include <atomic>
#include <deque>
#include <set>
#include <system_error>
#include <thread>

#include <promtact/base/clock.hpp>
#include <promtact/base/job_limits.hpp>
#include <promtact/base/read_file.hpp>
#include <promtact/base/sha256.hpp>
#include <promtact/gates/campaign_files.hpp>
#include <promtact/gates/fleet.hpp>
#include <promtact/gates/standing.hpp>

#include "framework/record/roles_internal.hpp"
#include "framework/record/same_disk_internal.hpp"

namespace promtact::gates {
namespace fleet_read {
namespace {

namespace fs = std::filesystem;

constexpr unsigned threads_max = 16;
constexpr Bytes host_facts_max{1 << 20};

// A pass from a clock that ran ahead stays the newest result, and hides every later failure.
void expire(Assessment& part, const std::string& what, std::int64_t measured_s, ResultAge age) {
    if (age.max_s == 0 || part.answer != Fitness::yes) return;
    const std::string when = what + " was measured at " + format_utc(measured_s);
    if (measured_s > age.now_s + clock_lead_max_s) {
        part = {Fitness::unknown, when + ", in the future; correct the clock, remove that result"};
    } else if (measured_s < age.now_s - age.max_s) {
        part = {Fitness::unknown, when + ", longer ago than --max-age"};
    }
}

// Empty if the campaign has none, or if its results were changed after it was stored.
Result<std::string> stored_verdict(const fs::path& directory, std::span<const CheckedFile> files) {
    std::string sums;
    for (const CheckedFile& file : files) {
        if (file.name != host_verdict_file) {
            sums += file.sha256 + "  " + file.name + "\n";
            continue;
        }
        PROMTACT_TRY_ASSIGN(
            const StoredVerdict stored,
            stored_verdict_from_json(file.text, (directory / file.name).string()));
        const bool last = std::none_of(&file + 1, files.data() + files.size(), [](const auto& one) {
            return one.name.ends_with(".json");
        });
        if (last && stored.results_sha256 == to_hex(sha256(sums))) return file.text;
    }
    return std::string();
}

// A pass with no measurement or row that the verdict depends on.
bool is_plain_pass(const CheckedFile& file) {
    const auto has = [&](std::string_view part) { return file.text.find(part) != file.text.npos; };
    const std::string id = fs::path(file.name).stem();
    return role_of(id).presence == GateRole::Presence::optional &&
           has("\n  \"verdict\": \"pass\",\n") && !has("\"check_") && !has("\"block device\"");
}

// Reads from the newest campaign to the oldest. No old pass stands in for a damaged campaign, and
// damage to one whose gates have all run again is a warning.
class HostReader {
  public:
    explicit HostReader(FleetHost& host) : host_(host) {}

    Result<HostVerdict> read(ResultAge age, const Profile& profile) {
        std::vector<std::string> skipped;
        for (const fs::path& place : host_.campaigns) {
            const Result<void> taken = take(place);
            if (taken) continue;
            if (!superseded(place)) return taken.error();
            skipped.push_back(place.string());
        }
        std::ranges::reverse(runs_);
        HostVerdict verdict = verdict_of_runs_for(profile, runs_, age.now_s);
        for (const std::string& place : skipped) {
            verdict.add(
                {"damaged", "Damaged older result", place, "none", CheckResult::warning,
                 "restore or remove it"});
        }
        if (age.now_s != 0 && age.max_s == 0) verdict.add_age(age.now_s);
        const std::int64_t disk_s = parse_utc(verdict.disk_measured_at).value_or(0);
        const std::int64_t network_s = network_answered_s_ == 0 ? disk_s : network_answered_s_;
        expire(verdict.disk, "the disk", disk_s, age);
        expire(verdict.network, "it", network_s, age);
        Assessment for_safe_size{Fitness::yes};
        expire(for_safe_size, "", std::min(disk_s, network_s), age);
        if (for_safe_size.answer != Fitness::yes) verdict.qualified_for_safe_size = false;
        return verdict;
    }

  private:
    Result<void> take(const fs::path& place) {
        PROMTACT_TRY_ASSIGN(auto files, read_campaign_files(place));
        PROMTACT_TRY_ASSIGN(std::string stored, stored_verdict(place, files));
        // Parsing takes most of the time, and a gate's only result changes nothing if it passed.
        const auto idle = [&](const CheckedFile& file) {
            return !seen_.contains(fs::path(file.name).stem()) && is_plain_pass(file);
        };
        if (&place == &host_.campaigns.back()) std::erase_if(files, idle);
        PROMTACT_TRY_ASSIGN(Campaign campaign, parse_campaign(place, files));
        campaign.stored_verdict = std::move(stored);
        if (host_.report.empty() &&
            std::ranges::count(files, "report.html", &CheckedFile::name) > 0)
            host_.report = place / "report.html";
        for (const GateRecord& record : campaign.records) {
            const bool first = seen_.insert(key_of(record.id, campaign.facts)).second;
            if (role_of(record.id).kind != GateRole::Kind::paths) continue;
            if (first) network_started_s_ = campaign_start_s(place);
            // A run without an answer leaves an older pass standing, and does not renew it.
            if (record.verdict == Verdict::pass && network_answered_s_ == 0)
                network_answered_s_ = campaign_start_s(place);
        }
        runs_.push_back({&campaigns_.emplace_back(std::move(campaign)), place});
        return {};
    }

    static std::string key_of(const std::string& gate, const HostFacts& facts) {
        return is_disk_gate(gate) ? gate + " " + disk_name(facts.storage) : gate;
    }

    [[nodiscard]] bool superseded(const fs::path& place) const {
        const std::string text = read_text_file(place / "host.json", host_facts_max).value_or({});
        HostFacts facts = host_facts_from_json(text, "").value_or({});
        const auto renamed = std::ranges::find_if(runs_, [&](const PastRun& later) {
            return same_disk::names_filesystem(place, origin_of(*later.campaign).filesystem);
        });
        if (renamed != runs_.end()) facts.storage.device = renamed->campaign->facts.storage.device;
        const bool adds_paths = network_started_s_ - campaign_start_s(place) < network_runs_span_s;
        return !runs_.empty() && std::ranges::all_of(gates_in_campaign(place), [&](const auto& id) {
            return seen_.contains(key_of(id, facts)) &&
                   role_of(id).kind != GateRole::Kind::power_cut &&
                   !(adds_paths && role_of(id).kind == GateRole::Kind::paths);
        });
    }

    FleetHost& host_;
    std::deque<Campaign> campaigns_{};
    std::vector<PastRun> runs_{};
    std::set<std::string> seen_{}; // by key_of()
    std::int64_t network_started_s_ = 0;
    std::int64_t network_answered_s_ = 0;
};

void read_host(FleetHost& host, ResultAge age, const Profile& profile) {
    if (host.campaigns.empty()) return;
    Result<HostVerdict> verdict = HostReader(host).read(age, profile);
    if (verdict) {
        host.verdict = std::move(*verdict);
        return;
    }
    const std::string& lines = verdict.error().context;
    const auto more = std::ranges::count(lines, '\n');
    host.status = HostStatus::damaged;
    host.reason = lines.substr(0, lines.find('\n'));
    if (more > 0) host.reason += " (and " + std::to_string(more) + " more)";
}

} // namespace
} // namespace fleet_read

void read_hosts(std::span<FleetHost> hosts, ResultAge age) {
    read_hosts_for({}, hosts, age);
}

void read_hosts_for(const Profile& profile, std::span<FleetHost> hosts, ResultAge age) {
    std::atomic<std::size_t> next = 0;
    const auto work = [&] {
        for (std::size_t i = next++; i < hosts.size(); i = next++)
            fleet_read::read_host(hosts[i], age, profile);
    };
    const std::size_t wanted =
        std::min(hosts.size(), jobs_within_limits({.jobs_max = fleet_read::threads_max}));
    std::vector<std::thread> threads;
    try {
        while (threads.size() + 1 < wanted)
            threads.emplace_back(work);
    } catch (const std::system_error&) {
        // Under a limit on tasks, fewer threads do the same work.
    }
    work();
    for (std::thread& thread : threads)
        thread.join();
}

} // namespace promtact::gates
