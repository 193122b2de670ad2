// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A real file system on a modelled block device.
#include <algorithm>

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <promtact/base/choice.hpp>
#include <promtact/base/error_text.hpp>

#include "node_disk_internal.hpp"
#include "plan/zone_internal.hpp"
#include "records/output_internal.hpp"

namespace promtact::chaos {
namespace {

constexpr std::uint64_t block_bytes = 4096;

std::uint64_t free_blocks(const std::filesystem::path& directory) {
    struct statvfs status {};
    return ::statvfs(directory.c_str(), &status) == 0 ? status.f_bavail : UINT64_MAX;
}

std::uint64_t allocated_blocks(const std::filesystem::path& directory) {
    std::uint64_t bytes = 0;
    std::error_code error;
    std::filesystem::recursive_directory_iterator entry(directory, error);
    for (; !error && entry != std::filesystem::end(entry); entry.increment(error)) {
        struct stat status {};
        if (::lstat(entry->path().c_str(), &status) == 0 && S_ISREG(status.st_mode))
            bytes += static_cast<std::uint64_t>(status.st_blocks) * 512;
    }
    return bytes / block_bytes;
}

// Names first, because one undone rename often explains the rest.
std::vector<std::string>
changes_since(const Result<block::FileTree>& before, const std::filesystem::path& directory) {
    auto all = before ? block::find_changes(*before, directory) : before.error();
    if (!all) return {"its files could not be compared: " + describe(all.error())};
    std::ranges::stable_sort(*all, {}, &block::FileChange::kind);
    std::vector<std::string> sentences;
    for (const block::FileChange& one : *all) {
        if (one.kind != block::FileChange::Kind::partly_compared) sentences.push_back(one.sentence);
    }
    return sentences;
}

class BlockDisk final : public NodeDisk {
  public:
    BlockDisk(
        const Plan& plan, const std::filesystem::path& out, std::uint32_t node,
        block::Volume volume)
        : NodeDisk(plan, out, node), volume_(std::move(volume)) {}
    Result<void> prepare();

    const std::filesystem::path& data() const override { return volume_.data(); }
    Result<void> healthy() override { return volume_.healthy(); }
    Result<void> sync() override;
    Result<void> mark_unused() override {
        PROMTACT_TRY_ASSIGN(seeded_, block::list_tree(data()));
        return sync();
    }
    void start(std::uint32_t id, DiskAction action, const DiskParams& params) override {
        faults_[id] = {.action = action, .params = params};
    }
    void stop(std::uint32_t id) override { faults_.at(id).wanted = false; }
    Result<void> apply() override;
    void count(std::uint32_t id, FaultReport& report) const override;
    void power_off() override { volume_.power_off(); }
    void release() override { volume_.release(); }
    Result<void> power_on(std::optional<std::uint32_t> id) override;
    std::uint64_t writes() const override { return volume_.counters().writes; }
    std::uint64_t unflushed_bytes() const override { return volume_.counters().unflushed_bytes; }
    void hold_next_sync() override { volume_.hold_next_flush(); }
    bool holds_sync() const override { return volume_.flush_hold() == Hold::holding; }
    void release_sync() override { volume_.release_flush(); }
    bool may_block() const override { return impaired() || volume_.flush_hold() != Hold::none; }
    bool impaired() const override;
    bool needs_remount() const override;
    bool damaged() const override;
    void save() override;

  private:
    using Hold = block::FlushHold;
    struct Applied {
        DiskAction action = DiskAction::none;
        DiskParams params{};
        bool wanted = true;
        bool active = false;
        std::uint64_t counter_at_start = 0;
        std::uint64_t injected = 0;
        std::uint64_t flushes_at_end = 0; // `lost`
        bool exposed = false;             // `lost`: a cut came before the next real flush
    };
    [[nodiscard]] std::uint64_t counter(DiskAction action) const;
    [[nodiscard]] block::Behaviour behaviour() const;
    [[nodiscard]] bool any_active(DiskAction action) const;
    void update_counters();
    [[nodiscard]] bool has_own_files() const;
    Result<void> begin(std::uint32_t id, Applied& fault);
    Result<void> rot(std::uint32_t id, Applied& fault);
    Result<void> fill(Bytes capacity);
    Result<void> fill_completely();
    Result<void> restore_free_space();
    bool ran_out_of_space();
    [[nodiscard]] Result<block::FileTree> capture() const;

    block::Volume volume_;
    std::map<std::uint32_t, Applied> faults_{};
    block::FileTree durable_{}; // at the last mount
    block::FileTree seeded_{};  // at mark_unused()
    bool mounted_ = true;
    bool was_cut_ = false;
    bool used_ = false;                 // the node has created a file here
    std::uint64_t failed_at_mount_ = 0; // the counter of failed requests
    bool filled_ = false;
    std::optional<Bytes> capacity_{};    // of the last filling
    std::uint64_t blocks_when_full_ = 0; // that the file system still calls free
    std::uint64_t log_checked_ = 0;      // bytes
};

Result<void> BlockDisk::prepare() {
    const Plan& plan = *plan_;
    const auto is_full = [](const auto& entry) { return entry.second == DiskAction::full; };
    if (std::ranges::any_of(plan.disk_actions, is_full))
        PROMTACT_TRY(volume_.fill(false)); // creates its file, whose name is synced below
    // Otherwise the first cut could undo the mode, which several databases insist on.
    if (::chmod(data().c_str(), 0700) != 0)
        return Error::from_errno(errno, "prepare " + data().string());
    PROMTACT_TRY(sync());
    // What a full disk still calls free can only be measured while no node writes to it.
    const auto leaves_space = [&plan](const auto& entry) {
        return entry.second == DiskAction::full &&
               std::get<DiskParams>(plan.faults.at(entry.first).params).capacity.value > 0;
    };
    if (std::ranges::none_of(plan.disk_actions, leaves_space)) return {};
    PROMTACT_TRY(fill_completely());
    PROMTACT_TRY(volume_.fill(false));
    return sync();
}

Result<void> BlockDisk::sync() {
    release_sync();
    const UniqueFd directory(::open(data().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (::syncfs(directory.get()) == 0) return {};
    return Error::from_errno(errno, "sync " + data().string());
}

std::uint64_t BlockDisk::counter(DiskAction action) const {
    const block::Counters counters = volume_.counters();
    switch (action) {
    case DiskAction::slow:
        return counters.delayed;
    case DiskAction::stall:
        return counters.stalled;
    case DiskAction::eio:
        return counters.failed;
    case DiskAction::lost:
        return counters.ignored_flushes;
    case DiskAction::bitrot:
        return counters.rotten_reads;
    case DiskAction::none:
    case DiskAction::power:
    case DiskAction::full:
        break;
    }
    return 0;
}

bool BlockDisk::any_active(DiskAction action) const {
    return std::ranges::any_of(faults_, [action](const auto& entry) {
        return entry.second.active && entry.second.action == action;
    });
}

bool BlockDisk::impaired() const {
    return any_active(DiskAction::slow) || any_active(DiskAction::stall) ||
           any_active(DiskAction::eio) || any_active(DiskAction::full);
}

bool BlockDisk::needs_remount() const {
    const auto failing = [](const auto& entry) {
        return entry.second.wanted && entry.second.action == DiskAction::eio;
    };
    return counter(DiskAction::eio) > failed_at_mount_ && std::ranges::none_of(faults_, failing);
}

bool BlockDisk::damaged() const {
    return counter(DiskAction::bitrot) > 0 ||
           std::ranges::any_of(faults_, [](const auto& entry) { return entry.second.exposed; });
}

// Of overlapping faults of one kind, the higher probability and the sum of the delays apply.
block::Behaviour BlockDisk::behaviour() const {
    block::Behaviour wanted{.slow_ppm = 0, .failing_ppm = 0, .ignoring_ppm = 0};
    for (const auto& entry : faults_) {
        const Applied& fault = entry.second;
        if (!fault.active) continue;
        const std::uint32_t ppm = fault.params.probability.value;
        if (fault.action == DiskAction::slow) {
            const FaultDuration& delay = fault.params.delay;
            const bool steps = delay.unit == FaultDuration::Unit::steps;
            const auto extra = std::chrono::ceil<std::chrono::microseconds>(
                std::chrono::nanoseconds(delay.count * (steps ? plan_->scenario.tick_ns : 1)));
            wanted.write_time += extra;
            wanted.flush_time += extra;
            wanted.slow_ppm = std::max(wanted.slow_ppm, ppm);
        }
        if (fault.action == DiskAction::eio) wanted.failing_ppm = std::max(wanted.failing_ppm, ppm);
        if (fault.action == DiskAction::lost)
            wanted.ignoring_ppm = std::max(wanted.ignoring_ppm, ppm);
    }
    wanted.stalled = any_active(DiskAction::stall);
    wanted.failing = wanted.failing_ppm > 0;
    wanted.ignores_flushes = wanted.ignoring_ppm > 0;
    return wanted;
}

bool BlockDisk::has_own_files() const {
    std::error_code error;
    if (seeded_.empty()) return !std::filesystem::is_empty(data(), error) && !error;
    const auto same = [](const auto& one, const auto& other) {
        return one.first == other.first && one.second.changed_ns == other.second.changed_ns;
    };
    return !std::ranges::equal(seeded_, block::list_tree(data()).value_or({}), same);
}

void BlockDisk::update_counters() {
    // Listing a directory can wait for the disk.
    if (!used_ && mounted_ && !may_block()) used_ = has_own_files();
    for (auto& entry : faults_) {
        Applied& fault = entry.second;
        if (!fault.active || fault.action == DiskAction::bitrot) continue;
        if (fault.action != DiskAction::full) {
            fault.injected = counter(fault.action) - fault.counter_at_start;
        } else if (fault.injected == 0 && filled_ && mounted_ && ran_out_of_space()) {
            fault.injected = 1;
        }
        // A node whose first file fails leaves the directory empty.
        used_ |= fault.injected > 0 && fault.action != DiskAction::lost;
    }
}

Result<void> BlockDisk::apply() {
    update_counters();
    const auto changes = [](const auto& entry) {
        return entry.second.wanted != entry.second.active;
    };
    if (!mounted_ || std::ranges::none_of(faults_, changes)) return {};
    // Filling and bit rot go through the disk themselves, so it must answer meanwhile.
    const auto touches_files = [&](const auto& entry) {
        const DiskAction action = entry.second.action;
        return changes(entry) && (action == DiskAction::full || action == DiskAction::bitrot);
    };
    if (std::ranges::any_of(faults_, touches_files)) {
        release_sync();
        volume_.set({.ignores_flushes = any_active(DiskAction::lost)});
    }
    for (auto& [id, fault] : faults_) {
        if (fault.active && !fault.wanted) fault.flushes_at_end = volume_.counters().flushes;
        if (!std::exchange(fault.active, fault.wanted) && fault.wanted)
            PROMTACT_TRY(begin(id, fault));
    }
    // This fails while the file system is read-only after an I/O error, so power_on() repeats it.
    if (filled_ && !any_active(DiskAction::full)) filled_ = !volume_.fill(false);
    volume_.set(behaviour());
    return {};
}

Result<void> BlockDisk::begin(std::uint32_t id, Applied& fault) {
    fault.counter_at_start = counter(fault.action);
    if (fault.action == DiskAction::bitrot) return rot(id, fault);
    const bool writable = counter(DiskAction::eio) == failed_at_mount_;
    if (fault.action == DiskAction::full && !filled_ && writable)
        return fill(fault.params.capacity);
    return {};
}

Result<void> BlockDisk::rot(std::uint32_t id, Applied& fault) {
    constexpr std::uint64_t flips_max = 256;
    const std::uint64_t flips =
        (allocated_blocks(data()) * fault.params.probability.value + Ppm::one - 1) / Ppm::one;
    const ChoiceStream seeds(plan_->scenario.seed, Purpose::corrupt_bit, id);
    for (; fault.injected < std::min(flips, flips_max); ++fault.injected) {
        const auto file = volume_.flip_bit(seeds.bits({node_ * flips_max + fault.injected}));
        if (!file && file.error().code == Errc::not_found) break; // all is still in the page cache
        if (!file) return file.error();
    }
    return {};
}

// Leaves `capacity` and one block, so that it shows when the node has used up the space.
Result<void> BlockDisk::fill(Bytes capacity) {
    std::error_code missing;
    log_checked_ = std::filesystem::file_size(node_log(out_, node_), missing);
    if (capacity.value == 0) {
        PROMTACT_TRY(fill_completely());
    } else {
        const std::uint64_t bytes = std::min(capacity.value, plan_->cluster.disk->size.value);
        PROMTACT_TRY(volume_.fill(true, bytes + (blocks_when_full_ + 1) * block_bytes));
    }
    filled_ = true;
    capacity_ = capacity;
    return {};
}

// A cut can undo the filling of the disk, and also its end.
Result<void> BlockDisk::restore_free_space() {
    if (!capacity_) return {};
    if (filled_ && any_active(DiskAction::full)) return fill(*capacity_);
    filled_ = !volume_.fill(false);
    return {};
}

// Every write fails for a moment, and then one block is free.
Result<void> BlockDisk::fill_completely() {
    const std::filesystem::path path = data().parent_path() / "spare";
    const UniqueFd spare(::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    if (!spare) return Error::from_errno(errno, "create " + path.string());
    // It fails if the disk is full already.
    if (::fallocate(spare.get(), 0, 0, block_bytes) == 0) PROMTACT_TRY(volume_.fill(true));
    blocks_when_full_ = std::min<std::uint64_t>(free_blocks(data()), 256);
    if (::ftruncate(spare.get(), 0) != 0 || ::fsync(spare.get()) != 0)
        return Error::from_errno(errno, "truncate " + path.string());
    return {};
}

// No layer below the file system sees ENOSPC. A node that frees a failed allocation at once is
// found by what it logs.
bool BlockDisk::ran_out_of_space() {
    if (free_blocks(data()) <= blocks_when_full_) return true;
    constexpr std::size_t overlap = 16;
    const UniqueFd log(::open(node_log(out_, node_).c_str(), O_RDONLY | O_CLOEXEC));
    std::string text(std::size_t{64} << 10, '\0');
    const ssize_t got =
        ::pread(log.get(), text.data(), text.size(), static_cast<off_t>(log_checked_));
    text.resize(got > 0 ? static_cast<std::size_t>(got) : 0);
    log_checked_ += text.size() - std::min(text.size(), overlap);
    text = folded_name(std::move(text));
    return text.contains("no space left") || text.contains("enospc");
}

void BlockDisk::count(std::uint32_t id, FaultReport& report) const {
    const auto found = faults_.find(id);
    if (found == faults_.end()) return NodeDisk::count(id, report);
    const Applied& fault = found->second;
    report.injected += fault.injected;
    if (fault.action == DiskAction::bitrot) {
        if (fault.injected > 0) report.fired += counter(fault.action) - fault.counter_at_start;
    } else if (fault.action == DiskAction::lost ? fault.exposed : used_) {
        report.fired += fault.injected;
    }
}

// The disk is off, so nothing that this causes can reach it.
Result<block::FileTree> BlockDisk::capture() const {
    // A read of ours that returned a flipped bit would count as the node's, and excuse its exit.
    const bool rotten = volume_.counters().flipped_bits > 0;
    constexpr std::uint64_t compared_bytes_max = std::uint64_t{16} << 20;
    return block::capture_tree(data(), durable_, rotten ? 0 : compared_bytes_max);
}

Result<void> BlockDisk::power_on(std::optional<std::uint32_t> id) {
    if (!mounted_) return {};
    const std::uint64_t seed = seed_of_cut(id.value_or(0));
    release_sync();
    update_counters(); // the page cache still shows what the cut takes away
    const Result<block::FileTree> before = id ? capture() : block::FileTree{};
    for (auto& entry : faults_) {
        Applied& fault = entry.second;
        const bool unflushed = fault.active || fault.flushes_at_end == volume_.counters().flushes;
        fault.exposed |= id && fault.action == DiskAction::lost && fault.injected > 0 && unflushed;
    }
    volume_.set({}); // for the recovery of the file system
    mounted_ = false;
    was_cut_ = true;
    PROMTACT_TRY_ASSIGN(
        const block::Cut cut,
        volume_.settle(id ? block::draw_keep(seed) : block::Keep::everything, seed));
    if (id) record_cut(*id, used_, cut, {}); // even if it does not mount
    failed_at_mount_ = counter(DiskAction::eio);
    PROMTACT_TRY(volume_.mount());
    mounted_ = true;
    if (before) PROMTACT_TRY(volume_.complete_half_done(*before));
    if (id) record_cut(*id, used_, cut, changes_since(before, data()));
    durable_ = block::list_tree(data()).value_or({});
    PROMTACT_TRY(restore_free_space());
    // A fault that ends in this step must not hit the new file system.
    for (auto& entry : faults_)
        if (entry.second.action == DiskAction::eio) entry.second.active &= entry.second.wanted;
    volume_.set(behaviour());
    return {};
}

void BlockDisk::save() {
    release_sync();
    volume_.set({});
    const std::string name = std::to_string(node_) + ".img";
    if (was_cut_) static_cast<void>(volume_.save_image(out_ / "disks" / name));
}

} // namespace

Result<std::unique_ptr<NodeDisk>>
block_disk(const Plan& plan, const std::filesystem::path& out, std::uint32_t node) {
    const block::VolumeOptions options{
        .mount_point = out / "disks" / std::to_string(node),
        .file_system = *block::file_system_named(plan.cluster.disk->file_system),
        .size_bytes = plan.cluster.disk->size.value};
    PROMTACT_TRY_ASSIGN(block::Volume volume, block::Volume::create(options));
    auto disk = std::make_unique<BlockDisk>(plan, out, node, std::move(volume));
    PROMTACT_TRY(disk->prepare());
    return std::unique_ptr<NodeDisk>(std::move(disk));
}

} // namespace promtact::chaos
