// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// promtact gates plug-pull
#include <array>
#include <cerrno>
#include <filesystem>
#include <system_error>

#include <fcntl.h>
#include <unistd.h>

#include <promtact/base/durations.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/process.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/catalog/plug_pull.hpp>
#include <promtact/cli/command.hpp>
#include <promtact/cli/fail.hpp>
#include <promtact/cli/long_run.hpp>
#include <promtact/cli/word.hpp>
#include <promtact/gates/format.hpp>

#include "gates_text.hpp"
#include "peer.hpp"

namespace promtact::harness {
namespace gates_plug_pull {
namespace {

constexpr std::string_view summary =
    R"(Tests whether a disk keeps acknowledged writes when it loses power. You cut the power.

)";

constexpr std::string_view examples = R"(examples:
  export PROMTACT_TOKEN=TOKEN
  promtact gates plug-pull write --directory /var/lib/data --peer 10.0.0.2
  promtact gates plug-pull verify --directory /var/lib/data --peer 10.0.0.2

)";

constexpr std::string_view usage = R"(usage:
  promtact gates plug-pull write [flags]    write blocks, and report each to a listener's ledger
  promtact gates plug-pull verify [flags]   after the cut, compare the disk with that ledger

)";

constexpr std::string_view footer =
    R"(The listener, `promtact gates listen`, must run on a host that keeps its power.

exit codes:
  0   verify: the power was cut, and every acknowledged block is intact
  1   verify: fail, vacuous or error; write: it ended, so this host kept its power
  2   bad flag or a missing directory
)";

// The flags that both verbs have.
struct Target {
    PeerFlags listener{};
    std::string directory{};

    void add_to(FlagSet& flags) {
        flags.text("directory=DIR", directory, "directory on the disk to test");
        listener.add_to(flags);
        flags.footer(format_text("{}{}", examples, footer));
    }
    [[nodiscard]] Result<gates::Peer> peer() const {
        if (directory.empty() || listener.addresses.size() != 1)
            return bad_flag("--directory and one --peer are required");
        if (file_kind(directory) != FileKind::directory)
            return bad_flag("--directory: " + directory + " is not a directory");
        PROMTACT_TRY_ASSIGN(const auto peers, listener.peers());
        return peers.front();
    }
};

// In a session of its own, so that what ends or stops the writer does not reach it.
Result<UniqueFd> start_witness(const std::filesystem::path& directory) {
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC | O_NONBLOCK) != 0) return Error::from_errno(errno, "pipe2");
    const UniqueFd reader(ends[0]);
    UniqueFd writer(ends[1]);
    PROMTACT_TRY_ASSIGN(
        process::Process witness,
        process::Process::start(
            {.argv = {"promtact", "gates", "plug-pull", "witness", directory},
             .program = process::this_program(),
             .directory = "/",
             .input = format_text("/proc/self/fd/{}", reader.get()),
             .log = "/dev/null",
             .detached = true}));
    witness.release();
    return writer;
}

int write_blocks(std::span<const std::string> arguments) {
    Target target;
    std::string duration = "30m";
    FlagSet flags(
        "promtact gates plug-pull write", "Writes to a 32 MiB file until the power is cut.");
    target.add_to(flags);
    flags.text("duration=DURATION", duration, "give up if the power is still on after this time");
    if (const std::optional<int> code = flags.parse(arguments)) return *code;
    const Result<gates::Peer> peer = target.peer();
    if (!peer) return fail("gates plug-pull", peer.error().context, 2);
    const auto limit = parse_duration(duration);
    if (!limit) return fail("gates plug-pull", "--duration: " + limit.error().context, 2);
    if (limit->count() == 0 || *limit > std::chrono::hours{24})
        return fail("gates plug-pull", "--duration must be greater than 0 and at most 24h", 2);

    std::error_code ignored;
    const std::filesystem::path directory = std::filesystem::absolute(target.directory, ignored);
    const Result<UniqueFd> witness = start_witness(directory);
    if (!witness) return fail("gates plug-pull", printable(describe(witness.error())), 1);
    const InterruptGuard guard;
    const Result<std::uint64_t> blocks = gates::write_plug_pull(
        {.peer = *peer,
         .directory = directory,
         .duration = *limit,
         .witness = witness->get(),
         .stop = &InterruptGuard::seen,
         .log = [](std::string_view line) { complain("gates plug-pull", printable(line)); }});
    if (!blocks) return fail("gates plug-pull", printable(describe(blocks.error())), 1);
    return fail(
        "gates plug-pull",
        "stopped after " + gates::grouped(*blocks) + " blocks without a power cut", 1);
}

int verify_blocks(std::span<const std::string> arguments) {
    Target target;
    std::string forwarded;
    bool json = false;
    FlagSet flags(
        "promtact gates plug-pull verify",
        "Runs the gate plug_pull, and removes the writer's files if it passes.");
    target.add_to(flags);
    flags.text("out=DIR", forwarded, "as for `promtact gates run`");
    flags.text("host=NAME", forwarded, "as for `promtact gates run`");
    flags.flag("json", json, "print one JSON object instead of lines");
    if (const std::optional<int> code = flags.parse(arguments)) return *code;
    const Result<gates::Peer> peer = target.peer();
    if (!peer) return fail("gates plug-pull", peer.error().context, 2);

    std::vector<std::string> words{"run", "plug_pull"};
    words.insert(words.end(), arguments.begin(), arguments.end());
    if (const int code = run_gates(words); code != 0) return code;
    if (const Result<void> cleared = gates::clear_plug_pull(*peer, target.directory); !cleared)
        complain("gates plug-pull", "warning: " + describe(cleared.error()));
    return 0;
}

} // namespace
} // namespace gates_plug_pull

int run_gates_plug_pull(std::span<const std::string> arguments) {
    const std::string verb = arguments.empty() ? "" : arguments.front();
    if (verb == "write") return gates_plug_pull::write_blocks(arguments.subspan(1));
    if (verb == "verify") return gates_plug_pull::verify_blocks(arguments.subspan(1));
    if (verb == "witness" && arguments.size() == 2) { // started by `write`
        gates::witness_plug_pull(STDIN_FILENO, arguments[1]);
        return 0;
    }
    if (verb != "help" && verb != "-h" && verb != "-help" && verb != "--help")
        return fail("gates plug-pull", "needs the verb write or verify; -h explains both", 2);
    const std::string text = format_text(
        "{}{}{}{}", gates_plug_pull::summary, gates_plug_pull::examples, gates_plug_pull::usage,
        gates_plug_pull::footer);
    return print_text(text) ? 0 : 1;
}

} // namespace promtact::harness
