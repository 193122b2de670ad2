// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <csignal>
#include <thread>

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <gtest/gtest.h>

#include <promtact/base/os/process.hpp>
#include <promtact/base/os/read_file.hpp>

#include "temporary_directory.hpp"

namespace promtact::process {
namespace process_test {

using namespace std::chrono_literals;

TEST(Process, PassesArgumentsEnvironmentAndDirectoryUnchanged) {
    const Output output = *run(
        {.argv = {"sh", "-c", "echo \"$0|$HOME|$PWD\"; echo oops >&2; exit 3", "a b;$c"},
         .environment = {"HOME=x y"},
         .directory = "/usr"});
    EXPECT_EQ(output.out, "a b;$c|x y|/usr\n");
    EXPECT_EQ(output.err, "oops\n");
    EXPECT_EQ(output.exit_code, 3);
    EXPECT_EQ(run({.argv = {"env"}, .inherit_environment = false})->out, "");
}

TEST(Process, NamesTheStepThatFailed) {
    const Error missing = run({.argv = {"promtact-no-such-program"}}).error();
    EXPECT_EQ(missing.code, Errc::not_found);
    EXPECT_EQ(missing.context, "run promtact-no-such-program");
    EXPECT_EQ(
        run({.argv = {"true"}, .directory = "/dev/null"}).error().context,
        "enter the working directory of true");
    EXPECT_EQ(
        run({.argv = {"true"}, .namespaces = {-1}}).error().context, "join a namespace for true");
}

TEST(Process, InheritsOnlyTheDescriptorsListed) {
    const UniqueFd file(::open("/dev/null", O_RDONLY));
    Options options{.argv = {"test", "-e", "/proc/self/fd/" + std::to_string(file.get())}};
    EXPECT_EQ(run(options)->exit_code, 1);
    options.keep = {file.get()};
    EXPECT_EQ(run(options)->exit_code, 0);
}

TEST(Process, AKeptDescriptorStaysCloseOnExecForUs) {
    const UniqueFd file(::open("/dev/null", O_RDONLY | O_CLOEXEC));
    const std::string path = "/proc/self/fd/" + std::to_string(file.get());
    EXPECT_EQ(run({.argv = {"test", "-e", path}, .keep = {file.get()}})->exit_code, 0);
    EXPECT_NE(::fcntl(file.get(), F_GETFD) & FD_CLOEXEC, 0);
}

TEST(Process, ASignalAdds128ToTheExitCode) {
    EXPECT_EQ(run({.argv = {"sh", "-c", "kill -TERM $$"}})->exit_code, 128 + SIGTERM);
}

TEST(Process, ALimitAlsoKillsWhatTheProgramStarted) {
    std::array<int, 2> ends{};
    ASSERT_EQ(::pipe2(ends.data(), O_CLOEXEC), 0);
    const UniqueFd read_end{ends[0]};
    UniqueFd write_end{ends[1]};
    const auto holder = run(
        {.argv = {"sh", "-c", "sleep 120 & yes"}, .keep = {write_end.get()}}, {.output_max = 1000});
    ASSERT_FALSE(holder);
    write_end.reset();
    pollfd closed{.fd = read_end.get(), .events = POLLIN, .revents = 0};
    EXPECT_EQ(::poll(&closed, 1, 30'000), 1) << "somebody still holds the pipe";
}

TEST(Process, LimitsApplyEvenAfterTheProgramClosesItsOutput) {
    const Options silent{.argv = {"sh", "-c", "exec sleep 60 >&- 2>&-"}};
    EXPECT_EQ(run(silent, {.timeout = 50ms}).error().code, Errc::timeout);
    EXPECT_EQ(run({.argv = {"yes"}}, {.output_max = 1000}).error().code, Errc::out_of_range);
}

TEST(Process, AppendsToItsLog) {
    const test_support::TemporaryDirectory directory;
    for (const char* script : {"echo one", "echo two >&2"})
        Process::start({.argv = {"sh", "-c", script}, .log = directory / "log"})->wait(60s);
    EXPECT_EQ(*read_text_file(directory / "log", Bytes{100}), "one\ntwo\n");
}

TEST(Process, AttachRefusesAReusedPid) {
    Process child = *Process::start({.argv = {"sleep", "60"}});
    const std::string identity = *child.identity();
    std::string other_start = identity;
    other_start.insert(identity.find(' ') + 1, "1");
    EXPECT_EQ(Process::attach(other_start).error().code, Errc::not_found);
    EXPECT_EQ(Process::attach("junk").error().code, Errc::invalid_argument);

    ASSERT_TRUE(child.signal(SIGSTOP));
    Process::attach(identity + "\n")->terminate(60s);
    EXPECT_EQ(Process::attach(identity).error().code, Errc::not_found);
    EXPECT_EQ(child.wait(60s).value().code, 128 + SIGTERM);
}

TEST(Process, DiesWithItsParentThreadUnlessDetached) {
    std::optional<Process> bound;
    std::optional<Process> detached;
    std::thread([&] {
        bound = *Process::start({.argv = {"sleep", "60"}});
        detached = *Process::start({.argv = {"sleep", "60"}, .detached = true});
    }).join();
    EXPECT_EQ(bound->wait(30s).value().code, 128 + SIGKILL);
    EXPECT_FALSE(detached->wait(20ms));
    const std::string identity = *detached->identity();
    detached.reset();
    EXPECT_FALSE(Process::attach(identity));
}

TEST(Process, DoesNotRunIfItsParentDiedDuringTheStart) {
    const test_support::TemporaryDirectory directory;
    const std::string marker = directory / "ran";
    const auto start_and_die = [&] {
        const pid_t parent = ::getpid();
        const auto kill_parent = [parent] {
            ::kill(parent, SIGKILL);
            while (::getppid() == parent)
                ::usleep(1000);
            return 0;
        };
        return Process::start({.argv = {"touch", marker}, .before_exec = kill_parent}) ? 0 : EIO;
    };
    // The orphan inherits the output pipes, so run() returns only after it has ended.
    EXPECT_EQ(run({.argv = {"true"}, .before_exec = start_and_die})->exit_code, 128 + SIGKILL);
    EXPECT_FALSE(std::filesystem::exists(marker));
}

TEST(ProcessStart, GivesUpOnAChildThatNeverReachesExec) {
    const auto started = Process::start(
        {.argv = {"true"}, .before_exec = ::pause, .start_timeout = std::chrono::milliseconds(20)});
    ASSERT_FALSE(started);
    EXPECT_EQ(started.error().code, Errc::timeout);
}

} // namespace process_test
} // namespace promtact::process
