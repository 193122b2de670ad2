// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <span>
#include <thread>
#include <utility>

#include <fmt/core.h>

#include <promtact/base/counted.hpp>
#include <promtact/base/durations.hpp>
#include <promtact/base/error_text.hpp>
#include <promtact/base/private_files.hpp>
#include <promtact/chaos/output_directory.hpp>
#include <promtact/scenario/kernel.hpp>
#include <promtact/workload/driver.hpp>

#include "faults/actions_internal.hpp"
#include "faults/connections_internal.hpp"
#include "faults/nemesis_internal.hpp"
#include "faults/relay_internal.hpp"
#include "mixes_internal.hpp"
#include "nodes/cpu_delay_internal.hpp"
#include "nodes/stall_watch_internal.hpp"
#include "output_internal.hpp"
#include "verdict/causes_internal.hpp"
#include "verdict/checks_internal.hpp"
#include "verdict/coverage_internal.hpp"
#include "verdict/findings_internal.hpp"
#include "verdict/log_watch_internal.hpp"
#include "verdict/outage_internal.hpp"
#include "verdict/outside_internal.hpp"
#include "verdict/violations_internal.hpp"
#include "verdict/workload_check_internal.hpp"

namespace promtact::chaos {
namespace {

constexpr const char* turned_off = "freshKeys is false";

// The live part of a run. Each phase returns false after it has added the reason to the report.
class LiveRun {
  public:
    LiveRun(const Plan& plan, const RunOptions& options, Network& network, Report& report)
        : plan_(plan), options_(options), report_(report), fabric_(network.fabric()),
          clients_(network.fabric().host(netns::Fabric::clients)),
          nodes_(plan, options, network.fabric()), driver_(plan.scenario.seed),
          nemesis_(plan, options, network, nodes_, driver_),
          actions_(plan, options, fabric_, nodes_, driver_, report, [this] {
              return nemesis_.reports();
          }) {}

    Result<void> run() {
        PROMTACT_TRY(nodes_.open_traps());
        for (Node& node : nodes_)
            if (plan_.cluster.disk) PROMTACT_TRY(node.create_disk());
        if (start()) {
            const bool survived = inject();
            const bool healed = succeeded(nemesis_.heal(driver_.now_ns()));
            if (survived && healed && options_.command.empty()) recover();
            report_.duration_ns = driver_.now_ns();
        }
        driver_.stop();
        // A client may have broken in its last request, which can be the cause of being stuck.
        if (report_.verdict == Verdict::pass || report_.verdict == Verdict::stuck) healthy();
        if (!report_.exits.empty()) await_more_exits();
        note_last_violations();
        for (const Node& node : nodes_)
            if (report_.verdict == Verdict::stuck) node.add_complaints(report_.causes);
        report_.faults = nemesis_.reports();
        report_.events = nemesis_.seen_events();
        if (has_history()) report_.history = history::recorded(driver_.take_operations());
        report_.allowed_exits = nodes_.allowed_exits();
        report_.leader_overlaps = find_leader_overlaps(driver_.tenures());
        if (has_history()) audit();
        return hosted_ != nullptr ? hosted_->hub().fit() : Result<void>{};
    }

    /// Null unless the nodes are hosted programs.
    [[nodiscard]] hosted::Session* hosted() const { return hosted_; }
    [[nodiscard]] bool has_history() const {
        return options_.command.empty() && (hosted_ == nullptr || hosted_->checks_history());
    }

    /// After run(): checks a workload other than registers, and returns what it did not exercise.
    std::vector<std::string> check_workload(const lin::CheckOptions& limits) {
        std::vector<workload::Call> calls = driver_.take_calls();
        check_calls(*plan_.workload, calls, driver_.read_back_ns(), limits, report_);
        measure_outages(calls);
        return cover_calls(plan_, calls, driver_.read_back_ns(), report_);
    }

    [[nodiscard]] const Availability& availability() const { return availability_; }

    /// After the history has its verdict, and before kill_nodes().
    void run_own_checks() {
        succeeded(run_checks(
            plan_, options_, nodes_, [this] { note_exits(); }, report_));
        note_exits();
        note_last_violations();
    }

    /// After run(). The disks stay, in case the verdict needs them saved.
    void kill_nodes() {
        nodes_.kill_all();
        nodes_.report_unmodelled(report_);
    }
    Result<void> save_disks() {
        return create_privately([this]() -> Result<void> {
            if (plan_.cluster.disk) std::ranges::for_each(nodes_, &Node::save_disk);
            return {};
        });
    }

  private:
    void measure_outages(std::span<const workload::Call> calls) {
        report_.outage = find_longest_outage(plan_, report_, calls, censuses_);
        availability_ = measure_availability(plan_, report_, calls, censuses_);
        availability_.withheld_ns = [this](const Outage& outage) {
            using std::chrono::nanoseconds;
            const auto end =
                StallWatch::Clock::now() - nanoseconds(driver_.now_ns() - outage.end_ns);
            return static_cast<std::uint64_t>(
                stalls_.withheld(end - nanoseconds(outage.length_ns()), end).count());
        };
    }

    void audit() {
        const std::uint64_t read_back_ns = driver_.read_back_ns();
        report_.coverage = measure_coverage(report_.history, plan_.scenario.nodes, read_back_ns);
        for (NodeCoverage& node : report_.coverage.nodes)
            node.has_clients = false;
        for (const ClientSeat& seat : client_seats(plan_)) {
            for (const std::uint32_t id : seat.nodes)
                report_.coverage.nodes[id - 1].has_clients = true;
        }
        if (!plan_.workload) measure_outages({});
        report_.lost_writes = find_lost_writes(
            report_.history, actions_.with_stops(nemesis_.kills_ns()), read_back_ns);
    }

    template <class T>
    bool succeeded(const Result<T>& result) {
        if (result) return true;
        const Error& error = result.error();
        report_.add(Verdict::error, error.sys_errno != 0 ? describe(error) : error.context);
        return false;
    }

    [[nodiscard]] std::uint64_t elapsed_ns() const { return begun_ ? driver_.now_ns() : 0; }

    void note_violations() {
        succeeded(log_watch_.poll(elapsed_ns(), report_));
        if (hosted_ != nullptr) hosted_->hub().note_findings(elapsed_ns(), report_);
        if (const auto lost = driver_.unseen_update()) {
            add_violation(
                report_, {ViolationKind::recovery, "", lost->text, lost->node, elapsed_ns()});
        }
        for (Violation& violation : nodes_.reported_violations()) {
            violation.time_ns = elapsed_ns();
            add_violation(report_, std::move(violation));
        }
    }

    // Before the nodes are killed, since one may log that the others are gone.
    void note_last_violations() {
        nodes_.flush_logs();
        note_violations();
        succeeded(log_watch_.drain(elapsed_ns(), report_));
    }

    void take_census() {
        Census now{.time_ns = censuses_.empty() ? 0 : elapsed_ns()};
        for (const std::uint32_t id : nodes_.members()) {
            now.members |= node_bit(id);
            if (nodes_[id].running()) now.running |= node_bit(id);
        }
        const bool same = !censuses_.empty() && censuses_.back().members == now.members &&
                          censuses_.back().running == now.running;
        if (!same) censuses_.push_back(now);
    }

    void note_exits() {
        for (Node& node : nodes_) {
            while (std::optional<DescribedExit> one = node.unexpected_exit()) {
                one->exit.time_ns = elapsed_ns();
                report_.exits.push_back(std::move(one->exit));
                report_.add(
                    begun_ ? Verdict::fail : Verdict::error,
                    begun_ ? one->reason : "at startup, " + one->reason);
            }
        }
    }

    // Nodes that restart together fail a moment apart.
    void await_more_exits() {
        const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(1);
        for (note_exits(); std::ranges::any_of(nodes_, &Node::any_starting) &&
                           std::chrono::steady_clock::now() < deadline;
             note_exits()) {
            std::this_thread::sleep_for(std::chrono::milliseconds(10));
        }
    }

    bool healthy() {
        for (std::uint32_t id = 1; plan_.cluster.disk && id <= plan_.scenario.nodes; ++id) {
            if (nodes_[id].given_up()) driver_.give_up_on(id);
            const Result<void> model = nodes_[id].disk()->healthy();
            if (model) continue;
            report_.add(Verdict::invalid, fmt::format("node {}: {}", id, model.error().context));
            return false;
        }
        for (Node& node : nodes_)
            node.outside().poll();
        note_exits();
        note_violations();
        if (begun_) take_census();
        if (options_.interrupted()) report_.add(Verdict::invalid, "the run was interrupted");
        return succeeded(driver_.status()) && report_.verdict == Verdict::pass;
    }

    // `pending` describes what is still missing, or returns an empty string.
    bool await(std::string_view when, const std::function<Result<std::string>()>& pending) {
        const auto timeout = plan_.cluster.ready_timeout;
        auto deadline = std::chrono::steady_clock::now() + timeout;
        std::uint64_t completed = driver_.completed();
        CpuDelay delay(fabric_);
        auto looked = std::chrono::steady_clock::now();
        for (; healthy(); std::this_thread::sleep_for(std::chrono::milliseconds(20))) {
            track_leader();
            const Result<std::string> missing = pending();
            if (!succeeded(missing)) return false;
            if (missing->empty()) return true;
            // A slow cluster is not stuck. The clients' remaining work is finite.
            if (completed != driver_.completed()) {
                completed = driver_.completed();
                deadline = std::chrono::steady_clock::now() + timeout;
                delay.reset();
            }
            const auto now = std::chrono::steady_clock::now();
            const auto queued =
                std::max(delay.take(), stalls_.frozen(std::exchange(looked, now), now));
            deadline += queued;
            patient_until_ += queued;
            if (delay.overloaded()) {
                report_.add(Verdict::invalid, CpuDelay::overload + *missing);
                break;
            }
            if (now < std::max(deadline, patient_until_)) continue;
            const auto waited = std::chrono::floor<std::chrono::seconds>(
                std::max(deadline, patient_until_) - deadline);
            report_.add(
                Verdict::stuck,
                fmt::format(
                    "{}, waited {} for {}", when, format_duration(timeout + waited), *missing));
            break;
        }
        return false;
    }

    Result<void> add_clients() {
        const std::uint32_t count = plan_.scenario.nodes;
        for (std::uint32_t id = 1; plan_.cluster.status && id <= count; ++id)
            driver_.add_observer(nodes_.client(id, "status-" + std::to_string(id)), id);
        if (!options_.command.empty()) return {};
        if (plan_.workload) driver_.use(*plan_.workload);
        const std::vector<workload::Mix> mixes = mixes_of(plan_);
        const auto clients = static_cast<std::uint32_t>(mixes.size());
        const std::vector<ClientSeat> seats = client_seats(plan_);
        for (std::uint32_t client = 0; client < clients; ++client) {
            std::vector<workload::Connection> connections;
            for (const std::uint32_t id : seats[client].nodes) {
                std::string name = "client-" + std::to_string(client);
                if (!connections.empty()) name += "-node-" + std::to_string(id);
                connections.push_back({nodes_.client(id, name, seats[client].arguments), id});
            }
            driver_.add_client(std::move(connections), mixes[client]);
        }
        report_.completed.resize(clients);
        return {};
    }

    bool start() {
        const auto clients_and_leader = [this]() -> std::string {
            std::string client = driver_.waiting_for();
            // A node program need not have a leader.
            const bool leads = plan_.cluster.status && hosted_ == nullptr;
            return client.empty() && leads && leader_ == 0 ? "a leader" : client;
        };
        return succeeded(nodes_.prepare()) && succeeded(nodes_.start_missing()) &&
               await("at startup", [this] { return nodes_.waiting_for(); }) &&
               succeeded(netns::run_inside(clients_, [this] { return add_clients(); })) &&
               await("at startup", clients_and_leader) && try_fresh_keys();
    }

    bool try_fresh_keys() {
        const std::function<bool()> go_on = [this] { return healthy(); };
        if (report_.key_trial != KeyTrialResult::no_objection) {
            driver_.record_trial_values(plan_.cluster.ready_timeout, go_on);
            return healthy();
        }
        const Result<void> tried = driver_.try_fresh_keys(plan_.cluster.ready_timeout, go_on);
        if (tried) return true;
        if (options_.interrupted() || !report_.violations.empty()) return healthy();
        report_.key_trial = tried.error().code == Errc::corrupt ? KeyTrialResult::lost_write
                                                                : KeyTrialResult::fixed_keys;
        report_.no_fresh_keys = tried.error().context;
        return false;
    }

    // A simulated node boots at once, so a scenario leaves no time for that. Returns how much of
    // the time since the last turn does not count towards the steps.
    std::uint64_t time_lost(std::uint64_t turn_ns) {
        bool boots = false;
        for (std::uint32_t id = 1; id <= plan_.scenario.nodes; ++id) {
            boots |= nodes_[id].running() && !nodes_[id].disk()->impaired() &&
                     !hosted_->hub().poll_ready(id);
        }
        booting_ = boots ? booting_ + std::chrono::nanoseconds(turn_ns) : std::chrono::seconds(0);
        if (boots && booting_ < plan_.cluster.ready_timeout) return turn_ns;
        return turn_ns - std::min(turn_ns, 2 * plan_.scenario.tick_ns); // such as a remount
    }

    // The clients follow the steps too, or they could stop before the faults that they must meet.
    void pace_steps(std::uint64_t now_ns, std::uint64_t turn_ns) {
        const std::uint64_t lost_ns = time_lost(turn_ns);
        nemesis_.postpone(lost_ns);
        const Step step = nemesis_.step_at(now_ns);
        driver_.set_load_time(step.value() * plan_.scenario.tick_ns);
        if (const auto& load = plan_.scenario.workload; load && step < load->end)
            report_.load_postponed_ns += lost_ns;
    }

    void offer_operations(std::uint64_t now_ns, std::uint64_t step) {
        for (const std::string& news : hosted_->hub().advance(step, leader_)) {
            options_.progress(
                fmt::format("{:6.2f} s  {}", static_cast<double>(now_ns) / 1e9, news));
        }
    }

    bool inject() {
        options_.progress("the cluster is ready");
        for (Node& node : nodes_)
            node.outside().begin_load();
        // Faults that start at step 0 are in force before the first request.
        const bool started = succeeded(nemesis_.advance(0, leader_));
        if (hosted_ != nullptr) hosted_->enter(hosted::Phase::direct);
        driver_.begin();
        begun_ = true;
        if (!started) return false;
        std::optional<Sandbox> command;
        if (!options_.command.empty()) {
            auto sandbox = nodes_.start_command();
            if (!succeeded(sandbox)) return false;
            command.emplace(*std::move(sandbox));
        }
        const std::uint64_t tick = plan_.scenario.tick_ns;
        for (std::uint64_t before = 0; healthy();) {
            track_leader();
            const std::uint64_t now = driver_.now_ns();
            if (plan_.cluster.speaks == Dialect::node)
                pace_steps(now, now - std::exchange(before, now));
            const std::uint64_t step = nemesis_.step_at(now).value();
            if (!succeeded(nemesis_.advance(now, leader_))) return false;
            actions_.advance(leader_);
            if (hosted_ != nullptr) offer_operations(now, step);
            for (const Event& event : actions_.take_events())
                nemesis_.announce(event, driver_.now_ns());
            if (command) report_.command_exit = command->exit_code();
            if (command ? report_.command_exit.has_value() : step >= plan_.scenario.steps)
                return true;
            const std::uint64_t to_next_step = tick - driver_.now_ns() % tick;
            nemesis_.wait(std::clamp<std::uint64_t>(to_next_step, 500'000, 10'000'000), leader_);
        }
        return false;
    }

    // Each action has its own time limit.
    bool finish_actions() {
        if (actions_.done()) return healthy();
        const auto stalled = stalled_connections(fabric_);
        if (!succeeded(stalled)) return false;
        actions_.end_faults(time_to_notice(*stalled));
        for (; healthy(); std::this_thread::sleep_for(std::chrono::milliseconds(10))) {
            if (actions_.done()) return true;
            track_leader();
            if (succeeded(nodes_.start_missing())) actions_.advance(leader_);
        }
        return false;
    }

    // A peer of a node that lost power may learn of it only from a keepalive probe, and a
    // connection resumes after a partition only at its next retransmission.
    void recover() {
        if (!finish_actions()) return;
        options_.progress("all faults healed; reading back");
        const auto stalled = stalled_connections(fabric_);
        if (!succeeded(stalled)) return;
        patient_until_ = std::chrono::steady_clock::now() + time_to_notice(*stalled) +
                         plan_.cluster.ready_timeout;
        read_back();
        if (report_.verdict != Verdict::stuck) return;
        const auto still = stalled_connections(fabric_);
        if (still) report_.causes = describe_half_open(*stalled, *still);
    }

    void read_back() {
        constexpr std::string_view when = "after the faults healed";
        const auto nodes = [this]() -> Result<std::string> {
            PROMTACT_TRY(nodes_.start_missing());
            return nodes_.waiting_for();
        };
        // A node may still lose data while it starts, so the read-back waits for all of them.
        if (!await(when, nodes)) return;
        report_.load_end_ns = driver_.now_ns();
        const bool converges = hosted_ != nullptr && hosted_->hub().is_eventual();
        if (converges) {
            driver_.finish_without_read_back();
            if (!await(when, [this] { return driver_.waiting_for(); })) return;
            hosted_->expect_convergence(driver_);
        } else {
            if (hosted_ != nullptr) hosted_->enter(hosted::Phase::read_back);
            if (hosted_ == nullptr) driver_.verify_recovery();
            driver_.finish();
        }
        const bool read = await(when, [&]() -> Result<std::string> {
            PROMTACT_TRY(nodes_.start_missing());
            if (converges) return hosted_->diverged(nodes_.members());
            return driver_.waiting_for();
        });
        if (read && hosted_ != nullptr) await(when, [this] { return hosted_->hub().unsettled(); });
    }

    // A deposed leader may keep claiming the role, so the highest term wins, then the newest claim.
    void track_leader() {
        workload::Claim best;
        for (const workload::Claim& claim : driver_.claims()) {
            if (nodes_[claim.node].running() && claim.term >= latest_.term)
                best = std::max(best, claim);
        }
        const bool same = best.node == leader_ && (best.node == 0 || best.term == latest_.term);
        if (same) return;
        if (!begun_) report_.leaders.clear();
        if (begun_) driver_.expect_loss();
        leader_ = best.node;
        const std::string name = leader_ == 0 ? "" : std::to_string(leader_);
        report_.leaders.push_back({begun_ ? driver_.now_ns() : 0, name, best.term});
        if (leader_ == 0) return;
        if (begun_ && leader_ != latest_.node) ++report_.leader_changes;
        latest_ = best;
    }

    const Plan& plan_;
    const RunOptions& options_;
    Report& report_;
    const netns::Fabric& fabric_;
    const netns::Namespace& clients_;
    Nodes nodes_;
    hosted::Session* hosted_ = nodes_.hosted();
    workload::Driver driver_;
    Nemesis nemesis_;
    Actions actions_;
    LogWatch log_watch_{plan_, options_.out};
    std::vector<Census> censuses_{};
    StallWatch stalls_{plan_.cluster.outage_max ? &fabric_ : nullptr};
    Availability availability_{};
    bool begun_ = false;
    std::chrono::nanoseconds booting_{}; // how long some node program has been starting
    std::chrono::steady_clock::time_point patient_until_{}; // no wait ends as `stuck` before it
    std::uint32_t leader_ = 0;                              // now; 0 if there is none
    workload::Claim latest_{};                              // of the last node that led
};

void check_registers(const lin::CheckOptions& limits, Report& report) {
    report.analysis = history::check(report.history, limits);
    const auto earlier = std::ssize(report.reasons);
    if (report.analysis.verdict == lin::Verdict::violation)
        report.reasons.push_back("not linearizable: " + report.analysis.summary);
    for (std::string& reason : describe_lost_writes(report))
        report.reasons.push_back(std::move(reason));
    if (std::ssize(report.reasons) > earlier) {
        // Whatever ended the run came after what its history shows.
        std::rotate(report.reasons.begin(), report.reasons.begin() + earlier, report.reasons.end());
        report.verdict = Verdict::fail;
    }
    if (report.analysis.verdict == lin::Verdict::budget_exhausted)
        report.add(Verdict::budget_exhausted, report.analysis.summary);
}

// `complete`: the run reached its end, so that what it lacks is worth reporting.
void check_history(
    const Plan& plan, const RunOptions& options, bool complete, LiveRun& live, Report& report) {
    // After an interrupt, what was recorded is still checked.
    lin::CheckOptions limits;
    if (!options.interrupted()) limits.give_up = options.interrupted;
    std::vector<std::string> gaps;
    if (plan.workload) {
        gaps = live.check_workload(limits);
    } else {
        check_registers(limits, report);
    }
    for (const history::Operation& operation : report.history.operations)
        if (operation.completed()) ++report.completed[operation.client];
    if (!complete) return;
    if (live.hosted() != nullptr) live.hosted()->excuse_nodes(report.coverage);
    for (std::string& gap : find_gaps(report, mixes_of(plan)))
        report.add(Verdict::vacuous, std::move(gap));
    for (std::string& gap : gaps)
        report.add(Verdict::vacuous, std::move(gap));
    if (report.analysis.verdict == lin::Verdict::vacuous)
        report.add(Verdict::vacuous, report.analysis.summary);
}

void conclude(const Plan& plan, const RunOptions& options, LiveRun& live, Report& report) {
    const bool complete = report.verdict == Verdict::pass;
    if (live.has_history()) check_history(plan, options, complete, live, report);
    if (live.hosted() != nullptr) live.hosted()->conclude(complete, report);
    conclude_actions(report, complete);
    if (report.command_exit.value_or(0) != 0)
        report.add(Verdict::fail, options.command[0] + " " + describe_exit(*report.command_exit));
    if (const std::uint64_t lost = report.network.unaccounted; lost > 0) {
        report.add(
            Verdict::invalid, fmt::format("the injector could not keep up with {} packets", lost));
    }
    conclude_key_trial(report);
    if (live.has_history()) {
        limit_outage(plan, complete, report, live.availability());
    } else if (plan.cluster.outage_max || !plan.cluster.checks.empty()) {
        report.warnings.push_back(fmt::format(
            "checks and maxOutage need {}, and were skipped",
            options.command.empty() ? "a workload that is not eventually consistent"
                                    : "the workload"));
        if (complete && plan.cluster.outage_max)
            report.add(Verdict::vacuous, "maxOutage could not be applied");
    }
    const std::vector<bool> fired = fired_faults(report);
    for (std::size_t index = 0; complete && index < fired.size(); ++index) {
        if (live.hosted() != nullptr && live.hosted()->excuses(report.faults[index], report))
            continue;
        if (!fired[index]) {
            report.add(
                Verdict::vacuous, "fault \"" + report.faults[index].name() + "\" never fired");
        }
    }
}

// The trial of fresh keys has failed, and may have left anything in the store.
bool must_start_again(const Plan& plan, const Report& report) {
    return !plan.cluster.fresh_keys && !report.no_fresh_keys.empty() && report.violations.empty();
}

Result<void>
run_live(const Plan& plan, const RunOptions& options, Network& network, Report& report) {
    LiveRun live(plan, options, network, report);
    PROMTACT_TRY(live.run());
    const bool checks = !plan.cluster.checks.empty() && live.has_history() && report.load_end_ns &&
                        report.verdict == Verdict::pass;
    if (!checks) live.kill_nodes();
    if (must_start_again(plan, report)) return {};
    report.network = network.statistics();
    conclude(plan, options, live, report);
    if (checks) {
        live.run_own_checks();
        live.kill_nodes();
    }
    conclude_outside_files(plan, report);
    const std::vector<std::string> causes = find_causes(plan, report);
    report.causes.insert(report.causes.end(), causes.begin(), causes.end());
    return report.verdict == Verdict::pass ? Result<void>{} : live.save_disks();
}

Result<Report> run_once(
    const Plan& plan, const RunOptions& options, const std::string& no_fresh_keys,
    KeyTrialResult key_trial = KeyTrialResult::no_objection) {
    RunOptions absolute = options;
    std::error_code ignored;
    absolute.out = std::filesystem::absolute(options.out, ignored);
    const Scenario& scenario = plan.scenario;
    const bool relay = std::ranges::any_of(
        plan.faults, [](const auto& entry) { return needs_relay(entry.second.kind); });
    const bool clients = std::ranges::any_of(
        plan.faults, [](const auto& entry) { return scenario::names_clients(entry.second); });

    const std::uint64_t before = monotonic_ns();
    PROMTACT_TRY_ASSIGN(
        Network network,
        Network::create({scenario.nodes, scenario.seed, scenario.tick_ns, relay, clients}));
    Report report{
        .setup_ns = monotonic_ns() - before,
        .no_fresh_keys = no_fresh_keys,
        .key_trial = key_trial};
    // A host that forbids the sandbox, through AppArmor for example, is not a failure of the run.
    PROMTACT_TRY(Sandbox::start(network.fabric().host(1), {.argv = {"/bin/true"}}));
    PROMTACT_TRY(Machine::for_clients(network.fabric(), {.used = {"/tmp"}}));
    PROMTACT_TRY(check_root_support(plan, network.fabric()));
    PROMTACT_TRY(check_clock_support(plan, network.fabric().host(1)));
    PROMTACT_TRY_ASSIGN(
        OutputDirectory directory,
        OutputDirectory::claim(absolute.out, OutputKind::run, options.progress));
    options.progress(fmt::format(
        "{}: network of {} built in {} ms", scenario.name, strings::counted(scenario.nodes, "node"),
        report.setup_ns / 1'000'000));

    Result<void> ran;
    const auto body = [&] { ran = run_live(plan, absolute, network, report); };
    // Disks move their thread into a mount namespace for good, so that is not the caller's.
    plan.cluster.disk ? std::thread(body).join() : body();
    for (std::uint32_t id = 1; plan.cluster.disk && id <= scenario.nodes; ++id)
        std::filesystem::remove(absolute.out / "disks" / std::to_string(id), ignored);
    std::filesystem::remove(absolute.out / "disks", ignored); // unless it holds images
    if (!ran) return ran.error();
    if (must_start_again(plan, report)) return report;
    if (report.verdict == Verdict::pass) {
        std::filesystem::remove_all(absolute.out / "data", ignored);
        directory.keep_modes();
    }
    const auto write = [&] { return write_reports(plan, absolute, report); };
    PROMTACT_TRY(report.verdict == Verdict::pass ? write() : create_privately(write));
    return report;
}

} // namespace

Result<Report> run(const Plan& plan, const RunOptions& options) {
    if (!plan.cluster.has_client() && options.command.empty()) {
        return Error{
            Errc::invalid_argument, 0, "the cluster needs a \"client\", or a command after --"};
    }
    if (const Result<void> found = check_programs(plan, options); !found) {
        if (plan.cluster.install.empty()) return found.error();
        const std::string hint = "; to install it, run: " + plan.cluster.install;
        return Error{Errc::invalid_argument, 0, describe(found.error()) + hint};
    }
    PROMTACT_TRY(check_disk_support(plan));
    const bool off = !plan.workload && !plan.cluster.fresh_keys.value_or(true);
    PROMTACT_TRY_ASSIGN(Report report, run_once(plan, options, off ? turned_off : ""));
    // A later failure stands: a crash handler may have called ptrace.
    if (report.duration_ns == 0 && report.tracing.displaced && can_run_untraced(plan)) {
        PROMTACT_ASSERT(plan.cluster.hold_calls);
        options.progress("starting again without tracing, because a node uses ptrace itself");
        Plan untraced = plan;
        untraced.cluster.hold_calls = false;
        return run(untraced, options);
    }
    if (!must_start_again(plan, report)) return report;
    options.progress("starting again without fresh keys, because " + report.no_fresh_keys);
    Plan fixed = plan;
    fixed.cluster.fresh_keys = false;
    return run_once(fixed, options, report.no_fresh_keys, report.key_trial);
}

} // namespace promtact::chaos
