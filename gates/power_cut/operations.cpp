// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Operations that promise to be durable on return, and to be atomic or repeatable before that.
#include <array>
#include <map>
#include <memory>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/gates/campaign.hpp>
#include <promtact/service/backup.hpp>
#include <promtact/wal/direct_log.hpp>
#include <promtact/wire/tls.hpp>

#include "power_cut/subjects_internal.hpp"

namespace promtact::gates::power_cut {
namespace {

using Path = std::filesystem::path;

constexpr const char* missing_file = "(missing)";

std::string text_in(const Path& file) {
    return read_text_file(file, Bytes{1U << 20U}).value_or(missing_file);
}

Operation atomic_file(bool replaces) {
    const std::string before = replaces ? std::string(9000, 'o') : missing_file;
    const std::string after(9000, 'n');
    return {
        .name = replaces ? "replaced_file" : "new_file",
        .prepare = [=](const Path& directory) -> Result<void> {
            if (!replaces) return {};
            return write_file_atomic(directory / "file", before);
        },
        .run = [=](const Path& directory) { return write_file_atomic(directory / "file", after); },
        .check =
            [=](const Path& directory, bool completed) {
                const std::string found = text_in(directory / "file");
                return require(
                    found == after || (found == before && !completed),
                    found == missing_file ? "the file is missing" : "the file has other content");
            }};
}

Operation certificates() {
    static constexpr std::array<std::uint64_t, 1> members{1};
    // Shared by the two functions below.
    const auto written = std::make_shared<std::map<Path, std::string>>();
    return {
        .name = "certificates",
        .run = [=](const Path& directory) -> Result<void> {
            const Path tls = directory / "new/tls";
            PROMTACT_TRY(wire::generate_certificates(tls, members));
            PROMTACT_TRY_ASSIGN(const auto names, list_directory(tls));
            written->clear();
            for (const std::string& name : names)
                written->emplace(tls / name, text_in(tls / name));
            return {};
        },
        .check = [=](const Path& directory, bool completed) -> Result<void> {
            for (const auto& [file, text] : *written) {
                const std::string found = text_in(file);
                PROMTACT_TRY(require(
                    found == text || (found == missing_file && !completed),
                    file.filename().string() + " is missing or damaged"));
            }
            const Path tls = directory / "new/tls";
            PROMTACT_TRY(wire::generate_certificates(tls, members));
            PROMTACT_TRY(
                wire::TlsContext::load({tls / "ca.pem", tls / "client.pem", tls / "client.key"}));
            return {};
        }};
}

Operation gate_results() {
    HostFacts facts = collect_host_facts("host", ".");
    return {
        .name = "gate_results",
        .run = [facts = std::move(facts)](const Path& directory) -> Result<void> {
            PROMTACT_TRY_ASSIGN(auto writer, CampaignWriter::open(directory / "hosts", "host"));
            PROMTACT_TRY(writer.write_host(facts));
            PROMTACT_TRY(writer.finish(0, "unknown"));
            return {};
        },
        .check = [](const Path& directory, bool completed) -> Result<void> {
            const Path campaign = directory / "hosts/host/19700101T000000Z-unknown";
            if (!completed && file_kind(campaign) == FileKind::absent) return {};
            PROMTACT_TRY(load_campaign(campaign)); // verifies SHA256SUMS
            return {};
        }};
}

Operation format_3_log() {
    static constexpr std::uint64_t records = 3;
    return {
        .name = "format_3_log",
        .run = [](const Path& directory) -> Result<void> {
            PROMTACT_TRY_ASSIGN(auto log, wal::DirectLog::create(directory / "log", {}));
            for (std::uint64_t index = 1; index <= records; ++index)
                PROMTACT_TRY(log.append({.index = index, .term = 1}));
            return log.sync();
        },
        .check = [](const Path& directory, bool completed) -> Result<void> {
            if (!completed && file_kind(directory / "log") == FileKind::absent) return {};
            PROMTACT_TRY_ASSIGN(const auto log, wal::DirectLog::open(directory / "log", {}));
            return require(!completed || log.last_sequence() == records, "a record was lost");
        }};
}

Path node_data(const Path& directory) {
    return directory / "new/parents/node";
}

Result<void> check_backup(const Path& directory, bool completed) {
    if (!completed && file_kind(directory / "backup") == FileKind::absent) return {};
    PROMTACT_TRY_ASSIGN(const auto info, service::verify_backup(directory / "backup"));
    return require(info.keys == 1, "the backup lacks its key");
}

Result<void> put_key(cluster::LocalCluster& local, const std::string& key) {
    PROMTACT_TRY(local.up());
    const client::Reply reply = client::Client(local.client_options()).put(key, key);
    if (!reply.ok()) return reply.error();
    return {};
}

} // namespace

std::vector<Operation> file_operations() {
    return {atomic_file(false), atomic_file(true), certificates(), gate_results(), format_3_log()};
}

Result<void> NodeOperations::start_source() {
    if (source_) {
        PROMTACT_TRY(source_->up());
        return {};
    }
    PROMTACT_TRY(write_cluster(scratch_ / "source", {scratch_ / "source/node"}));
    PROMTACT_TRY_ASSIGN(source_, open_cluster(scratch_ / "source"));
    PROMTACT_TRY(put_key(*source_, "restored"));
    return client::Client(source_->client_options()).backup(scratch_ / "source/backup");
}

Result<void> NodeOperations::prepare_node(const Path& directory) {
    return write_cluster(scratch_ / "single", {node_data(directory)});
}

Result<void> NodeOperations::write_to_node() {
    PROMTACT_TRY_ASSIGN(auto local, open_cluster(scratch_ / "single"));
    return put_key(local, "written");
}

Result<void> NodeOperations::check_node(bool written, bool restored) {
    PROMTACT_TRY_ASSIGN(auto local, open_cluster(scratch_ / "single"));
    PROMTACT_TRY(local.up());
    client::Client reader(local.client_options());
    PROMTACT_TRY(
        require(!written || reader.get("written").found, "an acknowledged write was lost"));
    return require(!restored || reader.get("restored").found, "the restored data was lost");
}

Result<void> NodeOperations::restore(const Path& directory) {
    PROMTACT_TRY(service::restore_backup(scratch_ / "source/backup", node_data(directory)));
    return {};
}

std::vector<Operation> NodeOperations::all() {
    const auto prepare_restore = [this](const Path& directory) -> Result<void> {
        if (!source_) PROMTACT_TRY(start_source());
        return prepare_node(directory);
    };
    return {
        {.name = "first_start",
         .prepare = [this](const Path& directory) { return prepare_node(directory); },
         .run = [this](const Path&) { return write_to_node(); },
         .check = [this](const Path&, bool completed) { return check_node(completed, false); }},
        {.name = "online_backup",
         .prepare = [this](const Path&) { return start_source(); },
         .run =
             [this](const Path& directory) {
                 return client::Client(source_->client_options()).backup(directory / "backup");
             },
         .check = &check_backup},
        {.name = "offline_backup",
         .prepare = [this](const Path&) -> Result<void> {
             if (!source_) PROMTACT_TRY(start_source());
             return source_->down();
         },
         .run = [this](const Path& directory) -> Result<void> {
             PROMTACT_TRY(
                 service::backup_data_directory(scratch_ / "source/node", directory / "backup"));
             return {};
         },
         .check = &check_backup},
        {.name = "restore",
         .prepare = prepare_restore,
         .run = [this](const Path& directory) { return restore(directory); },
         .check = [this](const Path& directory, bool completed) -> Result<void> {
             const Path placed = node_data(directory) / "restore.backup";
             if (!completed && file_kind(placed) == FileKind::absent)
                 PROMTACT_TRY(restore(directory));
             return check_node(false, true);
         }},
        {.name = "first_start_after_restore",
         .prepare = [this, prepare_restore](const Path& directory) -> Result<void> {
             PROMTACT_TRY(prepare_restore(directory));
             return restore(directory);
         },
         .run = [this](const Path&) { return write_to_node(); },
         .check = [this](const Path&, bool completed) { return check_node(completed, true); }}};
}

} // namespace promtact::gates::power_cut
