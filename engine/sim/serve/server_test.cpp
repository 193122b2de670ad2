// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Served nodes on loopback, with real files.
#include <array>
#include <atomic>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <stdexcept>
#include <thread>

#include <sys/resource.h>
#include <unistd.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/error_text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/sim/model.hpp>
#include <promtact/sim/run.hpp>
#include <promtact/sim/server.hpp>
#include <promtact/wire/cluster_file.hpp>
#include <promtact/wire/stream.hpp>

#include "eventually.hpp"
#include "packets_internal.hpp"
#include "skeleton/register/register.hpp"
#include "temporary_directory.hpp"

namespace promtact::sim {
namespace server_test {

using namespace std::chrono_literals;
using test_support::eventually;
using ::testing::HasSubstr;
using Input = StringMap::Input;
using Output = StringMap::Output;

/// A request on its way to node 1.
struct Forward {
    Request request{};
    Input input{};

    [[nodiscard]] std::string describe() const { return std::to_string(request.id); }
};

/// Node 1 keeps strings in memory, and answers for all nodes. A test can take over its requests.
class Store : public ModelNode<StringMap, Node<Forward>> {
  public:
    using Script = std::function<void(Store&, const Request&, const Input&)>;
    explicit Store(Script script) : script_(std::move(script)) {}

    void on_start() override {}
    void on_timer(std::uint64_t /*timer*/) override { std::exchange(at_timer, {})(); }
    void on_operation(const Request& request, const Input& input) override {
        send(NodeId(1), {request, input});
    }
    void on_message(NodeId /*from*/, const Forward& message) override {
        script_(*this, message.request, message.input);
    }
    AdminAnswer on_admin(const AdminOperation& operation) override {
        if (operation.name == "crash") crash_here();
        return operation.targets == initial_members() ? AdminAnswer::accept : AdminAnswer::decline;
    }
    [[nodiscard]] std::string describe() const override { return {}; }

    void apply(const Request& request, const Input& input) {
        std::optional<std::string>& value = values_[input.key];
        if (input.command == Command::read) return reply(request, {value});
        const bool swaps = input.command == Command::compare_and_set;
        if (swaps && value != input.expected) return reply(request, {});
        value = input.command == Command::remove ? std::nullopt : std::optional(input.value);
        reply(request, {.swapped = swaps});
    }

    using ModelNode::append_async, ModelNode::check, ModelNode::files, ModelNode::now,
        ModelNode::reject, ModelNode::reply, ModelNode::set_timer, ModelNode::sync_async,
        ModelNode::try_io;
    std::function<void()> at_timer{};

  private:
    Script script_;
    std::map<std::string, std::optional<std::string>> values_{};
};

Protocol
store(const Store::Script& script = &Store::apply, const NodeOptions<Store>& options = {}) {
    return model_protocol<Store>("store", options, script);
}

Input writing(const std::string& key, const std::string& value) {
    return {Command::write, key, value};
}

/// What was read, or the error.
std::string text_of(const Result<Output>& output) {
    return output ? output->value.value_or("nil") : describe(output.error());
}

template <class T>
std::optional<Errc> code_of(const Result<T>& result) {
    return result ? std::nullopt : std::optional(result.error().code);
}

class ServedNode : public ::testing::Test {
  protected:
    /// The process id in the address keeps the ports of concurrent tests apart.
    void configure(std::uint32_t nodes) {
        const int pid = ::getpid();
        const std::string host =
            format_text("127.{}.{}.{}", 128 + (pid >> 16), pid >> 8 & 255, pid & 255);
        cluster.tick = 5ms;
        cluster.request_timeout = 30s;
        cluster.nodes.clear();
        for (std::uint32_t id = 1; id <= nodes; ++id) {
            cluster.nodes.push_back(
                {.id = id,
                 .peer = format_text("{}:{}", host, 7100 + id),
                 .client = format_text("{}:{}", host, 7200 + id),
                 .data_dir = (home.path() / std::to_string(id)).string()});
        }
    }
    ServerOptions options(std::uint32_t id) {
        std::ofstream(file) << wire::to_json(cluster);
        return {file, id};
    }
    void start(const Protocol& protocol, std::uint32_t id) {
        Result<Server> server = Server::start(protocol, options(id));
        ASSERT_TRUE(server) << describe(server.error());
        servers.insert_or_assign(id, *std::move(server));
    }
    void found(const Protocol& protocol) {
        for (std::uint32_t id = 1; id <= cluster.nodes.size(); ++id) {
            ASSERT_TRUE(Server::initialise(protocol, options(id)));
            start(protocol, id);
        }
    }
    std::string refusal(const Protocol& protocol, const ServerOptions& given) {
        const Result<Server> server = Server::start(protocol, given);
        return server ? "it started" : server.error().context;
    }
    /// A connection to the peer port of node 1 that has sent the packets.
    wire::Stream dial(
        const std::vector<serving::Packet>& packets,
        const std::optional<wire::TlsContext>& tls = {}) {
        wire::Stream stream = *wire::Stream::open(cluster.nodes[0].peer, wire::after(30s), tls);
        for (const serving::Packet& packet : packets)
            serving::encode(packet, stream.output());
        return stream;
    }
    /// All that the node sends until it closes the connection.
    static std::string last_words(wire::Stream stream) {
        Result<void> pumped;
        while (pumped)
            pumped = stream.pump(wire::after(30s));
        EXPECT_NE(pumped.error().code, Errc::timeout);
        return std::string(promtact::text_of(stream.input()));
    }
    [[nodiscard]] serving::Hello hello() const {
        return {cluster.id(), 2, 1, "protocol=store nodes=2 tickInterval=5ms"};
    }

    test_support::TemporaryDirectory home;
    const std::string file = (home / "cluster.json").string();
    wire::ClusterFile cluster;
    std::map<std::uint32_t, Server> servers;
};

TEST_F(ServedNode, TheTemplateKeepsItsWritesWhileEachNodeAndThenAllRestart) {
    const Protocol abd = node_protocol<abd::Register>("abd");
    configure(3);
    found(abd);
    Client client = *Client::open(file);
    for (std::uint32_t id = 1; id <= 3; ++id) {
        servers.erase(id);
        EXPECT_EQ(text_of(client.call(writing(std::to_string(id), "42"))), "nil");
        start(abd, id);
    }
    servers.clear();
    start(abd, 2);
    start(abd, 3);
    for (const char* key : {"1", "2", "3"})
        EXPECT_EQ(text_of(client.call({.key = key})), "42");
    EXPECT_EQ(text_of(client.call({.key = "4"})), "nil");
    const Input unknown{Command::open_session, "1"};
    for (const Input& bad : {writing("a", "1"), writing("1", "0x1"), writing("0", "1"), unknown})
        EXPECT_EQ(code_of(client.call(bad)), Errc::invalid_argument);
    EXPECT_EQ(code_of(servers.at(2).call({Command::remove, "1"})), Errc::refused);
}

TEST_F(ServedNode, ThreadsSendAnyBytesAndAnotherNodeAnswers) {
    configure(2);
    found(store());
    std::vector<std::jthread> threads;
    threads.reserve(4);
    for (std::size_t thread = 0; thread < 4; ++thread) {
        threads.emplace_back([&server = servers.at(2), thread] {
            const std::string key = std::string("/\0\xff", 3) + std::to_string(thread);
            for (std::size_t size = 0; size < 1'500'000; size = size * 2 + 1) {
                const std::string value(size, static_cast<char>(size + thread));
                ASSERT_TRUE(server.call(writing(key, value)));
                ASSERT_TRUE(text_of(server.call({.key = key})) == value);
            }
        });
    }
    threads.clear();
    Client client = *Client::open(file, 2);
    EXPECT_TRUE(client.call({Command::compare_and_set, "", "new"})->swapped);
    EXPECT_FALSE(client.call({Command::compare_and_set, "", "newer"})->swapped);
    const Input large = writing("k", std::string(serving::input_bytes_max, 'x'));
    EXPECT_EQ(code_of(client.call(large)), Errc::invalid_argument);
    EXPECT_EQ(code_of(servers.at(2).call(large)), Errc::invalid_argument);
}

TEST(ServedStrings, TheSimulatorChecksThemAsRegisters) {
    const Workload load{.compare_and_sets = Ppm{500'000}, .expect_seen = Ppm{500'000}};
    const Case run{.scenario = {.seed = 1, .nodes = 3, .steps = 200, .workload = load}};
    const RunReport correct = run_case(store(), run);
    EXPECT_EQ(correct.verdict, engine::Verdict::pass) << correct.text;
    const auto altered = [&run](void (*alter)(Input&)) {
        const auto script = [alter](Store& node, const Request& request, Input input) {
            alter(input);
            node.apply(request, input);
        };
        const std::optional<engine::Stop> stop = run_case(store(script), run).stop;
        return stop && stop->violation ? stop->violation->property : "no violation";
    };
    EXPECT_THAT(
        altered([](Input& input) { input.value = input.value.substr(0, 16); }),
        HasSubstr("a read returns a string that a client wrote"));
    EXPECT_THAT(altered([](Input& input) { input.expected.reset(); }), HasSubstr("linearizable"));
}

TEST_F(ServedNode, RequestIdsNeverRepeatAndClientNumbersAreReused) {
    std::set<std::uint64_t> ids;
    std::set<std::uint64_t> clients;
    const Protocol protocol = store([&](Store& node, const Request& request, const Input&) {
        ids.insert(request.id);
        clients.insert(request.client);
        node.reply(request, {});
    });
    configure(2);
    found(protocol);
    for (int round = 0; round < 3; ++round) {
        for (const std::uint32_t id : {1U, 2U, 1U, 2U})
            ASSERT_TRUE(servers.at(id).call({}));
        servers.clear();
        start(protocol, 1);
        start(protocol, 2);
    }
    EXPECT_EQ(ids.size(), 12U);
    EXPECT_EQ(clients.size(), 6U);
}

TEST_F(ServedNode, ItStartsOnlyFromItsOwnDirectory) {
    configure(2);
    cluster.cluster_id = wire::random_cluster_id();
    EXPECT_THAT(refusal(store(), options(1)), HasSubstr("run `init` if node 1 has never run"));
    found(store());
    EXPECT_THAT(refusal(store(), options(1)), HasSubstr("in use by another process"));
    servers.clear();
    EXPECT_EQ(code_of(Server::initialise(store(), options(1))), Errc::refused);
    EXPECT_THAT(
        refusal(node_protocol<abd::Register>("abd"), options(1)), HasSubstr("protocol store"));
    std::swap(cluster.nodes[0].data_dir, cluster.nodes[1].data_dir);
    EXPECT_THAT(refusal(store(), options(1)), HasSubstr("belongs to node 2 of 2"));
    configure(3);
    EXPECT_THAT(refusal(store(), options(1)), HasSubstr("not to node 1 of 3"));
    configure(2);
    std::filesystem::remove(home / "1/files");
    EXPECT_THAT(refusal(store(), options(1)), HasSubstr("mount its volume"));
    std::ofstream(home / "2/node.json") << "{";
    EXPECT_EQ(code_of(Server::start(store(), options(2))), Errc::corrupt);
}

TEST_F(ServedNode, ItRefusesWhatItCannotHonour) {
    configure(2);
    EXPECT_THAT(refusal(store(), options(3)), HasSubstr("has no node 3"));
    EXPECT_THAT(refusal(store(), {file, 1, {{"syncSteps", 1}}}), HasSubstr("no setting"));
    cluster.nodes[0].bind = "0.0.0.0";
    EXPECT_THAT(refusal(store(), options(1)), HasSubstr("is not a loopback address"));
    configure(2);
    cluster.nodes[1].id = 3;
    EXPECT_THAT(refusal(store(), options(1)), HasSubstr("must be 1 to 2"));
    cluster.strict_recovery = true;
    EXPECT_THAT(refusal(store(), options(1)), HasSubstr(R"(has no "strictRecovery")"));
}

TEST_F(ServedNode, AFullQueueRefusesAndAStopLeavesOutcomesUnknown) {
    std::atomic<int> received = 0;
    configure(1);
    cluster.queue_capacity = 2;
    found(store([&received](Store&, const Request&, const Input&) { ++received; }));
    Server& server = servers.at(1);
    std::vector<std::optional<Errc>> codes;
    for (int count = 0; count < 3; ++count)
        server.submit({}, [&codes](const Result<Output>& one) { codes.push_back(code_of(one)); });
    ASSERT_TRUE(eventually([&received] { return received == 2; }));
    server.stop();
    EXPECT_FALSE(*server.wait(30s));
    EXPECT_THAT(
        codes, ::testing::ElementsAre(Errc::busy, Errc::indeterminate, Errc::indeterminate));
    EXPECT_EQ(code_of(server.call({})), Errc::cancelled);
}

TEST_F(ServedNode, AClientRepeatsARejectedRequestButNoneThatTimedOut) {
    std::map<std::string, int> received;
    configure(2);
    cluster.request_timeout = 2s;
    found(store([&received](Store& node, const Request& request, const Input& input) {
        const int times = ++received[input.key];
        if (input.key == "lost") return;
        times < 4 ? node.reject(request) : node.reply(request, {});
    }));
    Client client = *Client::open(file);
    EXPECT_EQ(text_of(client.call({.key = "rejected"})), "nil");
    EXPECT_EQ(code_of(client.call({.key = "lost"})), Errc::indeterminate);
    servers.clear();
    EXPECT_EQ(received, (std::map<std::string, int>{{"lost", 1}, {"rejected", 4}}));
    EXPECT_EQ(code_of(client.call({})), Errc::not_found);
}

TEST_F(ServedNode, AFailedSyncOrCheckOrAnExceptionStopsItBeforeItReplies) {
    const Protocol protocol = store([](Store& node, const Request& request, const Input& input) {
        const auto sync = [&node] { node.files().sync("log"); };
        node.files().append("log", "x");
        if (input.key == "sync") sync();
        if (input.key == "try") static_cast<void>(node.try_io(sync));
        if (input.key == "async")
            return node.sync_async("log", [&node, request] { node.reply(request, {}); });
        if (input.key == "throw") throw std::runtime_error("thrown");
        node.check(input.key != "check", "my property");
        node.reply(request, {});
    });
    configure(1);
    ASSERT_TRUE(Server::initialise(protocol, options(1)));
    const std::map<std::string, std::string> causes{
        {"sync", "sync log"},
        {"try", "sync log"},
        {"async", "sync a file"},
        {"throw", "thrown"},
        {"check", "my property"}};
    for (const auto& [key, cause] : causes) {
        start(protocol, 1);
        std::filesystem::create_symlink("/dev/null", home / "1/files/log"); // it has no fsync
        EXPECT_EQ(code_of(servers.at(1).call({.key = key})), Errc::indeterminate) << key;
        const Result<bool> runs = servers.at(1).wait(30s);
        ASSERT_FALSE(runs) << key;
        EXPECT_THAT(runs.error().context, HasSubstr(cause));
        std::filesystem::remove(home / "1/files/log");
    }
}

TEST_F(ServedNode, TryIoReturnsALackOfSpaceAndKeepsNoPartOfTheWrite) {
    configure(1);
    found(store([](Store& node, const Request& request, const Input& input) {
        const std::error_code error = node.try_io([&] {
            node.files().append("log", input.value);
            node.reply(request, {"stored"});
        });
        if (error) node.reply(request, {"kept " + *node.files().read("log")});
    }));
    EXPECT_EQ(text_of(servers.at(1).call(writing("", "abc"))), "stored");
    rlimit before{};
    ASSERT_EQ(::getrlimit(RLIMIT_FSIZE, &before), 0);
    const rlimit small{100'000, before.rlim_max};
    const auto handler = std::signal(SIGXFSZ, SIG_IGN);
    ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &small), 0);
    const Result<Output> output = servers.at(1).call(writing("", std::string(200'000, 'x')));
    ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &before), 0);
    static_cast<void>(std::signal(SIGXFSZ, handler));
    EXPECT_EQ(text_of(output), "kept abc");
    EXPECT_EQ(std::filesystem::file_size(home / "1/files/log"), 3U);
}

TEST_F(ServedNode, TimersCompletionsAndOperationsRun) {
    const auto script = [](Store& node, const Request& request, const Input& input) {
        const auto answer = [&node, request, began = node.now()] {
            node.check(node.now() >= began + 4, "a timer is not early");
            node.reply(request, {node.files().read("log")});
        };
        node.at_timer = [&node, input, answer] {
            node.append_async(
                "log", input.value, [&node, answer] { node.sync_async("log", answer); });
        };
        node.set_timer(1, 4);
    };
    configure(1);
    found(store(script, {.operations = {"add", "crash"}}));
    Server& server = servers.at(1);
    EXPECT_EQ(text_of(server.call(writing("", "a"))), "a");
    EXPECT_EQ(*server.administer({"add", {NodeId(1)}}), AdminAnswer::accept);
    EXPECT_EQ(*server.administer({"add"}), AdminAnswer::decline);
    EXPECT_EQ(code_of(server.administer({"remove"})), Errc::invalid_argument);
    EXPECT_EQ(code_of(server.administer({"crash"})), Errc::indeterminate);
    EXPECT_EQ(text_of(server.call(writing("", "b"))), "ab");
}

TEST_F(ServedNode, OnlyIntactMessagesOfAPeerReachTheNode) {
    std::atomic<int> received = 0;
    configure(2);
    found(store([&received](Store&, const Request&, const Input&) { ++received; }));
    const std::string bytes = to_bytes(Forward());
    const serving::Message message{bytes};
    const auto answer_to = [&](void (*change)(serving::Hello&)) {
        serving::Hello changed = hello();
        change(changed);
        return last_words(dial({changed, message}));
    };
    EXPECT_THAT(answer_to([](auto& one) { one.cluster = {}; }), HasSubstr("belongs to cluster"));
    EXPECT_THAT(answer_to([](auto& one) { one.to = 2; }), HasSubstr("this is node 1"));
    EXPECT_THAT(answer_to([](auto& one) { one.from = 0; }), HasSubstr("port for peers"));
    EXPECT_THAT(answer_to([](auto& one) { one.from = 1; }), HasSubstr("not expected"));
    EXPECT_THAT(answer_to([](auto& one) { one.from = 3; }), HasSubstr("not expected"));
    EXPECT_THAT(answer_to([](auto& one) { one.settings = "other"; }), HasSubstr("has other"));
    last_words(dial({message}));
    last_words(dial({hello(), serving::Message{"short"}, message}));
    last_words(dial({hello(), serving::Question{}, message}));
    wire::Stream damaged = dial({hello(), message});
    damaged.output().back() ^= std::byte{1};
    last_words(std::move(damaged));
    EXPECT_EQ(received, 0);

    wire::Stream older = dial({hello(), message});
    ASSERT_TRUE(older.flush());
    ASSERT_TRUE(eventually([&received] { return received == 1; }));
    wire::Stream newer = dial({hello()});
    ASSERT_TRUE(newer.pump(wire::after(30s)));
    serving::encode(message, older.output());
    last_words(std::move(older));
    EXPECT_EQ(received, 1);
}

TEST_F(ServedNode, WithTlsOnlyAMembersCertificateMakesAPeer) {
    const auto files = [this](const std::string& name) {
        const std::string stem = (home.path() / name).string();
        return wire::TlsFiles{(home / "ca.pem").string(), stem + ".pem", stem + ".key"};
    };
    ASSERT_TRUE(wire::generate_certificates(home.path(), std::array<std::uint64_t, 2>{1, 2}));
    configure(2);
    cluster.tls = files("client");
    for (wire::NodeConfig& node : cluster.nodes) {
        node.cert = files(format_text("member-{}", node.id)).cert;
        node.key = files(format_text("member-{}", node.id)).key;
    }
    found(store());
    Client client = *Client::open(file, 2);
    const std::string value(300'000, 'v');
    ASSERT_TRUE(client.call(writing("k", value)));
    const std::string bytes = to_bytes(Forward{{}, writing("k", "forged")});
    const std::vector<serving::Packet> packets{hello(), serving::Message{bytes}};
    EXPECT_THAT(
        last_words(dial(packets, *wire::TlsContext::load(files("client")))),
        HasSubstr("the certificate is not that of node 2"));
    last_words(dial(packets));
    EXPECT_TRUE(text_of(client.call({.key = "k"})) == value);
}

/// The model of a counter, and a node that keeps it in memory.
struct Counter {
    static constexpr std::string_view name = "counter";
    struct Input {
        std::int64_t number = 0;
        [[nodiscard]] std::string describe() const { return std::to_string(number); }
        bool operator==(const Input&) const = default;
    };
    using Output = Input;
    using State = std::int64_t;
    static Input generate(Draw& /*draw*/) { return {1}; }
    static Access access(const Input& /*input*/) { return Access::update; }
    static Output apply(State& state, const Input& input) { return {state += input.number}; }
};

class Counting : public ModelNode<Counter, Node<Counter::Input>> {
  public:
    void on_start() override { sum_ = static_cast<std::int64_t>(setting("start", 0)); }
    void on_timer(std::uint64_t /*timer*/) override {}
    void on_message(NodeId /*from*/, const Input& /*message*/) override {}
    void on_operation(const Request& request, const Input& input) override {
        reply(request, Counter::apply(sum_, input));
    }
    [[nodiscard]] std::string describe() const override { return {}; }

  private:
    std::int64_t sum_ = 0;
};

TEST_F(ServedNode, AModelNodeServesItsOwnOperationsWithItsSettings) {
    const Protocol protocol = model_protocol<Counting>("counting", {.settings = {{"start", 0, 9}}});
    configure(1);
    ASSERT_TRUE(Server::initialise(protocol, options(1)));
    EXPECT_THAT(refusal(protocol, {file, 1, {{"start", 10}}}), HasSubstr("outside 0..9"));
    Server server = *Server::start(protocol, {file, 1, {{"start", 9}}});
    Client client = *Client::open(file);
    EXPECT_EQ(server.call<Counter>({-2})->number, 7);
    EXPECT_EQ(client.call<Counter>({5})->number, 12);
    EXPECT_THAT(text_of(client.call({})), HasSubstr(R"(serves the model "counter")"));
}

} // namespace server_test
} // namespace promtact::sim
