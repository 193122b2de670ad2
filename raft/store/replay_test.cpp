// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Records one by one: each kind comes back as it was, and what no member writes is refused.
#include <functional>

#include <gmock/gmock.h>

#include "store_fixture_internal.hpp"

namespace promtact::raft_store {
namespace replay_test {

using namespace test_support;

const MemberRecord owner{.member = 1, .incarnation = 1};

EntryRecord entry(raft::Index index, raft::Term term, std::uint32_t bytes = 0) {
    return {.index = index, .term = term, .kind = raft::EntryKind::command, .bytes = bytes};
}

/// Feeds records to a replay; the LSN is the number.
class Feed {
  public:
    Result<void>
    operator()(const Record& record, const std::function<void(wal::RecordView&)>& bend = {}) {
        wal::RecordView view{.lsn = ++lsn, .tag = encode(record, bytes)};
        view.payload = bytes;
        if (bend) bend(view);
        return replay.take(view);
    }
    Replay replay{};
    wal::Lsn lsn = 0;
    std::vector<std::byte> bytes{};
};

TEST(RaftStoreRecord, EveryKindComesBackAsItWas) {
    const std::vector<std::byte> data = Batches::payload(1, 2, 30);
    MemberRecord member{.member = 3, .incarnation = 9, .hard = {4, 2, 8}, .base = 6};
    member.cluster[5] = std::byte{1};
    EntryRecord whole = entry(7, 4, 30);
    whole.data = data;
    const std::vector<Record> records{
        member, raft::HardState{5, 0, 1}, whole, RestRecord{20, data}, InstalledRecord{9, 2}};
    for (const Record& record : records) {
        std::vector<std::byte> bytes;
        const wal::RecordTag tag = encode(record, bytes);
        const auto back = decode({.lsn = 1, .tag = tag, .payload = bytes});
        ASSERT_TRUE(back) << words(back.error());
        EXPECT_EQ(back->index(), record.index());
        std::vector<std::byte> again;
        EXPECT_EQ(encode(*back, again), tag);
        EXPECT_EQ(again, bytes);
    }
}

struct Refused {
    const char* name;
    std::vector<Record> before;
    Record record;
    const char* why;
};

class RaftStoreReplay : public ::testing::TestWithParam<Refused> {};

TEST_P(RaftStoreReplay, RefusesWhatNoMemberWrites) {
    Feed feed;
    for (const Record& record : GetParam().before)
        ASSERT_TRUE(feed(record)) << words(feed.replay.error().value());
    const auto taken = feed(GetParam().record);
    ASSERT_FALSE(taken);
    EXPECT_EQ(taken.error().code, Errc::corrupt);
    EXPECT_THAT(taken.error().context, ::testing::HasSubstr(GetParam().why));
    EXPECT_THAT(
        taken.error().context, ::testing::HasSubstr("LSN " + std::to_string(feed.lsn) + ":"));
    EXPECT_FALSE(feed(raft::HardState{99, 1, 0})) << "and nothing after it";
}

INSTANTIATE_TEST_SUITE_P(
    Rows, RaftStoreReplay,
    ::testing::Values(
        Refused{"Gap", {entry(1, 1)}, entry(3, 1), "missing"},
        Refused{"OlderTerm", {entry(1, 5)}, entry(2, 4), "older"},
        Refused{"Committed", {entry(1, 1), raft::HardState{1, 1, 1}}, entry(1, 2), "committed"},
        Refused{"InsideTheSnapshot", {InstalledRecord{9, 2}}, entry(9, 3), "committed"},
        Refused{"GapAfterInstall", {InstalledRecord{9, 2}}, entry(11, 3), "missing"},
        Refused{"TermBack", {raft::HardState{3, 1, 0}}, raft::HardState{2, 1, 0}, "term"},
        Refused{"SecondVote", {raft::HardState{3, 1, 0}}, raft::HardState{3, 2, 0}, "vote"},
        Refused{"CommitBack", {raft::HardState{3, 1, 2}}, raft::HardState{3, 1, 1}, "commit"},
        Refused{"HalfAnEntry", {entry(1, 1, 9)}, raft::HardState{1, 1, 0}, "half"},
        Refused{"RestOfNothing", {owner}, RestRecord{0, bytes_of("x")}, "rest of no entry"},
        Refused{"RestTooLong", {entry(1, 1, 2)}, RestRecord{0, bytes_of("xyz")}, "longer"},
        Refused{"RestWithAGap", {entry(1, 1, 9)}, RestRecord{1, bytes_of("x")}, "gap"},
        Refused{"OtherMember", {owner}, MemberRecord{.member = 2, .incarnation = 2}, "members"},
        Refused{
            "IncarnationBack",
            {MemberRecord{.member = 1, .incarnation = 4}},
            MemberRecord{.member = 1, .incarnation = 3},
            "incarnation"},
        Refused{"OlderInstall", {InstalledRecord{9, 2}}, InstalledRecord{8, 2}, "older"},
        Refused{"Nobody", {}, MemberRecord{.incarnation = 1}, "nobody"},
        Refused{"TermOfNone", {}, entry(1, 0), "impossible term"},
        Refused{"IndexOfNone", {}, entry(0, 1), "impossible index"}),
    [](const auto& row) { return std::string(row.param.name); });

TEST(RaftStoreReplay, RefusesEveryLengthButTheRightOne) {
    for (const Record& record :
         {Record(owner), Record(raft::HardState{1, 1, 0}), Record(InstalledRecord{1, 1}),
          Record(entry(1, 1))}) {
        Feed feed;
        ASSERT_TRUE(feed(record));
        for (std::size_t length = 0; length <= feed.bytes.size() + 1; ++length) {
            Feed again;
            const auto taken = again(record, [&](wal::RecordView& view) {
                again.bytes.resize(length);
                view.payload = again.bytes;
            });
            EXPECT_EQ(taken.has_value(), length == feed.bytes.size()) << length;
        }
    }
}

TEST(RaftStoreReplay, RefusesOtherVersionsTypesAndFlags) {
    const auto refused = [](auto bend) {
        Feed feed;
        EXPECT_TRUE(feed(owner));
        const auto taken = feed(owner, bend);
        return taken ? Errc::exists : taken.error().code;
    };
    EXPECT_EQ(refused([](wal::RecordView& view) { view.tag.schema = 2; }), Errc::format);
    EXPECT_EQ(refused([](wal::RecordView& view) { view.tag.type = 77; }), Errc::corrupt);
    EXPECT_EQ(refused([](wal::RecordView& view) { view.tag.flags = 1; }), Errc::corrupt);
    EXPECT_EQ(refused([](wal::RecordView& view) { view.lsn = 9; }), Errc::corrupt);
}

/// A crash may cut an entry in two; whoever starts then begins after it.
TEST(RaftStoreReplay, AStartForgetsHalfAnEntry) {
    Feed feed;
    ASSERT_TRUE(feed(owner));
    ASSERT_TRUE(feed(entry(1, 1)));
    ASSERT_TRUE(feed(entry(2, 1, 9)));
    ASSERT_TRUE(feed(MemberRecord{.member = 1, .incarnation = 2}));
    ASSERT_TRUE(feed(entry(2, 2)));
    EXPECT_EQ(terms_of(feed.replay.entries()), "1:1 2:2");
}

TEST(RaftStorePlaces, AreNeverBehindTheEntriesTheyStandFor) {
    Places places;
    EXPECT_FALSE(places.of(1));
    for (raft::Index index = 1; index <= 500; ++index)
        places.put(index, 1000 + index);
    places.put(300, 2000);
    EXPECT_FALSE(places.of(301)) << "replaced";
    for (raft::Index index = 301; index <= 400; ++index)
        places.put(index, 1700 + index);
    places.forget(200);
    for (raft::Index index = 200; index <= 400; ++index) {
        const wal::Lsn there = index < 300 ? 1000 + index : 1700 + index;
        ASSERT_TRUE(places.of(index));
        EXPECT_LE(*places.of(index), there) << index;
        EXPECT_GE(*places.of(index) + 800, there) << index;
    }
}

} // namespace replay_test
} // namespace promtact::raft_store
