// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gtest/gtest.h>

#include <promtact/equivalence/equivalence.hpp>

namespace promtact::raft_sim {
namespace {

TEST(RaftEquivalence, TheEngineAgreesWithTheReferenceAtEveryStep) {
    for (const Campaign& campaign : campaigns()) {
        Agreement agreement;
        for (std::uint64_t seed = 1; seed <= 12; ++seed) {
            const auto difference = first_difference(campaign, seed, seed, agreement);
            ASSERT_FALSE(difference) << *difference;
        }
        EXPECT_EQ(vacuous(campaign, agreement), "");
    }
}

TEST(RaftEquivalence, TheComparisonHasTeeth) {
    for (const Campaign& campaign : campaigns()) {
        if (campaign.shape.max_delay == 0) continue; // no chance, no difference
        Agreement agreement;
        const auto difference = first_difference(campaign, 7, 8, agreement);
        ASSERT_TRUE(difference) << campaign.shape.name;
        EXPECT_NE(difference->find("traces differ"), std::string::npos) << *difference;
        EXPECT_EQ(agreement.runs, 0U);
    }
}

TEST(RaftEquivalence, RunsInWhichNothingHappensAreVacuous) {
    Campaign campaign = campaigns().front();
    campaign.shape.steps = 3;
    Agreement agreement;
    ASSERT_FALSE(first_difference(campaign, 1, 1, agreement));
    EXPECT_NE(vacuous(campaign, agreement), "");
}

} // namespace
} // namespace promtact::raft_sim
