// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The loop of raft/README.md with each store, for a member that is alone in its cluster.
#include <gtest/gtest.h>

#include "store_fixture_internal.hpp"

namespace promtact::raft_store {
namespace owner_loop_test {

using namespace test_support;

struct Owner {
    explicit Owner(raft::MemoryStore& its_store)
        : Owner(its_store, its_store.image().recovered()) {}
    Owner(raft::Store& its_store, const raft::Recovered& recovered)
        : core(raft::Core::open({.id = 1}, recovered).value()), store(its_store) {}

    /// One turn, as it stands there.
    void turn() {
        while (core.has_output() && store.has_room()) {
            core.take(out);
            if (out.must_persist() && !store.begin(out)) core.storage_failed();
            for (const raft::Entries& run : out.apply)
                applied += run.size();
            failed += out.failed_proposals.size();
        }
        const auto proof = store.next();
        if (!proof) {
            core.storage_failed();
        } else if (*proof) {
            core.persisted(**proof);
        }
    }
    [[nodiscard]] bool goes_on() const {
        return core.fault() == raft::Fault::none || core.has_output();
    }

    raft::Core core;
    raft::Store& store;
    raft::Output out{};
    std::uint64_t applied = 0;
    std::size_t failed = 0;
};

/// What the store of a new cluster's member holds before its first start.
raft::Image alone() {
    raft::Image image;
    image.snapshot.configuration = raft::make_configuration({1});
    return image;
}

TEST(RaftOwnerLoop, AppliesWhatAStoreInMemoryHasMadeDurable) {
    raft::MemoryStore store(alone());
    Owner owner(store);
    ASSERT_TRUE(owner.core.campaign());
    for (int i = 0; i < 10; ++i)
        owner.turn();
    ASSERT_TRUE(owner.core.propose(Batches::payload(1, 1, 10)).accepted());
    for (int i = 0; i < 10; ++i)
        owner.turn();
    EXPECT_EQ(owner.applied, 2U);
    EXPECT_TRUE(owner.goes_on());
}

TEST(RaftOwnerLoop, AnErrorOfAProofStopsTheMemberAndItsProposalsFail) {
    raft::MemoryStore store(alone());
    Owner owner(store);
    ASSERT_TRUE(owner.core.campaign());
    for (int i = 0; i < 10; ++i)
        owner.turn();
    store.held = true;
    ASSERT_TRUE(owner.core.propose(Batches::payload(1, 1, 10)).accepted());
    owner.turn(); // begun without an error
    ASSERT_EQ(owner.core.fault(), raft::Fault::none);
    store.broken = true;
    for (int turns = 0; owner.goes_on(); ++turns) {
        ASSERT_LT(turns, 10) << "the loop does not end";
        owner.turn();
    }
    EXPECT_EQ(owner.core.fault(), raft::Fault::storage);
    EXPECT_EQ(owner.failed, 1U);
}

TEST(RaftOwnerLoop, AFullLogHoldsTheMemberUpAndDoesNotStopIt) {
    disk::Pool pool{4096};
    StoreOptions options = small_options();
    options.first = raft::make_configuration({1});
    options.batches_max = 2;
    Bench bench(pool, {}, options);
    ASSERT_TRUE(bench.open()) << bench.why();
    Owner owner(*bench.store, bench.recovered);
    ASSERT_TRUE(owner.core.campaign());
    for (int i = 0; i < 10; ++i) {
        owner.turn();
        bench.settle();
    }
    ASSERT_EQ(owner.core.role(), raft::Role::leader);
    std::uint64_t proposed = 0;
    for (; bench.store->has_room() && proposed < 1000; ++proposed) { // the disk does nothing
        ASSERT_TRUE(owner.core.propose(Batches::payload(1, proposed, 20'000)).accepted());
        owner.turn();
    }
    ASSERT_FALSE(bench.store->has_room());
    ASSERT_TRUE(owner.core.propose(Batches::payload(1, proposed++, 20'000)).accepted());
    owner.turn();
    EXPECT_TRUE(owner.core.has_output()) << "what the store would refuse waits in the core";
    for (int i = 0; i < 100; ++i) {
        bench.settle();
        owner.turn();
    }
    EXPECT_EQ(owner.core.fault(), raft::Fault::none);
    EXPECT_EQ(owner.applied, proposed + 1) << "and the leader's own entry";
}

} // namespace owner_loop_test
} // namespace promtact::raft_store
