// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <random>

#include <gtest/gtest.h>

#include <promtact/base/text.hpp>
#include <promtact/base/text/base64.hpp>

#include "http_probe_internal.hpp"
#include "outages_internal.hpp"

namespace promtact::gates::stalls::probe_test {
namespace {

constexpr std::uint64_t ms = 1'000'000;

struct WatchProbe : ::testing::Test {
    Ledger ledger;
    Circumstances known{.slow_ns = 10 * ms};
    Outages outages{{}, false};
    ThreadTimes thread{"worker"};
    int seed = ::testing::UnitTest::GetInstance()->random_seed();
    std::mt19937_64 random{static_cast<std::uint64_t>(seed)};

    void tell(ProbeEvent::Kind kind, const std::vector<Stall>& stalls = {}) {
        outages.update(std::array{ProbeEvent{kind, 1, known.watched_ns}}, {known, stalls});
    }

    // Of each 100 ms, the thread runs and waits for a CPU for the given parts.
    void probe(
        ProbeEvent::Kind end, int tenths = 1, std::uint64_t ran = 0, std::uint64_t runnable = 0,
        const std::vector<Stall>& stalls = {}) {
        tell(ProbeEvent::began);
        for (int tenth = 1; tenth <= tenths; ++tenth) {
            known.watched_ns += 100 * ms;
            thread.ran_ns += ran * ms;
            thread.runnable_ns += runnable * ms;
            if (tenth == 10) tell(ProbeEvent::late);
            if (outages.wants_sample(known.watched_ns))
                outages.sample({{6, {"idle", 99 * second_ns}}, {7, thread}}, known.watched_ns);
        }
        tell(end, stalls);
    }

    Stall stall(Wait wait, std::uint64_t took_ms) {
        Stall one{.at_ns = known.watched_ns, .took_ns = took_ms * ms};
        one.split[wait] = one.took_ns;
        ledger.add_stall(one);
        return one;
    }

    [[nodiscard]] Assessment verdict() const {
        Outages ended = outages;
        ended.finish({known});
        return assess(ledger, known, &ended.totals());
    }

    [[nodiscard]] Explanation longest() const { return outages.totals().longest.at(0).server; }
};

TEST_F(WatchProbe, StallsDoNotFailAServerThatAnswersButErrorsAndCrashesDo) {
    probe(ProbeEvent::succeeded, 9, 0, 0, {stall(device, 900)});
    EXPECT_EQ(assess(ledger, known).outcome, Assessment::fail);
    EXPECT_EQ(verdict().outcome, Assessment::pass);
    known.failed_calls = 1;
    EXPECT_EQ(verdict().outcome, Assessment::fail);
    known.failed_calls = 0;
    known.first_crash = Exit{};
    EXPECT_EQ(verdict().outcome, Assessment::fail);
}

TEST_F(WatchProbe, ItsSuccessExcusesABusyHostButNoHang) {
    probe(ProbeEvent::succeeded);
    for (const Wait wait : waits) {
        SCOPED_TRACE(info(wait).id);
        ledger = {};
        stall(wait, 999);
        EXPECT_EQ(verdict().outcome, Assessment::pass);
        stall(wait, 1000);
        const bool hung = wait == stopped || wait == frozen || wait == absent;
        const auto otherwise = wait == unexplained ? Assessment::unsupported : Assessment::pass;
        EXPECT_EQ(verdict().outcome, hung ? Assessment::fail : otherwise);
        ASSERT_EQ(verdict().diagnoses.size(), 1U);
        EXPECT_EQ(verdict().diagnoses[0].cause, info(wait).cause);
        EXPECT_EQ(verdict().warning.empty(), hung);
        EXPECT_NE(verdict().reason.find("1.00 s"), std::string::npos);
    }
}

TEST_F(WatchProbe, ItHidesNoDiagnosisOfFrequentStalls) {
    for (int round = 0; round < 20; ++round) {
        EXPECT_EQ(verdict().warning.empty(), round < 3) << round;
        ledger.add_sync(Call::fdatasync, 100 * ms);
        probe(ProbeEvent::succeeded, 5, 0, 0, {stall(device, 100)});
    }
    EXPECT_EQ(verdict().outcome, Assessment::pass);
    EXPECT_EQ(
        verdict().warning,
        "20 stalls of 10.0 ms or more in 20 syncs; the limit is 1 in 100. The disk itself is slow");
    EXPECT_EQ(verdict().diagnoses, assess(ledger, known).diagnoses);
    // The cause of an outage comes first.
    probe(ProbeEvent::succeeded, 11, 0, 0, {stall(cpu_quota, 900)});
    EXPECT_EQ(verdict().outcome, Assessment::fail);
    ASSERT_EQ(verdict().diagnoses.size(), 2U);
    EXPECT_EQ(verdict().diagnoses[0].cause, Cause::cpu);
    EXPECT_TRUE(verdict().diagnoses[1].evidence.back().starts_with("this is only a warning"));
}

TEST_F(WatchProbe, ADiskThatCompletesNothingIsHungWhoeverFilledItsQueue) {
    probe(ProbeEvent::succeeded);
    for (const Wait wait : {device, own_io, neighbour}) {
        ledger = {};
        Stall hung = stall(wait, 10'000);
        hung.stuck_ns = second_ns;
        ledger.add_stall(hung);
        ledger.add_stall(hung); // of another thread
        EXPECT_EQ(ledger.hangs[device].count, 1U);
        EXPECT_EQ(verdict().outcome, Assessment::fail);
        hung.at_ns += hung.took_ns;
        ledger.add_stall(hung);
        EXPECT_EQ(ledger.hangs[device].count, 2U);
    }
}

TEST_F(WatchProbe, AHangIsOneOutageWhetherOrNotItNotices) {
    const Stall noticed = stall(frozen, 2000);
    probe(ProbeEvent::succeeded, 20, 0, 0, {noticed});
    outages.note_hang(noticed, frozen);
    EXPECT_EQ(outages.totals().by_wait[frozen], 1U);
    const Stall missed = stall(frozen, 2000);
    outages.note_hang(missed, frozen);
    outages.note_hang(missed, frozen);
    EXPECT_EQ(outages.totals().by_wait[frozen], 2U);
}

TEST_F(WatchProbe, OneThatNeverSucceededIsAnOutageOnceItSucceedsOrHangs) {
    for (const auto end : {ProbeEvent::succeeded, ProbeEvent::abandoned}) {
        outages = {{}, false};
        EXPECT_EQ(verdict().outcome, Assessment::vacuous);
        probe(ProbeEvent::exit_code);
        EXPECT_EQ(verdict().outcome, Assessment::vacuous);
        EXPECT_EQ(outages.open_ns(known.watched_ns), 0U);
        probe(end, end == ProbeEvent::abandoned ? 100 : 1);
        EXPECT_EQ(verdict().outcome, Assessment::fail);
    }
}

TEST_F(WatchProbe, AWrongOneDoesNotHideTheCauseOfAStall) {
    probe(ProbeEvent::exit_code, 20, 0, 0, {stall(frozen, 2000)});
    for (int round = 0; round < 100; ++round)
        probe(ProbeEvent::exit_code);
    EXPECT_EQ(verdict().outcome, Assessment::fail);
    EXPECT_EQ(verdict().diagnoses.at(0).cause, Cause::filesystem);
}

TEST_F(WatchProbe, OneThatStopsRunningNeverPasses) {
    probe(ProbeEvent::succeeded);
    known.watched_ns += 3 * second_ns;
    outages.update({}, {known});
    EXPECT_EQ(verdict().outcome, Assessment::unsupported);
    known.watched_ns += 3 * second_ns;
    probe(ProbeEvent::succeeded);
    EXPECT_EQ(outages.totals().missed, 2U);
}

TEST_F(WatchProbe, SaysWhatTheServerDid) {
    probe(ProbeEvent::succeeded, 20, 2, 0, std::vector(50, stall(device, 100)));
    EXPECT_EQ(longest().doing, Doing::sleeping);
    EXPECT_TRUE(longest().host_cleared);
    probe(ProbeEvent::succeeded, 21, 95);
    EXPECT_EQ(
        outages.totals().longest.at(0).text(), "The server computed in thread worker (tid 7) for "
                                               "95 % of the time. The host did not cause this.");
    EXPECT_TRUE(verdict().diagnoses.empty());
    probe(ProbeEvent::succeeded, 22, 60, 40);
    EXPECT_EQ(longest().doing, Doing::computing);
    EXPECT_FALSE(longest().host_cleared);
    probe(ProbeEvent::succeeded, 23, 30, 70);
    EXPECT_EQ(longest().wait, cpu);
    probe(ProbeEvent::succeeded, 24, 0, 0, {stall(frozen, 2000), stall(unexplained, 2200)});
    EXPECT_EQ(longest().wait, frozen);
    EXPECT_EQ(verdict().diagnoses.at(0).cause, Cause::filesystem);
}

TEST_F(WatchProbe, ClearsTheHostOnlyOnEvidence) {
    known.failed_calls = 1;
    probe(ProbeEvent::succeeded, 20);
    thread.blocked = true;
    probe(ProbeEvent::succeeded, 20);
    thread.blocked = false;
    known.not_traced = "no root";
    probe(ProbeEvent::succeeded, 20);
    ASSERT_EQ(outages.totals().outages, 3U);
    for (const Outage& outage : outages.totals().longest)
        EXPECT_FALSE(outage.server.host_cleared) << outage.at_ns;
}

TEST_F(WatchProbe, ARestartExplainsOnlyItsOwnOutage) {
    outages = {{}, true};
    for (std::uint64_t round = 0; round < 3; ++round) {
        known.restarts = std::min<std::uint64_t>(round, 1);
        for (std::uint64_t failures = 0; failures <= round; ++failures)
            probe(ProbeEvent::connection);
        probe(ProbeEvent::succeeded);
        EXPECT_EQ(longest().doing == Doing::restarting, round < 2);
    }
    EXPECT_EQ(outages.totals().outages, 3U);
}

TEST_F(WatchProbe, OnlyEtcdIsToldItsFlag) {
    stall(own_io, 900);
    for (const bool etcd : {false, true}) {
        known.is_etcd = etcd;
        EXPECT_EQ(assess(ledger, known).diagnoses.at(0).remedy.ends_with("--wal-dir)"), etcd);
    }
}

TEST_F(WatchProbe, StalledTimeEqualsACountOfEveryInstant) {
    SCOPED_TRACE("--gtest_random_seed=" + std::to_string(seed));
    for (int round = 0; round < 200; ++round) {
        Activity activity(20);
        std::array<char, 160> stalled{};
        for (int count = 0; count < 12; ++count) {
            const Stall one{.at_ns = random() % 140, .took_ns = 1 + random() % 20};
            std::fill_n(&stalled[one.at_ns], one.took_ns, 1);
            activity.add(one, 120);
        }
        ASSERT_EQ(
            activity.explain(120, true).host_percent,
            static_cast<std::uint64_t>(std::count(&stalled[20], &stalled[120], 1)));
    }
}

TEST_F(WatchProbe, AnyPasswordGoesFromTheUrlIntoItsHeader) {
    SCOPED_TRACE("--gtest_random_seed=" + std::to_string(seed));
    std::string password;
    std::string encoded;
    while (password.size() < 200) {
        password += static_cast<char>(random());
        encoded += "%" + strings::hex(std::as_bytes(std::span(&password.back(), 1)));
        const auto http = parse_probe_url("HTTP://me:" + encoded + "@[::1]?a=b#c");
        ASSERT_TRUE(http.has_value());
        EXPECT_EQ(http->address, "[::1]:80");
        EXPECT_TRUE(http->request.starts_with(
            "GET /?a=b HTTP/1.1\r\nHost: [::1]\r\nAuthorization: Basic " +
            strings::to_base64("me:" + password) + "\r\n"));
    }
}

TEST_F(WatchProbe, ABadUrlIsRefusedWithoutBeingQuoted) {
    for (const char* url :
         {"https://secret", "http://a:secret/@b", "http://secret:0", "http://secret%4@b",
          "http://b/secret\r\nA: b", "http://secret@", "http://secret::1", "redis://:secret@b"}) {
        ASSERT_TRUE(is_url(url));
        const auto http = parse_probe_url(url);
        ASSERT_FALSE(http.has_value()) << url;
        EXPECT_EQ(http.error().context.find("secret"), std::string::npos);
    }
    EXPECT_FALSE(is_url("curl http://a"));
}

} // namespace
} // namespace promtact::gates::stalls::probe_test
