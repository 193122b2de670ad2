// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <vector>

#include <fcntl.h>
#include <unistd.h>

#include <promtact/base/assert.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/os/env.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/cli/umbrella.hpp>
#include <promtact/cli/word.hpp>

namespace promtact::harness {

namespace {

constexpr int exit_usage = 2;
constexpr int exit_output = 74; // EX_IOERR of <sysexits.h>, which no verdict uses

/// With a standard descriptor closed, the next file opened would take its number and results would
/// be printed into it. A closed one is held by a descriptor on which writing (reading) fails.
void hold_standard_descriptors() {
    for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
        if (::fcntl(fd, F_GETFD) >= 0 || errno != EBADF) continue;
        const int held = ::open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY);
        PROMTACT_ASSERT(held == fd || held < 0);
    }
}

/// A result that did not reach its reader is not a success.
int flushed(std::string_view program, int exit_code) {
    errno = 0;
    const bool lost = std::fflush(stdout) != 0 || std::ferror(stdout) != 0;
    if (!lost) return exit_code;
    // A command that flushed before has already taken the errno away.
    const Error error = errno == 0 ? Error{Errc::io, 0, "write to standard output"}
                                   : Error::from_errno(errno, "write to standard output");
    std::fputs(format_text("{}: {}\n", program, describe(error)).c_str(), stderr);
    return exit_code == 0 ? exit_output : exit_code;
}

const Command* find(std::span<const Command> commands, std::string_view name) {
    const auto at = std::ranges::find(commands, name, &Command::name);
    return at == commands.end() ? nullptr : &*at;
}

bool asks_help(std::string_view word) {
    return word == "help" || word == "-h" || word == "-help" || word == "--help";
}

int refuse_unknown(std::string_view what, std::string_view word, const Program& program) {
    if (!program.not_built.empty()) {
        const std::string text =
            format_text("{}: no command {}: {}\n", program.name, shown(word), program.not_built);
        std::fputs(text.c_str(), stderr);
        return exit_usage;
    }
    std::vector<std::string_view> candidates{"help"};
    for (const Command& command : program.commands)
        candidates.push_back(command.name);
    std::string message = format_text("{}: unknown {} {}", program.name, what, shown(word));
    const auto guess = std::ranges::find(program.suggestions, word, &Suggestion::word);
    if (guess != program.suggestions.end()) {
        message += format_text("; did you mean `{} {}`?\n", program.name, guess->meant);
        std::fputs(message.c_str(), stderr);
        return exit_usage;
    }
    if (const auto meant = nearest(word, candidates))
        message += format_text("; did you mean {}?", *meant);
    std::fputs((message + "\n\n" + usage(program)).c_str(), stderr);
    return exit_usage;
}

/// `promtact help`, `promtact help gates run`, `promtact -h`.
int run_help(std::span<const std::string> words, const Program& program) {
    if (words.empty() || asks_help(words.front())) {
        std::fputs(usage(program).c_str(), stdout);
        return 0;
    }
    const Command* command = find(program.commands, words.front());
    if (command == nullptr) return refuse_unknown("help topic", words.front(), program);
    std::vector<std::string> asked(words.begin() + 1, words.end());
    asked.emplace_back("-h");
    return command->run(asked);
}

int dispatch(std::span<const std::string> argv, const Program& program) {
    if (!argv.empty()) {
        const std::string called = argv.front().substr(argv.front().find_last_of('/') + 1);
        const auto link = std::ranges::find(program.commands, called, &Command::link);
        if (!called.empty() && link != program.commands.end()) return link->run(argv.subspan(1));
        argv = argv.subspan(1);
    }
    if (argv.empty()) {
        std::fputs(usage(program).c_str(), stderr);
        return exit_usage;
    }
    if (asks_help(argv.front())) return run_help(argv.subspan(1), program);
    // Where there is such a command, it is known by the flag of other programs, too.
    const std::string name = argv.front() == "--version" ? "version" : argv.front();
    const Command* command = find(program.commands, name);
    if (command == nullptr) return refuse_unknown("command", argv.front(), program);
    return command->run(argv.subspan(1));
}

} // namespace

std::string usage(const Program& program) {
    std::size_t width = 12;
    CommandGroup all{.title = "commands"};
    for (const Command& command : program.commands) {
        width = std::max(width, command.name.size());
        all.names.push_back(command.name);
    }
    std::string out = format_text("usage: {} <command> [flags]\n", program.name);
    if (!program.examples.empty()) out += format_text("\nexamples:\n{}", program.examples);
    const std::span<const CommandGroup> ungrouped(&all, 1);
    for (const CommandGroup& group : program.groups.empty() ? ungrouped : program.groups) {
        std::string rows;
        for (const std::string_view name : group.names) {
            if (const Command* command = find(program.commands, name))
                rows += format_text("  {:<{}}  {}\n", name, width, command->summary);
        }
        if (!rows.empty()) out += format_text("\n{}:\n{}", group.title, rows);
    }
    return out + format_text(
                     "\nRun `{0} <command> --help` or `{0} help <command>` for its flags.\n{1}",
                     program.name, program.footer);
}

int run_umbrella(std::span<const std::string> argv, const Program& program) {
    PROMTACT_ASSERT(std::ranges::is_sorted(program.commands, {}, &Command::name));
    hold_standard_descriptors();
    const std::vector<std::string> errors = environment_errors();
    for (const std::string& problem : check_environment()) {
        const char* kind = std::ranges::count(errors, problem) > 0 ? "environment" : "warning";
        std::fputs(
            format_text("{}: {}: {}\n", program.name, kind, printable(problem)).c_str(), stderr);
    }
    if (!errors.empty()) return exit_usage;
    return flushed(program.name, dispatch(argv, program));
}

} // namespace promtact::harness
