// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The `cpu` fault: a bandwidth limit on a cgroup that the run creates for the node.
#pragma once

#include <promtact/base/os/process.hpp>
#include <promtact/chaos/plan.hpp>

namespace promtact::chaos {

/// A cgroup whose children have the cpu controller.
struct CpuParent {
    std::filesystem::path directory{};
    bool unified = false; // cgroup v2
};

/// Takes /proc/self/cgroup and /proc/self/mountinfo. With v1 it is our own cgroup, and with v2 the
/// nearest that already passes the controller on.
/// Errors: unsupported if there is none, or a node would escape a limit there
Result<CpuParent> find_cpu_parent(const std::string& memberships, const std::string& mounts);

/// Errors: those of CpuLimits::open()
Result<void> check_cpu_support();

struct Throttling {
    std::string group{}; // empty: the process is in no cgroup of ours
    std::uint64_t periods = 0;
};
/// How often a `cpu` fault has stopped the cgroup of the process. Thread-safe.
Throttling throttling_of(const std::string& pid);

/// Used by the run's thread. Lifetime: it outlives the nodes' processes.
class CpuLimits {
  public:
    /// Suspends a node's limit while the runner waits for a process to start, stop or die.
    class Lifted {
      public:
        Lifted(CpuLimits& limits, std::uint32_t node);
        Lifted(const Lifted&) = delete;
        Lifted& operator=(const Lifted&) = delete;
        ~Lifted();

      private:
        CpuLimits& limits_;
        std::uint32_t node_;
    };

    CpuLimits() = default;
    ~CpuLimits();

    /// Creates a cgroup for each node that a fault of the plan may hit. Errors: unsupported, denied
    Result<void> open(const Plan& plan);
    /// Moves the calling process into the node's cgroup, if it has one. Async-signal-safe. Returns
    /// 0 or an errno.
    [[nodiscard]] int join(std::uint32_t node) const noexcept;

    /// Of several faults on a node, the smallest share applies.
    void start(std::uint32_t id, const std::vector<NodeId>& nodes, Ppm share);
    void stop(std::uint32_t id);
    /// The periods in which one of the fault's nodes used up its share.
    [[nodiscard]] std::uint64_t fired(std::uint32_t id) const;
    /// The first failure to change a limit.
    [[nodiscard]] const Result<void>& status() const { return status_; }

  private:
    struct Limit {
        std::uint32_t share_ppm = 0;
        std::uint64_t periods_before = 0;
    };
    struct Group {
        std::filesystem::path directory{};
        UniqueFd lock{}; // tells other runs that the cgroup is in use
        UniqueFd processes{};
        UniqueFd quota{};
        std::map<std::uint32_t, Limit> limits{}; // by fault
        std::uint32_t lifts = 0;
        std::uint32_t applied_ppm = 0; // 0: unlimited
    };
    [[nodiscard]] const char* quota_file() const {
        return unified_ ? "cpu.max" : "cpu.cfs_quota_us";
    }
    [[nodiscard]] const char* no_quota() const { return unified_ ? "max" : "-1"; }
    Result<void> create_groups(const std::filesystem::path& parent, std::uint32_t largest_ppm);
    Result<void> start_janitor();
    Result<void> set_share(Group& group, std::uint32_t ppm) const;
    void apply(Group& group);

    bool unified_ = false;
    std::map<std::uint32_t, Group> groups_{};        // by node
    std::map<std::uint32_t, std::uint64_t> fired_{}; // of the faults that have ended
    std::optional<process::Process> janitor_{};
    UniqueFd to_janitor_{};
    Result<void> status_{};
};

} // namespace promtact::chaos
