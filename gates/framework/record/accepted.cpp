// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/json_reader.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/sha256.hpp>
#include <promtact/base/text/json_writer.hpp>
#include <promtact/gates/accepted.hpp>
#include <promtact/gates/origin.hpp>

#include "record_parts_internal.hpp"

namespace promtact::gates {
namespace {

CampaignName read_entry(const JsonValue& item, JsonProblems& problems) {
    ObjectReader reader(item, problems);
    CampaignName name{reader.require_string("host"), reader.require_string("campaign")};
    if (const Result<void> named = check_host_name(name.host); !named)
        reader.complain("host", named.error().context);
    if (!is_campaign_name(name.campaign))
        reader.complain("campaign", "must be named <UTC>-<12 digits of the commit>");
    reader.finish();
    return name;
}

} // namespace

Result<std::vector<CampaignName>>
accepted_from_json(std::string_view text, std::string_view source) {
    JsonProblems problems;
    const std::optional<JsonValue> root = parse_json(text, problems);
    if (!root.has_value()) return problems.to_error(source);
    require_printable(*root, problems);
    ObjectReader reader(*root, problems);
    require_schema(reader, accepted_schema);
    std::vector<CampaignName> accepted;
    for (const JsonValue& item : children_of(reader.require_array("accepted"))) {
        CampaignName name = read_entry(item, problems);
        if (std::ranges::contains(accepted, name))
            problems.add(item.at, name.host + "/" + name.campaign + " is listed twice");
        accepted.push_back(std::move(name));
    }
    reader.finish();
    if (!problems.empty()) return problems.to_error(source);
    std::sort(accepted.begin(), accepted.end());
    return accepted;
}

std::string to_json(const std::vector<CampaignName>& accepted) {
    JsonWriter json;
    json.field("schema", accepted_schema);
    json.array("accepted");
    for (const CampaignName& name : accepted) {
        json.object_item();
        json.field("host", name.host);
        json.field("campaign", name.campaign);
        json.end();
    }
    json.end();
    return json.finish();
}

// A fingerprint is any text in a file, and its digest is safe in a name of up to 63 characters.
std::string suffixed_host(const std::string& host, const std::string& machine) {
    std::string name = host.substr(0, 56);
    if (!name.ends_with('-')) name += '-';
    name += to_hex(sha256(machine)).substr(0, 6);
    return name;
}

std::string host_name_in(
    const std::filesystem::path& hosts, const std::string& host, const std::string& machine) {
    const auto text = read_text_file(hosts / "../accepted.json", Bytes{1 << 24});
    if (!text) return host;
    std::string suffixed = suffixed_host(host, machine);
    std::optional<std::string> owner; // the last machine that the host's campaigns name
    for (const CampaignName& name : accepted_from_json(*text, "accepted.json").value_or({})) {
        if (name.host == suffixed) return suffixed;
        if (name.host != host) continue;
        const auto campaign = load_campaign(hosts / host / name.campaign);
        if (campaign && (!owner || !origin_of(*campaign).machine.empty()))
            owner = origin_of(*campaign).machine;
    }
    return owner.value_or(machine) == machine ? host : suffixed;
}

} // namespace promtact::gates
