// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <csignal>
#include <utility>

#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "call_holder_internal.hpp"

namespace promtact::chaos {

CallHolder::~CallHolder() {
    if (timer_) ::timer_delete(*timer_);
}

int CallHolder::wake_with(int signal) {
    sigevent event{};
    event.sigev_notify = SIGEV_THREAD_ID;
    event.sigev_signo = signal;
    event._sigev_un._tid = ::gettid();
    timer_t timer{};
    if (::timer_create(CLOCK_MONOTONIC, &event, &timer) != 0) return errno;
    timer_ = timer;
    return 0;
}

void CallHolder::resume(int thread) const {
    ::ptrace(calls_.contains(thread) ? PTRACE_SYSCALL : PTRACE_CONT, thread, nullptr, nullptr);
}

void CallHolder::begin_call(const FileCall& call) {
    if (call.number == SYS_ptrace) traps_.note_ptrace();
    const std::optional<Event> event = executed_ ? event_of(call, places_, traps_) : std::nullopt;
    if (!event) return resume(call.thread);
    if (traps_.doomed(places_.node)) return queued_.push_back(call);
    if (event->kind == EventKind::fsync) traps_.note_sync(*event);
    if (!traps_.matches(*event)) return resume(call.thread);
    PROMTACT_ASSERT(!calls_.contains(call.thread));
    calls_.emplace(call.thread, *event);
    if (!traps_.enter(call.thread, *event)) return resume(call.thread);
    held_.insert(call.thread);
}

// Returns whether the thread is to be held.
bool CallHolder::end_call(int thread, bool succeeded) {
    const auto call = calls_.extract(thread);
    return call && traps_.leave(thread, call.mapped(), succeeded);
}

bool CallHolder::take(int thread, int status) {
    const int event = status >> 16;
    // After an exec, the id may be that of another thread, which is gone.
    if (!WIFSTOPPED(status) || event == PTRACE_EVENT_EXEC) {
        executed_ = true;
        end_call(thread, false);
        if (held_.erase(thread) > 0) traps_.forget(thread);
        std::erase_if(queued_, [thread](const FileCall& call) { return call.thread == thread; });
        return false;
    }
    const bool returns = WSTOPSIG(status) == (SIGTRAP | 0x80) && calls_.contains(thread);
    if (!returns && event != PTRACE_EVENT_SECCOMP) return false;
    __ptrace_syscall_info info{};
    if (::ptrace(PTRACE_GET_SYSCALL_INFO, thread, sizeof info, &info) < 0) return false; // killed
    if (!returns) {
        if (info.seccomp.ret_data != file_call_mark) return false;
        FileCall call{thread, info.seccomp.nr};
        std::ranges::copy(info.seccomp.args, call.arguments.begin());
        begin_call(call);
    } else if (end_call(thread, info.exit.is_error == 0)) {
        held_.insert(thread);
    } else {
        resume(thread);
    }
    return true;
}

void CallHolder::before_wait() {
    std::erase_if(held_, [this](int thread) {
        if (traps_.holds_thread(thread)) return false;
        resume(thread);
        return true;
    });
    if (!queued_.empty() && !traps_.doomed(places_.node)) {
        for (const FileCall& call : std::exchange(queued_, {}))
            begin_call(call);
    }
    // waitpid() cannot also wait for a release, and a single signal could come just before it.
    const bool waiting = !held_.empty() || !queued_.empty();
    if (std::exchange(ticking_, waiting) == waiting) return;
    const timespec period{0, waiting ? 1'000'000 : 0};
    const itimerspec setting{period, period};
    ::timer_settime(*timer_, 0, &setting, nullptr);
}

} // namespace promtact::chaos
