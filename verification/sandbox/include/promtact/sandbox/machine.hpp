// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a machine of a real cluster has to itself besides its network: /run, /dev/shm, IPC objects,
// a host name and a boot id. They are anonymous namespaces, so they vanish with the run.
#pragma once

#include <filesystem>
#include <functional>
#include <string>
#include <vector>

#include <promtact/base/os/process.hpp>
#include <promtact/netns/fabric.hpp>

namespace promtact::sandbox {

/// "promtact-3" for node 3, and "promtact-clients".
std::string host_name(std::uint32_t host);

/// Each Machine covers this file with a random id of its own, and Sandbox keeps the cover. A
/// program that mounts another /proc finds the host's id there.
inline constexpr const char* boot_id_file = "/proc/sys/kernel/random/boot_id";

/// Whether an entry of /tmp is a socket, the lock file beside one, or the JVM's table of processes.
bool belongs_to_a_server(const std::filesystem::path& path);

/// What the programs of a run need from the host's temporary directories.
struct HostFiles {
    std::vector<std::filesystem::path> used{}; // absolute; they stay visible wherever they are
    std::vector<std::string> words{};          // of the commands, which may name more
};

/// It outlives the programs on it, as a machine outlives a crashed process. A reboot is a
/// new Machine.
class Machine {
  public:
    /// Copies the mounts of the calling thread. Also creates the /tmp and /etc/hosts of the run.
    static Result<Machine> for_clients(const netns::Fabric& fabric, const HostFiles& files);
    /// Requires: this is the clients' machine
    Result<Machine> for_node(const netns::Fabric& fabric, std::uint32_t id) const;

    /// Makes the program start here. Lifetime: this object stays in place until it has started.
    void place(process::Options& program) const;
    /// Calls `body` on a thread that is on this machine and in the network `where`, and then ends.
    Result<void>
    run(const netns::Namespace& where, const std::function<Result<void>()>& body) const;

  private:
    Machine() = default;
    Result<void> unshare();
    Result<void> boot() const;
    [[nodiscard]] int enter() const noexcept;

    std::string name_{};
    std::vector<std::filesystem::path> visible_{};
    UniqueFd mounts_{};
    UniqueFd root_{}; // differs from the root of mounts_ in a chroot
    UniqueFd ipc_{};
    UniqueFd uts_{};
};

} // namespace promtact::sandbox
