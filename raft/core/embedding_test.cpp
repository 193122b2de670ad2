// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What raft/EMBEDDING.md tells an owner.
#include <algorithm>
#include <memory>

#include <gtest/gtest.h>

#include <promtact/base/bytes.hpp>
#include <promtact/raft/configuration_entry.hpp>

#include "network.hpp"

namespace promtact::raft::testing {
namespace embedding_test {

ConfigurationChange add_learner(NodeId member, std::string_view address) {
    const auto context = bytes_of(address);
    return {
        .steps = {{StepKind::add_learner, member}}, .context = {context.begin(), context.end()}};
}

std::string context_of(const Entry& entry) {
    const auto decoded = decode_configuration_entry(entry.data);
    return decoded ? std::string(text_of(decoded->context)) : "not a configuration";
}

TEST(RaftEmbedding, TheOutputThatFirstWritesToANewMemberHasItsAddress) {
    Network net(3);
    net.elect(1);
    ASSERT_TRUE(net.core(1).propose_config(add_learner(4, "four:7000")).accepted());
    Output out;
    net.core(1).take(out);
    ASSERT_EQ(out.entries.size(), 1U);
    EXPECT_EQ(context_of(out.entries[0][0]), "four:7000");
    EXPECT_TRUE(out.apply.empty());
    EXPECT_TRUE(std::any_of(
        out.messages.begin(), out.messages.end(), [](const Message& m) { return m.to == 4; }));
}

TEST(RaftEmbedding, APausedLeaderCommitsButAppliesAndReadsOnlyOnceItResumes) {
    Network net(3);
    net.elect(1);
    net.core(1).pause_applying(true);
    const Index index = net.propose(1, "a").index;
    net.settle();
    ASSERT_EQ(net.core(1).read_index(7), ReadStatus::accepted);
    net.settle();
    EXPECT_EQ(net.core(1).commit(), index);
    EXPECT_EQ(net[2].applied, std::vector<std::string>{"a"});
    EXPECT_TRUE(net[1].applied.empty());
    EXPECT_TRUE(net[1].reads.empty());
    EXPECT_FALSE(net.core(1).has_output());
    net.core(1).pause_applying(false);
    net.settle();
    EXPECT_EQ(net[1].applied, net[2].applied);
    EXPECT_EQ(net[1].reads.at(7), index);
}

TEST(RaftEmbedding, AFollowerHasAnAddressInItsLogBeforeItIsCommitted) {
    Network net(3);
    net.elect(1);
    net.lose = [](const Message& m) { return m.type == MessageType::append_reply; };
    ASSERT_TRUE(net.core(1).propose_config(add_learner(4, "four:7000")).accepted());
    net.settle();
    const Core& core = net.core(2);
    ASSERT_GT(core.configuration_index(), core.commit());
    EXPECT_EQ(context_of(core.log().at(core.configuration_index())), "four:7000");
}

TEST(RaftEmbedding, AFollowerThatDropsAppendsStaysOneAndGetsThemAgain) {
    Options options;
    options.seed = 7;
    options.inflight_messages = 4;
    Network net(3, options);
    net.elect(1);
    const Term term = net.core(1).term();
    net.lose = [](const Message& m) { return m.type == MessageType::append && m.to == 3; };
    for (int i = 0; i < 200; ++i) {
        ASSERT_TRUE(net.propose(1, "c").accepted());
        net.pass(1);
    }
    EXPECT_EQ(net[1].applied.size(), 200U);
    EXPECT_EQ(net[3].applied.size(), 0U);
    net.lose = nullptr;
    net.pass(10);
    EXPECT_EQ(net[3].applied.size(), 200U);
    EXPECT_EQ(net.core(1).role(), Role::leader);
    EXPECT_EQ(net.core(3).term(), term);
}

TEST(RaftEmbedding, AnInstalledStateMayBeDurableOnlyAfterItsBatch) {
    Network net(2);
    Core& core = net.core(2);
    MemoryStore& store = net[2].store;
    Output out;
    std::size_t installed = 0;
    std::size_t applied = 0;
    const auto turn = [&] {
        while (core.has_output()) {
            core.take(out);
            if (out.must_persist()) {
                ASSERT_TRUE(store.begin(out));
            }
            installed += out.installed ? 1 : 0;
            applied += out.apply.size();
            if (out.received) {
                store.held = true;
                ASSERT_TRUE(core.install(out.received->index));
            }
            const auto proof = store.next();
            ASSERT_TRUE(proof);
            if (*proof) core.persisted(**proof);
        }
    };
    const auto opens = [&] {
        Recovered recovered = store.image().recovered();
        recovered.applied = 5; // a state machine that has kept the installed state
        return Core::open({.id = 2, .incarnation = 2}, recovered);
    };
    core.step(snapshot_of(5));
    turn();
    Message append = message_of(MessageType::append, 1, 2, 1);
    append.index = 5;
    append.log_term = 1;
    append.commit = 6;
    append.entries = commands_of(6, {1});
    core.step(append);
    turn();
    ASSERT_EQ(installed, 1U);
    EXPECT_EQ(applied, 0U) << "nothing is applied to a state that a crash may take";
    const auto early = opens();
    ASSERT_FALSE(early);
    EXPECT_EQ(early.error().code, Errc::corrupt);
    store.complete();
    const auto proof = store.next();
    ASSERT_TRUE(proof);
    ASSERT_TRUE(*proof);
    core.persisted(**proof);
    turn();
    EXPECT_EQ(applied, 1U);
    EXPECT_TRUE(opens());
}

TEST(RaftEmbedding, ANewClusterBeginsWithTheSnapshotOfASurvivor) {
    Network old(3);
    old.elect(1);
    ASSERT_TRUE(old.propose(1, "a").accepted());
    old.settle();
    old.compact(1);
    Image image = old[1].store.image();
    image.snapshot.configuration = make_configuration({7});
    image.entries.clear();
    image.hard = {.term = image.snapshot.term, .commit = image.snapshot.index};
    Network net(std::map<NodeId, Image>{{7, image}});
    net.elect(7);
    ASSERT_TRUE(net.propose(7, "b").accepted());
    net.settle();
    net.add_blank(8);
    ASSERT_TRUE(net.change(7, {{StepKind::add_learner, 8}}).accepted());
    net.pass(20);
    EXPECT_EQ(net[8].applied, (std::vector<std::string>{"a", "b"}));
}

} // namespace embedding_test
} // namespace promtact::raft::testing
