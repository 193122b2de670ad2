// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <system_error>
#include <utility>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/clock.hpp>
#include <promtact/base/json_reader.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/storage/directory_lock.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/json_writer.hpp>

#include "deployment_internal.hpp"

namespace promtact::sim::serving {
namespace {

constexpr const char* identity_schema = "promtact.node/1";
constexpr const char* identity_name = "node.json";
/// One write of node.json reserves so many request ids.
constexpr std::uint64_t ids_per_block = std::uint64_t{1} << 24;
constexpr std::uint64_t serial_max = UINT64_MAX / wire::members_max / 2;

/// The first key of the file that would have no effect here, if any.
std::string_view unsupported_key(const wire::ClusterFile& file) {
    const auto in_a_node = [&file](auto has) { return std::ranges::any_of(file.nodes, has); };
    const std::array<std::pair<std::string_view, bool>, 8> keys{
        {{"founded", file.founded},
         {"snapshotEntries", file.snapshot_entries.has_value()},
         {"segmentBytes", file.segment_bytes != wire::ClusterFile().segment_bytes},
         {"quotaBytes", file.quota_bytes.has_value()},
         {"strictRecovery", file.strict_recovery},
         {"admins", !file.admins.empty()},
         {"join", in_a_node(&wire::NodeConfig::join)},
         {"http", in_a_node([](const wire::NodeConfig& node) { return !node.http.empty(); })}}};
    for (const auto& [key, given] : keys)
        if (given) return key;
    return {};
}

} // namespace

Result<wire::ClusterFile> load_cluster(const std::string& path, std::uint32_t id) {
    PROMTACT_TRY_ASSIGN(wire::ClusterFile file, wire::load_cluster_file(path));
    if (const std::string_view key = unsupported_key(file); !key.empty())
        return Error{Errc::format, 0, format_text(R"({}: a sim::Node has no "{}")", path, key)};
    std::ranges::sort(file.nodes, {}, &wire::NodeConfig::id);
    if (file.nodes.back().id != file.nodes.size()) {
        return Error{
            Errc::format, 0,
            format_text("{}: the ids of the nodes must be 1 to {}", path, file.nodes.size())};
    }
    if (file.find(id) == nullptr)
        return Error{Errc::invalid_argument, 0, format_text("{} has no node {}", path, id)};
    return file;
}

std::uint32_t origin_of(std::uint64_t request) {
    return static_cast<std::uint32_t>(request % wire::members_max) + 1;
}

/// The number of nodes decides what a majority is, so the stored promises hold only for that one.
NodeDirectory::NodeDirectory(
    const wire::ClusterFile& cluster, std::uint32_t id, const std::string& protocol)
    : path_(cluster.find(id)->data_dir), id_(id),
      owner_(format_text(
          "node {} of {} of the protocol {} in cluster {}", id, cluster.nodes.size(), protocol,
          strings::hex(cluster.id()))) {}

Result<void> NodeDirectory::create(
    const wire::ClusterFile& cluster, std::uint32_t id, const std::string& protocol) {
    NodeDirectory directory(cluster, id, protocol);
    const std::string path = directory.path_.string();
    PROMTACT_TRY_ASSIGN(directory.lock_, lock_data_directory(path, true));
    PROMTACT_TRY(reap_temporaries(path));
    PROMTACT_TRY_ASSIGN(const auto names, list_directory(path));
    std::error_code failure;
    for (const std::string& name : names) {
        // An interrupted call leaves an empty files/.
        if (name == "lost+found" ||
            (name == "files" && std::filesystem::is_empty(directory.files(), failure)))
            continue;
        return Error{
            Errc::refused, 0, format_text("data directory {} is not empty (found {})", path, name)};
    }
    std::filesystem::create_directory(directory.files(), failure);
    if (failure) return Error::from_errno(failure.value(), "create " + directory.files().string());
    PROMTACT_TRY(sync_directory(path));
    return directory.save(0);
}

Result<NodeDirectory> NodeDirectory::open(
    const wire::ClusterFile& cluster, std::uint32_t id, const std::string& protocol) {
    NodeDirectory directory(cluster, id, protocol);
    const std::string path = directory.path_.string();
    // A simulated node never loses its disk, so no test has shown that the protocol survives it.
    if (file_kind(directory.path_ / identity_name) == FileKind::absent ||
        file_kind(directory.files()) == FileKind::absent) {
        return Error{
            Errc::refused, 0,
            format_text(
                "data directory {} lacks node.json or files/; mount its volume, or run `init` if "
                "node {} has never run",
                path, id)};
    }
    PROMTACT_TRY_ASSIGN(directory.lock_, lock_data_directory(path, false));
    PROMTACT_TRY(reap_temporaries(path));
    PROMTACT_TRY(directory.load());
    // With the date, ids do not repeat even after a restore from a backup.
    const auto date = static_cast<std::uint64_t>(std::max<std::int64_t>(unix_seconds_now(), 1));
    directory.next_ = std::max(directory.reserved_, date * ids_per_block);
    return directory;
}

Result<void> NodeDirectory::save(std::uint64_t reserved) const {
    JsonWriter out;
    out.field("schema", identity_schema);
    out.field("owner", owner_);
    out.field("reservedRequests", reserved);
    return write_file_atomic(path_ / identity_name, out.finish());
}

Result<void> NodeDirectory::load() {
    const std::string file = (path_ / identity_name).string();
    PROMTACT_TRY_ASSIGN(const std::string text, read_text_file(file, Bytes{4096}));
    JsonProblems problems;
    std::string owner;
    if (const std::optional<JsonValue> root = parse_json(text, problems)) {
        require_printable(*root, problems);
        ObjectReader in(*root, problems);
        if (in.require_string("schema") != identity_schema) in.complain("schema", "is unknown");
        owner = in.require_string("owner");
        reserved_ = in.require_u64("reservedRequests", 0, serial_max);
        in.finish();
    }
    if (!problems.empty()) return Error{Errc::corrupt, 0, problems.to_error(file).context};
    if (owner == owner_) return {};
    return Error{
        Errc::refused, 0,
        format_text(
            R"(data directory {} belongs to {}, not to {}; to change the cluster's name or )"
            R"(addresses, set "clusterId" to the former id)",
            path_.string(), owner, owner_)};
}

Result<std::uint64_t> NodeDirectory::next_request_id() {
    if (next_ >= reserved_) {
        PROMTACT_TRY(save(next_ + ids_per_block));
        reserved_ = next_ + ids_per_block;
    }
    return next_++ * wire::members_max + (id_ - 1);
}

} // namespace promtact::sim::serving
