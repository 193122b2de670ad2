// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <filesystem>
#include <map>

#include <promtact/base/durations.hpp>
#include <promtact/base/json_reader.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/sha256.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/json_writer.hpp>
#include <promtact/wire/cluster_file.hpp>

namespace promtact::wire {
namespace {

constexpr std::size_t cluster_file_bytes_max = std::size_t{1} << 20;

std::string founders_of(const ClusterFile& file) {
    std::vector<std::string> founders;
    for (const NodeConfig& node : file.nodes)
        if (!node.join) founders.push_back(std::to_string(node.id) + "=" + node.peer);
    std::ranges::sort(founders);
    return "name=" + file.name + " founders=" + strings::joined(founders, ",");
}

std::string timing_of(const ClusterFile& file) {
    return " tickInterval=" + format_duration(file.tick) +
           " electionTicks=" + std::to_string(file.election_ticks);
}

std::string settings_once_founded(const ClusterFile& file) {
    return "name=" + file.name + " founders=closed" + timing_of(file);
}

void read_duration(ObjectReader& in, std::string_view name, std::chrono::nanoseconds& value) {
    const auto text = in.optional_string(name);
    if (!text || text->empty()) return;
    const auto parsed = parse_duration(*text);
    if (!parsed) return in.complain(name, parsed.error().context);
    if (*parsed < std::chrono::milliseconds(1) || *parsed > std::chrono::hours(1))
        return in.complain(name, "must be between 1ms and 1h");
    value = *parsed;
}

/// 0 selects the default, as in the Go implementation's files.
template <class T>
void read_count(
    ObjectReader& in, std::string_view name, T& value, std::uint32_t min, std::uint32_t max) {
    const std::uint64_t given = in.optional_u64(name, 0, max).value_or(0);
    if (given == 0) return;
    if (given < min) return in.complain(name, "must be at least " + std::to_string(min));
    value = static_cast<std::uint32_t>(given);
}

/// Reads the nodes and checks them against each other.
struct NodeList {
    ClusterFile& file;
    JsonProblems& problems;
    /// Of addresses and directories. Founders and later members are checked apart, since a
    /// replacement may take over from a founder that is still listed.
    std::map<std::pair<bool, std::string>, std::uint64_t> owners{};
    bool joins = false; // the node being read

    void claim(ObjectReader& in, std::string_view name, const std::string& what, std::uint64_t id) {
        const auto [owner, fresh] = owners.emplace(std::pair(joins, what), id);
        if (!fresh) in.complain(name, "is already used by node " + std::to_string(owner->second));
    }

    void require_loopback(ObjectReader& in, std::string_view name, const Address& address) const {
        if (file.tls || file.insecure || address.is_loopback()) return;
        in.complain(name, R"(is not a loopback address: configure "tls" or set "insecure": true)");
    }

    /// Returns the host, with one name for all loopback addresses.
    std::string check_address(ObjectReader& in, std::string_view name, std::uint64_t id) {
        const JsonValue* value = in.any(name);
        if (value == nullptr || value->kind != JsonKind::text) return {}; // reported already
        const auto address = parse_address(value->text);
        if (!address) {
            in.complain(name, address.error().context);
            return {};
        }
        if (name != "http") require_loopback(in, name, *address);
        if (name == "peer" || (address->host != "0.0.0.0" && address->host != "::"))
            claim(in, name, address->host + " " + std::to_string(address->port), id);
        return address->is_loopback() ? "localhost" : address->host;
    }

    void add(const JsonValue& value) {
        ObjectReader in(value, problems);
        NodeConfig node;
        node.id = in.require_u64("id", 1, member_id_max);
        node.peer = in.require_string("peer");
        node.client = in.require_string("client");
        node.http = in.optional_string("http").value_or("");
        const std::size_t before = problems.total();
        node.data_dir = in.require_string("dataDir");
        if (node.data_dir.empty() && problems.total() == before) in.complain("dataDir", "is empty");
        if (node.data_dir.starts_with('~'))
            in.complain("dataDir", "starts with ~, which only a shell expands; give the full path");
        node.join = joins = in.optional_bool("join").value_or(false);
        node.bind = in.optional_string("bind").value_or("");
        node.cert = in.optional_string("cert").value_or("");
        node.key = in.optional_string("key").value_or("");
        in.finish();

        if (node.id != 0 && file.find(node.id) != nullptr) in.complain("id", "is declared twice");
        const std::string host = check_address(in, "peer", node.id);
        check_address(in, "client", node.id);
        if (!node.http.empty()) check_address(in, "http", node.id);
        if (!node.bind.empty()) require_loopback(in, "bind", {.host = node.bind});
        // Nodes on different hosts usually have the same path.
        const auto directory = (std::filesystem::path(node.data_dir) / "").lexically_normal();
        if (!node.data_dir.empty()) claim(in, "dataDir", host + "/" + directory.string(), node.id);
        if (file.tls && (node.cert.empty() || node.key.empty()))
            problems.add(value.at, R"(with "tls", every node needs "cert" and "key")");
        if (!file.tls && !(node.cert.empty() && node.key.empty()))
            problems.add(value.at, R"("cert" and "key" need a top-level "tls" with the CA)");
        file.nodes.push_back(std::move(node));
    }
};

void read_settings(ObjectReader& in, ClusterFile& file, JsonProblems& problems) {
    file.name = in.optional_string("name").value_or("");
    if (file.name.size() > 256) in.complain("name", "is longer than 256 bytes");
    if (const auto text = in.optional_string("clusterId")) {
        const auto id = parse_cluster_id(*text);
        if (id) file.cluster_id = *id;
        if (!id) in.complain("clusterId", id.error().context);
    }
    file.founded = in.optional_bool("founded").value_or(false);
    read_duration(in, "tickInterval", file.tick);
    read_duration(in, "requestTimeout", file.request_timeout);
    read_count(in, "electionTicks", file.election_ticks, 4, 10'000);
    read_count(in, "queueCapacity", file.queue_capacity, 1, 1U << 16);
    read_count(in, "snapshotEntries", file.snapshot_entries, 1, 1'000'000'000);
    read_count(in, "segmentBytes", file.segment_bytes, 1U << 20, 1U << 30);
    if (file.segment_bytes % 4096 != 0) in.complain("segmentBytes", "must be a multiple of 4096");
    read_count(in, "maxConnections", file.connections_max, 1, 1U << 20);
    file.quota_bytes = in.optional_u64("quotaBytes", 4096, std::uint64_t{1} << 50);
    file.strict_recovery = in.optional_bool("strictRecovery").value_or(false);
    file.insecure = in.optional_bool("insecure").value_or(false);
    if (const JsonValue* value = in.optional_object("tls")) {
        ObjectReader tls(*value, problems);
        file.tls = TlsFiles{
            tls.require_string("ca"), tls.optional_string("cert").value_or(""),
            tls.optional_string("key").value_or("")};
        if (const JsonValue* admins = tls.optional_array("admins")) {
            file.admins = string_items(*admins, problems);
            if (admins->children.empty() || std::ranges::count(file.admins, "") != 0)
                tls.complain("admins", "must list the common name of at least one certificate");
        }
        tls.finish();
    }
}

} // namespace

const NodeConfig* ClusterFile::find(std::uint64_t node) const noexcept {
    const auto found = std::ranges::find(nodes, node, &NodeConfig::id);
    return found == nodes.end() ? nullptr : &*found;
}

ClusterId ClusterFile::id() const {
    if (cluster_id) return *cluster_id;
    ClusterId derived{};
    std::copy_n(sha256(founders_of(*this)).begin(), derived.size(), derived.begin());
    return derived;
}

std::chrono::nanoseconds ClusterFile::silence_max() const {
    return std::max<std::chrono::nanoseconds>(std::chrono::seconds(2), 4 * election_ticks * tick);
}

std::string ClusterFile::shared_settings() const {
    return founded ? settings_once_founded(*this) : founders_of(*this) + timing_of(*this);
}

bool ClusterFile::agrees_with(std::string_view settings) const {
    if (!founded) return settings == shared_settings() || settings == settings_once_founded(*this);
    return settings.starts_with("name=" + name + " founders=") &&
           settings.ends_with(timing_of(*this));
}

Result<ClusterFile> parse_cluster_file(std::string_view text, std::string_view source) {
    JsonProblems problems;
    const auto root = parse_json(text, problems, {.bytes_max = cluster_file_bytes_max});
    if (!root) return problems.to_error(source);
    require_printable(*root, problems);
    ClusterFile file;
    ObjectReader in(*root, problems);
    read_settings(in, file, problems);
    const JsonValue* nodes = in.require_array("nodes");
    if (nodes != nullptr && (nodes->children.empty() || nodes->children.size() > members_max)) {
        in.complain("nodes", "must list 1 to " + std::to_string(members_max) + " nodes");
    } else if (nodes != nullptr) {
        NodeList list{file, problems};
        for (const JsonValue& node : nodes->children)
            list.add(node);
        if (std::ranges::all_of(file.nodes, &NodeConfig::join) &&
            !(file.founded && file.cluster_id)) {
            in.complain(
                "nodes", R"(must list the founding members, without "join", unless "founded" )"
                         R"(and "clusterId" are set)");
        }
    }
    in.finish();
    if (!problems.empty()) return problems.to_error(source);
    return file;
}

Result<ClusterFile> load_cluster_file(const std::string& path) {
    PROMTACT_TRY_ASSIGN(
        const std::string text, read_text_file(path, promtact::Bytes{cluster_file_bytes_max}));
    PROMTACT_TRY_ASSIGN(ClusterFile file, parse_cluster_file(text, path));
    const auto resolve = [base = std::filesystem::path(path).parent_path()](auto&... names) {
        ((names = names.empty() ? names : (base / names).string()), ...);
    };
    for (NodeConfig& node : file.nodes)
        resolve(node.data_dir, node.cert, node.key);
    if (file.tls) resolve(file.tls->ca, file.tls->cert, file.tls->key);
    file.origin.path = path;
    return file;
}

std::string to_json(const ClusterFile& file) {
    JsonWriter out;
    const auto text = [&out](std::string_view name, const std::string& value) {
        if (!value.empty()) out.field(name, value);
    };
    text("name", file.name);
    if (file.cluster_id) out.field("clusterId", strings::hex(*file.cluster_id));
    if (file.founded) out.field_bool("founded", true);
    out.field("tickInterval", format_duration(file.tick));
    out.field("electionTicks", file.election_ticks);
    out.field("requestTimeout", format_duration(file.request_timeout));
    out.field("queueCapacity", file.queue_capacity);
    if (file.snapshot_entries) out.field("snapshotEntries", *file.snapshot_entries);
    out.field("segmentBytes", file.segment_bytes);
    out.field("maxConnections", file.connections_max);
    if (file.quota_bytes) out.field("quotaBytes", *file.quota_bytes);
    if (file.strict_recovery) out.field_bool("strictRecovery", true);
    if (file.insecure) out.field_bool("insecure", true);
    if (file.tls) {
        out.object("tls");
        out.field("ca", file.tls->ca);
        text("cert", file.tls->cert);
        text("key", file.tls->key);
        if (!file.admins.empty()) out.strings("admins", file.admins);
        out.end();
    }
    out.array("nodes");
    for (const NodeConfig& node : file.nodes) {
        out.object_item();
        out.field("id", node.id);
        text("peer", node.peer);
        text("client", node.client);
        text("http", node.http);
        text("dataDir", node.data_dir);
        if (node.join) out.field_bool("join", true);
        text("bind", node.bind);
        text("cert", node.cert);
        text("key", node.key);
        out.end();
    }
    out.end();
    return out.finish();
}

} // namespace promtact::wire
