// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "check.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <limits>
#include <new>
#include <sstream>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/clock.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/cli/conclusion.hpp>
#include <promtact/cli/fail.hpp>
#include <promtact/cli/flags.hpp>
#include <promtact/cli/long_run.hpp>
#include <promtact/cli/outputs.hpp>
#include <promtact/consistency/isolation.hpp>
#include <promtact/history/read.hpp>
#include <promtact/history/workload.hpp>

namespace promtact::harness {
namespace {

constexpr std::string_view check_footer = R"(examples:
  promtact check history.edn
  promtact check jepsen.log --html report.html
  zcat history.jsonl.gz | promtact check - --model kv --json
  promtact check transactions.edn --model rw-register --consistency snapshot-isolation

consistency levels:
  read-uncommitted, strong-session-read-uncommitted, strong-read-uncommitted
  read-committed, strong-session-read-committed, strong-read-committed
  cursor-stability, monotonic-atomic-view, monotonic-view, monotonic-snapshot-read
  read-atomic, causal-cerone, prefix, update-atomic
  consistent-view, forward-consistent-view, parallel-snapshot-isolation
  snapshot-isolation, strong-session-snapshot-isolation, strong-snapshot-isolation
  repeatable-read, serializable, strong-session-serializable
  strict-serializable or strong-serializable (the default)

docs/reference/histories.md describes the formats and what `auto` means for each.

exit codes:
  0  pass (linearizable)
  1  fail (violation), or vacuous (nothing was read, or too few operations completed)
  2  bad flag or bad file, or times and file order give different verdicts
  5  budget_exhausted: undecided within --duration and --max-states, or out of memory
)";

struct CheckFlags {
    std::vector<std::string> files{};
    std::string model = "auto";
    std::string consistency{};
    std::vector<std::string> allow{};
    std::string total{};
    std::string initial{};
    std::string nil_reads = "absent";
    std::string failed_cas = "auto";
    std::string order = "auto";
    bool typed_values = false;
    std::string timeout = "60s";
    std::uint64_t max_states = 30'000'000;
    std::uint64_t min_completed = 1;
    ReportFiles reports{};
    bool json = false;

    [[nodiscard]] history::ReadOptions read_options() const {
        using history::Model;
        history::ReadOptions options;
        for (const Model one : {Model::cas_register, Model::kv, Model::mutex})
            if (model == to_string(one)) options.model = one;
        if (!initial.empty()) options.initial = initial;
        options.nil_reads_match_any = nil_reads == "any";
        if (failed_cas != "auto") options.failed_cas_is_mismatch = failed_cas == "mismatch";
        if (order != "auto")
            options.order = order == "time" ? history::Order::time : history::Order::file;
        options.typed_values = typed_values;
        return options;
    }
};

Error check_refusal(std::string why) {
    return Error{Errc::invalid_argument, 0, std::move(why)};
}

/// Unlike read_text_file(), this accepts a pipe.
Result<std::string> load_history_text(const std::string& path) {
    constexpr std::size_t size_max = std::size_t{2} << 30U;
    const Error too_large{Errc::out_of_range, 0, path + " exceeds 2 GiB; split it by key"};
    const UniqueFd file(
        path == "-" ? ::dup(STDIN_FILENO) : ::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    struct stat status {};
    if (file.get() < 0 || ::fstat(file.get(), &status) != 0) {
        const int cause = errno;
        return Error::from_errno(cause, "open " + path);
    }
    if (S_ISDIR(status.st_mode))
        return check_refusal(path + " is a directory; name its history.edn");
    if (static_cast<std::size_t>(status.st_size) > size_max) return too_large;
    std::string text;
    text.reserve(static_cast<std::size_t>(status.st_size));
    std::array<char, 65536> buffer{};
    while (const ssize_t got = ::read(file.get(), buffer.data(), buffer.size())) {
        const int cause = errno;
        if (got < 0 && cause == EINTR) continue;
        if (got < 0) return Error::from_errno(cause, "read " + path);
        if (text.size() + static_cast<std::size_t>(got) > size_max) return too_large;
        text.append(buffer.data(), static_cast<std::size_t>(got));
    }
    return text;
}

Result<std::optional<std::int64_t>>
signed_check_flag(std::string_view flag, const std::string& text) {
    if (text.empty()) return std::optional<std::int64_t>{};
    std::int64_t number = 0;
    const auto parsed = std::from_chars(text.data(), text.data() + text.size(), number);
    if (parsed.ec != std::errc{} || parsed.ptr != text.data() + text.size())
        return check_refusal(format_text("--{}: {} is not an integer", flag, text));
    return std::optional(number);
}

Result<history::WorkloadOptions>
workload_check_options(const CheckFlags& flags, std::string_view model) {
    if (flags.nil_reads != "absent" || flags.failed_cas != "auto")
        return check_refusal("--nil-reads and --failed-cas apply only to registers");
    history::WorkloadOptions options{
        .consistency = consistency::level_from(flags.consistency),
        .order = flags.read_options().order,
        .typed_values = flags.typed_values,
        .completed_min = flags.min_completed,
        .steps_max = 8 * flags.max_states, // a step is much cheaper than a state
        .outline = !flags.reports.html.empty()};
    if (!flags.consistency.empty() && !options.consistency) {
        return check_refusal(
            format_text("--consistency: {} {}", flags.consistency, consistency::unknown_level()));
    }
    PROMTACT_TRY_ASSIGN(options.total, signed_check_flag("total", flags.total));
    if (flags.initial != "nil" || model != "rw-register") {
        PROMTACT_TRY_ASSIGN(options.initial, signed_check_flag("initial", flags.initial));
    }
    for (const std::string& list : flags.allow) {
        std::istringstream words(list);
        for (std::string word; std::getline(words, word, ',');)
            options.allow.push_back(word);
    }
    return options;
}

/// The checkers have words of their own for a pass and a failure.
std::string shared_verdict(std::string_view word) {
    if (word == "linearizable") return "pass";
    return std::string(word == "violation" ? "fail" : word);
}

/// Prints the text, or with --json what history::write_json() makes of the `results`.
void print_checked(
    const CheckFlags& flags, const std::string& name, const std::string& text,
    const auto&... results) {
    JsonWriter json;
    json.field("schema", "promtact.check/1");
    json.field("file", name);
    if (flags.json) history::write_json(json, results...);
    std::fputs((flags.json ? json.finish() : text).c_str(), stdout);
}

Result<Conclusion> check_workload_file(
    const CheckFlags& flags, std::string text, const std::string& name, std::string_view model) {
    PROMTACT_TRY_ASSIGN(
        const history::WorkloadOptions options, workload_check_options(flags, model));
    PROMTACT_TRY_ASSIGN(
        const auto checked, history::check_workload(std::move(text), name, model, options));
    print_checked(flags, name, checked.text, checked);
    const history::Run run{.title = name, .faults = checked.faults};
    return Conclusion{
        .verdict = shared_verdict(to_string(checked.report.verdict)),
        .reasons = {checked.report.summary},
        .output = checked.text,
        .page = flags.reports.html.empty() ? "" : history::to_html(checked, run)};
}

Result<Conclusion> check_history_file(const CheckFlags& flags, const std::string& name) {
    const std::string& path = flags.files.front();
    const auto timeout = parse_duration(flags.timeout);
    if (!timeout) return check_refusal("--duration: " + timeout.error().context);
    PROMTACT_TRY_ASSIGN(std::string text, load_history_text(path));
    std::string_view model = flags.model;
    if (model == "auto") model = history::detect_workload(text);
    if (std::ranges::count(history::workload_models, model) > 0)
        return check_workload_file(flags, std::move(text), name, model);
    PROMTACT_TRY_ASSIGN(
        auto file, history::read_history(std::move(text), name, flags.read_options()));
    if (file.history.model == history::Model::mutex && file.history.initial)
        return check_refusal("--initial does not apply: a mutex starts free");
    if (!flags.consistency.empty() || !flags.allow.empty() || !flags.total.empty()) {
        return check_refusal(format_text(
            "--consistency, --allow and --total do not apply to the model {}",
            to_string(file.history.model)));
    }

    const MonotonicClock clock;
    const auto start = clock.now();
    const auto expired = [&] { return timeout->count() != 0 && clock.now() - start > *timeout; };
    const lin::CheckOptions limits{
        .states_max = flags.max_states,
        .looks_max = std::numeric_limits<std::uint64_t>::max(),
        .answered_min = flags.min_completed,
        .give_up = expired};
    PROMTACT_TRY_ASSIGN(const history::Analysis analysis, history::decide_file(file, limits));
    const std::string summary = history::to_text(file.history, analysis);
    print_checked(flags, name, summary, file.history, analysis);
    const history::Run run{.title = name, .faults = file.faults};
    return Conclusion{
        .verdict = shared_verdict(to_string(analysis.verdict)),
        .reasons = {analysis.summary},
        .output = summary,
        .page = flags.reports.html.empty() ? "" : history::to_html(file.history, analysis, run)};
}

/// Returns the exit code.
Result<int> check_and_report(const CheckFlags& flags) {
    const std::string& path = flags.files.front();
    const ReportFiles& reports = flags.reports;
    const std::string name = path == "-" ? "stdin" : path;
    const Result<void> claimed =
        claim_reports(reports, {.suite = "promtact.check", .name = name}, {.read = {path}});
    if (std::error_code unknown; std::filesystem::equivalent(path, reports.html, unknown))
        return check_refusal("--html would overwrite the history " + path);
    PROMTACT_TRY(claimed);
    const MonotonicClock clock;
    const auto start = clock.now();
    Result<Conclusion> checked = check_history_file(flags, name);
    Conclusion conclusion =
        checked ? std::move(*checked) : Conclusion{.reasons = {describe(checked.error())}};
    conclusion.suite = "promtact.check";
    conclusion.name = name;
    conclusion.duration_ns = static_cast<std::uint64_t>((clock.now() - start).count());
    if (!checked) {
        static_cast<void>(conclude(std::move(conclusion), 2, reports, nullptr));
        return checked.error();
    }
    int code = conclusion.verdict == "pass" ? 0 : 1;
    if (conclusion.verdict == "budget_exhausted") code = 5;
    PROMTACT_TRY(conclude(std::move(conclusion), code, reports, flags.json ? nullptr : stdout));
    return code;
}

/// Unlike a catch block, this also covers allocations in noexcept functions.
[[noreturn]] void exit_out_of_memory() {
    std::fputs(
        "promtact check: budget_exhausted: out of memory; split the history by key, lower "
        "--max-states, or raise the memory limit\n",
        stderr);
    std::_Exit(5);
}

} // namespace

int run_check(std::span<const std::string> arguments) {
    CheckFlags flags;
    FlagSet set(
        "promtact check",
        "check a client history for linearizability, lost writes or isolation anomalies");
    set.positionals("file", flags.files, 1, 1, "Jepsen EDN, JSON or log lines; - for stdin");
    std::vector<std::string> models{"auto", "cas-register", "kv", "mutex"};
    models.insert(models.end(), history::workload_models.begin(), history::workload_models.end());
    set.choice("model", flags.model, models, "the data type");
    set.text("consistency=LEVEL", flags.consistency, "the level for transactions; see below");
    set.texts("allow=ANOMALY", flags.allow, "tolerate an anomaly such as stale or unread");
    set.text(
        "total=NUMBER", flags.total,
        "the sum of a bank's accounts; default: from a read before all transfers");
    set.text("initial=VALUE", flags.initial, "initial value of every key; nil for absent");
    set.choice("nil-reads", flags.nil_reads, {"absent", "any"}, "what a read of nil matches");
    set.choice(
        "failed-cas", flags.failed_cas, {"auto", "mismatch", "ignore"},
        "meaning of a failed cas that names no error");
    set.flag("typed-values", flags.typed_values, "1 and \"1\" are different values and keys");
    set.choice(
        "order", flags.order, {"auto", "file", "time"},
        "what orders the events; auto: both must give one verdict");
    set.text(
        "duration=DURATION", flags.timeout,
        "time limit of the search on registers and locks; 0 for none");
    set.number(
        "max-states", flags.max_states, 1, 1'000'000'000, "state limit, which bounds the memory");
    set.number(
        "min-completed", flags.min_completed, 0, 1'000'000'000,
        "a history with fewer completed operations is vacuous");
    set.text("junit=FILE", flags.reports.junit, "write the verdict to this file as JUnit XML");
    set.text("html=FILE", flags.reports.html, "write a self-contained report to this file");
    set.flag("json", flags.json, "print one JSON object");
    set.footer(check_footer);
    if (const auto exit = set.parse(arguments)) return *exit;

    const std::new_handler previous = std::set_new_handler(exit_out_of_memory);
    const Result<int> exit_code = check_and_report(flags);
    std::set_new_handler(previous);
    return exit_code ? *exit_code : fail("check", exit_code.error(), 2);
}

} // namespace promtact::harness
