// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// promtact gates watch
#include "commands/gates_watch.hpp"

#include <cstdio>

#include <promtact/base/clock.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/gates/watch.hpp>
#include <promtact/harness/flags.hpp>
#include <promtact/harness/long_run.hpp>
#include <promtact/harness/outputs.hpp>

namespace promtact::harness {
namespace gates_watch {
namespace {

constexpr std::string_view footer =
    R"(It prints each stall with its cause, and ends after --duration, on SIGINT or SIGTERM, or with the
server. Tracing needs root and Linux 6.1; without it, the causes are only estimated.

examples:
  sudo promtact gates watch --pid 812 --duration 10m
  sudo promtact gates watch --pid 812 --metrics 127.0.0.1:9420 --html stalls.html

exit codes:
  0   the syncs kept their limits
  1   they did not, there were none, a write or sync failed, or the server crashed
  2   bad flag, process, address or output file
  7   the summary or the page could not be written
  77  some or all of the syncs could not be timed
)";

bool print(const std::string& text, std::FILE* stream) {
    return std::fputs(text.c_str(), stream) >= 0 && std::fflush(stream) == 0;
}

void notice(const std::string& line) {
    print(line + "\n", stderr);
}

int fail(const std::string& message, int code) {
    notice("promtact gates watch: " + message);
    return code;
}

Result<std::chrono::nanoseconds> positive(const std::string& flag, const std::string& text) {
    const auto parsed = parse_duration(text);
    if (!parsed) return Error{Errc::invalid_argument, 0, flag + ": " + parsed.error().context};
    if (parsed->count() > 0) return *parsed;
    return Error{Errc::invalid_argument, 0, flag + " must be greater than 0"};
}

int run(gates::WatchOptions options, const std::string& html, bool json) {
    Output page{html, is_report_page};
    if (html.empty()) {
        page.path = "promtact-watch-" + std::to_string(options.pid) + "-" +
                    format_utc_compact(unix_seconds_now()) + ".html";
    }
    const Result<void> writable = check_outputs({page});
    if (!writable && !html.empty()) return fail(describe(writable.error()), 2);
    if (!writable) notice("there will be no page without --html: " + describe(writable.error()));

    const InterruptGuard guard;
    bool printed = true;
    options.interrupted = [&] { return InterruptGuard::seen() || !printed; };
    options.on_notice = notice;
    options.on_stall = [&](const std::string& line) {
        printed = print(line + "\n", json ? stderr : stdout) && printed;
    };
    const Result<gates::WatchReport> report = gates::watch_server(options);
    if (!report) return fail(describe(report.error()), 2);
    // The summary comes first, because the page may go to the very disk that hangs.
    printed = print(json ? report->json : report->text, stdout) && printed;
    if (writable) {
        const Result<void> written = replace_output(page, report->html);
        if (!written) return fail(describe(written.error()), 7);
        notice("page: " + page.path.string());
    }
    return printed ? report->exit_code : fail("cannot write the output", 7);
}

} // namespace
} // namespace gates_watch

int run_gates_watch(std::span<const std::string> arguments) {
    using gates_watch::fail;
    gates::WatchOptions options;
    std::uint64_t pid = 0;
    std::string duration;
    std::string slow = "10ms";
    std::string html;
    bool json = false;
    FlagSet flags("promtact gates watch", "Says why the syncs of a running server are slow.");
    flags.number("pid=PID", pid, 1, 1U << 22, "the server; its child processes count too");
    flags.text("duration=DURATION", duration, "end after this time");
    flags.text("slow=DURATION", slow, "a sync that takes this long is a stall; at most 1m");
    flags.text("metrics=ADDRESS", options.metrics_address, "serve Prometheus metrics on HOST:PORT");
    flags.text("html=FILE", html, "the page; default: promtact-watch-PID-TIME.html");
    flags.flag("json", json, "print the summary as JSON, and the stalls on stderr");
    flags.footer(gates_watch::footer);
    if (const std::optional<int> code = flags.parse(arguments)) return *code;
    if (pid == 0) return fail("-pid is required", 2);
    options.pid = static_cast<std::uint32_t>(pid);
    const auto threshold = gates_watch::positive("-slow", slow);
    if (!threshold) return fail(threshold.error().context, 2);
    if (*threshold > std::chrono::minutes{1}) return fail("-slow must be at most 1m", 2);
    options.slow = *threshold;
    if (!duration.empty()) {
        const auto length = gates_watch::positive("-duration", duration);
        if (!length) return fail(length.error().context, 2);
        options.duration = *length;
    }
    return gates_watch::run(std::move(options), html, json);
}

} // namespace promtact::harness
