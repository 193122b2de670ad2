// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What /proc says about processes, threads and CPUs. Times are in ticks of sysconf(_SC_CLK_TCK).
// Source: proc_pid_stat(5), proc_pid_status(5), proc_stat(5)
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/host/mount_table.hpp>
#include <promtact/base/result.hpp>

namespace promtact {

/// The file `stat` of a process or a thread. A field that the kernel prints as negative is 0.
struct TaskStat {
    int id = 0;
    std::string name{}; // chosen by the task, so it may contain any byte
    char state = 'X';
    int parent = 0;
    int group = 0;
    std::uint64_t terminal = 0;
    std::uint64_t flags = 0;
    std::uint64_t own_ticks = 0;      // user and system time
    std::uint64_t children_ticks = 0; // of the children that it has waited for
    std::uint64_t start_ticks = 0;    // since the boot
    std::uint64_t resident_pages = 0;
    std::uint64_t pending_signals = 0; // bit 0 is signal 1
};

/// Takes the text of a file `stat`. The result is empty if it is truncated or damaged.
std::optional<TaskStat> parse_task_stat(std::string_view text);
/// `folder` is /proc/PID or /proc/PID/task/TID. Errors: those of reading the file; format
Result<TaskStat> read_task_stat(const std::string& folder);

/// "/proc/PID"
std::string proc_folder(std::int64_t id);
/// The processes of /proc, or the threads of /proc/PID/task, without those that end meanwhile.
std::vector<TaskStat> read_tasks(const std::string& folder = "/proc");
/// The root and then its descendants, each after its parent. The root need not be in `processes`.
std::vector<TaskStat> process_tree(int root, const std::vector<TaskStat>& processes);

/// A number in /proc/TID/status. Of several, as in NSpid, it is the last. It is empty if the thread
/// has gone or lacks the line.
std::optional<std::uint64_t> thread_status(int thread, std::string_view key, int base = 10);
/// The letter of the state in /proc/TID/status, or 'X' if the thread has gone. Unlike a read of
/// `stat`, this does not wait for an execve(2) in flight.
char thread_state(int thread);

/// What a CPU has done since the boot.
struct CpuTimes {
    std::uint64_t user = 0;   // with niced processes
    std::uint64_t system = 0; // with interrupts
    std::uint64_t idle = 0;   // with waits for I/O
    std::uint64_t steal = 0;

    [[nodiscard]] std::uint64_t busy() const noexcept { return user + system + steal; }
};

/// `cpu` is "cpu" for the sum of all CPUs, or a name such as "cpu3".
std::optional<CpuTimes> read_cpu_times(std::string_view cpu, const SystemRoots& roots = {});

/// The UUID that the kernel chose at its boot. Errors: those of reading the file
Result<std::string> read_boot_id();

} // namespace promtact
