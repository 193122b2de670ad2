// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <filesystem>

#include <promtact/service/backup.hpp>

#include "fixture_internal.hpp"

namespace promtact::service {
namespace retries_test {

wire::Request first_put(std::uint64_t session, const std::string& key) {
    return {.op = Op::put, .session = session, .number = 1, .first_unanswered = 1, .key = key};
}

TEST_F(Service, ASessionIdOfAnEarlierClusterIsNeverAccepted) {
    std::vector<std::uint64_t> earlier{2}; // the plain log index, as earlier releases hand it out
    // Built twice from nothing, then twice from one backup.
    for (int build = 0; build < 4; ++build) {
        if (build >= 2) {
            ASSERT_TRUE(restore_backup(directory / "backup", node().data_dir));
        }
        launch();
        const std::uint64_t session = ask({.op = Op::open_session}).session;
        ASSERT_EQ(ask(first_put(session, "theirs")).status, Status::ok);
        for (const std::uint64_t old : earlier) {
            EXPECT_EQ(ask(first_put(old, "mine")).status, Status::session_expired) << build;
            EXPECT_EQ(
                ask({.op = Op::close_session, .session = old}).status, Status::session_expired);
        }
        EXPECT_TRUE(ask(first_put(session, "theirs")).duplicate);
        earlier.push_back(session);
        if (build == 1) {
            ASSERT_TRUE(user().backup(directory / "backup"));
        }
        stop(1);
        std::filesystem::remove_all(node().data_dir);
    }
}

TEST_F(Service, EveryLeaderKnowsTheSessionsOfTheOthers) {
    launch(3);
    for (std::uint64_t id = 1; id <= 3; ++id) {
        const wire::Request put = first_put(user().call({.op = Op::open_session}).session, "k");
        ASSERT_TRUE(user().call(put).ok());
        ASSERT_TRUE(
            eventually([&] { return user().call({.op = Op::transfer, .member = id}).ok(); }));
        EXPECT_TRUE(user().call(put).duplicate);
    }
}

} // namespace retries_test
} // namespace promtact::service
