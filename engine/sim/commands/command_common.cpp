// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <filesystem>

#include <unistd.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/shell_word.hpp>
#include <promtact/scenario/read_scenario.hpp>
#include <promtact/sim/crash.hpp>

#include "command_common_internal.hpp"
#include "program/program_internal.hpp"
#include "run/crash_handler_internal.hpp"
#include "run/crash_probe_internal.hpp"
#include "run/step_watch_internal.hpp"

namespace promtact::sim {
namespace {

/// What `promtact chaos` would run for a scenario's "cluster".
enum class Servers : std::uint8_t { none, promtactd, own };

Servers servers_of(const std::string& path) {
    const auto text = read_text_file(path, Bytes{16U << 20});
    if (!text) return Servers::none;
    JsonProblems problems;
    const auto root = parse_json(*text, problems, {.bytes_max = text->size()});
    const JsonValue* cluster = root ? root->find("cluster") : nullptr;
    if (cluster == nullptr) return Servers::none;
    for (const std::string_view key : {"command", "roles", "root"})
        if (cluster->find(key) != nullptr) return Servers::own;
    return Servers::promtactd;
}

} // namespace

int refuse(const Tool& tool, const std::string& text) {
    std::fputs(format_text("{}: {}\n", tool.program, text).c_str(), stderr);
    return exit_usage;
}
int refuse(const Tool& tool, const Error& error) {
    const bool says_all = error.sys_errno == 0 && !error.context.empty();
    const std::string text = says_all ? error.context : describe(error);
    if (error.code != Errc::unsupported) return refuse(tool, text);
    std::fputs(format_text("{}: unsupported: {}\n", tool.program, text).c_str(), stderr);
    return exit_unsupported;
}

int exit_or_refuse(const Tool& tool, const Result<int>& exit) {
    return exit ? *exit : refuse(tool, exit.error());
}

Error usage_error(std::string text) {
    return {Errc::invalid_argument, 0, std::move(text)};
}

Result<void> make_corpus(const std::string& path) {
    if (path.empty()) return {};
    std::error_code failed;
    std::filesystem::create_directories(path, failed);
    if (!failed && ::access(path.c_str(), W_OK) != 0) failed.assign(errno, std::generic_category());
    if (failed) return Error::from_errno(failed.value(), "--corpus " + path);
    return {};
}

int reporting_crashes(
    const Tool& tool, const std::function<int(const Tool&)>& command,
    const std::function<int(int)>& finish) {
    const auto end = [&](int code) { return finish ? finish(code) : code; };
    const auto repeat = [&] {
        Tool safe = tool;
        for (Protocol& protocol : safe.protocols)
            protocol = isolated(protocol);
        const std::uint64_t before = crashes_probed();
        const int code = command(safe);
        if (crashes_probed() > before) return code;
        std::fflush(stdout);
        refuse(
            tool, "error: the first attempt crashed, but repeating it did not; the protocol is not "
                  "deterministic");
        return exit_of(engine::Verdict::error);
    };
    return with_fallback([&] { return end(command(tool)); }, [&] { return end(repeat()); });
}

namespace {

std::string words_after_program;

std::string program_path(const Tool& tool) {
    std::error_code failed;
    const std::filesystem::path self = std::filesystem::read_symlink("/proc/self/exe", failed);
    if (failed || self.filename() != tool.program) return shell_word(tool.program);
    const std::filesystem::path near = std::filesystem::proximate(self, failed);
    const bool below = !failed && near.begin()->string() != "..";
    if (!below) return shell_word(self.string());
    return shell_word(near.has_parent_path() ? near.string() : "./" + near.string());
}

} // namespace

std::string called(const Tool& tool) {
    return program_path(tool) + words_after_program;
}

void call_with(std::string words) {
    words_after_program = std::move(words);
}

std::string
footer(const Tool& tool, const std::vector<std::string>& examples, std::string_view exits) {
    std::string text = "examples:\n";
    for (const std::string& example : examples)
        text += "  " + tool.program + " " + example + "\n";
    return text + "\nexit codes:\n" + std::string(exits);
}

void add_protocol_flag(harness::FlagSet& flags, const Tool& tool, std::string& name) {
    if (tool.protocols.size() < 2) {
        name = tool.protocols.front().name;
        return;
    }
    std::vector<std::string> names;
    names.reserve(tool.protocols.size());
    for (const Protocol& protocol : tool.protocols)
        names.push_back(protocol.name);
    flags.choice(
        "protocol", name, names, "protocol to run (default: the scenario's, or the first)");
}
void add_step_seconds_flag(harness::FlagSet& flags, std::uint64_t& seconds) {
    flags.duration(
        "step-timeout", seconds, std::chrono::seconds{1}, 0, 86'400,
        "time limit per step; 0: none");
}
const Protocol* find_protocol(const Tool& tool, const std::string& name) {
    for (const Protocol& protocol : tool.protocols)
        if (protocol.name == name) return &protocol;
    return nullptr;
}

std::string unknown_protocol(const Tool& tool, const std::string& name) {
    if (name.starts_with(program::name_prefix) && tool.command_suffix.empty()) {
        return "\"" + name +
               "\" is a node program; end the command line with -- and the command that runs it";
    }
    if (name == "multipaxos") {
        return "the program `multipaxos` runs this protocol: build examples/multipaxos, and give "
               "it the same arguments";
    }
    return format_text(
        "this program does not know the protocol \"{}\", but {}", name,
        strings::joined(tool.protocols, ", ", &Protocol::name));
}

std::string cluster_note(const std::string& path, const std::string& protocol) {
    if (servers_of(path) == Servers::none) return {};
    return "the verdict is about the simulated protocol " + protocol +
           "; the servers under \"cluster\" did not run, and need `promtact chaos`";
}

Result<Scenario> scenario_for(
    const Tool& tool, std::string& name, const std::string& path, const std::string& seed,
    std::uint64_t step_seconds, LookedFor goals, Roles roles) {
    PROMTACT_TRY_ASSIGN(Scenario scenario, scenario::load_scenario(path));
    if (name.empty() && scenario.protocol.empty() && servers_of(path) == Servers::own) {
        return usage_error(format_text(
            "{}: the simulator cannot run the servers under \"cluster\"; test them with "
            "`promtact chaos -c {} --search`, or say what to simulate with --protocol or -- "
            "COMMAND",
            path, shell_word(path)));
    }
    if (name.empty()) {
        name = scenario.protocol.empty() ? tool.protocols.front().name : scenario.protocol;
        if (find_protocol(tool, name) == nullptr) {
            const char* hint =
                name.starts_with(program::name_prefix) ? "" : "; --protocol names another";
            return usage_error(path + ": " + unknown_protocol(tool, name) + hint);
        }
    }
    const Protocol& protocol = *find_protocol(tool, name);
    if (protocol.warn) protocol.warn();
    if (scenario.name.empty()) scenario.name = path;
    if (!seed.empty()) {
        const std::uint64_t own = scenario.seed;
        PROMTACT_TRY_ASSIGN(scenario.seed, parse_seed(seed));
        if (scenario.seed != own) scenario.expect.trace.reset(); // that of another run
    }
    const StepWatch watch(static_cast<unsigned>(step_seconds));
    const std::string problems = scenario_problems(protocol, scenario, path, goals);
    if (!problems.empty()) return Error{Errc::invalid_argument, 0, problems};
    Case run{.scenario = std::move(scenario)};
    if (roles == Roles::resolve && goals == LookedFor::by_runs) aim_faults(protocol, run);
    return std::move(run.scenario);
}

} // namespace promtact::sim
