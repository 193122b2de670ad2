// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// One chaos run: start the cluster, load it under the plan's faults, heal, read back, and check.
#pragma once

#include <array>
#include <csignal>
#include <functional>

#include <promtact/chaos/network.hpp>
#include <promtact/chaos/plan.hpp>
#include <promtact/history/report.hpp>
#include <promtact/history/workload.hpp>
#include <promtact/sandbox/verdict.hpp>

namespace promtact::chaos {

using sandbox::Verdict;

class Invoker;

/// One thing that a power cut did to a node's files.
struct CutChange {
    std::uint32_t node = 0;
    std::string text{}; // "`log` went from 616 to 0 bytes"
};

/// The opening of a TCP connection, or what its client then sends until the server answers.
struct TestRequest {
    std::uint64_t number = 0;     // over all connections, from 1
    std::uint64_t connection = 0; // from 1
    std::uint16_t port = 0;       // of the server
    /// Such as "INCR", "connect" for an opening, or empty if the protocol names none.
    std::string command{};
    std::uint64_t bytes = 0; // 0 for an opening
    std::uint64_t reply_bytes = 0;
    /// Among the requests with its command, from 1. It is 0 outside of the test's marks.
    std::uint64_t occurrence = 0;
    std::array<std::string, 2> former{}; // `command` in the accept files of 0.9.0 and 0.10.0

    /// "request 7 (INCR on connection 1 to port 6379)"
    [[nodiscard]] std::string name() const;
};

/// What became of one fault.
struct FaultReport {
    Fault fault{}; // with its roles resolved, if it started
    bool started = false;
    std::uint64_t begin_ns = 0;
    std::uint64_t end_ns = 0;
    std::uint64_t fired = 0; // packets, nodes for a process fault, or disk requests
    DiskAction disk = DiskAction::none;
    /// Of a disk fault. It exceeds `fired` by flipped bits that nothing read, and ignored flushes
    /// that no power cut followed.
    std::uint64_t injected = 0;
    std::uint64_t unflushed_bytes = 0; // in the disks' caches at a power cut
    std::uint64_t kept_bytes = 0;      // of those
    std::string process{};             // the one that was hit; empty: all of a node's
    std::string not_reached{};         // why a clock fault does not count as fired
    std::vector<CutChange> changes{};  // of a power cut; for each node, those of names come first
    /// Of a later occurrence: the index of the first in Observed::faults.
    std::optional<std::size_t> repeats{};
    std::string trigger{}; // the event that started it, or that it waited for in vain
    /// Of a kill or a power cut: the last files that each node created, renamed or removed before
    /// it.
    std::vector<CutChange> last_operations{};
    bool held = false;        // the file call of its event waited until the fault was in force
    bool only_thread = false; // of a pause: it stopped only the thread in that call
    std::optional<FaultDetail> detail{};
    std::map<NodeId, std::string> selectors{}; // how the file spells those such as "db:leader"
    HostLinks cut_links{}; // on which a `port` or `dns` fault stopped a packet or a lookup
    bool live = false;     // set by the command in `trigger`, and not by the plan
    std::optional<ConnectionFault> connection{};
    std::optional<TestRequest> request{}; // that `connection` hit
    bool optional = false;                // the run may pass although it never fired

    [[nodiscard]] std::string_view type() const;
    [[nodiscard]] std::string name() const;     // "split 1,2 | 3,4,5"
    [[nodiscard]] std::string evidence() const; // "412 packets dropped"
};

/// What became of one of Cluster::actions.
struct ActionReport {
    OperatorAction action{};
    bool started = false;
    bool finished = false;
    std::uint64_t begin_ns = 0;
    std::uint64_t end_ns = 0;
    std::uint64_t attempts = 0; // runs of its command, or starts of its node
    bool after_faults = false;  // it finished only after the last step
    std::string outcome{};      // "exited with code 0; started"
    bool failed = false;        // as `mayFail` allows
};

/// The operations that succeeded through one node.
struct NodeCoverage {
    std::uint64_t reads = 0;
    std::uint64_t updates = 0;   // writes, compare-and-sets and deletes
    std::uint64_t read_back = 0; // keys read after the workload
    bool has_clients = true;     // false if cluster.client.groups leaves the node out
    bool may_decline = false;    // a hosted program that rejects requests, as a follower may
};

/// What the verdict rests on. Only operations that succeeded are counted.
struct Coverage {
    std::uint64_t reads = 0; // without the read-back
    std::uint64_t writes = 0;
    std::uint64_t compare_and_sets = 0;
    std::uint64_t deletes = 0;
    std::uint64_t keys_written = 0;    // with any outcome
    std::vector<NodeCoverage> nodes{}; // from node 1; empty if a command replaced the workload
    std::uint64_t fresh_writes = 0;    // to keys that are written once; not among the other counts
    bool followers_refuse = false;     // reads too, so only the leader is read back
};

/// An acknowledged update and a read that proves it gone, as indices into History::operations.
struct LostWrite {
    std::size_t write = 0;
    std::size_t read = 0;
    bool on_some_nodes = false; // others had it in the read-back
    /// The last read that returned the update before it went missing; unset if none did. With
    /// `on_some_nodes`, this and `first_missing` went through the node of `read`.
    std::optional<std::size_t> last_seen{};
    std::optional<std::size_t> first_missing{}; // the first read after that; unset: `read`
};

/// A process of a node that ended by itself and may not.
struct NodeExit {
    std::uint32_t node = 0;
    std::string process{};     // "main", the name of a sidecar, or the program of a worker
    int code = 0;              // 128 + n after signal n
    std::uint64_t time_ns = 0; // when it was noticed
    std::string log_line{};    // that reads most like a cause, since the process last started
    std::string place{};       // in its code, if the log says: "append < serve", or "wal.rs:70"
    std::string thread{};      // of a worker: the one that exited last
};

/// A time in which two nodes both kept answering that they lead. It does not affect the verdict.
struct LeaderOverlap {
    std::uint32_t first = 0; // led first
    std::uint32_t second = 0;
    std::uint64_t begin_ns = 0;
    std::uint64_t end_ns = 0;
};

/// The result of a workload other than registers.
struct WorkloadResult {
    workload::Type type = workload::Type::set;
    std::string covered{};     // what the verdict rests on, in words
    std::string check_flags{}; // with which `promtact check` repeats the verdict on history.edn
    /// Unset for a lock, whose history and analysis are those of the run. Otherwise these have
    /// only the times and outcomes, and the verdict.
    std::optional<history::WorkloadReport> checked{};
    std::string edn{};            // set with `checked`
    bool wrong_read_back = false; // whatever `checked` says
};

/// A log line or a file operation, without the parts that differ from one time to the next.
struct SeenEvent {
    EventKind kind = EventKind::log;
    std::uint32_t node = 0;
    std::uint64_t time_ns = 0;
    std::string shape{};     // a Trigger::match for it
    std::uint64_t count = 1; // of this kind and shape on the node, in the whole run
};

/// A file that a node wrote outside {data} and its volumes, where no fault reaches it.
struct OutsideFile {
    std::uint32_t node = 0;
    std::string path{};
    bool beside_scenario = false;
    bool in_root = false;    // and not among the host's files
    bool under_load = false; // written after the clients started, and no pid or lock file
    bool read = false;
    bool read_after_cut = false; // or updated; the cut would have put its unsynced data at risk
    bool read_after_wipe = false;
    bool left_behind = false; // when the node moved between the host and a root
    bool inherited = false;   // the node read what it held before the run
    bool data = false;        // written under load, and no cache or log that no restart needs
};

/// What found a Violation: a client, Cluster::checks, fail_on_log or outage_max, a node program,
/// or the update that follows the read-back.
enum class ViolationKind : std::uint8_t { client, check, log, outage, program, recovery };

/// A violation of a property that the scenario or its client states. The kind and the name
/// identify the property.
struct Violation {
    ViolationKind kind = ViolationKind::client;
    std::string name{}; // for a log line, the pattern; a client may give none
    std::string message{};
    std::uint32_t node = 0;    // 0 for a check or an outage
    std::uint64_t time_ns = 0; // when it was noticed
};

/// A time in which clients tried to update through a healthy majority, and no update succeeded.
struct Outage {
    std::uint64_t begin_ns = 0;
    std::uint64_t end_ns = 0;
    std::vector<std::uint32_t> healthy{}; // the nodes of that majority
    bool open = false;                    // only the end of the load ended it

    [[nodiscard]] std::uint64_t length_ns() const { return end_ns - begin_ns; }
};

/// The test at startup of whether the store takes fresh keys.
enum class KeyTrialResult : std::uint8_t {
    no_objection, // it passed, or was not needed
    fixed_keys,   // the store seems to have a fixed set of keys
    lost_write,   // it acknowledged all new keys, and kept only some
};

/// What the nodes of a hosted program reported.
struct ProgramCoverage {
    std::map<std::string, std::uint64_t> evaluations{}; // by property
    std::map<std::string, std::uint64_t> goals{};       // how often each was reached
    /// Of a Maelstrom program, by their names in report.json: docs/simulate/maelstrom.md.
    std::map<std::string, std::uint64_t> traffic{};
    std::string edn{}; // the requests and replies of an eventually consistent program
    std::vector<std::string> simulator_only{}; // its settings and bounds that mean nothing here
};

/// How ptrace took part in a run.
struct Tracing {
    bool only_observed = false; // nodes were traced, though no fault needed it
    bool changed_call = false;  // a signal that a node ignores may have changed one of its calls
    bool displaced = false;     // a traced node called ptrace itself
};

/// Where the wall time of a run went. The phases follow each other without gaps.
struct PhaseTimes {
    std::uint64_t network_ns = 0;   // namespaces, links, BPF and the checks of the host
    std::uint64_t machines_ns = 0;  // disks, roots and files
    std::uint64_t startup_ns = 0;   // until the nodes and the clients are ready
    std::uint64_t workload_ns = 0;  // the scenario's steps
    std::uint64_t recovery_ns = 0;  // until the actions have ended and every node is ready again
    std::uint64_t read_back_ns = 0; // with the update that follows it
    std::uint64_t check_ns = 0;
    std::uint64_t teardown_ns = 0;
};

/// One of Cluster::roles, and who led it.
struct RoleReport {
    NodeRole role{};
    std::vector<history::LeaderChange> leaders{};
};

/// Something that ended a run, broke it or violated one of its properties.
struct Problem {
    Verdict verdict = Verdict::error; // at least `invalid`
    std::string reason{};
};

/// A property, check or fault that the scenario, the program or the search names, and that was
/// not tested.
struct Untested {
    std::string item{};
    std::string reason{};
    bool optional = false;    // Cluster::leave_out may name the item
    bool lasting = false;     // no other run of the scenario can make up for it
    bool unsupported = false; // the host lacks the means

    /// The reason, and how Cluster::leave_out would name the item.
    [[nodiscard]] std::string text() const;
};

/// All that a run has recorded and measured. It has no verdict; see decide().
struct Observed {
    std::vector<Problem> problems{};
    std::vector<Untested> missed{};     // what only a part of the live run can know
    bool ended_early = false;           // because of a problem
    std::uint64_t setup_ns = 0;         // namespaces, links and BPF
    std::uint64_t duration_ns = 0;
    std::vector<FaultReport> faults{};
    std::vector<history::LeaderChange> leaders{};
    std::uint64_t leader_changes = 0;       // to a different node
    std::vector<std::uint64_t> completed{}; // by client
    NetworkStatistics network{};
    history::History history{};
    history::Analysis analysis{};
    std::optional<int> command_exit{};
    Coverage coverage{};
    std::vector<LostWrite> lost_writes{};
    std::vector<std::string> allowed_exits{}; // of nodes under disk faults, described
    std::optional<WorkloadResult> workload{};
    std::vector<LeaderOverlap> leader_overlaps{};
    /// When the load was told to stop for the read-back, if the run got that far.
    std::optional<std::uint64_t> load_end_ns{};
    std::string no_fresh_keys{}; // why a run of registers wrote none
    /// Sentences that set a failure beside the faults around it and the files that they changed.
    /// They state an order in time, and prove no cause. Empty unless it is `fail` or `stuck`.
    std::vector<std::string> causes{};
    std::vector<NodeExit> exits{};
    std::vector<ActionReport> actions{};
    /// With RunOptions::observe: a sample of the events of each shape, until the faults healed.
    std::vector<SeenEvent> events{};
    std::vector<OutsideFile> outside_files{};
    std::optional<Untested> outside_unknown{}; // why that list may be incomplete
    std::vector<std::string> warnings{};       // none of them stands for an Untested
    std::vector<Violation> violations{}; // the first of each property
    std::vector<std::string> passed_checks{};
    /// The longest. Unset if no update was tried through a healthy majority.
    std::optional<Outage> outage{};
    KeyTrialResult key_trial = KeyTrialResult::no_objection;
    std::optional<ProgramCoverage> program{}; // set once the nodes of a hosted program are ready
    /// How much later the load ended because a node program's steps stood still.
    std::uint64_t load_postponed_ns = 0;
    Tracing tracing{};
    PhaseTimes phases{};
    std::vector<RoleReport> roles{};
    /// With RunOptions::observe, by node: the TCP ports to which other hosts had connected.
    std::map<std::uint32_t, std::vector<std::uint16_t>> ports{};
    /// The longest time in which clients tried and no update succeeded, whatever was healthy.
    std::optional<Outage> gap{};
    std::vector<std::string> node_names{}; // from node 1; empty unless the scenario names them
    /// When RunOptions::command exited or was killed. Unset if it never started.
    std::optional<std::uint64_t> command_end_ns{};
    std::map<std::uint32_t, std::uint64_t> restarts{}; // by node, for its Container::restart
    /// With Cluster::await_contact: how long the command had run at time 0.
    std::uint64_t command_lead_ns = 0;
    /// Likewise: when it exchanged packets with a node, ascending and to about 10 ms.
    std::vector<std::uint64_t> contacts_ns{};
    std::uint64_t command_requests = 0; // likewise: how many it sent; see Cluster::await_requests
    /// With RunOptions::unattended: the last lines of a command that failed or did not exit.
    std::vector<std::string> command_output{};
    /// The first 100,000, with a ConnectionFault, on loopback or with RunOptions::list_requests.
    std::vector<TestRequest> requests{};
    bool after_begin = false; // the test's first mark was `chaos begin`, which `requests` follow
    std::uint64_t padded_bytes = 0; // of the padded values that the clients sent
    std::string no_padding{};       // why the trial of a padded value ended the run at startup

    void add(Verdict found, std::string reason) { problems.push_back({found, std::move(reason)}); }
    /// Adds to `missed`, unless that has the reason.
    void miss(Untested one);
    [[nodiscard]] bool has(Verdict problem) const;
    /// Of the problems; `pass` if there is none.
    [[nodiscard]] Verdict worst() const;
};

/// The verdict of a run or a search.
struct Decision {
    Verdict verdict = Verdict::pass;
    std::vector<std::string> reasons{}; // the one that decided the verdict comes first
    std::vector<Untested> untested{};
    std::vector<std::string> left_out{}; // the items that the user's settings left out
};

/// A run with its verdict.
struct Report : Observed, Decision {};

struct RunOptions {
    /// Receives reports, logs and node data. It must be new, empty, or written by an earlier run.
    std::filesystem::path out{};
    std::string server = "promtact"; // the program that serves if the plan has no node command
    /// Runs on the clients' host instead of the workload. The run lasts until it exits.
    std::vector<std::string> command{};
    std::string command_line{}; // shown in reports
    std::function<void(const std::string&)> progress = [](const std::string&) {};
    std::function<bool()> interrupted = [] { return false; };
    bool observe = false;      // fill Observed::events
    bool repeated = false;     // in a search, which also discards what `command` writes
    bool observe_syncs = true; // with `observe`; it takes tracing every node
    /// Asked about log lines and named violations of clients. If it returns true, the run goes on
    /// and does not report the violation.
    std::function<bool(const Violation&)> accepts_violation{};
    /// Likewise, and the process is started again.
    std::function<bool(const NodeExit&)> accepts_exit{};
    std::set<std::size_t> optional_faults{}; // indices of those that need not fire
    /// `command` gets no input and writes to logs/command.log.
    bool unattended = false;
    /// What `command` gets once `interrupted` is true. After any signal but SIGKILL, the faults
    /// heal and it has 10 s to tear down.
    std::function<int()> command_signal = [] { return SIGKILL; };
    const Invoker* invoker = nullptr; // the user of `promtact chaos --sudo`, who runs `command`
    bool list_requests = false;       // fill Observed::requests
};

/// Writes report.json, report.html and history.edn, whatever the verdict.
/// Errors: before anything starts, not_found (a program), invalid_argument (no client, or a missing
/// program with its `install` command), denied, unsupported, and refused or busy (the directory);
/// afterwards, those of writing the reports
Result<Report> run(const Plan& plan, const RunOptions& options);

/// For each fault of the plan: whether any of its occurrences fired.
std::vector<bool> fired_faults(const Observed& report);

/// The faults with their counters, the history's analysis and the verdict. It can contain text
/// from clients, which the caller must escape for a terminal.
std::string to_text(const Report& report);

} // namespace promtact::chaos
