// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// promtact gates: parse, hand to the framework, print.
#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <string>
#include <system_error>
#include <vector>

#include <promtact/base/build_info.hpp>
#include <promtact/base/clock.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/base/os/env.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/progress.hpp>
#include <promtact/base/os/terminal.hpp>
#include <promtact/base/storage/destroy_guard.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/shell_word.hpp>
#include <promtact/catalog/host_catalog.hpp>
#include <promtact/cli/command.hpp>
#include <promtact/cli/fail.hpp>
#include <promtact/cli/flags.hpp>
#include <promtact/cli/word.hpp>
#include <promtact/gates/bulk_io.hpp>
#include <promtact/gates/campaign.hpp>
#include <promtact/gates/qualification.hpp>
#include <promtact/gates/report.hpp>
#include <promtact/gates/result_links.hpp>
#include <promtact/gates/runner.hpp>
#include <promtact/netns/named_namespace.hpp>

#include "full_verbs.hpp"
#include "gates_text.hpp"
#include "peer.hpp"
#include "profile.hpp"
#include "repeat.hpp"

namespace promtact::harness {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view default_hosts = "results/hosts";
constexpr std::string_view latency_gate = "durable_write_file";

constexpr std::string_view gates_usage =
    R"(Tests this host's kernel, storage and network, and records the results.

examples:
  promtact gates --host-only --directory /var/lib/data
  promtact gates
  promtact gates run uring_probe
  promtact gates explain direct_wal

usage:
  promtact gates [run [GATE…]] [flags]   run a campaign, or the named gates and what they require
  promtact gates list [--json]           the gates in run order
  promtact gates explain GATE            what a gate checks, its negative control and its needs
  promtact gates compare A B [--json]    two campaign directories side by side
  promtact gates summary DIR…            the results of many hosts, worst first
  promtact gates watch --pid PID         why a running server stalls
  promtact gates reap                    remove what killed runs left behind
  promtact gates listen --address A      answer `gates --peer` and plug-pull tests of other hosts
  promtact gates plug-pull write|verify  test a disk with a real power cut

`promtact gates run -h` lists the flags of a run; each other verb has its own -h.

exit codes:
  0    done; run: the host is qualified, or the named gates passed
  1    run: the host is not qualified, a gate failed, or the results could not be written
  2    bad flag, unknown verb or gate, or a missing directory
  77   run: the host is undecided, or a named gate could not run
)";

constexpr std::string_view run_footer =
    R"(The exit code tells the host's verdict. A run of named gates, or with --network-only,
exits by those gates instead, unless it has --require-qualified.
A gate that is unsupported, denied or blocked counts as not run.
The gates that a named gate requires run first.
Results and report.html go to results/hosts if ./results exists, else to
~/.local/state/promtact/hosts.

examples:
  promtact gates --host-only --directory /var/lib/data
  promtact gates --host-only --directory /var/lib/data --peer 10.0.0.2
  promtact gates --host-only --directory /var/lib/data --waive open_files
  promtact gates --host-only --directory /var/lib/data --for consul --snapshot-size 1GiB
  promtact gates run durable_write_file --directory /var/lib/data --duration 10m --max-p99 10ms
  promtact gates run --host my-server --class full --directory /var/lib/data

exit codes:
  0    the host is qualified, or the named gates passed
  1    the host is not qualified, a gate failed, a named gate broke,
       or the results could not be written
  2    bad flag, unknown gate, or a missing directory
  77   the host is undecided, or a named gate (any with --strict) was not run
  128+n  ended by signal n; nothing was written
)";

constexpr std::string_view look_exits =
    R"(exit codes:
  0   done
  1   something could not be removed
  2   bad flag, unknown gate, or what was named cannot be read
)";

constexpr std::chrono::hours full_campaign_max{24};
constexpr std::chrono::seconds quick_duration{15};
constexpr std::chrono::seconds full_duration{60};
constexpr std::chrono::milliseconds host_sampling_max{1500};

struct RunOptions {
    std::string host{};
    std::string out{};
    std::string max_p99{};
    std::string duration{};
    std::string gate_class = "quick";
    std::string bulk_io = "auto";
    std::string directory{};
    std::string device{};
    std::string confirm_destroy{};
    std::string seed = "0x4A2C";
    std::uint64_t expected_size = 0;
    bool host_only = false;
    bool network_only = false;
    bool strict = false;
    bool require_qualified = false;
    bool json = false;
    bool verbose = false;
    PeerFlags peers{};
    ProfileFlags profile{};
    std::vector<std::string> gates{};
    std::vector<std::string> waived{};
};

void add_run_flags(FlagSet& flags, RunOptions& options) {
    flags.text(
        "host=NAME", options.host, "name of this host in the results; default: from its CPU");
    flags.text("out=DIR", options.out, "folder that holds one folder of campaigns per host");
    flags.choice("class", options.gate_class, {"quick", "full"}, "how much to run and to sample");
    flags.flag(
        "host-only", options.host_only, "test only this host's kernel, disk and network stack");
    flags.flag(
        "network-only", options.network_only,
        "test only the paths to each --peer, and use the disk's earlier results");
    flags.text(
        "duration=DURATION", options.duration,
        "how long to measure the disk, then the host for up to 40s; default: 15s, or 1m with "
        "--class full");
    flags.flag("strict", options.strict, "exit 77 when a gate of a whole campaign is not run");
    flags.flag(
        "require-qualified", options.require_qualified,
        "exit by the verdict, also with named gates");
    flags.texts(
        "waive=CHECK", options.waived,
        "accept that this check fails; the verdict shows the waiver");
    flags.flag("verbose", options.verbose, "print every check and measurement");
    flags.flag("json", options.json, "print one JSON object instead of lines");
    flags.text(
        "directory=DIR", options.directory,
        "directory whose storage to test; default: --out if given, else the current one");
    flags.text(
        "max-p99=DURATION", options.max_p99,
        "fail if durable writes stall, or their p99 latency exceeds this, e.g. 10ms");
    flags.choice(
        "bulk-io", options.bulk_io, {"auto", "skip", "force"},
        "write snapshots, which can stall a live database; auto: find a safe size where they "
        "might");
    flags.text("device=DEVICE", options.device, "block device for durable_write_block; ERASES IT");
    flags.text(
        "confirm-destroy=ERASE:DEVICE", options.confirm_destroy,
        "\"ERASE:<canonical path of --device>\"");
    flags.number(
        "expected-size", options.expected_size, 0, UINT64_MAX, "size of --device in bytes");
    options.peers.add_to(flags);
    options.profile.add_to(flags);
    options.profile.add_layout_to(flags);
    flags.text("seed=SEED", options.seed, "seed of every random choice");
    flags.positionals("GATE", options.gates, 0, 64, "gates to run; default: all of the class");
    flags.common(
        {"host-only", "directory", "for", "load", "duration", "waive", "peer", "token",
         "snapshot-size", "bulk-io", "verbose"});
    flags.footer(run_footer);
}

// What is wrong with the flags taken together, or nothing.
std::optional<std::string> contradiction(const RunOptions& options) {
    if (!options.host.empty()) {
        if (const Result<void> named = gates::check_host_name(options.host); !named)
            return "--host: " + named.error().context;
    }
    for (const std::string& check : options.waived) {
        if (check.empty() ||
            check.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_") != check.npos)
            return "--waive takes the name of one check, such as open_files; repeat it for more";
        const auto id_of = [](const gates::GateEntry& entry) { return entry.info->id; };
        if (gates::can_be_waived(check) && !gates::is_known_check(check) &&
            !std::ranges::contains(gates::catalog(), check, id_of)) {
            const auto meant = nearest(check, gates::known_checks());
            return "--waive: there is no check " + check +
                   (meant ? "; did you mean " + std::string(*meant) + "?" : "");
        }
        if (!gates::can_be_waived(check)) {
            return "--waive: " + check +
                   " cannot be waived, because a host that fails it may lose data";
        }
    }
    if (options.network_only) {
        if (options.peers.addresses.empty()) return "--network-only needs --peer";
        if (options.host_only || !options.gates.empty() || !options.max_p99.empty() ||
            !options.duration.empty() || !options.device.empty()) {
            return "--network-only does not measure the disk or run other gates, so it excludes "
                   "gate names, --host-only, --duration, --max-p99 and --device";
        }
    }
    const bool guarded = !options.confirm_destroy.empty() || options.expected_size != 0;
    if (options.device.empty() && guarded)
        return "--confirm-destroy and --expected-size are for --device, which is not given";
    if (!options.device.empty() &&
        (options.confirm_destroy.empty() || options.expected_size == 0)) {
        return "--device erases " + options.device +
               ": it needs --confirm-destroy ERASE:<its canonical path> and --expected-size "
               "<bytes>";
    }
    if (!options.directory.empty() && file_kind(options.directory) != FileKind::directory)
        return "--directory: " + options.directory + " is not a directory";
    if (!options.max_p99.empty()) {
        const auto limit = parse_duration(options.max_p99);
        if (!limit) return "--max-p99: " + limit.error().context;
        if (limit->count() == 0) return "--max-p99 must be greater than 0";
    }
    if (!options.duration.empty()) {
        const auto duration = parse_duration(options.duration);
        if (!duration) return "--duration: " + duration.error().context;
        if (*duration < std::chrono::milliseconds{100} || *duration > std::chrono::hours{24})
            return "--duration must be between 100ms and 24h";
    }
    const FileKind out = file_kind(options.out);
    if (!options.out.empty() && out != FileKind::directory && out != FileKind::absent)
        return "--out: " + options.out + " is not a directory";
    if (options.device.empty()) return std::nullopt;
    // Refused before anything runs; the gate asks again.
    const auto checked = check_destruction(
        {.device = options.device,
         .confirmation = options.confirm_destroy,
         .expected_size = options.expected_size,
         .blocks = 1});
    if (!checked) return "--device: " + describe(checked.error());
    return std::nullopt;
}

gates::RunRecord run_record(std::span<const std::string> arguments) {
    const BuildInfo& build = build_info();
    gates::RunRecord run;
    run.commit = build.commit;
    run.dirty = build.dirty;
    run.command = {"promtact", "gates"};
    run.command.insert(run.command.end(), arguments.begin(), arguments.end());
    run.build.preset = build.preset.empty() ? build.build_type : build.preset;
    run.build.compiler = build.compiler;
    run.build.flags = build.flags;
    run.build.assertions = build.assertions;
    return run;
}

// Lines on stdout as gates finish, progress on stderr meanwhile.
class Printer final : public gates::RunnerObserver {
  public:
    Printer(std::size_t total, std::size_t id_width, bool lines)
        : progress_("gates", total, clock_, Progress::for_stderr()), id_width_(id_width),
          lines_(lines), coloured_(wants_colour(stdout)), steps_(is_terminal(stderr)) {}

    void step(
        const gates::GateInfo& gate, std::string_view phase, std::string_view what,
        std::size_t done, std::size_t) override {
        std::string activity = std::string(gate.id) + " " + std::string(phase);
        // A log wants one line per phase and a sign of life, a terminal shows each step in place.
        if (!what.empty() && !steps_ && clock_.now() - shown_ < std::chrono::seconds{10}) return;
        shown_ = clock_.now();
        if (!what.empty()) activity += ": " + std::string(what);
        progress_.update(done, activity);
    }
    void finished(const gates::GateRecord& record) override {
        progress_.clear();
        if (lines_) print_text(gate_line(record, id_width_, coloured_));
    }
    void clear() { progress_.clear(); }

  private:
    MonotonicClock clock_{};
    Progress progress_;
    std::size_t id_width_;
    bool lines_;
    bool coloured_;
    bool steps_;
    std::chrono::nanoseconds shown_{};
};

// The ids of the checks that a gate failed.
std::vector<std::string> failed_checks(const gates::GateRecord& record) {
    std::vector<std::string> ids;
    for (const gates::Check& row : record.checks)
        if (row.result == gates::CheckResult::fail) ids.push_back(row.id);
    return ids.empty() ? std::vector{record.id} : ids;
}

// By its own verdict, less what the operator has waived.
int exit_code_of(const gates::GateRecord& record, const gates::HostVerdict& verdict) {
    if (record.verdict != gates::Verdict::fail) return gates::exit_code(record.verdict);
    if (record.id == "peer_network") return verdict.network.answer == gates::Fitness::yes ? 0 : 1;
    const auto waived = [&](const std::string& id) {
        return std::ranges::count(verdict.waived, id) > 0;
    };
    return std::ranges::all_of(failed_checks(record), waived) ? 0 : 1;
}

int exit_code_of(const RunOptions& options, const gates::RunOutcome& outcome) {
    const gates::Fitness answer = outcome.verdict.overall().answer;
    const bool named_only = !options.host_only && (options.network_only || !options.gates.empty());
    const bool by_verdict = options.require_qualified || !named_only;
    if (by_verdict && answer == gates::Fitness::no) return 1;
    bool open = by_verdict && answer != gates::Fitness::yes;
    for (const gates::GateRecord& record : outcome.records) {
        const int code = exit_code_of(record, outcome.verdict);
        // A gate of the host that gave no answer, or that another program disturbed, is in the
        // verdict.
        if (code == 1 && !(by_verdict && gates::decides_the_verdict(record))) return 1;
        const bool named =
            record.id == "peer_network" || std::ranges::count(options.gates, record.id) > 0;
        const bool limited = !options.max_p99.empty() && record.id == latency_gate;
        open = open || (code == 77 && (named || limited || options.strict));
    }
    return open ? 77 : 0;
}

Result<gates::RunnerConfig>
config_of(const RunOptions& options, std::span<const std::string> arguments) {
    gates::RunnerConfig config;
    config.catalog = gates::catalog();
    config.selected = options.gates;
    config.gate_class =
        options.gate_class == "full" ? gates::GateClass::full : gates::GateClass::quick;
    config.options.directory = options.directory;
    if (options.bulk_io == "skip") config.options.bulk_io = gates::BulkIo::skip;
    if (options.bulk_io == "force") config.options.bulk_io = gates::BulkIo::force;
    config.options.device = options.device;
    config.options.confirm_destroy = options.confirm_destroy;
    config.options.expected_size = options.expected_size;
    config.options.sample = config.gate_class;
    if (config.gate_class == gates::GateClass::full) config.limit = full_campaign_max;
    PROMTACT_TRY_ASSIGN(config.options.seed, parse_seed(options.seed));
    if (options.host_only) {
        PROMTACT_TRY_ASSIGN(
            const auto host_gates, gates::plan_gates(gates::host_catalog(), {}, config.gate_class));
        for (const gates::GateEntry* gate : host_gates)
            config.selected.emplace_back(gate->info->id);
        if (config.gate_class == gates::GateClass::quick)
            config.options.sampling_max = host_sampling_max;
    }
    config.options.duration =
        config.gate_class == gates::GateClass::full ? full_duration : quick_duration;
    if (!options.duration.empty()) {
        PROMTACT_TRY_ASSIGN(config.options.duration, parse_duration(options.duration));
        config.limit += 2 * config.options.duration; // the disk, then the host
    }
    if (!options.device.empty()) config.limit += config.options.duration;
    if (!options.max_p99.empty()) {
        PROMTACT_TRY_ASSIGN(config.options.max_p99, parse_duration(options.max_p99));
        // A limit that nothing measures would always be met.
        if (!config.selected.empty()) config.selected.emplace_back(latency_gate);
    }
    config.results = gates::result_folders("");
    config.html_report = true;
    config.hosts = options.out;
    config.host = options.host;
    config.waived = options.waived;
    config.run = run_record(arguments);
    return config;
}

// Without -out, a run must work from any directory, also for a user without a home.
Result<void> choose_default_folders(gates::RunnerConfig& config) {
    const auto writable = [](const fs::path& folder) {
        return !folder.empty() && gates::TempDirectory::create(folder).has_value();
    };
    std::error_code ignored;
    if (config.options.directory.empty()) config.options.directory = default_directory("gates");
    config.hosts = default_hosts;
    if (writable(config.hosts) || writable(config.hosts.parent_path())) return {};
    config.hosts = gates::user_results_folder();
    fs::create_directories(config.hosts, ignored);
    if (writable(config.hosts)) return {};
    std::string folder = writable("/var/tmp") ? "/var/tmp" : "/dev/shm";
    folder += "/promtact-results-XXXXXX";
    if (::mkdtemp(folder.data()) == nullptr)
        return Error::from_errno(errno, "find a writable folder for results; name one with --out");
    config.hosts = folder;
    return {};
}

// A volume that takes no file cannot hold its own verdict.
void avoid_unusable_out(gates::RunnerConfig& config) {
    const fs::path out = config.hosts;
    const fs::path existing =
        file_kind(out) == FileKind::directory ? out : (out / "..").lexically_normal();
    fs::path& tested = config.options.directory;
    if (!gates::find_volume_defect(tested.empty() ? out : tested) ||
        !gates::find_volume_defect(existing))
        return;
    if (tested.empty()) tested = out;
    config.results.push_back(out);
    if (!choose_default_folders(config)) config.hosts = out;
    if (config.hosts != out)
        complain("gates run", "--out cannot be written; using " + config.hosts.string());
}

// Any other --out may hold an experiment, which must not become this host's verdict everywhere.
void link_checkout_results(const fs::path& hosts) {
    if (hosts != default_hosts && !environment_value("PROMTACT_MAKE_COMMAND")) return;
    if (const Result<void> linked = gates::link_results(hosts); !linked)
        complain("gates run", "other directories need --results: " + describe(linked.error()));
}

void announce_bulk_io(
    std::span<const gates::GateEntry* const> plan, const gates::GateOptions& options) {
    if (options.bulk_io == gates::BulkIo::skip) return;
    std::vector<std::string> loads;
    for (const gates::GateEntry* entry : plan) {
        if (entry->info->id == "disk_at_work") {
            loads.push_back(format_text(
                "disk_at_work will write up to {} MiB, {} MiB at a time",
                gates::bulk_bytes_max(options) >> 20, gates::snapshot_sizes(options).back() >> 20));
        } else if (entry->info->id == "write_load" && gates::judges_load(options)) {
            const std::uint64_t bytes = gates::load_bytes_max(gates::load_rates(options.profile));
            loads.push_back(format_text("write_load will write up to {} MiB", bytes >> 20));
        }
    }
    if (loads.empty()) return;
    const bool whole = options.bulk_io == gates::BulkIo::force || gates::is_trial(options);
    const std::string text = strings::joined(loads, ", and ") +
                             (whole ? ".\n" : ", or less if that could stall another program.\n");
    std::fputs(text.c_str(), stderr);
}

int run_command(std::span<const std::string> arguments) {
    RunOptions options;
    FlagSet flags("promtact gates run", "Runs gates and writes a campaign of results.");
    add_run_flags(flags, options);
    std::span<const std::string> words = arguments;
    if (!words.empty() && words.front() == "run") words = words.subspan(1);
    if (const std::optional<int> code = flags.parse(words); code.has_value()) return *code;
    if (const auto wrong = contradiction(options); wrong.has_value())
        return fail("gates run", *wrong, 2);
    Result<gates::RunnerConfig> config = config_of(options, arguments);
    if (!config) return fail("gates run", "--seed: " + describe(config.error()), 2);
    const Result<gates::Profile> profile = options.profile.profile();
    if (!profile) return fail("gates run", profile.error().context, 2);
    config->options.profile = *profile;
    if (const Result<void> peers = options.peers.apply_to(*config, options.network_only); !peers)
        return fail("gates run", peers.error().context, 2);
    const auto plan = gates::plan_gates(config->catalog, config->selected, config->gate_class);
    if (!plan) return fail("gates run", plan.error().context, 2);
    if (options.out.empty()) {
        if (const Result<void> chosen = choose_default_folders(*config); !chosen)
            return fail("gates run", describe(chosen.error()), 1);
    } else {
        avoid_unusable_out(*config);
    }

    announce_bulk_io(*plan, config->options);
    const RepeatCommands repeat = repeat_commands(words, options.gates, *config);
    config->command = repeat.host;
    config->path_command = repeat.paths;
    const SummaryOptions summary{
        .dirty = config->run.dirty || config->run.commit == "unknown",
        .verbose = options.verbose,
        .root_command = repeat.root};
    Printer printer(plan->size(), longest_id(*plan), !options.json);
    const Result<gates::RunOutcome> outcome = gates::run_gates(*config, printer);
    printer.clear();
    if (!outcome) return fail("gates run", describe(outcome.error()), 1);
    if (outcome->stopped_by != 0) {
        complain("gates run", "stopped by a signal; nothing was written");
        return 128 + outcome->stopped_by;
    }
    link_checkout_results(config->hosts);
    const int code = exit_code_of(options, *outcome);
    const std::string text = options.json ? outcome_json(*outcome, summary.dirty, code)
                                          : outcome_summary(*outcome, summary);
    print_text(text);
    return code;
}

int list_command(std::span<const std::string> arguments) {
    bool json = false;
    FlagSet flags("promtact gates list", "Lists the gates in run order.");
    flags.flag("json", json, "print one JSON object");
    flags.footer("examples:\n  promtact gates list --json\n\n" + std::string(look_exits));
    if (const std::optional<int> code = flags.parse(arguments); code.has_value()) return *code;
    print_text(json ? catalog_json(gates::catalog()) : catalog_table(gates::catalog()));
    return 0;
}

// The newest result of a gate whose control was observed.
std::optional<SeenControl> last_control(const std::vector<fs::path>& folders, std::string_view id) {
    std::optional<SeenControl> newest;
    for (const fs::path& folder : folders) {
        std::vector<gates::CampaignName> names = gates::list_campaigns(folder);
        std::ranges::sort(names, std::greater{}, &gates::CampaignName::campaign);
        for (const gates::CampaignName& name : names) {
            if (newest && newest->campaign >= name.campaign) break;
            const auto campaign = gates::load_campaign(folder / name.host / name.campaign);
            if (!campaign) continue;
            for (const gates::GateRecord& record : campaign->records) {
                if (record.id == id && record.control.has_value())
                    newest = SeenControl{name.host, name.campaign, record};
            }
        }
    }
    return newest;
}

int explain_command(std::span<const std::string> arguments) {
    std::string results;
    std::vector<std::string> names;
    FlagSet flags("promtact gates explain", "Explains one gate.");
    flags.text(
        "results=DIRS", results,
        "result folders, separated by colons; default: PROMTACT_RESULTS, or results/hosts and "
        "~/.local/state/promtact/hosts");
    flags.positionals("GATE", names, 1, 1, "the gate");
    flags.footer("examples:\n  promtact gates explain direct_wal\n\n" + std::string(look_exits));
    if (const std::optional<int> code = flags.parse(arguments); code.has_value()) return *code;
    const auto plan = gates::plan_gates(gates::catalog(), names, gates::GateClass::full);
    if (!plan) return fail("gates explain", plan.error().context, 2);
    const gates::GateInfo& info = *plan->back()->info;
    print_text(explanation(info, last_control(gates::result_folders(results), info.id)));
    return 0;
}

int reap_namespaces() {
    const auto report = netns::reap_dead_owners();
    if (!report) return fail("gates reap", describe(report.error()), 1);
    for (const std::string& name : report->removed)
        print_text("removed namespace " + name + "\n");
    for (const std::string& name : report->left)
        print_text("left " + name + "\n");
    return 0;
}

int reap_command(std::span<const std::string> arguments) {
    std::string out;
    std::string directory;
    FlagSet flags("promtact gates reap", "Removes what killed runs left behind, and only that.");
    flags.text(
        "out=DIR", out,
        "the --out of the killed run; default: results/hosts if it exists, else "
        "~/.local/state/promtact/hosts");
    flags.text("directory=DIR", directory, "the --directory of the killed run");
    flags.footer(
        "examples:\n  promtact gates reap --directory /var/lib/data\n\n" + std::string(look_exits));
    if (const std::optional<int> code = flags.parse(arguments); code.has_value()) return *code;
    if (directory.empty()) directory = gates::default_storage_directory();
    if (out.empty()) out = default_hosts;
    if (!flags.given("out") && file_kind(out) == FileKind::absent &&
        file_kind(gates::user_results_folder()) == FileKind::directory)
        out = gates::user_results_folder();
    for (const std::string& folder : {out, directory}) {
        const FileKind kind = file_kind(folder);
        const bool fine = folder.empty() || kind == FileKind::directory ||
                          (folder == default_hosts && kind == FileKind::absent);
        if (!fine) return fail("gates reap", folder + " is not a directory", 2);
    }
    auto removed = gates::reap_campaigns(out);
    if (!removed) return fail("gates reap", describe(removed.error()), 1);
    if (!directory.empty()) {
        const auto more = gates::reap_stale(directory);
        if (!more) return fail("gates reap", describe(more.error()), 1);
        removed->insert(removed->end(), more->begin(), more->end());
    }
    for (const fs::path& path : *removed)
        print_text("removed " + path.string() + "\n");
    if (removed->empty()) print_text("nothing to remove in " + out + "\n");
    return reap_namespaces();
}

struct GatesVerb {
    std::string_view name{};
    int (*run)(std::span<const std::string>) = nullptr;
};
constexpr std::array<GatesVerb, 8> gates_verbs{{
    {"list", list_command},
    {"explain", explain_command},
    {"compare", run_gates_compare},
    {"summary", run_gates_summary},
    {"watch", run_gates_watch},
    {"reap", reap_command},
    {"listen", run_gates_listen},
    {"plug-pull", run_gates_plug_pull},
}};

} // namespace

int run_gates(std::span<const std::string> arguments) {
    if (arguments.empty()) return run_command(arguments);
    const std::string& first = arguments.front();
    if (first == "help" || first == "-h" || first == "-help" || first == "--help") {
        print_text(std::string(gates_usage));
        return 0;
    }
    for (const GatesVerb& verb : gates_verbs)
        if (first == verb.name) return verb.run(arguments.subspan(1));
    if (first == "run" || first.starts_with("-")) return run_command(arguments);
    if (first.find('/') != std::string::npos || file_kind(first) == FileKind::directory) {
        return fail(
            "gates " + first,
            "is no verb; to test that directory: promtact gates --host-only --directory " +
                printable(shell_word(first)),
            2);
    }
    return fail(
        "gates " + first,
        "is not list, run, explain, compare, summary, watch, reap, listen or plug-pull; to run a "
        "gate: "
        "promtact gates run GATE",
        2);
}

} // namespace promtact::harness
