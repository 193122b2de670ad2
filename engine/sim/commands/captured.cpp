// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <map>

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/text/shell_word.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/sim/captured.hpp>

#include "command_common_internal.hpp"
#include "run/processes_internal.hpp"

namespace promtact::sim {
namespace {

/// selecting: the shell words with which the program reaches this call again
Captured capture_command(
    int (*command)(const Tool&, std::span<const std::string>), const Tool& tool,
    const std::vector<std::string>& arguments, const std::string& selecting) {
    const int fd = ::memfd_create("promtact-output", MFD_CLOEXEC);
    if (fd < 0) return {.output = describe(Error::from_errno(errno, "memfd_create"))};
    const UniqueFd file(fd);
    static_cast<void>(::fcntl(fd, F_SETFL, O_APPEND)); // a sweep's workers write concurrently
    // noexcept: an exception must not unwind into the child's copy of the test framework.
    const auto work = [&](const Tell& tell) noexcept {
        if (::dup2(fd, STDOUT_FILENO) < 0 || ::dup2(fd, STDERR_FILENO) < 0) return;
        call_with(selecting);
        const int exit = command(tool, arguments);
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

/// A test framework removes its own flags from argv.
std::vector<std::string> own_command_line() {
    std::vector<std::string> words;
    std::ifstream file("/proc/self/cmdline");
    for (std::string word; std::getline(file, word, '\0');)
        words.push_back(word);
    return words;
}

[[noreturn]] void run_in_place(const Tool& tool, std::vector<std::string> words) {
    words.front() = tool.program;
    std::vector<char*> argv;
    argv.reserve(words.size());
    for (std::string& word : words)
        argv.push_back(word.data());
    const int exit = sim_main(static_cast<int>(argv.size()), argv.data(), tool.protocols);
    std::fflush(nullptr);
    std::_Exit(exit);
}

} // namespace

Captured run_captured(
    int (*command)(const Tool&, std::span<const std::string>), const Protocol& protocol,
    const std::vector<std::string>& arguments) {
    return capture_command(
        command, {.program = protocol.name, .protocols = {protocol}}, arguments, "");
}

Captured run_captured_in_test(
    int (*command)(const Tool&, std::span<const std::string>), const Protocol& protocol,
    const std::vector<std::string>& arguments, const std::string& selection) {
    static std::map<std::string, std::uint64_t> calls; // by test
    std::error_code error;
    const std::filesystem::path self = std::filesystem::read_symlink("/proc/self/exe", error);
    if (error) return run_captured(command, protocol, arguments);
    const Tool tool{.program = self.filename(), .protocols = {protocol}};
    const std::string marker = "--promtact=" + std::to_string(++calls[selection]);
    const std::string selecting = " " + shell_word(selection) + " " + marker;
    const std::vector<std::string> given = own_command_line();
    if (const auto at = std::ranges::find(given, marker); at != given.end()) {
        call_with(selecting);
        run_in_place(tool, {at, given.end()});
    }
    return capture_command(command, tool, arguments, selecting);
}

} // namespace promtact::sim
