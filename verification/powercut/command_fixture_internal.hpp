// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Runs `promtact powercut` in a directory of its own, and checks that it leaves nothing behind.
#pragma once

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include <gmock/gmock.h>

#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/process.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/block/volume.hpp>

#include "eventually.hpp"
#include "temporary_directory.hpp"
#include "test_paths.hpp"

namespace promtact::powercut {

using Words = std::vector<std::string>;

inline std::string file_text(const std::filesystem::path& file) {
    return read_text_file(file, Bytes{1U << 20}).value_or("");
}

class CommandFixture : public testing::Test {
  protected:
    void SetUp() override {
        const auto host = block::check_host(block::FileSystem::ext4);
        if (!host) GTEST_SKIP() << host.error().context;
    }
    void TearDown() override { expect_nothing_left(); }

    // Every process of a run inherits the variable that command() sets, and a disk's backing file
    // has the runner's pid in its name.
    void expect_nothing_left() const {
        const auto count = [](const char* parent, const char* file, const std::string& mark) {
            const Words names = *list_directory(parent);
            return std::ranges::count_if(names, [&](const std::string& name) {
                return file_text(parent + name + file).find(mark) != std::string::npos;
            });
        };
        EXPECT_TRUE(
            test_support::eventually([&] { return count("/proc/", "/environ", out_) == 0; }));
        const std::string disk = "promtact-disk-" + std::to_string(pid_) + "-";
        EXPECT_TRUE(test_support::eventually(
            [&] { return count("/sys/block/", "/loop/backing_file", disk) == 0; }));
        EXPECT_THAT(
            file_text("/proc/self/mountinfo"),
            testing::Not(testing::HasSubstr("promtact-powercut")));
    }
    process::Process start(Words words, const std::string& variable = "TEST_OTHER=") {
        words.insert(words.begin(), {test_build_path("bin/promtact"), "powercut"});
        std::filesystem::remove(directory_ / "log");
        process::Process started = *process::Process::start(
            {.argv = words,
             .environment = {"TEST_RUN=" + out_, variable},
             .directory = directory_.path(),
             .log = directory_ / "log"});
        pid_ = started.pid();
        return started;
    }
    std::string expect(const Words& words, int code, const Words& phrases) {
        const auto ended = start(words).wait(std::chrono::minutes(5));
        std::string output = file_text(directory_ / "log");
        EXPECT_EQ(ended.value_or(process::Exit{}).code, code) << output;
        for (const std::string& phrase : phrases)
            EXPECT_THAT(output, testing::HasSubstr(phrase));
        return output;
    }

    test_support::TemporaryDirectory directory_{};
    std::string out_ = directory_ / "powercut-out";
    int pid_ = 0;
};

} // namespace promtact::powercut
