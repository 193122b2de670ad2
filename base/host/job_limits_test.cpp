// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>

#include <sys/resource.h>

#include <promtact/base/host/cores.hpp>
#include <promtact/base/host/job_limits.hpp>
#include <promtact/base/os/process.hpp>

#include "fake_system.hpp"

namespace promtact::job_limits_test {

struct JobLimits : ::testing::Test {
    testing::FakeSystem host;
    rlimit before{};

    void SetUp() override {
        ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &before), 0);
        const rlimit low{300, before.rlim_max};
        ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &low), 0);
    }
    void TearDown() override { ::setrlimit(RLIMIT_NOFILE, &before); }

    [[nodiscard]] std::uint64_t jobs(const JobCost& cost) const {
        return jobs_within_limits(cost, host.roots());
    }
};

TEST_F(JobLimits, TheAvailableMemoryIsTheLeastOfTheHostAndEachCgroup) {
    EXPECT_FALSE(available_memory(host.roots()));
    host.write("proc/meminfo", "MemTotal: 900 kB\nMemAvailable: 8 kB\n");
    EXPECT_EQ(available_memory(host.roots()), 8192U);

    host.mounts("1 1 0:1 / " + host.roots().sys + " rw - cgroup2 none rw\n");
    host.write("proc/self/cgroup", "2:memory:/pod\n0::/pod/app\n");
    host.write("sys/pod/app/cgroup.procs", "");
    host.write("sys/pod/app/memory.max", "max\n");
    host.write("sys/pod/memory.max", "7000\n");
    host.write("sys/pod/memory.stat", "anon 1000\nfile 5000\nshmem 500\ntotal_rss 9000\n");
    EXPECT_EQ(available_memory(host.roots()), 5500U);
    host.write("sys/pod/app/memory.high", "4096\n");
    EXPECT_EQ(available_memory(host.roots()), 4096U);

    host.mounts("1 1 0:1 / " + host.roots().sys + " rw - cgroup none rw,memory\n");
    host.write("sys/pod/cgroup.procs", "");
    host.write("sys/pod/memory.limit_in_bytes", "7000\n");
    EXPECT_EQ(available_memory(host.roots()), 0U);
}

TEST_F(JobLimits, EachResourceBoundsTheJobsButOneAlwaysRuns) {
    const std::uint64_t two = std::min<std::uint64_t>(2, usable_cores());
    host.write("proc/meminfo", "MemAvailable: 1048576 kB\n");
    EXPECT_EQ(jobs({.memory_mib = 1, .descriptors = 1, .jobs_max = 2}), two);
    EXPECT_EQ(jobs({.jobs_max = 1}), 1U);
    EXPECT_EQ(jobs({.memory_mib = 512}), two);
    EXPECT_EQ(jobs({.memory_mib = 513}), 1U);
    EXPECT_EQ(jobs({.memory_mib = 2000}), 1U);

    const JobCost overlay{.descriptors = 100, .descriptors_per_mount = 10};
    EXPECT_EQ(jobs(overlay), two);
    host.mounts("1 1 8:1 / / rw - ext4 /dev/a rw\n2 1 8:2 / /b rw - ext4 /dev/b rw\n");
    EXPECT_EQ(jobs(overlay), 1U);
    raise_descriptor_limit();
    EXPECT_GE(jobs(overlay), two);
}

TEST_F(JobLimits, AChildHasTheUsersLimitHoweverManyFilesWeHold) {
    EXPECT_EQ(raise_descriptor_limit(), before.rlim_max);
    EXPECT_EQ(raise_descriptor_limit(), before.rlim_max);
    std::vector<UniqueFd> held;
    while (held.size() < 400)
        ASSERT_TRUE(held.emplace_back(::dup(STDERR_FILENO)));
    const auto ended = process::run({.argv = {"sh", "-c", "ulimit -Sn"}});
    ASSERT_TRUE(ended);
    EXPECT_EQ(ended->out, "300\n");
}

} // namespace promtact::job_limits_test
