// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <filesystem>
#include <sstream>

#include <unistd.h>

#include <promtact/base/host/control_groups.hpp>
#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/host/procfs.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/cli/word.hpp>

#include "selection_internal.hpp"

namespace promtact::gates::stalls {
namespace {

Error bad_selection(const std::string& flag, const std::string& value, const std::string& why) {
    return {Errc::invalid_argument, 0, flag + ": " + harness::printable(value) + " " + why};
}

// All is 0 for a process that has ended.
TaskStat stat_of(std::uint32_t pid) {
    return read_task_stat(proc_folder(pid)).value_or({});
}

Processes descendants_of(std::uint32_t root) {
    Processes found;
    for (const TaskStat& process : process_tree(static_cast<int>(root), read_tasks()))
        found.insert(static_cast<std::uint32_t>(process.id));
    return found;
}

bool descends_from(std::uint32_t pid, std::uint32_t ancestor) {
    constexpr int depth_max = 256;
    for (int depth = 0; depth < depth_max && pid != 0 && pid != ancestor; ++depth)
        pid = static_cast<std::uint32_t>(stat_of(pid).parent);
    return pid == ancestor;
}

// A pod's server does not descend from its oldest process, but it has a socket and no terminal.
bool may_serve(std::uint32_t pid) {
    if (stat_of(pid).terminal != 0) return false;
    const std::filesystem::path folder = proc_folder(pid) + "/fd";
    const auto names = list_directory(folder);
    return !names || std::ranges::any_of(*names, [&](const std::string& name) {
        std::error_code gone;
        return parse_number(name) > STDERR_FILENO &&
               std::filesystem::is_socket(folder / name, gone);
    });
}

// The cgroup and those below it that `enters` accepts. Any of them may vanish meanwhile.
template <typename Enters>
std::vector<std::filesystem::path> groups_below(const std::string& top, const Enters& enters) {
    std::vector<std::filesystem::path> groups{top};
    for (std::size_t at = 0; at < groups.size(); ++at) {
        std::error_code gone;
        for (std::filesystem::directory_iterator entry(groups[at], gone), end; entry != end;
             entry.increment(gone))
            if (entry->is_directory(gone) && enters(entry->path())) groups.push_back(entry->path());
    }
    return groups;
}

// A process outside our PID namespace is listed as 0.
Processes members_of(const std::string& cgroup) {
    Processes found;
    for (const auto& group : groups_below(cgroup, [](const auto&) { return true; })) {
        std::istringstream lines(read_kernel_file(group / "cgroup.procs").value_or(""));
        for (std::uint32_t pid = 0; lines >> pid;)
            if (pid != 0) found.insert(pid);
    }
    return found;
}

bool is_cgroup(const std::filesystem::path& directory) {
    return ::access((directory / "cgroup.procs").c_str(), F_OK) == 0;
}

// Those in which systemd keeps its units.
std::vector<std::string> unit_hierarchies() {
    std::vector<std::string> tops;
    const auto groups = ControlGroups::read();
    for (const char* controller : {"", "name=systemd"}) {
        if (const Mount* top = groups ? groups->mount(controller) : nullptr)
            tops.push_back(top->mount_point);
    }
    return tops;
}

// An alias is a link to the unit's file, or to its template. Source: systemd.unit(5)
std::string without_alias(const std::string& unit) {
    const std::size_t at = unit.find('@');
    const std::size_t dot = unit.rfind('.');
    const std::string instance = at < dot ? unit.substr(at + 1, dot - at - 1) : "";
    const std::string pattern = at < dot ? unit.substr(0, at + 1) + unit.substr(dot) : unit;
    for (const std::string& name : {unit, pattern}) {
        for (const char* folder :
             {"/etc/systemd/system/", "/run/systemd/system/", "/run/systemd/generator/",
              "/usr/local/lib/systemd/system/", "/usr/lib/systemd/system/",
              "/lib/systemd/system/"}) {
            std::error_code failed;
            std::string target = std::filesystem::read_symlink(folder + name, failed).filename();
            if (failed == std::errc::no_such_file_or_directory) continue;
            if (!target.ends_with(unit.substr(dot))) return unit; // no link, or masked
            const std::size_t gap = target.find("@.");
            return gap == std::string::npos ? target : target.insert(gap + 1, instance);
        }
    }
    return unit;
}

// Debian's postgresql.service only starts its instances, such as postgresql@15-main.service.
std::set<std::string> running_instances(const std::filesystem::path& unit) {
    const std::string stem = unit.stem();
    const std::string prefix = stem.substr(0, stem.find('@')) + "@";
    const auto is_instance = [&](const std::filesystem::path& group) {
        return group.extension() == ".service" && group.filename().string().starts_with(prefix);
    };
    const auto enters = [&](const std::filesystem::path& group) {
        return group.extension() == ".slice" || is_instance(group);
    };
    std::set<std::string> names;
    for (const std::string& top : unit_hierarchies()) {
        for (const auto& group : groups_below(top, enters)) {
            if (is_instance(group) && !members_of(group).empty())
                names.insert(harness::printable(group.stem().string()));
        }
    }
    return names;
}

Result<std::string> cgroup_of_unit(std::string unit) {
    if (!unit.ends_with(".service") && !unit.ends_with(".scope") && !unit.ends_with(".slice"))
        unit += ".service";
    std::set<std::string> names;
    for (std::string name = unit; names.insert(name).second;)
        name = without_alias(name);
    const auto enters = [&](const std::filesystem::path& group) {
        return group.extension() == ".slice" || names.contains(group.filename());
    };
    for (const std::string& top : unit_hierarchies()) {
        for (const auto& group : groups_below(top, enters)) {
            if (names.contains(group.filename()) && !members_of(group).empty())
                return group.string();
        }
    }
    const auto instances = running_instances(unit);
    return bad_selection(
        "--unit", unit,
        instances.empty()
            ? "is not running; `systemctl status` lists those that are"
            : "has no process; name a running instance: " + strings::joined(instances));
}

Result<std::string> cgroup_named(const std::string& name) {
    if (is_cgroup(name)) return name;
    for (const std::string& top : unit_hierarchies()) {
        const std::string directory = top + (name.starts_with('/') ? "" : "/") + name;
        if (is_cgroup(directory)) return directory;
    }
    return bad_selection("--cgroup", name, "is no cgroup; give its directory below /sys/fs/cgroup");
}

} // namespace

Result<DiskUser> find_process(std::uint32_t pid) {
    const std::string number = std::to_string(pid);
    const std::string status = read_trimmed("/proc/" + number + "/status").value_or("");
    const auto field = [&](const char* key) { return line_value(status, key, ':').value_or(""); };
    if (status.empty() || (field("State").starts_with('Z') && field("Threads") == "1"))
        return Error{Errc::not_found, 0, "--pid: process " + number};
    if (field("Tgid") != number)
        return bad_selection("--pid", number, "is a thread of " + field("Tgid"));
    return DiskUser{.command = harness::printable(field("Name")), .pid = pid};
}

std::optional<DiskUser> oldest_of(const Processes& processes) {
    std::set<std::pair<std::uint64_t, std::uint32_t>> by_start;
    for (const std::uint32_t pid : processes) {
        if (const auto task = read_task_stat(proc_folder(pid)))
            by_start.emplace(task->start_ticks, pid);
    }
    for (const auto& [start, pid] : by_start)
        if (const Result<DiskUser> found = find_process(pid)) return *found;
    return std::nullopt;
}

bool is_young(std::uint32_t pid) {
    const std::string uptime = read_trimmed("/proc/uptime").value_or("");
    const auto ticks = static_cast<std::uint64_t>(::sysconf(_SC_CLK_TCK));
    return parse_number(uptime.substr(0, uptime.find('.'))).value_or(UINT64_MAX) <
           stat_of(pid).start_ticks / ticks + 60;
}

Threads read_threads(const Processes& processes) {
    const std::uint64_t tick_ns = second_ns / static_cast<std::uint64_t>(::sysconf(_SC_CLK_TCK));
    Threads threads;
    for (const std::uint32_t pid : processes) {
        const std::string tasks = proc_folder(pid) + "/task/";
        for (const TaskStat& thread : read_tasks(tasks)) {
            const std::string scheduled =
                read_kernel_file(format_text("{}{}/schedstat", tasks, thread.id)).value_or("");
            threads[static_cast<std::uint32_t>(thread.id)] = {
                .name = harness::printable(thread.name),
                .ran_ns = tick_ns * thread.own_ticks,
                .runnable_ns = number_in_column(scheduled, 1).value_or(0),
                .blocked = thread.state == 'D' || thread.state == 'T' || thread.state == 't'};
        }
    }
    return threads;
}

std::optional<ThreadOwner> Selection::owner_of(std::uint32_t thread) const {
    const auto pid =
        static_cast<std::uint32_t>(thread_status(static_cast<int>(thread), "Tgid").value_or(0));
    const bool visitor = !cgroup.empty() && !descends_from(pid, main.pid) && !may_serve(pid);
    // Last, because a process that has ended meanwhile looks like a visitor.
    const Result<DiskUser> process = find_process(pid);
    return process ? std::optional(ThreadOwner{*process, visitor}) : std::nullopt;
}

Processes Selection::processes() const {
    Processes found = cgroup.empty() ? descendants_of(main.pid) : members_of(cgroup);
    found.erase(static_cast<std::uint32_t>(::getpid()));
    return found;
}

Result<Selection> select_server(const WatchOptions& options) {
    Selection chosen;
    if (options.pid != 0) {
        PROMTACT_TRY_ASSIGN(chosen.main, find_process(options.pid));
        return chosen;
    }
    const bool by_unit = !options.unit.empty();
    PROMTACT_TRY_ASSIGN(
        chosen.cgroup, by_unit ? cgroup_of_unit(options.unit) : cgroup_named(options.cgroup));
    const std::optional<DiskUser> oldest = oldest_of(chosen.processes());
    if (!oldest)
        return bad_selection(by_unit ? "--unit" : "--cgroup", chosen.cgroup, "has no process");
    chosen.main = *oldest;
    return chosen;
}

} // namespace promtact::gates::stalls
