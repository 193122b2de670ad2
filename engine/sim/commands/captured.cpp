// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <cerrno>
#include <cstdio>

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/sim/captured.hpp>

#include "processes_internal.hpp"

namespace promtact::sim {

Captured run_captured(
    int (*command)(const Tool&, std::span<const std::string>), const Protocol& protocol,
    const std::vector<std::string>& arguments) {
    const int fd = ::memfd_create("promtact-output", MFD_CLOEXEC);
    if (fd < 0) return {.output = describe(Error::from_errno(errno, "memfd_create"))};
    const UniqueFd file(fd);
    static_cast<void>(::fcntl(fd, F_SETFL, O_APPEND)); // a sweep's workers write concurrently
    // noexcept: an exception must not unwind into the child's copy of the test framework.
    const auto work = [&](const Tell& tell) noexcept {
        if (::dup2(fd, STDOUT_FILENO) < 0 || ::dup2(fd, STDERR_FILENO) < 0) return;
        const int exit = command({.program = protocol.name, .protocols = {protocol}}, arguments);
        std::fflush(nullptr);
        tell(std::string(1, static_cast<char>(exit)));
    };
    const Result<Apart> child = apart(work, [] { return false; });
    if (!child) return {.output = describe(child.error())};
    Captured captured;
    std::array<char, 4096> buffer{};
    while (true) {
        const auto offset = static_cast<off_t>(captured.output.size());
        const ssize_t got = ::pread(fd, buffer.data(), buffer.size(), offset);
        if (got <= 0) break;
        captured.output.append(buffer.data(), static_cast<std::size_t>(got));
    }
    if (child->told.empty()) {
        captured.output += "the command did not finish: " + child->ended + "\n";
    } else {
        captured.exit = static_cast<unsigned char>(child->told.front());
    }
    return captured;
}

} // namespace promtact::sim
