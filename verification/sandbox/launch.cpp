// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <csignal>
#include <string>
#include <vector>

#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <promtact/base/host/job_limits.hpp>
#include <promtact/sandbox/launch.hpp>
#include <promtact/sandbox/pid_namespace.hpp>

namespace promtact::sandbox {

// Valid until the program has been executed. Both children also share the caller's errno, so after
// that init makes only calls that cannot fail.
struct Launch::Setup {
    Launch& launch;
    const process::Options& options;
    const std::function<int()>& inside;
    const char* program;
    std::vector<char*> argv{};
    std::vector<char*> environment{};
    std::array<int, 3> streams{};
    std::string first_pid{};
    int control = -1; // gets a Report once the program runs, or has failed to

    struct Report {
        const char* failed_step = nullptr; // a literal
        std::intptr_t error = 0;
    };
    [[nodiscard]] int fail(const char* step, int code) const {
        const Report report{step, code};
        ::syscall(SYS_write, control, &report, sizeof report);
        return 127;
    }
};

namespace {

// ThreadSanitizer treats every clone() as a fork, and would reset the state of the caller.
#if defined(__SANITIZE_THREAD__)
constexpr int share_memory = 0;
#else
constexpr int share_memory = CLONE_VM;
#endif

std::vector<char*> environment_with(const std::vector<std::string>& overrides) {
    std::vector<char*> all(overrides.size());
    std::ranges::transform(
        overrides, all.begin(), [](auto& one) { return const_cast<char*>(one.c_str()); });
    for (char** entry = ::environ; *entry != nullptr; ++entry) {
        const std::string_view text = *entry;
        const std::string_view name = text.substr(0, text.find('=') + 1);
        if (std::ranges::none_of(overrides, [=](const auto& set) { return set.starts_with(name); }))
            all.push_back(*entry);
    }
    all.push_back(nullptr);
    return all;
}

} // namespace

int Launch::run_program(void* argument) {
    Setup& setup = *static_cast<Setup*>(argument);
    ::setsid();
    sigset_t none;
    ::sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    if (const int error = setup.inside(); error != 0) return setup.fail("prepare", error);
    restore_descriptor_limit();
    ::execvpe(setup.program, setup.argv.data(), setup.environment.data());
    return setup.fail("run", errno);
}

int Launch::run_init(void* argument) {
    Setup& setup = *static_cast<Setup*>(argument);
    Launch& launch = setup.launch;
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    for (int number = 1; number < NSIG; ++number) {
        const std::array<std::uint64_t, 4>
            by_default{}; // sanitizers keep one table for all handlers
        ::syscall(SYS_rt_sigaction, number, by_default.data(), nullptr, NSIG / 8);
    }
    for (const int fd : setup.options.namespaces)
        if (::setns(fd, 0) != 0) return setup.fail("join a namespace for", errno);
    int error = setup.options.before_exec();
    if (error == 0) error = prepare_init(setup.first_pid);
    if (error == 0) error = protect_kernel_settings();
    if (error != 0) return setup.fail("prepare", error);
    for (int target = 0; const int fd : setup.streams)
        if (::dup2(fd, target++) < 0) return setup.fail("redirect a standard stream of", errno);
    ::syscall(SYS_close_range, STDERR_FILENO + 1, ~0U, CLOSE_RANGE_CLOEXEC);
    const pid_t program = ::clone(
        run_program, launch.program_stack_.end(), share_memory | CLONE_VFORK | SIGCHLD, &setup);
    if (program < 0) return setup.fail("fork for", errno);
    const int control = setup.control;
    const Setup::Report started{};
    if (::syscall(SYS_write, control, &started, sizeof started) < 0) return 127;
    return supervise(program, control);
}

Result<void> Launch::start(const process::Options& options, const std::function<int()>& inside) {
    PROMTACT_ASSERT(pid_ < 0);
    const std::string& name = options.program.empty() ? options.argv.front() : options.program;
    PROMTACT_TRY_ASSIGN(const std::filesystem::path program, process::find_program(name));
    const UniqueFd input(::open(options.input.c_str(), O_RDONLY | O_CLOEXEC));
    const UniqueFd log(
        ::open(options.log.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0666));
    std::array<int, 2> ends{};
    if (!input || !log || ::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0)
        return Error::from_errno(errno, "open the streams of " + name);
    control_ = UniqueFd(ends[0]);
    const UniqueFd theirs(ends[1]);
    Setup setup{*this, options, inside, program.c_str()};
    for (const std::string& word : options.argv)
        setup.argv.push_back(const_cast<char*>(word.c_str()));
    setup.argv.push_back(nullptr);
    setup.environment = environment_with(options.environment);
    setup.streams = {input.get(), options.out >= 0 ? options.out : log.get(), log.get()};
    setup.first_pid = pid_base();
    setup.control = theirs.get();

    sigset_t all;
    sigset_t before;
    ::sigfillset(&all);
    ::pthread_sigmask(SIG_BLOCK, &all, &before);
    int pidfd = -1;
    pid_ = ::clone(
        run_init, init_stack_.end(), share_memory | CLONE_NEWPID | CLONE_PIDFD | SIGCHLD, &setup,
        &pidfd);
    const int error = pid_ < 0 ? errno : 0;
    pidfd_ = UniqueFd(pidfd);
    std::array<pollfd, 2> events{{{control_.get(), POLLIN, 0}, {pidfd, POLLIN, 0}}};
    while (pid_ > 0 && ::poll(events.data(), events.size(), -1) <= 0) {
    }
    Setup::Report report;
    ::recv(control_.get(), &report, sizeof report, MSG_DONTWAIT);
    if (report.failed_step != nullptr) kill(); // init may still be reading `setup`
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
    if (error != 0) return Error::from_errno(error, "fork for " + name);
    if (report.failed_step == nullptr) return {};
    return Error::from_errno(static_cast<int>(report.error), report.failed_step + (" " + name));
}

std::optional<int> Launch::exit_code(std::chrono::milliseconds wait) {
    pollfd ended{pidfd_.get(), POLLIN, 0};
    int status = 0;
    if (!code_ && ::poll(&ended, 1, static_cast<int>(wait.count())) > 0 &&
        ::waitpid(pid_, &status, 0) == pid_) {
        code_ = exit_code_of(status);
    }
    return code_;
}

void Launch::send_kill() {
    if (pid_ < 0 || code_) return;
    // An init that is exiting has not seen the signal, and waits for processes that we may hold.
    if (!signal_all(control_.get(), SIGKILL)) exit_code(std::chrono::seconds(1));
}

// Init runs on a stack inside this object, so there is no giving up.
void Launch::kill() {
    if (pid_ < 0 || code_) return;
    ::kill(pid_, SIGKILL);
    while (!exit_code(std::chrono::seconds(1))) {
    }
}

} // namespace promtact::sandbox
