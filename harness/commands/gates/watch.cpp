// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// promtact gates watch
#include <algorithm>
#include <cerrno>
#include <cstdio>

#include <promtact/base/clock.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/host/kernel_text.hpp>
#include <promtact/base/os/env.hpp>
#include <promtact/cli/fail.hpp>
#include <promtact/cli/flags.hpp>
#include <promtact/cli/long_run.hpp>
#include <promtact/cli/outputs.hpp>
#include <promtact/watch/watch.hpp>

#include "full_verbs.hpp"
#include "gates_text.hpp"
#include "profile.hpp"

namespace promtact::harness {
namespace gates_watch {
namespace {

constexpr std::string_view footer =
    R"help(It prints each stall with its cause. It ends after --duration, on SIGINT or SIGTERM, or
with the process of --pid. Tracing needs root and Linux 6.1; without it, causes are only estimated.
With --probe, stalls are a warning, and only a hang fails a server that answers: a disk that
completes nothing, a frozen file system or a stopped process. Let a probe read its password from a
file, because sudo logs both the flags and the variables that you give it.

examples:
  sudo "$(command -v promtact)" gates watch --pid 812 --duration 10m
  sudo "$(command -v promtact)" gates watch --unit redis --probe 'redis-cli -e get probe'
  sudo "$(command -v promtact)" gates watch --unit consul --for consul --metrics 127.0.0.1:9420

exit codes:
  0   the server answered each probe in time and did not hang; without one, it kept the limits
  1   it did not, there was too little to tell, a call failed, or a process crashed
  2   bad flag, server, probe, address or output file
  7   the summary or the page could not be written
  77  not everything could be timed
)help";

void notice(const std::string& line) {
    print_text(line + "\n", stderr);
}

Result<std::chrono::nanoseconds> positive(const std::string& flag, const std::string& text) {
    const auto parsed = parse_duration(text);
    if (!parsed) return bad_flag(flag + ": " + parsed.error().context);
    if (parsed->count() > 0) return *parsed;
    return bad_flag(flag + " must be greater than 0");
}

struct ProbeFlags {
    std::string timeout{};
    std::string interval{};

    void add_to(FlagSet& flags, gates::WatchOptions& options) {
        flags.text(
            "probe=COMMAND", options.probe,
            "a shell command or an http:// URL that tests the server; default: PROMTACT_PROBE");
        flags.text(
            "probe-timeout=DURATION", timeout,
            "a slower probe is an outage; default: the election timeout");
        flags.text(
            "probe-interval=DURATION", interval,
            "the rest between probes; default: half the timeout");
        flags.text(
            "probe-user=USER", options.probe_user,
            "who runs it; default: the server's user, if root runs the watch");
    }

    static Result<std::chrono::nanoseconds>
    time_of(const std::string& flag, const std::string& text) {
        if (text.empty()) return std::chrono::nanoseconds{};
        PROMTACT_TRY_ASSIGN(const std::chrono::nanoseconds time, positive(flag, text));
        if (time >= std::chrono::milliseconds{10} && time <= std::chrono::minutes{10}) return time;
        return bad_flag(flag + " must be between 10ms and 10m");
    }

    Result<void> apply_to(gates::WatchOptions& options) const {
        if (options.probe.empty()) options.probe = environment_value("PROMTACT_PROBE").value_or("");
        if (options.probe.empty() && !(timeout + interval + options.probe_user).empty())
            return bad_flag("--probe-timeout, --probe-interval and --probe-user need --probe");
        PROMTACT_TRY_ASSIGN(options.probe_timeout, time_of("--probe-timeout", timeout));
        PROMTACT_TRY_ASSIGN(options.probe_interval, time_of("--probe-interval", interval));
        return {};
    }
};

bool is_probe_flag(std::string_view word) {
    word = word.substr(0, word.find('='));
    return word == "--probe" || word == "-probe";
}

// `ps` shows a process's arguments to every user, and journald stores them with each line.
void blank_probe_argument() {
    std::string line = read_kernel_file("/proc/self/cmdline").value_or("");
    char* word = program_invocation_name; // argv[0], which the other arguments follow
    bool is_value = false;
    // Under an emulator or an explicit loader, the two differ.
    for (std::size_t at = 0; at < line.size() && std::string_view(&line[at]) == word;) {
        const std::string_view text(&line[at]);
        const bool is_flag = !is_value && is_probe_flag(text);
        const std::size_t value_at = is_flag ? text.find('=') + 1 : 0;
        if (is_value || value_at > 0) std::fill(word + value_at, word + text.size(), 'x');
        is_value = is_flag && value_at == 0;
        word += text.size() + 1;
        at += text.size() + 1;
    }
}

// The parser quotes the word that it refuses, which may be a part of a probe that lacks its quotes.
std::optional<int> parse_discreetly(FlagSet& flags, std::span<const std::string> arguments) {
    if (std::ranges::none_of(arguments, is_probe_flag)) return flags.parse(arguments);
    blank_probe_argument();
    const FlagSet::Outcome outcome = flags.evaluate(arguments);
    print_text(outcome.out, stdout);
    if (outcome.err.empty()) return outcome.exit;
    return fail(
        "gates watch",
        "an argument is wrong, and is not shown because it may belong to the probe; give --probe "
        "one quoted word that is not empty, or leave it out to see the error",
        2);
}

int run(gates::WatchOptions options, const std::string& html, bool json) {
    Output page{html, is_report_page};
    if (html.empty()) {
        page.path = "promtact-watch-" +
                    (options.pid == 0 ? "" : std::to_string(options.pid) + "-") +
                    format_utc_compact(unix_seconds_now()) + ".html";
    }
    const Result<void> writable = check_outputs({page});
    if (!writable && !html.empty()) return fail("gates watch", describe(writable.error()), 2);
    if (!writable) notice("there will be no page without --html: " + describe(writable.error()));

    const InterruptGuard guard;
    bool printed = true;
    options.interrupted = [&] { return InterruptGuard::seen() || !printed; };
    options.on_notice = notice;
    options.on_stall = [&](const std::string& line) {
        printed = print_text(line + "\n", json ? stderr : stdout) && printed;
    };
    const Result<gates::WatchReport> report = gates::watch_server(options);
    if (!report) return fail("gates watch", describe(report.error()), 2);
    // The summary comes first, because the page may go to the very disk that hangs.
    printed = print_text(json ? report->json : report->text, stdout) && printed;
    if (writable) {
        const Result<void> written = replace_output(page, report->html);
        if (!written) return fail("gates watch", describe(written.error()), 7);
        notice("page: " + page.path.string());
    }
    return printed ? report->exit_code : fail("gates watch", "cannot write the output", 7);
}

} // namespace
} // namespace gates_watch

int run_gates_watch(std::span<const std::string> arguments) {
    gates::WatchOptions options;
    std::uint64_t pid = 0;
    std::string duration;
    std::string slow;
    ProfileFlags system;
    std::string html;
    bool json = false;
    FlagSet flags("promtact gates watch", "Says why a running server stalls.");
    flags.number("pid=PID", pid, 1, 1U << 22, "the server; its descendants count too");
    flags.text("unit=NAME", options.unit, "or its systemd unit, which is followed across restarts");
    flags.text("cgroup=PATH", options.cgroup, "or its cgroup, which is followed too");
    system.add_timing_to(flags);
    flags.text("duration=DURATION", duration, "end after this time");
    flags.text(
        "slow=DURATION", slow, "a sync that takes this long is a stall; default: 10ms for etcd");
    gates_watch::ProbeFlags probe;
    probe.add_to(flags, options);
    flags.text("metrics=ADDRESS", options.metrics_address, "serve Prometheus metrics on HOST:PORT");
    flags.text("html=FILE", html, "the page; default: promtact-watch-PID-TIME.html");
    flags.flag("json", json, "print the summary as JSON, and the stalls on stderr");
    flags.footer(gates_watch::footer);
    if (const auto code = gates_watch::parse_discreetly(flags, arguments)) return *code;
    if (const auto applied = probe.apply_to(options); !applied)
        return fail("gates watch", applied.error().context, 2);
    const int selected = int{pid != 0} + int{!options.unit.empty()} + int{!options.cgroup.empty()};
    if (selected == 0) return fail("gates watch", "--unit, --cgroup or --pid is required", 2);
    if (selected > 1) return fail("gates watch", "give only one of --unit, --cgroup and --pid", 2);
    options.pid = static_cast<std::uint32_t>(pid);
    const Result<gates::Profile> profile = system.profile();
    if (!profile) return fail("gates watch", profile.error().context, 2);
    options.profile = *profile;
    options.slow = std::chrono::nanoseconds(profile->sync_p99_ns);
    if (!slow.empty()) {
        const auto threshold = gates_watch::positive("--slow", slow);
        if (!threshold) return fail("gates watch", threshold.error().context, 2);
        if (*threshold > std::chrono::minutes{1})
            return fail("gates watch", "--slow must be at most 1m", 2);
        options.slow = *threshold;
    }
    if (!duration.empty()) {
        const auto length = gates_watch::positive("--duration", duration);
        if (!length) return fail("gates watch", length.error().context, 2);
        options.duration = *length;
    }
    return gates_watch::run(std::move(options), html, json);
}

} // namespace promtact::harness
