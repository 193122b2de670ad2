// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Support for the tests of this folder.
#pragma once

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <set>
#include <thread>

#include <unistd.h>

#include <gtest/gtest.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/netns/leak_audit.hpp>
#include <promtact/scenario/read_scenario.hpp>

#include "eventually.hpp"

namespace promtact::chaos {

using test_support::eventually;

inline std::vector<Fault> faults_of(const std::string& list) {
    const std::string text = R"({"seed": "1", "nodes": 3, "steps": 99, "faults": [)" + list + "]}";
    return scenario::read_scenario(text, "test")->faults;
}

/// The BPF objects of the whole host that `before` lacks.
inline std::vector<std::string> bpf_objects_since(const netns::Inventory& before) {
    return netns::difference(before, *netns::take_inventory(netns::Part::bpf_objects)).appeared;
}

/// As the inventory's lines begin: "bpf map 12 ".
inline std::set<std::string> bpf_objects_of_other_processes() {
    const std::map<std::string, std::string> kinds{
        {"prog_id:", "program"}, {"map_id:", "map"}, {"link_id:", "link"}};
    const std::vector<std::string> none;
    std::set<std::string> held;
    for (const std::string& pid : list_directory("/proc").value_or(none)) {
        if (!parse_u64(pid) || pid == std::to_string(::getpid())) continue;
        const std::filesystem::path process = "/proc/" + pid;
        for (const std::string& fd : list_directory(process / "fd").value_or(none)) {
            std::error_code closed;
            const std::string target = std::filesystem::read_symlink(process / "fd" / fd, closed);
            if (!target.starts_with("anon_inode:bpf")) continue;
            std::ifstream fields(process / "fdinfo" / fd);
            for (std::string word, id; fields >> word;) {
                if (kinds.contains(word) && fields >> id)
                    held.insert("bpf " + kinds.at(word) + " " + id + " ");
            }
        }
    }
    return held;
}

/// Removes the objects that are gone, and those of runs that share the host.
inline const std::vector<std::string>& keep_leftovers(std::vector<std::string>& objects) {
    const std::vector<std::string> present = bpf_objects_since({});
    std::erase_if(objects, [&](const auto& one) { return std::ranges::count(present, one) == 0; });
    if (objects.empty()) return objects;
    for (const std::string& held : bpf_objects_of_other_processes())
        std::erase_if(objects, [&](const std::string& one) { return one.starts_with(held); });
    return objects;
}

/// Skips without root, and fails a test that leaves a link, namespace or BPF object on the host.
class LeavesNothing : public testing::Test {
  protected:
    void SetUp() override {
        if (::geteuid() != 0) GTEST_SKIP() << "needs root";
        before_ = *netns::take_inventory(parts);
        bpf_before_ = *netns::take_inventory(netns::Part::bpf_objects);
    }
    void TearDown() override {
        if (IsSkipped()) return;
        EXPECT_EQ(netns::wait_until_equal(before_, parts, std::chrono::seconds(20))->text(), "");
        // The kernel frees them in the background.
        std::vector<std::string> objects = bpf_objects_since(bpf_before_);
        EXPECT_TRUE(eventually([&] { return keep_leftovers(objects).empty(); }))
            << testing::PrintToString(objects);
    }

  private:
    // No other chaos or powercut run changes these.
    static constexpr netns::Parts parts =
        netns::interface_parts | netns::Part::names | netns::Part::held;
    netns::Inventory before_;
    netns::Inventory bpf_before_;
};

} // namespace promtact::chaos
