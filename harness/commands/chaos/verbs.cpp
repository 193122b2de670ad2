// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The commands that talk to a running link or cluster.
#include <algorithm>
#include <cerrno>
#include <csignal>

#include <sched.h>
#include <unistd.h>

#include <promtact/base/error_text.hpp>
#include <promtact/chaos/live.hpp>
#include <promtact/cli/fail.hpp>

#include "chaos.hpp"

namespace promtact::harness {
namespace chaos_verbs {
namespace {

constexpr std::string_view set_footer = R"(examples:
  promtact chaos set --cut --port 6379
  promtact chaos set --reject --port 5432
  promtact chaos set --cut --direction replies --port 5432
  promtact chaos set --cut-after 100 --port 5432
  promtact chaos set --run 4242 --delay 100ms --jitter 20ms
  promtact chaos set --cut --from leader
  promtact chaos set --loss 10 --from 1,2 --to clients

A fault replaces the one of its kind on the same ports or nodes, and the value 0 ends it.
In a cluster, --delay, --loss and --rate act on each packet from --from to --to.
)";

constexpr std::string_view heal_footer = R"(examples:
  promtact chaos heal
  promtact chaos heal --run 4242 --port 6379

Without --port, --from or --to, every network fault ends, also those with which the run began.
)";

constexpr std::string_view peer_footer = R"(examples:
  promtact chaos peer -- iperf3 --server --daemon

Once the command has started, its exit code is returned.
)";

constexpr std::string_view exit_codes = R"(Guide: docs/chaos/link.md

exit codes:
  0    done
  1    error
  2    bad usage
  3    the run belongs to another user
  4    no such run
  5    no node fits at the moment, as during an election
  6    no answer within 60 s
  77   unsupported or denied
)";

int fail_verb(const Error& error) {
    const std::map<Errc, int> codes{
        {Errc::invalid_argument, 2}, {Errc::refused, 3},      {Errc::not_found, 4}, {Errc::busy, 5},
        {Errc::timeout, 6},          {Errc::unsupported, 77}, {Errc::denied, 77}};
    return fail("chaos", error, codes.contains(error.code) ? codes.at(error.code) : 1);
}

void add_common(FlagSet& flags, std::uint64_t& run, std::string_view footer) {
    constexpr std::uint64_t pid_max = 1U << 22;
    flags.number("run", run, 0, pid_max, "from outside a run: the number that it printed");
    flags.footer(std::string(footer).append(exit_codes));
}

int change(bool heal, std::span<const std::string> arguments) {
    std::uint64_t run = 0;
    ChaosFaultFlags faults;
    FlagSet flags(
        heal ? "promtact chaos heal" : "promtact chaos set",
        heal ? "End network faults of a running link or cluster."
             : "Put a network fault in force on a running link or cluster.");
    if (!heal) faults.add_faults(flags, "");
    faults.add_ports(flags);
    faults.add(flags, "from=NODES", "cluster: the senders, or one side of a cut, such as 1,2");
    faults.add(flags, "to=NODES", "cluster: the receivers, or the other side, such as clients");
    add_common(flags, run, heal ? heal_footer : set_footer);
    if (const auto exit = flags.parse(arguments)) return *exit;
    const auto now = (heal ? chaos::heal_faults : chaos::set_faults)(run, faults.given());
    if (!now) return fail_verb(now.error());
    print_lines(stdout, *now);
    return 0;
}

int mark(bool begin, std::span<const std::string> arguments) {
    FlagSet flags(
        begin ? "promtact chaos begin" : "promtact chaos end",
        begin ? "From a test: a search may break the connections at the requests that follow."
              : "From a test: a search spares the requests that follow.");
    flags.footer(
        "Outside of a search and its reruns, it does nothing.\nGuide: docs/chaos/link.md\n");
    if (const auto exit = flags.parse(arguments)) return *exit;
    const Result<void> marked = chaos::mark_faults(begin);
    return marked ? 0 : fail_verb(marked.error());
}

// The process becomes the command, so that its caller can signal it and wait for it.
int peer(std::span<const std::string> arguments) {
    std::uint64_t run = 0;
    FlagSet flags("promtact chaos peer", "Run a command at 192.0.2.2, the far end of a link.");
    add_common(flags, run, peer_footer);
    const auto dashes = std::ranges::find(arguments, "--");
    std::vector<std::string> command(dashes + (dashes == arguments.end() ? 0 : 1), arguments.end());
    flags.trailing_command(command);
    if (const auto exit = flags.parse({arguments.begin(), dashes})) return *exit;
    if (command.empty()) return fail_verb({Errc::invalid_argument, 0, "a command must follow --"});
    const Result<UniqueFd> where = chaos::open_peer(run);
    if (!where) return fail_verb(where.error());
    if (::setns(where->get(), CLONE_NEWNET) != 0) {
        return fail_verb(
            Error::from_errno(errno, "enter the peer's namespace: needs CAP_SYS_ADMIN"));
    }
    std::vector<char*> words(command.size() + 1);
    std::ranges::transform(command, words.begin(), [](std::string& word) { return word.data(); });
    static_cast<void>(std::signal(SIGXFSZ, SIG_DFL)); // main() ignores it
    ::execvp(words[0], words.data());
    const int cause = errno;
    return fail_verb(
        {Errc::invalid_argument, 0, describe(Error::from_errno(cause, "run " + command[0]))});
}

} // namespace
} // namespace chaos_verbs

std::optional<int> run_chaos_verb(std::span<const std::string> arguments) {
    if (arguments.empty()) return std::nullopt;
    const std::string& verb = arguments[0];
    if (verb == "peer") return chaos_verbs::peer(arguments.subspan(1));
    if (verb == "begin" || verb == "end")
        return chaos_verbs::mark(verb == "begin", arguments.subspan(1));
    if (verb != "set" && verb != "heal") return std::nullopt;
    return chaos_verbs::change(verb == "heal", arguments.subspan(1));
}

} // namespace promtact::harness
