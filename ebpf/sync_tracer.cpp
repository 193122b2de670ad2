// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <string>
#include <vector>

#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <bpf/bpf.h>
#include <bpf/libbpf.h>

#include <promtact/base/clock.hpp>
#include <promtact/ebpf/sync_tracer.hpp>
#include <promtact/ebpf/verifier_log.hpp>

#include "promtact_syncs.skel.h"

namespace promtact::ebpf {
namespace {

constexpr std::uint32_t initial_pid_namespace = 0xEFFFFFFC;

void name_system_calls(unsigned char* table) {
    table[SYS_fsync] = PROMTACT_CALL_FSYNC;
    table[SYS_fdatasync] = PROMTACT_CALL_FDATASYNC;
    table[SYS_msync] = PROMTACT_CALL_MSYNC;
    table[SYS_syncfs] = PROMTACT_CALL_SYNCFS;
    table[SYS_pwritev2] = PROMTACT_CALL_PWRITEV2;
    table[SYS_io_uring_enter] = PROMTACT_CALL_RING;
    table[SYS_io_submit] = PROMTACT_CALL_AIO;
    for (const int number : {SYS_write, SYS_writev, SYS_pwrite64, SYS_pwritev})
        table[number] = PROMTACT_CALL_WRITE;
    for (const int number : {SYS_fallocate, SYS_ftruncate, SYS_sync_file_range})
        table[number] = PROMTACT_CALL_FILE_RANGE;
}

Error tracing_error(int sys_errno, const VerifierLog& log) {
    if (const std::string refusal = log.refusal(); !refusal.empty())
        return {Errc::unsupported, sys_errno, "the BPF verifier refused: " + refusal};
    if (sys_errno == EPERM || sys_errno == EACCES)
        return {Errc::denied, sys_errno, "tracing needs root, or CAP_BPF and CAP_PERFMON"};
    return {Errc::unsupported, sys_errno, "tracing needs Linux 6.1 with BTF and tracepoints"};
}

std::uint32_t kernel_number(DeviceNumber number) {
    return number.major << 20 | number.minor;
}

// Zero for a disk that is not followed.
promtact_disk_clocks clocks_of(const promtact_syncs& skeleton, std::uint32_t disk) {
    const bpf_map* disks = skeleton.maps.promtact_disks;
    std::vector<char> value(bpf_map__value_size(disks));
    static_cast<void>(
        bpf_map_lookup_elem(bpf_map__fd(skeleton.maps.promtact_stacks), &disk, &disk));
    static_cast<void>(bpf_map_lookup_elem(bpf_map__fd(disks), &disk, value.data()));
    promtact_disk_clocks clocks{};
    std::memcpy(&clocks, value.data(), sizeof clocks);
    return clocks;
}

// Splits a sleep that has not ended, and returns what is left of it.
std::uint64_t charge_disk(
    promtact_open_call& call, const promtact_disk_clocks& disk, std::uint64_t left,
    std::uint64_t now) {
    const auto charge = [&](std::uint64_t wait, std::uint64_t from, std::uint64_t to) {
        PROMTACT_ASSERT(wait < PROMTACT_DISK_WAITS);
        const std::uint64_t ns = std::min(left, to - std::min(from, to));
        call.timed.wait_ns[wait] += ns;
        left -= ns;
    };
    if (disk.silent_since_ns != 0) charge(disk.silent_for, disk.silent_since_ns, now);
    for (std::uint64_t wait = 0; wait < PROMTACT_DISK_WAITS; ++wait)
        charge(wait, call.clocks.busy_ns[wait], disk.busy_ns[wait]);
    return left;
}

} // namespace

struct SyncTracer::State {
    promtact_syncs* skeleton = nullptr;
    ring_buffer* events = nullptr;
    const Receiver* receive = nullptr;
    std::uint32_t budget = 0;

    static int deliver(void* context, void* data, std::size_t size) {
        State& state = *static_cast<State*>(context);
        promtact_timed_call call{};
        std::memcpy(&call, data, std::min(size, sizeof call));
        (*state.receive)(call);
        return --state.budget == 0 ? -EAGAIN : 0;
    }
};

void SyncTracer::Unload::operator()(State* state) const noexcept {
    const std::unique_ptr<State> owned(state);
    ring_buffer__free(state->events);
    promtact_syncs::destroy(state->skeleton);
}

Result<SyncTracer> SyncTracer::load(const Options& options) {
    PROMTACT_ASSERT(options.pid > 0);
    PROMTACT_ASSERT(options.slow_ns > 0);
    struct stat space {};
    if (::stat("/proc/self/ns/pid", &space) != 0)
        return Error{Errc::unsupported, errno, "tracing needs /proc"};
    const VerifierLog log;
    SyncTracer tracer;
    tracer.state_.reset(std::make_unique<State>().release());
    State& state = *tracer.state_;
    state.skeleton = promtact_syncs::open();
    if (state.skeleton == nullptr) return tracing_error(errno, log);
    auto& settings = *state.skeleton->rodata;
    settings.slow_ns = options.slow_ns;
    settings.wanted_pid = options.pid;
    settings.wanted_namespace = static_cast<std::uint32_t>(space.st_ino);
    settings.own_syncs = options.own_syncs ? 1 : 0;
    name_system_calls(settings.calls_by_number);
    if (space.st_ino == initial_pid_namespace) state.skeleton->bss->server = options.pid;
    int status = promtact_syncs::load(state.skeleton);
    if (status == 0) status = promtact_syncs::attach(state.skeleton);
    if (status != 0) return tracing_error(-status, log);
    state.events = ring_buffer__new(
        bpf_map__fd(state.skeleton->maps.promtact_events), &State::deliver, &state, nullptr);
    if (state.events == nullptr) return Error::from_errno(errno, "cannot map the tracer's buffer");
    return tracer;
}

Result<void> SyncTracer::join(DeviceNumber disk, DeviceNumber stack) {
    const std::uint32_t key = kernel_number(disk);
    const std::uint32_t value = kernel_number(stack);
    if (bpf_map_update_elem(bpf_map__fd(state_->skeleton->maps.promtact_stacks), &key, &value, 0))
        return Error::from_errno(errno, "cannot register disk " + promtact::to_string(disk));
    return {};
}

Result<void> SyncTracer::follow(DeviceNumber stack) {
    const bpf_map* disks = state_->skeleton->maps.promtact_disks;
    const std::uint32_t key = kernel_number(stack);
    const std::vector<char> empty(bpf_map__value_size(disks));
    if (bpf_map_update_elem(bpf_map__fd(disks), &key, empty.data(), BPF_ANY) != 0)
        return Error::from_errno(errno, "cannot follow disk " + promtact::to_string(stack));
    return {};
}

void SyncTracer::start() noexcept {
    std::atomic_ref(state_->skeleton->bss->started).store(1);
}

void SyncTracer::drain(const Receiver& receive) {
    state_->receive = &receive;
    state_->budget = 100'000; // more than the buffer holds; a fast server could fill it for ever
    static_cast<void>(ring_buffer__consume(state_->events));
}

std::optional<promtact_timed_call> SyncTracer::oldest_open_call() const {
    const bpf_map* calls = state_->skeleton->maps.promtact_calls;
    const int fd = bpf_map__fd(calls);
    const std::uint64_t now = MonotonicClock{}.now_ns();
    std::optional<promtact_timed_call> oldest;
    std::uint32_t thread = 0;
    for (std::uint32_t steps = bpf_map__max_entries(calls);
         steps > 0 && bpf_map_get_next_key(fd, &thread, &thread) == 0; --steps) {
        promtact_open_call call{};
        if (bpf_map_lookup_elem(fd, &thread, &call) != 0) continue;
        if (call.timed.began_ns >= (oldest ? oldest->began_ns : now)) continue;
        PROMTACT_ASSERT(call.wait < PROMTACT_WAITS);
        std::uint64_t left = now - std::min<std::uint64_t>(now, call.since_ns);
        if (call.state == PROMTACT_THREAD_ASLEEP && call.wait != PROMTACT_WAIT_FROZEN) {
            left = charge_disk(call, clocks_of(*state_->skeleton, call.timed.disk), left, now);
            call.wait = PROMTACT_WAIT_UNEXPLAINED;
        }
        call.timed.wait_ns[call.wait] += left;
        call.timed.took_ns = now - call.timed.began_ns;
        oldest = call.timed;
    }
    return oldest;
}

promtact_disk_user SyncTracer::user(std::uint32_t process) const {
    promtact_disk_user names{};
    static_cast<void>(
        bpf_map_lookup_elem(bpf_map__fd(state_->skeleton->maps.promtact_users), &process, &names));
    return names;
}

std::uint32_t SyncTracer::host_pid() const noexcept {
    return std::atomic_ref(state_->skeleton->bss->server).load();
}

SyncTracer::Failed SyncTracer::failed() const noexcept {
    auto& counters = *state_->skeleton->bss;
    return {
        std::atomic_ref(counters.failed_calls).load(),
        static_cast<int>(std::atomic_ref(counters.first_error).load())};
}

int SyncTracer::exit_status() const noexcept {
    return static_cast<int>(std::atomic_ref(state_->skeleton->bss->exit_status).load());
}

SyncTracer::Missed SyncTracer::missed() const noexcept {
    auto& counters = *state_->skeleton->bss;
    return {
        std::atomic_ref(counters.lost).load(), std::atomic_ref(counters.ring_calls).load(),
        std::atomic_ref(counters.aio_calls).load()};
}

} // namespace promtact::ebpf
