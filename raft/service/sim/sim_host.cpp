// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "sim/sim_host.hpp"

#include <array>
#include <cerrno>
#include <utility>

#include <promtact/base/bytes.hpp>
#include <promtact/wire/codec.hpp>

#include "disk/backup_file.hpp"
#include "disk/disk.hpp"

namespace promtact::service_sim {
namespace {

/// Lets a LoopStorage own what belongs to the host.
class BorrowedStorage final : public Storage {
  public:
    explicit BorrowedStorage(Storage& below) : below_(below) {}
    [[nodiscard]] StorageLimits limits() const override { return below_.limits(); }
    bool submit(const IoOp& op) override { return below_.submit(op); }
    std::size_t poll(std::span<IoDone> done) override { return below_.poll(done); }
    std::size_t wait(std::span<IoDone> done, std::uint64_t timeout_ns) override {
        return below_.wait(done, timeout_ns);
    }

  private:
    Storage& below_;
};

/// Runs a job in one piece after a drawn delay, during which the replica goes on or crashes.
class DelayedJobs final : public service::Background {
  public:
    DelayedJobs(service::Host& host, Time step) : host_(host), step_(step) {}

    void start(std::function<void()> job) override {
        job_ = std::move(job);
        const std::uint64_t draw = host_.random();
        const std::uint64_t steps = (draw >> 8) % (draw % 32 == 0 ? election_steps : 3);
        due_ = host_.now() + step_ * static_cast<std::int64_t>(steps);
    }
    bool busy() override {
        if (host_.now() >= due_) finish();
        return job_ != nullptr;
    }
    void finish() override {
        if (job_) std::exchange(job_, nullptr)();
    }

  private:
    service::Host& host_;
    Time step_;
    std::function<void()> job_{};
    Time due_{};
};

engine::SimDiskOptions disk_options(const World& world, NodeId machine) {
    engine::SimDiskOptions options{
        .seed = world.seed,
        .node = machine,
        .max_delay = world.disk_steps,
        .tick_ns = static_cast<std::uint64_t>(world.step.count())};
    options.limits.atomic_bytes = 512; // writes tear between sectors
    return options;
}

} // namespace

SimHost::SimHost(const World& world, NodeId machine)
    : world_(world), draws_(world.seed, Draws::Stream::host, machine.value()),
      disk_(pool_, disk_options(world, machine)) {}

void SimHost::wipe() {
    files_.clear();
    empty_disk();
}

void SimHost::empty_disk() {
    std::vector<std::string> names;
    for (const disk::Image::Link& link : disk_.model().completed().links)
        names.emplace_back(pool_.name(link.name));
    const auto call = [this](const IoOp& op) {
        std::array<IoDone, 1> done{};
        const bool completed = disk_.submit(op) && disk_.wait(done, 0) == 1;
        PROMTACT_ASSERT(completed);
        PROMTACT_ASSERT(done[0].result == 0);
    };
    for (const std::string& name : names)
        call({.kind = IoKind::unlink, .name = name});
    call({.kind = IoKind::sync_dir});
}

Time SimHost::wall_time() const {
    return std::chrono::seconds(1'800'000'000) + now_ + wall_offset_;
}

wire::ClusterId SimHost::random_id() {
    wire::ClusterId id{};
    store_le<std::uint64_t>(id, 0, draws_.bits());
    store_le<std::uint64_t>(id, 8, draws_.bits());
    return id;
}

std::unique_ptr<service::Background> SimHost::background(service::LoopStorage& /*files*/) {
    return std::make_unique<DelayedJobs>(*this, world_.step);
}

void SimHost::scale(raft::Options& options) const {
    options.snapshot_chunk_bytes = 512;
    options.append_entries_max = 16;
}

void SimHost::scale(raft_store::StoreOptions& options) const {
    options.log.segment_bytes = 32 * std::uint64_t{wal::block_bytes};
    options.log.frame_bytes_max = 2 * wal::block_bytes;
    options.log.zero_chunk_bytes = 16 * wal::block_bytes;
    options.log.scan.chunk_bytes = 16 * wal::block_bytes;
    options.image_chunk_bytes = wal::snapshot_chunk_bytes_min;
    options.snapshot_files = 16; // the log uses those below
}

Result<UniqueFd> SimHost::lock_directory(const std::string& /*path*/, bool /*create*/) {
    return UniqueFd();
}

bool SimHost::exists(const std::string& path) const {
    return files_.contains(path);
}

Result<std::vector<std::string>> SimHost::list(const std::string& path) const {
    std::vector<std::string> names;
    names.reserve(files_.size());
    for (const auto& file : files_)
        names.push_back(file.first.substr(path.size() + 1));
    return names;
}

Result<std::string> SimHost::read_file(const std::string& path) const {
    if (!exists(path)) return Error::from_errno(ENOENT, "open " + path);
    return files_.at(path);
}

Result<service::Backup> SimHost::read_backup(const std::string& path) const {
    PROMTACT_TRY_ASSIGN(const std::string bytes, read_file(path));
    return service::parse_backup(std::as_bytes(std::span(bytes)));
}

Result<void> SimHost::write_file(const std::string& path, std::string_view text) {
    files_[path] = text;
    return {};
}

Result<void> SimHost::remove_file(const std::string& path) {
    files_.erase(path);
    return {};
}

Result<void> SimHost::reset_directory(const std::string& /*path*/) {
    empty_disk();
    return {};
}

Result<std::string_view> SimHost::open_storage(
    const std::string& /*directory*/, service::IoMode /*mode*/, std::span<std::byte> /*arena*/,
    service::LoopStorage& wal, service::LoopStorage& snapshots) {
    split_.emplace(disk_);
    wal.below = std::make_unique<BorrowedStorage>(split_->first());
    snapshots.below = std::make_unique<BorrowedStorage>(split_->second());
    return std::string_view("simulated");
}

} // namespace promtact::service_sim
