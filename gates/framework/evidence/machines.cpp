// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <string>

#include "machines_internal.hpp"

namespace promtact::gates {
namespace machines {
namespace {

std::string machine_of(const AcceptedCampaign& one) {
    return origin_of(one.campaign).machine;
}

// The machine of each accepted host is the last that its campaigns name. If they name none, no new
// machine can be shown to be the same.
std::map<std::string, std::string>
accepted_owners(const Evidence& candidates, const std::set<CampaignName>& accepted) {
    std::map<std::string, std::string> owners;
    for (const AcceptedCampaign& one : candidates.campaigns) {
        if (!accepted.contains(one.name())) continue;
        std::string& owner = owners[one.campaign.host];
        if (!machine_of(one).empty()) owner = machine_of(one);
    }
    return owners;
}

} // namespace
} // namespace machines

Result<std::set<CampaignName>>
retire_host(Evidence& candidates, const std::set<CampaignName>& accepted, std::string_view host) {
    using namespace machines;
    const auto refuse = [&](const char* reason) {
        return Error{
            Errc::invalid_argument, 0, "cannot replace " + std::string(host) + ": " + reason};
    };
    PROMTACT_TRY(check_host_name(host));
    if (std::ranges::count(accepted, host, &CampaignName::host) == 0)
        return refuse("results/accepted.json has no such host");
    PROMTACT_ASSERT(!candidates.campaigns.empty());
    const AcceptedCampaign& newest = *std::ranges::max_element(
        candidates.campaigns, {}, [](const AcceptedCampaign& one) { return one.campaign.name; });
    const std::string successor = machine_of(newest);
    if (successor.empty()) return refuse("the newest campaign does not identify its machine");
    // A resized VM keeps its fingerprint, and succeeds the host of its former name.
    const bool same_name =
        host == newest.campaign.host || host == suffixed_host(newest.campaign.host, successor);
    if (same_name && accepted_owners(candidates, accepted)[std::string(host)] == successor)
        return refuse("it is the machine that was measured last");
    std::set<CampaignName> retired;
    for (const AcceptedCampaign& one : candidates.campaigns) {
        if (one.campaign.host == host && accepted.contains(one.name()) &&
            (!same_name || machine_of(one) != successor))
            retired.insert(one.name());
    }
    std::erase_if(
        candidates.campaigns, [&](const auto& one) { return retired.contains(one.name()); });
    return retired;
}

std::map<CampaignName, CampaignName>
separate_machines(Evidence& candidates, const std::set<CampaignName>& accepted) {
    using namespace machines;
    std::map<std::string, std::string> owners = accepted_owners(candidates, accepted);
    std::map<CampaignName, CampaignName> old_names;
    for (AcceptedCampaign& one : candidates.campaigns) {
        const std::string machine = machine_of(one);
        if (machine.empty()) continue;
        // A machine keeps its suffix. Otherwise the first to use a new name owns it.
        const std::string host = suffixed_host(one.campaign.host, machine);
        if (host == one.campaign.host) continue; // a long name whose suffix is already there
        if (!owners.contains(host) &&
            owners.try_emplace(one.campaign.host, machine).first->second == machine)
            continue;
        PROMTACT_ASSERT(check_host_name(host).has_value());
        old_names[{host, one.campaign.name}] = one.name();
        one.campaign.host = one.campaign.facts.name = host;
    }
    std::vector<AcceptedCampaign>& all = candidates.campaigns;
    std::ranges::sort(all, {}, &AcceptedCampaign::name);
    // An interrupted accept leaves a campaign under both names.
    all.erase(std::ranges::unique(all, {}, &AcceptedCampaign::name).begin(), all.end());
    return old_names;
}

} // namespace promtact::gates
