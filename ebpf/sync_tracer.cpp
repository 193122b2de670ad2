// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <string>
#include <vector>

#include <sys/syscall.h>
#include <unistd.h>

#include <bpf/bpf.h>
#include <bpf/btf.h>
#include <bpf/libbpf.h>

#include <promtact/base/clock.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/ebpf/sync_tracer.hpp>
#include <promtact/ebpf/verifier_log.hpp>

#include "load_error_internal.hpp"
#include "promtact_syncs.skel.h"

namespace promtact::ebpf {
namespace {

void name_system_calls(unsigned char* table, bool own_syncs) {
    const auto name = [table](unsigned char kind, std::initializer_list<int> numbers) {
        for (const int number : numbers)
            table[number] = kind;
    };
    name(PROMTACT_CALL_FSYNC, {SYS_fsync});
    name(PROMTACT_CALL_FDATASYNC, {SYS_fdatasync});
    name(PROMTACT_CALL_MSYNC, {SYS_msync});
    name(PROMTACT_CALL_SYNCFS, {SYS_syncfs});
    name(PROMTACT_CALL_PWRITEV2, {SYS_pwritev2});
    name(PROMTACT_CALL_WRITE, {SYS_write, SYS_writev, SYS_pwrite64, SYS_pwritev});
    name(PROMTACT_CALL_FILE_RANGE, {SYS_fallocate, SYS_ftruncate, SYS_sync_file_range});
    if (own_syncs) return name(PROMTACT_CALL_RING, {SYS_io_uring_enter});
    name(PROMTACT_CALL_AIO_SUBMIT, {SYS_io_submit});
    name(PROMTACT_CALL_AIO_EVENTS, {SYS_io_getevents, SYS_io_pgetevents});
    name(PROMTACT_CALL_READ, {SYS_read, SYS_readv, SYS_pread64, SYS_preadv, SYS_preadv2});
    name(PROMTACT_CALL_OUTPUT, {SYS_sendto, SYS_sendmsg, SYS_sendmmsg});
    name(PROMTACT_CALL_OPEN, {SYS_openat});
    name(PROMTACT_CALL_SOCKET, {SYS_socket, SYS_accept, SYS_accept4});
    name(PROMTACT_CALL_PIPE, {SYS_pipe2});
    name(
        PROMTACT_CALL_METADATA,
        {SYS_renameat, SYS_renameat2, SYS_unlinkat, SYS_mkdirat, SYS_linkat, SYS_truncate,
         SYS_newfstatat, SYS_fstat, SYS_statx, SYS_statfs, SYS_getdents64, SYS_utimensat,
         SYS_faccessat, SYS_lseek, SYS_copy_file_range});
#ifdef SYS_rename
    name(PROMTACT_CALL_OPEN_PATH, {SYS_open});
    name(PROMTACT_CALL_PIPE, {SYS_pipe});
    name(
        PROMTACT_CALL_METADATA, {SYS_rename, SYS_unlink, SYS_mkdir, SYS_rmdir, SYS_link, SYS_stat,
                                 SYS_lstat, SYS_access, SYS_creat});
#endif
}

// Turns on each optional program whose tracepoint the kernel has. False if the kernel is too old.
bool choose_programs(promtact_syncs& skeleton, bool own_syncs) {
    const std::unique_ptr<btf, decltype(&btf__free)> types(btf__load_vmlinux_btf(), &btf__free);
    const auto has = [&](const std::string& name, unsigned kind) {
        return btf__find_by_name_kind(types.get(), name.c_str(), kind) > 0;
    };
    if (!types || !has("bpf_iter_task_type", BTF_KIND_ENUM)) return false;
    bpf_program__set_autoattach(skeleton.progs.promtact_adopt, false);
    bpf_program* program = nullptr;
    while (!own_syncs && (program = bpf_object__next_program(skeleton.obj, program)) != nullptr) {
        const std::string section = bpf_program__section_name(program);
        if (has("btf_trace_" + section.substr(section.find('/') + 1), BTF_KIND_TYPEDEF))
            bpf_program__set_autoload(program, true);
    }
    return true;
}

template <typename Key, typename Visit>
void for_each_record(const bpf_map* table, const Visit& visit) {
    constexpr std::uint32_t batch = 128;
    std::vector<Key> keys(batch);
    std::vector<promtact_open_call> records(batch);
    std::uint32_t position = 0;
    for (int status = 0; status == 0;) {
        std::uint32_t count = batch;
        status = bpf_map_lookup_batch(
            bpf_map__fd(table), &position, &position, keys.data(), records.data(), &count, nullptr);
        PROMTACT_ASSERT(status == 0 || status == -ENOENT || status == -ENOMEM);
        for (std::uint32_t at = 0; at < count && status != -ENOMEM; ++at)
            visit(keys[at], records[at]);
    }
}

Error tracing_error(int sys_errno, const VerifierLog& log) {
    const std::string refusal = log.refusal();
    if (!refusal.empty() && !kernel_is_before("6.1"))
        return {Errc::unsupported, sys_errno, "the BPF verifier refused: " + refusal};
    if (refusal.empty() && (sys_errno == EPERM || sys_errno == EACCES))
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

// Its duration is 0 if the thread neither waits nor is in a timed call.
promtact_timed_call so_far(const promtact_open_call& call, std::uint64_t now) {
    const bool none = call.timed.call == PROMTACT_CALL_NONE;
    const bool timed = !none && call.timed.call < PROMTACT_CALL_PAUSE;
    if (call.since_ns > now || (!timed && call.state < PROMTACT_THREAD_RUNNABLE)) return {};
    promtact_timed_call open = call.timed;
    if (none) {
        open = {};
        open.thread = call.timed.thread;
        open.began_ns = call.since_ns;
        open.call = call.wait == PROMTACT_WAIT_CPU ? PROMTACT_CALL_OTHER : PROMTACT_CALL_PAUSE;
    }
    open.took_ns += now - call.since_ns;
    return open;
}

// Returns a time at which `call` was the thread's record, or nothing if the thread is not slow.
// The kernel changes the record at each wake-up, even during a copy, so two copies must agree.
std::optional<std::uint64_t>
confirm_slow(const promtact_syncs& skeleton, std::uint32_t thread, promtact_open_call& call) {
    constexpr int copies_max = 16; // a copy takes less time than a sleep and its wake-up
    const int threads = bpf_map__fd(skeleton.maps.promtact_threads);
    for (int copies = 1; copies < copies_max; ++copies) {
        const std::uint64_t now = MonotonicClock{}.now_ns();
        const promtact_timed_call open = so_far(call, now);
        const bool in_call = open.call <= PROMTACT_CALL_PAUSE;
        if (open.took_ns < (in_call ? skeleton.rodata->slow_ns : skeleton.rodata->slow_wait_ns))
            break;
        promtact_open_call again{};
        if (bpf_map_lookup_elem(threads, &thread, &again) != 0) break;
        if (again.since_ns == call.since_ns && again.timed.call == call.timed.call) return now;
        call = again;
    }
    return std::nullopt;
}

} // namespace

struct SyncTracer::State {
    promtact_syncs* skeleton = nullptr;
    ring_buffer* events = nullptr;
    const Receiver* receive = nullptr;
    const ExitReceiver* receive_exit = nullptr;
    std::uint32_t budget = 0;

    static int deliver_exit(void* context, void* data, std::size_t) {
        (*static_cast<State*>(context)->receive_exit)(*static_cast<const promtact_exit*>(data));
        return 0;
    }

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
    PROMTACT_ASSERT(options.slow_ns > 0);
    PROMTACT_ASSERT(options.slow_wait_ns >= options.slow_ns);
    const VerifierLog log;
    SyncTracer tracer;
    tracer.state_.reset(std::make_unique<State>().release());
    State& state = *tracer.state_;
    state.skeleton = promtact_syncs::open();
    if (state.skeleton == nullptr) return tracing_error(errno, log);
    auto& settings = *state.skeleton->rodata;
    settings.slow_ns = options.slow_ns;
    settings.slow_wait_ns = options.slow_wait_ns;
    settings.own_syncs = options.own_syncs ? 1 : 0;
    name_system_calls(settings.calls_by_number, options.own_syncs);
    if (!choose_programs(*state.skeleton, options.own_syncs)) return tracing_error(ENOTSUP, log);
    int status = promtact_syncs::load(state.skeleton);
    if (status == 0) status = promtact_syncs::attach(state.skeleton);
    if (status != 0) return tracing_error(-status, log);
    const auto& maps = state.skeleton->maps;
    state.events =
        ring_buffer__new(bpf_map__fd(maps.promtact_exits), &State::deliver_exit, &state, nullptr);
    if (state.events == nullptr ||
        ring_buffer__add(
            state.events, bpf_map__fd(maps.promtact_events), &State::deliver, &state) != 0)
        return Error::from_errno(errno, "cannot map the tracer's buffer");
    return tracer;
}

Result<void> SyncTracer::join(DeviceNumber disk, DeviceNumber stack) {
    const std::uint32_t key = kernel_number(disk);
    const std::uint32_t value = kernel_number(stack);
    std::atomic_ref(state_->skeleton->bss->stacked).store(1);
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

Result<std::uint32_t> SyncTracer::adopt(std::uint32_t pid) {
    PROMTACT_ASSERT(pid > 0); // 0 would adopt the whole host
    bpf_iter_link_info process;
    std::memset(&process, 0, sizeof process);
    process.task.pid = pid;
    bpf_link_create_opts options;
    std::memset(&options, 0, sizeof options);
    options.sz = sizeof options;
    options.iter_info = &process;
    options.iter_info_len = sizeof process;
    const std::atomic_ref adopted(state_->skeleton->bss->adopted);
    adopted.store(0);
    const int program = bpf_program__fd(state_->skeleton->progs.promtact_adopt);
    const UniqueFd link{std::max(-1, bpf_link_create(program, 0, BPF_TRACE_ITER, &options))};
    const UniqueFd threads{link.get() < 0 ? -1 : std::max(-1, bpf_iter_create(link.get()))};
    char nothing = 0;
    if (threads.get() < 0 || ::read(threads.get(), &nothing, 1) != 0)
        return Error::from_errno(errno, "cannot read the threads of " + std::to_string(pid));
    return adopted.load();
}

std::set<std::uint32_t> SyncTracer::processes() const {
    std::set<std::uint32_t> found;
    for_each_record<std::uint32_t>(
        state_->skeleton->maps.promtact_threads, [&](std::uint32_t, const auto& call) {
            if (call.process != 0) found.insert(call.process);
        });
    return found;
}

void SyncTracer::release(const std::set<std::uint32_t>& processes) {
    const std::uint64_t now = MonotonicClock{}.now_ns();
    std::set<std::uint32_t> kept{0}; // 0 is in a record that the kernel has not filled yet
    const bpf_map* threads = state_->skeleton->maps.promtact_threads;
    const bpf_map* requests = state_->skeleton->maps.promtact_requests;
    for_each_record<std::uint32_t>(threads, [&](std::uint32_t thread, const auto& call) {
        if (!processes.contains(call.process)) {
            kept.insert(call.process);
            return;
        }
        PROMTACT_ASSERT(thread < PROMTACT_THREAD_IDS);
        std::atomic_ref(state_->skeleton->bss->watched[thread / 64]) &= ~(1ULL << thread % 64);
        static_cast<void>(bpf_map_delete_elem(bpf_map__fd(threads), &thread));
    });
    for_each_record<promtact_request_key>(requests, [&](const auto& key, const auto& call) {
        if (!kept.contains(call.process) && call.timed.began_ns < now)
            static_cast<void>(bpf_map_delete_elem(bpf_map__fd(requests), &key));
    });
}

void SyncTracer::drain(const Receiver& receive, const ExitReceiver& receive_exit) {
    state_->receive = &receive;
    state_->receive_exit = &receive_exit;
    state_->budget = 100'000; // more than the buffer holds; a fast server could fill it for ever
    static_cast<void>(ring_buffer__consume(state_->events));
}

void SyncTracer::open_calls(const Receiver& receive) const {
    const promtact_syncs& skeleton = *state_->skeleton;
    const bpf_map* threads = skeleton.maps.promtact_threads;
    for_each_record<std::uint32_t>(threads, [&](std::uint32_t thread, promtact_open_call call) {
        const std::optional<std::uint64_t> read_at = confirm_slow(skeleton, thread, call);
        if (!read_at) return;
        const std::uint64_t now = *read_at;
        call.timed = so_far(call, now);
        PROMTACT_ASSERT(call.wait < PROMTACT_WAITS);
        std::uint64_t left = now - call.since_ns;
        if (call.state == PROMTACT_THREAD_ASLEEP) {
            left = charge_disk(call, clocks_of(skeleton, call.timed.disk), left, now);
            call.wait = PROMTACT_WAIT_UNEXPLAINED;
        }
        call.timed.wait_ns[call.wait] += left;
        receive(call.timed);
    });
}

std::optional<promtact_timed_call> SyncTracer::oldest_request() const {
    if (!asynchronous()) return std::nullopt;
    const std::uint64_t now = MonotonicClock{}.now_ns();
    std::optional<promtact_timed_call> oldest;
    for_each_record<promtact_request_key>(
        state_->skeleton->maps.promtact_requests, [&](const auto&, const auto& request) {
            const promtact_timed_call& timed = request.timed;
            if (timed.call == PROMTACT_CALL_NONE || timed.began_ns == 0) return;
            if (timed.began_ns < (oldest ? oldest->began_ns : now)) oldest = timed;
        });
    if (oldest) oldest->took_ns = now - oldest->began_ns;
    return oldest;
}

bool SyncTracer::asynchronous() const noexcept {
    return std::atomic_ref(state_->skeleton->bss->asynchronous).load() != 0;
}

promtact_disk_user SyncTracer::user(std::uint32_t process) const {
    promtact_disk_user names{};
    static_cast<void>(
        bpf_map_lookup_elem(bpf_map__fd(state_->skeleton->maps.promtact_users), &process, &names));
    return names;
}

SyncTracer::Failed SyncTracer::failed() const noexcept {
    auto& counters = *state_->skeleton->bss;
    return {
        std::atomic_ref(counters.failed_calls).load(),
        static_cast<int>(std::atomic_ref(counters.first_error).load())};
}

SyncTracer::Missed SyncTracer::missed() const noexcept {
    auto& counters = *state_->skeleton->bss;
    return {
        std::atomic_ref(counters.lost).load(), std::atomic_ref(counters.untimed_requests).load()};
}

} // namespace promtact::ebpf
