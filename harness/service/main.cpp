// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <csignal>
#include <cstdio>
#include <filesystem>
#include <vector>

#include <malloc.h>
#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#include <promtact/base/build_info.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/host/job_limits.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/log.hpp>
#include <promtact/base/os/log_queue.hpp>
#include <promtact/base/text.hpp>
#include <promtact/cli/flags.hpp>
#include <promtact/gates/bulk_io.hpp>
#include <promtact/gates/qualification.hpp>
#include <promtact/service/main.hpp>
#include <promtact/service/server.hpp>

namespace promtact::service {
namespace {

using harness::FlagSet;

constexpr std::string_view serve_footer = R"(
SIGHUP reloads the certificates and tls.admins.

exit codes:
  0  stopped by SIGTERM or SIGINT
  1  bad configuration, or an address or the data directory is in use
  2  bad flag
  3  refused: a wiped or foreign data directory, changed replies, or an unqualified host
  7  storage is damaged or failed, or the state machine cannot apply an entry
)";

struct ServeFlags {
    std::string config{};
    wire::NodeConfig node{};
    std::string peers{};
    std::string tick = "50ms";
    std::string request_timeout = "5s";
    std::uint64_t election_ticks = 0;
    std::uint64_t queue_capacity = 1024;
    std::uint64_t snapshot_entries = 10'000;
    bool insecure = false;
    std::string io = "auto";
    std::string log_level = "info";
    bool require_qualified = false;
    std::string results{};
    std::string snapshot_size{};

    void declare(FlagSet& flags, const std::string& program, const std::string& example_file) {
        flags.text("c,config=FILE", config, "cluster file shared by all nodes");
        flags.number("id", node.id, 1, wire::member_id_max, "the member to run (required)");
        flags.choice(
            "io", io, {"auto", "uring", "pwrite"},
            "how to write the WAL; pwrite also keeps client sockets off io_uring");
        flags.choice("log-level", log_level, {"info", "warn"}, "least severe events to log");
        flags.flag(
            "require-qualified", require_qualified,
            "make the first start only on a qualified host; later, warn");
        flags.text("results=DIRS", results, "folders with gate results, separated by colons");
        flags.text(
            "snapshot-size=SIZE", snapshot_size,
            "that --require-qualified asks about; default: 256MiB");
        flags.text(
            "peer-address=ADDRESS", node.peer, "without --config: host:port for other members");
        flags.text(
            "client-address=ADDRESS", node.client, "without --config: host:port for clients");
        flags.text(
            "http-address=ADDRESS", node.http,
            "without --config: host:port for health and metrics");
        flags.text("data-dir=DIR", node.data_dir, "without --config: data directory");
        flags.text(
            "peers=LIST", peers, "without --config: the members, as 1=host:port,2=host:port");
        flags.text("tick=DURATION", tick, "without --config: tick interval");
        flags.number(
            "election-ticks", election_ticks, 0, 10'000,
            "without --config: election timeout; 0 means 10");
        flags.number(
            "queue-capacity", queue_capacity, 0, 1U << 16, "without --config: requests in flight");
        flags.text(
            "request-timeout=DURATION", request_timeout,
            "without --config: time limit per request");
        flags.number(
            "snapshot-entries", snapshot_entries, 0, 1'000'000'000,
            "without --config: entries between snapshots; 0: by size");
        flags.flag("insecure", insecure, "without --config: allow plain TCP beyond loopback");
        flags.footer(
            "examples:\n  " + program + " --config " + example_file + " --id 3\n  " + program +
            " --id 1 --peer-address 127.0.0.1:9101 --client-address 127.0.0.1:9201"
            " --data-dir node1\n" +
            std::string(serve_footer));
    }

    static Error wrong(std::string why) { return {Errc::invalid_argument, 0, std::move(why)}; }

    static Result<std::chrono::nanoseconds>
    duration(const std::string& flag, const std::string& text) {
        auto parsed = parse_duration(text);
        if (!parsed) return wrong(flag + ": " + parsed.error().context);
        if (*parsed < std::chrono::milliseconds(1) || *parsed > std::chrono::hours(1))
            return wrong(flag + " must be between 1ms and 1h");
        return parsed;
    }

    [[nodiscard]] Result<wire::Address>
    address(const std::string& flag, const std::string& text) const {
        if (text.empty()) return wrong(flag + " is required without --config");
        auto parsed = wire::parse_address(text);
        if (!parsed) return wrong(flag + ": " + parsed.error().context);
        if (parsed->is_loopback() || insecure) return parsed;
        return wrong(
            flag + ": " + text +
            " is not a loopback address; use a cluster file with TLS, or --insecure");
    }

    Result<void> add_peers(wire::ClusterFile& cluster) const {
        for (std::string_view rest = peers; !rest.empty();) {
            const std::string_view item = rest.substr(0, rest.find(','));
            rest.remove_prefix(std::min(rest.size(), item.size() + 1));
            const std::size_t equals = item.find('=');
            const std::uint64_t id = parse_u64(item.substr(0, equals)).value_or(0);
            const std::string peer(strings::trimmed(item.substr(equals + 1)));
            if (equals == std::string_view::npos || id == 0 || id > wire::member_id_max ||
                peer.empty())
                return wrong("--peers: \"" + std::string(item) + "\" is not ID=host:port");
            if (cluster.find(id) != nullptr)
                return wrong("--peers lists member " + std::to_string(id) + " twice");
            PROMTACT_TRY(address("--peers", peer));
            cluster.nodes.push_back({.id = id, .peer = peer});
        }
        return {};
    }

    [[nodiscard]] Result<wire::ClusterFile> cluster_from_flags() const {
        wire::ClusterFile cluster{.insecure = insecure};
        PROMTACT_TRY_ASSIGN(const wire::Address listen, address("--peer-address", node.peer));
        PROMTACT_TRY(address("--client-address", node.client));
        if (node.data_dir.empty()) return wrong("--data-dir is required without --config");
        PROMTACT_TRY_ASSIGN(cluster.tick, duration("--tick", tick));
        PROMTACT_TRY_ASSIGN(
            cluster.request_timeout, duration("--request-timeout", request_timeout));
        if (election_ticks != 0)
            cluster.election_ticks = static_cast<std::uint32_t>(election_ticks);
        if (cluster.election_ticks < 4) return wrong("--election-ticks must be at least 4");
        if (queue_capacity != 0)
            cluster.queue_capacity = static_cast<std::uint32_t>(queue_capacity);
        if (snapshot_entries != 0) cluster.snapshot_entries = snapshot_entries;
        PROMTACT_TRY(add_peers(cluster));
        wire::NodeConfig self = node;
        // Our own entry in -peers is the address that the others dial.
        if (const auto* listed = cluster.find(node.id);
            listed != nullptr && listed->peer != node.peer) {
            if (wire::parse_address(listed->peer)->port != listen.port)
                return wrong("--peers and --peer-address disagree about this member");
            self.peer = listed->peer;
            self.peer_bind = listen.host;
        }
        std::erase_if(cluster.nodes, [&self](const auto& other) { return other.id == self.id; });
        cluster.nodes.push_back(self);
        if (cluster.nodes.size() > wire::members_max)
            return wrong("--peers lists too many members");
        return cluster;
    }

    [[nodiscard]] Result<gates::Profile> profile() const {
        gates::Profile asked;
        if (snapshot_size.empty()) return asked;
        if (!require_qualified)
            return wrong("--snapshot-size needs --require-qualified; it limits no snapshot");
        PROMTACT_TRY_ASSIGN(asked.snapshot_bytes, gates::parse_snapshot_size(snapshot_size));
        return asked;
    }

    [[nodiscard]] Result<wire::ClusterFile> cluster(const FlagSet& flags) const {
        if (node.id == 0) return wrong("--id is required");
        if (config.empty()) return cluster_from_flags();
        const auto other = flags.given_besides(
            {"c", "config", "id", "io", "log-level", "require-qualified", "results",
             "snapshot-size"});
        if (other) return wrong(*other + " cannot be combined with --config");
        PROMTACT_TRY_ASSIGN(wire::ClusterFile file, wire::load_cluster_file(config));
        if (file.find(node.id) == nullptr)
            return wrong(config + " has no node " + std::to_string(node.id));
        return file;
    }
};

// A member that has data is part of a cluster, which must not lose it to a kernel update or a
// rerun.
Result<void> require_qualified_disk(
    const gates::Profile& profile, const std::string& data_dir, const std::string& results) {
    const gates::Qualification answer =
        gates::qualify_storage_for(profile, data_dir, gates::result_folders(results));
    static_cast<void>(::malloc_trim(0)); // what reading the results took
    if (answer.qualified) {
        log_event(LogLevel::info, "host is qualified", {{"reason", answer.reason}});
    } else if (file_kind(data_dir + "/member.json") != FileKind::absent) {
        log_event(
            LogLevel::warn, "host is not qualified, but this member has data and starts",
            {{"reason", answer.reason}});
    } else {
        return Error{Errc::refused, 0, "host is not qualified: " + answer.reason};
    }
    return {};
}

// RLIMIT_AS counts reserved addresses, and the default quota leaves little room for those. By
// default each thread reserves 64 MiB for a malloc arena, and a stack of the size of RLIMIT_STACK.
void keep_threads_within_memory_limits() {
    const auto limited = [](auto resource) {
        rlimit limit{};
        return ::getrlimit(resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY;
    };
    if (!limited(RLIMIT_AS) && !limited(RLIMIT_DATA)) return;
    ::mallopt(M_ARENA_MAX, 1);
    pthread_attr_t attributes;
    ::pthread_attr_init(&attributes);
    ::pthread_attr_setstacksize(&attributes, std::size_t{1} << 20);
    ::pthread_setattr_default_np(&attributes);
    ::pthread_attr_destroy(&attributes);
}

// Requires: no other thread has started
void prepare_server_process() {
    keep_threads_within_memory_limits();
    static_cast<void>(std::signal(SIGPIPE, SIG_IGN)); // the reader of our log may go away
    raise_descriptor_limit();
    // Log blocks are freed at each compaction and needed again at once. Keeping them in the heap
    // avoids the page faults; the server returns them when it becomes idle.
    ::mallopt(M_TRIM_THRESHOLD, 32 << 20);
    ::mallopt(M_MMAP_THRESHOLD, 8 << 20);
}

int fail_serve(const std::string& program, const Error& error, int code, LogQueue* log = nullptr) {
    const std::string text = error.sys_errno != 0 ? describe(error) : error.context;
    const std::string line = program + ": " + text + "\n";
    if (log != nullptr) log->write(line);
    if (log == nullptr) std::fputs(line.c_str(), stderr);
    return code;
}

} // namespace

int run_server(
    const std::string& command, std::span<const std::string> flags, const MachineType& machine) {
    const bool built_in = machine.name == key_value_type;
    const std::string program = built_in ? "promtactd" : command;
    ServeFlags given;
    FlagSet set(command, "run one member of the replicated " + machine.name + " service");
    given.declare(set, program, built_in ? "examples/cluster.json" : "cluster.json");
    if (const auto exit = set.parse(flags)) return *exit;
    const auto profile = given.profile();
    if (!profile) return fail_serve(program, profile.error(), 2);
    const auto cluster = given.cluster(set);
    if (!cluster) return fail_serve(program, cluster.error(), 1);
    static_cast<void>(std::signal(SIGHUP, SIG_IGN)); // until the server handles it
    prepare_server_process();
    auto log = LogQueue::open(STDERR_FILENO);
    if (!log) return fail_serve(program, log.error(), 1);
    if (given.log_level == "warn") set_log_level(LogLevel::warn);
    if (given.require_qualified) {
        const auto qualified =
            require_qualified_disk(*profile, cluster->find(given.node.id)->data_dir, given.results);
        if (!qualified) return fail_serve(program, qualified.error(), 3, &*log);
    }
    ServerOptions options{
        .cluster = *cluster,
        .id = given.node.id,
        .version = std::string(build_info().version),
        .handle_signals = true,
        .machine = machine};
    if (given.io == "uring") options.io = IoMode::uring;
    if (given.io == "pwrite") options.io = IoMode::pwrite;
    const Result<void> served = serve(options);
    if (served) return 0;
    const Errc code = served.error().code;
    for (const Errc storage :
         {Errc::io, Errc::corrupt, Errc::format, Errc::no_space, Errc::short_write,
          Errc::poisoned}) {
        if (code == storage) return fail_serve(program, served.error(), 7, &*log);
    }
    return fail_serve(program, served.error(), code == Errc::refused ? 3 : 1, &*log);
}

int server_main(int argc, char** argv, const MachineType& machine) {
    const std::vector<std::string> words(argv, argv + argc);
    if (words.empty()) return run_server(machine.name, words, machine);
    static_cast<void>(std::signal(SIGXFSZ, SIG_IGN)); // a limit on file sizes is like a full disk
    const bool serve_first = words.size() > 1 && words[1] == "serve";
    return run_server(
        std::filesystem::path(words[0]).filename(), std::span(words).subspan(serve_first ? 2 : 1),
        machine);
}

} // namespace promtact::service
