// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Accepted results are published, so they must not say where somebody keeps the checkout.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>

#include <promtact/gates/evidence.hpp>

namespace promtact::gates {

/// Makes every path inside `checkout` relative to it. Any other absolute path through
/// results/hosts belongs to another checkout, and is made relative to that.
/// Requires: `checkout` is absolute, and ends in no slash unless it is "/"
std::string without_checkout_path(std::string_view text, std::string_view checkout);

/// Adds a problem for each file of the campaign that without_checkout_path() or
/// without_other_programs() would change.
/// Requires: load_campaign() accepts the campaign
void check_checkout_path(
    const std::filesystem::path& root, const CampaignName& name, Findings& findings);

/// Rewrites those files and their checksums, with a note for each. The campaign changes whole or
/// not at all. Requires: load_campaign() accepts the campaign
Result<void> remove_checkout_path(
    const std::filesystem::path& root, const CampaignName& name, Findings& findings);

/// Copies the campaign, rewritten in the same way, to another host. A copy that exists stays.
/// Requires: load_campaign() accepts the campaign
Result<void>
copy_to_host(const std::filesystem::path& root, const CampaignName& name, const std::string& host);

} // namespace promtact::gates
