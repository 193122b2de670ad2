// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <csignal>
#include <utility>

#include <fcntl.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <linux/perf_event.h>

#include <promtact/base/assert.hpp>

#include "store_stepper_internal.hpp"

namespace promtact::crash_model {
namespace {

// A step that stores nothing takes about a tenth of the time of one that does.
constexpr std::uint64_t steps_per_store = 10;
// A copy may go byte by byte, and must not use up the stores that are recorded. So many are
// followed in a row on one page, and so many on each further page of the same copy.
constexpr std::uint64_t stores_per_page = 128;
constexpr std::uint64_t stores_per_further_page = 2;

// These two events count a fault once it is resolved. A thread cannot block SIGSTOP.
UniqueFd stop_at_faults(int thread, perf_sw_ids kind) {
    perf_event_attr wanted{};
    wanted.type = PERF_TYPE_SOFTWARE;
    wanted.size = sizeof wanted;
    wanted.config = kind;
    wanted.sample_period = 1;
    wanted.exclude_kernel = 1;
    UniqueFd event(static_cast<int>(
        ::syscall(SYS_perf_event_open, &wanted, thread, -1, -1, PERF_FLAG_FD_CLOEXEC)));
    const f_owner_ex owner{F_OWNER_TID, thread};
    if (!event || ::fcntl(event.get(), F_SETOWN_EX, &owner) != 0 ||
        ::fcntl(event.get(), F_SETSIG, SIGSTOP) != 0 || ::fcntl(event.get(), F_SETFL, O_ASYNC) != 0)
        return {};
    return event;
}

bool is_signal_of_kernel(int thread) {
    siginfo_t signal{};
    return ::ptrace(PTRACE_GETSIGINFO, thread, nullptr, &signal) == 0 && signal.si_code > 0;
}

} // namespace

StoreStepper::StoreStepper(std::uint64_t stores_max, Collect collect)
    : collect_(std::move(collect)), stores_left_(stores_max),
      steps_left_(stores_max * steps_per_store) {
    PROMTACT_ASSERT(stores_max > 0);
}

// Null if the thread is known, or if nothing is left to spend on it.
StoreStepper::Thread* StoreStepper::add(int thread) {
    if (steps_left_ == 0 || threads_.contains(thread)) return nullptr;
    Thread& added = threads_[thread];
    added.minor_faults = stop_at_faults(thread, PERF_COUNT_SW_PAGE_FAULTS_MIN);
    added.major_faults = stop_at_faults(thread, PERF_COUNT_SW_PAGE_FAULTS_MAJ);
    return &added;
}

void StoreStepper::follow(int thread, bool held) {
    const std::lock_guard lock(mutex_);
    Thread* added = add(thread);
    // Any other thread may be in a wait that a stop would end with EINTR.
    if (added != nullptr && !added->minor_faults && held)
        added->awaits_stop = ::syscall(SYS_tkill, thread, SIGSTOP) == 0;
}

void StoreStepper::forget(int thread) {
    const std::lock_guard lock(mutex_);
    threads_.erase(thread);
}

bool StoreStepper::is_stepping(int thread) {
    const std::lock_guard lock(mutex_);
    const auto known = threads_.find(thread);
    return known != threads_.end() && known->second.stepping;
}

void StoreStepper::count(const SteppedStore& store) {
    const SteppedStore last = std::exchange(last_, store);
    const bool same_file = store.inode == last.inode;
    if (!same_file || store.end != last.end || store.point != last.point + 1) {
        const auto page = static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
        const bool copying = left_on_page_ == 0 && same_file && store.end == last.end + page;
        left_on_page_ = copying ? stores_per_further_page : stores_per_page;
    }
    if (left_on_page_ > 0) --left_on_page_;
    passes_next_fault_ = left_on_page_ == 0;
    if (--stores_left_ == 0) steps_left_ = 0;
}

bool StoreStepper::take(int thread, int status) {
    if (!WIFSTOPPED(status)) return false;
    const std::lock_guard lock(mutex_);
    const int event = status >> 16;
    // A new thread or process may have inherited a mapping.
    if (event == PTRACE_EVENT_STOP && !threads_.empty()) {
        if (Thread* added = add(thread)) added->stepping = !added->minor_faults;
    }
    const auto known = threads_.find(thread);
    if (event != 0 || known == threads_.end()) return false;
    Thread& state = known->second;
    if (WSTOPSIG(status) == SIGSTOP) {
        if (!std::exchange(state.awaits_stop, false) && !is_signal_of_kernel(thread)) return false;
        state.stepping = !state.minor_faults || !std::exchange(passes_next_fault_, false);
    } else if (WSTOPSIG(status) != SIGTRAP || !state.stepping) {
        return false;
    } else if (steps_left_ > 0) {
        --steps_left_;
        if (const std::optional<SteppedStore> store = collect_(thread)) count(*store);
        state.stepping = !state.minor_faults;
    }
    if (steps_left_ == 0) state = {};
    ::ptrace(state.stepping ? PTRACE_SINGLESTEP : PTRACE_CONT, thread, nullptr, nullptr);
    return true;
}

} // namespace promtact::crash_model
