// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The readers for the parts of a plan, and for how its nodes and clients are started.
#pragma once

#include <set>

#include <promtact/base/json_reader.hpp>
#include <promtact/chaos/plan.hpp>

namespace promtact::chaos {

inline constexpr std::string_view main_process = "main";
inline constexpr std::string_view data_prefix = "{data}/";
inline constexpr std::size_t actions_max = 1000;
inline constexpr std::int64_t clock_shift_max_ns = 87'600 * 3'600'000'000'000; // ten years

/// Applies `one` as an override does.
void override_settings(NodeSettings& all, const NodeSettings& one);
/// Applies what an action changes, if anything.
void change_settings(NodeSettings& all, const OperatorAction& action);
/// Whether an action starts the node for the first time.
bool starts_late(const Cluster& cluster, std::uint32_t node);
/// As in the file: "run", "start" and so on.
std::string_view to_string(ActionKind kind) noexcept;

/// The nodes that only a procedure starts.
std::set<std::uint32_t> spares_of(const Cluster& cluster);
/// Whether the action's command is `promtact`, in a procedure of a cluster of promtactd.
bool runs_built_in(const Cluster& cluster, const OperatorAction& action);
/// Makes `node` the target of the actions of one call.
void set_target(OperatorAction& action, std::uint32_t node);
/// Why no run could complete a sequence of actions.
struct ActionProblem {
    std::optional<std::size_t> index{}; // of the action at fault
    std::string text{};
};
/// Follows each node through the actions. Fills in `starts`, `first_start` and the stand-ins for
/// roles, and retires the spares that no action starts.
std::optional<ActionProblem> rehearse(const Plan& plan, std::vector<OperatorAction>& actions);
/// An optional field with a duration from `least` to `most`.
std::optional<std::chrono::nanoseconds> duration_field(
    ObjectReader& fields, std::string_view name,
    std::chrono::nanoseconds least = std::chrono::milliseconds(1),
    std::chrono::nanoseconds most = std::chrono::minutes(10));

/// Fills in Plan::details. Requires: the cluster has been read
void read_fault_details(const JsonValue& root, JsonProblems& problems, Plan& plan);
/// Reads "loopback", if `cluster` has it. `all` is the object that `cluster` reads.
void read_loopback(ObjectReader& cluster, const JsonValue& all, JsonProblems& problems, Plan& plan);

/// The node that a member of an object is named for. Unset, with a problem, if there is none.
std::optional<std::uint32_t>
node_named(const JsonValue& member, const Plan& plan, JsonProblems& problems);
/// Reads cluster.network into Cluster::addresses.
void read_network(const JsonValue& value, JsonProblems& problems, Plan& plan);
/// Completes the commands of Cluster::named_client. Requires: the workload has been read
void finish_named_client(const JsonValue& client, JsonProblems& problems, Plan& plan);

/// The scenario without the fields of "workload" that the simulator's reader does not know.
JsonValue without_workload_type(JsonValue root);

/// Sets `plan.workload`, and the defaults that depend on it. Requires: the rest of `plan` is read
void read_workload_type(const JsonValue& root, JsonProblems& problems, Plan& plan);

/// Sets `plan.load`. Requires: the workload and the cluster have been read
void read_load(const JsonValue& root, JsonProblems& problems, Plan& plan);

/// Sets Cluster::alternatives. This comes before all that may use their placeholders.
void read_alternatives(const JsonValue& root, JsonProblems& problems, Plan& plan);
/// Refuses those that nothing uses. Requires: the cluster has been read
void check_alternatives(const JsonValue& root, JsonProblems& problems, const Plan& plan);

/// Gives every fault of the scenario a Timing.
/// Requires: the scenario and the cluster have been read
void read_timings(const JsonValue& root, JsonProblems& problems, Plan& plan);

/// Notes every problem with its place, and leaves finish() to the owner of an ObjectReader.
class SettingsReader {
  public:
    /// Requires: plan.scenario has been read
    SettingsReader(JsonProblems& problems, Plan& plan) : problems_(problems), plan_(plan) {}

    /// The names, nodes and lists of the roles. This alone comes before the scenario is read.
    void declare_roles(const JsonValue& root);
    /// The field "command"; empty if there is none.
    Command command(ObjectReader& fields);
    /// Requires: cluster.command has been read
    void read_nodes(ObjectReader& cluster);
    /// Requires: cluster.client_command has been read
    void read_clients(ObjectReader& client);
    /// "name", and the fields that come with it. Requires: cluster.client_command has been read
    void read_named_client(ObjectReader& client);
    /// "checks", "failOnLog" and "maxOutage".
    void read_properties(ObjectReader& cluster);
    /// Reads the "process" of each fault, and sets the number of clients from their groups.
    /// Requires: the cluster has been read, and the workload has its defaults
    void connect(const JsonValue& root);

  private:
    void check_text(const JsonValue& at, const std::string& text);
    Command words(ObjectReader& fields, std::string_view name);
    Command required_command(ObjectReader& fields);
    std::optional<std::vector<Command>> commands(ObjectReader& fields, std::string_view name);
    std::optional<std::vector<std::uint32_t>> ids(ObjectReader& fields, std::string_view name);
    std::optional<std::string> user(ObjectReader& fields);
    std::optional<std::filesystem::path> root(ObjectReader& fields);
    std::optional<Readiness> readiness(ObjectReader& fields);
    NamedTexts environment(ObjectReader& fields);
    std::vector<std::string> volumes(ObjectReader& fields);
    NamedTexts files(ObjectReader& fields);
    std::string file_text(const JsonValue& value);
    std::map<std::string, Sidecar> sidecars(ObjectReader& fields);
    NodeSettings shared_fields(ObjectReader& fields);
    void read_override(ObjectReader& fields);
    void check_start_order(ObjectReader& cluster);
    void read_process(std::uint32_t id, const JsonValue& name);

    // properties_plan.cpp
    void read_check(const JsonValue& value);

    // roles_plan.cpp
    void declare_role(const JsonValue& value);
    std::set<const NodeRole*> roles_with_clients(const JsonValue* client);
    void read_role(const JsonValue& value, bool has_client, NodeRole& role);
    void read_roles(ObjectReader& cluster);
    void read_host_names(ObjectReader& fields, NodeSettings& settings);
    void check_host_names(ObjectReader& cluster);

    // container_plan.cpp
    std::optional<Container> container(ObjectReader& owner);
    void read_jobs(ObjectReader& cluster);
    StartupJob read_job(const JsonValue& value, const JsonValue& all);

    // actions_plan.cpp
    void read_actions(ObjectReader& cluster);
    std::vector<OperatorAction> read_item(const JsonValue& value);
    std::vector<OperatorAction> read_action(ObjectReader& fields, const std::string& procedure);
    void read_command_action(ObjectReader& fields, OperatorAction& action);
    void read_changes(ObjectReader& fields, OperatorAction& action);

    // procedures_plan.cpp
    void read_survives(ObjectReader& cluster);
    void read_procedures(ObjectReader& cluster);
    void read_procedure(const JsonValue& value);
    std::vector<OperatorAction> read_calls(ObjectReader& fields, std::uint64_t start);
    void read_target(ObjectReader& fields, Procedure& called);
    void check_roles(const JsonValue& root);

    JsonProblems& problems_;
    Plan& plan_;
    Placeholders more_placeholders_{}; // of the field that is being read
};

/// The signal of an image's StopSignal; SIGTERM if that is empty. Errors: invalid_argument
Result<int> stop_signal_named(std::string_view name);

} // namespace promtact::chaos
