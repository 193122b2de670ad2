// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/base/text/format.hpp>
#include <promtact/cluster/local_cluster.hpp>
#include <promtact/cluster/writers.hpp>
#include <promtact/gates/format.hpp>
#include <promtact/service/backup.hpp>

#include "body_internal.hpp"
#include "declarations_internal.hpp"
#include "support/storage/node_storage_internal.hpp"

namespace promtact::gates {
namespace {

constexpr std::string_view failover_qualified[] = {"raft", "wal", "verification"};
constexpr std::uint64_t failover_nodes = 5;
constexpr std::uint64_t failover_clients = 64;
constexpr std::uint64_t failover_ns_max = 2'000'000'000;

// Each step returns an error when the cluster misbehaves, and that error fails the gate.
class FailoverRun {
  public:
    FailoverRun(
        const GateContext& context, cluster::LocalCluster& local, std::filesystem::path scratch)
        : context_(context), local_(local), scratch_(std::move(scratch)),
          admin_(local.client_options()) {}

    Result<void> run(std::uint64_t rounds) {
        context_.step("start five nodes");
        PROMTACT_TRY(local_.up());
        PROMTACT_TRY(write_marker());
        writers_.emplace(local_.client_options(), failover_clients);
        PROMTACT_TRY(writers_->advance(writes_per_step));
        context_.step("back up under load");
        PROMTACT_TRY(admin_.backup(scratch_ / "early.backup"));
        PROMTACT_TRY(service::verify_backup(scratch_ / "early.backup"));
        if (context_.sabotaged()) {
            PROMTACT_TRY(local_.kill(local_.running()));
            PROMTACT_TRY(copy_data(false));
            PROMTACT_TRY(local_.up());
        }
        for (std::uint64_t round = 0; round < rounds; ++round) {
            PROMTACT_TRY(kill_leader());
            PROMTACT_TRY(kill_all());
        }
        context_.step("audit the writes");
        PROMTACT_TRY_ASSIGN(audit, writers_->audit(local_.client_options()));
        PROMTACT_TRY(audit.check());
        PROMTACT_TRY(check_endpoints());
        PROMTACT_TRY(check_restore());
        return require(
            failover.max() <= failover_ns_max, "writes resumed " + duration_text(failover.max()) +
                                                   " after the leader's death; the limit is 2 s");
    }

    cluster::Audit audit{};
    Histogram failover{};
    Histogram restart{};

  private:
    static constexpr std::uint64_t writes_per_step = 30; // by each client

    // Whether a client retries a committed write depends on timing. This write is always retried.
    Result<void> write_marker() {
        const bool first = marker_.session == 0;
        if (first) marker_.session = admin_.call({.op = wire::Op::open_session}).session;
        const client::Reply reply = admin_.call(marker_);
        if (!reply.ok()) return reply.error();
        return require(!reply.found && (first || reply.duplicate), "a retry was applied twice");
    }

    Result<void> resume(std::chrono::steady_clock::time_point killed, Histogram& outages) {
        PROMTACT_TRY(writers_->advance(1));
        outages.record(ns_since(killed));
        PROMTACT_TRY(write_marker());
        return writers_->advance(writes_per_step);
    }

    Result<void> kill_leader() {
        context_.step("kill the leader");
        PROMTACT_TRY_ASSIGN(const std::uint64_t leader, local_.leader());
        const auto killed = std::chrono::steady_clock::now();
        PROMTACT_TRY(local_.kill({leader}));
        return resume(killed, failover);
    }

    // A restored backup would end the clients' sessions, and so give the rollback away.
    Result<void> copy_data(bool back) {
        for (const wire::NodeConfig& node : local_.file().nodes) {
            std::filesystem::path from = node.data_dir;
            std::filesystem::path to = scratch_ / ("early-" + std::to_string(node.id));
            if (back) std::swap(from, to);
            std::error_code error;
            std::filesystem::remove_all(to, error);
            std::filesystem::copy(from, to, std::filesystem::copy_options::recursive, error);
            if (error) return Error::from_errno(error.value(), "copy " + from.string());
        }
        return {};
    }

    Result<void> kill_all() {
        context_.step("kill all nodes");
        const auto killed = std::chrono::steady_clock::now();
        PROMTACT_TRY(local_.kill(local_.running()));
        if (context_.sabotaged()) PROMTACT_TRY(copy_data(true));
        PROMTACT_TRY(local_.up());
        return resume(killed, restart);
    }

    Result<void> check_endpoints() {
        context_.step("check digests, health and metrics");
        PROMTACT_TRY_ASSIGN(digest_, local_.agreed_digest());
        for (const wire::NodeConfig& node : local_.file().nodes) {
            std::string problem;
            // The endpoints are refreshed periodically, so they may lag behind the status.
            const auto consistent = [&] { return (problem = endpoint_problem(node)).empty(); };
            if (!cluster::eventually(consistent, std::chrono::seconds(3)))
                return require(false, "node " + std::to_string(node.id) + ": " + problem);
        }
        return {};
    }

    [[nodiscard]] std::string endpoint_problem(const wire::NodeConfig& node) const {
        http::Response reply;
        for (const std::string path : {"/healthz", "/livez", "/readyz", "/metrics"}) {
            reply = cluster::http_get(node.http, path).value_or({});
            if (reply.status != 200) return path + " answered " + std::to_string(reply.status);
        }
        const wire::NodeStatus status = local_.status(node.id).value_or({});
        for (const std::string& line :
             {"promtact_commit_index " + std::to_string(status.commit),
              "promtact_is_leader " + std::to_string(status.role == "leader" ? 1 : 0)}) {
            if (reply.body.find("\n" + line + "\n") == std::string::npos)
                return "/metrics lacks " + line;
        }
        return "";
    }

    Result<void> check_restore() {
        context_.step("restore into a new cluster");
        const cluster::Layout layout{
            .settings = {.segment_bytes = local_.file().segment_bytes},
            .restore = scratch_ / "final.backup"};
        PROMTACT_TRY(admin_.backup(layout.restore));
        PROMTACT_TRY(local_.kill(local_.running()));
        PROMTACT_TRY_ASSIGN(auto copy, cluster::LocalCluster::create(scratch_ / "copy", layout));
        PROMTACT_TRY(copy.up());
        PROMTACT_TRY_ASSIGN(const std::string digest, copy.agreed_digest());
        PROMTACT_TRY(require(digest == digest_, "the restored cluster has another digest"));
        PROMTACT_TRY_ASSIGN(const cluster::Audit restored, writers_->audit(copy.client_options()));
        return restored.check();
    }

    const GateContext& context_;
    cluster::LocalCluster& local_;
    std::filesystem::path scratch_;
    client::Client admin_;
    std::optional<cluster::Writers> writers_{};
    wire::Request marker_{.op = wire::Op::put, .number = 1, .first_unanswered = 1, .key = "marker"};
    std::string digest_{};
};

Result<void> failover_preflight(const GateOptions&) {
    if (process::find_program(cluster::server_program())) return {};
    return Error{Errc::unsupported, 0, "the promtact program is not in PATH"};
}

void quote_node_logs(const std::filesystem::path& scratch, GateReport& report) {
    for (const char* directory : {"cluster", "copy"}) {
        for (std::uint64_t id = 1; id <= failover_nodes; ++id)
            quote_log(scratch, format_text("{}/node-{}.log", directory, id), report);
    }
    std::string& reason = report.reason;
    reason = reason.substr(0, reason.find("; see "));
    const std::string prefix = (scratch / "").string();
    if (const auto at = reason.find(prefix); at != std::string::npos)
        reason.erase(at, prefix.size());
}

} // namespace

const GateInfo cluster_failover_info{
    .id = "cluster_failover",
    .tier = Tier::protocol,
    .title = "Five server processes survive SIGKILL of the leader and of all nodes",
    .qualifies = failover_qualified,
    .budget = std::chrono::seconds{30},
    .full_budget = std::chrono::minutes{3},
    .establishes =
        "with 64 clients writing, no acknowledged write is lost or applied twice, all clients "
        "write again within 2 s of the leader's death, replica digests agree, health checks and "
        "metrics are correct, and a backup restores into a new cluster",
    .does_not_establish = "durability after a power failure, because SIGKILL leaves the kernel's "
                          "and the disk's caches intact; behaviour under network faults",
    .control = "roll_back_all_nodes",
    .control_breaks = "while all nodes are down, their data is replaced with an earlier copy; "
                      "the audit must report lost writes",
    .remedy = "if only the time limit was missed, repeat on an idle host; otherwise read the end "
              "of each node's log in report.html and run direct_wal on the same directory",
    .preflight = &failover_preflight,
    .tasks = 128,
    .descriptors = 256,
    .loads_disk = [](const GateOptions&) { return true; }};

Result<GateReport> run_cluster_failover(const GateContext& context) {
    PROMTACT_TRY(failover_preflight(context.options()));
    PROMTACT_TRY_ASSIGN(
        const NodeStorage storage,
        make_node_storage(context.options().directory, context.options().disk_user));
    // Default timing. Small segments and frequent snapshots make recovery use both.
    const cluster::Layout layout{
        .nodes = failover_nodes,
        .settings = {.snapshot_entries = 3000, .segment_bytes = 1U << 20U}};
    auto local = cluster::LocalCluster::create(
        storage.directory.path() / "cluster", layout, {.timeout = std::chrono::seconds(10)});
    if (!local) return local.error();

    const std::uint64_t rounds = context.quick() ? 1 : 10;
    FailoverRun run(context, *local, storage.directory.path());
    GateReport report{
        .parameters = {
            {"nodes", failover_nodes},
            {"clients", failover_clients},
            {"rounds", rounds},
            sample_parameter(context)}};
    if (const Result<void> held = run.run(rounds); !held) {
        report.reason = held.error().context;
        quote_node_logs(storage.directory.path(), report);
        return report;
    }
    report.verdict = Verdict::pass;
    report.measurements = {
        {"failover", "ns",
         "from SIGKILL of the leader until all clients have completed a new write", run.failover},
        {"restart", "ns", "the same after SIGKILL and restart of all nodes", run.restart},
        count_measurement("acknowledged", "writes, all read back", run.audit.acknowledged),
        count_measurement("deduplicated", "retries of a committed write", run.audit.deduplicated),
        count_measurement("unknown", "writes with an unknown outcome", run.audit.unknown)};
    report.summary = "none of " + grouped(run.audit.acknowledged) +
                     " acknowledged writes lost or applied twice; failover within " +
                     duration_text(run.failover.max()) + storage.remark;
    return report;
}

} // namespace promtact::gates
