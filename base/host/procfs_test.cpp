// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>

#include <unistd.h>

#include <promtact/base/choice.hpp>
#include <promtact/base/host/procfs.hpp>

#include "fake_system.hpp"

namespace promtact::procfs_test {

TEST(Procfs, ReadsThisProcess) {
    const Result<TaskStat> own = read_task_stat("/proc/self");
    ASSERT_TRUE(own);
    EXPECT_EQ(own->id, ::getpid());
    EXPECT_EQ(own->parent, ::getppid());
    EXPECT_EQ(own->group, ::getpgrp());
    EXPECT_GT(own->resident_pages, 0U);
    EXPECT_EQ(std::ranges::count(read_tasks(), ::getpid(), &TaskStat::id), 1);
    EXPECT_EQ(thread_status(::gettid(), "NSpid"), static_cast<std::uint64_t>(::gettid()));
    EXPECT_GT(thread_status(::gettid(), "VmSize"), 0U);
    EXPECT_EQ(thread_state(::gettid()), 'R');
    EXPECT_EQ(read_boot_id()->size(), 36U);
}

TEST(Procfs, AProcessThatHasGoneHasNoValues) {
    EXPECT_EQ(read_task_stat(proc_folder(0)).error().code, Errc::not_found);
    EXPECT_FALSE(thread_status(0, "Tgid"));
    EXPECT_EQ(thread_state(0), 'X');
}

TEST(Procfs, NoSeededNameShiftsTheFields) {
    constexpr std::string_view letters = "() \nR1-";
    for (std::uint64_t seed = 0; seed < 500; ++seed) {
        auto draw = [seed, at = 0U]() mutable {
            return promtact_choose(seed, PROMTACT_PURPOSE_WORKLOAD, 0, at++);
        };
        std::string name(draw() % 16, ' ');
        for (char& letter : name)
            letter = letters[draw() % letters.size()];
        std::string line = "42 (" + name + ") D";
        std::array<std::uint64_t, 53> fields{};
        for (std::size_t i = 4; i < fields.size(); ++i) {
            if (i <= 31) {
                EXPECT_FALSE(parse_task_stat(line)) << seed << ": truncated before field " << i;
            }
            fields[i] = draw() % 1'000'000;
            line += i == 8 || i == 19 ? " -1" : " " + std::to_string(fields[i]);
        }
        const auto task = parse_task_stat(line + "\n");
        ASSERT_TRUE(task) << seed;
        EXPECT_EQ(task->name, name);
        EXPECT_EQ(task->state, 'D');
        EXPECT_EQ(task->parent, static_cast<int>(fields[4]));
        EXPECT_EQ(task->group, static_cast<int>(fields[5]));
        EXPECT_EQ(task->terminal, fields[7]);
        EXPECT_EQ(task->flags, fields[9]);
        EXPECT_EQ(task->own_ticks, fields[14] + fields[15]);
        EXPECT_EQ(task->children_ticks, fields[16] + fields[17]);
        EXPECT_EQ(task->start_ticks, fields[22]);
        EXPECT_EQ(task->resident_pages, fields[24]);
        EXPECT_EQ(task->pending_signals, fields[31]);
    }
}

TEST(Procfs, ATreeHasEachDescendantOnceEvenWithACycle) {
    const std::vector<TaskStat> all{
        {.id = 4, .parent = 3}, {.id = 2, .parent = 4}, {.id = 3, .parent = 2}, {.id = 5}};
    std::vector<int> ids;
    for (const TaskStat& process : process_tree(2, all))
        ids.push_back(process.id);
    EXPECT_EQ(ids, (std::vector{2, 3, 4}));
}

TEST(Procfs, ReadsTheTimesOfOneCpuOrOfAll) {
    const testing::FakeSystem host;
    EXPECT_FALSE(read_cpu_times("cpu", host.roots()));
    host.write("proc/stat", "cpu  1 2 4 8 16 32 64 128 256 512\ncpu10 5 0 0 0 0 0 0 0\ncpu2 1 2\n");
    const CpuTimes all = read_cpu_times("cpu", host.roots()).value();
    EXPECT_EQ(all.user, 3U);
    EXPECT_EQ(all.idle, 24U);
    EXPECT_EQ(all.steal, 128U);
    EXPECT_EQ(all.busy(), 231U);
    EXPECT_EQ(read_cpu_times("cpu10", host.roots()).value().user, 5U);
    EXPECT_FALSE(read_cpu_times("cpu1", host.roots()));
    EXPECT_FALSE(read_cpu_times("cpu2", host.roots()));
}

} // namespace promtact::procfs_test
