// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A thousand seeds of each of the seven campaigns, compared at every step.
#include <gtest/gtest.h>

#include <promtact/equivalence/equivalence.hpp>

namespace promtact::raft_sim {
namespace {

TEST(RaftEquivalenceCampaign, SevenThousandPairedRunsAgree) {
    for (const Campaign& campaign : campaigns()) {
        Agreement agreement;
        for (std::uint64_t n = 1; n <= 1000; ++n) {
            const std::uint64_t seed = n * 0x9e3779b97f4a7c15ULL;
            const auto difference = first_difference(campaign, seed, seed, agreement);
            ASSERT_FALSE(difference) << *difference;
        }
        EXPECT_EQ(vacuous(campaign, agreement), "");
        RecordProperty(campaign.shape.name, std::to_string(agreement.delivered));
    }
}

} // namespace
} // namespace promtact::raft_sim
