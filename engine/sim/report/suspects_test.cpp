// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Bugs that destroy a backup's data long before anything notices, among hundreds of heartbeats.
#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdlib>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/scenario/read_scenario.hpp>
#include <promtact/sim/crash.hpp>
#include <promtact/sim/node.hpp>

#include "report_internal.hpp"
#include "suspects_internal.hpp"

namespace promtact::sim {
namespace suspects_test {

using ::testing::ContainsRegex;
using ::testing::HasSubstr;
using ::testing::Not;

enum class Bug : std::uint8_t {
    snapshot,  // a rare message
    resent,    // one that is sent until it is acknowledged
    repeated,  // one that is sent again and again
    heartbeat, // one that looks like all the others
    synced,    // one whose handler first waits for the disk
    relayed,   // one to node 3, from which node 2 later copies
    fragile,   // as heartbeat, and node 3 aborts if it misses a message
    timer,
};
enum class State : std::uint8_t { none, data, noisy, aborts };
enum class Seen : std::uint8_t { history, invariant, check, crash };

struct Note {
    std::string name{};
    std::uint64_t number = 0;
    [[nodiscard]] std::string describe() const { return name + " " + std::to_string(number); }
};

/// Node 1 takes one write and copies it. It is destroyed in step 40, and node 2 uses it from 100.
struct Backup : Node<Note> {
    Backup(Bug planted, State shown, Seen how) : bug(planted), state(shown), seen(how) {}

    void on_start() override { set_timer(0, 1); }
    void on_timer(std::uint64_t) override {
        set_timer(0, 1);
        if (id() == NodeId(1)) return lead();
        if (bug == Bug::timer && now() == 40) value = 0;
        if (bug == Bug::relayed && id() == NodeId(3) && now() == 70)
            send(NodeId(2), {"copy", value});
        if (seen == Seen::check) check(!misses_data(), "the backup has the data");
        if (seen == Seen::crash && misses_data()) std::abort();
    }
    void lead() {
        for (const NodeId to : {NodeId(2), NodeId(3)})
            send(to, {"beat", now()});
        // Harmless, as rare as the guilty message, and nearer to the violation.
        if (now() > 50 && now() % 3 == 0)
            send(NodeId(2), {std::string("gossip_") + static_cast<char>('a' + now() % 26), now()});
        if (bug == Bug::heartbeat || bug == Bug::fragile || bug == Bug::timer) return;
        const bool again = bug == Bug::repeated || (bug == Bug::resent && !installed);
        if (now() == 40 || (now() > 40 && again))
            send(NodeId(bug == Bug::relayed ? 3 : 2), {"snapshot", now()});
    }
    void on_message(NodeId from, const Note& note) override {
        if (note.name == "beat") {
            if (++beats != note.number && bug == Bug::fragile && id() == NodeId(3)) std::abort();
            if (note.number == 40 && (bug == Bug::heartbeat || bug == Bug::fragile)) value = 0;
            send(from, {"alive", note.number});
        } else if (note.name == "put") {
            value = note.number;
            had_data = true;
            send(from, {"stored", value});
        } else if (note.name == "stored" && ++copies == 2) {
            reply(write);
        } else if (note.name == "snapshot") {
            if (bug == Bug::synced) files().save("snapshot", "");
            value = 0;
            send(from, {"installed", note.number});
        }
        if (note.name == "copy") value = note.number;
        if (note.name == "installed") installed = true;
    }
    void on_request(const Request& request) override {
        if (id() == NodeId(2) && request.command == Command::read && now() >= 100)
            return reply(request, value == 0 ? std::nullopt : std::optional(value));
        if (id() != NodeId(1) || request.command != Command::write || write.id != 0)
            return reject(request);
        write = request;
        for (const NodeId to : {NodeId(2), NodeId(3)})
            send(to, {"put", request.value});
    }
    [[nodiscard]] std::string describe() const override {
        if (state == State::aborts && now() == 20) std::abort();
        if (state == State::none) return {};
        const std::string data = value == 0 ? "no data" : "k1=" + std::to_string(value);
        if (state != State::noisy) return data + ".";
        return "beats " + std::to_string(beats) + ", timeout " +
               std::to_string(beats * 7919 % 101) + std::string(80, ' ') + data + ".";
    }
    [[nodiscard]] bool misses_data() const {
        return id() == NodeId(2) && now() >= 100 && had_data && value == 0;
    }

    Bug bug;
    State state;
    Seen seen;
    Request write{};
    std::uint64_t value = 0;
    std::uint64_t beats = 1; // the first is sent in step 2
    std::uint64_t copies = 0;
    bool had_data = false;
    bool installed = false;
};

/// As `replay --story` and `simulate` print them.
std::array<std::string, 2> reports_of(Bug bug, State state, Seen seen) {
    NodeOptions<Backup> options;
    if (seen == Seen::invariant) {
        options.invariants.push_back({"the backup has the data", [](const auto& nodes) {
                                          return !nodes[1]->misses_data();
                                      }});
    }
    Protocol protocol = node_protocol<Backup>("backup", options, bug, state, seen);
    if (seen == Seen::crash) protocol = isolated(protocol);
    const Case run{
        .scenario = *scenario::read_scenario(
            R"({"seed": 1, "nodes": 3, "steps": 140,
                "workload": {"clients": 1, "keys": 1, "compareAndSets": 0}})",
            "test")};
    Timeline timeline = timeline_of(protocol, run);
    EXPECT_EQ(timeline.report.clients.history.conflict.empty(), seen != Seen::history);
    add_suspects(timeline, protocol, run);
    return {story_of(timeline), failure_text(timeline.report, timeline, "again", false)};
}

class GuiltyMessage : public ::testing::TestWithParam<std::tuple<Bug, std::string, std::string>> {};

TEST_P(GuiltyMessage, IsMarkedInAShortTrace) {
    const auto& [bug, name, line] = GetParam();
    for (const auto& [state, seen] :
         {std::pair(State::none, Seen::history), std::pair(State::none, Seen::invariant),
          std::pair(State::noisy, Seen::history), std::pair(State::data, Seen::check)}) {
        for (const std::string& report : reports_of(bug, state, seen)) {
            ASSERT_THAT(report, HasSubstr("\n! step 40  deliver " + line + "\n"));
            ASSERT_THAT(report, Not(ContainsRegex("! step [^\n]*(gossip|alive)")));
            ASSERT_LE(std::ranges::count(report, '\n'), 40) << report;
            if (state == State::none) continue;
            ASSERT_THAT(report, ContainsRegex("step 4.  node . state: [^\n]*k1=[^\n]*no data"));
        }
    }
}

INSTANTIATE_TEST_SUITE_P(
    Suspects, GuiltyMessage,
    ::testing::Values(
        std::tuple(Bug::snapshot, "Rare", "1->2  snapshot 40"),
        std::tuple(Bug::resent, "Resent", "1->2  snapshot 40"),
        std::tuple(Bug::repeated, "Repeated", "1->2  snapshot 40"),
        std::tuple(Bug::heartbeat, "Heartbeat", "1->2  beat 40"),
        std::tuple(Bug::synced, "Synced", "1->2  snapshot 40"),
        std::tuple(Bug::relayed, "Relayed", "1->3  snapshot 40")),
    [](const auto& row) { return std::get<1>(row.param); });

TEST(Suspects, IncludeWhatATimerChanged) {
    for (const std::string& report : reports_of(Bug::timer, State::noisy, Seen::history)) {
        EXPECT_THAT(report, ContainsRegex("step 40  node 2 state: [^\n]*k1=[^\n]*no data"));
        EXPECT_THAT(report, Not(HasSubstr("! step 40")));
    }
}

TEST(Suspects, OfACrashComeFromTheStatesAlone) {
    for (const std::string& report : reports_of(Bug::heartbeat, State::noisy, Seen::crash)) {
        EXPECT_THAT(report, HasSubstr("1->2  beat 40\n  step 40  node 2 state: "));
        EXPECT_THAT(report, Not(HasSubstr("! step")));
    }
}

TEST(Suspects, AreFoundThoughAReplayAborts) {
    for (const std::string& report : reports_of(Bug::fragile, State::none, Seen::history))
        EXPECT_THAT(report, HasSubstr("! step 40  deliver 1->2  beat 40\n"));
}

TEST(Suspects, CostNoReportIfDescribeAborts) {
    for (const std::string& report : reports_of(Bug::snapshot, State::aborts, Seen::history))
        EXPECT_THAT(report, HasSubstr("read k1 = nil"));
}

} // namespace suspects_test
} // namespace promtact::sim
