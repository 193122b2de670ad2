// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Real servers whose application changes its replies. harness/service/upgrade_test.py adds kills.
#include <filesystem>

#include "tests/fixture_internal.hpp"

namespace promtact::service::replies_test {

namespace fs = std::filesystem;

struct Stock {
    explicit Stock(int most) : limit(most) {}
    std::string apply(std::string_view command) {
        const int count = std::stoi(std::string(command));
        if (count > limit) return "too many";
        left -= count;
        return "sold";
    }
    [[nodiscard]] std::string query(std::string_view /*query*/) const { return snapshot(); }
    [[nodiscard]] std::string snapshot() const { return std::to_string(left); }
    void restore(std::string_view text) { left = std::stoi(std::string(text)); }

    int limit;
    int left = 100;
};

struct ServiceReplies : Service {
    const MachineType earlier = machine_type<Stock>("stock", 100);
    const MachineType limited = machine_type<Stock>("stock", 10);

    ServiceReplies() { machine = earlier; }
    void restart(std::uint64_t id, const MachineType& type) {
        if (running.contains(id)) stop(id);
        machine = type;
        start(id);
        ASSERT_TRUE(eventually([&] { return status(id).id == id; }));
    }
    void expect_left(const std::string& left, std::uint64_t id) {
        EXPECT_TRUE(eventually([&] { return status(id).ready; })) << status(id).problem;
        const wire::Request query{.op = Op::query, .stale = true};
        EXPECT_TRUE(eventually([&] { return ask(query, id).value == left; }))
            << ask(query, id).value;
    }
    void expect_silence(std::uint64_t id) {
        for (const Op op : {Op::query, Op::command, Op::backup})
            EXPECT_EQ(ask({.op = op, .stale = true, .value = "1"}, id).status, Status::no_leader);
    }
    Error refusal_of(const MachineType& type) {
        const auto server = EmbeddedServer::start({.cluster = file, .id = 1, .machine = type});
        return server ? Error{} : server.error();
    }
    std::string record() { return node().data_dir + "/REPLIES"; }
};

TEST_F(ServiceReplies, AReplayThatDiffersIsRefusedAndNamed) {
    file.strict_recovery = true; // a refusal must not look like a crash
    launch(3);
    ASSERT_EQ(user().command("5").value, "sold");
    const std::string entry = std::to_string(user().command("20").index);
    ASSERT_EQ(user().command("30").value, "sold");
    expect_left("45", 1);
    for (const std::uint64_t id : {1U, 2U, 3U})
        stop(id);
    for (int attempt = 0; attempt < 2; ++attempt) {
        const Error error = refusal_of(limited);
        EXPECT_EQ(error.code, Errc::refused);
        EXPECT_THAT(error.context, HasSubstr("first at entry " + entry + ", the command \"20\""));
    }
    fs::resize_file(record(), 64); // as if the ring had been overwritten
    EXPECT_THAT(refusal_of(limited).context, HasSubstr("first at one of the entries 1 to"));
    restart(1, earlier);
    EXPECT_EQ(metric("promtact_log_damaged"), 0);
    restart(2, earlier);
    expect_left("45", 1);
}

TEST_F(ServiceReplies, ALeaderThatDiffersAcknowledgesNothingAndCanGoBack) {
    file.snapshot_entries = 1;
    launch(3);
    restart(3, limited);
    lead(3);
    client::Client client = user();
    client.prefer(node(3).client);
    EXPECT_EQ(client.command("20").value, "sold");
    ASSERT_TRUE(eventually([&] { return status(3).role == "diverged"; }));
    expect_silence(3);
    EXPECT_EQ(client.command("30").value, "sold");
    stop(1);
    stop(2);
    restart(3, limited); // with nobody to compare with
    expect_silence(3);
    restart(3, earlier);
    restart(1, earlier);
    expect_left("50", 3);
}

TEST_F(ServiceReplies, TheOthersDecideOnAReplyThatWasNeverConfirmed) {
    keep_the_leader();
    file.request_timeout = 1s;
    launch(3);
    restart(3, limited);
    lead(1);
    stop(2);
    EXPECT_TRUE(eventually([&] { return status(3).ready; }));
    EXPECT_EQ(ask({.op = Op::command, .value = "20"}).status, Status::timeout);
    ASSERT_TRUE(eventually([&] { return metric("promtact_diverged", 3) == 1; }));
    // For all that member 3 knows, it and member 2 have acknowledged "too many".
    restart(3, earlier);
    EXPECT_THAT(status(3).problem, HasSubstr("the command \"20\""));
    expect_silence(3);
    restart(2, earlier);
    expect_left("80", 3);
    stop(2);
    restart(3, earlier);
    expect_left("80", 3);
}

TEST_F(ServiceReplies, TwoVotersThatDifferRecoverWhenOneGoesBack) {
    keep_the_leader();
    launch(2);
    restart(2, limited);
    lead(1);
    EXPECT_EQ(ask({.op = Op::command, .value = "20"}).status, Status::timeout);
    for (const std::uint64_t id : {1U, 2U})
        ASSERT_TRUE(eventually([&] { return status(id).role == "diverged"; }));
    restart(2, earlier);
    expect_left("80", 1);
    expect_left("80", 2);
}

TEST_F(ServiceReplies, AReplyThatCannotBeRecordedIsWithheld) {
    file.request_timeout = 1s;
    launch();
    ASSERT_EQ(user().command("5").value, "sold");
    std::error_code ignored; // the member may write it again at any time
    ASSERT_TRUE(eventually([&] {
        fs::remove(record());
        return fs::create_directory(record(), ignored);
    }));
    EXPECT_EQ(ask({.op = Op::command, .value = "20"}).status, Status::timeout);
    EXPECT_TRUE(eventually([&] { return status().problem.starts_with("cannot record the"); }));
    fs::remove(record());
    expect_left("75", 1);
    stop(1);
    EXPECT_EQ(refusal_of(limited).code, Errc::refused);
}

} // namespace promtact::service::replies_test
