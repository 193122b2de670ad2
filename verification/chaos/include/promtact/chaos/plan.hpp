// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A scenario file as the chaos runner reads it. docs/chaos/cluster.md describes "cluster".
#pragma once

#include <chrono>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/base/scenario.hpp>
#include <promtact/netns/test_address.hpp>
#include <promtact/workload/call.hpp>

namespace promtact::chaos {

/// What a fault does to a node's disk. For the simulator, `power` is a crash and `stall` is `slow`.
enum class DiskAction : std::uint8_t { none, power, slow, stall, eio, full, bitrot, lost };

/// The modelled disk of each node.
struct Disk {
    std::string file_system = "ext4";
    Bytes size{1U << 30};
    bool may_exit = false; // whether a node may exit because of a disk fault
};

/// An argument vector.
using Command = std::vector<std::string>;
/// By name. The values contain placeholders.
using NamedTexts = std::map<std::string, std::string>;

/// When a process is ready. With neither a port nor a command, it is as soon as it has started.
struct Readiness {
    std::uint16_t port = 0;
    Command command{};
    bool in_root = false; // the command is a program of the node's root, and not of the host
};

/// A further process of a node.
struct Sidecar {
    Command command{};
    std::optional<std::string> user{}; // by default the node's
    NamedTexts environment{};          // in addition to the node's
    Readiness ready{};
    std::vector<std::uint32_t> after{}; // the nodes whose servers must be ready first
};

/// A private copy of a file or directory of the host, or a file with the given text.
struct ContainerMount {
    std::string target{};
    std::filesystem::path from{}; // empty: `text`
    std::string text{};
    bool read_only = false;
    std::uint32_t mode = 0444; // of `text`, as are the owners
    std::uint32_t user = 0;
    std::uint32_t group = 0;
    bool tmpfs = false; // instead a directory that each start of the container finds empty
};

/// Which exits of a container are followed by a new start.
enum class RestartPolicy : std::uint8_t { no, on_failure, always };

/// Runs a root as a container engine would. What is set replaces the image's own setting. No text
/// here has placeholders.
struct Container {
    std::optional<Command> entry_point{};
    std::optional<Command> arguments{};
    std::optional<std::string> user{};
    std::optional<std::string> working_directory{};
    std::optional<std::string> stop_signal{};
    Command health_check{};
    bool health_in_shell = false;    // its only word is a script for the image's shell
    bool image_health_check = false; // the image's applies if health_check is empty
    std::vector<ContainerMount> mounts{};
    bool retry_start = false;                  // an exit during the cluster's startup is no error
    RestartPolicy restart = RestartPolicy::no; // after the cluster's startup
    std::uint64_t restarts_max = UINT64_MAX;
};

/// How nodes are set up and started. What is empty or unset leaves earlier settings as they are.
struct NodeSettings {
    std::vector<std::uint32_t> nodes{}; // those that the settings apply to; empty: all
    Command command{};
    Command arguments{}; // appended to the command
    std::optional<std::string> user{};
    NamedTexts environment{};
    NamedTexts files{}; // a name is relative to {config}, unless it starts with "{data}/"
    std::optional<std::vector<Command>> init{};
    std::optional<std::vector<std::uint32_t>> after{};
    std::optional<Readiness> ready{};
    std::map<std::string, Sidecar> sidecars{};
    std::optional<std::int64_t> clock_offset_ns{};
    std::optional<std::filesystem::path> root{}; // for Root::open(); empty: the host's files
    std::vector<std::string> volumes{};          // further directories on the node's disk
    std::optional<Container> container{};
    std::optional<std::string> host_name{}; // with placeholders, as are the aliases
    std::vector<std::string> aliases{};
};

/// A volume of a node that a job sees at `target`.
struct JobVolume {
    std::string target{};
    std::uint32_t node = 1;
    std::string path{};
};

/// A container that runs to its end during startup, on the clients' network.
struct StartupJob {
    std::string name{};
    NodeSettings settings{}; // `root`, `environment`, `container` and `after`
    std::vector<std::string> after_jobs{};
    std::vector<std::uint32_t> before{}; // the nodes that wait for it
    std::vector<JobVolume> volumes{};
};

/// How {peers} lists the nodes of a role.
struct PeerList {
    std::string each{};
    std::string separator = ",";
};

/// Nodes that do the same job in a deployment. docs/chaos/cluster.md describes the fields.
struct NodeRole {
    std::string name{};
    std::vector<std::uint32_t> nodes{};      // ascending, and never empty
    std::optional<std::uint32_t> quorum{};   // unset: a majority of its members
    bool proxy = false;                      // it only forwards the clients' requests
    bool status = false;                     // it has a leader, and its nodes are asked who that is
    Command status_command{};                // empty: the client's
    std::map<std::string, PeerList> lists{}; // that of {peers} has an empty name
    bool guessed = false; // from the name of a service, so that its majority means nothing
};

/// The "type" of an action.
enum class ActionKind : std::uint8_t { run, start, stop, restart, wipe, retire };

/// One step of an operator, on one node. docs/chaos/cluster.md describes the fields.
struct OperatorAction {
    ActionKind kind = ActionKind::run;
    std::uint32_t node = 1;
    std::string name{};                                // unique, or empty
    std::uint64_t start = 0;                           // the earliest step
    std::optional<std::chrono::nanoseconds> timeout{}; // by default Cluster::ready_timeout
    std::chrono::nanoseconds grace = std::chrono::seconds(10);
    bool retry = false;
    Command command{}; // of `run`
    bool on_node = false;
    std::vector<std::uint32_t> may_exit{};
    bool starts = false;                   // it ends by starting the node
    bool first_start = false;              // of a node that is not there at startup
    std::optional<NodeSettings> changes{}; // from that start on
    bool replaces_arguments = false;       // by those of `changes`
    bool may_fail = false;                 // of `run`: one attempt, whose failure is no error
    /// The index of the item of "actions" that it comes from. Unset if it retires an unused spare.
    std::optional<std::size_t> item{};
    std::string item_name{};
    std::string procedure{}; // that it is a step of
    /// A call is one execution of a procedure, or a `stop` with an `end`. Its first action has the
    /// number of its actions here.
    std::size_t call_size = 0;
    bool repetition = false;      // of a call; dropped if it has not begun by the last step
    bool on_target = false;       // `node` is the call's target
    bool target_may_exit = false; // `may_exit` is the call's target
    /// Chooses the target when the call begins. Until then, another node stands in for it.
    std::optional<NodeId> role{};
    std::string after_fault{}; // the name of a fault whose end the call waits for
};

/// Actions that the cluster must survive at any time, so that a search may draw them.
struct Procedure {
    std::vector<OperatorAction> actions{};
    std::vector<std::uint32_t> nodes{}; // its possible targets
    bool takes_role = false;            // the target may be "leader" or "follower"
    bool repeats = false;               // a search may call it several times in a run
    bool disrupts = false;              // it stops, starts or damages a node
    bool any_target = false;            // its target among `nodes` can be chosen during the run
};

/// Clients that are alike.
struct ClientGroup {
    std::uint32_t count = 1;
    std::vector<std::uint32_t> nodes{}; // never empty
    bool read_only = false;
    Command arguments{}; // appended to the client's command
};

/// A command that checks a run after its read-back. It exits with 0, or with 1 for a violation.
struct HistoryCheck {
    std::string name{}; // unique
    Command command{};
    std::chrono::nanoseconds timeout = std::chrono::minutes(1);
};

/// What a node's command speaks on its standard input and output: docs/simulate/guide.md.
enum class Dialect : std::uint8_t { none, node, maelstrom };

/// What a scenario says that only a cluster with a Dialect uses.
struct Hosting {
    bool ordered = false;               // no message overtakes another
    std::string workload_type{};        // as written
    std::string consistency{};          // as written
    std::vector<std::string> ignored{}; // what only the simulator honours
};

/// A client that comes with Promtact: docs/chaos/compose.md. No text here has placeholders.
struct NamedClient {
    std::string name{};
    std::string user{};
    std::string password{};
    std::string database{};
    std::uint16_t port = 0;
    std::map<std::uint32_t, std::uint16_t> ports{}; // of the nodes that have another
    std::vector<std::uint32_t> sentinels{};
};

/// A private localhost in place of the nodes: docs/chaos/link.md.
struct Loopback {
    std::vector<std::uint16_t> forward{}; // lead to the host's
    std::vector<std::uint16_t> ports{};   // of the servers whose connections count; empty: all
};

/// The processes under test. Commands contain placeholders; see expand().
struct Cluster {
    std::vector<std::string> command{}; // empty: the image's, or promtactd
    std::string peer = "{address}";     // one element of {peers}
    std::uint16_t ready_port = 0;
    std::vector<std::string> ready_command{};
    std::chrono::nanoseconds ready_timeout = std::chrono::seconds(20);
    std::vector<std::string> client_command{};
    std::chrono::nanoseconds client_timeout = std::chrono::seconds(1);
    std::uint64_t rate = 200; // operations per second and client, at most
    std::uint64_t operations_min = 0;
    bool cas = true;
    bool status = true;
    bool stale_reads = false;
    std::optional<Disk> disk{};           // without one, the data is on the host's file system
    std::vector<NodeSettings> settings{}; // those for all nodes, then the overrides
    std::vector<Command> setup{};         // run once, before the clients start
    NamedTexts client_environment{};
    std::vector<ClientGroup> client_groups{}; // empty: one group for all nodes
    std::string install{};                    // the command to suggest if a program is missing
    /// Whether the store takes any key. If unset, a run of registers finds out at startup.
    std::optional<bool> fresh_keys{};
    bool ready_in_root = false;
    std::vector<OperatorAction> actions{}; // in order
    /// Parts of log lines. A process that exits with such a line as its cause is started again.
    std::vector<std::string> may_exit{};

    bool has_roots = false; // so a node without a command runs its image's
    bool hold_calls = true; // whether the nodes' file calls may be traced
    std::map<std::string, Procedure> procedures{};
    std::vector<std::string> survives{}; // kinds of fault to draw besides the usual ones

    std::vector<HistoryCheck> checks{};
    std::vector<std::string> fail_on_log{}; // parts of log lines, where `*` stands for any text
    std::optional<std::chrono::nanoseconds> outage_max{};
    Dialect speaks = Dialect::none; // any other: the runner hosts the command and is its client
    std::optional<std::uint32_t> quorum{}; // healthy members that must serve; unset: a majority
    std::vector<StartupJob> jobs{};
    std::vector<NodeRole> roles{}; // if there are any, each node has exactly one
    std::size_t main_role = 0;     // the one that "leader" and "follower" refer to
    /// Of a container "network", by host with the clients first. Otherwise empty.
    std::vector<netns::TestAddress> addresses{};
    std::optional<NamedClient> named_client{}; // `client_command` and the last of `setup` run it
    /// Whether the run's time starts only when RunOptions::command first contacts a node. After
    /// that command has succeeded, the actions must then finish and every node must be ready.
    bool await_contact = false;
    /// If set, the run is `stuck` once that command has taken this much more than twice the steps.
    std::optional<std::chrono::nanoseconds> command_grace{};
    /// With `await_contact`: the time starts at this request. That is a packet to a node which
    /// opens a connection or has new data.
    std::uint64_t await_requests = 1;
    bool connection_faults = false; // a search with a test draws them
    std::optional<Loopback> loopback{};
    std::vector<std::string> leave_out{};    // items that need not be tested
    std::vector<std::string> not_honoured{}; // Compose settings that change what survives a fault
    /// By name, and never empty. A run has the first value, and a search draws among all.
    std::map<std::string, std::vector<std::string>> alternatives{};

    /// Whether the nodes run promtactd.
    [[nodiscard]] bool built_in() const { return command.empty() && !has_roots && roles.empty(); }
    [[nodiscard]] bool has_client() const {
        return built_in() || speaks != Dialect::none || !client_command.empty();
    }
};

/// Null if the cluster has no roles.
inline const NodeRole* role_of(const Cluster& cluster, std::uint32_t node) {
    for (const NodeRole& role : cluster.roles) {
        for (const std::uint32_t member : role.nodes)
            if (member == node) return &role;
    }
    return nullptr;
}

/// What can be seen of a cluster without instrumenting it.
enum class EventKind : std::uint8_t {
    log,
    create,
    write,
    rename,
    unlink,
    sync,
    ready,
    leader,
    end,
    fsync,
    begin
};
/// As a scenario spells it.
std::string_view to_string(EventKind kind) noexcept;

/// The events on which a fault starts.
struct Trigger {
    EventKind kind = EventKind::log;
    /// A part of a log line or a whole path below {data}, where `*` stands for any text; or the
    /// name of the fault or action that ends. Empty: any.
    std::string match{};
    std::vector<NodeId> nodes{}; // ids and roles; empty: any
    std::uint64_t skip = 0;      // events to ignore before each occurrence
    std::uint64_t delay_ns = 0;
    bool before = false;      // the event is the start of a file call, and not its success
    bool only_thread = false; // a pause stops only the thread that makes the call
    bool peers = false;       // "source" means the other nodes of that node's role
};

/// When a fault occurs within its window. By default it does so once, for all of the window.
struct Timing {
    std::string name{};
    std::optional<Trigger> on{};
    std::uint64_t length_ns = 0; // of an occurrence; 0: until the window ends
    std::uint64_t every_ns = 0;  // between the starts of two occurrences, at least
    std::uint64_t times = 1;     // at most

    [[nodiscard]] bool fills_window() const { return !on && length_ns == 0 && times == 1; }
};

/// What a lookup gets: SERVFAIL, NXDOMAIN or no answer. The last of several applies.
enum class DnsMode : std::uint8_t { fail, missing, hang };

/// The lookups of the fault's nodes go wrong.
struct DnsFault {
    DnsMode mode = DnsMode::fail;
    std::vector<std::string> names{}; // in lower case; empty: all
};

/// One TCP and UDP port of the fault's receivers is closed to its senders.
struct PortFault {
    std::uint16_t port = 0;
    bool reject = false; // TCP gets a reset instead of silence
};

/// Each of the fault's nodes gets only this share of one CPU.
struct CpuFault {
    Ppm share{};
};

/// A fault that FaultKind lacks. Its Fault is a `link` for a port, and otherwise a `pause`.
using FaultDetail = std::variant<DnsFault, PortFault, CpuFault>;

/// What a ConnectionFault does. The first three reset both ends of the connection, and the last
/// two leave it open.
enum class ConnectionMode : std::uint8_t {
    refusal,
    reset_request,
    lost_reply,
    truncated_reply,
    no_reply,
    late_reply
};
/// As a scenario spells it.
std::string_view to_string(ConnectionMode mode) noexcept;

/// Whether the client notices the fault only through its own timeout.
constexpr bool withholds_reply(ConnectionMode mode) noexcept {
    return mode >= ConnectionMode::no_reply;
}

/// Breaks one TCP connection of RunOptions::command. Its Fault is a `link` from the clients.
struct ConnectionFault {
    ConnectionMode mode = ConnectionMode::refusal;
    /// With `command`, the TestRequest::occurrence that it hits. Without, it hits the first request
    /// that it can from this TestRequest::number on.
    std::uint64_t request = 1;
    std::uint32_t bytes = 0; // of a truncated reply, that arrive
    std::optional<std::string> command{};
    bool after_begin = false; // requests count only from the test's first `chaos begin`
    bool whole_name = true;   // otherwise requests have the names that 0.10.0 gave them

    friend bool operator==(const ConnectionFault&, const ConnectionFault&) = default;
};

/// The least and the most that a search may draw.
struct LoadRange {
    std::uint64_t least = 0;
    std::uint64_t most = 0;
};

/// How much the clients write, and how evenly: docs/chaos/workloads.md.
struct Load {
    std::uint64_t value_bytes = 0;
    /// Twice the 64 MiB at which etcd starts a new log, Redis rewrites its own and RocksDB flushes.
    std::uint64_t total_bytes = 128U << 20;
    std::uint64_t burst = 1;
    std::map<std::string, LoadRange> ranges{}; // by field of "workload", of those that may vary
};

struct Plan {
    Scenario scenario{};
    Cluster cluster{};
    /// By id: the scenario's faults, then what dropPermille, restartEvery and the like stand for.
    std::map<std::uint32_t, Fault> faults{};
    std::filesystem::path directory{};                  // of the file; commands run there
    std::map<std::uint32_t, DiskAction> disk_actions{}; // by id, of the power and disk faults
    std::optional<workload::Spec> workload{};           // unset: registers
    /// By id, of the faults that hit one process of a node: "main", or the name of a sidecar.
    std::map<std::uint32_t, std::string> processes{};
    std::map<std::uint32_t, Timing> timings{}; // by id, of the scenario's faults
    Hosting hosting{};
    std::map<std::uint32_t, FaultDetail> details{};               // by id
    std::map<std::uint32_t, ConnectionFault> connection_faults{}; // by id; at most one
    Load load{};
};

/// Everything that applies to one node, merged. Its `ready` is set.
NodeSettings settings_of(const Cluster& cluster, std::uint32_t node);

/// Of a node, or of the clients for 0.
netns::TestAddress address_of(const Cluster& cluster, std::uint32_t host);

/// One client of the workload.
struct ClientSeat {
    std::vector<std::uint32_t> nodes{}; // it takes turns between these
    bool read_only = false;
    Command arguments{};
};

/// The clients of "workload", then that of "proposeEvery".
std::vector<ClientSeat> client_seats(const Plan& plan);

/// Errors: format, with one "file:line:column: message" for each problem, including every field
/// that only the simulator supports; those of reading the file and its delay tables
Result<Plan> read_plan(std::string_view text, const std::filesystem::path& file);
Result<Plan> load_plan(const std::filesystem::path& file);

/// The error for a wrong flag or setting.
inline Error misuse(std::string message) {
    return {Errc::invalid_argument, 0, std::move(message)};
}

using Placeholders = std::map<std::string, std::string, std::less<>>;

/// Replaces each {name}. `${name}` and other braces stay, and `{{name}}` becomes `{name}`.
/// Errors: invalid_argument for an unknown name
Result<std::string> expand(std::string_view text, const Placeholders& values);

} // namespace promtact::chaos
