// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Snapshots that went wrong, elsewhere or here, at the level of messages.
#include <gtest/gtest.h>

#include "network.hpp"

namespace promtact::raft::testing {
namespace {

Options chunked() {
    Options options = scripted();
    options.snapshot_chunk_bytes = 10;
    return options;
}

/// 3 lacks what 1 has compacted away.
void lag(Network& net, int commands = 20) {
    net.elect(1);
    net.isolate(3);
    for (int i = 0; i < commands; ++i)
        net.propose(1, "c" + std::to_string(i));
    net.settle();
    net.compact(1);
    net.heal();
}

TEST(RaftBug, A24_ATransferGoesOnWhereItStoppedAndStrayChunksAreIgnored) {
    Network net(3, chunked());
    lag(net);
    int chunks = 0;
    std::vector<Message> seen;
    net.lose = [&](const Message& m) {
        if (m.type != MessageType::snapshot || m.to != 3) return false;
        seen.push_back(m);
        return ++chunks > 3; // then the line is dead
    };
    net.pass(3);
    ASSERT_TRUE(net[3].store.image().partial.has_value());
    EXPECT_EQ(net[3].store.image().partial->bytes, 30U);
    net.crash(3);
    net.restart(3);
    net.lose = [&](const Message& m) {
        if (m.type == MessageType::snapshot && m.to == 3) seen.push_back(m);
        return false;
    };
    seen.clear();
    net.pass(20);
    EXPECT_EQ(net[3].applied, net[1].applied);
    EXPECT_EQ(net[3].installs, 1U);
    EXPECT_GT(net.core(3).counters().snapshots_resumed, 0U);
    for (const Message& m : seen)
        EXPECT_GE(m.chunk->offset, 30U);
    // All of it again, late: nothing happens.
    for (const Message& m : seen)
        net.core(3).step(m);
    net.settle();
    EXPECT_EQ(net[3].installs, 1U);
    EXPECT_FALSE(net[3].store.image().partial.has_value());
}

TEST(RaftSnapshot, OneThatIsOlderThanTheLogByTheTimeItIsInstalledIsFollowedByTheNext) {
    Options options = scripted();
    options.trailing_entries = 0;
    Network net(3, options);
    lag(net);
    std::vector<Message> late;
    net.lose = [&late](const Message& m) {
        if (m.type != MessageType::snapshot || m.to != 3) return false;
        late.push_back(m);
        return true;
    };
    net.pass(3);
    ASSERT_FALSE(late.empty());
    const Index old = late.front().chunk->meta.index;
    for (int i = 0; i < 10; ++i)
        net.propose(1, "d" + std::to_string(i));
    net.settle();
    net.compact(1);
    ASSERT_GT(net.core(1).log().base(), old);
    ASSERT_EQ(net.core(1).oldest_snapshot_in_use(), old) << "its owner keeps it, then";
    net.lose = nullptr;
    net.deliver(late.front());
    net.pass(30);
    EXPECT_EQ(net[3].applied, net[1].applied);
    EXPECT_EQ(net[3].installs, 2U);
    EXPECT_EQ(net.core(1).progress(3)->state, ProgressState::replicate);
}

TEST(RaftBug, A25_TheStateMachineGetsTheSnapshotBeforeAnythingElse) {
    Network net(3, chunked());
    lag(net);
    net.propose(1, "after");
    net.pass(20);
    ASSERT_EQ(net[3].installs, 1U);
    EXPECT_EQ(net[3].applied, net[1].applied);
    ASSERT_EQ(net.core(1).transfer(3), TransferStatus::accepted);
    net.settle();
    net.core(3).read_index(1);
    net.pass(4);
    EXPECT_EQ(net[3].reads.count(1), 1U);
    EXPECT_EQ(net[3].applied.size(), 21U);
}

/// The Go version told its state machine of snapshots only when the process started.
TEST(RaftBug, SD01_AnInstalledStateIsInTheStateMachineBeforeItIsAcknowledgedOrRead) {
    Network net(3, chunked());
    lag(net);
    const Index index = net.core(1).snapshot().index;
    bool acknowledged = false;
    net.lose = [&](const Message& m) {
        acknowledged = acknowledged || (m.from == 3 && m.type == MessageType::append_reply &&
                                        !m.reject && m.index >= index);
        return false;
    };
    net[3].store.held = true;
    ASSERT_EQ(net.core(3).read_index(7), ReadStatus::accepted);
    net.pass(2);
    for (int writes = 0; writes < 100 && net[3].installs == 0; ++writes) {
        EXPECT_TRUE(net[3].reads.empty());
        net[3].store.complete(1);
        net.settle();
    }
    ASSERT_EQ(net[3].installs, 1U);
    EXPECT_EQ(net[3].applied, net[1].applied);
    EXPECT_FALSE(acknowledged) << "the install is not durable yet";
    net[3].store.complete();
    net.settle();
    EXPECT_TRUE(acknowledged);
    EXPECT_EQ(net[3].reads.at(7), index);
}

TEST(RaftBug, A21_SD03_ACrashAtAnyWriteOfAnInstallLeavesAMemberThatOpens) {
    for (std::size_t batches = 0; batches < 12; ++batches) {
        for (std::size_t parts = 0; parts < 6; ++parts) {
            SCOPED_TRACE(std::to_string(batches) + " batches and " + std::to_string(parts));
            Network net(3, chunked());
            net.elect(1);
            net.propose(1, "old");
            net.settle();
            lag(net);
            net[3].store.held = true;
            for (std::size_t i = 0; i < batches; ++i) {
                net.pass(1);
                net[3].store.complete(1);
            }
            net.pass(1);
            const Term promised = net[3].store.image().hard.term;
            net[3].store.complete_in_part(parts);
            net.crash(3);
            net.restart(3); // Core::open() must succeed
            EXPECT_GE(net.core(3).term(), promised);
            net.pass(40);
            EXPECT_EQ(net[3].applied, net[1].applied);
            // What came after is still there when it starts once more.
            net.propose(1, "new");
            net.pass(4);
            net.crash(3);
            net.restart(3);
            EXPECT_EQ(net.core(3).log().last(), net.core(1).log().last());
            if (HasFailure()) return;
        }
    }
}

TEST(RaftBug, A23b_ADamagedSnapshotIsFetchedAgain) {
    Network net(3, chunked());
    lag(net);
    net[3].reject_installs = true;
    net.pass(3);
    EXPECT_EQ(net[3].installs, 0U);
    EXPECT_EQ(net.core(3).commit(), 1U); // what it had before
    net[3].reject_installs = false;
    net.pass(60);
    EXPECT_EQ(net[3].installs, 1U);
    EXPECT_EQ(net[3].applied, net[1].applied);
}

TEST(RaftBug, SD15_ASnapshotOfAnySizeGoesInBoundedPiecesAndHeartbeatsDoNotRestartIt) {
    Network net(3, chunked());
    lag(net, 400);
    std::size_t chunks = 0;
    net.lose = [&](const Message& m) {
        if (m.type != MessageType::snapshot) return false;
        EXPECT_LE(m.chunk->data.size(), 10U);
        ++chunks;
        return false;
    };
    const std::uint64_t bytes = net.core(1).snapshot().bytes;
    ASSERT_GT(bytes, 1000U);
    // One chunk a tick, many heartbeats meanwhile.
    for (int i = 0; i < 2000 && net[3].installs == 0; ++i) {
        net.core(1).tick();
        net.core(2).tick();
        net.core(3).tick();
        for (int moves = 0; moves < 4; ++moves) {
            net.drain_all();
            if (net.flight.empty()) continue;
            const Message m = net.flight.front();
            net.flight.pop_front();
            net.deliver(m);
        }
    }
    EXPECT_EQ(net[3].installs, 1U);
    EXPECT_LE(chunks, 2 * bytes / 10) << "it is not begun again and again";
}

TEST(RaftBug, GO22_AChangeIsPossibleAfterAnInstall) {
    Network net(3, chunked());
    net.elect(1);
    net.isolate(3);
    ASSERT_TRUE(net.change(1, {{StepKind::add_learner, 4}}).accepted());
    net.settle();
    net.compact(1);
    net.heal();
    net.pass(20);
    ASSERT_EQ(net[3].installs, 1U);
    EXPECT_EQ(net.core(3).configuration(), net.core(1).configuration());
    ASSERT_EQ(net.core(1).transfer(3), TransferStatus::accepted);
    net.settle();
    EXPECT_TRUE(net.change(3, {{StepKind::remove, 4}}).accepted());
    net.settle();
    EXPECT_EQ(net.core(1).configuration(), make_configuration({1, 2, 3}));
}

// The sender.

TEST(RaftSnapshot, AMemberThatIsGoneKeepsNoSnapshotFromBeingRemoved) {
    Network net(3, chunked());
    lag(net);
    net.lose = [](const Message& m) { return m.type == MessageType::snapshot; };
    net.pass(2);
    const Index old = net.core(1).snapshot().index;
    ASSERT_EQ(net.core(1).progress(3)->state, ProgressState::snapshot);
    net.crash(3);
    net.propose(1, "d");
    net.settle();
    net.compact(1);
    EXPECT_EQ(net.core(1).oldest_snapshot_in_use(), old) << "it may be back soon";
    net.pass(12);
    EXPECT_EQ(net.core(1).oldest_snapshot_in_use(), net.core(1).snapshot().index);
}

TEST(RaftSnapshot, AnAnswerThatComesTwiceDoesNotSendTheNextChunkTwice) {
    Network net(3, chunked());
    lag(net);
    std::map<std::uint64_t, std::size_t> chunks; // of each offset
    net.lose = [&](const Message& m) {
        if (m.type == MessageType::snapshot) ++chunks[m.chunk->offset];
        if (m.type == MessageType::snapshot_reply && m.hint == 10 && chunks.size() == 1) {
            net.core(1).step(m);
            net.drain(1); // the next chunk is under way when the second answer comes
        }
        return false;
    };
    net.pass(3);
    ASSERT_EQ(net[3].installs, 1U);
    ASSERT_GT(chunks.size(), 3U);
    for (const auto& [offset, times] : chunks)
        EXPECT_EQ(times, 1U) << offset;
}

TEST(RaftSnapshot, TheNewestThatIsUnavailableIsTriedAgainAfterAWhile) {
    Network net(3, chunked());
    lag(net);
    Output out;
    std::size_t tries = 0;
    for (int tick = 0; tick < 40; ++tick) {
        net.core(1).tick();
        for (int rounds = 0; net.core(1).has_output(); ++rounds) {
            ASSERT_LT(rounds, 20) << "it is asked for again and again";
            net.core(1).take(out);
            ASSERT_TRUE(!out.must_persist() || net[1].store.begin(out));
            for (const Message& m : out.messages) {
                if (m.type != MessageType::snapshot) {
                    net.deliver(m);
                    continue;
                }
                ++tries;
                net.core(1).snapshot_unavailable(m.to);
            }
        }
        for (const NodeId id : {NodeId{2}, NodeId{3}})
            net.drain(id);
        for (const Message& m : net.pull([](const Message&) { return true; }))
            net.deliver(m);
    }
    EXPECT_GE(tries, 2U);
    EXPECT_LE(tries, 5U);
}

TEST(RaftCompaction, ACrashBeforeTheLogIsReleasedReleasesItAtTheNextStart) {
    Network net(1);
    net.elect(1);
    for (int i = 0; i < 5; ++i)
        net.propose(1, "c");
    net.settle();
    Member& member = net[1];
    const auto meta = member.core.snapshot_at(member.core.applied());
    ASSERT_TRUE(meta.has_value());
    member.store.save_snapshot(*meta, encode_state(member.applied)); // and then the crash
    net.crash(1);
    net.restart(1);
    Output out;
    ASSERT_TRUE(net.core(1).has_output());
    net.core(1).take(out);
    EXPECT_EQ(out.released, meta->index);
    EXPECT_EQ(net.core(1).log().base(), meta->index);
}

} // namespace
} // namespace promtact::raft::testing
