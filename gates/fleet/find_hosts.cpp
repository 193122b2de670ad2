// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Which hosts there are: by their folders, and by host lists.
#include <algorithm>
#include <charconv>
#include <map>
#include <system_error>

#include <promtact/base/error_text.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/user_text.hpp>
#include <promtact/fleet/fleet.hpp>
#include <promtact/gates/campaign.hpp>

namespace promtact::gates {
namespace fleet_find {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t depth_max = 32;
constexpr Bytes list_bytes_max{std::uint64_t{16} << 20};

std::string percent_decoded(std::string_view text) {
    std::string out;
    for (std::size_t at = 0; at < text.size(); ++at) {
        unsigned byte = 0;
        const char* const digits = text.data() + at + 1;
        const bool encoded = text[at] == '%' && at + 2 < text.size() &&
                             std::from_chars(digits, digits + 2, byte, 16).ptr == digits + 2;
        out += encoded ? static_cast<char>(byte) : text[at];
        if (encoded) at += 2;
    }
    return out;
}

fs::path plain(const fs::path& path) {
    std::error_code ignored;
    const fs::path normal = fs::absolute(path, ignored).lexically_normal();
    return normal.has_filename() ? normal : normal.parent_path();
}

// What file managers, archivers and fsck leave behind.
bool is_stray(const std::string& name) {
    return name.starts_with('.') || name == "__MACOSX" || name == "@eaDir" ||
           name == "lost+found" || name == "Thumbs.db" || name == "desktop.ini";
}

struct Place {
    fs::path root{};               // as the user named it
    std::vector<std::string> in{}; // the folders from there to the host's
    FleetHost host{};
};

class Search {
  public:
    void add_root(const fs::path& root) {
        const fs::path full = plain(root);
        if (is_campaign_name(full.filename().string())) {
            host_at(full.parent_path(), root / "..", {}).campaigns.push_back(root);
        } else {
            visit(root, root, {});
        }
    }

    // A name is the path below the root. Equal ones also get the root.
    std::vector<Place> finish() {
        std::vector<Place> all;
        std::map<std::string, std::size_t> uses;
        for (auto& [folder, place] : places_) {
            if (place.in.empty()) place.host.name = percent_decoded(folder.filename().string());
            if (!place.in.empty())
                place.host.name = percent_decoded(strings::joined(place.in, "/"));
            ++uses[place.host.name];
            all.push_back(std::move(place));
        }
        for (Place& place : all) {
            const fs::path given = (place.root / strings::joined(place.in, "/")).lexically_normal();
            if (place.in.empty()) place.in = {plain(place.root).filename()};
            if (uses[place.host.name] > 1) {
                place.host.name = percent_decoded(
                    given.has_filename() ? given.string() : given.parent_path().string());
                place.in.assign(given.begin(), given.end());
            }
            std::vector<fs::path>& campaigns = place.host.campaigns;
            const auto stamp = [](const fs::path& path) { return plain(path).filename(); };
            std::ranges::sort(campaigns, std::greater{}, stamp);
        }
        return all;
    }

  private:
    FleetHost& host_at(const fs::path& folder, const fs::path& root, std::vector<std::string> in) {
        return places_.try_emplace(plain(folder), Place{root, std::move(in)}).first->second.host;
    }

    void visit(const fs::path& root, const fs::path& folder, const std::vector<std::string>& in) {
        Result<std::vector<std::string>> names = list_directory(folder);
        if (!names) {
            FleetHost& host = host_at(folder, root, in);
            host.status = HostStatus::damaged;
            host.reason = describe(names.error());
            return;
        }
        std::erase_if(*names, is_stray);
        // A link such as `latest` repeats a campaign of this folder.
        std::erase_if(*names, [&](const std::string& name) {
            std::error_code no_link;
            const fs::path target = plain(folder / fs::read_symlink(folder / name, no_link));
            return !no_link && target.parent_path() == plain(folder) && !is_campaign_name(name) &&
                   is_campaign_name(target.filename().string());
        });
        const bool empty = names->empty();
        if (std::ranges::count(*names, "host.json") > 0 ||
            std::ranges::count(*names, "durable_write_file.json") > 0)
            host_at(folder, root, in).campaigns.push_back(folder); // a renamed campaign
        for (const std::string& name : *names) {
            if (is_campaign_name(name))
                host_at(folder, root, in).campaigns.push_back(folder / name);
        }
        std::erase_if(*names, is_campaign_name);
        if (empty && !in.empty() && !inside_host(folder)) {
            host_at(folder, root, in).reason = folder.string() + " is empty";
        } else if (in.size() < depth_max) {
            descend(root, folder, in, *names);
        } else if (!names->empty()) {
            host_at(folder, root, in).reason = folder.string() + " is nested too deeply to search";
        }
    }

    // There, an empty folder or a broken link does not stand for a missing host.
    [[nodiscard]] bool inside_host(const fs::path& folder) const {
        for (fs::path above = plain(folder); above.has_relative_path();) {
            above = above.parent_path();
            if (places_.contains(above)) return true;
        }
        return false;
    }

    void descend(
        const fs::path& root, const fs::path& folder, std::vector<std::string> in,
        const std::vector<std::string>& names) {
        std::error_code ignored;
        const fs::path real = fs::canonical(folder, ignored);
        if (std::ranges::count(above_, real) > 0) return; // a link leads in a circle
        above_.push_back(real);
        in.emplace_back();
        for (const std::string& name : names) {
            in.back() = name;
            const FileKind kind = file_kind(folder / name);
            if (kind == FileKind::directory) visit(root, folder / name, in);
            if (kind == FileKind::absent && !inside_host(folder / name)) {
                host_at(folder / name, root, in).reason =
                    (folder / name).string() + " is a broken link";
            }
        }
        above_.pop_back();
    }

    std::map<fs::path, Place> places_{};
    std::vector<fs::path> above_{};
};

// A listed name stands for the host of that name, or else for those below a folder of that name.
std::vector<FleetHost> join(std::vector<Place> places, const std::vector<ExpectedHost>& expected) {
    std::vector<FleetHost> hosts;
    std::map<std::string, std::size_t> by_name;
    std::map<std::string, std::vector<std::size_t>> by_folder;
    for (Place& place : places) {
        by_name.emplace(place.host.name, hosts.size());
        for (const std::string& folder : place.in)
            by_folder[percent_decoded(folder)].push_back(hosts.size());
        hosts.push_back(std::move(place.host));
    }
    std::vector<bool> listed(hosts.size());
    for (const ExpectedHost& one : expected)
        if (const auto at = by_name.find(one.name); at != by_name.end()) listed[at->second] = true;
    for (const ExpectedHost& one : expected) {
        if (!by_name.contains(one.name)) {
            // One result must not answer for two listed hosts.
            const std::vector<std::size_t>& below = by_folder[one.name];
            const auto free =
                std::ranges::find_if(below, [&](std::size_t i) { return !listed[i]; });
            by_name[one.name] = free == below.end() ? hosts.size() : *free;
            if (free != below.end()) listed[*free] = true;
            if (free == below.end())
                hosts.push_back({.name = one.name, .reason = "it is listed but has no result"});
        }
        if (!one.address.empty()) hosts[by_name[one.name]].address = one.address;
    }
    return hosts;
}

} // namespace
} // namespace fleet_find

Result<std::vector<ExpectedHost>> parse_host_list(std::string_view text, std::string_view source) {
    std::vector<ExpectedHost> hosts;
    PROMTACT_TRY_ASSIGN(text, strings::user_text(text, source));
    for (std::size_t number = 1; !text.empty(); ++number) {
        const std::size_t end = std::min(text.find('\n'), text.size());
        const std::string_view line = strings::trimmed(text.substr(0, end));
        text.remove_prefix(std::min(end + 1, text.size()));
        if (line.empty() || line.starts_with('#')) continue;
        const std::size_t gap = std::min(line.find_first_of(" \t"), line.size());
        const std::string_view address = strings::trimmed(line.substr(gap));
        if (address.find_first_of(" \t") != std::string_view::npos) {
            return Error{
                Errc::format, 0,
                std::string(source) + ":" + std::to_string(number) +
                    ": must be NAME or NAME ADDRESS; write a blank in a name as %20"};
        }
        hosts.push_back({fleet_find::percent_decoded(line.substr(0, gap)), std::string(address)});
    }
    return hosts;
}

Result<std::vector<FleetHost>> find_hosts(
    std::span<const std::filesystem::path> folders, std::span<const std::filesystem::path> lists) {
    fleet_find::Search search;
    std::vector<std::filesystem::path> all_lists(lists.begin(), lists.end());
    for (const std::filesystem::path& folder : folders) {
        if (file_kind(folder) != FileKind::directory)
            return Error{Errc::not_found, 0, folder.string() + " is not a directory"};
        if (file_kind(folder / "hosts.txt") != FileKind::absent)
            all_lists.push_back(folder / "hosts.txt");
        search.add_root(folder);
    }
    std::vector<ExpectedHost> expected;
    for (const std::filesystem::path& list : all_lists) {
        PROMTACT_TRY_ASSIGN(
            const std::string text, read_text_file(list, fleet_find::list_bytes_max));
        PROMTACT_TRY_ASSIGN(const auto listed, parse_host_list(text, list.string()));
        expected.insert(expected.end(), listed.begin(), listed.end());
    }
    return fleet_find::join(search.finish(), expected);
}

} // namespace promtact::gates
