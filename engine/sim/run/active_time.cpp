// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include <fcntl.h>
#include <unistd.h>

#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/host/procfs.hpp>
#include <promtact/base/unique_fd.hpp>

#include "active_time_internal.hpp"
#include "determinism/host_inputs_internal.hpp"

namespace promtact::sim {
namespace {

struct TreeLoad {
    std::chrono::nanoseconds cpu{};
    bool runnable = false;
};

std::chrono::nanoseconds time_of_ticks(std::uint64_t ticks) {
    return static_cast<std::int64_t>(ticks) *
           std::chrono::nanoseconds(1'000'000'000 / ::sysconf(_SC_CLK_TCK));
}

TreeLoad load_of(int root, bool with_root) {
    const std::vector<TaskStat> tree = process_tree(root, read_tasks());
    TreeLoad load;
    for (std::size_t i = with_root ? 0 : 1; i < tree.size(); ++i) {
        load.cpu += time_of_ticks(tree[i].own_ticks + tree[i].children_ticks);
        for (const TaskStat& thread : read_tasks(proc_folder(tree[i].id) + "/task"))
            load.runnable = load.runnable || thread.state == 'R' || thread.state == 'D';
    }
    return load;
}

std::chrono::steady_clock::time_point own_now() {
    const OwnClockReads own;
    return std::chrono::steady_clock::now();
}

} // namespace

ActiveTime::ActiveTime(int process, Root root)
    : process_(process), root_(root), sampled_(own_now()) {}

std::chrono::nanoseconds ActiveTime::elapsed() {
    constexpr std::chrono::nanoseconds period = std::chrono::milliseconds(500);
    const std::chrono::nanoseconds wall = own_now() - sampled_;
    if (wall < period) return elapsed_;
    const TreeLoad load = load_of(process_, root_ == Root::included);
    // A long pause between samples says little, and may be a stop by Ctrl-Z.
    const auto asleep = load.runnable ? std::chrono::nanoseconds{} : std::min(wall, 2 * period);
    elapsed_ += std::max(asleep, std::min(wall, load.cpu - cpu_.value_or(load.cpu)));
    cpu_ = load.cpu;
    sampled_ = own_now();
    return elapsed_;
}

std::vector<std::chrono::nanoseconds> descendants_cpu_time(const std::vector<int>& processes) {
    const std::vector<TaskStat> all = read_tasks();
    std::vector<std::chrono::nanoseconds> times(processes.size());
    for (std::size_t i = 0; i < processes.size(); ++i) {
        for (const TaskStat& one : process_tree(processes[i], all)) {
            times[i] +=
                time_of_ticks(one.children_ticks + (one.id == processes[i] ? 0 : one.own_ticks));
        }
    }
    return times;
}

std::chrono::nanoseconds run_queue_time() noexcept {
    const UniqueFd file(::open("/proc/self/schedstat", O_RDONLY | O_CLOEXEC));
    std::array<char, 128> text{};
    return std::chrono::nanoseconds(number_in_column(reread(file.get(), text), 1).value_or(0));
}

} // namespace promtact::sim
