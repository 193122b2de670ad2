// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The cgroups of this process, in version 1 and 2. Source: cgroups(7)
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <promtact/base/host/mount_table.hpp>

namespace promtact {

/// Knows where each hierarchy is mounted. The controller "" stands for version 2.
class ControlGroups {
  public:
    /// Errors: those of reading self/cgroup and self/mountinfo.
    static Result<ControlGroups> read(const SystemRoots& roots = {});
    /// Those of another process.
    static Result<ControlGroups> read_of(std::uint32_t pid);

    /// Null if the hierarchy is not mounted.
    [[nodiscard]] const Mount* mount(std::string_view controller) const;
    /// The directories of our group and of its visible ancestors, innermost first.
    [[nodiscard]] std::vector<std::string> lineage(std::string_view controller) const;
    /// The text of the tightest limit in force, from version 2 or else version 1.
    /// cpu.cfs_quota_us gets its period appended, as in cpu.max.
    [[nodiscard]] std::optional<std::string>
    limit(std::string_view file, std::string_view controller, std::string_view legacy_file) const;
    /// The CPU time that the group may use, in millionths of a CPU. Empty without a limit.
    [[nodiscard]] std::optional<std::uint64_t> cpu_quota_ppm() const;
    /// For how long CPU quotas have stopped the group and its ancestors. Empty if none says.
    [[nodiscard]] std::optional<std::uint64_t> throttled_ns() const;

  private:
    [[nodiscard]] std::string directory(const Mount& top, std::string_view controller) const;
    [[nodiscard]] std::optional<std::string>
    tightest(std::string_view controller, std::string_view file) const;

    std::string memberships_{};
    std::vector<Mount> mounts_{};
};

/// How many busy workers to start: one for each usable core, but no more than the CPU quota,
/// rounded up. A container often sees all of its host's cores and may use only a few.
std::uint64_t default_jobs(const SystemRoots& roots = {});

} // namespace promtact
