// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <span>

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/clock.hpp>
#include <promtact/base/unique_fd.hpp>

#include "processes_internal.hpp"
#include "program/child_internal.hpp"

namespace promtact::sim {
namespace {

constexpr int work_done = 86; // an exit status other than 0, with which a protocol may exit
constexpr int poll_ms = 100;
constexpr std::chrono::seconds patience{5};

/// Keeps the last text of those that were written with their length in front.
class LastText {
  public:
    void add(std::string_view bytes) {
        bytes_.append(bytes);
        std::uint64_t size = 0;
        while (bytes_.size() >= sizeof size) {
            std::memcpy(&size, bytes_.data(), sizeof size);
            if (bytes_.size() - sizeof size < size) return;
            last_ = bytes_.substr(sizeof size, static_cast<std::size_t>(size));
            bytes_.erase(0, sizeof size + static_cast<std::size_t>(size));
        }
    }
    std::string take() { return std::move(last_); }

  private:
    std::string bytes_{};
    std::string last_{};
};

void tell(int fd, std::string_view text) {
    const std::uint64_t size = text.size();
    const std::span<const std::uint64_t, 1> head(&size, 1);
    static_cast<void>(write_all(fd, std::as_bytes(head), "a pipe"));
    static_cast<void>(write_all(fd, std::as_bytes(std::span(text)), "a pipe"));
}

} // namespace

std::string how_it_ended(int status) {
    if (WIFSIGNALED(status)) return std::string("signal ") + ::strsignal(WTERMSIG(status));
    return "exit status " + std::to_string(WEXITSTATUS(status));
}

int wait_for_exit(int child) {
    int status = 0;
    while (::waitpid(child, &status, 0) < 0 && errno == EINTR) {
    }
    return status;
}

int fork_tied() {
    std::fflush(nullptr); // buffered output must not be written twice
    const pid_t parent = ::getpid();
    if (const pid_t child = ::fork(); child != 0) return child;
    static_cast<void>(::prctl(PR_SET_PDEATHSIG, SIGKILL));
    for (const int signal : {SIGINT, SIGHUP}) // the terminal's signals are the parent's to answer
        static_cast<void>(std::signal(signal, SIG_IGN));
    if (::getppid() != parent) ::_exit(0);
    return 0;
}

Result<Apart> apart(
    const std::function<void(const Tell& tell)>& work, const std::function<bool()>& interrupted,
    const std::function<void()>& heard) {
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) return Error::from_errno(errno, "pipe2");
    const UniqueFd read_end(ends[0]);
    UniqueFd write_end(ends[1]);
    const pid_t pid = fork_tied();
    if (pid < 0) return Error::from_errno(errno, "fork");
    if (pid == 0) {
        work([&write_end](std::string_view text) { tell(write_end.get(), text); });
        program::end_children();
        ::_exit(work_done);
    }
    write_end.reset();
    const MonotonicClock clock;
    std::optional<std::chrono::nanoseconds> asked;
    LastText texts;
    std::array<char, 64 << 10> buffer;
    while (true) {
        pollfd polled{.fd = read_end.get(), .events = POLLIN, .revents = 0};
        static_cast<void>(::poll(&polled, 1, poll_ms));
        if (!asked && interrupted()) {
            asked = clock.now();
            static_cast<void>(::kill(pid, SIGTERM));
        }
        if (asked && clock.now() - *asked > patience) static_cast<void>(::kill(pid, SIGKILL));
        if (polled.revents == 0) continue;
        const ssize_t got = ::read(read_end.get(), buffer.data(), buffer.size());
        if (got == 0 || (got < 0 && errno != EINTR)) break;
        if (got < 0) continue;
        texts.add({buffer.data(), static_cast<std::size_t>(got)});
        heard();
    }
    const int status = wait_for_exit(pid);
    const bool done = WIFEXITED(status) && WEXITSTATUS(status) == work_done;
    return Apart{
        .told = texts.take(),
        .ended = done ? "" : how_it_ended(status),
        .timed_out = WIFSIGNALED(status) && WTERMSIG(status) == SIGALRM};
}

} // namespace promtact::sim
