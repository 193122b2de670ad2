// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <bit>
#include <tuple>

#include <fmt/core.h>

#include <promtact/base/counted.hpp>

#include "checklist_internal.hpp"
#include "dice_internal.hpp"
#include "points_internal.hpp"

namespace promtact::chaos {
namespace points {
namespace {

// A loop repeats a few shapes of request many times, and each shape has its own error handling. So
// round 0 has the first request of each shape, round 1 the last, and the others are shuffled.
std::vector<std::size_t> rounds_of(const std::vector<TestRequest>& requests, Dice& dice) {
    using Shape = std::tuple<std::uint16_t, std::string, int, int>;
    std::map<Shape, std::vector<std::size_t>> shapes;
    for (std::size_t index = 0; const TestRequest& one : requests) {
        shapes[Shape(
                   one.port, one.verb, std::bit_width(one.bytes), std::bit_width(one.reply_bytes))]
            .push_back(index++);
    }
    std::vector<std::size_t> rounds(requests.size());
    for (auto& [shape, all] : shapes) {
        for (std::size_t round = 0; round < all.size(); ++round) {
            if (round == 1) std::swap(all[round], all.back());
            if (round > 1) std::swap(all[round], all[round + dice.below(all.size() - round)]);
            rounds[all[round]] = round;
        }
    }
    return rounds;
}

} // namespace
} // namespace points

TrafficPoints::TrafficPoints(std::vector<Kind>& kinds) {
    std::erase_if(kinds, [this](const Kind& one) {
        if (one.sample.connection) tallies_[one.sample.connection->mode] = {{one.name}};
        return one.sample.connection.has_value();
    });
}

void TrafficPoints::choose(const std::vector<TestRequest>& requests, const SearchOptions& options) {
    requests_ = requests.size();
    ++choices_;
    queue_.clear();
    for (auto& [mode, tally] : tallies_)
        tally.points = tally.coverage.fired;
    Dice dice(options.seed.value_or(0), 0);
    const std::vector<std::size_t> rounds = points::rounds_of(requests, dice);
    std::multimap<std::size_t, ConnectionFault> all; // by round
    for (std::size_t index = 0; const TestRequest& one : requests) {
        const std::size_t round = rounds[index++];
        const auto add = [&](std::size_t in, ConnectionMode mode, std::uint64_t bytes = 0) {
            if (tallies_.contains(mode)) {
                all.emplace(
                    in, ConnectionFault{mode, one.number, static_cast<std::uint32_t>(bytes)});
            }
        };
        add(round, one.bytes == 0 ? ConnectionMode::refusal : ConnectionMode::reset_request);
        const std::uint64_t reply = std::min<std::uint64_t>(one.reply_bytes, 1'000'000'000);
        if (reply == 0) continue;
        add(round, ConnectionMode::lost_reply);
        add(round, ConnectionMode::truncated_reply, reply / 2);
        // A parser also meets the end of the stream before a reply, and within its terminator.
        if (round == 0 && reply > 1) add(1, ConnectionMode::truncated_reply, 0);
        if (round == 0 && reply > 2) add(1, ConnectionMode::truncated_reply, reply - 1);
    }
    for (std::uint64_t index = 0; const auto& [round, fault] : all) {
        if (index++ % options.shards != options.shard) continue;
        ++tallies_.at(fault.mode).points;
        if (index <= options.points_max) queue_.push_back(fault);
    }
}

bool TrafficPoints::choose_again(const Report& report, const SearchOptions& options) {
    constexpr std::size_t choices_max = 3;
    const bool missed = report.verdict == Verdict::vacuous && report.command_exit == 0 &&
                        !report.faults.empty() && !report.faults[0].request;
    const std::size_t count = report.requests.size();
    if (!missed || count == 0 || count >= requests_ || choices_ == choices_max) return false;
    options.run.progress(fmt::format(
        "the test now makes {}, not {}; starting again with those",
        strings::counted(count, "request"), requests_));
    choose(report.requests, options);
    return true;
}

bool TrafficPoints::has_untried_kind() const {
    return std::ranges::any_of(queue_, [this](const ConnectionFault& one) {
        return tallies_.at(one.mode).coverage.drawn == 0;
    });
}

Item TrafficPoints::take() {
    PROMTACT_ASSERT(left() > 0);
    Item item{.once = true, .connection = queue_.front()};
    queue_.pop_front();
    ++taken_;
    ++tallies_.at(item.connection->mode).coverage.drawn;
    return item;
}

void TrafficPoints::note(const Item& item, const TrialRun& trial) {
    Tally& tally = tallies_.at(item.connection->mode);
    const Report& report = trial.report;
    const bool failed = !trial.symptoms.empty();
    if (report.faults.empty() || !report.faults[0].request) return;
    if (!failed && report.verdict != Verdict::pass) return;
    ++tally.coverage.fired;
    if (!failed && trial.accepted.empty()) ++tally.survived;
    if (tally.row.verdict > Verdict::pass) return;
    tally.row = {
        .verdict = report.verdict,
        .reason = failed ? trial.symptoms[0].title + " at " + report.faults[0].request->name() : "",
        .accepted = tally.row.accepted || !trial.accepted.empty(),
        .run = trial.number};
}

void TrafficPoints::add_to(SearchReport& report) const {
    std::uint64_t untried = 0;
    for (const auto& [mode, tally] : tallies_) {
        untried += tally.points - std::min(tally.points, tally.coverage.fired);
        report.kinds.push_back(tally.coverage);
        const bool blameless = report.failure && report.failure->run == tally.row.run &&
                               report.failure->faults.empty();
        if (blameless && report.loopback) {
            report.warnings.emplace_back(
                "the test passed at first, so a run may have left data behind");
        }
        ChecklistRow& row = report.checklist.emplace_back(blameless ? ChecklistRow{} : tally.row);
        row.name = tally.coverage.kind;
        if (!row.verdict) continue;
        row.reason += fmt::format(
            "{}survived {} of {} tried, out of {}", row.reason.empty() ? "" : "; ", tally.survived,
            tally.coverage.fired, strings::counted(tally.points, "point"));
    }
    if (untried == 0 || report.failure) return;
    report.warnings.push_back(
        "no connection fault came at " + strings::counted(untried, "point") +
        " of the test's traffic");
}

} // namespace promtact::chaos
