// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <fstream>
#include <map>

#include <sys/inotify.h>

#include <gmock/gmock.h>

#include <promtact/base/choice.h>
#include <promtact/base/unique_fd.hpp>
#include <promtact/gates/disk_verdict.hpp>
#include <promtact/gates/runner.hpp>

#include "confined.hpp"
#include "declarations_internal.hpp"
#include "framework/limits/checklist_internal.hpp"
#include "framework/limits/rules_internal.hpp"
#include "temporary_directory.hpp"

namespace promtact::gates::host_health {
namespace {

using ::testing::HasSubstr;
constexpr std::uint64_t ms = 1'000'000;

Host healthy() {
    return {
        .settings = {.memory_bytes = 4 * gibibyte, .swap_bytes = 0, .swappiness = 60},
        .limits = {.room = {20 * gibibyte, 100'000}, .cpus = 2},
        .seen = {
            .watched_ns = 10'000 * ms,
            .disk_stall_ns = ms,
            .cpu_share_ppm = 990'000,
            .steal_ppm = 0,
            .throttled_ppm = 0,
            .swap_in_per_second = 0,
            .memory_stall_ppm = 0,
            .clock_read_ns = 25,
            .synchronised = true}};
}

using Objections = std::map<std::string, CheckResult>;

// Each change to a healthy host must alter the row that it names, and no other.
void expect_each(CheckResult result, const std::multimap<std::string, void (*)(Host&)>& changes) {
    for (const auto& [id, change] : changes) {
        Host host = healthy();
        change(host);
        const std::vector<Check> checks = check_host(host);
        Objections found;
        for (const Check& check : checks) {
            if (check.result == CheckResult::pass) continue;
            found[check.id] = check.result;
            EXPECT_NE(result == CheckResult::not_run ? check.detail : check.remedy, "") << id;
        }
        EXPECT_EQ(found, (Objections{{id, result}}));
        EXPECT_EQ(checklist_report(checks).verdict == Verdict::fail, result == CheckResult::fail);
    }
}

TEST(HostHealthRules, HarmFails) {
    expect_each(
        CheckResult::fail,
        {{"host_pause", [](Host& h) { h.seen.lateness.record(250 * ms); }},
         {"light_load_stall", [](Host& h) { h.seen.disk_stall_ns = 250 * ms; }},
         {"cpu_share", [](Host& h) { h.seen.cpu_share_ppm = 149'999; }},
         {"cpu_steal", [](Host& h) { h.seen.steal_ppm = 500'000; }},
         {"swapping", [](Host& h) { h.seen.swap_in_per_second = 4 * mebibyte; }},
         {"clock_cost", [](Host& h) { h.seen.clock_read_ns = 100'000; }},
         {"free_memory", [](Host& h) { h.settings.memory_bytes = 255 * mebibyte; }},
         {"free_memory", [](Host& h) { h.limits.data_bytes = 255 * mebibyte; }},
         {"free_space", [](Host& h) { h.limits.room.bytes = 447 * mebibyte; }},
         {"free_inodes", [](Host& h) { h.limits.room.inodes = 31; }},
         {"file_operations", [](Host& h) { h.limits.file_operations = Error{}; }},
         {"open_files", [](Host& h) { h.limits.descriptors = 255; }},
         {"free_tasks", [](Host& h) { h.limits.tasks = 23; }},
         {"file_size", [](Host& h) { h.limits.file_bytes = 255 * mebibyte; }},
         {"address_space", [](Host& h) { h.limits.address_bytes = 8 * gibibyte; }},
         {"cpu_time", [](Host& h) { h.limits.cpu_seconds = 3600; }}});
}

TEST(HostHealthRules, AVendorsRequirementFailsOnlyItsOwnSystem) {
    const auto refusing = [](void (*change)(Host&)) {
        std::string names;
        for (const SystemRequirements& system : known_systems()) {
            Host host = healthy();
            host.profile = profile_for(system);
            host.filesystem = "xfs";
            change(host);
            if (checklist_report(check_host(host)).verdict == Verdict::fail)
                names += std::string(system.name) + ";";
        }
        return names;
    };
    EXPECT_EQ(refusing([](Host& h) { h.limits.descriptors = 123'880; }), "");
    EXPECT_EQ(refusing([](Host& h) { h.limits.descriptors = 123'879; }), "tikv;");
    EXPECT_EQ(refusing([](Host& h) { h.limits.descriptors = 1955; }), "cockroachdb;tikv;");
    EXPECT_EQ(refusing([](Host& h) { h.limits.cpus = 1; }), "redpanda;");
    EXPECT_EQ(refusing([](Host& h) { h.limits.cpus = 5; }), "redpanda;") << "with 4 GiB";
    EXPECT_EQ(
        refusing([](Host& h) {
            h.limits.cpus = 64;
            h.settings.cpu_quota_ppm = 4'000'000;
        }),
        "");
    EXPECT_EQ(refusing([](Host& h) { h.filesystem = "btrfs"; }), "redpanda;");
    EXPECT_EQ(
        refusing([](Host& h) { h.settings.prerequisites.lacks_sse4_2 = true; }), "tikv;redpanda;");
    EXPECT_EQ(
        refusing([](Host& h) { h.settings.prerequisites.sysctls["fs.aio-max-nr"] = 2053; }),
        "redpanda;");
    EXPECT_EQ(
        refusing([](Host& h) {
            h.filesystem = "nfs4";
            h.limits.mount_options = "rw,soft,proto=tcp";
        }),
        "redpanda;postgres;");
    EXPECT_EQ(refusing([](Host& h) { h.settings.memory_bytes = 2 * gibibyte; }), "redpanda;");
    EXPECT_EQ(
        refusing([](Host& h) { h.settings.memory_bytes = gibibyte / 2; }), "cockroachdb;redpanda;");
}

// Each system that objects to the change of a host that satisfies all vendors, with its row.
std::string vendors_objecting(const std::function<void(Host&, Prerequisites&)>& change) {
    std::string found;
    for (const SystemRequirements& system : known_systems()) {
        Host host = healthy();
        host.profile = profile_for(system);
        host.filesystem = "ext4";
        host.limits.mount_options = "rw,nodelalloc";
        host.settings.prerequisites = {
            .sysctls =
                {{"fs.aio-max-nr", 1'048'576},
                 {"fs.file-max", 1'000'000},
                 {"net.core.somaxconn", 32'768},
                 {"net.ipv4.tcp_syncookies", 0},
                 {"vm.max_map_count", 262'144},
                 {"vm.overcommit_memory", 1}},
            .shared_memory_bytes = 256 * mebibyte};
        change(host, host.settings.prerequisites);
        for (const Check& row : check_vendor_settings(host)) {
            if (row.result == CheckResult::pass) continue;
            EXPECT_EQ(row.result, CheckResult::warning) << row.id;
            found += host.profile.name + " " + row.id + ";";
        }
    }
    return found;
}

TEST(HostHealthRules, AVendorsAdviceWarnsOnlyItsOwnSystem) {
    const auto of_sysctl = [](const char* name, std::uint64_t value) {
        return vendors_objecting([&](Host&, Prerequisites& has) { has.sysctls[name] = value; });
    };
    EXPECT_EQ(of_sysctl("vm.overcommit_memory", 0), "");
    EXPECT_EQ(of_sysctl("vm.overcommit_memory", 2), "tikv sysctl_vm_overcommit_memory;");
    EXPECT_EQ(of_sysctl("vm.max_map_count", 65'530), "kafka sysctl_vm_max_map_count;");
    EXPECT_EQ(of_sysctl("fs.aio-max-nr", 2054), "redpanda sysctl_fs_aio_max_nr;");
    EXPECT_EQ(of_sysctl("net.core.somaxconn", 4096), "tikv sysctl_net_core_somaxconn;");
    EXPECT_EQ(of_sysctl("net.ipv4.tcp_syncookies", 1), "tikv sysctl_net_ipv4_tcp_syncookies;");
    EXPECT_EQ(
        of_sysctl("fs.file-max", 149'999),
        "cockroachdb sysctl_fs_file_max;tikv sysctl_fs_file_max;");
    const std::pair<const char*, void (*)(Host&, Prerequisites&)> changes[] = {
        {"tikv mount_options;", [](auto& host, auto&) { host.limits.mount_options = "rw"; }},
        {"tikv stack_size;", [](auto& host, auto&) { host.limits.stack_bytes = 8 * mebibyte; }},
        {"tikv selinux;", [](auto&, auto& has) { has.selinux_enforces = true; }},
        {"kafka tmp_exec;", [](auto&, auto& has) { has.tmp_is_noexec = true; }},
        {"postgres shared_memory;", [](auto&, auto& has) { has.shared_memory_bytes = 64 << 20; }},
        {"postgres shared_memory;", [](auto&, auto& has) { has.shared_memory_bytes.reset(); }},
        {"postgres huge_page_limit;", [](auto&, auto& has) { has.huge_page_trap_bytes = 0; }},
        {"postgres remove_ipc;", [](auto&, auto& has) { has.logind_removes_postgres_ipc = true; }}};
    for (const auto& [objections, change] : changes)
        EXPECT_EQ(vendors_objecting(change), objections);
}

TEST(HostHealthRules, PostgresAllowsNoLongStallAndIsNotToldOfEtcd) {
    Host host = healthy();
    host.profile =
        profile_for(*std::ranges::find(known_systems(), "postgres", &SystemRequirements::name));
    host.seen.lateness.record(1000 * ms);
    EXPECT_EQ(check_host(host).front().result, CheckResult::fail);
    const LatencyLimit limit = latency_limit(host.profile);
    EXPECT_EQ(limit.stall_ns, 1000 * ms);
    EXPECT_THAT(limit.met + limit.missed, ::testing::Not(HasSubstr("etcd")));
    host.profile.set_election_timeout(2000 * ms);
    EXPECT_EQ(host.profile.stall_ns(), 500 * ms);
}

TEST(HostHealthRules, KafkaAndPostgresAdviseTheirOwnLimitOfOpenFiles) {
    const auto result = [](const char* name, std::uint64_t descriptors) {
        Host host = healthy();
        host.profile =
            profile_for(*std::ranges::find(known_systems(), name, &SystemRequirements::name));
        host.limits.descriptors = descriptors;
        const std::vector<Check> checks = check_host(host);
        return std::ranges::find(checks, "open_files", &Check::id)->result;
    };
    EXPECT_EQ(result("kafka", 100'000), CheckResult::pass);
    EXPECT_EQ(result("kafka", 99'999), CheckResult::warning);
    EXPECT_EQ(result("postgres", 1000), CheckResult::pass);
    EXPECT_EQ(result("postgres", 999), CheckResult::warning);
}

TEST(HostHealthRules, WhatIsOnlyUnwiseWarns) {
    expect_each(
        CheckResult::warning,
        {{"link_carrier", [](Host& h) { h.carrier_losses["eno1"] = 1; }},
         {"host_pause", [](Host& h) { h.seen.lateness.record(249 * ms); }},
         {"cpu_share", [](Host& h) { h.seen.cpu_share_ppm = 150'000; }},
         {"cpu_steal", [](Host& h) { h.seen.steal_ppm = 100'000; }},
         {"cpu_throttling", [](Host& h) { h.seen.throttled_ppm = 500'000; }},
         {"cpu_limit", [](Host& h) { h.settings.cpu_quota_ppm = 1'500'000; }},
         {"cpu_limit", [](Host& h) { h.limits.cpus = 1; }},
         {"free_memory", [](Host& h) { h.settings.memory_bytes = 256 * mebibyte; }},
         {"memory_pressure", [](Host& h) { h.seen.memory_stall_ppm = 50'000; }},
         {"swapping", [](Host& h) { h.seen.swap_in_per_second = mebibyte; }},
         {"swappiness", [](Host& h) { h.settings.swap_bytes = gibibyte; }},
         {"free_space", [](Host& h) { h.limits.room.bytes = 448 * mebibyte; }},
         {"open_files", [](Host& h) { h.limits.descriptors = 1024; }},
         {"file_size", [](Host& h) { h.limits.file_bytes = gibibyte; }},
         {"clock_cost", [](Host& h) { h.seen.clock_read_ns = 500; }},
         {"clock_cost", [](Host& h) { h.settings.clock_source = "hpet"; }},
         {"clock_step", [](Host& h) { h.seen.clock_step_ns = 100 * ms; }},
         {"time_sync", [](Host& h) { h.seen.synchronised = false; }},
         {"io_limit", [](Host& h) { h.settings.io_limit = "wiops=100"; }},
         {"cpu_governor", [](Host& h) { h.settings.governor = "powersave"; }},
         {"huge_pages", [](Host& h) { h.settings.huge_pages = "always"; }}});
}

TEST(HostHealthRules, WhatWasNotSeenDoesNotPass) {
    expect_each(
        CheckResult::unknown, {{"host_pause", [](Host& h) { h.seen.watched_ns = 9999 * ms; }}});
    expect_each(
        CheckResult::not_run, {{"cpu_steal", [](Host& h) { h.seen.steal_ppm.reset(); }},
                               {"free_memory", [](Host& h) { h.settings.memory_bytes.reset(); }},
                               {"free_inodes", [](Host& h) { h.limits.room.inodes.reset(); }},
                               {"time_sync", [](Host& h) { h.seen.synchronised.reset(); }}});
}

TEST(HostHealthRules, APauseNamesItsCause) {
    Host host = healthy();
    host.seen.lateness.record(900 * ms);
    EXPECT_THAT(check_host(host).front().detail, HasSubstr("the disk is not the cause"));
    host.seen.steal_ppm = 400'000;
    EXPECT_THAT(check_host(host).front().detail, HasSubstr("hypervisor"));
    host.seen.throttled_ppm = 900'000;
    EXPECT_THAT(check_host(host).front().detail, HasSubstr("quota"));
}

TEST(HostHealthRules, APauseDuringAWriteIsNotBlamedOnTheDisk) {
    Histogram latency;
    latency.record(ms);
    GateRecord record{.id = "durable_write_file", .verdict = Verdict::pass};
    record.measurements = {
        {"durable_write_latency", "ns", "", latency},
        {"slowest_write", "ns", "", Scalar{2000 * ms}},
        {"slowest_write_pause", "ns", "", Scalar{1990 * ms}}};
    const HostVerdict verdict = host_verdict({.records = {record}});
    EXPECT_EQ(verdict.overall().answer, Fitness::no);
    EXPECT_EQ(verdict.disk.answer, Fitness::unknown);
    EXPECT_THAT(verdict.overall().reason, HasSubstr("The host pauses"));
}

TEST(HostHealthWatch, CoversBothWatchesAfterAGapThatCouldHideAStall) {
    using namespace std::chrono_literals;
    EXPECT_EQ(watch_length({.duration = 15s}, 100s), 15s);
    EXPECT_EQ(watch_length({.duration = 15s, .watched_until = 100s}, 100s + 999ms), 15s);
    EXPECT_EQ(watch_length({.duration = 15s, .watched_until = 100s}, 101s), 30s);
    EXPECT_EQ(watch_length({.duration = 30s, .watched_until = 100s}, 101s), 40s);
    EXPECT_EQ(watch_length({.duration = 60s}, 100s), 40s);
    EXPECT_EQ(watch_length({.duration = 0s, .watched_until = 100s}, 200s), 0s);
}

TEST(VolumeRoom, TheTightestQuotaCounts) {
    VolumeRoom room{.bytes = gibibyte};
    dqblk quota{};
    room.apply(quota);
    EXPECT_EQ(room.bytes, gibibyte);
    EXPECT_EQ(room.inodes, std::nullopt);

    quota.dqb_bsoftlimit = 100 << 10;
    quota.dqb_bhardlimit = 200 << 10;
    quota.dqb_curspace = 30 * mebibyte;
    quota.dqb_isoftlimit = 10;
    quota.dqb_curinodes = 11;
    room.apply(quota);
    EXPECT_EQ(room.bytes, 70 * mebibyte);
    EXPECT_EQ(room.inodes, 0U);
}

class HostReadings : public ::testing::Test {
  protected:
    void put(const std::string& name, const std::string& text) {
        std::filesystem::create_directories((top_.path() / name).parent_path());
        std::ofstream(top_.path() / name) << text << '\n';
    }
    void join(const std::string& mount, const std::string& membership) {
        put("proc/self/mountinfo", "1 1 0:9 / " + (top_ / "cg").string() + " rw - " + mount);
        put("proc/self/cgroup", "9:name=systemd:/other\n" + membership);
        put("proc/meminfo", "MemAvailable:    8388608 kB\nSwapTotal:    1024 kB");
        put("cg/pod/db/cgroup.procs", "1");
    }

    test_support::TemporaryDirectory top_{};
    SystemRoots roots_{top_ / "sys", top_ / "proc"};
};

TEST_F(HostReadings, Version2LimitsOfAncestorsCount) {
    join("cgroup2 cgroup2 rw", "0::/pod/db");
    put("cg/pod/db/cpu.max", "max 100000");
    put("cg/pod/cpu.max", "25000 50000");
    put("cg/pod/cpu.stat", "nr_throttled 3\nthrottled_usec 7");
    put("cg/pod/db/memory.max", "max");
    put("cg/pod/memory.high", "1000");
    put("cg/pod/memory.stat", "anon_thp 1\nanon 300\nfile 600\nshmem 50");
    put("cg/pod/io.max", "8:16 wiops=1\n8:1 rbps=max wiops=100");

    const Settings settings = read_settings({{8, 1}}, roots_);
    EXPECT_EQ(settings.cpu_quota_ppm, 500'000U);
    EXPECT_EQ(settings.memory_bytes, 650U);
    EXPECT_EQ(settings.swap_bytes, mebibyte);
    EXPECT_EQ(settings.io_limit, "rbps=max wiops=100");
    EXPECT_EQ(read_counters(roots_).throttled_ns, 7000U);
}

TEST_F(HostReadings, AVersion1ContainerSeesItsGroupAtTheTop) {
    join("cgroup cgroup rw,cpu,memory,blkio", "3:cpu,memory,blkio:/docker/1");
    put("cg/cpu.cfs_quota_us", "10000");
    put("cg/cpu.cfs_period_us", "100000");
    put("cg/cpu.stat", "throttled_time 7");
    put("cg/memory.limit_in_bytes", "9223372036854771712");
    put("cg/memory.stat", "hierarchical_memory_limit 1000\ntotal_rss 300");
    put("cg/blkio.throttle.write_iops_device", "8:1 100");

    const Settings settings = read_settings({{8, 1}}, roots_);
    EXPECT_EQ(settings.cpu_quota_ppm, 100'000U);
    EXPECT_EQ(settings.memory_bytes, 700U);
    EXPECT_EQ(settings.io_limit, "write_iops=100");
    EXPECT_EQ(read_counters(roots_).throttled_ns, 7U);
}

TEST_F(HostReadings, HugePagesAreATrapOnlyIfMoreCanBeReservedThanUsed) {
    const auto trap = [&] { return read_prerequisites(roots_, top_.path()).huge_page_trap_bytes; };
    join("cgroup2 cgroup2 rw", "0::/pod/db");
    put("cg/pod/hugetlb.2MB.max", "0");
    EXPECT_EQ(trap(), std::nullopt) << "the host has none";
    put("sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages", "512");
    EXPECT_EQ(trap(), 0U);
    put("cg/pod/hugetlb.2MB.rsvd.max", "0");
    EXPECT_EQ(trap(), std::nullopt);
}

TEST_F(HostReadings, LogindSparesASystemUserAndObeysItsOption) {
    const auto removes = [&] {
        return read_prerequisites(roots_, top_.path()).logind_removes_postgres_ipc;
    };
    put("etc/passwd", "root:x:0:0::/root:/bin/sh\npostgres:x:1001:1001::/:/bin/sh");
    EXPECT_FALSE(removes()) << "logind does not run";
    put("run/systemd/seats/seat0", "");
    put("etc/systemd/logind.conf", "[Login]\n#RemoveIPC=yes");
    EXPECT_TRUE(removes());
    put("etc/systemd/logind.conf.d/database.conf", "[Login]\nRemoveIPC=no");
    EXPECT_FALSE(removes());
    put("etc/systemd/logind.conf.d/database.conf", "");
    put("etc/passwd", "postgres:x:105:1001::/:/bin/sh");
    EXPECT_FALSE(removes());
}

TEST_F(HostReadings, TakesStealSwapAndPressureFromProc) {
    put("proc/stat", "cpu  1 2 4 8 16 32 64 128 256 512\ncpu0 1 1 1 1 1 1 1 1");
    put("proc/vmstat", "pswpin 5\npswpout 6");
    put("proc/pressure/memory", "some avg10=0.00 total=42\nfull avg10=0.00 total=41");

    const Counters counters = read_counters(roots_);
    EXPECT_EQ(counters.steal_ticks, 128U);
    EXPECT_EQ(counters.running_ticks, 231U);
    EXPECT_EQ(counters.swapped_in_pages, 5U);
    EXPECT_EQ(counters.memory_stall_us, 42U);
    EXPECT_EQ(counters.throttled_ns, std::nullopt);
}

TEST_F(HostReadings, DamagedFilesNeverAddMemory) {
    constexpr std::string_view letters = "001 \n:/-m";
    for (std::uint64_t seed = 0; seed < 100; ++seed) {
        std::string text;
        for (std::uint64_t i = 0; i < seed % 12; ++i) {
            const std::uint64_t choice = promtact_choose(seed, PROMTACT_PURPOSE_WORKLOAD, i, 0);
            text += letters[choice % letters.size()];
        }
        join("cgroup2 cgroup2 rw", "0::" + text);
        put("cg/cpu.max", text);
        put("cg/memory.max", text);
        put("cg/memory.stat", "anon 1" + text);
        EXPECT_LE(read_settings({}, roots_).memory_bytes.value(), 8 * gibibyte) << "seed " << seed;
    }
}

TEST(HostHealthGate, ItsControlFailsForThePauseAndLeavesNothing) {
    const test_support::TemporaryDirectory directory;
    // In a child, so that a shell does not see its job stop.
    const std::string reason = test_support::in_child([&] {
        const GateOptions options{.directory = directory.path()};
        const auto report = run_host_health(GateContext(options, true, {}));
        return report ? report->reason : report.error().context;
    });

    EXPECT_THAT(reason, ::testing::StartsWith("Longest scheduling pause"));
    EXPECT_THAT(directory.names(), ::testing::IsEmpty());
}

// Such I/O would wait out a stall, which the watch then misses.
TEST(HostHealthGate, DoesNotTouchTheDiskBeforeItsWatch) {
    const test_support::TemporaryDirectory directory;
    const UniqueFd events{::inotify_init1(IN_NONBLOCK | IN_CLOEXEC)};
    ASSERT_GE(::inotify_add_watch(events.get(), directory.path().c_str(), IN_OPEN), 0);
    const auto opened = [&] {
        std::array<char, 4096> buffer{};
        return ::read(events.get(), buffer.data(), buffer.size()) > 0;
    };
    std::optional<bool> early;
    const auto on_step = [&](std::string_view step) {
        if (step == "watch for pauses") early = opened();
    };
    const GateOptions options{.directory = directory.path()};

    ASSERT_TRUE(run_host_health(GateContext(options, false, on_step)));
    EXPECT_EQ(early, false);
    EXPECT_TRUE(opened());
}

} // namespace
} // namespace promtact::gates::host_health
