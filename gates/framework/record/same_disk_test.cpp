// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <gtest/gtest.h>

#include <promtact/gates/disk_fingerprint.hpp>
#include <promtact/gates/standing.hpp>

#include "testing/host_results_internal.hpp"

namespace promtact::gates {
namespace same_disk_test {

using host_results::disk_with;
using host_results::ended;
using host_results::ms;

// The answer for the disk "ours" in this machine, after a campaign on a disk of the same name.
Fitness after_a_campaign(std::vector<GateRecord> records, const Origin& then, const char* disk) {
    const Subject subject{.origin = {"this machine", "this filesystem"}, .disk = "ours"};
    Campaign earlier{.records = std::move(records)};
    for (GateRecord& record : earlier.records) {
        set_origin(record, then);
        record.parameters.push_back({std::string(disk_fingerprint_parameter), std::string(disk)});
    }
    const PastRun past{&earlier};
    const bool failure = earlier.records.front().verdict == Verdict::fail;
    RunOutcome outcome{.earlier = results_for(subject, {&past, 1})};
    if (failure) outcome.records = {ended("direct_wal"), disk_with(ms)};
    return recorded_host_verdict(outcome).overall().answer;
}

TEST(SameDisk, AFailedPlugPullTestFollowsItsDiskIntoAnotherMachine) {
    const std::vector failure{ended("plug_pull", Verdict::fail)};
    const Origin elsewhere{"another machine", "before mkfs"};
    EXPECT_EQ(after_a_campaign(failure, elsewhere, "ours"), Fitness::no);
    EXPECT_EQ(after_a_campaign(failure, elsewhere, "its twin"), Fitness::yes);
}

TEST(SameDisk, AnotherDiskUnderTheOldNameInheritsNothing) {
    const std::vector passes{ended("direct_wal"), disk_with(ms)};
    EXPECT_EQ(after_a_campaign(passes, {"this machine", "this filesystem"}, "ours"), Fitness::yes);
    const Origin replaced{"this machine", "of its twin"};
    EXPECT_EQ(after_a_campaign(passes, replaced, "its twin"), Fitness::unknown);
    for (const char* gate : {"plug_pull", "disk_at_work"}) {
        const std::vector failure{ended(gate, Verdict::fail)};
        EXPECT_EQ(after_a_campaign(failure, replaced, "its twin"), Fitness::yes) << gate;
        EXPECT_EQ(after_a_campaign(failure, replaced, "ours"), Fitness::no) << gate;
    }
}

} // namespace same_disk_test
} // namespace promtact::gates
