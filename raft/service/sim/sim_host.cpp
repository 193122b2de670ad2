// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "sim/sim_host.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include <promtact/base/bytes.hpp>
#include <promtact/wire/codec.hpp>

#include "disk/disk.hpp"

namespace promtact::service_sim {

/// Runs a job in one piece, at the beginning or the end of a drawn delay during which the replica
/// goes on or crashes. A real job is inside the snapshot store for all that time.
class SimHost::Jobs final : public service::Background {
  public:
    explicit Jobs(SimHost& host) : host_(host) {}
    ~Jobs() override { host_.job_due_ = Time::max(); }

    void start(std::function<void()> job) override {
        PROMTACT_ASSERT(!running_);
        const World& world = host_.world_;
        Draws& draws = host_.draws_;
        const std::uint64_t usual = world.now() < world.calm ? world.job_steps : 2;
        const Time delay = world.steps(draws.between(0, draws.one_in(32) ? election_steps : usual));
        host_.job_due_ = std::max(host_.now_ + delay, host_.stalled_until_);
        running_ = true;
        job_ = std::move(job);
        if (draws.one_in(2)) std::exchange(job_, nullptr)();
        requests_ = host_.drive_.snapshot_requests;
    }
    bool busy() override {
        if (host_.job_due()) finish();
        return running_;
    }
    void finish() override {
        if (!std::exchange(running_, false)) return;
        host_.job_due_ = Time::max();
        if (requests_ != host_.drive_.snapshot_requests) {
            host_.world_.violate(
                "the snapshot store has one user at a time",
                "the event loop used the snapshot files while a background job was in flight");
        }
        if (job_) std::exchange(job_, nullptr)();
    }

  private:
    SimHost& host_;
    std::function<void()> job_{};
    bool running_ = false;
    std::uint64_t requests_ = 0;
};

/// Each job runs after a drawn delay, during which the replica goes on or crashes.
class SimHost::SlowWorker final : public service::Worker {
  public:
    explicit SlowWorker(SimHost& host) : host_(host) {}
    ~SlowWorker() override { host_.work_.clear(); }

    void post(std::function<void()> job) override {
        const std::uint64_t most = host_.draws_.one_in(16) ? election_steps : steps_per_tick;
        const Time after = host_.work_.empty() ? host_.now_ : host_.work_.back().due;
        host_.work_.push_back(
            {after + host_.world_.steps(host_.draws_.between(0, most)), std::move(job)});
    }

  private:
    SimHost& host_;
};

std::unique_ptr<service::Worker> SimHost::worker(service::LoopStorage& /*files*/) {
    return std::make_unique<SlowWorker>(*this);
}

bool SimHost::run_worker() {
    if (work_.empty() || now_ < work_.front().due) return false;
    work_.front().job();
    work_.pop_front();
    return true;
}

SimHost::SimHost(const World& world, NodeId machine)
    : world_(world), draws_(world.seed, Draws::Stream::host, machine.value()),
      drive_(world, machine) {
    if (world.quota != 0) quota = draws_.between(world.quota, world.quota_max());
}

void SimHost::spend_apply_time() {
    if (world_.now() + busy_steps + apply_steps >= slow_until) return;
    busy_steps += apply_steps;
    advance(apply_steps);
}

void SimHost::wipe() {
    cramped = lost_snapshot_volume = copied = false;
    files_.clear();
    while (!drive_.directories().empty())
        drive_.remove_directory(std::string(drive_.directories().begin()->first));
}

bool SimHost::copy_data_of(SimHost& source) {
    files_ = source.files_;
    return drive_.copy_directory(source.drive_, log_directory, log_directory) &&
           drive_.copy_directory(source.drive_, snapshot_directory, snapshot_directory);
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
    return std::make_unique<Jobs>(*this);
}

void SimHost::scale(raft::Options& options) const {
    options.snapshot_chunk_bytes = world_.chunk_bytes;
    options.append_entries_max = 16;
}

void SimHost::scale(raft_store::StoreOptions& options) const {
    options.log.segment_bytes = segment_bytes;
    options.log.frame_bytes_max = 2 * wal::block_bytes;
    options.log.zero_chunk_bytes = 16 * wal::block_bytes;
    options.log.scan.chunk_bytes = 16 * wal::block_bytes;
    options.image_chunk_bytes = wal::snapshot_chunk_bytes_min;
}

Result<UniqueFd> SimHost::lock_directory(const std::string& /*path*/, bool /*create*/) {
    return UniqueFd();
}

bool SimHost::exists(const std::string& path) const {
    if (files_.contains(path) || drive_.directories().contains(path)) return true;
    const std::size_t slash = path.rfind('/');
    return std::ranges::count(drive_.list(path.substr(0, slash)), path.substr(slash + 1)) > 0;
}

Result<std::vector<std::string>> SimHost::list(const std::string& path) const {
    std::vector<std::string> names = drive_.list(path);
    for (const auto* paths : {&files_, &drive_.directories()}) {
        for (const auto& one : *paths) {
            if (one.first.starts_with(path + "/"))
                names.push_back(one.first.substr(path.size() + 1));
        }
    }
    return names;
}

Result<std::string> SimHost::read_file(const std::string& path) const {
    if (!files_.contains(path)) return Error::from_errno(ENOENT, "open " + path);
    return files_.at(path);
}

Result<service::InputFile> SimHost::open_file(const std::string& path) const {
    PROMTACT_TRY_ASSIGN(const std::string text, read_file(path));
    const auto read = [text](std::uint64_t offset, std::span<std::byte> out) {
        std::ranges::copy(bytes_of(text).subspan(offset, out.size()), out.begin());
        return Result<void>();
    };
    return service::InputFile{text.size(), read};
}

Result<void> SimHost::publish_file(
    const std::string& path, const std::function<Result<void>(const service::Append&)>& write,
    const std::function<Result<void>(const std::string&)>& check) {
    if (exists(path)) return Error::from_errno(EEXIST, "create " + path);
    const std::string partial = path + ".partial-0";
    PROMTACT_TRY(write([&](std::span<const std::byte> bytes) {
        files_[partial] += text_of(bytes);
        return Result<void>();
    }));
    PROMTACT_TRY(check(partial));
    files_[path] = files_.extract(partial).mapped();
    return {};
}

Result<void> SimHost::admit(const std::string& path) {
    if (drive_.admit_change()) return {};
    return Error::from_errno(EIO, "change " + path);
}

Result<void> SimHost::write_file(const std::string& path, std::string_view text) {
    PROMTACT_TRY(admit(path));
    files_[path] = text;
    return {};
}

/// A write that fails is torn.
service::PendingWrite
SimHost::overwrite(const std::string& path, std::uint64_t offset, std::string bytes) {
    const Result<void> admitted = admit(path);
    if (!admitted) bytes.resize(std::min(bytes.size(), wire::frame_header_bytes));
    std::string& file = files_[path];
    file.resize(std::max(file.size(), offset + bytes.size()));
    std::ranges::copy(bytes, file.data() + offset);
    return [admitted](bool /*wait*/) { return std::optional(admitted); };
}

Result<void> SimHost::copy_file(const std::string& from, const std::string& to) {
    PROMTACT_TRY(admit(to));
    if (drive_.copy_file(drive_, from, to)) return {};
    drive_.harm.failed = true;
    return Error::from_errno(ENOSPC, "copy " + from);
}

Result<void> SimHost::remove_file(const std::string& path) {
    PROMTACT_TRY(admit(path));
    files_.erase(path);
    if (drive_.examine(path)) drive_.remove_file(path);
    return {};
}

Result<void> SimHost::reset_directory(const std::string& path) {
    PROMTACT_TRY(admit(path));
    if (lost_snapshot_volume && path == snapshot_directory)
        return Error::from_errno(ENOENT, "open " + path);
    drive_.make_directory(path);
    drive_.empty_directory(path);
    return {};
}

Result<void> SimHost::rename(const std::string& from, const std::string& to) {
    PROMTACT_TRY(admit(from));
    if (world_.log_volume && from == log_directory)
        return Error::from_errno(EBUSY, "rename " + from);
    if (drive_.directories().contains(from)) {
        drive_.rename_directory(from, to);
    } else {
        drive_.rename_file(from, to);
    }
    return {};
}

Result<std::unique_ptr<Storage>>
SimHost::open_directory(const std::string& path, bool /*read_only*/) {
    return drive_.open(path, true);
}

Result<std::string_view> SimHost::open_storage(
    const std::string& directory, service::IoMode /*mode*/, std::span<std::byte> /*arena*/,
    service::LoopStorage& wal, service::LoopStorage& snapshots) {
    PROMTACT_TRY_ASSIGN(wal.below, drive_.open(directory + "/wal", false));
    PROMTACT_TRY_ASSIGN(snapshots.below, drive_.open(directory + "/snapshots", false));
    return std::string_view("simulated");
}

} // namespace promtact::service_sim
