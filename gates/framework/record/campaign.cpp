// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Reading campaigns. Everything is checked, since a reader of evidence has nothing else to go by.
#include <algorithm>
#include <set>
#include <sstream>
#include <system_error>

#include <unistd.h>

#include <promtact/base/clock.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/gates/campaign.hpp>
#include <promtact/gates/campaign_files.hpp>
#include <promtact/gates/run_summary.hpp>

namespace promtact::gates {
namespace {

namespace fs = std::filesystem;

constexpr Bytes file_bytes_max{std::uint64_t{16} << 20};
constexpr std::string_view report_file = "report.html";

class Problems {
  public:
    void add(const std::string& line) { text_ += (text_.empty() ? "" : "\n") + line; }
    [[nodiscard]] bool empty() const { return text_.empty(); }
    [[nodiscard]] Error error() const { return Error{Errc::format, 0, text_}; }

  private:
    std::string text_{};
};

bool is_plain_name(std::string_view name) {
    return !name.empty() && name.front() != '.' &&
           name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_.-/") ==
               std::string_view::npos &&
           name.find("..") == std::string_view::npos && name.front() != '/';
}

// "<64 hex>  <name>" per line, as sha256sum(1) writes and checks it.
std::vector<CheckedFile> read_sums(const fs::path& path, Problems& problems) {
    std::vector<CheckedFile> sums;
    const Result<std::string> text = read_text_file(path, file_bytes_max);
    if (!text) {
        problems.add(describe(text.error()));
        return sums;
    }
    std::istringstream lines(*text);
    std::set<std::string> seen;
    std::size_t number = 0;
    for (std::string line; std::getline(lines, line);) {
        const std::string place = format_text("{}:{}: ", path.string(), ++number);
        if (line.size() < 67 || line.compare(64, 2, "  ") != 0 ||
            !parse_sha256(std::string_view(line).substr(0, 64))) {
            problems.add(place + "must be 64 hexadecimal digits, two spaces and a file name");
            continue;
        }
        CheckedFile sum{.name = line.substr(66), .sha256 = line.substr(0, 64)};
        if (!is_plain_name(sum.name) || !seen.insert(sum.name).second) {
            problems.add(place + "file name is not allowed or appears twice");
        } else {
            sums.push_back(std::move(sum));
        }
    }
    return sums;
}

void find_strangers(
    const fs::path& campaign, const fs::path& inside, const std::vector<CheckedFile>& sums,
    Problems& problems) {
    const auto names = list_directory(campaign / inside);
    if (!names) return problems.add(describe(names.error()));
    for (const std::string& file : *names) {
        if (file.starts_with('.')) continue;
        const fs::path name = inside / file;
        std::error_code ignored;
        if (fs::is_symlink(fs::symlink_status(campaign / name, ignored)) ||
            file_kind(campaign / name) != FileKind::directory) {
            const bool listed = std::ranges::contains(sums, name.string(), &CheckedFile::name);
            // What a file manager or an editor leaves behind cannot be taken for a result.
            if (!listed && is_plain_name(file) && file.ends_with(".json"))
                problems.add((campaign / name).string() + ": is not listed in SHA256SUMS");
        } else {
            find_strangers(campaign, name, sums, problems);
        }
    }
}

// Returns the listed files that are intact.
std::vector<CheckedFile>
read_files(const fs::path& directory, const std::vector<CheckedFile>& sums, Problems& problems) {
    std::vector<CheckedFile> files;
    for (const CheckedFile& sum : sums) {
        // People move the report, for example into a ticket.
        if (sum.name == report_file && file_kind(directory / sum.name) == FileKind::absent)
            continue;
        if (Result<std::string> text = read_listed_file(directory, sum)) {
            files.push_back({sum.name, sum.sha256, std::move(*text)});
        } else {
            problems.add(text.error().context);
        }
    }
    find_strangers(directory, "", sums, problems);
    if (!std::ranges::contains(files, "host.json", &CheckedFile::name))
        problems.add(directory.string() + ": has no intact host.json");
    return files;
}

// The gate whose result a file of that name holds; empty for any other file.
std::string_view gate_of(std::string_view file) {
    constexpr std::string_view ending = ".json";
    if (file == "host.json" || !file.ends_with(ending) || file.find('/') != std::string_view::npos)
        return {};
    if (!is_plain_name(file)) return {};
    return file.substr(0, file.size() - ending.size());
}

void read_results(
    const fs::path& directory, std::span<const CheckedFile> files, const CheckedFile& host,
    Campaign& campaign, Problems& problems) {
    for (const CheckedFile& file : files) {
        if (file.name == report_file) campaign.has_report = true;
        if (file.name == host_verdict_file) campaign.stored_verdict = file.text;
        if (file.name == run_summary_file) campaign.stored_summary = file.text;
        const std::string_view gate = gate_of(file.name);
        if (gate.empty()) continue;
        const std::string place = (directory / file.name).string();
        Result<GateRecord> record = gate_record_from_json(file.text, place);
        if (!record) {
            problems.add(record.error().context);
            continue;
        }
        if (record->id != gate) problems.add(place + ": holds the result of " + record->id);
        if (record->host != "host.json#sha256:" + host.sha256)
            problems.add(place + ": was taken on another host than its host.json describes");
        campaign.records.push_back(std::move(*record));
    }
}

/// Folders that may hold campaigns; none when that cannot be told.
std::vector<std::string> host_folders(const fs::path& hosts) {
    std::vector<std::string> names = list_directory(hosts).value_or({});
    std::erase_if(names, [&](const std::string& name) {
        return !check_host_name(name) || file_kind(hosts / name) != FileKind::directory;
    });
    return names;
}

} // namespace

bool is_campaign_name(std::string_view name) {
    const auto dash = name.find('-');
    if (dash == std::string_view::npos) return false;
    const std::string_view stamp = name.substr(0, dash);
    const std::string_view commit = name.substr(dash + 1);
    const Result<std::int64_t> time = parse_utc(stamp);
    if (!time || format_utc_compact(*time) != stamp) return false;
    return commit == "unknown" ||
           (commit.size() == 12 &&
            commit.find_first_not_of("0123456789abcdef") == std::string_view::npos);
}

std::int64_t campaign_start_s(const fs::path& place) {
    const std::string name = (place / "").parent_path().filename();
    return std::max<std::int64_t>(0, parse_utc(name.substr(0, name.find('-'))).value_or(0));
}

Origin origin_of(const Campaign& campaign) {
    return campaign.records.empty() ? Origin{} : origin_of(campaign.records.front());
}

Result<Campaign> load_campaign(const fs::path& directory) {
    Problems problems;
    Campaign campaign;
    const fs::path plain = fs::absolute(directory).lexically_normal();
    const fs::path folder = plain.has_filename() ? plain : plain.parent_path();
    campaign.name = folder.filename();
    campaign.host = folder.parent_path().filename();
    if (!is_campaign_name(campaign.name))
        problems.add(directory.string() + ": is not named <UTC>-<commit>");
    const std::vector<CheckedFile> sums = read_sums(directory / "SHA256SUMS", problems);
    if (!problems.empty()) return problems.error();
    const std::vector<CheckedFile> files = read_files(directory, sums, problems);
    const auto host = std::ranges::find(files, "host.json", &CheckedFile::name);
    if (host == files.end()) return problems.error();
    Result<HostFacts> facts = host_facts_from_json(host->text, (directory / "host.json").string());
    if (!facts) problems.add(facts.error().context);
    if (facts) campaign.facts = std::move(*facts);
    if (facts && campaign.facts.name != campaign.host)
        problems.add(directory.string() + ": host.json names " + campaign.facts.name);
    read_results(directory, files, *host, campaign, problems);
    if (!problems.empty()) return problems.error();
    return campaign;
}

Result<std::vector<CheckedFile>> list_campaign_files(const fs::path& directory) {
    Problems problems;
    std::vector<CheckedFile> files = read_sums(directory / "SHA256SUMS", problems);
    if (!problems.empty()) return problems.error();
    return files;
}

Result<std::string> read_listed_file(const fs::path& directory, const CheckedFile& listed) {
    const fs::path file = directory / listed.name;
    Result<std::string> text = read_text_file(file, file_bytes_max);
    if (!text) return Error{Errc::format, 0, describe(text.error())};
    if (to_hex(sha256(*text)) == listed.sha256) return text;
    return Error{Errc::format, 0, file.string() + ": checksum differs from the one in SHA256SUMS"};
}

bool is_result(const CheckedFile& file) {
    return !gate_of(file.name).empty();
}

Result<std::vector<CheckedFile>> read_campaign_files(const fs::path& directory) {
    PROMTACT_TRY_ASSIGN(std::vector<CheckedFile> sums, list_campaign_files(directory));
    std::erase_if(sums, [](const CheckedFile& sum) { return sum.name == report_file; });
    Problems problems;
    std::vector<CheckedFile> files = read_files(directory, sums, problems);
    if (!problems.empty()) return problems.error();
    return files;
}

Result<Campaign> parse_campaign(const fs::path& directory, std::span<const CheckedFile> files) {
    const auto host = std::ranges::find(files, "host.json", &CheckedFile::name);
    PROMTACT_ASSERT(host != files.end());
    Campaign campaign{.name = (directory / "").parent_path().filename()};
    PROMTACT_TRY_ASSIGN(
        campaign.facts, host_facts_from_json(host->text, (directory / host->name).string()));
    campaign.host = campaign.facts.name;
    Problems problems;
    read_results(directory, files, *host, campaign, problems);
    if (!problems.empty()) return problems.error();
    return campaign;
}

std::vector<CampaignName> list_campaigns(const fs::path& hosts) {
    std::vector<CampaignName> names;
    for (const std::string& host : host_folders(hosts)) {
        for (const std::string& campaign : list_directory(hosts / host).value_or({}))
            if (is_campaign_name(campaign)) names.push_back({host, campaign});
    }
    return names;
}

Result<std::vector<fs::path>> reap_campaigns(const fs::path& hosts) {
    std::vector<fs::path> removed;
    for (const std::string& host : host_folders(hosts)) {
        PROMTACT_TRY_ASSIGN(const std::vector<fs::path> here, reap_stale(hosts / host));
        removed.insert(removed.end(), here.begin(), here.end());
        // Fails, as it should, when anything else is inside.
        if (!here.empty()) static_cast<void>(::rmdir((hosts / host).c_str()));
    }
    return removed;
}

} // namespace promtact::gates
