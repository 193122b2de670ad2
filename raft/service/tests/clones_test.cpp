// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A second process on a copy of a member's data directory.
#include <filesystem>

#include "fixture_internal.hpp"
#include "replica/admission.hpp"

namespace promtact::service {
namespace clones_test {

namespace fs = std::filesystem;

struct ServiceClones : Service {
    static constexpr std::uint64_t second = 100;
    wire::ClusterFile elsewhere{};

    /// Member 3 leads. The copy of member `id` gets addresses of its own.
    void prepare(std::uint64_t id) {
        launch(3);
        lead(3);
        stop(id);
        elsewhere = file;
        elsewhere.cluster_id = file.id();
        elsewhere.founded = true;
        wire::NodeConfig& copy = elsewhere.nodes.at(id - 1);
        copy = {id, reserve_address(), reserve_address(), reserve_address(), directory / "clone"};
        fs::copy(node(id).data_dir, copy.data_dir, fs::copy_options::recursive);
    }
    wire::NodeStatus status_of_copy(std::uint64_t id) {
        return client::status_of(elsewhere.find(id)->client, *client::options_for(elsewhere))
            .value_or({});
    }
};

TEST_F(ServiceClones, AreRefusedAndNamedAndStayOutWhileTheMemberRestarts) {
    prepare(1);
    start(1);
    ASSERT_TRUE(eventually(
        [&] { return status(2).members.at(0).connected && status(3).members.at(0).connected; }));
    start_as(second, 1, elsewhere);
    ASSERT_TRUE(logs("this process is a second copy"));
    std::vector<std::string> warnings;
    ASSERT_TRUE(eventually([&] {
        return !(warnings = status(2).warnings).empty() || !(warnings = status(3).warnings).empty();
    }));
    EXPECT_THAT(
        warnings[0],
        ::testing::MatchesRegex("member 1 runs twice: kept .*/1, .* refused .*/clone, .*"));
    EXPECT_TRUE(eventually(
        [&] { return status_of_copy(1).problem.find("runs twice") != std::string::npos; }));
    stop(1);
    EXPECT_TRUE(user().put("k", "v").ok());
    start(1);
    stop(2);
    EXPECT_TRUE(user().put("l", "v").ok());
    EXPECT_TRUE(eventually([&] { return status(1).keys == 2; }));
    EXPECT_EQ(status_of_copy(1).keys, 0U);
}

TEST_F(ServiceClones, AMemberThatMovedRejoinsBeforeItsPeersKnowTheAddress) {
    prepare(2);
    start_as(second, 2, elsewhere);
    EXPECT_TRUE(user().put("k", "v").ok());
    EXPECT_TRUE(eventually([&] { return status_of_copy(2).keys == 1; }));
    EXPECT_TRUE(status(3).warnings.empty());
}

/// Orders of events that real sockets cannot be made to keep. An election timeout is 10 ticks.
struct ServiceAdmission : ::testing::Test {
    Admission admission{1, 10};

    void hear(ConnectionId id, std::uint64_t process, std::uint64_t echo = 0) {
        wire::Report report = first_report(2, process);
        report.echo = echo;
        wire::Bytes bytes;
        wire::encode(report, bytes);
        EXPECT_TRUE(admission.on_frame(id, **wire::parse_frame(bytes)));
    }
    void open(ConnectionId id, std::uint64_t process, bool dialled, const char* host = "a") {
        admission.on_opened(id, {2, dialled, host}, true);
        hear(id, process);
    }
    std::string decisions(int after_ticks = 0) {
        for (int n = 0; n < after_ticks; ++n)
            admission.tick();
        constexpr const char* names[] = {"admit ", "challenge ", "refuse "};
        std::string all;
        while (const auto one = admission.next())
            all += names[static_cast<int>(one->kind)] + std::to_string(one->connection) + ";";
        return all;
    }
};

TEST_F(ServiceAdmission, TheProcessAtTheAddressWinsOverOneThatConnectedFirst) {
    open(1, 99, false);
    EXPECT_EQ(decisions(9), "");
    open(2, 7, true);
    EXPECT_EQ(decisions(), "admit 2;challenge 1;");
    hear(2, 7, 99);
    EXPECT_EQ(decisions(), "refuse 1;");
    admission.on_closed(2);
    open(3, 99, true);
    EXPECT_EQ(decisions(), "refuse 3;");
    EXPECT_EQ(admission.warnings().size(), 1U);
    EXPECT_EQ(decisions(100), "");
    EXPECT_TRUE(admission.warnings().empty());
}

TEST_F(ServiceAdmission, LateFramesOfADeadProcessDoNotCondemnItsSuccessor) {
    open(1, 7, true);
    open(2, 9, false);
    EXPECT_EQ(decisions(20), "admit 1;challenge 2;");
    hear(1, 7);
    EXPECT_EQ(decisions(), "");
    admission.on_closed(1);
    EXPECT_EQ(decisions(), "admit 2;");
    EXPECT_TRUE(admission.warnings().empty());
}

TEST_F(ServiceAdmission, ACopyWithTheSameNumberIsRefusedWhileTheMemberIsHeard) {
    open(1, 7, true);
    open(2, 7, false);
    EXPECT_EQ(decisions(20), "admit 1;admit 2;");
    open(3, 7, false, "b");
    EXPECT_EQ(decisions(11), "");
    hear(1, 7);
    EXPECT_EQ(decisions(1), "refuse 3;");
}

} // namespace clones_test
} // namespace promtact::service
