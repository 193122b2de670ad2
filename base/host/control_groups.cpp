// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <limits>
#include <sstream>

#include <promtact/base/host/control_groups.hpp>
#include <promtact/base/host/cores.hpp>
#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/host/procfs.hpp>

namespace promtact {
namespace {

constexpr std::uint64_t ppm_per_cpu = 1'000'000;

bool lists_controller(const std::string& commas, std::string_view word) {
    return ("," + commas + ",").find("," + std::string(word) + ",") != std::string::npos;
}

// Orders limits written as "amount" or "quota period". "max" and "-1" mean none.
double limit_magnitude(std::string_view text) {
    const auto amount = number_in_column(text, 0);
    if (!amount) return std::numeric_limits<double>::infinity();
    const auto period = std::max<std::uint64_t>(1, number_in_column(text, 1).value_or(1));
    return static_cast<double>(*amount) / static_cast<double>(period);
}

} // namespace

Result<ControlGroups> ControlGroups::read(const SystemRoots& roots) {
    ControlGroups groups;
    PROMTACT_TRY_ASSIGN(groups.memberships_, read_kernel_file(roots.proc + "/self/cgroup"));
    PROMTACT_TRY_ASSIGN(groups.mounts_, read_mounts(roots));
    return groups;
}

Result<ControlGroups> ControlGroups::read_of(std::uint32_t pid) {
    PROMTACT_TRY_ASSIGN(ControlGroups groups, read());
    PROMTACT_TRY_ASSIGN(groups.memberships_, read_kernel_file(proc_folder(pid) + "/cgroup"));
    return groups;
}

const Mount* ControlGroups::mount(std::string_view controller) const {
    const auto at = std::ranges::find_if(mounts_, [&](const Mount& one) {
        if (controller.empty()) return one.filesystem == "cgroup2";
        return one.filesystem == "cgroup" && lists_controller(one.options, controller);
    });
    return at == mounts_.end() ? nullptr : &*at;
}

// In a container the path may lead outside what is mounted; then the mount itself is our group.
std::string ControlGroups::directory(const Mount& top, std::string_view controller) const {
    std::istringstream lines(memberships_); // "4:cpu,cpuacct:/system.slice/x"
    for (std::string id, controllers, path; std::getline(lines, id, ':') &&
                                            std::getline(lines, controllers, ':') &&
                                            std::getline(lines, path);) {
        if (!lists_controller(controllers, controller) || path == "/") continue;
        if (read_trimmed(top.mount_point + path + "/cgroup.procs")) return top.mount_point + path;
    }
    return top.mount_point;
}

std::vector<std::string> ControlGroups::lineage(std::string_view controller) const {
    const Mount* top = mount(controller);
    if (top == nullptr) return {};
    std::vector<std::string> groups{directory(*top, controller)};
    for (std::size_t end = groups[0].size(); end-- > top->mount_point.size();)
        if (groups[0][end] == '/') groups.push_back(groups[0].substr(0, end));
    return groups;
}

std::optional<std::string> ControlGroups::limit(
    std::string_view file, std::string_view controller, std::string_view legacy_file) const {
    if (auto text = tightest("", file)) return text;
    return tightest(controller, legacy_file);
}

std::optional<std::string>
ControlGroups::tightest(std::string_view controller, std::string_view file) const {
    std::optional<std::string> lowest;
    for (const std::string& group : lineage(controller)) {
        auto text = read_trimmed(group + "/" + std::string(file));
        if (!text) continue;
        if (file == "cpu.cfs_quota_us" && *text != "-1")
            *text += " " + read_trimmed(group + "/cpu.cfs_period_us").value_or("100000");
        if (!lowest || limit_magnitude(*text) < limit_magnitude(*lowest)) lowest = *text;
    }
    return lowest;
}

std::optional<std::uint64_t> ControlGroups::cpu_quota_ppm() const {
    const std::string text = limit("cpu.max", "cpu", "cpu.cfs_quota_us").value_or("");
    const auto quota = number_in_column(text, 0); // not a number if it is "max" or "-1"
    const std::uint64_t period = number_in_column(text, 1).value_or(0);
    if (!quota || period == 0) return std::nullopt;
    return *quota * ppm_per_cpu / period;
}

std::optional<std::uint64_t> ControlGroups::throttled_ns() const {
    std::optional<std::uint64_t> total;
    const auto add = [&](std::string_view controller, std::string_view key, std::uint64_t unit_ns) {
        for (const std::string& group : lineage(controller)) {
            if (const auto time = read_keyed_number(group + "/cpu.stat", key))
                total = total.value_or(0) + *time * unit_ns;
        }
    };
    add("", "throttled_usec", 1000);
    add("cpu", "throttled_time", 1);
    return total;
}

std::uint64_t default_jobs(const SystemRoots& roots) {
    const Result<ControlGroups> groups = ControlGroups::read(roots);
    const auto quota = groups ? groups->cpu_quota_ppm() : std::nullopt;
    if (!quota) return usable_cores();
    return std::clamp<std::uint64_t>((*quota + ppm_per_cpu - 1) / ppm_per_cpu, 1, usable_cores());
}

} // namespace promtact
