// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <chrono>
#include <cstdio>
#include <optional>
#include <vector>

#include <promtact/base/error_text.hpp>
#include <promtact/base/host/job_limits.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/os/interrupt_guard.hpp>
#include <promtact/base/os/log.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/cli/fail.hpp>
#include <promtact/cli/word.hpp>
#include <promtact/sim/server.hpp>
#include <promtact/wire/identity.hpp>

#include "command_common_internal.hpp"
#include "serve_internal.hpp"

namespace promtact::sim {
namespace {

int exit_code_of(const Error& error) {
    switch (error.code) {
    case Errc::poisoned:
        return 1;
    case Errc::refused:
    case Errc::busy:
    case Errc::cancelled:
        return 3;
    case Errc::indeterminate:
        return 6;
    case Errc::io:
    case Errc::no_space:
    case Errc::corrupt:
        return 7;
    default:
        return exit_usage;
    }
}

int fail_with(const Tool& tool, const Error& error, std::optional<int> code = {}) {
    const std::string text = error.sys_errno == 0 ? error.context : describe(error);
    harness::print_lines(stderr, format_text("{}: {}\n", tool.program, text));
    return code.value_or(exit_code_of(error));
}

/// The flags that choose one node.
struct NodeFlags {
    void add_protocol(harness::FlagSet& flags, const Tool& tool) {
        std::vector<std::string> names;
        names.reserve(tool.protocols.size());
        for (const Protocol& one : tool.protocols)
            names.push_back(one.name);
        protocol = names.front();
        flags.choice("protocol", protocol, names, "protocol to run");
    }
    void add_all(harness::FlagSet& flags, const Tool& tool) {
        flags.text("c,config=FILE", options.cluster_file, "cluster file");
        flags.number("id", id, 1, wire::members_max, "node of the cluster file (required)");
        add_protocol(flags, tool);
    }
    /// As FlagSet::parse().
    std::optional<int>
    parse(harness::FlagSet& flags, const Tool& tool, std::span<const std::string> arguments) {
        if (const auto exit = flags.parse(arguments)) return exit;
        if (!flags.given("id")) return refuse(tool, "--id is required");
        options.id = static_cast<std::uint32_t>(id);
        return std::nullopt;
    }

    std::string protocol{};
    std::uint64_t id = 0;
    ServerOptions options{};
};

Result<Setting> setting_in(const std::string& word) {
    const std::size_t sign = word.find('=');
    if (sign != std::string::npos) {
        if (const auto value = parse_u64(word.substr(sign + 1)))
            return Setting{word.substr(0, sign), *value};
    }
    return Error{Errc::invalid_argument, 0, "--set needs NAME=NUMBER, not " + harness::shown(word)};
}

std::optional<StringMap::Input> input_in(const std::vector<std::string>& words) {
    const std::string& verb = words.at(0);
    if (verb == "read" && words.size() == 2) return {{Command::read, words[1]}};
    if (verb == "delete" && words.size() == 2) return {{Command::remove, words[1]}};
    if (verb == "write" && words.size() == 3) return {{Command::write, words[1], words[2]}};
    if (verb != "cas" || words.size() < 3) return std::nullopt;
    return {
        {Command::compare_and_set, words[1], words.back(),
         words.size() == 4 ? std::optional(words[2]) : std::nullopt}};
}

} // namespace

int run_init(const Tool& tool, std::span<const std::string> arguments) {
    NodeFlags node;
    harness::FlagSet flags(
        tool.program + " init", "Creates the data directory of a node that has never run.");
    node.add_all(flags, tool);
    flags.footer(footer(
        tool, {"init --id 1"},
        "  0  created\n  2  usage or a bad file\n  3  the directory is not empty\n"
        "  7  I/O error\n"));
    if (const auto exit = node.parse(flags, tool, arguments)) return *exit;
    const Result<void> made = Server::initialise(*find_protocol(tool, node.protocol), node.options);
    return made ? 0 : fail_with(tool, made.error());
}

int run_serve(const Tool& tool, std::span<const std::string> arguments) {
    NodeFlags node;
    std::vector<std::string> settings;
    harness::FlagSet flags(
        tool.program + " serve", "Runs one node with real files, timers and TCP, until a signal.");
    node.add_all(flags, tool);
    flags.texts("set=NAME=NUMBER", settings, "a setting of the node; may be repeated");
    flags.footer(footer(
        tool, {"serve --id 1"},
        "  0  stopped by a signal\n  1  a check failed, or a handler threw\n"
        "  2  usage or a bad file\n  3  the data directory is not this node's, or is in use\n"
        "  7  I/O error\n"));
    if (const auto exit = node.parse(flags, tool, arguments)) return *exit;
    for (const std::string& word : settings) {
        Result<Setting> setting = setting_in(word);
        if (!setting) return fail_with(tool, setting.error());
        node.options.settings.push_back(*std::move(setting));
    }
    raise_descriptor_limit(); // each client and each asynchronous sync takes one
    const InterruptGuard signals;
    Result<Server> server = Server::start(*find_protocol(tool, node.protocol), node.options);
    if (!server) return fail_with(tool, server.error());
    log_event(LogLevel::info, "serving", {{"node", node.id}, {"protocol", node.protocol}});
    for (;;) {
        if (InterruptGuard::seen()) server->stop();
        const Result<bool> running = server->wait(std::chrono::milliseconds(100));
        if (!running)
            return fail_with(tool, running.error(), running.error().sys_errno != 0 ? 7 : 1);
        if (!*running) return 0;
    }
}

int run_client(const Tool& tool, std::span<const std::string> arguments) {
    constexpr std::string_view requests =
        "read KEY, write KEY VALUE, cas KEY [OLD] NEW or delete KEY";
    std::string file = ServerOptions().cluster_file;
    std::uint64_t first = 1;
    bool json = false;
    std::vector<std::string> words;
    harness::FlagSet flags(tool.program + " client", "Sends one request to the served nodes.");
    flags.text("c,config=FILE", file, "cluster file");
    flags.number("node", first, 1, wire::members_max, "node to try first");
    flags.flag("json", json, "print the reply as JSON");
    flags.positionals("REQUEST", words, 1, 4, requests);
    flags.footer(footer(
        tool, {"client write 1 42", "client read 1", "client write -- key -value"},
        "  0  done\n  2  usage or a bad file\n  3  no such key, no swap, or rejected\n"
        "  4  no node was reached\n  6  the outcome is unknown\n"));
    if (const auto exit = flags.parse(arguments)) return *exit;
    const std::optional<StringMap::Input> input = input_in(words);
    if (!input) return refuse(tool, format_text("a request is {}", requests));
    Result<Client> client = Client::open(file, static_cast<std::uint32_t>(first));
    if (!client) return fail_with(tool, client.error(), exit_usage);
    const Result<StringMap::Output> output = client->call(*input);
    if (!output) {
        const Error& error = output.error();
        return fail_with(tool, error, error.code == Errc::not_found ? 4 : exit_code_of(error));
    }
    const bool reads = input->command == Command::read;
    const bool missed =
        reads ? !output->value : input->command == Command::compare_and_set && !output->swapped;
    const std::string status = missed ? (reads ? "absent" : "mismatch") : "ok";
    if (json) {
        std::puts(
            format_text(
                R"({{"status":"{}","value":{}}})", status, detail::JsonText(output->value).text)
                .c_str());
    } else if (missed) {
        refuse(tool, reads ? "no such key" : "the key has another value");
    } else {
        harness::print_lines(stdout, (reads ? *output->value : status) + "\n");
    }
    return missed ? 3 : 0;
}

int run_node(const Tool& tool, std::span<const std::string> arguments) {
    NodeFlags node;
    harness::FlagSet flags(tool.program + " node", "Runs one node for `promtact chaos`.");
    node.add_protocol(flags, tool);
    flags.footer(footer(tool, {"node"}, "  2  usage, or chaos has not started it\n"));
    if (const auto exit = flags.parse(arguments)) return *exit;
    const Protocol& protocol = *find_protocol(tool, node.protocol);
    return protocol.serve ? protocol.serve() : refuse(tool, protocol.name + " is not a sim::Node");
}

} // namespace promtact::sim
