// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// One node of a run: its machine, its files and its processes.
#pragma once

#include <atomic>
#include <deque>
#include <mutex>
#include <set>

#include <promtact/sandbox/sandbox.hpp>
#include <promtact/sandbox/volumes.hpp>

#include "container_internal.hpp"
#include "deployment/cpu_limits_internal.hpp"
#include "deployment/names_internal.hpp"
#include "disks/container_layer_internal.hpp"
#include "disks/node_disk_internal.hpp"
#include "disks/outside_files_internal.hpp"
#include "hosted/session_internal.hpp"
#include "log_pipes_internal.hpp"
#include "readiness_internal.hpp"
#include "records/exits_internal.hpp"
#include "tracing/tracers_internal.hpp"
#include "worker_watch_internal.hpp"

namespace promtact::chaos {

inline constexpr std::uint16_t service_client_port = 7000;

/// A path is relative to the scenario file; a bare name is left to be looked up in PATH.
std::string locate(const Plan& plan, const std::string& program);

/// Unset on the host. Errors: those of Root::open()
Result<std::optional<sandbox::Root>> root_of(const NodeSettings& settings);
/// Those of every root that the node will have, so that an upgrade neither covers nor drops files.
Result<sandbox::Volumes> volumes_of(const Cluster& cluster, std::uint32_t id);

/// The client programs that open a node's {data} themselves. They lose power with the node.
struct DiskUsers {
    std::mutex mutex; // guards the map, and is held throughout a power cut
    std::map<sandbox::Sandbox*, std::atomic<bool>*>
        running{}; // with the flag that says "killed by a cut"
};

/// What the nodes of a run share.
struct Site {
    const Plan& plan;
    const RunOptions& options;
    const netns::Fabric& fabric;
    std::optional<sandbox::Machine> clients{};
    std::optional<sandbox::Machine>
        nodes_base{};                  // set if the nodes do not share the clients' files
    std::set<std::uint32_t> members{}; // started, and not retired
    std::set<std::uint32_t> awaited{}; // at startup: the servers that are not yet ready
    bool started = false;              // every process has been ready, and `setup` has run
    bool ending = false;               // the nodes are about to be killed for good
    std::vector<std::string> allowed_exits{};
    std::multiset<std::uint32_t> behind_jobs{}; // a node, once for each job that it waits for
    CallTraps traps{plan, options.observe&& options.observe_syncs};
    std::optional<hosted::Session> hosted{}; // if the cluster speaks a Dialect
    LogPipes log_pipes{};
    std::optional<NameServer> names{}; // if serves_names()
    CpuLimits cpu{};
    std::map<std::uint32_t, std::uint64_t> restarts{}; // as in Observed

    [[nodiscard]] std::filesystem::path log(const std::string& name) const {
        return options.out / "logs" / (name + ".log");
    }
};

/// Commands that run once, one after the other.
struct Steps {
    std::size_t done = 0;
    std::optional<sandbox::Sandbox> current{};

    /// Returns whether all have succeeded. `what` names the commands in an error.
    Result<bool> advance(
        const std::vector<Command>& commands, const std::string& what,
        const std::filesystem::path& log_file,
        const std::function<Result<sandbox::Sandbox>(const Command&)>& start);
};

/// Used by the run's thread. Crashes and pauses nest: a process runs again when the last one ends.
class Node {
  public:
    Node(Site& site, std::uint32_t id);

    /// Errors: those of NodeDisk::create()
    Result<void> create_disk();
    /// Creates the machine and the directories. Requires: the site has its clients' machine
    Result<void> prepare();
    /// Null if the plan has none.
    NodeDisk* disk() { return disk_.get(); }
    OutsideFiles& outside() { return outside_; }
    DiskUsers& disk_users() { return users_; }
    /// Requires: needs_own_clock() holds for the node
    Tracers& clock() { return tracers_; }
    /// Adds what the node's tracers have seen.
    void report_tracing(Tracing& tracing) const;
    /// Whether the host reports the crashes of the processes that its servers start.
    [[nodiscard]] bool sees_workers() const;
    [[nodiscard]] std::filesystem::path data() const;
    /// Holds the volumes, each under its own path. It exists only if there are any.
    [[nodiscard]] std::filesystem::path volume_store() const;
    /// What a container has written to its root, if that is on the disk. Otherwise empty.
    [[nodiscard]] std::filesystem::path layer() const { return layer_ ? layer_->files() : ""; }
    /// Copies the files of the disk to where they would be without one.
    void save_disk();
    /// A program on the clients' machine, with this node's placeholders and `more`.
    [[nodiscard]] process::Options
    client_program(const Command& words, const std::string& log_name, Placeholders more = {}) const;
    /// The variables and the log of a job, with this node's placeholders.
    [[nodiscard]] process::Options job_program(const StartupJob& job) const;

    /// Tells the name server whether the node's server is alive, or is about to start.
    void announce();
    /// Starts every process that is down, unless a fault holds it down or it is not yet its turn.
    Result<void> start_missing();
    /// These return whether a running process was hit. `process` is "main" or the name of a
    /// sidecar; empty stands for all of the node's.
    bool crash(std::string_view process = {});
    bool pause(std::string_view process = {});
    void hold_down();
    void end_crash(std::string_view process = {});
    void end_pause(std::string_view process = {});
    /// Whether the node's server runs, whatever its sidecars do.
    [[nodiscard]] bool running() const;
    /// Whether each of the node's processes has passed its readiness check since it last started.
    [[nodiscard]] bool ready() const;
    /// Advances the readiness checks of running processes, at most every 20 ms, and never waits for
    /// one. Requires: startup has ended
    Result<void> poll_readiness();

    /// A node that was allowed to exit and cannot start on its damaged disk.
    [[nodiscard]] bool given_up() const;
    /// The two halves of a power cut; see NodeDisk. Requires: the mutex of disk_users() is held
    void send_kill();
    Result<void> power_on(std::optional<std::uint32_t> fault);
    void kill_all();

    /// A process that has exited by itself and may not. Each is returned once.
    std::optional<DescribedExit> unexpected_exit();
    /// Adds the last warning or error that each process has logged since it last started.
    void add_complaints(std::vector<std::string>& sentences) const;
    /// Whether a process runs that has not passed its readiness check since it last started.
    [[nodiscard]] bool any_starting() const;
    /// Why a node is not ready. Of several reasons, the last kind here explains most.
    struct Obstacle {
        enum class Kind : std::uint8_t { none, its_turn, readiness, restart };
        Kind kind = Kind::none;
        std::string text{};
    };
    /// Advances the readiness checks. Replaces `best` if this node has a better explanation.
    Result<void> find_obstacle(Obstacle& best);

    // What Actions does to a node, in node_orders.cpp. None of these waits for a process, and
    // those that return a bool return false if they must be called again later.
    /// Sends the stop signal. From now on the node is not restarted, and only a crash is a failure.
    bool order_stop();
    void order_kill();
    /// Once no process is left: how the server ended. Requires: order_stop()
    std::optional<std::string> stop_outcome();
    void retire() { site_.members.erase(id_); }
    /// Requires: the node has stopped
    Result<bool> erase();
    /// Applies the action's settings, and lets start_missing() start the node.
    Result<bool> order_start(const OperatorAction& action);
    /// Since order_start(): whether the node has become ready, or why its start failed. The node
    /// then stays down until retry_start().
    Result<bool> poll_start();
    [[nodiscard]] const std::string& start_failure() const { return failure_; }
    void retry_start();
    /// What the node still lacks to be ready.
    Result<std::string> start_obstacle();
    void allow_exit();
    /// Starts the action's command, unless it is running or its node is down and it needs the node.
    /// Returns its exit code once. One that a power cut has killed starts again.
    Result<std::optional<int>>
    poll_command(const OperatorAction& action, const std::string& log_name);
    /// Kills that command. Returns false if it has to wait for the disk.
    bool abandon_command();

  private:
    /// What actions have told the node. From `stopped` on, nothing starts and no exit is a failure.
    enum class State : std::uint8_t { serving, starting, may_exit, stopped, exited, start_failed };
    /// Of a service. It has a process from `starting` on.
    enum class Stage : std::uint8_t {
        held, // its first start waits for `after` or `init`
        down,
        excused, // it has exited under a disk fault, and starts when that ends
        starting,
        ready,
        killed, // but it still waits for its disk
        failed, // its exit has been reported
    };
    /// The server of a node, or a sidecar.
    struct Service {
        std::string name{};
        std::string title{}; // "node 2" or "sidecar sentinel of node 2"
        std::string label{}; // in the names of its logs: "2" or "2-sentinel"
        Sidecar settings{};
        std::optional<sandbox::Account> account{};
        std::optional<sandbox::Sandbox> process{};
        ReadyProbe probe{};
        std::chrono::steady_clock::time_point next_probe{};
        std::chrono::steady_clock::time_point next_start{};
        std::uint32_t crashes = 0;
        std::uint32_t pauses = 0;
        Stage stage = Stage::held;
        bool impaired = false; // its disk has been, since it started
        std::uint32_t damaged_exits = 0;
        std::uint64_t log_from = 0;  // the size of its log when it last started
        std::uint64_t stop_from = 0; // and when it was last told to stop
        WorkerWatch workers{};

        [[nodiscard]] bool is(std::string_view wanted) const {
            return wanted.empty() || wanted == name;
        }
        [[nodiscard]] bool alive() const {
            return stage == Stage::starting || stage == Stage::ready;
        }
        [[nodiscard]] bool running() const { return alive() && pauses == 0; }
        /// Ends the process if the new stage has none.
        void enter(Stage next);
    };
    /// Whose paths {data} and {config} expand to. They differ on a relocated node.
    enum class View : std::uint8_t { clients, node };

    // node_programs.cpp
    [[nodiscard]] std::filesystem::path config() const;
    [[nodiscard]] Placeholders placeholders(View view) const;
    [[nodiscard]] process::Options program(
        const Command& words, const NamedTexts& environment, const Placeholders& values,
        const std::string& log_name) const;
    /// For Sandbox::start(): gives a program the node's view of {data} and {config}.
    [[nodiscard]] std::function<int()> show_directories() const;
    /// Runs `words` on the node, with the account and the environment of `service`.
    Result<sandbox::Sandbox>
    launch(const Service& service, const Command& words, const std::string& log_name = {});
    Result<sandbox::Sandbox>
    start_sandbox(process::Options options, const std::function<int()>& inside);
    /// Gives the node a new machine. A root with a layer on the disk is left to mount_layer().
    Result<void> boot();
    void place(process::Options& options) const;
    Result<void> mount_files();
    [[nodiscard]] std::vector<sandbox::Share> shares() const;
    /// Opens the root and finds the accounts that the node's settings name.
    Result<void> resolve_settings();
    Result<void> write_files(const NamedTexts& files, bool in_data);
    Result<void> sync_data();
    Result<void> seed_volumes();
    [[nodiscard]] bool has_turn(const Service& service) const;
    Result<void> release(Service& service);

    // node_container.cpp
    [[nodiscard]] bool is_container() const { return settings_.container && root_; }
    Result<void> open_mounts();
    /// Whether the start of a program could wait for a disk fault to end.
    [[nodiscard]] bool start_may_block() const { return mounts_ && disk_ && disk_->may_block(); }
    /// These two do nothing without a layer on the disk, or if it is done already.
    Result<void> mount_layer();
    Result<void> unmount_layer();
    /// Seeds the volumes and copies the writable mounts. Requires: the directories are empty
    Result<void> fill_directories();
    /// Schedules a new start if the container's policy covers this exit. `logged`: since its start
    bool restart_by_policy(Service& service, int code, std::string_view logged);
    /// Returns what is missing, like probe().
    Result<std::string> check_health(Service& service);

    // node_orders.cpp
    void enter(State next);
    [[nodiscard]] bool ordered_down() const { return state_ >= State::stopped; }
    /// Whether the runner can use {data} without waiting for a fault to end.
    [[nodiscard]] bool data_at_hand() const;
    Result<void> empty_directories();
    Result<void> transfer_files(const std::optional<sandbox::Account>& previous);
    [[nodiscard]] int stop_signal(const Service& service) const;
    [[nodiscard]] bool crashed_at_stop(const Service& service, int code) const;
    /// Disposes of a process that has exited, if an action accounts for that.
    bool take_ordered_exit(Service& service);

    // node.cpp
    void configure();
    [[nodiscard]] bool may_start(const Service& service) const;
    Result<std::string> probe(Service& service);
    bool kill(Service& service);
    [[nodiscard]] bool may_exit_with(std::initializer_list<std::string_view> texts) const;
    std::optional<DescribedExit> worker_crash(Service& service);

    Site& site_;
    const Plan& plan_;
    std::uint32_t id_;
    NodeSettings settings_;
    State state_;
    std::unique_ptr<NodeDisk> disk_{};
    DiskUsers users_{};
    std::optional<sandbox::Machine> machine_{};
    Tracers tracers_{needs_own_clock(plan_, id_)}; // before the processes, which it must outlive
    NodePlaces places_{};
    std::deque<Service> services_{}; // the server comes first
    Steps init_{};
    bool init_interrupted_ = false;
    bool relocated_ = false; // it has an account or a root, so {data} and {config} are in /run
    std::optional<sandbox::Root> root_{};
    sandbox::KeptLayer written_to_root_{};
    std::optional<ContainerLayer> layer_{}; // replaces that for a container on a block device
    sandbox::Volumes volumes_{};
    std::optional<ContainerMounts> mounts_{};
    OutsideFiles outside_{id_, site_.options.out, site_.plan.directory};
    bool on_trial_ = false; // an exit while `starting` may be an error in the scenario
    bool removed_ = false;  // an action allowed it to exit before its stop
    std::string failure_{}; // of a start
    std::string exit_{};    // how its server ended while it was ordered down
    std::optional<sandbox::Sandbox> command_{}; // of an action
    bool command_needs_node_ = false;
};

} // namespace promtact::chaos
