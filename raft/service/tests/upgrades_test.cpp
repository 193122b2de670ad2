// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Real servers whose application changes. harness/service/upgrade_test.py adds load and real kills.
#include <filesystem>
#include <unordered_set>

#include <promtact/base/os/read_file.hpp>
#include <promtact/service/backup.hpp>

#include "disk/data_directory.hpp"
#include "disk/program_file.hpp"
#include "disk/reply_file.hpp"
#include "replica/application_report.hpp"
#include "tests/fixture_internal.hpp"

namespace promtact::service::upgrades_test {

namespace fs = std::filesystem;

struct Stock {
    Stock(int most, int extra) : limit(most), fee(extra) {}
    std::string apply(std::string_view command) {
        const int count = std::stoi(std::string(command));
        if (count > limit) return "too many";
        left -= count + fee;
        return "sold";
    }
    [[nodiscard]] std::string query(std::string_view /*query*/) const { return snapshot(); }
    [[nodiscard]] std::string snapshot() const { return std::to_string(left); }
    void restore(std::string_view text) { left = std::stoi(std::string(text)); }

    int limit;
    int fee;
    int left = 100;
};

template <class M, class... Arguments>
MachineType build_of(const std::string& build, Arguments... arguments) {
    MachineType type = machine_type<M>("stock", arguments...);
    type.build = build;
    return type;
}

struct ServiceUpgrades : Service {
    const MachineType earlier = build_of<Stock>("earlier", 100, 0);
    const MachineType compatible = build_of<Stock>("compatible", 100, 0);
    const MachineType limited = build_of<Stock>("limited", 10, 0);
    const MachineType with_fee = build_of<Stock>("with fee", 100, 1);

    ServiceUpgrades() { machine = earlier; }
    void restart(std::uint64_t id, const MachineType& type) {
        if (running.contains(id)) stop(id);
        machine = type;
        start(id);
        ASSERT_TRUE(eventually([&] { return status(id).id == id; }));
    }
    /// Leaves the files as a kill would, once REPLIES covers `index`.
    void kill(const std::vector<std::uint64_t>& ids, std::uint64_t index) {
        for (const std::uint64_t id : ids) {
            const std::string& path = node(id).data_dir;
            const std::uint64_t owner = owner_of(id);
            ASSERT_TRUE(eventually([&] {
                const auto bytes = read_text_file(path + "/REPLIES", Bytes{1U << 20}).value_or("");
                const ReplyRecord record = decode_replies(bytes, owner);
                return !record.marks.empty() && record.marks.back().index >= index;
            }));
            fs::copy(path, path + ".killed", fs::copy_options::recursive);
        }
        for (const std::uint64_t id : ids) {
            const std::string& path = node(id).data_dir;
            stop(id);
            fs::remove_all(path);
            fs::rename(path + ".killed", path);
            fs::remove(path + "/LOCATION");
        }
    }
    std::uint64_t owner_of(std::uint64_t id) {
        fs::create_directories(directory / "identity");
        fs::copy_file(
            node(id).data_dir + "/member.json", directory / "identity/member.json",
            fs::copy_options::overwrite_existing);
        auto copy = *DataDirectory::lock(directory / "identity");
        EXPECT_TRUE(copy.load_identity());
        return copy.identity().instances.at(id);
    }
    std::uint64_t sell(const std::string& count) {
        const client::Reply reply = user().command(count);
        EXPECT_EQ(reply.value, "sold") << reply.message;
        return reply.index;
    }
    /// No answer but `left` is ever right.
    void expect_left(const std::string& left, std::uint64_t id) {
        wire::Response answer;
        EXPECT_TRUE(eventually([&] {
            return (answer = ask({.op = Op::query}, id)).status == Status::ok;
        })) << answer.message;
        EXPECT_EQ(answer.value, left) << "member " << id;
    }
    void expect_silence(std::uint64_t id) {
        for (const Op op : {Op::query, Op::command, Op::backup})
            EXPECT_EQ(ask({.op = op, .stale = true, .value = "1"}, id).status, Status::no_leader);
    }
    bool all_ready() {
        return eventually([&] { return status(1).ready && status(2).ready && status(3).ready; });
    }
    Error refusal_of(const MachineType& type) {
        const auto server = EmbeddedServer::start({.cluster = file, .id = 1, .machine = type});
        return server ? Error{} : server.error();
    }
};

TEST_F(ServiceUpgrades, AfterACleanStopNoCommandIsExecutedAgain) {
    launch(3);
    sell("30");
    for (const std::uint64_t id : {1U, 2U, 3U})
        expect_left("70", id);
    for (const std::uint64_t id : {1U, 2U, 3U}) {
        restart(id, with_fee);
        ASSERT_TRUE(all_ready());
        expect_left("70", id);
    }
}

TEST_F(ServiceUpgrades, AReplayThatDiffersIsRefusedWithAWayOut) {
    launch();
    sell("5");
    const std::uint64_t entry = sell("20");
    kill({1}, sell("30"));
    const std::string record = node().data_dir + "/REPLIES";
    for (int attempt = 0; attempt < 2; ++attempt) {
        const Error error = refusal_of(limited);
        EXPECT_EQ(error.code, Errc::refused);
        EXPECT_THAT(
            error.context, HasSubstr("entry " + std::to_string(entry) + ", the command \"20\""));
        EXPECT_THAT(error.context, HasSubstr("`rm " + record + "`"));
    }
    restart(1, earlier);
    expect_left("45", 1);
    kill({1}, entry);
    fs::remove(record);
    restart(1, build_of<Stock>("earlier", 10, 0));
    expect_left("95", 1);
}

TEST_F(ServiceUpgrades, AKilledMemberWithAnotherBuildTakesTheStateOfItsPeers) {
    launch(3);
    kill({3}, sell("30"));
    restart(3, with_fee);
    expect_left("70", 3);
    EXPECT_EQ(metric("promtact_state_repairs_total", 3), 1);
    kill({2}, 1);
    restart(2, compatible);
    expect_left("70", 2);
    EXPECT_EQ(metric("promtact_state_repairs_total", 2), 0);
}

/// Between two voters the older build decides, so the next upgrade must find this one dated.
TEST_F(ServiceUpgrades, ABuildThatWasCheckedIsDatedOnceItIsReady) {
    keep_the_leader();
    launch(3);
    lead(1);
    const std::uint64_t index = sell("20");
    kill({3}, index);
    restart(3, compatible);
    ASSERT_TRUE(eventually([&] { return status(3).ready; }));
    EXPECT_GE(read_program_record(system_host(), node(3).data_dir)->since, index);
}

TEST_F(ServiceUpgrades, AKilledClusterWithAnotherBuildWaitsForTheEarlierOne) {
    launch(3);
    kill({1, 2, 3}, sell("30"));
    for (const std::uint64_t id : {1U, 2U, 3U})
        restart(id, with_fee);
    for (const std::uint64_t id : {1U, 2U, 3U}) {
        ASSERT_TRUE(eventually([&] { return status(id).problem.ends_with("program's state"); }));
        expect_silence(id);
    }
    restart(1, earlier);
    for (const std::uint64_t id : {1U, 2U, 3U})
        expect_left("70", id);
}

TEST_F(ServiceUpgrades, TheBackupOfAStoppedMemberIsNotExecutedByAnotherBuildUnasked) {
    launch();
    kill({1}, sell("30"));
    ASSERT_TRUE(backup_data_directory(node().data_dir, directory / "killed"));
    launch();
    stop(1);
    ASSERT_TRUE(backup_data_directory(node().data_dir, directory / "stopped"));
    const auto restore = [&](const std::string& name, const MachineType& type) {
        if (running.contains(1)) stop(1);
        fs::remove_all(node().data_dir);
        ASSERT_TRUE(restore_backup(directory.path() / name, node().data_dir));
        restart(1, type);
    };
    restore("stopped", with_fee);
    expect_left("70", 1);
    restore("killed", with_fee);
    expect_silence(1);
    restart(1, earlier);
    expect_left("70", 1);
    restart(1, with_fee);
    expect_left("70", 1);
    restore("killed", with_fee);
    accept_loss({1});
    expect_left("69", 1);
}

TEST_F(ServiceUpgrades, AChangeThatShowsInNoReplyShowsInNoQueryAndIsReported) {
    launch(3);
    sell("10");
    restart(3, with_fee);
    expect_left("90", 3);
    sell("20");
    expect_left("70", 3);
    EXPECT_EQ(status(3).role, "diverged");
    EXPECT_THAT(status(3).problem, HasSubstr("although the replies agree"));
    stop(2); // the older build decides between two
    sell("30");
    for (const std::uint64_t id : {1U, 3U})
        expect_left("40", id);
    restart(3, earlier);
    sell("1");
    expect_left("39", 3);
    EXPECT_TRUE(eventually([&] { return status(3).ready; }));
}

TEST_F(ServiceUpgrades, ACorrectBuildIsNotBlamedForTheStateThatItInherits) {
    launch(3);
    restart(3, with_fee);
    expect_left("100", 3);
    kill({3}, sell("20"));
    stop(1);
    stop(2);
    restart(3, with_fee); // alone, so that its clean stop saves a state that nobody has checked
    restart(3, compatible);
    restart(1, earlier);
    restart(2, earlier);
    expect_left("80", 3);
    EXPECT_NE(status(3).role, "diverged");
    EXPECT_TRUE(all_ready());
}

TEST_F(ServiceUpgrades, AChangeThatOnlyReordersTheSnapshotShowsInNoQuery) {
    const MachineType reversing = build_of<Stock>("21 becomes 12", 100, 9);
    launch(3);
    kill({3}, sell("79"));
    restart(3, reversing);
    expect_left("21", 3);
    ASSERT_TRUE(all_ready());
    sell("-11"); // 32 and not 23
    expect_left("32", 3);
}

/// Each instance lists its table in another order. A checksum then hides that it is only the order.
struct Table {
    struct Hash {
        std::size_t seed = 0;
        std::size_t operator()(int key) const { return static_cast<std::size_t>(key) * seed; }
    };
    enum class Extra : std::uint8_t { none, checksum, clock };
    static inline std::atomic<std::size_t> instances = 0;

    explicit Table(Extra with) : extra(with) {}
    std::string apply(std::string_view command) {
        keys.insert(std::stoi(std::string(command)));
        return "sold";
    }
    [[nodiscard]] std::string query(std::string_view /*query*/) const {
        return std::to_string(keys.size());
    }
    [[nodiscard]] std::string snapshot() const {
        std::string text;
        for (const int key : keys)
            text += std::to_string(key) + " ";
        if (extra == Extra::checksum) text += "#" + std::to_string(std::hash<std::string>()(text));
        if (extra == Extra::clock)
            text += "#" + std::to_string(patience().time_since_epoch().count());
        return text;
    }
    void restore(std::string_view text) {
        std::istringstream in{std::string(text)};
        for (int key = 0; in >> key;)
            keys.insert(key);
    }

    Extra extra;
    std::unordered_set<int, Hash> keys{0, Hash{++instances}};
};

TEST_F(ServiceUpgrades, ACorrectClassWhoseSnapshotsDifferKeepsServing) {
    int count = 0;
    for (const auto extra : {Table::Extra::none, Table::Extra::checksum, Table::Extra::clock}) {
        for (const std::uint64_t id : {1U, 2U, 3U}) {
            declare(3);
            restart(id, build_of<Table>("table", extra));
        }
        for (int round = 0; round < 12; ++round) {
            sell(std::to_string(++count));
            for (const std::uint64_t id : {1U, 2U, 3U})
                expect_left(std::to_string(count), id);
        }
        EXPECT_TRUE(all_ready());
        if (extra != Table::Extra::none) continue;
        restart(3, build_of<Table>("another table", extra));
        sell(std::to_string(++count));
        expect_left(std::to_string(count), 3);
        EXPECT_EQ(metric("promtact_state_repairs_total", 3), 0);
    }
}

TEST_F(ServiceUpgrades, ALeaderThatDiffersAcknowledgesNothingAndCanGoBack) {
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

TEST_F(ServiceUpgrades, AMajorityServesAfterGoingBackWithoutTheThirdMember) {
    file.request_timeout = 1s;
    launch(3);
    restart(3, limited);
    ASSERT_TRUE(all_ready());
    stop(2);
    lead(1);
    EXPECT_NE(ask({.op = Op::command, .value = "20"}).status, Status::ok);
    ASSERT_TRUE(eventually([&] { return metric("promtact_diverged", 3) == 1; }));
    restart(3, earlier);
    sell("5");
    expect_left("75", 3);
}

TEST_F(ServiceUpgrades, TwoVotersThatDifferRecoverWhenOneGoesBack) {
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

TEST_F(ServiceUpgrades, NoReplyWaitsForItsRecord) {
    launch();
    const std::string record = node().data_dir + "/REPLIES";
    std::error_code ignored; // the member may write it again at any time
    ASSERT_TRUE(eventually([&] {
        fs::remove(record);
        return fs::create_directory(record, ignored);
    }));
    const std::uint64_t index = sell("20");
    EXPECT_TRUE(eventually([&] { return !status().warnings.empty(); }));
    EXPECT_TRUE(status().ready);
    fs::remove(record);
    kill({1}, index);
}

TEST(ServiceApplicationReport, RoundTripsAndRefusesEveryTruncation) {
    const ApplicationReport report{
        7, 3, 2, true, 9, {8, 77, 78, true, false}, {8, true, 1, 5, "abc"}};
    const std::string bytes = encode_application_report(report);
    EXPECT_EQ(*decode_application_report(bytes), report);
    for (std::size_t size = 0; size < bytes.size(); ++size)
        EXPECT_EQ(decode_application_report(bytes.substr(0, size)).has_value(), size == 8) << size;
    for (const std::uint64_t process : {0U, 5U}) {
        const wire::Report outer{.process = process, .application = bytes};
        wire::Bytes frame;
        wire::encode(outer, frame);
        EXPECT_EQ(*wire::decode_report((*wire::parse_frame(frame))->payload), outer);
    }
}

} // namespace promtact::service::upgrades_test
