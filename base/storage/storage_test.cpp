// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <deque>
#include <set>

#include <gtest/gtest.h>

#include <promtact/base/storage.hpp>
#include <promtact/base/storage/split_storage.hpp>

namespace promtact {
namespace {

/// The least a user has to write; answers everything at once.
class EchoStorage final : public Storage {
  public:
    explicit EchoStorage(std::uint32_t depth = 1) : depth_(depth) {}

    [[nodiscard]] StorageLimits limits() const override { return {.depth = depth_}; }
    [[nodiscard]] bool submit(const IoOp& op) override {
        if (done_.size() == depth_) return false;
        done_.push_back({.id = op.id, .result = static_cast<std::int64_t>(op.data.size())});
        return true;
    }
    [[nodiscard]] std::size_t poll(std::span<IoDone> done) override {
        if (done_.empty() || done.empty()) return 0;
        done.front() = done_.front();
        done_.pop_front();
        return 1;
    }
    [[nodiscard]] std::size_t wait(std::span<IoDone> done, std::uint64_t) override {
        return poll(done);
    }

  private:
    std::uint32_t depth_;
    std::deque<IoDone> done_{};
};

TEST(Storage, AUsersStorageNeedsFourFunctions) {
    EchoStorage echo;
    Storage& storage = echo;
    std::byte data[3] = {};
    IoDone done[2] = {};

    EXPECT_TRUE(storage.submit({.id = 9, .kind = IoKind::write, .data = data}));
    EXPECT_FALSE(storage.submit({.id = 10})) << "depth is one";

    ASSERT_EQ(storage.wait(done, 0), 1U);
    EXPECT_EQ(done[0].id, 9U);
    EXPECT_EQ(done[0].result, 3);
    EXPECT_EQ(storage.poll(done), 0U);
    EXPECT_EQ(storage.event_fd(), -1);
}

TEST(SplitStorage, GivesEachUserTheAnswersToItsOwnRequests) {
    EchoStorage echo(4);
    SplitStorage split(echo);
    std::byte data[3] = {};
    IoDone done[4] = {};
    ASSERT_TRUE(split.first().submit({.id = 7, .data = std::span(data).first(1)}));
    ASSERT_TRUE(split.second().submit({.id = 7, .data = std::span(data).first(2)}));
    ASSERT_TRUE(split.first().submit({.id = 8, .data = data}));

    ASSERT_EQ(split.second().wait(done, 0), 1U) << "it waits past the other's answer";
    EXPECT_EQ(done[0].id, 7U);
    EXPECT_EQ(done[0].result, 2);
    ASSERT_EQ(split.first().poll(done), 2U);
    EXPECT_EQ(done[0].result, 1);
    EXPECT_EQ(done[1].id, 8U);
    EXPECT_EQ(split.first().wait(done, 0) + split.second().wait(done, 0), 0U);
}

TEST(Storage, EveryKindHasAName) {
    std::set<std::string_view> names;
    for (int kind = 0; kind <= static_cast<int>(IoKind::list); ++kind)
        EXPECT_TRUE(names.insert(to_string(static_cast<IoKind>(kind))).second);
    EXPECT_EQ(names.count("unknown"), 0U);
    EXPECT_EQ(names.size(), 12U);
}

} // namespace
} // namespace promtact
