// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <atomic>
#include <chrono>
#include <csignal>
#include <thread>

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include <promtact/base/numbers.hpp>
#include <promtact/crash_model/draw.hpp>
#include <promtact/crash_model/image.hpp>
#include <promtact/crash_model/mount.hpp>

#include "node_disk_internal.hpp"

namespace promtact::chaos {
namespace {

constexpr std::uint64_t sector_bytes = 512;

std::uint64_t memory_of(const crash_model::Image& image) {
    std::uint64_t bytes = 0;
    for (const auto& arena : image.arenas)
        bytes += arena->bytes();
    return bytes;
}

block::Cut count_bytes(const crash_model::Model& model, const crash_model::Crash& crash) {
    block::Cut cut;
    for (crash_model::Index index = 0; index < model.size(); ++index)
        if (model.pending(index, crash.point)) cut.unflushed_bytes += model.op(index).data.size();
    cut.kept_bytes = cut.unflushed_bytes;
    for (const crash_model::Loss& loss : crash.losses) {
        const crash_model::Op& op = model.op(loss.op);
        const std::uint64_t from = std::max(loss.from, op.offset);
        const std::uint64_t to = std::clamp(op.offset + op.data.size(), loss.from, loss.to);
        cut.kept_bytes -= std::min(cut.kept_bytes, to - std::min(from, to));
    }
    return cut;
}

// One thread of its own serves the files, and another the sync calls that FUSE does not see.
class PosixDisk final : public NodeDisk {
  public:
    PosixDisk(
        const Plan& plan, const std::filesystem::path& out, std::uint32_t node,
        const std::filesystem::path& where, crash_model::Mount mount);
    ~PosixDisk() override;

    const std::filesystem::path& data() const override { return data_; }
    Result<void> healthy() override;
    void report_differences(Observed& report) const override {
        for (const crash_model::Difference difference : mount_.differences()) {
            const std::string text = crash_model::warning_of(difference);
            if (std::ranges::count(report.warnings, text) == 0) report.warnings.push_back(text);
        }
    }
    void watch(process::Options& program) override {
        program.before_exec = [this, next = std::move(program.before_exec)] {
            const int error = mount_.watch_syncs();
            return error == 0 && next ? next() : error;
        };
    }
    Result<void> sync() override {
        release_sync();
        const std::uint64_t before = writes();
        mount_.add(crash_model::Call::sync_all);
        if (own_operations_) *own_operations_ += writes() - before;
        return {};
    }
    Result<void> mark_unused() override {
        own_operations_ = writes();
        return sync();
    }
    void power_off() override { mount_.gate_syncs(crash_model::SyncGate::stopped); }
    void release() override { mount_.gate_syncs(crash_model::SyncGate::failing); }
    Result<void> power_on(std::optional<std::uint32_t> id) override;
    std::uint64_t writes() const override { return mount_.status().operations; }
    std::uint64_t unflushed_bytes() const override { return mount_.status().unsynced_bytes; }
    void hold_next_sync() override { mount_.gate_syncs(crash_model::SyncGate::hold_next); }
    bool holds_sync() const override {
        return mount_.sync_gate() == crash_model::SyncGate::holding;
    }
    void release_sync() override { mount_.gate_syncs(crash_model::SyncGate::open); }
    bool may_block() const override { return mount_.sync_gate() != crash_model::SyncGate::open; }

  private:
    void boot(crash_model::Image image);

    std::filesystem::path data_;
    // Bounds the files as the last cut left them, plus all that was written since.
    std::uint64_t bytes_max_ = plan_->cluster.disk->size.value;
    crash_model::Mount mount_;
    UniqueFd pinned_{}; // keeps `data` cached: a lookup of it would deadlock with the next boot
    bool used_ = false;
    std::optional<std::uint64_t> own_operations_{}; // of this boot, after mark_unused()
    std::optional<Error> error_{};
    std::atomic<bool> stopping_{false};
    std::thread watcher_{};
};

PosixDisk::PosixDisk(
    const Plan& plan, const std::filesystem::path& out, std::uint32_t node,
    const std::filesystem::path& where, crash_model::Mount mount)
    : NodeDisk(plan, out, node), data_(where / "data"), mount_(std::move(mount)) {
    crash_model::Image empty;
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    empty.tree.apply(
        {.call = crash_model::Call::create,
         .inode = empty.tree.next_inode(),
         .directory = crash_model::root_inode,
         .mode = S_IFDIR | 0700,
         .time_ns = std::chrono::nanoseconds(now).count(),
         .name = "data"});
    boot(std::move(empty));
    watcher_ = std::thread([this] {
        sigset_t all;
        ::sigfillset(&all);
        ::pthread_sigmask(SIG_BLOCK, &all, nullptr);
        while (!stopping_)
            mount_.serve_all(std::chrono::milliseconds(50));
    });
}

PosixDisk::~PosixDisk() {
    stopping_ = true;
    mount_.gate_syncs(crash_model::SyncGate::failing); // the watcher may be waiting in one
    watcher_.join();
    pinned_.reset();
    ::umount2(data_.parent_path().c_str(), MNT_DETACH);
}

void PosixDisk::boot(crash_model::Image image) {
    const std::uint64_t taken = std::min(memory_of(image), bytes_max_);
    mount_.begin(std::move(image), {.bytes_max = bytes_max_ - taken});
    pinned_ = UniqueFd(::open(data_.c_str(), O_PATH | O_CLOEXEC));
}

Result<void> PosixDisk::healthy() {
    if (!error_ && mount_.status().ended) error_ = mount_.failure();
    if (!error_) return {};
    Error error = *error_;
    if (error.code == Errc::out_of_range) {
        error.context =
            "the posix file system is full: it holds " + format_size({bytes_max_}) +
            " (cluster.disk.size), counting every write since the last power cut, and " +
            std::to_string(crash_model::operations_max) + " operations between two cuts";
    }
    return error;
}

// If the recording has failed, this changes no file, and healthy() says why.
Result<void> PosixDisk::power_on(std::optional<std::uint32_t> id) {
    used_ |= own_operations_ ? writes() > *own_operations_ : mount_.status().created > 0;
    if (own_operations_) own_operations_ = 0;
    if (id) record_cut(*id, used_, {}, {});
    if (!healthy()) return {};
    Result<crash_model::Recording> recording = mount_.end();
    if (!recording) {
        error_ = recording.error();
        return {};
    }
    const crash_model::Model model(*std::move(recording), sector_bytes);
    const crash_model::Crash crash =
        id ? crash_model::draw_crash(model, seed_of_cut(*id)) : crash_model::Crash{model.size()};
    if (id) {
        record_cut(
            *id, used_, count_bytes(model, crash), crash_model::describe_losses(model, crash));
    }
    crash_model::Image image = model.image(crash);
    // An image keeps every write that led to it, until its files are copied.
    if (memory_of(image) > bytes_max_ / 16) {
        Result<crash_model::Image> copy = crash_model::decode(crash_model::encode(image.tree));
        if (copy) image = *std::move(copy);
    }
    boot(std::move(image));
    return {};
}

} // namespace

Result<std::unique_ptr<NodeDisk>>
posix_disk(const Plan& plan, const std::filesystem::path& out, std::uint32_t node) {
    const std::filesystem::path where = out / "disks" / std::to_string(node);
    PROMTACT_TRY(block::isolate_mounts());
    std::error_code error;
    std::filesystem::create_directories(where, error);
    const std::filesystem::path real = error ? where : std::filesystem::canonical(where, error);
    if (error) return Error::from_errno(error.value(), "create " + where.string());
    PROMTACT_TRY_ASSIGN(crash_model::Mount mount, crash_model::Mount::create(real));
    return std::unique_ptr<NodeDisk>(
        std::make_unique<PosixDisk>(plan, out, node, real, std::move(mount)));
}

} // namespace promtact::chaos
