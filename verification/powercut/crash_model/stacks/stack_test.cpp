// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <vector>

#include <sys/mount.h>

#include <gtest/gtest.h>

#include <promtact/base/os/process.hpp>
#include <promtact/block/volume.hpp>
#include <promtact/crash_model/mount.hpp>

#include "temporary_directory.hpp"

namespace promtact::crash_model::stack_test {
namespace {

// Of three writes: two by the shell from one place, and one by the program that it becomes.
std::vector<std::uint64_t> callers(bool stacks) {
    const test_support::TemporaryDirectory directory;
    Mount mount = *Mount::create(directory.path());
    mount.begin({}, {.stacks = stacks});
    const std::string script = "cd $0; for f in a b; do echo x >$f; done; exec env echo x >c";
    EXPECT_EQ(process::run({.argv = {"sh", "-ec", script, directory.path()}}, {})->exit_code, 0);
    const Recording recording = *mount.end();
    ::umount2(directory.path().c_str(), MNT_DETACH);
    std::vector<std::uint64_t> found;
    for (const Op& op : recording.ops) {
        EXPECT_EQ(recording.stacks.contains(op.caller), stacks);
        if (op.call == Call::write) found.push_back(op.caller);
    }
    return found;
}

TEST(PosixStack, ACallerIsEqualBetweenRunsAndZeroUnlessRequested) {
    if (const auto host = check_host(); !host) GTEST_SKIP() << host.error().context;
    if (const auto own = block::isolate_mounts(); !own) GTEST_SKIP() << own.error().context;
    if (!why_no_stacks().empty()) GTEST_SKIP() << why_no_stacks();
    const std::vector<std::uint64_t> first = callers(true);
    ASSERT_EQ(first.size(), 3U);
    EXPECT_EQ(first[0], first[1]);
    EXPECT_NE(first[0], first[2]);
    EXPECT_EQ(callers(true), first);
    EXPECT_EQ(callers(false), std::vector<std::uint64_t>(3, 0));
}

} // namespace
} // namespace promtact::crash_model::stack_test
