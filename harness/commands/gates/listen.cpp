// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// promtact gates listen

#include <promtact/base/clock.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/os/env.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/cli/fail.hpp>
#include <promtact/cli/long_run.hpp>
#include <promtact/peer/listener.hpp>

#include "gates_text.hpp"
#include "peer.hpp"

namespace promtact::harness {
namespace gates_listen {
namespace {

constexpr std::string_view footer =
    R"(It binds that one address, for TCP and UDP, and answers only clients that know its token. The
token is random unless PROMTACT_TOKEN holds one, so several listeners can share it.

examples:
  promtact gates listen --address 10.0.0.2
  promtact gates listen --address [fd00::2]:7420 --duration 4h

exit codes:
  0   its lifetime ended, or SIGINT or SIGTERM
  1   the address cannot be bound
  2   bad flag, address or token
)";

} // namespace
} // namespace gates_listen

int run_gates_listen(std::span<const std::string> arguments) {
    gates::ListenerOptions options{.token = environment_value("PROMTACT_TOKEN").value_or("")};
    std::string lifetime = "1h";
    FlagSet flags(
        "promtact gates listen", "Answers `gates --peer` and `gates plug-pull` of other hosts.");
    flags.text(
        "address=ADDRESS", options.address, "HOST or HOST:PORT of this host; default port: 7420");
    flags.text("duration,lifetime=DURATION", lifetime, "exit after this time, at most 24h");
    flags.footer(gates_listen::footer);
    if (const std::optional<int> code = flags.parse(arguments)) return *code;
    if (options.address.empty()) return fail("gates listen", "--address is required", 2);
    const auto parsed = parse_duration(lifetime);
    if (!parsed) return fail("gates listen", "--lifetime: " + parsed.error().context, 2);
    if (parsed->count() == 0 || *parsed > std::chrono::hours{24})
        return fail("gates listen", "--lifetime must be greater than 0 and at most 24h", 2);
    options.lifetime = *parsed;

    const InterruptGuard guard;
    Result<gates::Listener> listener = gates::Listener::open(options);
    if (!listener) {
        return fail(
            "gates listen", describe(listener.error()), listener.error().sys_errno == 0 ? 2 : 1);
    }
    const gates::Peer peer = listener->peer();
    if (!print_text(format_text(
            "listening on {0} (TCP and UDP) for {2}\ntoken {1}\non the host to test:\n"
            "  PROMTACT_TOKEN={1} promtact gates --peer {0}\n",
            peer.address, peer.token, lifetime)))
        return fail("gates listen", "cannot write to stdout", 1);
    listener->serve(&InterruptGuard::seen, [](std::string_view line) {
        print_text(format_text("{} {}\n", format_utc(unix_seconds_now()), line));
    });
    return 0;
}

} // namespace promtact::harness
