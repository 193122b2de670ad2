// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Three servers that lose power together.
#include <chrono>
#include <csignal>
#include <thread>

#include <promtact/base/atomic_file.hpp>
#include <promtact/cluster/writers.hpp>

#include "power_cut/subjects_internal.hpp"

namespace promtact::gates::power_cut {
namespace {

constexpr std::chrono::seconds service_patience{20};

// Unlike the other subjects, servers do not outlive the cut: their disks hold every request until
// SIGKILL has been sent. Every answer that a client gets is therefore a promise.
class ServiceRun {
  public:
    ServiceRun(Rig& rig, bool ignore_flushes)
        : rig_(rig), ignore_flushes_(ignore_flushes), directory_(rig.scratch() / "cluster") {}
    ServiceRun(const ServiceRun&) = delete;
    ServiceRun& operator=(const ServiceRun&) = delete;
    ~ServiceRun() { // a process that waits for a held disk cannot be reaped
        for (std::size_t disk = 0; disk < data_.size(); ++disk)
            rig_.disk(disk).release();
    }

    Result<void> run(std::uint64_t cuts) {
        for (std::size_t disk = 0; disk < Rig::disks; ++disk) {
            PROMTACT_TRY_ASSIGN(const auto place, rig_.fresh_directory(rig_.draw(32), disk));
            data_.push_back(place / "new/parents/node");
        }
        PROMTACT_TRY(write_cluster(directory_, data_));
        for (std::uint64_t boot = 0; boot <= cuts; ++boot) {
            const Result<void> held = boot < cuts ? run_until_cut(boot) : audit(boot);
            if (held) continue;
            const Error& error = held.error();
            return Error{
                error.code, error.sys_errno,
                "after cut " + std::to_string(boot) + ": " + error.context};
        }
        return {};
    }

  private:
    Result<void> open(std::uint64_t boot) {
        ring_ = boot % 2 == 1;
        local_.reset();
        PROMTACT_TRY_ASSIGN(local_, open_cluster(directory_, ring_ ? "uring" : "pwrite"));
        if (writers_) return {};
        client::Options options = local_->client_options();
        options.timeout = std::chrono::seconds(2);
        writers_.emplace(options, 4, std::chrono::microseconds(0), 4000);
        return {};
    }

    Result<void> run_until_cut(std::uint64_t boot) {
        PROMTACT_TRY(open(boot));
        block::Volume& first = rig_.disk(rig_.draw(Rig::disks));
        if (boot % 3 == 0) {
            first.arm({.count = 1 + rig_.draw(boot == 0 ? 40 : 4)});
            for (const wire::NodeConfig& node : local_->file().nodes)
                PROMTACT_TRY(local_->start(node.id));
            ++rig_.tally.during_recovery;
        } else {
            PROMTACT_TRY(serve(1 + rig_.draw(30)));
            if (ignore_flushes_) {
                for (std::size_t disk = 0; disk < Rig::disks; ++disk)
                    rig_.disk(disk).set({.ignores_flushes = true});
                PROMTACT_TRY(serve(3));
            }
            first.arm(draw_trigger(rig_, boot, 20, true));
        }
        const auto deadline = std::chrono::steady_clock::now() + service_patience;
        while (first.powered() && local_->running().size() == Rig::disks) {
            PROMTACT_TRY(require(std::chrono::steady_clock::now() < deadline, "no node writes"));
            std::this_thread::sleep_for(std::chrono::microseconds(200));
        }
        // This reports a node that has exited, with the end of its log.
        if (local_->running().size() < Rig::disks) return local_->await_listening(1);
        PROMTACT_TRY(cut());
        acknowledged_ = writers_->acknowledged();
        return {};
    }

    Result<void> cut() {
        const std::vector<std::uint64_t> nodes = local_->running();
        for (std::size_t disk = 0; disk < Rig::disks; ++disk)
            rig_.disk(disk).power_off();
        for (const std::uint64_t id : nodes)
            PROMTACT_TRY(local_->process(id)->signal(SIGKILL));
        for (std::size_t disk = 0; disk < Rig::disks; ++disk)
            rig_.disk(disk).release();
        PROMTACT_TRY(local_->kill(nodes));
        return rig_.reboot(
            ignore_flushes_ ? std::optional(block::Keep::nothing) : std::nullopt, Rig::disks);
    }

    // All three must return: the other two would hide a node that has lost its data.
    Result<void> serve(std::uint64_t writes) {
        PROMTACT_TRY(local_->up());
        for (const wire::NodeConfig& node : local_->file().nodes) {
            PROMTACT_TRY_ASSIGN(const wire::NodeStatus status, local_->status(node.id));
            PROMTACT_TRY(require(
                status.storage == (ring_ ? "io_uring" : "pwrite"),
                "a node uses the wrong backend, " + status.storage));
        }
        const auto advanced = [&] { return writers_->advance(writes).has_value(); };
        return require(cluster::eventually(advanced, service_patience), "no write succeeds");
    }

    Result<void> audit(std::uint64_t boot) {
        PROMTACT_TRY(open(boot));
        PROMTACT_TRY(serve(0));
        PROMTACT_TRY_ASSIGN(const cluster::Audit found, writers_->audit(local_->client_options()));
        rig_.tally.acknowledged += acknowledged_;
        PROMTACT_TRY(found.check());
        PROMTACT_TRY(local_->agreed_digest());
        return {};
    }

    Rig& rig_;
    bool ignore_flushes_;
    std::filesystem::path directory_;
    std::vector<std::filesystem::path> data_{};
    bool ring_ = false;
    std::uint64_t acknowledged_ = 0; // before the last cut
    std::optional<cluster::LocalCluster> local_{};
    std::optional<cluster::Writers> writers_{};
};

} // namespace

Result<void> write_cluster(
    const std::filesystem::path& directory, const std::vector<std::filesystem::path>& data) {
    std::error_code ignored; // create() reports what is left
    std::filesystem::remove_all(directory, ignored);
    // Small segments and frequent snapshots, so that cuts meet rotation and compaction.
    const cluster::Layout layout{
        .nodes = data.size(),
        .settings = {
            .tick = std::chrono::milliseconds(10),
            .snapshot_entries = 50,
            .segment_bytes = 1U << 20U}};
    PROMTACT_TRY_ASSIGN(const auto local, cluster::LocalCluster::create(directory, layout));
    wire::ClusterFile file = local.file();
    for (std::size_t node = 0; node < data.size(); ++node)
        file.nodes[node].data_dir = std::filesystem::absolute(data[node], ignored);
    return write_file_atomic(local.config_path(), wire::to_json(file));
}

Result<cluster::LocalCluster>
open_cluster(const std::filesystem::path& directory, const std::string& io) {
    return cluster::LocalCluster::open(
        directory, {.flags = {"-io", io}, .timeout = service_patience});
}

Result<void> cut_service(Rig& rig, std::uint64_t cuts, bool ignore_flushes) {
    return ServiceRun(rig, ignore_flushes).run(cuts);
}

} // namespace promtact::gates::power_cut
