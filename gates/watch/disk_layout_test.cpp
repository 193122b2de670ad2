// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// On a copy of the kernel's files, because many kernels lack md and NVMe multipath.
#include <fstream>

#include <gtest/gtest.h>

#include "disk_layout_internal.hpp"
#include "temporary_directory.hpp"

namespace promtact::gates::stalls::disk_layout_test {
namespace {

namespace fs = std::filesystem;

struct DiskNames : ::testing::Test {
    test_support::TemporaryDirectory top;
    SystemRoots roots{top.path(), top.path()};
    int minor = 0;

    void put(const std::string& file, const std::string& text = "") const {
        fs::create_directories((top.path() / file).parent_path());
        std::ofstream(top.path() / file) << text << "\n";
    }

    void add(const std::string& path, const std::vector<std::string>& slaves = {}) {
        const std::string name = fs::path(path).filename();
        put("block/" + path + "/dev", "8:" + std::to_string(minor++));
        put("block/" + path + "/size", "8");
        if (name != path) put("block/" + path + "/partition");
        fs::create_directories(top / "class/block");
        fs::create_symlink(top / "block" / path, top / "class/block" / name);
        for (const std::string& slave : slaves) {
            put("block/" + path + "/slaves/" + slave);
            put("class/block/" + slave + "/holders/" + name);
        }
    }

    void wrote(const std::string& disk, int ms, int in_flight = 0) const {
        put("block/" + disk + "/stat",
            "0 0 0 0 1 0 0 " + std::to_string(ms) + " " + std::to_string(in_flight) + " 0 0");
    }

    [[nodiscard]] DiskLayout layout_of(const std::string& used) const {
        DiskLayout layout({*find_block_device(used, roots)}, roots);
        layout.poll(0);
        return layout;
    }

    static std::string
    name(DiskLayout& layout, const char* traced, std::uint64_t second = 0, Wait wait = device) {
        Stall stall{.at_ns = second * second_ns, .took_ns = second_ns, .disk = traced};
        stall.split[wait] = second_ns;
        layout.poll(stall.at_ns + second_ns);
        return layout.name(stall);
    }

    void SetUp() override {
        for (const char* path : {"sda", "sda/sda1", "sdb", "sdb/sdb1", "sdb/sdb2"})
            add(path);
        add("md0", {"sda1", "sdb1"});
        add("dm-0", {"md0"});
    }
};

TEST_F(DiskNames, TheSlowMemberOfAMirrorOrElseTheArray) {
    DiskLayout layout = layout_of("dm-0");
    wrote("sda", 900);
    wrote("sdb", 5);
    for (const char* traced : {"sda", "sdb", "md0", "dm-0"})
        EXPECT_EQ(name(layout, traced), "sda");
    EXPECT_EQ(name(layout, "sdb", 0, neighbour), "md0");
    wrote("sdb", 900);
    EXPECT_EQ(name(layout, "sda", 1), "sdb");
    wrote("sda", 1800);
    wrote("sdb", 1500);
    EXPECT_EQ(name(layout, "sdb", 2), "md0");
}

TEST_F(DiskNames, AMemberThatCompletesNothing) {
    wrote("sda", 0, 1);
    DiskLayout layout = layout_of("md0");
    wrote("sdb", 5);
    EXPECT_EQ(name(layout, "sdb"), "sda");
}

TEST_F(DiskNames, APartitionBesideAnArrayIsNoPartOfIt) {
    DiskLayout layout = layout_of("sdb2");
    wrote("sda", 900);
    EXPECT_EQ(name(layout, "sdb"), "sdb");
}

TEST_F(DiskNames, ThePathsOfAnNvmeNamespaceAreThatNamespace) {
    add("nvme1n2");
    for (const char* path : {"nvme1c0n2", "nvme1c13n2"}) {
        add(path);
        wrote(path, 0);
    }
    add("md1", {"nvme1n2", "sdb2"});
    put("diskstats", " 259 0 nvme1c0n2 1 2\n 8 0 sda 1 2\n 259 2 nvme1c13n2 1 2");
    DiskLayout layout = layout_of("md1");
    const DeviceNumber head = find_block_device("nvme1n2", roots)->number;
    for (const std::uint32_t path : {0U, 2U}) {
        EXPECT_EQ(layout.visible({259, path}), head);
        EXPECT_EQ(layout.stacks().at({259, path}), layout.stacks().at(head));
    }
    wrote("nvme1c13n2", 900);
    EXPECT_EQ(name(layout, "sdb"), "nvme1n2");
}

} // namespace
} // namespace promtact::gates::stalls::disk_layout_test
