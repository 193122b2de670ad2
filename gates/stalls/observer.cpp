// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cstring>
#include <map>
#include <span>

#include <promtact/base/clock.hpp>
#include <promtact/base/list_directory.hpp>
#include <promtact/base/text.hpp>
#include <promtact/harness/word.hpp>

#include "observer_internal.hpp"

namespace promtact::gates::stalls {
namespace {

static_assert(waits.size() == PROMTACT_WAITS);
static_assert(int{io_limit} == int{PROMTACT_WAIT_IO_LIMIT});
static_assert(call_names.size() == PROMTACT_CALLS);
static_assert(static_cast<int>(Call::ring) == PROMTACT_CALL_RING);

std::string kernel_text(std::span<const char> field) {
    return harness::printable({field.data(), ::strnlen(field.data(), field.size())});
}

// Disks that dm or md connect share one stack. A disk that is not listed is a stack by itself.
std::map<DeviceNumber, DeviceNumber> read_stacks() {
    std::map<DeviceNumber, DeviceNumber> stacks;
    for (const std::string& name : list_directory("/sys/block").value_or({})) {
        if (list_directory("/sys/block/" + name + "/slaves").value_or({}).empty()) continue;
        const auto top = find_block_device(name);
        if (!top) continue;
        for (const std::string& lower : devices_below(*top)) {
            const auto disk = find_block_device(lower);
            if (!disk || disk->is_partition()) continue;
            const DeviceNumber before = stacks.emplace(disk->number, disk->number).first->second;
            for (auto& entry : stacks)
                if (entry.second == before) entry.second = top->number;
        }
    }
    return stacks;
}

} // namespace

Observer::Observer(Options options)
    : options_(std::move(options)), known_{
                                        .slow_ns = options_.tracer.slow_ns,
                                        .not_traced = options_.not_traced} {
    for (const BlockDeviceFacts& top : options_.devices)
        add_disks_below(top);
    if (known_.not_traced.empty()) {
        const Result<void> started = start_tracer();
        if (!started) known_.not_traced = started.error().context;
    }
    PROMTACT_ASSERT(tracer_.has_value() == known_.not_traced.empty());
    read_limits();
    if (!tracer_) sampled_ = read_statistics(options_.tracer.pid, disks_);
    began_ns_ = MonotonicClock{}.now_ns();
    if (tracer_) tracer_->start();
}

Result<void> Observer::start_tracer() {
    PROMTACT_TRY_ASSIGN(ebpf::SyncTracer tracer, ebpf::SyncTracer::load(options_.tracer));
    auto stacks = read_stacks();
    for (const auto& [disk, stack] : stacks)
        PROMTACT_TRY(tracer.join(disk, stack));
    for (const BlockDeviceFacts& disk : disks_)
        PROMTACT_TRY(tracer.follow(stacks.emplace(disk.number, disk.number).first->second));
    tracer_ = std::move(tracer);
    return {};
}

void Observer::add_disks_below(const BlockDeviceFacts& top) {
    for (const std::string& name : devices_below(top)) {
        if (std::ranges::count(disks_, name, &BlockDeviceFacts::name) > 0) continue;
        const auto disk = find_block_device(name);
        if (disk && !disk->is_partition()) disks_.push_back(*disk);
    }
}

std::string Observer::disk_name(std::uint32_t kernel_number) {
    if (kernel_number == 0) return "";
    const DeviceNumber number{kernel_number >> 20, kernel_number & 0xfffff};
    const auto known = std::ranges::find(disks_, number, &BlockDeviceFacts::number);
    if (known != disks_.end()) return known->name;
    const auto disk = read_block_device(number);
    if (!disk) return promtact::to_string(number);
    add_disks_below(*disk);
    return disk->name;
}

Stall Observer::stall_of(const promtact_timed_call& call) {
    Stall stall{
        .call = static_cast<Call>(call.call),
        // In a time namespace, our clock is not the kernel's.
        .at_ns = std::min<std::uint64_t>(call.began_ns - began_ns_, known_.watched_ns),
        .took_ns = call.took_ns,
        .main_thread = call.thread == tracer_->host_pid(),
        .file = kernel_text(call.file),
        .disk = disk_name(call.disk),
        .slow_ns = known_.slow_ns};
    std::ranges::copy(call.wait_ns, stall.split.begin());
    if (call.began_ns <= absent_from_ns_ &&
        call.began_ns + call.took_ns >= absent_from_ns_ + absent_ns_ * 9 / 10) {
        const std::uint64_t doubtful = std::min(stall.split[device], absent_ns_);
        stall.split[device] -= doubtful;
        stall.split[unexplained] += doubtful;
    }
    if (call.neighbour == 0 || stall.split[neighbour] < stall.took_ns / 10) return stall;
    const promtact_disk_user names = tracer_->user(call.neighbour);
    stall.user = {
        kernel_text(names.command), kernel_text(names.cgroup), call.neighbour,
        stall.split[neighbour], call.neighbour_bytes};
    return stall;
}

void Observer::add(const Stall& stall) {
    ledger_.add_stall(stall);
    options_.on_stall(stall);
}

void Observer::sample() {
    if (known_.watched_ns < sampled_.at_ns + second_ns * 9 / 10) return;
    Statistics now = read_statistics(options_.tracer.pid, disks_);
    now.at_ns = known_.watched_ns;
    if (const auto stall = estimate(sampled_, now, known_.slow_ns)) add(*stall);
    sampled_ = std::move(now);
}

void Observer::poll() {
    known_.watched_ns = MonotonicClock{}.now_ns() - began_ns_;
    if (!tracer_) return sample();
    const auto failed = tracer_->failed();
    known_.failed_calls = failed.calls;
    known_.first_errno = failed.first_errno;
    tracer_->drain([this](const promtact_timed_call& call) {
        PROMTACT_ASSERT(call.call < PROMTACT_CALLS);
        if (call.call <= PROMTACT_CALL_RING)
            ledger_.add_sync(static_cast<Call>(call.call), call.took_ns);
        if (call.took_ns >= known_.slow_ns) add(stall_of(call));
    });
}

void Observer::overslept(std::uint64_t ns) {
    absent_from_ns_ = MonotonicClock{}.now_ns() - ns;
    absent_ns_ = ns;
}

void Observer::read_limits() {
    std::vector<std::string> settings;
    for (const BlockDeviceFacts& disk : disks_) {
        for (const std::string& one : read_io_limits(options_.tracer.pid, disk.number).settings)
            settings.push_back(harness::printable(one));
    }
    if (!settings.empty()) known_.io_limits = strings::joined(settings, "; ");
    if (std::string limit = read_cpu_limit(options_.tracer.pid); !limit.empty())
        known_.cpu_limit = std::move(limit);
}

void Observer::note_end() {
    known_.ended = true;
    if (tracer_ && tracer_->host_pid() != 0) known_.exit_status = tracer_->exit_status();
}

void Observer::finish() {
    poll();
    // The last sleep of such a call is split only roughly, so a short one would add noise.
    if (const auto open = unfinished(); open && open->took_ns >= second_ns) add(*open);
    read_limits();
    ledger_.timeline.extend_to(known_.watched_ns);
}

std::optional<Stall> Observer::unfinished() {
    if (!tracer_) return std::nullopt;
    const auto call = tracer_->oldest_open_call();
    if (!call || call->took_ns < known_.slow_ns) return std::nullopt;
    if (call->began_ns < began_ns_) return std::nullopt; // another clock, as in stall_of()
    Stall stall = stall_of(*call);
    stall.unfinished = true;
    return stall;
}

ebpf::SyncTracer::Missed Observer::missed() const {
    return tracer_ ? tracer_->missed() : ebpf::SyncTracer::Missed{};
}

} // namespace promtact::gates::stalls
