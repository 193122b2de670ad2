// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "chaos.hpp"

#include <algorithm>
#include <cstdio>
#include <utility>

#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/host/job_limits.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/os/process.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/shell_word.hpp>
#include <promtact/chaos/invoker.hpp>
#include <promtact/chaos/output_directory.hpp>
#include <promtact/chaos/run.hpp>
#include <promtact/cli/conclusion.hpp>
#include <promtact/cli/fail.hpp>
#include <promtact/cli/long_run.hpp>
#include <promtact/cli/outputs.hpp>
#include <promtact/cli/word.hpp>
#include <promtact/node_host/host.hpp>
#include <promtact/sandbox/sandbox.hpp>
#include <promtact/search/program_scenario.hpp>
#include <promtact/search/saved_scenario.hpp>
#include <promtact/sim/packages.hpp>

#include "container_flags.hpp"
#include "progress.hpp"
#include "search.hpp"

namespace promtact::harness {
namespace chaos_command {
namespace {

constexpr std::string_view footer = R"(examples:
  promtact chaos -c examples/chaos/smoke.json --yes-really --out chaos-out
  promtact chaos -c examples/chaos/etcd.json --yes-really -- bash
  promtact chaos -c my.json --yes-really --search --junit chaos.xml
  promtact chaos -c my.json --yes-really --sudo --search -- pytest
  promtact chaos -c scenario.json --yes-really -- python3 node.py
  promtact chaos --maelstrom lin-kv --yes-really -- ruby raft.rb
  promtact-chaos --yes-really --delay 25ms --loss 10 -- ping -c 20 192.0.2.2
  promtact chaos --yes-really --sudo --loopback --forward 5432 --delay 25ms -- pytest
  promtact chaos --yes-really --sudo --loopback --forward 6379 --search -- pytest

A command after -- is a node program if the scenario has the protocol "program.NAME" or no "tick".
Otherwise it runs in the client namespace instead of the workload. If it fails, its exit code
is returned. Without a scenario there is one link, from host 192.0.2.1 to peer 192.0.2.2.
--search, --faults, --runs or --duration search for a failing schedule, and shrink it.
Guides: docs/chaos/guide.md, docs/chaos/search.md, docs/simulate/guide.md

verbs:
  set    put a network fault in force on a running link or cluster (docs/chaos/link.md)
  heal   end its network faults
  peer   run a command at the far end of a link
  begin  mark where a search may begin to break a test's connections
  end    mark where it must stop

exit codes:
  0    pass
  1    fail, vacuous, stuck or error
  2    bad usage or scenario
  3    output directory refused
  5    invalid or budget_exhausted
  77   unsupported or denied
  130  interrupted (128 + signal)
)";

constexpr Bytes scenario_bytes_max{4U << 20};

int report_error(const Error& error) {
    const bool plain = error.sys_errno == 0 && error.code != Errc::not_found;
    complain("chaos", plain ? error.context : describe(error));
    switch (error.code) {
    case Errc::unsupported:
    case Errc::denied:
        return 77;
    case Errc::refused:
    case Errc::busy:
        return 3;
    case Errc::format:
    case Errc::invalid_argument:
    case Errc::not_found:
    case Errc::out_of_range:
        return 2;
    default:
        return 1;
    }
}

int misuse(std::string message) {
    return report_error({Errc::invalid_argument, 0, std::move(message)});
}

// Quoted so that it can be pasted into a shell.
std::string command_line(std::span<const std::string> arguments) {
    std::string line = "promtact chaos";
    for (const std::string& word : arguments)
        line += " " + shell_word(word);
    return line;
}

// A command line with a scenario.
struct Job {
    std::string config{};
    std::string schedule{};
    std::optional<std::uint64_t> seed{};
    bool json = false;
    ReportFiles reports{};
    Conclusion test{}; // only its suite and name
    chaos::RunOptions run{};
    std::optional<chaos::SearchOptions> search{};
    std::optional<chaos::GivenProgram> program{};
    bool has_file = true;   // otherwise `config` only names the default scenario
    std::string loopback{}; // that scenario, for a search with --loopback
};

// Standard output belongs to the JSON, or to a command after --.
std::FILE* summary_stream(const Job& job) {
    if (job.json) return nullptr;
    return job.run.command.empty() || job.search ? stdout : stderr;
}

using Note = std::function<void(const std::string&)>;

// A program on the command line replaces that of a saved failure, which need not exist any more.
Result<std::string> base_text(const Job& job, const Note& note) {
    if (!job.loopback.empty()) return job.loopback;
    if (!job.program) return chaos::read_scenario_text(job.config, note);
    std::string text = chaos::default_maelstrom_scenario(!job.search || job.search->faults == 0);
    if (job.has_file) {
        PROMTACT_TRY_ASSIGN(text, read_text_file(job.config, scenario_bytes_max));
    }
    return chaos::scenario_with(*job.program, text, job.config);
}

Result<std::string> scenario_text(const Job& job, const Note& note) {
    PROMTACT_TRY_ASSIGN(const std::string text, base_text(job, note));
    return job.schedule.empty() ? text : chaos::with_schedule(text, job.schedule);
}

Result<chaos::Plan> load_scenario(const Job& job, const Note& note = {}) {
    PROMTACT_TRY_ASSIGN(const std::string text, scenario_text(job, note));
    return chaos::read_plan(text, job.config);
}

// The name is the same whether or not the run starts, and differs between shards.
Conclusion test_case(const Job& job) {
    const Result<chaos::Plan> plan = load_scenario(job);
    std::string name = (job.search ? "search: " : "") + (plan ? plan->scenario.name : job.config);
    if (job.search && job.search->shards > 1) {
        name += " (shard " + std::to_string(job.search->shard) + "/" +
                std::to_string(job.search->shards) + ")";
    }
    return {.suite = "promtact.chaos", .name = name};
}

std::string node_logs(const std::filesystem::path& out) {
    std::string text;
    for (std::uint32_t id = 1; id <= nodes_max; ++id) {
        const std::filesystem::path log = out / "logs" / format_text("node-{}.log", id);
        if (const std::string tail = sandbox::log_tail(log); !tail.empty())
            text += format_text("==> {} <==\n{}\n", log.string(), tail);
    }
    return text;
}

// shown: the directory of the run whose page is the HTML report; empty if there is none.
Result<int> finish(
    const Job& job, const chaos::Decision& decision, Conclusion conclusion,
    const std::filesystem::path& shown, int code) {
    conclusion.suite = job.test.suite;
    conclusion.name = job.test.name;
    conclusion.verdict = to_string(decision.verdict);
    conclusion.reasons = decision.reasons;
    if (decision.verdict != chaos::Verdict::pass && !shown.empty())
        conclusion.logs = node_logs(shown);
    if (!job.reports.html.empty() && !shown.empty())
        conclusion.page = read_text_file(shown / "report.html", Bytes{1U << 30}).value_or("");
    if (job.run.interrupted()) code = exit_interrupted();
    PROMTACT_TRY(conclude(std::move(conclusion), code, job.reports, summary_stream(job)));
    return code;
}

// A command after -- has the terminal to itself.
Result<chaos::Report> run_with_progress(const chaos::Plan& plan, chaos::RunOptions options) {
    if (!options.command.empty()) return chaos::run(plan, options);
    ChaosProgress progress;
    options.progress = [&progress](const std::string& line) { progress.print(line); };
    return chaos::run(plan, options);
}

Result<chaos::SearchReport> search_with_progress(chaos::SearchOptions options) {
    ChaosProgress progress;
    options.run.progress = [&progress](const std::string& line) { progress.print(line); };
    options.status = [&progress](std::uint64_t run, const std::string& line) {
        progress.note(run, line);
    };
    return chaos::search(options);
}

Result<int> run_scenario(const Job& job) {
    const chaos::RunOptions& options = job.run;
    PROMTACT_TRY_ASSIGN(chaos::Plan plan, load_scenario(job, options.progress));
    plan.scenario.seed = job.seed.value_or(plan.scenario.seed);
    PROMTACT_TRY_ASSIGN(const chaos::Report report, run_with_progress(plan, options));
    const std::string summary =
        chaos::to_text(report) + "report: " + (options.out / "report.html").string();
    if (job.json) {
        PROMTACT_TRY_ASSIGN(
            const auto text, read_text_file(options.out / "report.json", Bytes{1U << 30}));
        std::fputs(text.c_str(), stdout);
    } else {
        print_lines(summary_stream(job), summary);
    }
    if (!options.command.empty() && plan.cluster.built_in() && !plan.cluster.loopback &&
        plan.scenario.protocol.empty()) {
        print_lines(
            stderr, "note: the nodes were promtactd; to test a node program, add --node-program");
    }
    const int command_exit = report.command_exit.value_or(0);
    return finish(
        job, report, {.duration_ns = report.duration_ns, .output = summary}, options.out,
        command_exit != 0 ? command_exit : sandbox::exit_code(report.verdict));
}

Result<int> run_search(const Job& job) {
    chaos::SearchOptions options = *job.search;
    options.file = job.config;
    PROMTACT_TRY_ASSIGN(options.text, scenario_text(job, job.run.progress));
    options.seed = job.seed;
    options.run = job.run;
    PROMTACT_TRY_ASSIGN(const chaos::SearchReport report, search_with_progress(options));
    if (job.json) {
        std::fputs(chaos::to_json(report, options).c_str(), stdout);
    } else {
        print_lines(stdout, chaos::to_text(report));
    }
    std::string output = chaos::to_text(report) + "\n";
    for (const chaos::SearchRun& one : report.runs) {
        output += format_text(
            "seed {}: {}; {}\n", format_seed(one.seed), to_string(one.verdict),
            strings::joined(one.faults, "; "));
    }
    return finish(
        job, report, {.duration_ns = report.duration_ns, .output = output},
        report.failure ? report.failure->report : "", sandbox::exit_code(report.verdict));
}

// Files may be in the output directory, but not in the place of another of its files.
Result<void> claim_files(const Job& job) {
    namespace fs = std::filesystem;
    const std::string save = job.search ? job.search->save.string() : "";
    const std::string schedule = job.search ? job.search->save_schedule.string() : "";
    const std::string accept = job.search ? job.search->accept.string() : "";
    PROMTACT_TRY(claim_reports(
        job.reports, job.test,
        {.read = {job.has_file ? job.config : "", accept, job.schedule}, .created = job.run.out},
        {{.path = save, .is_ours = chaos::is_saved_scenario, .read_back = true},
         {.path = schedule, .is_ours = chaos::is_saved_schedule, .read_back = true}}));
    const auto kind = job.search ? chaos::OutputKind::search : chaos::OutputKind::run;
    for (const auto& [path, usual] :
         {std::pair{job.reports.junit, ""},
          {job.reports.html, "report.html"},
          {save, "failure.json"},
          {schedule, ""}}) {
        std::error_code ignored;
        const fs::path inside =
            fs::relative(fs::absolute(path, ignored), fs::absolute(job.run.out, ignored), ignored);
        if (inside != usual && chaos::is_reserved(kind, inside))
            return Error{Errc::invalid_argument, 0, path + " is one of the files of --out"};
    }
    return {};
}

ContainerNeeds needs_of(const Job& job) {
    const Result<chaos::Plan> plan = load_scenario(job);
    if (!plan) return {};
    const auto relayed = [](const auto& entry) { return chaos::needs_relay(entry.second.kind); };
    const bool disks = plan->cluster.disk.has_value();
    return {
        .relay = job.search || !plan->connection_faults.empty() ||
                 std::ranges::any_of(plan->faults, relayed),
        .fuse = disks,
        .loop = disks && plan->cluster.disk->file_system != "posix",
        .packets = plan->cluster.await_contact,
        .workers = plan->cluster.speaks == chaos::Dialect::none && !plan->cluster.loopback &&
                   !std::ranges::contains(plan->cluster.leave_out, "workers")};
}

int report_with_advice(const Error& error, const ContainerNeeds& needs) {
    const int exit = report_error(error);
    if (exit == 1 || exit == 77) print_lines(stderr, container_advice(needs));
    if (error.code == Errc::denied && ::geteuid() != 0)
        print_lines(stderr, "add --sudo, which uses root for all but the test after --");
    return exit;
}

int conclude_error(const Job& job, const Error& error, int exit) {
    static_cast<void>(conclude(
        {.suite = job.test.suite,
         .name = job.test.name,
         .verdict = verdict_of(error),
         .reasons = {describe(error)}},
        exit, job.reports, nullptr));
    return exit;
}

int misuse(const Error& error) {
    return misuse(error.sys_errno != 0 ? describe(error) : error.context);
}

int run_job(Job job) {
    job.test = test_case(job);
    if (const Result<void> writable = claim_files(job); !writable) return misuse(writable.error());
    raise_descriptor_limit(); // each client program takes 5
    if (const auto plan = load_scenario(job); plan && plan->cluster.speaks != chaos::Dialect::none)
        sim::program::offer_packages();
    job.run.server = process::this_program().string();
    job.run.progress = [](const std::string& line) { print_lines(stderr, line); };
    const Result<int> code = job.search ? run_search(job) : run_scenario(job);
    if (code && *code == 77) print_lines(stderr, container_advice(needs_of(job)));
    if (code) return *code;
    const int exit = report_with_advice(code.error(), needs_of(job));
    return conclude_error(job, code.error(), exit);
}

int ask_to_confirm(const Job& job) {
    if (!job.config.empty()) {
        if (const auto plan = load_scenario(job); !plan) return report_error(plan.error());
    }
    return misuse("this creates network namespaces, loads BPF programs and runs commands as "
                  "root; confirm with --yes-really");
}

// Decides whether the command after -- is the program of the nodes.
Result<void>
add_program(Job& job, bool node_program, const std::string& maelstrom, const std::string& level) {
    const bool stated = node_program || !maelstrom.empty();
    if (node_program && !maelstrom.empty())
        return chaos::misuse("--node-program and --maelstrom exclude each other");
    if (maelstrom.empty() && !level.empty())
        return chaos::misuse("--consistency needs --maelstrom");
    if (stated && job.run.command.empty()) return chaos::misuse("the program must follow --");
    if (node_program && job.config.empty())
        return chaos::misuse("--node-program needs a scenario (-c FILE)");
    if (job.run.command.empty()) return {};
    const std::string text = read_text_file(job.config, scenario_bytes_max).value_or("");
    if (!stated && !chaos::wants_program(text, job.search.has_value())) return {};
    job.program = {std::exchange(job.run.command, {}), maelstrom, level};
    job.has_file = !job.config.empty();
    if (!job.has_file) job.config = "maelstrom " + maelstrom;
    return {};
}

Result<void> add_loopback(Job& job, const ChaosLink& link, const FlagSet& flags) {
    if (!job.search || !job.config.empty()) return {};
    PROMTACT_TRY_ASSIGN(job.loopback, link.scenario());
    if (flags.given("faults"))
        return Error{Errc::invalid_argument, 0, "--faults needs a cluster; use --search"};
    job.config = "loopback";
    job.has_file = false;
    job.search->faults = 1;
    // The fault hits the same request each time, and a test that hangs takes 10 s for each rerun.
    if (!flags.given("reruns")) job.search->reruns = 3;
    return {};
}

void add_search(Job& job, const ChaosSearchFlags& search, bool out_given) {
    std::string out = out_given ? job.run.out.string() : "chaos-search";
    while (out.size() > 1 && out.ends_with('/'))
        out.pop_back();
    job.run.out = search.path_for(out, *job.search);
    job.reports.junit = search.path_for(job.reports.junit, *job.search);
    job.reports.html = search.path_for(job.reports.html, *job.search);
}

// What a link and a scenario each do not take.
Result<void> check_flags(const Job& job, const FlagSet& flags) {
    const auto link_flag = flags.given_besides(
        {"c",           "config",       "out",          "seed",        "json",         "junit",
         "html",        "yes-really",   "faults",       "runs",        "duration",     "weights",
         "shard",       "shrink-time",  "reruns",       "save",        "search",       "jobs",
         "no-feedback", "maelstrom",    "node-program", "consistency", "accept",       "keep-going",
         "longest-run", "no-checklist", "sudo",         "schedule",    "save-schedule"});
    if (!job.config.empty() && job.loopback.empty() && link_flag) {
        return chaos::misuse(
            *link_flag + " cannot be combined with a scenario; add a fault to the file");
    }
    if (!job.config.empty()) return {};
    if (job.json || flags.given("out"))
        return chaos::misuse("--out and --json need a scenario (-c FILE)");
    if (!job.schedule.empty()) return chaos::misuse("--schedule needs a scenario (-c FILE)");
    if (flags.given("junit")) return chaos::misuse("--junit needs a scenario (-c FILE)");
    if (flags.given("html")) return chaos::misuse("--html needs a scenario (-c FILE)");
    return {};
}

Result<void> allows(const std::filesystem::path& path, int mode) {
    if (::access(path.c_str(), mode) == 0 || errno == ENOENT) return {};
    return Error::from_errno(errno, (mode == R_OK ? "read " : "write to ") + path.string());
}

Result<void> check_reports(const Job& job) {
    const std::string save = job.search ? job.search->save.string() : "";
    const std::string schedule = job.search ? job.search->save_schedule.string() : "";
    for (const std::string& file : {job.reports.junit, job.reports.html, save, schedule})
        if (!is_stream(file)) PROMTACT_TRY(allows(file, W_OK));
    return claim_files(job);
}

Result<void> check_out(const Job& job) {
    PROMTACT_TRY(check_output_directory(job.run.out));
    // A killed run leaves a marker of root's, even in the user's own directory.
    struct stat out {};
    if (::stat(job.run.out.c_str(), &out) != 0 || out.st_uid == ::getuid()) return {};
    PROMTACT_TRY(allows(job.run.out / ".promtact-chaos", W_OK));
    return allows(job.run.out / ".promtact-chaos-search", W_OK);
}

Result<void> check_other_files(const Job& job) {
    PROMTACT_TRY(check_out(job));
    if (job.search) PROMTACT_TRY(allows(job.search->accept, R_OK));
    PROMTACT_TRY_ASSIGN(const chaos::Plan plan, load_scenario(job));
    return chaos::check_readable(plan);
}

// The runner and the link report every interruption as SIGINT.
int by_own_signal(int code) {
    return code == 128 + SIGINT ? exit_interrupted() : code;
}

int call_sudo(Job job, const ChaosSearchFlags& search, std::span<const std::string> arguments) {
    if (job.program) {
        return misuse(
            "--sudo is for a test; node programs run as root, so use "
            "sudo " +
            shell_word(process::this_program().string()));
    }
    if (search.finds_its_shard())
        return misuse("--sudo hides the environment from the runner, so give --shard as I/N");
    if (!job.run.command.empty()) {
        const auto found = process::find_program(job.run.command[0]);
        if (!found) return report_error(found.error());
    }
    // The runner could read or replace any file, so the user's own process tries them first.
    if (!job.config.empty()) {
        job.test = test_case(job);
        if (const auto reports = check_reports(job); !reports) return misuse(reports.error());
        if (const auto others = check_other_files(job); !others)
            return conclude_error(job, others.error(), misuse(others.error()));
    }
    const Result<int> code = chaos::run_under_sudo(arguments, InterruptGuard::received);
    return code ? by_own_signal(*code) : report_error(code.error());
}

void watch_signals(chaos::RunOptions& run) {
    const auto received = [invoker = run.invoker] {
        const int passed = invoker != nullptr ? invoker->signal() : 0;
        const int own = InterruptGuard::received();
        return passed == SIGKILL || own == 0 ? passed : own;
    };
    run.interrupted = [received] { return received() != 0; };
    // Without a signal, it is a search that has no more use for the run.
    run.command_signal = [received] { return received() != 0 ? received() : SIGKILL; };
}

// `invoker` is null unless this is the runner of --sudo.
int run(std::span<const std::string> arguments, const chaos::Invoker* invoker) {
    Job job;
    std::string out = "chaos-out";
    std::string seed_text;
    std::string maelstrom;
    std::string level;
    bool node_program = false;
    bool confirmed = false;
    bool sudo = false;
    FlagSet flags(
        "promtact chaos",
        "Run a cluster in isolated network namespaces under faults, and check its history.");
    flags.text("c,config=FILE", job.config, "scenario file");
    flags.text(
        "schedule=FILE", job.schedule, "run the scenario with the faults of --save-schedule");
    flags.text(
        "out=DIR", out, "directory for reports, logs and node data; of a search: chaos-search");
    flags.text(
        "seed=SEED", seed_text, "overrides the seed of the scenario, at which a search starts");
    flags.flag("json", job.json, "print report.json or search.json instead of the summary");
    flags.text("junit=FILE", job.reports.junit, "write the verdict to this file as JUnit XML");
    flags.text("html=FILE", job.reports.html, "write a self-contained report to this file");
    flags.flag(
        "yes-really", confirmed, "confirm creating namespaces and running the scenario's commands");
    flags.flag("sudo", sudo, "call sudo to set up, and run the test after -- as yourself");
    flags.flag("node-program", node_program, "the command after -- is a node program");
    flags.text("maelstrom=WORKLOAD", maelstrom, "it is a Maelstrom node, such as for broadcast");
    flags.text("consistency=LEVEL", level, "with --maelstrom: the isolation level to check");
    ChaosSearchFlags search(flags);
    ChaosLink link(flags);
    flags.common({"c", "yes-really", "sudo", "out", "search", "duration"});
    flags.footer(footer);
    const auto dashes = std::ranges::find(arguments, "--");
    flags.trailing_command({dashes + (dashes == arguments.end() ? 0 : 1), arguments.end()});
    if (const auto exit = flags.parse({arguments.begin(), dashes})) return *exit;
    job.run = {.out = out, .command_line = command_line(arguments), .invoker = invoker};
    if (dashes != arguments.end()) {
        job.run.command.assign(dashes + 1, arguments.end());
        if (job.run.command.empty())
            return misuse("-- must be followed by a command, such as bash");
    }
    const auto seed = parse_seed(seed_text.empty() ? "0" : seed_text);
    if (!seed) return misuse("--seed: " + seed.error().context);
    if (!seed_text.empty()) job.seed = *seed;
    const Result<void> added = [&]() -> Result<void> {
        PROMTACT_TRY_ASSIGN(job.search, search.options());
        PROMTACT_TRY(add_program(job, node_program, maelstrom, level));
        PROMTACT_TRY(add_loopback(job, link, flags));
        if (job.search) add_search(job, search, flags.given("out"));
        return check_flags(job, flags);
    }();
    if (!added) return report_error(added.error());
    if (!confirmed) return ask_to_confirm(job);

    const InterruptGuard guard({.quit = true, .stay = invoker != nullptr});
    // A test on our terminal would go on without its network if Ctrl-Z stopped us.
    if (!job.search && !job.run.command.empty()) static_cast<void>(std::signal(SIGTSTP, SIG_IGN));
    if (sudo && ::geteuid() != 0) return call_sudo(job, search, arguments);
    watch_signals(job.run);
    if (!job.config.empty()) return run_job(std::move(job));
    const Result<int> code = link.run(*seed, job.run);
    const bool relay = flags.given("delay") || flags.given("rate");
    return code ? by_own_signal(*code) : report_with_advice(code.error(), {.relay = relay});
}

int run_for_user(const std::string& socket_name, std::span<const std::string> arguments) {
    chaos::Invoker invoker;
    const Result<void> met = invoker.meet(socket_name);
    return met ? run(arguments, &invoker) : report_error(met.error());
}

} // namespace
} // namespace chaos_command

int run_chaos(std::span<const std::string> arguments) {
    // The runner starts this in each node's namespace.
    if (!arguments.empty() && arguments[0] == "--host-node")
        return node_host::run(arguments.subspan(1));
    if (arguments.size() > 1 && arguments[0] == chaos::runner_word)
        return chaos_command::run_for_user(arguments[1], arguments.subspan(2));
    if (!arguments.empty() && arguments[0] == chaos::test_word) {
        chaos_command::report_error(chaos::become_test(arguments.subspan(1)));
        return 127; // as a shell does
    }
    if (const auto exit = run_chaos_verb(arguments)) return *exit;
    return chaos_command::run(arguments, nullptr);
}

} // namespace promtact::harness
