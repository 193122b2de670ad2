// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cerrno>
#include <cstdio>

#include <sys/wait.h>
#include <unistd.h>

#include <promtact/base/os/pipe.hpp>

#include "crash_handler_internal.hpp"
#include "processes_internal.hpp"

namespace promtact::sim {

CrashHandler::CrashHandler(std::function<void()> action, bool on_alarm)
    : outer_(std::exchange(current, this)), action_(std::move(action)), process_(::getpid()),
      stack_(128 << 10) {
    stack_t stack{};
    stack.ss_sp = stack_.data();
    stack.ss_size = stack_.size();
    ::sigaltstack(&stack, &previous_stack_);
    struct sigaction handler {};
    handler.sa_sigaction = on_signal;
    // Not deferred, so that an alarm can end an action that hangs.
    handler.sa_flags = SA_ONSTACK | SA_SIGINFO | SA_NODEFER;
    for (const int signal : {SIGABRT, SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGALRM}) {
        if (signal == SIGALRM && !on_alarm) continue;
        previous_.emplace_back().first = signal;
        ::sigaction(signal, &handler, &previous_.back().second);
    }
}

CrashHandler::~CrashHandler() {
    uninstall();
    ::sigaltstack(&previous_stack_, nullptr);
}

void CrashHandler::uninstall() {
    for (const auto& [signal, handler] : previous_)
        ::sigaction(signal, &handler, nullptr);
    current = outer_;
}

void CrashHandler::notify() {
    CrashHandler* handler = current;
    if (handler == nullptr) return;
    handler->uninstall();
    if (handler->process_ == ::getpid()) handler->action_();
}

void CrashHandler::on_signal(int signal, siginfo_t* info, void* /*context*/) {
    notify();
    // A bad access repeats on return, which shows a sanitizer or a core dump its real address.
    if (signal != SIGSEGV || info->si_code <= 0) static_cast<void>(std::raise(signal));
}

int with_fallback(const std::function<int()>& work, const std::function<int()>& fallback) {
    Result<Pipe> pipe = open_pipe();
    if (!pipe) return work();
    const pid_t standby = fork_tied();
    if (standby < 0) return work();
    if (standby == 0) {
        pipe->write.reset();
        char wake = 0;
        if (::read(pipe->read.get(), &wake, 1) != 1) ::_exit(1);
        const int code = fallback();
        std::fflush(nullptr);
        ::_exit(code);
    }
    const CrashHandler handler([&] {
        ::alarm(0); // the standby has its own step limit
        if (::write(pipe->write.get(), "!", 1) != 1) return;
        const int status = wait_for_exit(standby);
        if (WIFEXITED(status)) ::_exit(WEXITSTATUS(status));
    });
    const int code = work();
    ::kill(standby, SIGKILL);
    wait_for_exit(standby);
    return code;
}

} // namespace promtact::sim
