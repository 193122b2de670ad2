// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Every sequence of up to 4 runs on modelled disks. The gate's own code chooses the rounds and
// records them, the real rules count them, and the printed advice gives the next run.
#include <array>
#include <numeric>
#include <set>
#include <sstream>

#include <gmock/gmock.h>

#include <promtact/base/durations.hpp>
#include <promtact/gates/bulk_io.hpp>
#include <promtact/gates/standing.hpp>

#include "disk_at_work/ramp_internal.hpp"
#include "disk_at_work/report_internal.hpp"
#include "framework/record/snapshot_check_internal.hpp"
#include "framework/record/three_rules_internal.hpp"
#include "storage_support/checklist_internal.hpp"
#include "testing/host_results_internal.hpp"

namespace promtact::gates::disk_at_work {
namespace reruns_test {

using host_results::ms;
using std::chrono::seconds;

struct Disk {
    const char* name;
    std::uint64_t ns_per_mib = ms;
    bool short_queue = false;             // a sync need not wait for the whole snapshot
    std::uint64_t pause_mib = UINT64_MAX; // it stops for 1.5 s once a run has written this much
    bool stalls_stream = false;
    seconds pause_time = seconds{86400}; // it stops once a run has lasted this long
};
const Disk healthy{"healthy"};

Round take(const Disk& disk, const Load& load, std::uint64_t written) {
    const std::uint64_t mib = load.bytes / mebibyte;
    const std::uint64_t ns = mib * disk.ns_per_mib;
    Round round{.bytes = load.bytes, .took_ns = {ns, 0, ns, 500 * ms}, .load = load};
    round.slowest.took_ns = load.streamed() || disk.short_queue ? 20 * ms : ns;
    round.pieces = {{load.bytes, ns}};
    round.log_ns[deleting].record(ms / 100);
    if (load.streamed() && disk.stalls_stream && mib > 4) {
        round.slowest.took_ns = 300 * ms;
        round.stalls = 2;
        round.abandoned = true;
    }
    if (written / mebibyte + mib >= disk.pause_mib) round.slowest.took_ns = 1500 * ms;
    return round;
}

GateReport snapshots_on(const Disk& disk, GateOptions options) {
    const Profile& profile = options.profile;
    if (options.bulk_io == BulkIo::skip)
        return skipped(profile, "as asked", "run it without", CheckResult::not_run);
    if (options.bulk_io == BulkIo::force) options.disk_user.clear();
    if (!options.disk_user.empty() && !options.disk_rests)
        return skipped(profile, "in use", "add --bulk-io force", CheckResult::unknown);
    std::vector<Round> rounds;
    std::chrono::nanoseconds elapsed{};
    std::uint64_t written = 0;
    std::uint64_t allocated = 0;
    const Room room{UINT64_MAX, profile.snapshot_bytes};
    while (const auto load = load_after(rounds, elapsed, options, room)) {
        EXPECT_EQ(load->overwrites, !rounds.empty() && rounds.back().load.keeps_file);
        const Round& round = rounds.emplace_back(take(disk, *load, written));
        written += round.bytes;
        allocated += load->overwrites ? 0 : round.file_bytes();
        elapsed +=
            std::chrono::nanoseconds(std::reduce(round.took_ns.begin(), round.took_ns.end()));
        if (round.slowest.took_ns >= stall_ns_max(profile)) break;
    }
    rounds.back().load.keeps_file = false;
    EXPECT_LE(written, bulk_bytes_max(options));
    EXPECT_LE(elapsed, seconds{60});
    const bool stream = rounds.back().load.streamed();
    EXPECT_LE(
        allocated, stream ? profile.snapshot_bytes : 16 * mebibyte + 3 * profile.snapshot_bytes);
    return report_of(rounds, options.disk_user, profile, {});
}

GateRecord result_of(const std::string& gate, const Disk& disk, const GateOptions& options) {
    const bool pauses = options.duration >= disk.pause_time;
    const auto ns = static_cast<std::uint64_t>(options.duration.count());
    GateRecord record = host_results::ended(gate);
    if (gate == "durable_write_file") {
        record = host_results::disk_with(pauses ? 20 * ms : ms);
        record.measurements[1].value = Scalar{ns};
        if (!options.disk_user.empty()) record.verdict = Verdict::unsupported; // flushes uncounted
    } else {
        Check pause{.id = "pause", .result = pauses ? CheckResult::fail : CheckResult::pass};
        if (!pauses && options.duration < seconds{10}) pause.result = CheckResult::unknown;
        GateReport report =
            gate == "host_health" ? checklist_report({&pause, 1}) : snapshots_on(disk, options);
        record.verdict = report.verdict;
        record.reason = std::move(report.reason);
        record.parameters = std::move(report.parameters);
        record.measurements = std::move(report.measurements);
        record.samples = std::move(report.samples);
    }
    if (gate != "disk_at_work") record.parameters.push_back({std::string(duration_parameter), ns});
    add_profile(record.parameters, options.profile);
    return record;
}

bool is_failure(const GateRecord& record) {
    const Measurement* latency = find_measurement(record.measurements, "durable_write_latency");
    return record.verdict == Verdict::fail ||
           (latency != nullptr && std::get<Histogram>(latency->value).p50() > 10 * ms);
}

// `shared`: another program has a file open on the disk.
GateOptions options_of(const std::string& flags, bool shared) {
    GateOptions options{.duration = seconds{15}, .disk_user = shared ? "a database" : ""};
    options.disk_rests = flags != "busy";
    std::istringstream words(flags);
    for (std::string word, value; words >> word;) {
        if (!word.starts_with("--") || !(words >> value)) continue;
        value.erase(value.find_last_not_of(",;") + 1);
        if (word == "--duration") options.duration = *parse_duration(value);
        if (word == "--snapshot-size") options.profile.snapshot_bytes = *parse_snapshot_size(value);
        if (word == "--bulk-io") options.bulk_io = value == "skip" ? BulkIo::skip : BulkIo::force;
    }
    return options;
}

struct Event {
    std::string flags{};
    bool shared = false;
    const Disk* disk = &healthy;
    GateOptions options = options_of(flags, shared);
    GateRecord record{};
};

class Sequences {
  public:
    Sequences(std::string gate, std::vector<Event> events, std::uint64_t asked_mib)
        : gate_(std::move(gate)),
          events_(std::move(events)), asked_{.snapshot_bytes = asked_mib * mebibyte} {
        for (Event& event : events_) {
            event.record = result_of(gate_, *event.disk, event.options);
            seen_.push_back(three_rules::run_of(event.record, asked_));
            alone_.push_back(recorded_host_verdict(outcome_of({event.record})).overall().answer);
        }
        for (const Event& failure : events_) {
            for (const Event& rerun : events_)
                could_meet_.push_back(could_meet(rerun, failure));
        }
    }

    // Returns the number of sequences that it checked.
    std::size_t check_all(const three_rules::Count& before = {}) {
        std::size_t checked = 0;
        for (std::size_t next = 0; next < events_.size() && !::testing::Test::HasFailure();
             ++next) {
            sequence_.push_back(next);
            runs_[sequence_.size() - 1] = seen_[next];
            const auto after = three_rules::count(std::span(runs_).first(sequence_.size()), asked_);
            check_last_run(before, after);
            follow_advice(after);
            checked += 1 + (sequence_.size() < runs_.size() ? check_all(after) : 0);
            sequence_.pop_back();
        }
        return checked;
    }

  private:
    [[nodiscard]] RunOutcome outcome_of(const std::vector<GateRecord>& records) const {
        RunOutcome outcome{.records = {host_results::ended("direct_wal")}, .profile = asked_};
        if (gate_ != "durable_write_file") outcome.records.push_back(host_results::disk_with(ms));
        for (const GateRecord& record : records)
            outcome.earlier.push_back({gate_, record});
        return outcome;
    }

    // On the disk that failed, the rerun fails too, unless smaller snapshots really avoid that.
    [[nodiscard]] bool could_meet(const Event& rerun, const Event& failure) const {
        const GateOptions as_asked{.duration = seconds{15}, .profile = asked_};
        const bool avoided = gate_ == "disk_at_work" &&
                             asked_.snapshot_bytes < failure.options.profile.snapshot_bytes &&
                             !is_failure(result_of(gate_, *failure.disk, as_asked));
        return avoided || is_failure(result_of(gate_, *failure.disk, rerun.options));
    }

    [[nodiscard]] Fitness answer_of(const three_rules::Count& counted) const {
        return counted.deciding ? alone_[sequence_[*counted.deciding]] : Fitness::untested;
    }

    [[nodiscard]] std::string trace() const {
        std::string text = gate_ + " for " + asked_.text() + ":";
        for (const std::size_t index : sequence_) {
            const Event& event = events_[index];
            text += " [" + event.flags + (event.shared ? " on shared " : " on ") +
                    event.disk->name + "]";
        }
        return text;
    }

    void check_last_run(const three_rules::Count& before, const three_rules::Count& after) const {
        const Event& last = events_[sequence_.back()];
        const bool failed = alone_[sequence_.back()] == Fitness::no;
        const bool wrote = seen_[sequence_.back()].load.bytes > mebibyte;
        const bool stalled = wrote && last.shared && last.disk->stalls_stream;
        bool failure_stands = failed;
        bool as_fast_before = false;
        for (const std::size_t at : before.standing) {
            const std::size_t earlier = sequence_[at];
            as_fast_before =
                as_fast_before || (alone_[earlier] == Fitness::yes &&
                                   events_[earlier].disk->ns_per_mib >= last.disk->ns_per_mib);
            if (alone_[earlier] != Fitness::no) continue;
            const bool stands = std::ranges::count(after.standing, at) > 0;
            failure_stands = failure_stands || stands;
            ASSERT_TRUE(
                stands || (!failed && could_meet_[earlier * events_.size() + sequence_.back()]))
                << "a failure was cleared by a run that could not have met it: " << trace();
        }
        const Fitness answer = answer_of(after);
        ASSERT_EQ(answer == Fitness::no, failure_stands) << trace();
        if (failure_stands) return;
        const bool slow = wrote && last.disk->ns_per_mib > healthy.ns_per_mib;
        if (answer_of(before) == Fitness::yes && answer != Fitness::yes) {
            const bool waived = runs_[*before.deciding].answer == three_rules::Answer::waived;
            ASSERT_TRUE(stalled || (slow && (waived || !as_fast_before)))
                << "a pass was lost without new evidence: " << trace();
        }
        if (wrote && alone_[sequence_.back()] == Fitness::yes) {
            ASSERT_EQ(answer, Fitness::yes) << "a new pass does not count: " << trace();
        }
        const bool too_slow = wrote && last.shared && last.flags.empty() &&
                              alone_[sequence_.back()] == Fitness::unknown;
        if (stalled || (too_slow && !as_fast_before)) {
            ASSERT_NE(answer, Fitness::yes) << "a pass outlived a change: " << trace();
        }
    }

    // A failed disk is repaired first. Advice depends only on the failures, and on what is shown.
    void follow_advice(const three_rules::Count& counted) {
        const Fitness answer = answer_of(counted);
        if (answer == Fitness::yes) return;
        std::uint64_t failures = 0;
        for (const std::size_t at : counted.standing)
            if (alone_[sequence_[at]] == Fitness::no) failures |= std::uint64_t{1} << sequence_[at];
        if (!followed_.emplace(failures, sequence_[*counted.deciding]).second) return;
        std::vector<GateRecord> records;
        for (const std::size_t index : sequence_)
            records.push_back(events_[index].record);
        const Disk& disk = answer == Fitness::no ? healthy : *events_[sequence_.back()].disk;
        std::string steps;
        for (std::size_t step = 0; step <= 2 * runs_.size(); ++step) {
            RunOutcome outcome = outcome_of(records);
            const HostVerdict verdict = recorded_host_verdict(outcome);
            const Fitness now = verdict.overall().answer;
            if (now == Fitness::yes || (now == Fitness::no && answer != Fitness::no)) return;
            // Of several remedies, the last is the one that measures what was asked about.
            std::string advice = verdict.checks.front().remedy;
            const auto command = advice.rfind("promtact gates run");
            advice = command != std::string::npos ? advice.substr(command)
                     : advice.find("--bulk-io force") == std::string::npos
                         ? asked_.flags()
                         : asked_.flags() + " --bulk-io force";
            GateOptions options = options_of(advice, gate_ == "disk_at_work");
            outcome.profile = options.profile;
            options.bytes_to_clear = bytes_to_clear(outcome);
            records.push_back(result_of(gate_, disk, options));
            steps += "\n  " + advice;
        }
        FAIL() << "the advice does not lead to a verdict: " << trace() << steps;
    }

    std::string gate_;
    std::vector<Event> events_;
    Profile asked_;
    std::vector<three_rules::Run> seen_{}; // by event
    std::vector<Fitness> alone_{};         // the host's answer after only that event
    std::vector<bool> could_meet_{};       // by failure and rerun
    std::vector<std::size_t> sequence_{};
    std::array<three_rules::Run, 4> runs_{};
    std::set<std::pair<std::uint64_t, std::size_t>> followed_{};
};

const Disk snapshot_disks[] = {
    healthy,
    {"slow", 8 * ms},
    {"slow, with a short queue", 8 * ms, true},
    {"slower, with a short queue", 20 * ms, true},
    {.name = "pausing", .pause_mib = 400},
    {.name = "jittery", .stalls_stream = true}};

std::vector<Event> snapshot_events() {
    std::vector<Event> events{{"busy", true}, {"--bulk-io skip"}, {"--duration 500ms"}};
    for (const Disk& disk : snapshot_disks) {
        for (const bool shared : {true, false}) {
            events.push_back({"", shared, &disk});
            events.push_back({"--snapshot-size 64MiB", shared, &disk});
        }
    }
    // The first has no time to make up the total, like a run of 0.8.0. The second fails by its
    // size.
    events.push_back({"--snapshot-size 64MiB --duration 1s", true, &snapshot_disks[4]});
    events.push_back({"--snapshot-size 1GiB", false, &snapshot_disks[0]});
    return events;
}

std::size_t sequences_of(std::size_t events) {
    return events * (1 + events * (1 + events * (1 + events)));
}

TEST(Reruns, EverySequenceOfSnapshotChecksKeepsTheRules) {
    const std::vector<Event> events = snapshot_events();
    for (const std::uint64_t mib : {256U, 64U})
        EXPECT_EQ(Sequences("disk_at_work", events, mib).check_all(), sequences_of(events.size()));
}

TEST(Reruns, EverySequenceOfTimedRunsKeepsTheRules) {
    const Disk disks[] = {
        healthy,
        {.name = "always pausing", .pause_time = seconds{10}},
        {.name = "rarely pausing", .pause_time = seconds{300}}};
    std::vector<Event> events{{"", true}, {"--snapshot-size 64MiB"}};
    for (const Disk& disk : disks) {
        for (const char* flags : {"--duration 1s", "", "--duration 10m"})
            events.push_back({flags, false, &disk});
    }
    for (const char* gate : {"durable_write_file", "host_health"})
        EXPECT_EQ(Sequences(gate, events, 256).check_all(), sequences_of(events.size()));
}

TEST(Reruns, ATrialTakesAPassAwayOnlyWithThreeSlowWrites) {
    for (const int slow : {1, 2, 3}) {
        Histogram latency;
        for (int write = 0; write < 59; ++write)
            latency.record(write < slow ? 40 * ms : ms);
        GateRecord trial = host_results::disk_with(ms);
        trial.measurements[0].value = latency;
        trial.measurements[1].value = Scalar{1000 * ms};
        RunOutcome run{.records = {host_results::ended("direct_wal"), trial}};
        EXPECT_EQ(
            recorded_host_verdict(run).disk.answer, slow < 3 ? Fitness::unknown : Fitness::no);
        run.earlier = {{trial.id, host_results::disk_with(ms)}};
        EXPECT_EQ(recorded_host_verdict(run).disk.answer, slow < 3 ? Fitness::yes : Fitness::no);
    }
}

TEST(Reruns, SmallerSnapshotsWriteTheSameTotal) {
    for (std::uint64_t mib = 32; mib < 256; ++mib) {
        for (const bool shared : {true, false}) {
            const Disk disk{"just fast enough", 700 * ms / std::max<std::uint64_t>(mib, 85)};
            const GateRecord record = result_of(
                "disk_at_work", disk,
                options_of("--snapshot-size " + std::to_string(mib) + "MiB", shared));
            EXPECT_EQ(recorded_scalar(record, "bytes_written"), 784 * mebibyte) << mib << " MiB";
            EXPECT_LE(recorded_checks(record.parameters).front().result, CheckResult::warning);
        }
    }
}

} // namespace reruns_test
} // namespace promtact::gates::disk_at_work
