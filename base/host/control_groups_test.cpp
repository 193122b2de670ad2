// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <promtact/base/host/control_groups.hpp>
#include <promtact/base/host/cores.hpp>

#include "fake_system.hpp"

namespace promtact::control_groups_test {

TEST(ControlGroups, DefaultJobsFollowTheTightestQuotaOfEitherVersion) {
    const testing::FakeSystem host;
    EXPECT_EQ(default_jobs(host.roots()), usable_cores());

    host.mounts("1 1 0:1 / " + host.roots().sys + " rw - cgroup2 none rw\n");
    host.write("proc/self/cgroup", "2:cpu,cpuacct:/pod\n0::/pod/app\n");
    host.write("sys/pod/app/cgroup.procs", "");
    host.write("sys/pod/app/cpu.max", "max 100000\n");
    EXPECT_EQ(default_jobs(host.roots()), usable_cores());
    for (const auto& [quota, jobs] :
         {std::pair("1000", 1U), {"100000", 1U}, {"150000", 2U}, {"900000000", 9000U}}) {
        host.write("sys/pod/cpu.max", std::string(quota) + " 100000\n");
        EXPECT_EQ(default_jobs(host.roots()), std::min<std::uint64_t>(jobs, usable_cores()));
    }

    host.mounts("1 1 0:1 / " + host.roots().sys + " rw - cgroup none rw,cpu,cpuacct\n");
    host.write("sys/pod/cgroup.procs", "");
    host.write("sys/pod/cpu.cfs_quota_us", "-1\n");
    EXPECT_FALSE(ControlGroups::read(host.roots())->cpu_quota_ppm());
    host.write("sys/pod/cpu.cfs_quota_us", "50000\n");
    EXPECT_EQ(ControlGroups::read(host.roots())->cpu_quota_ppm(), 500'000U);
    EXPECT_EQ(default_jobs(host.roots()), 1U);
}

} // namespace promtact::control_groups_test
