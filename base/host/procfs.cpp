// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <map>

#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/host/procfs.hpp>
#include <promtact/base/os/list_directory.hpp>

namespace promtact {
namespace {

std::string status_line(int thread, std::string_view key) {
    const std::string status = read_kernel_file(proc_folder(thread) + "/status").value_or("");
    return line_value(status, key, ':').value_or("");
}

} // namespace

std::optional<TaskStat> parse_task_stat(std::string_view text) {
    const std::size_t open = text.find('(');
    const std::size_t close = text.rfind(')');
    if (close == std::string_view::npos || open > close) return std::nullopt;
    const auto id = number_in_column(text.substr(0, open), 0);
    std::string_view rest = text.substr(close + 1);
    const std::string_view state = take_column(rest);
    if (!id || state.size() != 1) return std::nullopt;
    std::array<std::uint64_t, 32> fields{}; // numbered as in proc_pid_stat(5)
    for (std::size_t number = 4; number < fields.size(); ++number) {
        const std::string_view word = take_column(rest);
        const auto value = parse_number(word);
        if (!value && !word.starts_with('-')) return std::nullopt;
        fields[number] = value.value_or(0);
    }
    return TaskStat{
        .id = static_cast<int>(*id),
        .name = std::string(text.substr(open + 1, close - open - 1)),
        .state = state.front(),
        .parent = static_cast<int>(fields[4]),
        .group = static_cast<int>(fields[5]),
        .terminal = fields[7],
        .flags = fields[9],
        .own_ticks = fields[14] + fields[15],
        .children_ticks = fields[16] + fields[17],
        .start_ticks = fields[22],
        .resident_pages = fields[24],
        .pending_signals = fields[31]};
}

Result<TaskStat> read_task_stat(const std::string& folder) {
    PROMTACT_TRY_ASSIGN(const std::string text, read_kernel_file(folder + "/stat"));
    if (auto task = parse_task_stat(text)) return std::move(*task);
    return Error{Errc::format, 0, "read " + folder + "/stat"};
}

std::string proc_folder(std::int64_t id) {
    return "/proc/" + std::to_string(id);
}

std::vector<TaskStat> read_tasks(const std::string& folder) {
    std::vector<TaskStat> tasks;
    for (const std::string& name : list_directory(folder).value_or({})) {
        if (!parse_number(name)) continue;
        if (auto task = read_task_stat(folder + "/" + name)) tasks.push_back(std::move(*task));
    }
    return tasks;
}

// Each process enters once, so the walk ends even if a reused pid has made a cycle of parents.
std::vector<TaskStat> process_tree(int root, const std::vector<TaskStat>& processes) {
    std::vector<TaskStat> tree{{.id = root}};
    std::multimap<int, const TaskStat*> by_parent;
    for (const TaskStat& process : processes) {
        if (process.id == root) {
            tree.front() = process;
        } else {
            by_parent.emplace(process.parent, &process);
        }
    }
    for (std::size_t i = 0; i < tree.size(); ++i) {
        while (const auto child = by_parent.extract(tree[i].id))
            tree.push_back(*child.mapped());
    }
    return tree;
}

std::optional<std::uint64_t> thread_status(int thread, std::string_view key, int base) {
    const std::string value = status_line(thread, key);
    return number_in_column(std::string_view(value).substr(value.rfind('\t') + 1), 0, base);
}

char thread_state(int thread) {
    const std::string state = status_line(thread, "State");
    return state.empty() ? 'X' : state.front();
}

std::optional<CpuTimes> read_cpu_times(std::string_view cpu, const SystemRoots& roots) {
    const std::string line =
        line_value(read_kernel_file(roots.proc + "/stat").value_or(""), cpu, ' ').value_or("");
    if (!number_in_column(line, 7)) return std::nullopt;
    // The columns are user, nice, system, idle, iowait, irq, softirq and steal.
    const auto at = [&](std::size_t column) { return number_in_column(line, column).value_or(0); };
    return CpuTimes{
        .user = at(0) + at(1),
        .system = at(2) + at(5) + at(6),
        .idle = at(3) + at(4),
        .steal = at(7)};
}

Result<std::string> read_boot_id() {
    return read_trimmed("/proc/sys/kernel/random/boot_id");
}

} // namespace promtact
