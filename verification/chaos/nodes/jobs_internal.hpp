// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The containers of `cluster.jobs`, each of which runs to its end during startup.
#pragma once

#include "node_internal.hpp"

namespace promtact::chaos {

/// Used by the run's thread. Lifetime: the site and the nodes outlive it.
class StartupJobs {
  public:
    StartupJobs(Site& site, std::deque<Node>& nodes);

    /// Starts the jobs whose turn it is, and describes one that runs. Empty if none does.
    /// Errors: system if one fails; those of starting it
    Result<std::string> advance();
    void kill_all() { started_.clear(); }

  private:
    struct Started {
        std::optional<sandbox::Root> root{};
        std::optional<sandbox::Account> account{};
        std::optional<sandbox::Machine> machine{};
        ContainerMounts mounts{};
        std::vector<sandbox::Share> shares{};
        std::optional<sandbox::Sandbox> process{};
        std::chrono::steady_clock::time_point next_start{};
    };

    Result<std::filesystem::path> directory_of(const JobVolume& volume) const;
    Result<void> prepare(const StartupJob& job, Started& state);
    Result<void> launch(const StartupJob& job, Started& state);
    /// Returns whether the job has succeeded.
    Result<bool> poll(const StartupJob& job);
    Result<void> finish(const StartupJob& job);

    Site& site_;
    std::deque<Node>& nodes_;
    std::map<std::string, Started> started_{};
    std::set<std::string> done_{};
};

} // namespace promtact::chaos
