// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a receiver sees under each network fault and each pair of them, against
// docs/reference/scenario.md. One table judges the simulator, a UDP socket and a TCP socket. Time
// has only lower bounds, which a busy host cannot break.
#include <algorithm>
#include <array>
#include <cmath>
#include <functional>
#include <future>
#include <set>

#include <sys/socket.h>

#include <gtest/gtest.h>

#include <promtact/chaos/network.hpp>
#include <promtact/engine/engine.hpp>
#include <promtact/netns/udp_socket.hpp>

#include "tests/fixture_internal.hpp"

namespace promtact::chaos {
namespace receiver_test {

using namespace std::chrono_literals;
using netns::Fabric;
using Clock = std::chrono::steady_clock;

constexpr std::uint64_t seed = 0x51DE;
constexpr std::uint32_t nodes = 10; // every case has a link of its own
constexpr std::uint64_t messages = 300;
constexpr std::size_t message_bytes = 1000;
constexpr std::uint64_t max_delay_ms = 10;

struct Row {
    std::string fault{}; // empty: the scenario's maxDelay
    double survives = 1;
    double copied = 0;
    double damaged = 0;
    double delay_ms = 0;    // of every message and every copy
    double ms_per_byte = 0; // on the link, for copies too
    bool reorders = false;
    bool keeps_order = false; // also against the rows above it
};

const std::vector<Row>& rows() {
    static const std::vector<Row> all{
        {.fault = "", .reorders = true},
        {.fault = R"("type": "link", "from": 1, "to": 2)", .survives = 0},
        {.fault = R"("type": "loss", "probability": 100000)", .survives = 0.9},
        {.fault = R"("type": "burst", "enterBad": 90000, "leaveBad": 810000)", .survives = 0.9},
        {.fault = R"("type": "corrupt", "probability": 100000, "detected": false)", .damaged = 0.1},
        {.fault = R"("type": "corrupt", "probability": 100000)", .survives = 0.9},
        {.fault = R"("type": "delay", "base": "30ms")", .delay_ms = 30},
        {.fault = R"("type": "delay", "base": "30ms", "jitter": "10ms")",
         .delay_ms = 20,
         .reorders = true},
        {.fault = R"("type": "reorder", "probability": 200000, "hold": "20ms", "heldMax": 999)",
         .reorders = true},
        {.fault = R"("type": "delay", "base": "30ms", "jitter": "10ms", "keepOrder": true)",
         .delay_ms = 20,
         .keeps_order = true},
        {.fault = R"("type": "rate", "bitsPerSecond": 40000000, "queue": "4MiB")",
         .ms_per_byte = 8.0 / 40'000},
        {.fault = R"("type": "duplicate", "probability": 500000)", .copied = 0.5}};
    return all;
}

// One row, or two in the order of the table.
struct Case {
    std::uint32_t from = 0;
    std::uint32_t to = 0;
    Row expected{};
    engine::RunConfig config{.seed = seed, .key = DecisionKey::index, .tick_ns = 1'000'000};

    void add(const Row& row) {
        expected.fault += "{" + row.fault + "} ";
        expected.survives *= row.survives;
        expected.copied += row.copied;
        expected.damaged += row.damaged;
        expected.delay_ms += row.delay_ms;
        expected.ms_per_byte += row.ms_per_byte;
        expected.reorders = (expected.reorders || row.reorders) && !row.keeps_order;
        if (row.fault.empty()) {
            config.max_delay = {max_delay_ms};
            return;
        }
        Fault fault = faults_of("{" + row.fault + "}")[0];
        fault.a = {NodeId(from)};
        fault.b = {NodeId(to)};
        config.fault_ids.push_back(2 * (from * nodes + to) + std::uint32_t{!config.faults.empty()});
        config.faults.push_back(fault);
    }
};

std::vector<Case> cases() {
    std::vector<Case> all;
    for (std::size_t first = 0; first < rows().size(); ++first) {
        for (std::size_t second = first; second < rows().size(); ++second) {
            const auto link = static_cast<std::uint32_t>(all.size());
            Case one{.from = link / (nodes - 1) + 1};
            one.to = (one.from + link % (nodes - 1)) % nodes + 1;
            one.add(rows()[first]);
            if (second != first) one.add(rows()[second]);
            all.push_back(one);
        }
    }
    return all;
}

struct Arrival {
    std::uint64_t number = 0;
    bool damaged = false;
    double took_ms = 0;
    double at_ms = 0; // since the first message was sent
};
using Arrivals = std::vector<Arrival>;

std::multiset<std::uint64_t> numbers_of(const Arrivals& arrivals) {
    std::multiset<std::uint64_t> numbers;
    for (const Arrival& arrival : arrivals)
        numbers.insert(arrival.number);
    return numbers;
}

void expect_share(std::size_t count, std::size_t among, double share, const char* what) {
    const double mean = static_cast<double>(among) * share;
    EXPECT_NEAR(static_cast<double>(count), mean, 4 * std::sqrt(mean * (1 - share))) << what;
}

void expect_as_documented(const Arrivals& arrivals, const Row& row) {
    const std::multiset<std::uint64_t> all = numbers_of(arrivals);
    const std::size_t distinct = std::set(all.begin(), all.end()).size();
    expect_share(distinct, messages, row.survives, "arrived");
    if (arrivals.empty()) return;
    expect_share(all.size() - distinct, distinct, row.copied, "copied");
    const auto damaged = std::ranges::count(arrivals, true, &Arrival::damaged);
    expect_share(static_cast<std::size_t>(damaged), distinct, row.damaged, "damaged");
    EXPECT_GE(std::ranges::min(arrivals, {}, &Arrival::took_ms).took_ms, row.delay_ms);
    const double on_the_link_ms = static_cast<double>(all.size() * message_bytes) * row.ms_per_byte;
    EXPECT_GE(arrivals.back().at_ms, row.delay_ms + on_the_link_ms - 1);
    EXPECT_EQ(std::ranges::is_sorted(arrivals, {}, &Arrival::number), !row.reorders);
}

// One node sends bursts with gaps between them, and another notes what arrives.
class Simulated {
  public:
    struct Message {
        std::uint64_t number = 0;
        std::uint64_t sent = 0;
        bool damaged = false;
    };
    explicit Simulated(const Case& one) : ids_{NodeId(one.from), NodeId(one.to)} {}

    [[nodiscard]] std::span<const NodeId> nodes() const { return ids_; }
    void tick(NodeId node) {
        if (node != ids_[0] || ++now_ % 20 != 1) return;
        due_ = std::min(messages, due_ + 75);
    }
    void drain(NodeId node, engine::Outbox<Message>& outbox) {
        while (node == ids_[0] && sent_ < due_)
            outbox.send({.number = sent_++, .sent = now_});
    }
    void deliver(NodeId, const Message& message) {
        arrivals.push_back(
            {message.number, message.damaged, static_cast<double>(now() - message.sent),
             static_cast<double>(now() - 1)});
    }
    [[nodiscard]] engine::Route route(const Message&) const { return {ids_[0], ids_[1]}; }
    [[nodiscard]] static Digest128 digest(const Message& message) { return {message.number, 0}; }
    [[nodiscard]] static std::uint64_t size(const Message&) { return message_bytes; }
    static void corrupt(Message& message, std::uint64_t) { message.damaged = true; }

    std::function<std::uint64_t()> now{};
    Arrivals arrivals{};

  private:
    std::array<NodeId, 2> ids_;
    std::uint64_t now_ = 0;
    std::uint64_t due_ = 0;
    std::uint64_t sent_ = 0;
};

Arrivals simulate(const Case& one) {
    Simulated cluster(one);
    engine::Engine<Simulated> run(cluster, one.config);
    cluster.now = [&run] { return run.now().value(); };
    run.run(400);
    return cluster.arrivals;
}

TEST(SimulatedReceiver, SeesEachFaultAndEachPairAsDocumented) {
    for (const Case& one : cases()) {
        SCOPED_TRACE(one.expected.fault);
        expect_as_documented(simulate(one), one.expected);
    }
}

TEST(SimulatedReceiver, APauseDoesNotReorderAnOrderedLink) {
    for (std::uint64_t end = 30; end < 100; ++end) {
        Case one{.from = 1, .to = 2};
        one.config.faults = faults_of(
            R"({"type": "delay", "base": 20, "jitter": 10, "keepOrder": true},
               {"type": "pause", "nodes": 2, "start": 5, "end": )" +
            std::to_string(end) + "}");
        expect_as_documented(simulate(one), {.delay_ms = 10});
    }
}

double ms_since(Clock::time_point start) {
    return std::chrono::duration<double, std::milli>(Clock::now() - start).count();
}

class RealReceiver : public LeavesNothing {
  protected:
    void SetUp() override {
        LeavesNothing::SetUp();
        if (IsSkipped()) return;
        auto made = Network::create({.nodes = nodes, .seed = seed, .relay = true});
        ASSERT_TRUE(made) << describe(made.error());
        network_.emplace(*std::move(made));
    }
    void TearDown() override {
        EXPECT_EQ(network_ ? network_->statistics().unaccounted : 0, 0U);
        network_.reset();
        LeavesNothing::TearDown();
    }

    // Replaces the previous faults. They start last first: only their ids may decide their order.
    void inject(const Case& one) {
        for (const std::uint32_t id : std::exchange(active_, one.config.fault_ids))
            network_->stop(id);
        for (std::size_t i = active_.size(); i-- > 0;)
            network_->start(active_[i], one.config.faults[i]);
        if (one.config.max_delay.value > 0) {
            const FaultDuration half{.count = max_delay_ms / 2};
            active_.push_back(Network::background_id + one.from * nodes + one.to);
            network_->start(
                active_.back(),
                {.kind = FaultKind::delay, .params = DelayParams{half, half, DelayShape::uniform}});
        }
        network_->commit();
    }

    // Waits for `expected` datagrams, and then briefly for any beyond them.
    Arrivals send_datagrams(const Case& one, std::size_t expected) {
        auto out = *netns::UdpSocket::bind(host(one.from), Fabric::address(one.from), 0);
        auto in = *netns::UdpSocket::bind(host(one.to), Fabric::address(one.to), 0);
        EXPECT_TRUE(out.connect(Fabric::address(one.to), in.port()));
        std::array<std::uint64_t, message_bytes / 8> words{};
        std::vector<Clock::time_point> sent;
        for (std::uint64_t number = 0; number < messages; ++number) {
            words.fill(number);
            sent.push_back(Clock::now());
            EXPECT_TRUE(out.send(std::as_bytes(std::span(words))));
        }
        Arrivals arrivals;
        const auto buffer = std::as_writable_bytes(std::span(words));
        while (*in.receive(buffer, arrivals.size() < expected ? 5000ms : 2ms)) {
            const std::uint64_t number = words[0] == words[1] ? words[0] : words[2];
            arrivals.push_back(
                {number, std::ranges::count(words, number) != std::ssize(words),
                 ms_since(sent.at(number)), ms_since(sent[0])});
        }
        return arrivals;
    }

    // Connects before the faults start, so that only data is affected.
    std::pair<UniqueFd, UniqueFd> connect(const Case& one) {
        const auto open = [this](std::uint32_t node) {
            return *netns::run_inside(host(node), []() -> Result<UniqueFd> {
                return UniqueFd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
            });
        };
        const UniqueFd listener = open(one.to);
        UniqueFd sender = open(one.from);
        sockaddr_storage storage{};
        socklen_t size = Fabric::address(one.to).socket_address(0, storage);
        auto* address = reinterpret_cast<sockaddr*>(&storage);
        EXPECT_EQ(::bind(listener.get(), address, size), 0);
        EXPECT_EQ(::listen(listener.get(), 1), 0);
        EXPECT_EQ(::getsockname(listener.get(), address, &size), 0);
        EXPECT_EQ(::connect(sender.get(), address, size), 0);
        return {std::move(sender), UniqueFd(::accept(listener.get(), nullptr, nullptr))};
    }

  private:
    [[nodiscard]] const netns::Namespace& host(std::uint32_t node) const {
        return network_->fabric().host(node);
    }
    std::optional<Network> network_;
    std::vector<std::uint32_t> active_;
};

TEST_F(RealReceiver, AUdpSocketSeesEachFaultAndEachPairAsDocumentedAndAsSimulated) {
    for (const Case& one : cases()) {
        SCOPED_TRACE(one.expected.fault);
        const Arrivals simulated = simulate(one);
        inject(one);
        const Arrivals real = send_datagrams(one, simulated.size());
        expect_as_documented(real, one.expected);
        EXPECT_EQ(numbers_of(real), numbers_of(simulated));
    }
}

TEST_F(RealReceiver, ATcpSocketGetsItsStreamLateButWholeUnlessCorruptionIsUndetected) {
    const std::vector<char> stream(std::size_t{96} * 1024);
    for (const Case& one : cases()) {
        const Row& row = one.expected;
        // Alone, and with duplicates: other pairs only add retransmission timeouts.
        const bool alone = std::ranges::count(row.fault, '{') == 1;
        if (row.survives == 0 || (!alone && row.copied == 0)) continue;
        SCOPED_TRACE(row.fault);
        inject({});
        const auto ends = connect(one);
        inject(one);
        const Clock::time_point start = Clock::now();
        auto sent = std::async(std::launch::async, [&] {
            return ::send(ends.first.get(), stream.data(), stream.size(), MSG_NOSIGNAL);
        });
        std::vector<char> got(stream.size(), 1);
        EXPECT_EQ(::recv(ends.second.get(), got.data(), 1, MSG_PEEK), 1);
        EXPECT_GE(ms_since(start), row.delay_ms);
        EXPECT_EQ(::recv(ends.second.get(), got.data(), got.size(), MSG_WAITALL), std::ssize(got));
        EXPECT_GE(ms_since(start), static_cast<double>(stream.size()) * row.ms_per_byte);
        EXPECT_EQ(sent.get(), std::ssize(stream));
        // An intact copy may win against its damaged original.
        if (row.damaged == 0 || alone) {
            EXPECT_EQ(got == stream, row.damaged == 0);
        }
    }
}

} // namespace receiver_test
} // namespace promtact::chaos
