// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <csignal>
#include <fstream>
#include <iterator>
#include <string>
#include <vector>

#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/host/kernel_text.hpp>
#include <promtact/gates/host_facts.hpp>
#include <promtact/gates/temp_directory.hpp>

#include "disk_users_internal.hpp"
#include "host_text_internal.hpp"

namespace promtact::gates {
namespace {

using testing::HasSubstr;
using testing::Not;

std::string read(const char* path) {
    std::ifstream file(path);
    return {std::istreambuf_iterator<char>(file), std::istreambuf_iterator<char>()};
}

TEST(DiskUsers, AProcessThatExitsDuringTheScanHidesNothing) {
    std::vector<void*> mappings(100);
    for (void*& at : mappings)
        at = ::mmap(nullptr, 1, PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    const bool privileged = disk_users::shows_its_files(::getpid());
    for (int round = 0; privileged && round < 100; ++round) {
        const pid_t child = ::fork();
        ASSERT_GE(child, 0);
        if (child == 0) ::_exit(::usleep(500));
        siginfo_t ended{};
        while (ended.si_pid == 0) {
            EXPECT_TRUE(disk_users::shows_its_files(child));
            ASSERT_EQ(::waitid(P_PID, static_cast<id_t>(child), &ended, WEXITED | WNOHANG), 0);
        }
    }
    for (void* at : mappings)
        ::munmap(at, 1);
    if (!privileged) GTEST_SKIP() << "only root can follow the links of mapped files";
}

TEST(DiskUsers, SteadySyncsOrLoadCountButSystemLogsAndAPassingBurstDoNot) {
    using disk_users::Load;
    using disk_users::Use;
    const auto use = [](Load load, std::size_t period, std::size_t at = 0, std::size_t end = 999) {
        return disk_users::watch_use(
            [&] { return ++at % period == 0 && at < end ? load : Load{}; });
    };
    for (std::size_t phase = 0; phase < 50; ++phase) {
        for (std::size_t period = 1; period <= 20; ++period)
            EXPECT_EQ(use({.synced = true}, period, phase), Use::syncs);
        EXPECT_EQ(use({.synced = true}, 25, phase), Use::rests);
    }
    EXPECT_EQ(use({.bytes = 50'000'000, .synced = true}, 1, 0, 50), Use::rests);
    EXPECT_EQ(use({.requests = 49, .bytes = 999'999, .busy_ms = 29}, 1), Use::rests);
    for (const Load load : {Load{.requests = 50}, Load{.bytes = 1'000'000}, Load{.busy_ms = 30}})
        EXPECT_EQ(use(load, 1), Use::heavy);
}

// Not every kernel that runs the tests has device-mapper or NVMe.
TEST(DiskUsers, VolumesAndNamespacesShareTheDiskBelowThem) {
    namespace fs = std::filesystem;
    const auto sys = TempDirectory::create(fs::temp_directory_path());
    ASSERT_TRUE(sys);
    const fs::path block = sys->path() / "class/block";
    for (const char* name : {"sda", "sdb", "sdc", "dm-0", "dm-1", "md0", "nvme0n1", "nvme0n2"}) {
        fs::create_directories(block / name);
        std::ofstream(block / name / "dev") << "1:1";
        std::ofstream(block / name / "size") << "8";
    }
    for (const char* path :
         {"dm-0/slaves/sda", "dm-1/slaves/md0", "md0/slaves/sda", "md0/slaves/sdb",
          "nvme0n1/device", "../../fs/btrfs/id/devices/sdc", "../../fs/btrfs/id/devices/nvme0n1"})
        fs::create_directories((block / path).lexically_normal());
    fs::create_symlink(block / "nvme0n1/device", block / "nvme0n2/device");
    const SystemRoots roots{.sys = sys->path()};

    EXPECT_TRUE(disk_users::share_a_disk("dm-0", "dm-1", roots));
    EXPECT_TRUE(disk_users::share_a_disk("nvme0n2", "sdc", roots));
    EXPECT_FALSE(disk_users::share_a_disk("dm-0", "sdb", roots));
    EXPECT_FALSE(disk_users::share_a_disk("dm-1", "sdc", roots));
}

TEST(HostFacts, SurviveTheirOwnText) {
    const HostFacts facts = collect_host_facts("test-host", "/tmp");
    const std::string text = to_json(facts);
    const Result<HostFacts> back = host_facts_from_json(text, "host.json");
    ASSERT_TRUE(back) << back.error().context;
    EXPECT_EQ(to_json(*back), text);
}

TEST(HostFacts, FillEveryTextWithAnAnswerOrUnknown) {
    const std::string text = to_json(collect_host_facts("", "/tmp"));
    EXPECT_THAT(text, Not(HasSubstr("\": \"\"")));
}

TEST(HostFacts, NeverNameTheMachine) {
    const std::string text = to_json(collect_host_facts("test-host", "/"));
    std::array<char, 256> name{};
    ASSERT_EQ(::gethostname(name.data(), name.size()), 0);
    for (std::string secret :
         {std::string(name.data()), read("/etc/machine-id"),
          read("/proc/sys/kernel/random/boot_id"), read("/sys/class/dmi/id/product_serial")}) {
        while (!secret.empty() && secret.back() == '\n')
            secret.pop_back();
        if (secret.size() < 8) continue; // too short to tell from ordinary words
        EXPECT_THAT(text, Not(HasSubstr(secret)));
    }
}

TEST(HostFacts, DescribeTheKernelThatRuns) {
    const HostFacts facts = collect_host_facts("x", "/tmp");
    std::string release = read("/proc/sys/kernel/osrelease");
    release.pop_back();
    EXPECT_EQ(facts.kernel.release, release);
    EXPECT_GE(facts.machine.cpus, 1U);
    EXPECT_GT(facts.machine.memory_bytes, 1U << 20);
}

TEST(HostFacts, SeeThatAMemoryFilesystemHasNoDevice) {
    const StorageFacts facts = collect_storage_facts("/dev/shm");
    if (facts.filesystem != "tmpfs") GTEST_SKIP() << "needs a tmpfs at /dev/shm";
    EXPECT_EQ(facts.device, "none");
    EXPECT_EQ(facts.journal, "no");
}

TEST(HostFacts, DescribeTheNearestExistingFolder) {
    EXPECT_EQ(
        collect_storage_facts("/tmp/promtact-does-not-exist/below").filesystem,
        collect_storage_facts("/tmp").filesystem);
}

TEST(HostName, AcceptsRealHostNamesAndNoPath) {
    for (const std::string_view good : {"a", "vm-amd-epyc-2cpu", "host1", "DB_1.eu.example.com"})
        EXPECT_TRUE(check_host_name(good)) << good;
    for (const std::string_view bad : {"", "-a", "a-", ".a", "a/b", "..", "a b", "h\xC3\xA9"})
        EXPECT_FALSE(check_host_name(bad)) << bad;
    EXPECT_FALSE(check_host_name(std::string(254, 'a')));
}

TEST(HostName, DefaultIsMadeOfVirtualisationAndProcessor) {
    MachineFacts machine;
    machine.container = "none";
    machine.hypervisor = "kvm";
    machine.cpu_model = "AMD EPYC";
    machine.cpus = 2;
    EXPECT_EQ(default_host_name(machine), "vm-amd-epyc-2cpu");
    machine.hypervisor = "none";
    machine.cpu_model = "Intel(R) Xeon(R) CPU E5-2670 0 @ 2.60GHz";
    machine.cpus = 16;
    EXPECT_EQ(default_host_name(machine), "metal-intel-xeon-e5-2670-0-16cpu");
    machine.cpu_model = "---";
    EXPECT_TRUE(check_host_name(default_host_name(machine)));
}

TEST(HostFacts, NameX86AndArm64Processors) {
    EXPECT_EQ(cpu_model_of("model\t: 17\nmodel name\t: AMD EPYC\n"), "AMD EPYC");
    EXPECT_EQ(cpu_model_of("CPU implementer\t: 0x41\nCPU part\t: 0xd0c\n"), "ARM Neoverse-N1");
    EXPECT_EQ(cpu_model_of("CPU implementer\t: 0xc0\nCPU part\t: 0xd0c\n"), "Ampere part 0xd0c");
    EXPECT_EQ(cpu_vendor_of(""), "unknown");
}

} // namespace
} // namespace promtact::gates
