// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <chrono>
#include <thread>

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/os/kill_point.hpp>

#include "volume_internal.hpp"

namespace promtact::block {
namespace {

constexpr std::uint64_t size_bytes_min = std::uint64_t{320} << 20; // mkfs.xfs refuses less
constexpr std::size_t repair_log_bytes_max = std::size_t{16} << 20;

// io_uring and dying mount namespaces drop their references after the process has been reaped.
template <class Attempt>
bool until_not_busy(Attempt attempt) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(30);
    while (!attempt()) {
        if (errno != EBUSY || std::chrono::steady_clock::now() > deadline) return false;
        std::this_thread::sleep_for(std::chrono::microseconds(250));
    }
    return true;
}

// Makes what mkfs or an image wrote durable, and proves that flushes reach the model.
Result<void> flush_device(Disk& disk) {
    PROMTACT_TRY_ASSIGN(const UniqueFd device, disk.device().open(O_RDWR));
    const std::uint64_t before = disk.panel().flushes;
    const int failure = ::fsync(device.get()) == 0 ? 0 : errno;
    PROMTACT_TRY(disk.healthy());
    if (failure != 0) return Error::from_errno(failure, "flush " + disk.device().path());
    if (disk.panel().flushes > before) return {};
    return Error{Errc::unsupported, 0, "this kernel's loop devices do not pass flushes on"};
}

Result<void> create_durably(const std::filesystem::path& directory) {
    if (::mkdir(directory.c_str(), 0755) != 0)
        return Error::from_errno(errno, "create " + directory.string());
    const UniqueFd opened(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!opened || ::syncfs(opened.get()) != 0)
        return Error::from_errno(errno, "sync " + directory.string());
    return {};
}

} // namespace

Volume::State::~State() {
    disk.panel().hold = false;
    disk.panel().off = true;
    if (mounted) ::umount2(mount_point.c_str(), MNT_DETACH);
    kill_point();
    if (anchored) ::umount2(mount_point.c_str(), MNT_DETACH);
    disk.remove();
}

Volume::Volume(std::unique_ptr<State> state) noexcept : state_(std::move(state)) {}
Volume::Volume(Volume&& other) noexcept = default;
Volume& Volume::operator=(Volume&& other) noexcept = default;
Volume::~Volume() = default;

Result<Volume> Volume::create(const VolumeOptions& options) {
    std::error_code error;
    const bool fresh = options.image.empty();
    const std::uint64_t size =
        fresh ? options.size_bytes : std::filesystem::file_size(options.image, error);
    if (error) return Error::from_errno(error.value(), "open " + options.image.string());
    if (size < size_bytes_min || size % 4096 != 0) {
        return Error{
            Errc::invalid_argument, 0,
            (fresh ? "a disk" : options.image.string() + " is no disk image: it") +
                " must have at least 320 MiB, in multiples of 4096 bytes"};
    }
    PROMTACT_TRY(check_host(options.file_system));
    PROMTACT_TRY(isolate_mounts());
    std::filesystem::create_directories(options.mount_point, error);
    const std::filesystem::path where = std::filesystem::canonical(options.mount_point, error);
    if (error) return Error::from_errno(error.value(), "create " + options.mount_point.string());
    PROMTACT_TRY_ASSIGN(Disk made, Disk::create(size, options.memory_max_bytes));
    Volume volume(std::make_unique<State>(std::move(made), options.file_system, where));
    State& state = *volume.state_;

    // Mounts on top of a shared mount reach the namespaces copied from ours, and so do unmounts.
    state.anchored = ::mount(where.c_str(), where.c_str(), "none", MS_BIND, nullptr) == 0;
    if (!state.anchored || ::mount("none", where.c_str(), "none", MS_SHARED, nullptr) != 0)
        return Error::from_errno(errno, "prepare the mount point " + where.string());
    const Result<void> written = fresh ? format_device(state.kind, state.disk.device().path())
                                       : state.disk.load_image(options.image);
    PROMTACT_TRY(state.disk.healthy());
    if (!written) return written.error();
    PROMTACT_TRY(flush_device(state.disk));
    kill_point();
    state.formatted_only = fresh;
    PROMTACT_TRY(volume.mount());
    if (fresh) PROMTACT_TRY(create_durably(state.data));
    PROMTACT_TRY(flush_device(state.disk));
    state.disk.panel().writes = state.disk.panel().flushes = 0;
    volume.set({});
    return volume;
}

const std::filesystem::path& Volume::data() const noexcept {
    return state_->data;
}

void Volume::power_off() noexcept {
    Panel& panel = state_->disk.panel();
    if (panel.off) return;
    panel.hold = true;
    panel.off = true;
}

void Volume::arm(const Trigger& trigger) noexcept {
    Panel& panel = state_->disk.panel();
    const bool flush = trigger.at == Trigger::At::flush;
    panel.hold = trigger.hold;
    panel.cut_needs_unflushed_data = trigger.needs_unflushed_data;
    panel.cut_at_write = flush ? UINT64_MAX : panel.writes + trigger.count;
    panel.cut_at_flush = flush ? panel.flushes + trigger.count : UINT64_MAX;
}

void Volume::hold_next_flush() noexcept {
    FlushHold none = FlushHold::none;
    state_->disk.panel().flush_hold.compare_exchange_strong(none, FlushHold::wanted);
}

FlushHold Volume::flush_hold() const noexcept {
    return state_->disk.panel().flush_hold;
}

void Volume::release_flush() noexcept {
    state_->disk.panel().flush_hold = FlushHold::none;
}

bool Volume::powered() const noexcept {
    return !state_->disk.panel().off;
}

void Volume::release() noexcept {
    state_->disk.panel().hold = false;
}

Result<void> Volume::unmount() {
    const std::string& device = state_->disk.device().path();
    const char* where = state_->mount_point.c_str();
    if (state_->mounted && !until_not_busy([&] { return ::umount2(where, 0) == 0; }))
        return Error::from_errno(errno, "unmount " + state_->mount_point.string());
    state_->mounted = false;
    kill_point();
    // An exclusive open fails for as long as the device is mounted in any namespace.
    UniqueFd exclusive;
    const auto open = [&] {
        exclusive = UniqueFd(::open(device.c_str(), O_RDONLY | O_EXCL | O_CLOEXEC));
        return static_cast<bool>(exclusive);
    };
    if (!until_not_busy(open)) return Error::from_errno(errno, "wait for the unmount of " + device);
    return {};
}

Result<Cut> Volume::settle(Keep keep, std::uint64_t seed) {
    Disk& disk = state_->disk;
    power_off();
    kill_point();
    release();
    PROMTACT_TRY(unmount());
    // The device's page cache is written back while the power is off, and dropped again afterwards
    // because udev may read the device at any time.
    PROMTACT_TRY_ASSIGN(const UniqueFd device, disk.device().open(O_RDONLY));
    const auto drop_cache = [&]() -> Result<void> {
        if (::ioctl(device.get(), BLKFLSBUF) == 0) return {};
        return Error::from_errno(errno, "drop the cache of " + disk.device().path());
    };
    PROMTACT_TRY(drop_cache());
    keep = survivable(state_->kind, keep);
    Cut cut;
    const Order order{Order::Kind::cut, static_cast<std::uint32_t>(keep), seed};
    PROMTACT_TRY(disk.ask(order, std::as_writable_bytes(std::span(&cut, 1))));
    PROMTACT_TRY(drop_cache());
    cut.inside_flush = disk.panel().cut_inside_flush.exchange(false);
    disk.panel().cut_at_write = disk.panel().cut_at_flush = UINT64_MAX;
    release_flush();
    disk.panel().off = false;
    state_->formatted_only = false;
    PROMTACT_TRY(disk.healthy());
    return cut;
}

Result<void> Volume::mount() {
    PROMTACT_ASSERT(!state_->mounted);
    const std::string& device = state_->disk.device().path();
    if (!state_->formatted_only) {
        PROMTACT_TRY_ASSIGN(const std::string log, repair_device(state_->kind, device));
        // A repair that was itself cut may have made some of its changes.
        if (state_->repair_log.size() > repair_log_bytes_max) state_->repair_log.clear();
        state_->repair_log += log;
    }
    PROMTACT_TRY(mount_device(state_->kind, device, state_->mount_point));
    state_->mounted = true;
    kill_point();
    return {};
}

Result<Cut> Volume::power_on(Keep keep, std::uint64_t seed) {
    PROMTACT_TRY_ASSIGN(const Cut cut, settle(keep, seed));
    PROMTACT_TRY(mount());
    return cut;
}

Result<void> Volume::commit_journal() {
    PROMTACT_ASSERT(state_->mounted);
    return commit_metadata(state_->kind, state_->disk.device().path(), state_->mount_point);
}

void Volume::set(const Behaviour& behaviour) noexcept {
    Panel& panel = state_->disk.panel();
    panel.flush_us = static_cast<std::uint64_t>(behaviour.flush_time.count());
    panel.write_us = static_cast<std::uint64_t>(behaviour.write_time.count());
    panel.slow_ppm = behaviour.slow_ppm;
    panel.failing_ppm = behaviour.failing_ppm;
    panel.ignoring_ppm = behaviour.ignoring_ppm;
    panel.failing = behaviour.failing;
    panel.unreadable = behaviour.unreadable;
    panel.ignores_flushes = behaviour.ignores_flushes;
    panel.stalled = behaviour.stalled;
}

Counters Volume::counters() const noexcept {
    const Panel& panel = state_->disk.panel();
    return {
        .writes = panel.writes,
        .flushes = panel.flushes,
        .delayed = panel.delayed,
        .stalled = panel.stalls,
        .failed = panel.failed,
        .ignored_flushes = panel.ignored_flushes,
        .flipped_bits = panel.flipped_bits,
        .rotten_reads = panel.rotten_reads,
        .memory_peak_bytes = panel.memory_peak_bytes,
        .unflushed_bytes = panel.unflushed_bytes};
}

Result<void> Volume::healthy() {
    return state_->disk.healthy();
}

Result<void> Volume::save_image(const std::filesystem::path& path) {
    return state_->disk.save_image(path, Order::Kind::export_image);
}

Result<void> Volume::pin_image(bool pinned) {
    std::byte done{};
    return state_->disk.ask({pinned ? Order::Kind::pin : Order::Kind::unpin}, {&done, 1});
}

Result<void> Volume::save_pinned_image(const std::filesystem::path& path) {
    return state_->disk.save_image(path, Order::Kind::export_pinned);
}

} // namespace promtact::block
