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

Item TrafficPoints::take() {
    PROMTACT_ASSERT(left() > 0);
    Item item{.once = true, .connection = queue_.front()};
    queue_.pop_front();
    ++taken_;
    return item;
}

void TrafficPoints::note(const Item& item, const TrialRun& trial) {
    Tally& tally = tallies_.at(item.connection->mode);
    ++tally.coverage.drawn;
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
    for (const auto& [mode, tally] : tallies_) {
        report.kinds.push_back(tally.coverage);
        ChecklistRow& row = report.checklist.emplace_back(tally.row);
        row.name = tally.coverage.kind;
        if (!row.verdict) continue;
        row.reason += fmt::format(
            "{}survived {} of {} tried, out of {}", row.reason.empty() ? "" : "; ", tally.survived,
            tally.coverage.fired, strings::counted(tally.points, "point"));
    }
}

} // namespace promtact::chaos
