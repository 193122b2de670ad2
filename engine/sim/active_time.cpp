// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <sstream>
#include <string>
#include <vector>

#include <fcntl.h>
#include <unistd.h>

#include <promtact/base/list_directory.hpp>
#include <promtact/base/read_file.hpp>
#include <promtact/base/unique_fd.hpp>

#include "active_time_internal.hpp"
#include "host_inputs_internal.hpp"

namespace promtact::sim {
namespace {

struct TaskStat {
    int id = 0;
    int parent = 0;
    char state = 'S';
    std::int64_t ticks = 0; // with those of its reaped children
    std::int64_t own_ticks = 0;
};

/// The processes of /proc, or the threads of /proc/PID/task.
std::vector<TaskStat> tasks_in(const std::string& folder) {
    std::vector<TaskStat> tasks;
    const auto names = list_directory(folder);
    if (!names) return tasks;
    for (const std::string& name : *names) {
        TaskStat task;
        if (std::from_chars(name.data(), name.data() + name.size(), task.id).ec != std::errc{})
            continue;
        const auto text = read_text_file(folder + "/" + name + "/stat", Bytes{4096});
        if (!text) continue; // it has ended
        std::istringstream fields(text->substr(text->rfind(')') + 1));
        fields >> task.state >> task.parent;
        std::int64_t value = 0;
        for (int field = 5; field <= 17 && fields >> value; ++field) { // numbered as in proc(5)
            task.ticks += field >= 14 ? value : 0;
            if (field == 15) task.own_ticks = task.ticks;
        }
        tasks.push_back(task);
    }
    return tasks;
}

struct TreeLoad {
    std::chrono::nanoseconds cpu{};
    bool runnable = false;
};

std::chrono::nanoseconds clock_tick() {
    return std::chrono::nanoseconds(1'000'000'000 / ::sysconf(_SC_CLK_TCK));
}

/// The root, and then its descendants.
std::vector<TaskStat> process_tree(int root, const std::vector<TaskStat>& processes) {
    std::multimap<int, TaskStat> by_parent;
    std::vector<TaskStat> tree;
    for (const TaskStat& process : processes) {
        if (process.id == root) {
            tree.push_back(process);
        } else {
            by_parent.emplace(process.parent, process);
        }
    }
    for (std::size_t i = 0; i < tree.size(); ++i) {
        while (const auto child = by_parent.extract(tree[i].id))
            tree.push_back(child.mapped());
    }
    return tree;
}

TreeLoad load_of(int root, bool with_root) {
    const std::vector<TaskStat> tree = process_tree(root, tasks_in("/proc"));
    TreeLoad load;
    for (std::size_t i = with_root ? 0 : 1; i < tree.size(); ++i) {
        load.cpu += tree[i].ticks * clock_tick();
        for (const TaskStat& thread : tasks_in("/proc/" + std::to_string(tree[i].id) + "/task"))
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
    const std::vector<TaskStat> all = tasks_in("/proc");
    std::vector<std::chrono::nanoseconds> times(processes.size());
    for (std::size_t i = 0; i < processes.size(); ++i) {
        for (const TaskStat& one : process_tree(processes[i], all))
            times[i] += (one.ticks - (one.id == processes[i] ? one.own_ticks : 0)) * clock_tick();
    }
    return times;
}

std::chrono::nanoseconds run_queue_time() noexcept {
    const UniqueFd file(::open("/proc/self/schedstat", O_RDONLY | O_CLOEXEC));
    std::array<char, 128> text{};
    if (!file || ::read(file.get(), text.data(), text.size() - 1) <= 0) return {};
    const char* end = text.data() + text.size();
    const char* space = std::find<const char*>(text.data(), end, ' ');
    std::int64_t waited = 0;
    if (space != end) std::from_chars(space + 1, end, waited);
    return std::chrono::nanoseconds(waited);
}

} // namespace promtact::sim
