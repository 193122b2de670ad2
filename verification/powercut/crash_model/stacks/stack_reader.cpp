// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <chrono>
#include <csignal>
#include <utility>

#include <sys/prctl.h>
#include <unistd.h>

#include <promtact/base/assert.hpp>
#include <promtact/crash_model/hash.hpp>

#include "recorder/threads_internal.hpp"
#include "stack_reader_internal.hpp"

namespace promtact::crash_model {

StackReader::~StackReader() {
    std::unique_lock lock(mutex_);
    stopped_ = true;
    lock.unlock();
    changed_.notify_all();
    if (thread_.joinable()) thread_.join();
}

void StackReader::start(dev_t recorded, const std::string& copies) {
    if (space_ || !why_no_stacks().empty()) return;
    space_.emplace(recorded, copies);
    thread_ = std::thread(&StackReader::serve, this);
}

void StackReader::serve() {
    sigset_t all;
    ::sigfillset(&all);
    ::pthread_sigmask(SIG_BLOCK, &all, nullptr);
    id_ = ::gettid();
    ::prctl(PR_SET_TIMERSLACK, 1000UL); // for the naps of blocked_call()
    for (;;) {
        std::unique_lock lock(mutex_);
        changed_.wait(lock, [this] { return stopped_ || wanted_ != 0; });
        if (stopped_) return;
        const int thread = wanted_;
        lock.unlock();
        Stack stack;
        if (const auto call = blocked_call(thread)) {
            space_->select(thread);
            stack = unwind(*space_, call->instruction, call->stack);
            add_python_frames(*space_, thread, call->stack, stack);
        }
        lock.lock();
        PROMTACT_ASSERT(wanted_ == thread);
        stack_ = std::move(stack);
        wanted_ = 0;
        lock.unlock();
        changed_.notify_all();
    }
}

// A reader that only lacks CPU time is waited for, so a busy host records the same stacks.
bool StackReader::wait_until_idle(std::unique_lock<std::mutex>& lock) {
    constexpr std::chrono::milliseconds tick(5);
    constexpr int ticks_max = 2000;
    for (int ticks = 0, blocked = 0; ticks < ticks_max && blocked < 2; ++ticks) {
        if (changed_.wait_for(lock, tick, [this] { return wanted_ == 0; })) return true;
        blocked = space_->needs_lock() && !is_runnable(id_) ? blocked + 1 : 0;
    }
    return false;
}

Stack StackReader::read(int thread) {
    std::unique_lock lock(mutex_);
    if (!wait_until_idle(lock)) return {};
    wanted_ = thread;
    lock.unlock();
    changed_.notify_all();
    lock.lock();
    return wait_until_idle(lock) ? std::exchange(stack_, {}) : Stack{};
}

std::uint64_t
StackReader::record(const Op& op, int thread, bool asynchronous, Recording& recording) {
    const bool ranged_sync = op.call == Call::sync && op.length != UINT64_MAX;
    const bool may_have_moved_on = op.mapped || (asynchronous && (op.direct || ranged_sync));
    if (!space_ || thread == 0 || may_have_moved_on) return 0;
    const auto began = std::chrono::steady_clock::now();
    Stack stack = read(thread);
    delay_ = delay() + (std::chrono::steady_clock::now() - began);
    if (stack.empty()) return 0;
    std::uint64_t key = 0;
    for (const StackFrame& frame : stack)
        key = mixed({key, frame.binary->identity(), frame.address}) | 1U;
    recording.stacks.try_emplace(key, std::move(stack));
    return key;
}

} // namespace promtact::crash_model
