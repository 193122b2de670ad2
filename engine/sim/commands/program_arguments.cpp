// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <utility>

#include <promtact/base/os/process.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/shell_word.hpp>

#include "command_common_internal.hpp"
#include "program_arguments_internal.hpp"
#include "report/report_internal.hpp"

namespace promtact::sim {
namespace {

/// `--` also ends the flags, as in `replay -- -case.json`.
bool is_input_path(const std::string& word) {
    if (word.ends_with(".json")) return true;
    if (process::find_program(word) && word.find('/') == std::string::npos) return false;
    std::error_code ignored;
    if (std::filesystem::is_directory(word, ignored)) return true;
    char first = 0;
    return std::filesystem::is_regular_file(word, ignored) && std::ifstream(word) >> first &&
           first == '{';
}

} // namespace

ProgramArguments::ProgramArguments(std::span<const std::string> arguments)
    : own_(arguments.begin(), arguments.end()) {
    const auto dashes = std::ranges::find(own_, "--");
    if (own_.end() - dashes < 2 || is_input_path(dashes[1])) return;
    options_.argv.assign(dashes + 1, own_.end());
    own_.erase(dashes, own_.end());
}

void ProgramArguments::define(harness::FlagSet& set, bool one_run) {
    set.trailing_command(options_.argv);
    set.duration(
        "event-timeout", options_.event_seconds, std::chrono::seconds{1}, 0, 86'400,
        "with -- COMMAND (docs/simulate/protocol.md): time limit per event; 0: none");
    set.flag(
        "fresh-processes", options_.fresh_processes,
        "with -- COMMAND: start a new process for each start of a node");
    if (one_run)
        set.flag("show-stderr", options_.show_stderr, "with -- COMMAND: print what the nodes log");
}

Result<Tool> ProgramArguments::tool(const Tool& built_in, std::string* protocol) const {
    std::string suffix;
    if (options_.event_seconds != program::Options{}.event_seconds)
        suffix += format_text(" --event-timeout {}s", options_.event_seconds);
    if (options_.fresh_processes) suffix += " --fresh-processes";
    if (!given()) {
        if (suffix.empty() && !options_.show_stderr) return built_in;
        return usage_error("--event-timeout, --fresh-processes and --show-stderr need -- COMMAND");
    }
    // With one protocol there is no such flag, and its name is filled in.
    if (protocol != nullptr && !protocol->empty() && built_in.protocols.size() > 1)
        return usage_error("--protocol and -- COMMAND exclude each other");
    suffix += " --";
    for (const std::string& word : options_.argv)
        suffix += " " + shell_word(word);
    PROMTACT_TRY_ASSIGN(Protocol nodes, program::protocol_of(options_));
    if (protocol != nullptr) *protocol = nodes.name;
    return Tool{built_in.program, {std::move(nodes)}, std::move(suffix)};
}

} // namespace promtact::sim
