// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The processes of a run: nodes, their readiness checks and their clients.
#pragma once

#include <atomic>
#include <deque>
#include <mutex>

#include <promtact/chaos/machine.hpp>
#include <promtact/chaos/run.hpp>
#include <promtact/chaos/sandbox.hpp>
#include <promtact/workload/client.hpp>

#include "account_internal.hpp"
#include "node_disk_internal.hpp"
#include "readiness_internal.hpp"
#include "wall_clock_internal.hpp"

namespace promtact::chaos {

/// Errors: not_found, naming the field, if a program or an account of the run does not exist
Result<void> check_programs(const Plan& plan, const RunOptions& options);

/// A path is relative to the scenario file; a bare name is left to be looked up in PATH.
std::string locate(const Plan& plan, const std::string& program);

/// The client programs that open a node's {data} themselves. They lose power with the node.
struct DiskUsers {
    std::mutex mutex; // guards the map, and is held throughout a power cut
    std::map<Sandbox*, std::atomic<bool>*> running{}; // with the flag that says "killed by a cut"
};

/// A client that runs a program and talks JSON lines to it. `users` may be null.
/// Lifetime: `where`, `cluster` and `users` outlive the client.
std::unique_ptr<workload::Client> program_client(
    const netns::Namespace& where, process::Options program, const Cluster& cluster,
    DiskUsers* users);

/// Nodes are numbered from 1. Crashes and pauses nest: a node runs again when the last one ends.
class Nodes {
  public:
    /// Requires: options.out is absolute
    Nodes(const Plan& plan, const RunOptions& options, const netns::Fabric& fabric);

    /// If the plan has disks. Errors: those of NodeDisk::create()
    Result<void> create_disks();
    /// Null if the plan has none.
    NodeDisk* disk(std::uint32_t id) {
        return nodes_[id - 1].disk ? &*nodes_[id - 1].disk : nullptr;
    }
    /// Requires: needs_own_clock() holds for the node
    WallClock& clock(std::uint32_t id) { return *nodes_[id - 1].clock; }
    /// Creates the machines, the data directories and, for promtactd, the cluster file.
    Result<void> prepare();
    /// Starts every process that is down, unless a fault holds it down or it is not yet its turn.
    Result<void> start_missing();

    /// These return whether a running process was hit. `process` is "main" or the name of a
    /// sidecar; empty stands for all of the node's.
    bool crash(std::uint32_t id, std::string_view process = {});
    bool pause(std::uint32_t id, std::string_view process = {});
    /// Cuts the power of these nodes at one instant, and mounts their disks again. Each comes with
    /// the id of its power fault, or without one for a reboot.
    /// `on_killed` runs between the SIGKILL and the mount.
    Result<void> cut_power(
        const std::map<std::uint32_t, std::optional<std::uint32_t>>& cuts,
        const std::function<void()>& on_killed);
    void hold_down(std::uint32_t id);
    void end_crash(std::uint32_t id, std::string_view process = {});
    void end_pause(std::uint32_t id, std::string_view process = {});
    /// Whether the node's server runs, whatever its sidecars do.
    [[nodiscard]] bool running(std::uint32_t id) const;

    /// A node that was allowed to exit and cannot start on its damaged disk.
    [[nodiscard]] bool given_up(std::uint32_t id) const;
    [[nodiscard]] const std::vector<std::string>& allowed_exits() const { return allowed_exits_; }
    void kill_all();

    /// Describes a node that has exited by itself and may not; empty if none has.
    std::string unexpected_exit();
    /// Advances the readiness checks, and describes a node that has not passed its check since it
    /// last started. Empty if all have. At startup it also advances `init`, `after` and `setup`.
    /// Errors: system if one of those commands fails
    Result<std::string> waiting_for();

    /// `name` names its log file. `arguments` follow the client's command.
    std::unique_ptr<workload::Client>
    client(std::uint32_t id, const std::string& name, const Command& arguments = {});
    /// Starts the command that replaces the workload.
    Result<Sandbox> start_command() const;

  private:
    /// The server of a node, or a sidecar.
    struct Service {
        std::string name{};
        std::string title{}; // "node 2" or "sidecar sentinel of node 2"
        std::string label{}; // in the names of its logs: "2" or "2-sentinel"
        Sidecar settings{};
        std::optional<Account> account{};
        std::optional<Sandbox> process{};
        ReadyCommand probe{};
        std::uint32_t crashes = 0;
        std::uint32_t pauses = 0;
        bool released = false; // nothing delays its first start any more
        bool ready = false;
        bool killed = false;   // but it still waits for its disk
        bool impaired = false; // its disk has been, since it started
        bool excused = false;  // it has exited under a disk fault, and starts when that ends
        std::uint32_t damaged_exits = 0;

        [[nodiscard]] bool is(std::string_view wanted) const {
            return wanted.empty() || wanted == name;
        }
        [[nodiscard]] bool running() const { return process && !killed && pauses == 0; }
    };
    /// Commands that run once, one after the other.
    struct Steps {
        std::size_t done = 0;
        std::optional<Sandbox> current{};
    };
    struct Node {
        NodeSettings settings{};
        std::optional<NodeDisk> disk{};
        DiskUsers users{};
        std::optional<Machine> machine{};
        std::optional<WallClock> clock{}; // before the processes, which it must outlive
        std::deque<Service> services{};   // the server comes first
        Steps init{};
        bool has_accounts = false;
    };
    /// Whose paths {data} and {config} expand to. They differ on a node that has accounts.
    enum class View : std::uint8_t { clients, node };

    // node_programs.cpp
    [[nodiscard]] std::filesystem::path data(std::uint32_t id) const;
    [[nodiscard]] std::filesystem::path config(std::uint32_t id) const;
    [[nodiscard]] std::filesystem::path log(const std::string& name) const;
    [[nodiscard]] Placeholders placeholders(std::uint32_t id, View view) const;
    [[nodiscard]] process::Options program(
        const Command& words, const NamedTexts& environment, const Placeholders& values,
        const std::string& log_name) const;
    /// For Sandbox::start(): gives a program the node's view of {data} and {config}.
    [[nodiscard]] std::function<int()> show_directories(std::uint32_t id) const;
    /// Runs `words` on the node, with the account and the environment of `service`.
    Result<Sandbox> launch(std::uint32_t id, const Service& service, const Command& words);
    Result<void> create_directories(std::uint32_t id);
    Result<void> write_files(std::uint32_t id, bool in_data);
    /// Returns whether all have succeeded. `what` names the commands in an error.
    static Result<bool> advance(
        Steps& steps, const std::vector<Command>& commands, const std::string& what,
        const std::filesystem::path& log_file,
        const std::function<Result<Sandbox>(const Command&)>& start);
    Result<void> release(std::uint32_t id, Service& service);
    Result<std::string> run_setup();

    // nodes.cpp
    Result<std::string> probe(std::uint32_t id, Service& service);
    static bool kill(Node& node, Service& service);
    Result<void> power_on(std::uint32_t id, std::optional<std::uint32_t> fault);

    const Plan& plan_;
    const RunOptions& options_;
    const netns::Fabric& fabric_;
    std::vector<Node> nodes_;
    std::optional<Machine> clients_{};
    Steps setup_{};
    bool started_ = false; // every process has been ready, and `setup` has run
    std::vector<std::string> allowed_exits_{};
};

} // namespace promtact::chaos
