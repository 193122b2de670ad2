// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <filesystem>
#include <fstream>

#include <gmock/gmock.h>

#include <promtact/base/bytes.hpp>
#include <promtact/base/choice.h>
#include <promtact/base/text/format.hpp>

#include "declarations_internal.hpp"
#include "fake_system.hpp"
#include "framework/host/disk_users_internal.hpp"
#include "framework/limits/checklist_internal.hpp"
#include "hardware_health/rules_internal.hpp"
#include "support/storage/flush_evidence_internal.hpp"
#include "support/storage/storage_gate_test_internal.hpp"
#include "temporary_directory.hpp"

namespace promtact::gates::hardware_health {
namespace {

using ::testing::HasSubstr;
using Cause = Unread::Cause;

Check find_row(const Hardware& hardware, std::string_view id, const Profile& profile = {}) {
    for (const Check& check : check_hardware(hardware, profile))
        if (check.id == id) return check;
    return {.value = "no row"};
}

Check drive_row(std::uint8_t warning, std::uint8_t used = 0, bool gets_writes = true) {
    const Drive drive{"nvme1n1", gets_writes, nvme::Health{warning, used}};
    return find_row({.drives = {{.name = "nvme0n1"}, drive}}, "hardware_drive");
}

TEST(HardwareRules, ADriveFailsOnlyForWhatCanLoseOrRefuseAWrite) {
    for (unsigned bits = 0; bits < 256; ++bits) {
        const auto warning = static_cast<std::uint8_t>(bits);
        const auto fails = [&](unsigned harmful, CheckResult otherwise) {
            return (bits & harmful) != 0 ? CheckResult::fail : otherwise;
        };
        EXPECT_EQ(drive_row(warning, 99).result, fails(0x1d, CheckResult::pass)) << bits;
        EXPECT_EQ(drive_row(warning, 100).result, fails(0x19, CheckResult::warning)) << bits;
    }
    const Check failing = drive_row(0x10);
    EXPECT_EQ(failing.value, "nvme1n1 is failing");
    EXPECT_THAT(failing.detail, HasSubstr("power-loss backup"));
    EXPECT_THAT(failing.remedy, HasSubstr("replace"));
    EXPECT_EQ(drive_row(0x10, 0, false).result, CheckResult::warning) << "a spare holds no data";
}

TEST(HardwareRules, AHiddenDriveIsNoPassAndHidesNoFault) {
    const Drive denied{"nvme0n1", true, Unread{Cause::needs_root, "only root"}, true};
    Hardware hardware{.drives = {denied, {.name = "nvme1n1"}}};
    EXPECT_EQ(find_row(hardware, "hardware_drive").result, CheckResult::not_run);
    EXPECT_THAT(find_row(hardware, "hardware_drive").detail, HasSubstr("only root"));
    EXPECT_EQ(find_row(hardware, "hardware_heat").value, "nvme0n1 has an alarm");

    hardware.drives = {denied, {"nvme1n1", true, nvme::Health{0x0a}}};
    EXPECT_EQ(find_row(hardware, "hardware_drive").result, CheckResult::fail);
    EXPECT_EQ(find_row(hardware, "hardware_heat").result, CheckResult::warning);
    EXPECT_THAT(find_row(hardware, "hardware_heat").value, HasSubstr("; nvme1n1"));
}

TEST(HardwareRules, ADriveThatNeverReportsLeavesTheOthersTheirAnswer) {
    for (const Cause cause : {Cause::virtual_disk, Cause::behind_adapter}) {
        const Hardware mixed{.drives = {{"sda", true, Unread{cause}}, {.name = "nvme0n1"}}};
        EXPECT_EQ(find_row(mixed, "hardware_drive").result, CheckResult::pass);
        EXPECT_EQ(find_row(mixed, "hardware_other_drives").id, "hardware_other_drives");
        EXPECT_EQ(find_row(mixed, "hardware_other_drives").result, CheckResult::not_run);
        EXPECT_EQ(unread_drive_parameters(mixed).empty(), cause == Cause::virtual_disk);
    }
}

// A pass or a warning in that row would clear the earlier failure of the unread drive.
TEST(HardwareRules, AnUnreadDriveClearsNothingAndIsNamedWithItsRemedy) {
    for (const auto& [cause, remedy] :
         {std::pair{Cause::needs_root, "as root"},
          {Cause::needs_smartctl, "install smartmontools"},
          {Cause::asleep, "awake"},
          {Cause::smart_off, "--smart=on"},
          {Cause::error, "smartctl -a /dev/sda"}}) {
        const Drive worn{"nvme0n1", true, nvme::Health{.percent_used = 120}};
        Hardware hardware{.drives = {{"sda", true, Unread{cause}}, worn}};
        EXPECT_EQ(find_row(hardware, "hardware_drive").result, CheckResult::not_run);
        EXPECT_EQ(find_row(hardware, "hardware_other_drives").value, "nvme0n1 is worn");
        const std::vector<Parameter> unread = unread_drive_parameters(hardware);
        ASSERT_EQ(unread.size(), 2U);
        EXPECT_EQ(std::get<std::string>(unread[0].value), "sda");
        EXPECT_THAT(std::get<std::string>(unread[1].value), HasSubstr(remedy));

        hardware.drives[0].gets_writes = false;
        EXPECT_EQ(find_row(hardware, "hardware_drive").value, "nvme0n1 is worn") << "a spare";
        EXPECT_TRUE(unread_drive_parameters(hardware).empty());
    }
}

// None of these logs has a critical warning.
TEST(HardwareRules, MediaErrorsWearAndLowSpareWarn) {
    const auto detail = [](std::uint16_t kelvins, std::uint8_t spare, std::uint8_t threshold,
                           std::uint8_t used, std::uint64_t errors) -> std::string {
        std::array<std::byte, nvme::health_log_bytes> page{};
        store_le<std::uint16_t>(page, 1, kelvins);
        store_le<std::uint8_t>(page, 3, spare);
        store_le<std::uint8_t>(page, 4, threshold);
        store_le<std::uint8_t>(page, 5, used);
        store_le<std::uint64_t>(page, 48, 12'345); // data units written
        store_le<std::uint64_t>(page, 160, errors);
        const auto health = nvme::parse_health(page);
        if (!health) return "no reading";
        const Check row = find_row({.drives = {{"nvme0n1", true, *health}}}, "hardware_drive");
        EXPECT_EQ(row.result, row.detail.empty() ? CheckResult::pass : CheckResult::warning);
        return row.detail;
    };
    EXPECT_EQ(detail(308, 100, 10, 3, 0), "");
    EXPECT_EQ(detail(308, 10, 10, 99, 0), "");
    EXPECT_EQ(detail(323, 0, 0, 0, 0), "") << "QEMU's log";
    EXPECT_EQ(detail(308, 76, 10, 49, 22'641), "nvme0n1 has had 22641 media errors");
    EXPECT_EQ(detail(308, 9, 10, 3, 0), "nvme0n1 has 9 % of its spare blocks left");
    EXPECT_THAT(detail(0, 0, 10, 255, 0), HasSubstr("255 % of its endurance and has 0 % of"));
    EXPECT_EQ(detail(0, 0, 0, 0, 0), "no reading");
}

TEST(HardwareRules, TheSpareBitFailsADriveOnlyWhenNoSpareIsLeft) {
    const auto row = [](std::uint8_t spare) {
        const nvme::Health health{nvme::Health::low_spare, 40, spare, 10};
        return find_row({.drives = {{"nvme0n1", true, health}}}, "hardware_drive");
    };
    EXPECT_EQ(row(9).result, CheckResult::warning);
    EXPECT_EQ(row(9).detail, "nvme0n1 has 9 % of its spare blocks left");
    EXPECT_EQ(row(10).result, CheckResult::warning) << "the drive's own word counts";
    EXPECT_EQ(row(0).result, CheckResult::fail);
}

// The members of smartctl's output that the gate reads.
std::string smartctl_output(const std::string& members) {
    return R"({"smartctl": {"version": [7, 3]}, "device": {"name": "/dev/sda"}, )" + members + "}";
}

TEST(Smartctl, ItsOverallAssessmentDecides) {
    const auto rows = [](int code, const std::string& status) {
        const auto report = parse_smartctl({"sda"}, code, smartctl_output(status));
        const Hardware hardware{.drives = {{"sda", true, report}}};
        return find_row(hardware, "hardware_drive").value + "; " +
               find_row(hardware, "hardware_heat").value;
    };
    const std::string sas = R"("smart_status": {"passed": false, "scsi": )";
    EXPECT_EQ(rows(0, R"("smart_status": {"passed": true})"), "healthy; no row");
    EXPECT_EQ(rows(32, R"("smart_status": {"passed": true})"), "healthy; no row");
    EXPECT_EQ(rows(24, R"("smart_status": {"passed": false})"), "sda is failing; no row");
    EXPECT_EQ(rows(8, sas + R"({"asc": 93, "ascq": 16}})"), "sda is failing; no row");
    const auto of_sense = [&](int code, int qualifier) {
        return rows(8, sas + format_text(R"({{"asc": {}, "ascq": {}}}}})", code, qualifier));
    };
    for (const int heat : {0x01, 0x0a, 0x0b, 0x0c, 0x0d})
        EXPECT_EQ(of_sense(0x0b, heat), "healthy; sda has an alarm") << heat;
    for (const int harmful : {0x03, 0x06, 0x07, 0x14, 0x15})
        EXPECT_EQ(of_sense(0x0b, harmful), "sda is failing; no row") << harmful;
    EXPECT_EQ(of_sense(0x0b, 0x05), "sda reports media errors; no row");
    EXPECT_EQ(of_sense(0x0b, 0x0e), "sda reports humidity beyond its limits; no row");
    EXPECT_EQ(of_sense(0x5d, 0x03), "sda reports few spare blocks; no row");
    EXPECT_EQ(of_sense(0x5d, 0x73), "sda reports the end of its endurance; no row");
}

// Only `behind_adapter` would let the other drive of a mirror clear this one's failure.
TEST(Smartctl, ADriveThatStopsAnsweringIsNotTakenForAVolume) {
    const auto cause = [](const char* vendor, const char* model, int code, const std::string& out) {
        return std::get<Unread>(parse_smartctl({"sda", vendor, model}, code, out)).cause;
    };
    const std::string unopened = R"({"smartctl": {}})";
    EXPECT_EQ(cause("SEAGATE", "ST600MM0006", 2, unopened), Cause::error);
    EXPECT_EQ(cause("HP", "EG0600FBVFP", 2, unopened), Cause::error);
    EXPECT_EQ(cause("ATA", "INTEL SSDSC2KB48", 1, unopened), Cause::error);
    EXPECT_EQ(cause("DELL", "PERC H730P Mini", 2, unopened), Cause::behind_adapter);
    EXPECT_EQ(cause("HP", "LOGICAL VOLUME", 1, unopened), Cause::behind_adapter);
    const std::string no_smart = smartctl_output(R"("smart_support": {"available": false})");
    EXPECT_EQ(cause("SEAGATE", "ST600MM0006", 0, no_smart), Cause::error);
    EXPECT_EQ(cause("AVAGO", "MR9361-8i", 0, no_smart), Cause::behind_adapter);
}

TEST(Smartctl, NothingElseIsAReading) {
    const auto cause = [](int code, const std::string& output) {
        return std::get<Unread>(parse_smartctl({"sda"}, code, output)).cause;
    };
    const std::string ok = smartctl_output(R"("smart_status": {"passed": true})");
    EXPECT_EQ(cause(3, ok), Cause::asleep);
    EXPECT_EQ(
        cause(0, smartctl_output(R"("smart_support": {"available": true, "enabled": false},
                                    "smart_status": {"passed": true})")),
        Cause::smart_off);
    EXPECT_EQ(
        cause(0, smartctl_output(R"("smart_support": {"available": false},
                                    "smart_status": {"passed": true})")),
        Cause::behind_adapter);
    EXPECT_EQ(cause(4, smartctl_output(R"("smart_support": {"available": true})")), Cause::error);
    EXPECT_EQ(cause(0, smartctl_output(R"("smart_status": {"passed": "yes"})")), Cause::error);
    EXPECT_EQ(cause(1, "=======> UNRECOGNIZED OPTION: json"), Cause::error);
    for (std::size_t size = 0; size < ok.size(); ++size)
        EXPECT_EQ(cause(137, ok.substr(0, size)), Cause::error) << size;
}

TEST(Smartctl, IsToldToWakeNoDiskAndIsKilledAtTheDeadline) {
    const test_support::TemporaryDirectory directory;
    const std::string program = directory / "smartctl";
    const auto ask = [&](const std::string& script, std::chrono::milliseconds time) {
        std::ofstream(program) << "#!/bin/sh\n" << script;
        std::filesystem::permissions(program, std::filesystem::perms::owner_all);
        const auto deadline = std::chrono::steady_clock::now() + time;
        return std::get<Unread>(run_smartctl(program, {"sda", "ATA"}, deadline)).detail;
    };
    EXPECT_EQ(
        ask(R"(case "$*" in *"standby,3 --device=sat /dev/sda") exit 3;; esac)",
            std::chrono::minutes{1}),
        "sda is asleep");
    EXPECT_THAT(ask("exec sleep 600", std::chrono::milliseconds{200}), HasSubstr("time"));
}

// The lines are those of `dmsetup status`, for a pool of 4 GiB in blocks of 64 KiB.
Check pool_row_of(const std::string& data, const std::string& mode, const Profile& profile = {}) {
    auto pool = parse_pool_status(
        "0 14/4096 " + data + " - " + mode + " discard_passdown queue_if_no_space - 1024", 8 << 20);
    return find_row({.pools = std::vector{std::move(pool).value_or({})}}, "hardware_pool", profile);
}

TEST(HardwareRules, APoolHasTheLimitsOfFreeSpace) {
    EXPECT_EQ(pool_row_of("32768/65536", "rw").result, CheckResult::pass);
    EXPECT_EQ(pool_row_of("32769/65536", "rw").result, CheckResult::warning);
    EXPECT_EQ(pool_row_of("58368/65536", "rw").result, CheckResult::warning);
    EXPECT_EQ(pool_row_of("58369/65536", "rw").result, CheckResult::fail);
    EXPECT_EQ(
        pool_row_of("0/65536", "rw", {.snapshot_bytes = 4 * gibibyte}).result, CheckResult::fail);
    EXPECT_EQ(pool_row_of("0/65536", "ro").result, CheckResult::fail);
    EXPECT_EQ(pool_row_of("0/65536", "out_of_data_space").result, CheckResult::fail);
    EXPECT_EQ(pool_row_of("0/65536", "rw needs_check").result, CheckResult::warning);
    EXPECT_EQ(pool_row_of("58369/65536", "rw needs_check").result, CheckResult::fail);
    EXPECT_FALSE(parse_pool_status("Fail", 8 << 20)->writable);
    EXPECT_FALSE(parse_pool_status("Error", 8 << 20)->writable);
    EXPECT_EQ(
        find_row({.pools = Error{Errc::denied}}, "hardware_pool").result, CheckResult::not_run);
    EXPECT_EQ(find_row({}, "hardware_pool").value, "no row");
}

TEST(HardwareRules, FullMetadataLeavesAPoolNoRoom) {
    const auto pool = parse_pool_status("0 1015/1024 17854/81920 - rw discard_passdown", 10 << 20);
    ASSERT_TRUE(pool);
    EXPECT_EQ(pool->free_bytes, 0U);
    const Check row = find_row({.pools = std::vector{*pool}}, "hardware_pool");
    EXPECT_EQ(row.result, CheckResult::fail);
    EXPECT_THAT(row.remedy, HasSubstr("metadata"));
}

TEST(HardwareRules, AnArrayOfLvmIsReadFromItsStatus) {
    const auto value = [](const char* type, const char* status) -> std::string {
        const auto array = parse_mapped_array({.name = "r-v", .status = status, .type = type});
        return array ? find_row({.arrays = {*array}}, "hardware_array").value : "no row";
    };
    EXPECT_EQ(value("raid", "raid1 2 AA 1433600/1433600 idle 0 0 -"), "complete");
    EXPECT_EQ(value("raid", "raid1 2 AD 1433600/1433600 idle 0 0 -"), "r-v is degraded");
    EXPECT_EQ(value("raid", "raid1 2 aa 1024/1433600 resync 0 0 -"), "r-v is resyncing");
    EXPECT_EQ(value("raid", "raid5_ls 3 DAD 8/8 idle 0 0 -"), "r-v refuses writes");
    EXPECT_EQ(value("raid", "raid6_zr 5 DADAA 8/8 idle 0 0 -"), "r-v is degraded");
    EXPECT_EQ(value("mirror", "2 253:1 253:2 350/350 1 AA 3 disk 253:0 A"), "complete");
    EXPECT_EQ(value("mirror", "2 253:1 253:2 12/350 1 AA 1 core"), "r-v is resyncing");
    EXPECT_EQ(value("mirror", "2 253:1 253:2 349/350 1 AD 1 core"), "r-v is degraded");
    EXPECT_EQ(value("mirror", "2 253:1 253:2 349/350 1 FD 1 core"), "r-v refuses writes");
    EXPECT_EQ(value("raid", "raid1 2 Aa 1024/1433600 recover 0 0 -"), "r-v is rebuilding a disk");
    EXPECT_EQ(value("raid", "raid1 2 Aa 1024/1433600 frozen 0 0 -"), "r-v is not in sync");
    EXPECT_EQ(value("raid", "raid1 2 AA 8/8 idle 128 0 -"), "complete");
    EXPECT_EQ(value("raid", "raid5_ls 3 AAA 8/8 idle 128 0 -"), "r-v has wrong parity");
    EXPECT_EQ(value("raid", "raid5_ls 3 AAA 4/8 check 0 0 a"), "complete");
    EXPECT_EQ(value("raid", "raid5_ls 3 AAA 8/8 idle 0 0 D"), "r-v refuses writes");
    EXPECT_EQ(value("mirror", "2 253:1 253:2 350/350 1 RA 1 core"), "r-v has failed reads");
    for (const char* log : {"3 disk 253:0 D", "3 disk 253:0 F", "userspace 1 COM_FAILURE"}) {
        const std::string status = std::string("2 253:1 253:2 350/350 1 AA ") + log;
        EXPECT_EQ(value("mirror", status.c_str()), "r-v refuses writes") << log;
    }
    const auto cache = [&](const std::string& end) {
        const std::string start = "8 27/2048 128 7/16384 10 50 3 9 0 7 2 1 writeback 0 smq 0 ";
        return value("cache", (start + end).c_str());
    };
    EXPECT_EQ(cache("rw - "), "complete");
    EXPECT_EQ(cache("rw needs_check "), "r-v has damaged metadata");
    EXPECT_EQ(cache("ro - "), "r-v refuses writes");
    EXPECT_EQ(cache("ro needs_check "), "r-v refuses writes");
    EXPECT_EQ(value("cache", "Error"), "r-v refuses writes");
    EXPECT_EQ(value("cache", "Fail"), "r-v refuses writes");
    EXPECT_EQ(value("writecache", "0 65280 65000 0"), "complete");
    EXPECT_EQ(value("writecache", "-5 65280 65000 0"), "r-v refuses writes");
    EXPECT_EQ(value("linear", ""), "no row");
    EXPECT_EQ(
        find_row({.arrays = {{"md0"}}, .unread_arrays = Error{Errc::denied}}, "hardware_array")
            .result,
        CheckResult::not_run);
}

TEST(HardwareRules, AStatusOfAnUnknownFormIsNoPass) {
    for (const char* type : {"raid", "mirror", "cache", "writecache"}) {
        for (const char* status : {"", "new", "raid1 two AX 8/8 idle", "2 a b 8/8 1 AX 1 core"}) {
            const Array array = parse_mapped_array({.status = status, .type = type}).value();
            EXPECT_EQ(find_row({.arrays = {array}}, "hardware_array").result, CheckResult::not_run)
                << type << ": " << status;
        }
    }
}

TEST(HardwareRules, ADamagedStatusNeverOffersMoreThanThePoolHolds) {
    constexpr std::string_view alphabet = "0123456789/ -rw";
    for (std::uint64_t seed = 0; seed < 5000; ++seed) {
        std::string status = "0 14/4096 300/65536 - rw discard_passdown";
        for (std::uint64_t edit = 0; edit <= seed % 6; ++edit) {
            const std::uint64_t draw = promtact_mix64(seed * 8 + edit);
            status.replace(
                draw % 20, draw >> 8 & 1, draw >> 9 & 3, alphabet[(draw >> 16) % alphabet.size()]);
        }
        EXPECT_LE(parse_pool_status(status, 8 << 20).value_or({}).free_bytes, 4 * gibibyte) << seed;
    }
}

// ext4 on md0, a mirror of sda and nvme7n9, in the form in which sysfs shows it.
class SavedServer : public ::testing::Test {
  protected:
    SavedServer() {
        system_.disk(
            "sda", "4000:0", 1 << 20); // not the number of a real sda, which is never asked
        system_.disk("nvme7n9", "259:99", 1 << 20);
        system_.disk("md0", "9:0", 1 << 20);
        for (const std::string disk : {"sda", "nvme7n9"}) {
            system_.stack(disk, "md0");
            set(disk + "/mq/0", "");
            set(disk + "/stat", "0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0");
            set(disk + "/queue/write_cache", "write through");
        }
        set("md0/md/degraded", "0");
        set("md0/md/sync_action", "idle");
        system_.write("sys/fs/ext4/md0/errors_count", "0\n");
        system_.write("proc/meminfo", "MemTotal: 9 kB\nHardwareCorrupted:     0 kB\n");
    }
    void set(const std::string& file, const std::string& text) {
        system_.write("sys/devices/" + file, text + "\n");
    }
    BlockDeviceFacts device(const std::string& name) {
        return *find_block_device(name, system_.roots());
    }
    Hardware read(const std::string& top = "md0") {
        return read_hardware({.device = device(top)}, system_.roots());
    }
    std::string hidden_cache(const std::string& top = "md0") {
        const auto watch = DiskWatch::below(device(top), system_.roots());
        const auto hidden = find_hidden_cache(*watch, system_.roots());
        return hidden ? hidden->drive + " behind " + hidden->queue : "none";
    }
    void adapter(const std::string& name, const std::string& speed, const std::string& duplex) {
        system_.write("sys/class/net/" + name + "/device/uevent", "");
        system_.write("sys/class/net/" + name + "/speed", speed + "\n");
        system_.write("sys/class/net/" + name + "/duplex", duplex + "\n");
    }
    Check link_to(const std::string& address = {}) {
        const auto peers = address.empty() ? std::vector<peer::Address>{} : *peer::resolve(address);
        return find_row({.links = read_links(peers, system_.roots())}, "hardware_link");
    }
    promtact::testing::FakeSystem system_;
};

TEST_F(SavedServer, AHealthyServerAndAVirtualMachineGetNoWarning) {
    for (const char* top : {"md0", "vda"}) {
        for (const Check& check : check_hardware(read(top)))
            EXPECT_LE(check.result, CheckResult::not_run) << top << " " << check.id;
    }
    EXPECT_EQ(find_row(read(), "hardware_array").result, CheckResult::pass);
    EXPECT_EQ(find_row(read("vda"), "hardware_drive").result, CheckResult::not_run);
    EXPECT_EQ(find_row(read("vda"), "hardware_filesystem").result, CheckResult::not_run);
}

TEST_F(SavedServer, EachFaultIsAWarningThatNamesItsDevice) {
    set("md0/md/degraded", "1");
    set("md0/md/dev-nvme7n9/slot", "none");
    set("nvme7n9/device/hwmon3/temp1_alarm", "1");
    system_.write("sys/fs/ext4/md0/errors_count", "2\n");
    system_.write("proc/meminfo", "HardwareCorrupted:     4 kB\n");

    const Hardware hardware = read();

    for (const auto& [id, value] :
         {std::pair{"hardware_array", "md0 is degraded"},
          {"hardware_heat", "nvme7n9 has an alarm"},
          {"hardware_filesystem", "2 on md0"},
          {"hardware_memory", "4 KiB of memory retired"}}) {
        EXPECT_EQ(find_row(hardware, id).result, CheckResult::warning) << id;
        EXPECT_EQ(find_row(hardware, id).value, value);
        EXPECT_NE(find_row(hardware, id).remedy, "") << id;
    }
    ASSERT_EQ(hardware.drives.size(), 2U);
    EXPECT_FALSE(hardware.drives[0].gets_writes);
    EXPECT_TRUE(hardware.drives[1].gets_writes);
}

TEST_F(SavedServer, FollowsTheOtherDevicesOfAFilesystem) {
    system_.write("sys/fs/ext4/vda/journal_task", "77\n");
    system_.write("proc/77/comm", "jbd2/vda-8\n");
    EXPECT_EQ(read("vda").drives.size(), 1U);
    system_.write("proc/77/comm", "jbd2/nvme7n9\n");
    EXPECT_EQ(read("vda").drives.front().name, "nvme7n9");

    system_.write("sys/fs/btrfs/id/devices/sda", "");
    system_.write("sys/fs/btrfs/id/devinfo/1/missing", "0\n");
    EXPECT_EQ(find_row(read("sda"), "hardware_array").value, "no row");
    system_.write("sys/fs/btrfs/id/devinfo/2/missing", "1\n");
    EXPECT_EQ(find_row(read("sda"), "hardware_array").value, "btrfs on sda is degraded");
}

TEST_F(SavedServer, TheErrorsThatBtrfsHasRecordedWarn) {
    const auto rows = [&](const std::string& writes, const std::string& corruptions) {
        system_.write(
            "sys/fs/btrfs/id/devinfo/2/error_stats",
            "write_errs " + writes + "\nread_errs 0\nflush_errs 0\ncorruption_errs " + corruptions +
                "\ngeneration_errs 0\n");
        return find_row(read("vda"), "hardware_filesystem").value + "; " +
               find_row(read("vda"), "hardware_array").value;
    };
    system_.write("sys/fs/btrfs/id/devices/vda", "");
    EXPECT_EQ(rows("0", "2"), "2 on vda; no row");
    system_.write("sys/fs/btrfs/id/devinfo/1/missing", "0\n");
    EXPECT_EQ(rows("0", "0"), "none; complete");
    EXPECT_EQ(rows("7", "2"), "9 on vda; btrfs on vda has missed writes");
}

TEST_F(SavedServer, AnArrayThatRefusesWritesFails) {
    const auto result = [&](const char* level, const char* state, const char* degraded) {
        set("md0/md/level", level);
        set("md0/md/raid_disks", "4");
        set("md0/md/array_state", state);
        set("md0/md/degraded", degraded); // RAID 0 has no such number
        return find_row(read(), "hardware_array").result;
    };
    EXPECT_EQ(result("raid5", "clean", "1"), CheckResult::warning);
    EXPECT_EQ(result("raid5", "broken", "2"), CheckResult::fail);
    EXPECT_EQ(result("raid5", "write-pending", "2"), CheckResult::fail);
    EXPECT_EQ(result("raid6", "active", "2"), CheckResult::warning);
    EXPECT_EQ(result("raid10", "clean", "2"), CheckResult::warning);
    EXPECT_EQ(result("raid10", "broken", "2"), CheckResult::fail);
    EXPECT_EQ(result("raid1", "clean", "3"), CheckResult::warning);
    EXPECT_EQ(result("raid1", "read-auto", "0"), CheckResult::pass);
    EXPECT_EQ(result("raid1", "readonly", "0"), CheckResult::fail);
    set("md0/md/dev-sda/block/dev", "4000:0");
    EXPECT_EQ(result("raid0", "clean", ""), CheckResult::pass);
    EXPECT_EQ(result("raid0", "broken", ""), CheckResult::fail);
    set("md0/md/dev-sdb/slot", "1");
    EXPECT_EQ(result("raid0", "clean", ""), CheckResult::fail) << "sdb is gone";
}

TEST_F(SavedServer, WrongParityWarnsAndADeadJournalFails) {
    const auto value = [&] { return find_row(read(), "hardware_array").value; };
    set("md0/md/level", "raid5");
    set("md0/md/consistency_policy", "journal");
    set("md0/md/dev-sda/state", "journal");
    set("md0/md/mismatch_cnt", "8");
    set("md0/md/last_sync_action", "repair");
    EXPECT_EQ(value(), "complete");
    set("md0/md/last_sync_action", "check");
    EXPECT_EQ(value(), "md0 has wrong parity");
    set("md0/md/dev-sda/state", "faulty,journal");
    EXPECT_EQ(value(), "md0 refuses writes");
}

TEST_F(SavedServer, OnlyAPhysicalDriveIsNamedAsUnread) {
    EXPECT_TRUE(unread_drive_parameters(read("vda")).empty());
    EXPECT_EQ(std::get<std::string>(unread_drive_parameters(read()).at(0).value), "nvme7n9, sda");
    set("sda/device/vendor", "Msft    ");
    set("nvme7n9/device/model", "Amazon Elastic Block Store              ");
    EXPECT_TRUE(unread_drive_parameters(read()).empty());
    set("sda/device/state", "offline");
    EXPECT_EQ(std::get<std::string>(unread_drive_parameters(read()).at(0).value), "sda");
}

TEST_F(SavedServer, AResyncIsNamedAndAScrubIsNoWarning) {
    EXPECT_EQ(disk_users::syncing_array("md0", system_.roots()), "");
    set("md0/md/sync_action", "resync");
    EXPECT_EQ(find_row(read(), "hardware_array").value, "md0 is resyncing");
    EXPECT_EQ(disk_users::syncing_array("md0", system_.roots()), "md0");
    set("md0/md/sync_action", "check");
    EXPECT_EQ(find_row(read(), "hardware_array").result, CheckResult::pass);
}

TEST_F(SavedServer, ACacheBehindWriteThroughIsFound) {
    set("sda/device/scsi_disk/0:0:0:0/cache_type", "write through");
    EXPECT_EQ(hidden_cache(), "none");
    set("nvme7n9/queue/fua", "1");
    EXPECT_EQ(hidden_cache(), "nvme7n9 behind nvme7n9");
    set("md0/md/dev-nvme7n9/slot", "none");
    EXPECT_EQ(hidden_cache(), "none") << "a spare holds no data";
    set("sda/device/scsi_disk/0:0:0:0/cache_type", "write back");
    EXPECT_EQ(hidden_cache(), "sda behind sda");
    set("sda/queue/write_cache", "write back");
    EXPECT_EQ(hidden_cache(), "none");

    system_.disk("dm-0", "253:0", 1 << 20);
    system_.stack("sda", "dm-0");
    set("dm-0/mq/0", "");
    set("dm-0/stat", "0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0");
    set("dm-0/queue/write_cache", "write through");
    EXPECT_EQ(hidden_cache("dm-0"), "sda behind dm-0");
}

TEST_F(SavedServer, TheLoadOfAMultipathNvmeDriveIsThatOfItsPaths) {
    const auto path = [&](const std::string& stat) { system_.hidden_disk("nvme7c1n9", stat); };
    path("0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0");
    const auto meter = disk_users::load_meter(device("nvme7n9"), system_.roots());
    EXPECT_FALSE(meter().synced);
    path("0 0 0 0 2 0 16 0 0 1 0 0 0 0 0 2 0");
    EXPECT_TRUE(meter().synced);
}

TEST_F(SavedServer, TheLinkIsThatOfTheRoute) {
    adapter("eno1", "10000", "full");
    adapter("eno2", "100", "full");
    adapter("eno3", "1000", "half");
    adapter("eth0", "-1", "unknown");
    system_.write("sys/class/net/bond0/lower_eno1/uevent", "");
    system_.write("sys/class/net/tun0/speed", "10\n");
    system_.write(
        "proc/net/route", "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\n"
                          "eno2\t00000000\t0100000A\t0003\t0\t0\t200\t00000000\n"
                          "bond0\t00000000\t0100000A\t0003\t0\t0\t100\t00000000\n"
                          "eno2\t000200C0\t00000000\t0001\t0\t0\t0\t00FFFFFF\n"
                          "eth0\t800200C0\t00000000\t0001\t0\t0\t0\tC0FFFFFF\n"
                          "tun0\tC00200C0\t00000000\t0001\t0\t0\t0\tC0FFFFFF\n");
    const std::string any(32, '0');
    system_.write(
        "proc/net/ipv6_route",
        "20010db8" + any.substr(8) + " 20 " + any + " 00 " + any + " 00000100 1 0 00000001 eno3\n");

    EXPECT_EQ(link_to().value, "eno1 at 10,000 Mb/s");
    EXPECT_EQ(link_to().result, CheckResult::pass);
    EXPECT_EQ(link_to("192.0.2.7").value, "eno2 at 100 Mb/s");
    EXPECT_EQ(link_to("192.0.2.7").result, CheckResult::warning);
    EXPECT_EQ(link_to("2001:db8::7").value, "eno3 at 1,000 Mb/s, half duplex");
    EXPECT_EQ(link_to("2001:db8::7").result, CheckResult::warning);
    EXPECT_EQ(link_to("192.0.2.130").result, CheckResult::not_run) << "virtio has no speed";
    EXPECT_EQ(link_to("192.0.2.200").result, CheckResult::not_run) << "nor has a tunnel";
}

class SavedBond : public SavedServer {
  protected:
    SavedBond() {
        system_.write("proc/net/route", "bond0\t00000000\t0100000A\t0003\t0\t0\t0\t00000000\n");
        for (const std::string name : {"eno1", "eno2"}) {
            adapter(name, "10000", "full");
            net("bond0/lower_" + name + "/uevent", "");
            net(name + "/bonding_slave/mii_status", "up");
            net(name + "/carrier", "1");
            net(name + "/carrier_down_count", "1");
        }
    }
    void net(const std::string& file, const std::string& text) {
        system_.write("sys/class/net/" + file, text + "\n");
    }
};

TEST_F(SavedBond, ADeadMemberWarnsWithOrWithoutMonitoring) {
    EXPECT_EQ(link_to().result, CheckResult::pass);
    adapter("eno2", "-1", "unknown");
    net("eno2/carrier", "0");
    EXPECT_EQ(link_to().value, "eno2 is down in its bond");
    net("eno2/carrier", "1");
    net("eno2/bonding_slave/mii_status", "down");
    EXPECT_EQ(link_to().result, CheckResult::warning);
}

TEST(HardwareRules, AProfileMayAdviseAFasterLink) {
    const Hardware gigabit{.links = {{"eno1", 1000}}};
    EXPECT_EQ(find_row(gigabit, "hardware_link").result, CheckResult::pass);
    EXPECT_EQ(find_row(gigabit, "hardware_link", {"redpanda"}).result, CheckResult::warning);
}

TEST_F(SavedBond, AFastLinkIsNeverHalfDuplex) {
    adapter("eno1", "32000", "half");
    EXPECT_EQ(link_to().result, CheckResult::pass);
    EXPECT_EQ(link_to().value, "eno1 at 32,000 Mb/s; eno2 at 10,000 Mb/s");
}

TEST_F(SavedBond, OnlyACarrierThatTheRouteLostDuringTheRunCounts) {
    net("eno3/carrier_down_count", "0");
    net("bond0/lower_veth0/uevent", "");
    net("veth0/brport/state", "3");
    net("veth0/carrier_down_count", "0");
    const CarrierLosses before = read_carrier_losses(system_.roots().sys);
    EXPECT_EQ(carrier_losses_since(before, {}, system_.roots()), CarrierLosses{});
    for (const std::string name : {"eno2", "eno3", "veth0"})
        net(name + "/carrier_down_count", "3");
    EXPECT_EQ(carrier_losses_since(before, {}, system_.roots()), (CarrierLosses{{"eno2", 2}}));
    EXPECT_EQ(carrier_losses_since({}, {}, system_.roots()), CarrierLosses{});
}

class HardwareHealthGate : public testing::StorageGate {};

TEST_F(HardwareHealthGate, ReadsThisHostAndWritesNothing) {
    const auto report = run(&run_hardware_health, false);

    ASSERT_TRUE(report);
    EXPECT_GE(report->checks.size(), 4U);
    EXPECT_TRUE(nothing_is_left());
}

TEST_F(HardwareHealthGate, ItsControlFailsForTheInjectedReason) {
    expect_control_fails(&run_hardware_health, HasSubstr("injected is failing"));
}

} // namespace
} // namespace promtact::gates::hardware_health
