// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cstring>
#include <span>

#include <promtact/base/clock.hpp>
#include <promtact/base/text.hpp>
#include <promtact/cli/word.hpp>

#include "observer_internal.hpp"

namespace promtact::gates::stalls {
namespace {

static_assert(waits.size() == PROMTACT_WAITS);
static_assert(int{output} == int{PROMTACT_WAIT_OUTPUT});
static_assert(call_names.size() == PROMTACT_CALLS);
static_assert(static_cast<int>(Call::ring) == PROMTACT_CALL_RING);

std::string kernel_text(std::span<const char> field) {
    return harness::printable({field.data(), ::strnlen(field.data(), field.size())});
}

} // namespace

Observer::Observer(Options options)
    : options_(std::move(options)),
      layout_(options_.devices), known_{
                                     .slow_ns = options_.tracer.slow_ns,
                                     .not_traced = options_.not_traced} {
    ledger_.limits = options_.limits;
    for (const BlockDeviceFacts& top : options_.devices)
        add_disks_below(top);
    if (known_.not_traced.empty()) {
        const Result<void> started = start_tracer();
        if (!started) known_.not_traced = started.error().context;
    }
    PROMTACT_ASSERT(tracer_.has_value() == known_.not_traced.empty());
    read_limits();
    if (!tracer_) sampled_ = read_statistics(options_.pid, disks_);
    began_ns_ = MonotonicClock{}.now_ns();
    main_ = adopt(options_.pid);
    layout_.poll(0);
    if (tracer_) poll_disks();
}

std::uint32_t Observer::adopt(std::uint32_t pid) {
    if (!tracer_) return 0;
    const Result<std::uint32_t> adopted = tracer_->adopt(pid);
    if (!adopted) ++missed_.lost;
    return adopted ? *adopted : 0;
}

// A process that is missing once may have started after the list was read.
void Observer::keep_only(const std::set<std::uint32_t>& processes) {
    if (!tracer_) return;
    std::set<std::uint32_t> once;
    std::set<std::uint32_t> twice;
    for (const std::uint32_t process : tracer_->processes()) {
        if (!processes.contains(process))
            (missing_.contains(process) ? twice : once).insert(process);
    }
    if (!twice.empty()) tracer_->release(twice);
    missing_ = std::move(once);
}

void Observer::set_main(std::uint32_t pid, bool restarted) {
    PROMTACT_ASSERT(known_.ended);
    if (const auto stall = absence()) add(*stall);
    absent_since_ns_.reset();
    options_.pid = pid;
    main_ = adopt(pid);
    main_status_ = 0;
    known_.ended = false;
    known_.exit_status.reset();
    if (restarted) ++known_.restarts;
    read_limits();
}

void Observer::note_absence() {
    if (!absent_since_ns_) absent_since_ns_ = known_.watched_ns;
}

std::optional<Stall> Observer::absence() const {
    if (!absent_since_ns_) return std::nullopt;
    Stall stall{.call = Call::other, .at_ns = *absent_since_ns_, .statistics = "it had no process"};
    stall.took_ns = stall.split[absent] = known_.watched_ns - stall.at_ns;
    return stall.took_ns >= options_.tracer.slow_wait_ns ? std::optional(stall) : std::nullopt;
}

// No thread need be waiting for the asynchronous requests from before the watch.
std::optional<Stall> Observer::earlier_requests() const {
    if (earlier_requests_ended_ || !tracer_->asynchronous()) return std::nullopt;
    const std::optional<Stall> stall = stuck_.initial();
    return stall && stall->took_ns >= options_.tracer.slow_wait_ns ? stall : std::nullopt;
}

void Observer::poll_disks() {
    if (options_.tracer.own_syncs) return;
    for (const BlockDeviceFacts& disk : disks_)
        stuck_.poll(disk.name, known_.watched_ns);
    if (const auto stall = earlier_requests(); stall && !stall->unfinished) {
        add(*stall);
        earlier_requests_ended_ = true;
    }
}

void Observer::note_exit(const promtact_exit& end) {
    const Exit exit{
        .process = {.command = kernel_text(end.command), .pid = end.process},
        .status = static_cast<int>(end.status),
        .main = end.process == main_,
        .out_of_memory = end.out_of_memory != 0,
        .killed_by_server = end.killed_by_server != 0};
    if (exit.main) main_status_ = exit.status;
    // Threads that end together may each report their process.
    if (!exit.is_crash() || std::exchange(last_crashed_, end.process) == end.process) return;
    if (known_.crashes++ == 0) known_.first_crash = exit;
    options_.on_crash(exit);
}

Result<void> Observer::start_tracer() {
    PROMTACT_TRY_ASSIGN(ebpf::SyncTracer tracer, ebpf::SyncTracer::load(options_.tracer));
    auto stacks = layout_.stacks();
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
    const DeviceNumber number = layout_.visible({kernel_number >> 20, kernel_number & 0xfffff});
    const auto known = std::ranges::find(disks_, number, &BlockDeviceFacts::number);
    if (known != disks_.end()) return known->name;
    const auto disk = read_block_device(number);
    if (!disk) return promtact::to_string(number);
    add_disks_below(*disk);
    return disk->name;
}

std::uint64_t Observer::paused_ns(const promtact_timed_call& call) const {
    std::uint64_t ns = 0;
    for (const Pause& pause : pauses_) {
        if (call.began_ns <= pause.from_ns &&
            call.began_ns + call.took_ns >= pause.from_ns + pause.took_ns * 9 / 10)
            ns += pause.took_ns;
    }
    return ns;
}

// A process may end as soon as it continues, so its owner is remembered from while it was stopped.
std::optional<ThreadOwner> Observer::owner_of(std::uint32_t thread) {
    constexpr std::size_t owners_max = 4096;
    // In another PID namespace, the tracer's ids are not those of our /proc.
    if (!options_.owner_of || main_ != options_.pid) return std::nullopt;
    if (owners_.size() == owners_max) owners_.clear();
    if (auto owner = options_.owner_of(thread)) owners_[thread] = *std::move(owner);
    const auto known = owners_.find(thread);
    return known == owners_.end() ? std::nullopt : std::optional(known->second);
}

Stall Observer::stall_of(const promtact_timed_call& call) {
    Stall stall{
        .call = static_cast<Call>(call.call),
        // In a time namespace, our clock is not the kernel's.
        .at_ns = std::min<std::uint64_t>(call.began_ns - began_ns_, known_.watched_ns),
        .took_ns = call.took_ns,
        .main_thread = call.thread == main_,
        .file = kernel_text(call.file),
        .disk = disk_name(call.disk),
        .slow_ns = known_.slow_ns};
    std::ranges::copy(call.wait_ns, stall.split.begin());
    stall.split[unexplained] += stall.took_ns - std::min(stall.took_ns, total(stall.split));
    if (stall.main_wait() == stopped) stall.owner = owner_of(call.thread);
    stuck_.explain(stall);
    Stall on_member = named(stall);
    stuck_.explain(on_member);
    stall.split = on_member.split;
    stall.stuck_ns = on_member.stuck_ns - std::min(on_member.stuck_ns, paused_ns(call));
    const std::uint64_t doubtful = std::min(stall.split[device], paused_ns(call));
    stall.split[device] -= doubtful;
    stall.split[unexplained] += doubtful;
    if (call.neighbour == 0 || stall.split[neighbour] < stall.took_ns / 10) return stall;
    const promtact_disk_user names = tracer_->user(call.neighbour);
    stall.user = {
        kernel_text(names.command), kernel_text(names.cgroup), call.neighbour,
        stall.split[neighbour], call.neighbour_bytes};
    return stall;
}

// The result may not name a device, so limits and counters are looked up by the traced disk.
Stall Observer::named(Stall stall) {
    stall.disk = layout_.name(stall);
    return stall;
}

void Observer::add(const Stall& stall) {
    ledger_.add_stall(stall);
    options_.on_stall(stall);
}

// Any user can see that the main process is stopped, or that a disk completes nothing.
void Observer::sample_hang() {
    for (const BlockDeviceFacts& disk : disks_)
        stuck_.poll(disk.name, known_.watched_ns);
    std::optional<Stall> now = stuck_.current();
    if (is_stopped(options_.pid)) {
        stopped_since_ns_ = stopped_since_ns_.value_or(known_.watched_ns);
        now =
            Stall{.call = Call::pause, .at_ns = *stopped_since_ns_, .statistics = "it was stopped"};
        now->took_ns = now->split[stopped] = known_.watched_ns - now->at_ns;
    } else {
        stopped_since_ns_.reset();
    }
    if (now && !now->hang(ledger_.limits.hang_ns)) now.reset();
    if (sampled_hang_ && (!now || now->at_ns != sampled_hang_->at_ns)) add(*sampled_hang_);
    sampled_hang_ = std::move(now);
}

void Observer::sample() {
    if (!options_.tracer.own_syncs) sample_hang();
    if (known_.watched_ns < sampled_.at_ns + second_ns * 9 / 10) return;
    Statistics now = read_statistics(options_.pid, disks_);
    now.at_ns = known_.watched_ns;
    if (const auto stall = estimate(sampled_, now, known_.slow_ns)) add(*stall);
    sampled_ = std::move(now);
}

// Takes in the calls that have ended, and removes them from `open`.
void Observer::drain(std::vector<Stall>& open) {
    const auto failed = tracer_->failed();
    known_.failed_calls = failed.calls;
    known_.first_errno = failed.first_errno;
    tracer_->drain(
        [&](const promtact_timed_call& call) {
            PROMTACT_ASSERT(call.call < PROMTACT_CALLS);
            if (call.call <= PROMTACT_CALL_RING)
                ledger_.add_sync(static_cast<Call>(call.call), call.took_ns);
            if (call.took_ns < known_.slow_ns) return;
            const Stall ended = named(stall_of(call));
            std::erase_if(open, [&](const Stall& one) { return one.at_ns == ended.at_ns; });
            add(ended);
        },
        [this](const promtact_exit& end) { note_exit(end); });
}

void Observer::poll() {
    known_.watched_ns = MonotonicClock{}.now_ns() - began_ns_;
    if (!tracer_) return sample();
    layout_.poll(known_.watched_ns);
    std::vector<Stall> none;
    drain(none);
    poll_disks();
}

void Observer::overslept(std::uint64_t ns) {
    PROMTACT_ASSERT(ns > 0);
    pauses_.push_back({.from_ns = MonotonicClock{}.now_ns() - ns, .took_ns = ns});
    if (pauses_.size() > pauses_max) pauses_.pop_front();
    if (ns >= std::max(known_.slow_ns, ledger_.limits.crowded_ns())) known_.blind_ns += ns;
}

void Observer::read_limits() {
    std::vector<std::string> settings;
    for (const BlockDeviceFacts& disk : disks_) {
        for (const std::string& one : read_io_limits(options_.pid, disk.number).settings)
            settings.push_back(harness::printable(one));
    }
    if (!settings.empty()) known_.io_limits = strings::joined(settings, "; ");
    if (std::string limit = read_cpu_limit(options_.pid); !limit.empty())
        known_.cpu_limit = std::move(limit);
}

void Observer::note_end() {
    known_.ended = true;
    if (main_ != 0) known_.exit_status = main_status_;
}

void Observer::finish() {
    poll();
    // A call may end at any moment, so the open ones are read before the last that have ended.
    std::vector<Stall> open = open_stalls();
    if (tracer_) drain(open);
    // The last sleep of such a call is split only roughly, so a short one would add noise.
    for (const Stall& stall : open) {
        const bool hung = stall.hang(ledger_.limits.hang_ns).has_value();
        if (hung || stall.took_ns >= second_ns || stall.split[absent] > 0) add(stall);
    }
    const auto request = oldest_request();
    if (request && request->main_wait() != device &&
        request->took_ns >= ledger_.limits.stall_ns(device))
        ++missed_.requests;
    read_limits();
    ledger_.timeline.extend_to(known_.watched_ns);
}

std::optional<Stall> Observer::oldest_request() {
    const auto slow = [this] {
        const auto request = tracer_->oldest_request();
        return request && request->took_ns >= options_.tracer.slow_wait_ns ? request : std::nullopt;
    };
    if (!tracer_ || !slow()) return std::nullopt;
    tracer_->release({});
    const auto request = slow();
    return request ? std::optional(stall_of(*request)) : std::nullopt;
}

// The tracer sees a throttled request only when it is released. Until then, its disk is not busy.
void Observer::explain_by_limits(std::vector<Stall>& open) const {
    for (const BlockDeviceFacts& disk : disks_) {
        const auto held = [&](const Stall& stall) {
            return stall.disk == disk.name && stall.main_wait() == unexplained &&
                   stall.took_ns >= second_ns;
        };
        if (std::ranges::none_of(open, held)) continue;
        if (read_io_limits(options_.pid, disk.number).settings.empty()) continue;
        for (Stall& stall : open)
            if (held(stall)) stall.split[io_limit] += std::exchange(stall.split[unexplained], 0);
    }
}

std::vector<Stall> Observer::open_stalls() {
    std::vector<Stall> open;
    if (const auto stall = absence()) open.push_back(*stall);
    if (sampled_hang_) open.push_back(*sampled_hang_);
    if (tracer_) {
        tracer_->open_calls([&](const promtact_timed_call& call) {
            if (call.began_ns >= began_ns_) open.push_back(stall_of(call)); // else another clock
        });
        explain_by_limits(open);
        if (const auto stall = earlier_requests()) open.push_back(*stall);
        // A request may have completed unseen, unless its disk has completed nothing.
        const auto request = oldest_request();
        if (request && request->main_wait() == device) open.push_back(*request);
    }
    for (Stall& stall : open) {
        stall = named(stall);
        stall.unfinished = true;
    }
    return open;
}

std::optional<Stall> Observer::unfinished() {
    const std::vector<Stall> open = open_stalls();
    if (open.empty()) return std::nullopt;
    return std::ranges::min(open, {}, &Stall::at_ns);
}

ebpf::SyncTracer::Missed Observer::missed() const {
    const auto traced = tracer_ ? tracer_->missed() : ebpf::SyncTracer::Missed{};
    return {missed_.lost + traced.lost, missed_.requests + traced.requests};
}

} // namespace promtact::gates::stalls
