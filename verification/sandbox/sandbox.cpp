// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Process::start() forks the keeper, the keeper forks init into a new PID namespace, and init forks
// the program. Init exits when the control socket closes, and the kernel then kills the namespace.
// The keeper and init never exec, so they make only async-signal-safe calls.
#include <array>
#include <csignal>

#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <promtact/base/os/kill_point.hpp>
#include <promtact/sandbox/pid_namespace.hpp>
#include <promtact/sandbox/sandbox.hpp>

namespace promtact::sandbox {
namespace {

// Works from the background too.
bool give_terminal(pid_t group) {
    sigset_t background_write;
    ::sigemptyset(&background_write);
    ::sigaddset(&background_write, SIGTTOU);
    sigset_t before;
    ::pthread_sigmask(SIG_BLOCK, &background_write, &before);
    const bool given = ::tcsetpgrp(STDIN_FILENO, group) == 0;
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
    return given;
}

// Returns 0 only in the process that goes on to exec the program.
int enter_sandbox(int control, int input, const std::string& pids) {
    if (input >= 0 && ::dup2(input, STDIN_FILENO) < 0) return errno;
    if (::unshare(CLONE_NEWPID | CLONE_NEWNS) != 0) return errno;
    const pid_t init = ::fork();
    if (init < 0) return errno;
    if (init > 0) {
        sandbox::close_from(0);
        int status = 0;
        while (::waitpid(init, &status, 0) < 0 && errno == EINTR) {
        }
        ::_exit(sandbox::exit_code_of(status));
    }
    // Runtimes look themselves up in /proc by pid. The first call keeps the mount from the host.
    // In a chroot, "/" is usually not a mount point.
    if (::mount("none", "/", "none", MS_REC | MS_SLAVE, nullptr) != 0 &&
        ::mount("none", "/proc", "none", MS_REC | MS_SLAVE, nullptr) != 0) {
        return errno;
    }
    if (const int error = sandbox::prepare_init(pids); error != 0) return error;
    if (const int error = sandbox::protect_kernel_settings(); error != 0) return error;
    const pid_t program = ::fork();
    if (program < 0) return errno;
    if (program > 0) ::_exit(sandbox::supervise(program, control));
    ::setpgid(0, 0);
    return 0;
}

} // namespace

Result<Sandbox> Sandbox::start(
    const netns::Namespace& where, process::Options options, int input,
    const std::function<int()>& inside) {
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0)
        return Error::from_errno(errno, "create a socket pair");
    UniqueFd ours(ends[0]);
    const UniqueFd theirs(ends[1]);
    const pid_t foreground = options.input.empty() ? ::tcgetpgrp(STDIN_FILENO) : -1;
    options.namespaces = {where.fd()};
    const std::string pids = sandbox::pid_base();
    options.before_exec = [&, first = std::move(options.before_exec)] {
        int error = first ? first() : 0;
        if (error == 0) error = enter_sandbox(theirs.get(), input, pids);
        // The owner of the socket is how we learn the program's pid outside its namespace.
        if (error == 0 && foreground > 0) ::fcntl(ours.get(), F_SETOWN, ::getpid());
        return error == 0 && inside ? inside() : error;
    };
    // The host's HTTP proxy is unreachable from the fabric.
    options.environment.insert(options.environment.end(), {"no_proxy=*", "NO_PROXY=*"});
    PROMTACT_TRY_ASSIGN(process::Process keeper, process::Process::start(options));
    kill_point();
    Sandbox started(std::move(keeper), std::move(ours), foreground == ::getpgrp());
    started.offers_terminal_ = foreground > 0;
    return started;
}

// The kernel stops a program that reads a terminal or changes its modes from the background. A
// shell or sudo moves a job to the foreground only once that has stopped, and cannot see the
// program. sudo starts a command in the background of its terminal whenever it writes to a pipe.
void Sandbox::offer_terminal() {
    const pid_t program = ::fcntl(control_.get(), F_GETOWN);
    // This can recur: gdb does not take the terminal back from its inferior if it began without.
    if (program <= 0 || ::tcgetpgrp(STDIN_FILENO) == program) return;
    if (!awaits_terminal(program)) return;
    // This call stops us with SIGTTOU until we are in the foreground.
    terminal_ = terminal_ || ::tcsetpgrp(STDIN_FILENO, ::getpgrp()) == 0;
    offers_terminal_ = has_terminal_ = terminal_ && give_terminal(program);
    if (has_terminal_) ::kill(-program, SIGCONT);
}

std::optional<int> Sandbox::exit_code(std::chrono::milliseconds wait) {
    constexpr std::chrono::milliseconds turn(20);
    for (; offers_terminal_; wait -= turn) {
        offer_terminal();
        if (wait <= turn || keeper_.wait(turn)) break;
    }
    const auto ended = keeper_.wait(wait);
    return ended ? std::optional(ended->code) : std::nullopt;
}

void Sandbox::kill() {
    if (!control_) return;
    ::shutdown(control_.get(), SHUT_RDWR);
    control_.reset();
    if (!keeper_.wait(std::chrono::seconds(30))) keeper_.kill();
    if (terminal_) give_terminal(::getpgrp());
}

void Sandbox::send_kill() {
    send_signal(SIGKILL);
}

void Sandbox::send_signal(int signal) {
    sandbox::signal_all(control_.get(), signal);
}

process::Options foreground(std::vector<std::string> argv) {
    return {.argv = std::move(argv), .input = ""};
}

} // namespace promtact::sandbox
