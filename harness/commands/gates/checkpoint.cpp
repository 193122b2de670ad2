// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "checkpoint.hpp"

#include <string>
#include <system_error>

#include <promtact/base/os/read_file.hpp>
#include <promtact/cli/outputs.hpp>
#include <promtact/gates/campaign.hpp>

namespace promtact::harness {

Result<std::filesystem::path> read_checkpoint(const std::filesystem::path& file) {
    std::filesystem::path campaign;
    const auto names_campaign = [&](const std::filesystem::path& found) {
        std::string text = read_text_file(found, Bytes{4096}).value_or("");
        if (text.ends_with('\n')) text.pop_back();
        campaign = text;
        return campaign.is_absolute() && gates::is_campaign_name(campaign.filename().string());
    };
    PROMTACT_TRY(check_outputs({{.path = file, .is_ours = names_campaign, .read_back = true}}));
    return campaign;
}

Result<void>
write_checkpoint(const std::filesystem::path& file, const std::filesystem::path& campaign) {
    if (file.empty()) return {};
    std::error_code error;
    const std::filesystem::path full = std::filesystem::absolute(campaign, error);
    if (error) return Error::from_errno(error.value(), "resolve " + campaign.string());
    return write_output(file, full.string() + "\n");
}

} // namespace promtact::harness
