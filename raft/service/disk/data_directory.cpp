// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "disk/data_directory.hpp"

#include <utility>

#include <promtact/base/json_reader.hpp>
#include <promtact/base/os/log.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/json_writer.hpp>

#include "disk/backup_file.hpp"
#include "disk/witness_file.hpp"
#include "machine/session_ids.hpp"

namespace promtact::service {
namespace {

constexpr const char* identity_schema = "promtact.member/1";
constexpr const char* identity_name = "/member.json";
/// Present until member.json is: the member has spoken to nobody, so starting over loses nothing.
constexpr const char* marker_name = "/INITIALISING";
constexpr const char* restore_name = "restore.backup";

/// Keeps the indexes that clients see from going back, and with them the session ids of clusters
/// that still hand out plain indexes.
constexpr raft::Index restore_index_gap = 1'000'000'000;

bool is_unused_volume(const Host& host, const std::string& path) {
    const auto names = host.list(path);
    return names && (names->empty() || *names == std::vector<std::string>{"lost+found"});
}

/// Installs the backup as if a leader had sent it as a snapshot.
Result<void> seed(Disk& disk, Backup& backup, const raft::Configuration& founders) {
    State& state = backup.state;
    raft::SnapshotMeta meta{backup.info.index + restore_index_gap, backup.info.term, founders};
    state.addresses.clear();
    state.lineage.clear();
    state.machine->skip_to(meta.index);
    wire::Bytes image;
    image.reserve(backup.info.bytes);
    PROMTACT_TRY(state.write_snapshot([&image](std::span<const std::byte> piece) {
        image.insert(image.end(), piece.begin(), piece.end());
        return Result<void>();
    }));
    meta.bytes = image.size();
    for (std::span<const std::byte> rest = image; !rest.empty();) {
        const auto piece = rest.first(std::min<std::size_t>(rest.size(), 256 << 10));
        // The store takes chunks in their shared form.
        const auto chunk = std::make_shared<raft::SnapshotChunk>(raft::SnapshotChunk{
            meta,
            image.size() - rest.size(),
            static_cast<std::uint32_t>(piece.size()),
            {piece.begin(), piece.end()}});
        PROMTACT_TRY(disk.store().snapshots().receive({wire::member_id_max + 1, chunk}));
        rest = rest.subspan(piece.size());
    }
    raft::Output batch;
    batch.id = {disk.store().incarnation(), 1};
    batch.hard_state = raft::HardState{.term = meta.term};
    PROMTACT_TRY(disk.store().begin(batch));
    ++batch.id.number;
    batch.installed = meta;
    batch.hard_state->commit = meta.index;
    return disk.store().begin(batch);
}

} // namespace

Error founding_is_over(const wire::NodeConfig& node) {
    return {
        Errc::refused, 0,
        "data directory " + node.data_dir + R"( holds no data, and the cluster is "founded"; )" +
            "mount its volume or, if its disk was lost, remove member " + std::to_string(node.id) +
            R"( and add one with a new id and "join": true)"};
}

raft::Configuration founders_of(const wire::ClusterFile& cluster) {
    std::vector<raft::NodeId> ids;
    for (const wire::NodeConfig& node : cluster.nodes)
        if (!node.join) ids.push_back(node.id);
    return raft::make_configuration(ids);
}

Result<DataDirectory> DataDirectory::lock(const std::string& path, Host& host, bool create) {
    DataDirectory directory;
    directory.host_ = &host;
    directory.path_ = path;
    PROMTACT_TRY_ASSIGN(directory.lock_, host.lock_directory(path, create));
    return directory;
}

std::string DataDirectory::restore_path() const {
    return path_ + "/" + restore_name;
}

Result<void> DataDirectory::require_empty(bool allow_restore) const {
    PROMTACT_TRY_ASSIGN(const auto names, host_->list(path_));
    for (const std::string& name : names) {
        if (name == "lost+found" || (allow_restore && name == restore_name)) continue;
        // These count only beside their own member.json. Releases up to 0.10.0 write REPLIES.
        if (name == witness_name || name == "REPLIES") continue;
        if ((name == "wal" || name == "snapshots") && is_unused_volume(*host_, path_ + "/" + name))
            continue;
        std::string why = allow_restore ? "has no member.json and is not empty" : "is not empty";
        why += " (found " + name + ")";
        if (allow_restore && host_->exists(path_ + "/wal"))
            why += "; put member.json back, or remove this member and add one with a new id";
        return refusal(why);
    }
    return {};
}

Result<void> DataDirectory::remove_partial_restores() const {
    std::string prefix(restore_name);
    prefix += ".partial-";
    PROMTACT_TRY_ASSIGN(const auto names, host_->list(path_));
    for (const std::string& name : names) {
        if (!name.starts_with(prefix)) continue;
        PROMTACT_TRY(host_->remove_file(path_ + "/" + name));
    }
    return {};
}

Result<void> DataDirectory::adopt(const ServerOptions& options) {
    if (!host_->exists(path_ + identity_name)) PROMTACT_TRY(initialise(options));
    if (Result<void> loaded = load_identity(); !loaded) {
        Error why = loaded.error();
        if (why.sys_errno == 0) why.context += "; put an intact copy back, or replace this member";
        return why;
    }
    if (identity_.machine != options.machine.name)
        return other_machine("data directory " + path_, identity_.machine, options.machine.name);
    if (identity_.cluster != options.cluster.id()) {
        return refusal(
            "belongs to cluster " + strings::hex(identity_.cluster) + ", not " +
            strings::hex(options.cluster.id()) +
            R"( (to change the name or the founders, set "clusterId" to the former))");
    }
    if (identity_.member != options.id)
        return refusal(format_text("belongs to member {}, not {}", identity_.member, options.id));
    PROMTACT_TRY(host_->settle_file(path_ + identity_name));
    if (!identity_.refusal.empty()) return refusal(identity_.refusal);
    if (!host_->exists(path_ + marker_name)) return {};
    PROMTACT_TRY(host_->remove_file(restore_path()));
    return host_->remove_file(path_ + marker_name);
}

Result<void> DataDirectory::initialise(const ServerOptions& options) {
    const bool joins = options.cluster.find(options.id)->join;
    const bool restores = host_->exists(restore_path());
    if (joins && restores) {
        return Error{
            Errc::refused, 0, path_ + " holds a backup, but a joining member starts empty"};
    }
    // Without the complete backup they stay, and keep the node from starting empty.
    if (restores) PROMTACT_TRY(remove_partial_restores());
    if (options.cluster.founded && !joins && !restores) {
        if (!host_->exists(path_ + marker_name)) PROMTACT_TRY(require_empty(true));
        return founding_is_over(*options.cluster.find(options.id));
    }
    if (!host_->exists(path_ + marker_name)) {
        PROMTACT_TRY(require_empty(true));
        PROMTACT_TRY(host_->write_file(path_ + marker_name, std::string_view()));
    }
    PROMTACT_TRY(host_->reset_directory(path_ + "/wal"));
    PROMTACT_TRY(host_->reset_directory(path_ + "/snapshots"));
    const raft::Configuration founders = founders_of(options.cluster);
    raft_store::StoreOptions store{
        .cluster = options.cluster.id(), .member = options.id, .create = true};
    store.log.segment_bytes = options.cluster.segment_bytes;
    if (!joins && !restores) store.first = founders;
    PROMTACT_TRY_ASSIGN(const auto disk, Disk::open(path_, store, IoMode::pwrite, *host_));
    std::string origin = to_string(founders);
    if (restores) {
        PROMTACT_TRY_ASSIGN(Backup backup, read_backup(restore_path(), *host_));
        if (const std::string_view type = backup.state.machine->type();
            type != options.machine.name)
            return other_machine("the backup in " + path_, type, options.machine.name);
        PROMTACT_TRY(seed(*disk, backup, founders));
        origin += backup.info.sha256;
    }
    PROMTACT_TRY(disk->close());
    log_event(
        LogLevel::info, "initialised the data directory",
        {{"path", path_}, {"restored", restores}});
    const auto random = host_->random();
    return save_identity(
        {.cluster = store.cluster,
         .member = options.id,
         .origin = joins ? 0 : load_le<std::uint64_t>(sha256(origin), 0) | 1U,
         .instances = {{options.id, new_instance(random, restores)}},
         .machine = options.machine.name});
}

Result<void> DataDirectory::load_identity() {
    const std::string file = path_ + identity_name;
    PROMTACT_TRY_ASSIGN(const std::string text, host_->read_file(file));
    PROMTACT_TRY_ASSIGN(const JsonValue root, read_json(text, file));
    JsonProblems problems;
    ObjectReader in(root, problems);
    if (in.require_string("schema") != identity_schema) in.complain("schema", "is not supported");
    const auto cluster = wire::parse_cluster_id(in.require_string("cluster"));
    if (!cluster) in.complain("cluster", cluster.error().context);
    identity_.member = in.require_u64("member", 1);
    identity_.origin = in.require_u64("origin");
    identity_.diverged_at = in.optional_u64("divergedAt").value_or(0);
    identity_.refusal = in.optional_string("refusal").value_or("");
    identity_.machine = in.optional_string("machine").value_or(std::string(key_value_type));
    if (!is_machine_name(identity_.machine)) in.complain("machine", "names no state machine");
    if (const JsonValue* instances = in.require_array("instances")) {
        for (const JsonValue& value : instances->children) {
            ObjectReader one(value, problems);
            identity_.instances[one.require_u64("member")] = one.require_u64("number");
            one.finish();
        }
    }
    if (!identity_.instances.contains(identity_.member))
        in.complain("instances", "must include the member itself");
    in.finish();
    if (!problems.empty()) return problems.to_error(file);
    identity_.cluster = *cluster;
    identity_text_ = text;
    return {};
}

Result<void> DataDirectory::save_identity(const Identity& identity) {
    JsonWriter out;
    out.field("schema", identity_schema);
    out.field("cluster", strings::hex(identity.cluster));
    out.field("member", identity.member);
    out.field("origin", identity.origin);
    if (identity.machine != key_value_type) out.field("machine", identity.machine);
    if (!identity.refusal.empty()) out.field("refusal", identity.refusal);
    if (identity.diverged_at != 0) out.field("divergedAt", identity.diverged_at);
    out.array("instances");
    for (const auto& [member, number] : identity.instances) {
        out.object_item();
        out.field("member", member);
        out.field("number", number);
        out.end();
    }
    out.end();
    std::string text = out.finish();
    PROMTACT_TRY(host_->write_file(path_ + identity_name, text));
    identity_ = identity;
    identity_text_ = std::move(text);
    return {};
}

bool DataDirectory::holds_this_member() const {
    DataDirectory found;
    found.host_ = host_;
    found.path_ = path_;
    const std::uint64_t member = identity_.member;
    return found.load_identity() && found.identity_.member == member &&
           found.identity_.instances.at(member) == identity_.instances.at(member);
}

Result<void> DataDirectory::repair_identity() {
    const std::string file = path_ + identity_name;
    const Result<std::string> text = host_->read_file(file);
    // Other errors, such as a lack of descriptors, say nothing about the file.
    if (text ? *text == identity_text_ : host_->exists(file)) return {};
    PROMTACT_TRY(host_->write_file(file, identity_text_));
    log_event(
        LogLevel::warn, "member.json was deleted or changed; wrote it again", {{"path", file}});
    return {};
}

Result<std::unique_ptr<Disk>>
DataDirectory::open_disk(IoMode mode, raft_store::StoreOptions store) const {
    store.cluster = identity_.cluster;
    store.member = identity_.member;
    auto disk = Disk::open(path_, std::move(store), mode, *host_);
    if (disk || disk.error().code != Errc::not_found) return disk;
    return refusal(
        "was partly wiped (" + disk.error().context +
        "); put it back, or remove this member and add one with a new id");
}

} // namespace promtact::service
