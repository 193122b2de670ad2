// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Stops and continues every process of a sandbox without any of them noticing that a child stopped.
// su, runuser and sudo stop themselves when they see that, which can be after the SIGCONT.
#include <algorithm>
#include <chrono>
#include <csignal>
#include <map>
#include <set>
#include <thread>

#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/host/procfs.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/sandbox/sandbox.hpp>

namespace promtact::sandbox {
namespace {

struct Member : TaskStat {
    std::filesystem::path directory{}; // in the sandbox's /proc
};

Member read_member(const std::filesystem::path& directory) {
    return {read_task_stat(directory).value_or({}), directory};
}

// The children of the sandbox's init, then their children, and so on.
// The keeper shares the sandbox's mounts, so its `proc` lists no process of the host.
std::vector<std::vector<Member>> generations(const std::filesystem::path& proc) {
    std::map<int, Member> left;
    for (const TaskStat& process : read_tasks(proc))
        if (process.id > 1) left[process.id] = {process, proc / std::to_string(process.id)};
    std::vector<std::vector<Member>> all;
    while (!left.empty()) {
        std::vector<int> oldest;
        for (const auto& [pid, member] : left)
            if (!left.contains(member.parent)) oldest.push_back(pid);
        if (oldest.empty()) oldest.push_back(left.begin()->first); // a pid was reused meanwhile
        all.emplace_back();
        for (const int pid : oldest)
            all.back().push_back(std::move(left.extract(pid).mapped()));
    }
    return all;
}

bool signal_member(const Member& member, int number) {
    const UniqueFd fd(::open(member.directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    return fd && ::syscall(SYS_pidfd_send_signal, fd.get(), number, nullptr, 0) == 0;
}

// One that waits for its disk or for a vfork() child stops before it runs its own code again.
bool has_stopped(const Member& member) {
    return std::string_view("TtDZX").find(read_member(member.directory).state) !=
           std::string_view::npos;
}

// `field` names a set of signals in the status file.
bool lists(const Member& member, std::string_view field, int signal) {
    const std::uint64_t caught =
        read_keyed_number(member.directory / "status", field, 16).value_or(0);
    return (caught >> (signal - 1) & 1U) != 0;
}

} // namespace

// Parents stop first.
bool Sandbox::pause() {
    if (!keeper_.running()) return false;
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(5);
    std::set<std::filesystem::path> stopped;
    // A process can fork until it stops, so look again until there is no new one.
    for (std::size_t known = SIZE_MAX; known != stopped.size();) {
        known = stopped.size();
        for (const std::vector<Member>& generation : generations(proc())) {
            for (const Member& member : generation)
                if (signal_member(member, SIGSTOP)) stopped.insert(member.directory);
            while (!std::ranges::all_of(generation, has_stopped)) {
                if (std::chrono::steady_clock::now() > deadline) return false;
                std::this_thread::sleep_for(std::chrono::microseconds(200));
            }
        }
    }
    return !stopped.empty();
}

// Children continue first.
void Sandbox::resume() {
    if (!keeper_.running()) return;
    const std::vector<std::vector<Member>> all = generations(proc());
    for (auto generation = all.rbegin(); generation != all.rend(); ++generation) {
        for (const Member& member : *generation)
            signal_member(member, SIGCONT);
    }
}

void Sandbox::interrupt(int signal) {
    if (!keeper_.running()) return;
    const std::vector<std::vector<Member>> all = generations(proc());
    for (const std::vector<Member>& generation : all) {
        for (const Member& member : generation) {
            // The program is init's first child.
            if (member.group == all[0][0].group)
                signal_member(member, lists(member, "SigCgt", signal) ? signal : SIGINT);
        }
    }
}

// The kernel signals the whole group, but a wrapper such as `timeout` does not stop with it.
bool Sandbox::awaits_terminal(int program) const {
    const Member leader = read_member("/proc/" + std::to_string(program));
    if (leader.state == 'T') return true;
    if (!lists(leader, "SigIgn", SIGTTIN) && !lists(leader, "SigCgt", SIGTTIN)) return false;
    const std::vector<std::vector<Member>> all = generations(proc());
    return std::ranges::any_of(all, [&all](const std::vector<Member>& generation) {
        return std::ranges::any_of(generation, [&all](const Member& member) {
            return member.group == all[0][0].group && member.state == 'T';
        });
    });
}

} // namespace promtact::sandbox
