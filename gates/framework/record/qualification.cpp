// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <deque>
#include <optional>
#include <set>
#include <system_error>

#include <sys/utsname.h>

#include <promtact/base/durations.hpp>
#include <promtact/base/env.hpp>
#include <promtact/base/list_directory.hpp>
#include <promtact/base/read_file.hpp>
#include <promtact/base/text.hpp>
#include <promtact/gates/accepted.hpp>
#include <promtact/gates/campaign.hpp>
#include <promtact/gates/campaign_files.hpp>
#include <promtact/gates/disk_fingerprint.hpp>
#include <promtact/gates/qualification.hpp>
#include <promtact/gates/report.hpp>
#include <promtact/gates/result_links.hpp>
#include <promtact/gates/standing.hpp>

#include "framework/evidence/machines_internal.hpp"
#include "framework/host/host_text_internal.hpp"
#include "framework/record/roles_internal.hpp"
#include "framework/record/same_disk_internal.hpp"
#include "framework/record/snapshot_check_internal.hpp"
#include "framework/record/three_rules_internal.hpp"

namespace promtact::gates {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view default_folder = "results/hosts";

// `folder` may hold all hosts or one, or be the campaign whose path a gate run printed.
std::vector<fs::path> campaigns_in(const fs::path& folder) {
    const fs::path itself = (folder / "").parent_path();
    if (file_kind(itself / "host.json") != FileKind::absent) return {itself};
    std::vector<fs::path> places;
    for (const std::string& name : list_directory(folder).value_or({}))
        if (is_campaign_name(name)) places.push_back(folder / name);
    for (const CampaignName& name : list_campaigns(folder))
        places.push_back(folder / name.host / name.campaign);
    return places;
}

// Accepted evidence comes with every clone of its repository.
bool is_published(const PastRun& run) {
    const auto text = read_text_file(run.place / "../../../accepted.json", Bytes{1 << 24});
    if (!text) return false;
    const auto accepted = accepted_from_json(*text, "accepted.json");
    const CampaignName name{run.campaign->host, run.campaign->name};
    return !accepted || std::ranges::count(*accepted, name) > 0;
}

// Each of its gates counts as an error, so that no older pass stands in for it.
Campaign damaged_campaign(const fs::path& place, const Error& error, const Subject& subject) {
    const HostFacts assumed{.kernel = subject.kernel, .storage = subject.storage};
    const std::string facts = read_text_file(place / "host.json", Bytes{1 << 20}).value_or({});
    Campaign campaign{
        .host = place.parent_path().filename(),
        .name = place.filename(),
        .facts = host_facts_from_json(facts, "").value_or(assumed)};
    if (same_disk::names_filesystem(place, subject.origin.filesystem))
        campaign.facts.storage.device = subject.storage.device; // it may have been renamed since
    const std::string first_problem = error.context.substr(0, error.context.find('\n'));
    for (const std::string& gate : gates_in_campaign(place)) {
        const std::string text =
            read_text_file(place / (gate + ".json"), Bytes{1 << 24}).value_or({});
        if (const auto record = gate_record_from_json(text, "");
            record && record->kind != RecordKind::gate)
            continue;
        campaign.records.push_back(
            {.id = gate,
             .revision = three_rules::damaged_revision,
             .reason = "its result is damaged: " + first_problem});
    }
    return campaign;
}

// The suffix changes with the host name, and a disk's failure must outlast that change.
std::string unsuffixed_host(const Campaign& campaign, const Origin& local) {
    const std::string plain = campaign.host.substr(0, campaign.host.rfind('-'));
    std::string machine = origin_of(campaign).machine;
    if (machine.empty()) machine = local.machine; // a damaged campaign has lost its fingerprint
    return campaign.host == suffixed_host(plain, machine) ? plain : campaign.host;
}

// The campaigns in this machine's folders, oldest first.
class LocalRuns {
  public:
    LocalRuns(const Subject& subject, const std::string& host, std::span<const fs::path> folders) {
        for (const fs::path& folder : folders) {
            for (const fs::path& place : campaigns_in(folder))
                load(subject, place);
        }
        std::ranges::stable_sort(runs_, {}, [](const PastRun& run) { return run.campaign->name; });
        claim(subject, host);
    }

    [[nodiscard]] std::span<const PastRun> runs() const { return runs_; }
    [[nodiscard]] const std::set<fs::path>& damaged() const { return damaged_; }

  private:
    void load(const Subject& subject, const fs::path& place) {
        Result<Campaign> loaded = load_campaign(place);
        if (!loaded) {
            damaged_.insert(place);
            loaded = damaged_campaign(place, loaded.error(), subject);
        }
        std::erase_if(
            loaded->records, [](const auto& one) { return one.kind != RecordKind::gate; });
        if (loaded->records.empty()) return;
        const Origin origin = origin_of(*loaded);
        if (!subject.origin.same_machine(origin) &&
            origin.filesystem != subject.origin.filesystem) {
            for (GateRecord& record : loaded->records)
                record.measurements.clear(); // a shared folder may hold a whole fleet
        }
        runs_.push_back({&campaigns_.emplace_back(std::move(*loaded)), place});
    }

    // A result that names no machine is this one's if it has a host name that only this one uses.
    void claim(const Subject& subject, const std::string& host) {
        const Origin& origin = subject.origin;
        std::set<std::string> ours;
        std::set<std::string> theirs;
        std::set<std::string> all;
        if (!host.empty()) ours.insert(host);
        for (PastRun& run : runs_) {
            run.own = !is_published(run);
            if (!run.own) continue;
            const std::string machine = origin_of(*run.campaign).machine;
            const std::string name = unsuffixed_host(*run.campaign, origin);
            all.insert(name);
            if (!machine.empty()) (machine == origin.machine ? ours : theirs).insert(name);
        }
        if (ours.empty() && all.size() == 1) ours = all;
        for (PastRun& run : runs_) {
            const std::string name = unsuffixed_host(*run.campaign, origin);
            // Clones of an image share its UUID, so that alone does not identify a volume.
            run.same_volume = run.own && !origin.filesystem.empty() &&
                              origin_of(*run.campaign).filesystem == origin.filesystem &&
                              (!subject.disk.empty() || ours.contains(name) ||
                               local_origin(run.place).filesystem == origin.filesystem);
            run.own = run.own && ours.contains(name) &&
                      (!theirs.contains(name) || damaged_.contains(run.place));
        }
    }

    std::deque<Campaign> campaigns_{};
    std::vector<PastRun> runs_{};
    std::set<fs::path> damaged_{};
};

// Empty if the result answers the question.
std::string why_no_answer(
    const QualificationQuestion& question, const HostFacts& facts, const GateRecord& record) {
    const KernelFacts& kernel = facts.kernel;
    if (kernel.release != question.kernel ||
        (!question.kernel_version.empty() && kernel.version != question.kernel_version)) {
        return "was recorded under kernel " + kernel.release + " " + kernel.version + ", this is " +
               question.kernel + " " + question.kernel_version;
    }
    const bool identified = !question.filesystem.empty() && !origin_of(record).filesystem.empty();
    if (!identified && !question.device.empty() && facts.storage.device != question.device) {
        return "was recorded for device " + facts.storage.device + ", the data is on " +
               question.device;
    }
    if (!origin_of(record).same_filesystem({.filesystem = question.filesystem}))
        return "was recorded on another filesystem";
    if (record.revision >= question.revision) return {};
    return "was recorded at revision " + std::to_string(record.revision) + ", revision " +
           std::to_string(question.revision) + " is needed";
}

Qualification judge(const GateRecord& record, const fs::path& campaign) {
    Qualification answer{.qualified = record.verdict == Verdict::pass, .campaign = campaign};
    answer.undecided = !answer.qualified && record.verdict != Verdict::fail;
    answer.reason = record.id + " ended in " + std::string(to_string(record.verdict)) + " in " +
                    campaign.string();
    if (!record.reason.empty()) answer.reason += ": " + record.reason;
    if (record.run.dirty) answer.reason += " (by a build with uncommitted changes)";
    return answer;
}

} // namespace

QualificationQuestion
qualification_question(std::string_view gate, std::uint64_t revision, const fs::path& directory) {
    QualificationQuestion question;
    question.gate = gate;
    question.revision = revision;
    struct utsname name {};
    if (::uname(&name) == 0) {
        question.kernel = name.release;
        question.kernel_version = name.version;
    }
    if (!directory.empty()) question.device = collect_storage_facts(directory).device;
    question.filesystem = local_origin(directory).filesystem;
    return question;
}

Qualification qualify(const QualificationQuestion& question, std::span<const fs::path> folders) {
    const Subject subject{.origin = local_origin({})};
    const LocalRuns local(subject, {}, folders);
    std::optional<Qualification> newest;
    std::string reason = "there is no result of " + question.gate;
    if (!folders.empty()) reason += " in " + strings::joined(folders);
    for (const PastRun& run : local.runs()) {
        for (const GateRecord& record : run.campaign->records) {
            if (record.id != question.gate || local.damaged().contains(run.place)) continue;
            std::string why = other_machine(subject.origin, run, record);
            if (why.empty()) why = why_no_answer(question, run.campaign->facts, record);
            if (why.empty()) newest = judge(record, run.place);
            reason = question.gate + " " + why;
        }
    }
    if (newest) return *newest;
    if (!local.damaged().empty())
        reason += "; " + std::to_string(local.damaged().size()) + " broken campaigns were ignored";
    return {.reason = reason + ": run promtact gates run " + question.gate, .undecided = true};
}

std::vector<DiskResult>
local_results(const Subject& subject, const std::string& host, std::span<const fs::path> folders) {
    std::vector<DiskResult> results =
        results_for(subject, LocalRuns(subject, host, folders).runs());
    for (DiskResult& result : results) {
        if (!result.record && !folders.empty())
            result.why_none += " (searched " + strings::joined(folders) + ")";
    }
    return results;
}

std::vector<DiskResult> find_disk_results(
    const KernelFacts& kernel, const StorageFacts& storage, std::span<const fs::path> folders) {
    const Subject subject{kernel, storage, local_origin({}), disk_fingerprint(storage)};
    const RunOutcome recorded{.earlier = local_results(subject, {}, folders)};
    std::vector<DiskResult> results;
    for (const auto kind :
         {GateRole::Kind::log, GateRole::Kind::latency, GateRole::Kind::power_cut})
        results.push_back(standing_result(recorded, gate_for(kind)));
    return results;
}

Qualification qualify_storage(const fs::path& directory, std::span<const fs::path> folders) {
    return qualify_storage_for({}, directory, folders);
}

RunOutcome recorded_outcome(
    const Profile& profile, const fs::path& directory, std::span<const fs::path> folders) {
    RunOutcome recorded{
        .directory = nearest_existing(directory), .profile = with_layout(profile, directory)};
    const QualificationQuestion running = qualification_question({}, 1, {});
    const StorageFacts storage = collect_storage_facts(directory);
    const Subject subject{
        {.release = running.kernel, .version = running.kernel_version},
        storage,
        local_origin(recorded.directory),
        disk_fingerprint(storage),
        recorded.profile};
    recorded.earlier = local_results(subject, {}, folders);
    return recorded;
}

Qualification qualify_storage_for(
    const Profile& profile, const fs::path& directory, std::span<const fs::path> folders) {
    const RunOutcome recorded = recorded_outcome(profile, directory, folders);
    const HostVerdict verdict = host_verdict(recorded);
    Assessment overall = verdict.overall();
    if (!verdict.partial_text().empty()) {
        overall.reason += "; if the snapshots are no larger, give --snapshot-size " +
                          format_size(Bytes{verdict.safe_snapshot_bytes});
    }
    return {
        overall.answer == Fitness::yes, overall.reason,
        summarize_storage(recorded).front().qualification->campaign,
        overall.answer == Fitness::unknown};
}

fs::path default_storage_directory() {
    std::error_code ignored;
    fs::path current = fs::current_path(ignored);
    const fs::path home = environment_value("HOME").value_or("");
    for (const fs::path& directory : {current, home, fs::path("/var/tmp")}) {
        if (directory.is_absolute() && TempDirectory::create(directory))
            return fs::weakly_canonical(directory, ignored);
    }
    return current;
}

fs::path user_results_folder() {
    fs::path state = environment_value("XDG_STATE_HOME").value_or("");
    if (!state.is_absolute())
        state = fs::path(environment_value("HOME").value_or("")) / ".local/state";
    return state.is_absolute() ? state / "promtact/hosts" : fs::path();
}

std::vector<fs::path> result_folders(std::string_view named) {
    std::string text(named);
    if (text.empty()) text = environment_value("PROMTACT_RESULTS").value_or("");
    std::vector<fs::path> folders;
    if (text.empty()) {
        folders.emplace_back(default_folder);
        std::error_code absent;
        if (fs::is_directory(user_results_folder(), absent))
            folders.push_back(user_results_folder());
        for (const fs::path& linked : linked_results())
            add_result_folder(folders, linked);
    }
    for (std::size_t at = 0; at < text.size();) {
        const std::size_t end = std::min(text.find(':', at), text.size());
        const fs::path folder = text.substr(at, end - at);
        std::error_code error;
        if (end > at) {
            folders.push_back(
                fs::is_directory(folder / "hosts", error) ? folder / "hosts" : folder);
        }
        at = end + 1;
    }
    return folders;
}

} // namespace promtact::gates
