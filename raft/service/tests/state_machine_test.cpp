// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Real servers with an application's state machine.
#include <atomic>
#include <filesystem>
#include <set>
#include <stdexcept>

#include <fcntl.h>

#include <promtact/service/backup.hpp>

#include "tests/fixture_internal.hpp"

namespace promtact::service::state_machine_test {

/// Holds the threads that pass it, while it is closed.
struct Gate {
    std::atomic<bool> closed = false;
    std::atomic<int> waiting = 0;

    void pass() {
        ++waiting;
        closed.wait(true);
        --waiting;
    }
    void open() {
        closed = false;
        closed.notify_all();
    }
};

constexpr std::size_t padding_bytes = 30 << 20;

struct Controls {
    Gate copy{};
    Gate snapshot{};
    Gate restore{};
    Gate query{};
    std::atomic<bool> padded = false; // so large that no routine check meets a closed gate
    std::atomic<bool> corrected = false;
    std::atomic<bool> snapshot_throws = false;
    std::atomic<bool> restore_throws = false;
};

/// Concatenates its commands, and replies with the result.
class Tape {
  public:
    explicit Tape(Controls* controls, std::string prefix = "")
        : controls_(controls), prefix_(std::move(prefix)) {}
    Tape(const Tape& other)
        : controls_(other.controls_), prefix_(other.prefix_), text_(other.text_after_copy_gate()) {}
    Tape& operator=(const Tape&) = delete;

    std::string apply(std::string_view command) {
        text_ += command;
        if (command == "!" && !controls_->corrected) throw std::runtime_error("a planted bug");
        return prefix_ + text_;
    }
    [[nodiscard]] std::string query(std::string_view query) const {
        if (query == "!") throw std::runtime_error("no such query");
        if (query == "slow") controls_->query.pass();
        return query == "size" ? std::to_string(text_.size()) : text_;
    }
    [[nodiscard]] std::string snapshot() const {
        controls_->snapshot.pass();
        if (controls_->snapshot_throws) throw std::runtime_error("cannot serialise");
        return controls_->padded ? text_ + std::string(padding_bytes, ' ') : text_;
    }
    void restore(std::string_view snapshot) {
        if (!snapshot.empty()) controls_->restore.pass(); // not the empty one of an early stop
        if (controls_->restore_throws) throw std::runtime_error("cannot parse");
        text_ = snapshot.substr(0, snapshot.size() - (controls_->padded ? padding_bytes : 0));
    }

  private:
    [[nodiscard]] std::string text_after_copy_gate() const {
        controls_->copy.pass();
        return text_;
    }

    Controls* controls_;
    std::string prefix_;
    std::string text_{};
};

struct UncopyableTape : Tape {
    using Tape::Tape;
    UncopyableTape(const UncopyableTape&) = delete;
    UncopyableTape& operator=(const UncopyableTape&) = delete;
};

struct ServiceMachine : Service {
    Controls controls;
    Controls followers; // for members whose own checks must not meet a closed gate

    ServiceMachine() { machine = machine_type<Tape>("tape", &controls); }
    void TearDown() override {
        for (Gate* gate : {&controls.copy, &controls.snapshot, &controls.restore, &controls.query})
            gate->open();
        Service::TearDown();
    }

    std::string path(const std::string& name) { return directory.path() / name; }
    /// A backup makes the first member take a snapshot.
    std::future<Result<void>> back_up(const std::string& name) {
        return std::async(std::launch::async, [this, name] { return user().backup(path(name)); });
    }
    /// Replaces the cluster by one member that starts from the backup.
    void restore(const std::string& name) {
        file.nodes.clear();
        declare(1);
        node().data_dir = path("from-" + name);
        ASSERT_TRUE(restore_backup(path(name), node().data_dir));
        start(1);
    }
};

TEST_F(ServiceMachine, ARetryGetsTheStoredReplyAcrossASnapshotAndARestart) {
    launch();
    const std::uint64_t session = user().call({.op = Op::open_session}).session;
    const wire::Request first{
        .op = Op::command, .session = session, .number = 1, .first_unanswered = 1, .value = "a"};
    EXPECT_EQ(ask(first).value, "a");
    EXPECT_EQ(user().command(std::string("b\0", 2)).value, std::string("ab\0", 3));
    ASSERT_TRUE(back_up("backup").get());
    stop(1);
    launch();
    EXPECT_GT(status().snapshot_index, 0U);
    const wire::Response again = ask(first);
    EXPECT_TRUE(again.duplicate);
    EXPECT_EQ(again.value, "a");
    EXPECT_EQ(user().command("").value, std::string("ab\0", 3));
    EXPECT_EQ(status().machine, "tape");
    EXPECT_EQ(user().barrier().index, status().last_index);
}

TEST_F(ServiceMachine, ALeaderReplicatesDuringItsCopyAndServesDuringItsSnapshot) {
    keep_the_leader();
    controls.padded = followers.padded = true;
    declare(3);
    start(1);
    machine = machine_type<Tape>("tape", &followers);
    start(2);
    start(3);
    for (const std::uint64_t id : {1U, 2U, 3U})
        ASSERT_TRUE(eventually([&] { return status(id).ready; }));
    lead(1);
    ASSERT_TRUE(user().command("a").ok());
    ASSERT_TRUE(eventually([&] { return status().quota_used_bytes > 0; })); // the first check
    const std::uint64_t term = status().term;
    // A state check may begin at any time, and must not stop between the two gates.
    controls.copy.closed = true;
    auto backup = back_up("backup");
    ASSERT_TRUE(eventually([&] { return controls.copy.waiting == 1; }));
    controls.snapshot.closed = true;
    const std::uint64_t copied_at = status().applied;
    client::Connection connection = connect(node().client);
    connection.send({.id = 1, .op = Op::command, .value = "b"});
    ASSERT_TRUE(connection.flush());
    EXPECT_TRUE(eventually([&] { return status(2).applied > copied_at; }));
    EXPECT_EQ(status().applied, copied_at);

    controls.copy.open();
    const wire::Response second = *connection.receive(patience());
    EXPECT_EQ(second.value, "ab");
    ASSERT_TRUE(eventually([&] { return controls.snapshot.waiting == 1; }));
    const client::Reply third = user().command("c");
    EXPECT_EQ(third.value, "abc");
    EXPECT_EQ(user().query("").value, "abc");
    controls.snapshot.open();
    ASSERT_TRUE(backup.get());
    EXPECT_EQ(status().term, term);
    const std::uint64_t saved = status().snapshot_index; // copied_at, unless a check came first
    for (const std::uint64_t id : {1U, 2U, 3U})
        stop(id);
    restore("backup");
    EXPECT_EQ(
        user().query("").value, saved < second.index  ? "a"
                                : saved < third.index ? "ab"
                                                      : "abc");
}

TEST_F(ServiceMachine, AMachineWithoutACopyWaitsForItsSnapshot) {
    machine = machine_type<UncopyableTape>("tape", &controls);
    file.request_timeout = 500ms;
    controls.padded = true;
    launch();
    ASSERT_TRUE(user().command("a").ok());
    controls.snapshot.closed = true;
    auto backup = back_up("backup");
    ASSERT_TRUE(eventually([&] { return controls.snapshot.waiting == 1; }));
    EXPECT_EQ(ask({.op = Op::query, .stale = true}).status, Status::unavailable);
    EXPECT_EQ(ask({.op = Op::command, .value = "b"}).status, Status::timeout);
    controls.snapshot.open();
    ASSERT_TRUE(backup.get());
    EXPECT_EQ(user().query("").value, "ab");
}

TEST_F(ServiceMachine, AFollowerAnswersWhileItRestoresASnapshot) {
    file.snapshot_entries = 16;
    launch(3);
    lead(1);
    stop(3);
    client::Client client = user();
    for (int count = 0; count < 60; ++count)
        ASSERT_TRUE(client.command("a").ok());
    ASSERT_TRUE(eventually([&] {
        return metric("promtact_compacted_index", 1) > 30 &&
               metric("promtact_compacted_index", 2) > 30;
    }));
    controls.restore.closed = true;
    start(3);
    ASSERT_TRUE(eventually([&] { return controls.restore.waiting == 1; }));
    EXPECT_EQ(status(3).id, 3U);
    client::Client reader = user();
    reader.prefer(node(3).client);
    EXPECT_EQ(reader.query("size").value, "60") << "it moves on from a member that is not ready";
    controls.restore.open();
    EXPECT_TRUE(
        eventually([&] { return ask({.op = Op::query, .value = "size"}, 3).value == "60"; }));
    EXPECT_TRUE(eventually([&] { return status(3).digest == status(1).digest; }));
}

TEST_F(ServiceMachine, AnExceptionInApplyStopsTheMemberAndLosesNothing) {
    launch();
    ASSERT_TRUE(user().command("a").ok());
    const std::string entry = "at entry " + std::to_string(status().last_index + 1);
    EXPECT_EQ(ask({.op = Op::command, .value = "!"}).status, Status::timeout);
    for (int start_number = 0; start_number < 2; ++start_number) {
        if (start_number > 0) start(1);
        const Error error = exit_of(1);
        EXPECT_EQ(error.code, Errc::format);
        EXPECT_THAT(error.context, HasSubstr(entry + ", the command \"!\": a planted bug"));
    }
    const auto offline = backup_data_directory(node().data_dir, path("offline"));
    ASSERT_TRUE(offline);
    EXPECT_EQ(offline->digest, "");
    controls.corrected = true;
    start(1);
    EXPECT_EQ(user().query("").value, "a!");
    stop(1);
    restore("offline");
    EXPECT_EQ(user().query("").value, "a!");
}

TEST_F(ServiceMachine, ExceptionsInSnapshotAndRestoreLoseNothing) {
    launch();
    ASSERT_TRUE(user().command("a").ok());
    controls.snapshot_throws = true;
    EXPECT_FALSE(back_up("first").get());
    EXPECT_THAT(status().warnings, ::testing::Contains(HasSubstr("cannot serialise")));
    EXPECT_EQ(user().command("b").value, "ab");
    controls.snapshot_throws = false;
    ASSERT_TRUE(back_up("second").get());
    stop(1);
    controls.restore_throws = true;
    start(1);
    EXPECT_THAT(exit_of(1).context, HasSubstr("cannot parse"));
    controls.restore_throws = false;
    start(1);
    EXPECT_EQ(user().query("").value, "ab");
}

TEST_F(ServiceMachine, ABadRequestFailsOnlyItself) {
    launch();
    const client::Reply thrown = user().query("!");
    EXPECT_EQ(thrown.status, Status::invalid);
    EXPECT_THAT(thrown.message, HasSubstr("no such query"));
    const std::string most(wire::value_bytes_max, 'x');
    EXPECT_EQ(user().command(most + "x").status, Status::too_large);
    EXPECT_EQ(ask({.op = Op::command, .value = most + "x"}).status, Status::too_large);
    EXPECT_EQ(ask({.op = Op::query, .value = most}).status, Status::too_large);
    for (const Op op : {Op::put, Op::get, Op::remove, Op::range, Op::compare_and_set})
        EXPECT_EQ(ask({.op = op, .key = "k"}).status, Status::unsupported);
    EXPECT_EQ(user().command(most).value, most);

    const client::Reply lost = user().command("y");
    EXPECT_EQ(lost.status, Status::reply_too_large);
    EXPECT_EQ(lost.outcome, client::Outcome::unknown);
    EXPECT_EQ(user().query("").status, Status::too_large);
    ASSERT_TRUE(back_up("backup").get());
    EXPECT_TRUE(verify_backup(path("backup")));
    EXPECT_EQ(user().query("size").value, std::to_string(most.size() + 1));
}

TEST_F(ServiceMachine, ASlowQueryStallsOnlyItsOwnMember) {
    launch(3);
    lead(1);
    controls.query.closed = true;
    client::Options hasty = *client::options_for(file);
    hasty.attempt_timeout = 100ms;
    hasty.timeout = 60s;
    auto slow = std::async(std::launch::async, [&] { return client::Client(hasty).query("slow"); });
    EXPECT_TRUE(eventually([&] { return controls.query.waiting > 0; }));
    EXPECT_EQ(user().command("a").value, "a");
    EXPECT_EQ(user().query("").value, "a");
    EXPECT_EQ(controls.query.waiting, 1);
    controls.query.open();
    EXPECT_TRUE(slow.get().ok());
}

TEST_F(ServiceMachine, AChildProcessInheritsNoDescriptor) {
    const auto inheritable = [] {
        std::set<std::string> found;
        for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
            if (::fcntl(std::stoi(entry.path().filename()), F_GETFD) == 0)
                found.insert(std::filesystem::read_symlink(entry));
        }
        return found;
    };
    const std::set<std::string> before = inheritable();
    launch(3);
    client::Client client = user();
    ASSERT_TRUE(client.command("a").ok());
    ASSERT_TRUE(client.backup(path("backup")));
    EXPECT_EQ(inheritable(), before);
}

TEST_F(ServiceMachine, TheKeyValueStoreRefusesCommandsAndQueries) {
    machine = {};
    launch();
    EXPECT_EQ(user().command("a").status, Status::unsupported);
    EXPECT_EQ(user().query("a").status, Status::unsupported);
    EXPECT_EQ(status().keys, 0U);
}

TEST_F(ServiceMachine, DataOfAnotherTypeIsRefusedByNameAndStaysUsable) {
    const MachineType tape = machine;
    launch();
    ASSERT_TRUE(user().command("a").ok());
    ASSERT_TRUE(back_up("backup").get());
    EXPECT_EQ(verify_backup(path("backup"))->machine, "tape");
    stop(1);
    ASSERT_TRUE(restore_backup(path("backup"), path("restored")));
    for (const std::string& data_dir : {std::string(node().data_dir), path("restored")}) {
        node().data_dir = data_dir;
        for (const MachineType& other : {MachineType{}, machine_type<Tape>("reel", &controls)}) {
            machine = other;
            start(1);
            const Error error = exit_of(1);
            EXPECT_EQ(error.code, Errc::refused);
            EXPECT_THAT(
                error.context, HasSubstr("\"tape\", but this program runs \"" + other.name + "\""));
        }
        machine = tape;
        start(1);
        EXPECT_EQ(user().query("").value, "a");
        stop(1);
    }
}

TEST_F(ServiceMachine, APeerOfAnotherTypeIsRefusedByName) {
    declare(3);
    start(1);
    start(2);
    machine = {};
    start(3);
    accept_loss({1, 2});
    EXPECT_TRUE(
        logs(R"(member 3 has the state machine \"key-value\", but this program runs \"tape\")"));
    EXPECT_TRUE(logs(R"(has the state machine \"tape\", but this program runs \"key-value\")"));
    ASSERT_TRUE(eventually([&] { return ask({.op = Op::query}, 1).status == Status::ok; }));
    EXPECT_EQ(status(3).applied, 0U);
}

TEST_F(ServiceMachine, AMemberThatRepliesDifferentlyIsFoundOut) {
    launch(3);
    stop(3);
    machine = machine_type<Tape>("tape", &controls, "other ");
    start(3);
    lead(1);
    ASSERT_TRUE(user().command("a").ok());
    EXPECT_TRUE(eventually([&] { return status(3).role == "diverged"; }));
    EXPECT_EQ(user().command("b").value, "ab");
}

TEST_F(ServiceMachine, ALearnerThatRepliesDifferentlyIsNotPromoted) {
    launch();
    ASSERT_TRUE(user().command("a").ok());
    declare(2);
    node(2).join = true;
    machine = machine_type<Tape>("tape", &controls, "other ");
    start(2);
    const wire::Request add{
        .op = Op::member_add,
        .member = 2,
        .peer_address = node(2).peer,
        .client_address = node(2).client};
    ASSERT_TRUE(user().call(add).ok());
    const client::Reply promoted = user().call({.op = Op::member_promote, .member = 2});
    EXPECT_EQ(promoted.status, Status::refused);
    EXPECT_THAT(promoted.message, HasSubstr("has diverged"));
}

TEST_F(ServiceMachine, AnInvalidTypeIsRefusedBeforeAnythingIsWritten) {
    declare(1);
    for (const MachineType& type :
         {machine_type<Tape>("", &controls), machine_type<Tape>("two words", &controls),
          machine_type<Tape>("key-value", &controls), MachineType{.name = "tape"}}) {
        EXPECT_EQ(
            serve({.cluster = file, .id = 1, .machine = type}).error().code,
            Errc::invalid_argument);
    }
    EXPECT_FALSE(std::filesystem::exists(node().data_dir));
}

TEST_F(ServiceMachine, AnEmbeddedServerReportsItsStartAndItsEnd) {
    declare(1);
    const ServerOptions options{.cluster = file, .id = 1, .machine = machine};
    {
        const auto first = EmbeddedServer::start(options);
        ASSERT_TRUE(first);
        EXPECT_THAT(EmbeddedServer::start(options).error().context, HasSubstr("cannot listen"));
        EXPECT_EQ(user().command("a").value, "a");
    }
    auto second = EmbeddedServer::start(options);
    ASSERT_TRUE(second);
    EXPECT_EQ(user().query("").value, "a");
    EXPECT_TRUE(second->running());
    EXPECT_EQ(ask({.op = Op::command, .value = "!"}).status, Status::timeout);
    EXPECT_TRUE(eventually([&] { return !second->running(); }));
    EXPECT_THAT(second->stop().error().context, HasSubstr("a planted bug"));
}

} // namespace promtact::service::state_machine_test
