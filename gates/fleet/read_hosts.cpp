// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A host's verdict from the newest result of each gate among its campaigns.
#include <algorithm>
#include <atomic>
#include <map>
#include <set>
#include <system_error>
#include <thread>

#include <promtact/base/clock.hpp>
#include <promtact/base/read_file.hpp>
#include <promtact/base/sha256.hpp>
#include <promtact/gates/campaign_files.hpp>
#include <promtact/gates/fleet.hpp>

namespace promtact::gates {
namespace fleet_read {
namespace {

namespace fs = std::filesystem;

constexpr unsigned threads_max = 16;
constexpr Bytes host_facts_max{1 << 20};
// Peers may be measured in several runs. A retired peer must drop out, though.
constexpr std::int64_t network_runs_span_s = std::int64_t{24} * 60 * 60;
constexpr std::int64_t clock_lead_max_s = std::int64_t{60} * 60;

// 0 for a renamed campaign, which is the only one of its host.
std::int64_t started_s(const fs::path& campaign) {
    const std::string name = (campaign / "").parent_path().filename();
    return parse_utc(name.substr(0, name.find('-'))).value_or(0);
}

bool is_disk_gate(std::string_view id) {
    return id == "direct_wal" || id == "durable_write_file" || id == "plug_pull";
}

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

// Nothing if the campaign has none, or if its results were changed after it was stored.
Result<std::optional<HostVerdict>>
stored_verdict(const fs::path& directory, std::span<const CheckedFile> files) {
    std::string sums;
    for (const CheckedFile& file : files) {
        if (file.name != host_verdict_file) {
            sums += file.sha256 + "  " + file.name + "\n";
            continue;
        }
        PROMTACT_TRY_ASSIGN(
            StoredVerdict stored,
            stored_verdict_from_json(file.text, (directory / file.name).string()));
        const bool last = std::none_of(&file + 1, files.data() + files.size(), [](const auto& one) {
            return one.name.ends_with(".json");
        });
        if (last && stored.results_sha256 == to_hex(sha256(sums)))
            return std::optional(std::move(stored.verdict));
    }
    return std::optional<HostVerdict>();
}

// Goes through the campaigns from the newest, and reads only those with a gate that it still lacks.
// So damage to a superseded campaign does not matter, and no old pass stands in for a damaged one.
class HostReader {
  public:
    explicit HostReader(FleetHost& host) : host_(host) {}

    Result<HostVerdict> read(ResultAge age) {
        for (std::size_t i = 0; i < host_.campaigns.size(); ++i) {
            std::vector<std::string> news = gates_in_campaign(host_.campaigns[i]);
            const bool adds_paths =
                !peers_.empty() &&
                network_started_s_ - started_s(host_.campaigns[i]) < network_runs_span_s;
            std::erase_if(news, [&](const std::string& id) {
                return seen_.contains(id) && !(adds_paths && id == "peer_network");
            });
            if (i == 0 || !news.empty()) PROMTACT_TRY(take(i, news));
        }
        const std::int64_t disk_s = parse_utc(merged_.disk_measured_at).value_or(0);
        expire(merged_.disk, "the disk", disk_s, age);
        expire(merged_.network, "it", network_started_s_ == 0 ? disk_s : network_started_s_, age);
        return std::move(merged_);
    }

  private:
    Result<void> take(std::size_t index, const std::vector<std::string>& news) {
        const fs::path& directory = host_.campaigns[index];
        PROMTACT_TRY_ASSIGN(const auto files, read_campaign_files(directory));
        if (index == 0 && std::ranges::count(files, "report.html", &CheckedFile::name) > 0)
            host_.report = directory / "report.html";
        const auto is_new = [&](std::string_view id) { return std::ranges::count(news, id) > 0; };
        const bool decides_disk =
            merged_.disk.answer == Fitness::untested && std::ranges::any_of(news, is_disk_gate);
        PROMTACT_TRY_ASSIGN(std::optional<HostVerdict> verdict, stored_verdict(directory, files));
        if (!verdict) {
            PROMTACT_TRY_ASSIGN(verdict, derive(index, files, news, decides_disk));
        }
        if (index == 0) merged_.kernel = verdict->kernel;
        if (decides_disk) take_disk(*verdict);
        if (is_new("peer_network")) take_network(directory, *verdict);
        for (FailedGate& gate : verdict->failed_gates) {
            if (is_new(gate.id) && gate.id != "plug_pull")
                merged_.failed_gates.push_back(std::move(gate));
        }
        seen_.insert(news.begin(), news.end());
        // The run that decided about the disk has already weighed the older results of these two.
        if (decides_disk) seen_.insert({"direct_wal", "durable_write_file"});
        return is_new("plug_pull") ? take_plug_pull(directory, files, *verdict) : Result<void>();
    }

    void take_disk(const HostVerdict& verdict) {
        merged_.filesystem = verdict.filesystem;
        merged_.device = verdict.device;
        merged_.write_cache = verdict.write_cache;
        merged_.disk = verdict.disk;
        merged_.disk_measured_at = verdict.disk_measured_at;
        merged_.metrics = verdict.metrics;
    }

    // An older run adds the paths that it measured and no newer run tried. A peer that did not
    // answer it is left out, because its address may have been mistyped.
    void take_network(const fs::path& directory, const HostVerdict& verdict) {
        const bool newest = !seen_.contains("peer_network");
        if (newest) {
            merged_.network = verdict.network;
            network_started_s_ = started_s(directory);
        }
        for (const PathVerdict& path : verdict.paths) {
            const bool first = peers_.insert(path.address).second;
            if (newest || (first && path.fitness.answer != Fitness::unknown))
                merged_.paths.push_back(path);
        }
    }

    // A later run that wrote its results elsewhere did not know of this test.
    Result<void> take_plug_pull(
        const fs::path& directory, std::span<const CheckedFile> files, const HostVerdict& verdict) {
        PROMTACT_TRY_ASSIGN(
            const Campaign campaign,
            parse_campaign(directory, files, [](std::string_view id, std::string_view) {
                return id == "plug_pull";
            }));
        seen_.erase("plug_pull");
        for (const GateRecord& record : campaign.records) {
            if (verdict.device != merged_.device) continue;
            if (record.verdict == Verdict::fail) {
                merged_.failed_gates.push_back(
                    {record.id, {Fitness::no, "plug_pull failed: " + record.reason}});
            }
            if (record.verdict == Verdict::fail || record.verdict == Verdict::pass)
                seen_.insert(record.id);
        }
        return {};
    }

    // For a campaign without a stored verdict, such as those of the first releases.
    Result<HostVerdict> derive(
        std::size_t index, std::span<const CheckedFile> files, const std::vector<std::string>& news,
        bool decides_disk) const {
        const auto matters = [&](std::string_view id, std::string_view text) {
            const auto has = [&](std::string_view part) { return text.find(part) != text.npos; };
            if (is_disk_gate(id)) return decides_disk;
            return std::ranges::count(news, id) > 0 &&
                   (id == "peer_network" || !has("\n  \"verdict\": \"pass\",\n") ||
                    (id == "durable_write_block" && has("\"block device\"")));
        };
        PROMTACT_TRY_ASSIGN(
            Campaign campaign, parse_campaign(host_.campaigns[index], files, matters));
        RunOutcome outcome{.facts = campaign.facts, .directory = "DIR"};
        for (GateRecord& record : campaign.records)
            if (!is_disk_gate(record.id)) outcome.records.push_back(std::exchange(record, {}));
        if (decides_disk) {
            PROMTACT_TRY_ASSIGN(outcome.earlier, disk_results(index, std::move(campaign)));
        }
        return recorded_host_verdict(outcome);
    }

    Result<std::vector<DiskResult>> disk_results(std::size_t index, Campaign newest) const {
        std::vector<Campaign> loaded;
        loaded.push_back(std::move(newest));
        std::vector<DiskResult> found = disk_results_among(loaded.front().facts, loaded);
        const auto lacks = [&](std::string_view id, std::string_view = {}) {
            return std::ranges::any_of(
                found, [&](const DiskResult& one) { return one.gate == id && !one.record; });
        };
        for (const fs::path& older : std::span(host_.campaigns).subspan(index + 1)) {
            if (std::ranges::none_of(gates_in_campaign(older), lacks)) continue;
            PROMTACT_TRY_ASSIGN(const auto files, read_campaign_files(older));
            PROMTACT_TRY_ASSIGN(Campaign campaign, parse_campaign(older, files, lacks));
            loaded.push_back(std::move(campaign));
            found = disk_results_among(loaded.front().facts, loaded);
        }
        return found;
    }

    FleetHost& host_;
    HostVerdict merged_{};
    std::set<std::string> seen_{};  // gates whose newest result has been taken
    std::set<std::string> peers_{}; // addresses, likewise
    std::int64_t network_started_s_ = 0;
};

// The campaigns that measured each disk, from the newest. A memory filesystem is no disk.
Result<std::map<std::string, std::vector<fs::path>>> campaigns_by_disk(const FleetHost& host) {
    std::map<std::string, std::vector<fs::path>> disks;
    for (const fs::path& campaign : host.campaigns) {
        if (std::ranges::none_of(gates_in_campaign(campaign), is_disk_gate)) continue;
        const fs::path file = campaign / "host.json";
        PROMTACT_TRY_ASSIGN(const std::string text, read_text_file(file, host_facts_max));
        PROMTACT_TRY_ASSIGN(const HostFacts facts, host_facts_from_json(text, file.string()));
        if (facts.storage.device != "none") disks[disk_name(facts.storage)].push_back(campaign);
    }
    return disks;
}

// A pass on one disk, such as the system's, says nothing of another that was measured before.
Result<HostVerdict> read_every_disk(FleetHost& host, ResultAge age) {
    PROMTACT_TRY_ASSIGN(HostVerdict verdict, HostReader(host).read(age));
    if (host.campaigns.size() == 1) return verdict;
    PROMTACT_TRY_ASSIGN(const auto disks, campaigns_by_disk(host));
    for (const auto& [disk, campaigns] : disks) {
        if (disk == verdict.device) continue;
        FleetHost alone{.campaigns = campaigns};
        PROMTACT_TRY_ASSIGN(HostVerdict other, HostReader(alone).read({}));
        other.network = {};
        std::erase_if(other.failed_gates, [](const auto& gate) { return gate.id != "plug_pull"; });
        const Assessment fitness = other.overall();
        if (fitness.answer == Fitness::yes) continue;
        verdict.failed_gates.push_back(
            {"other_disk",
             {fitness.answer, "another disk (" + disk + "): " + fitness.reason +
                                  "; measure it again, or remove its results, such as " +
                                  campaigns.front().string()}});
    }
    return verdict;
}

void read_host(FleetHost& host, ResultAge age) {
    if (host.campaigns.empty()) return;
    Result<HostVerdict> verdict = read_every_disk(host, age);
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
    std::atomic<std::size_t> next = 0;
    const auto work = [&] {
        for (std::size_t i = next++; i < hosts.size(); i = next++)
            fleet_read::read_host(hosts[i], age);
    };
    const std::size_t wanted = std::min<std::size_t>(
        {hosts.size(), std::thread::hardware_concurrency(), fleet_read::threads_max});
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
