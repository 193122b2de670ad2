// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <chrono>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/engine/engine.hpp>
#include <promtact/engine/sim_disk.hpp>

namespace promtact::engine {
namespace hooks_test {

using ::testing::HasSubstr;
constexpr NodeId only{1};

struct Bare {
    struct Message {
        int value = 0;
    };
    std::span<const NodeId> nodes() const { return {&only, 1}; }
    void tick(NodeId) {}
    void deliver(NodeId, const Message&) {}
    void drain(NodeId, Outbox<Message>&) {}
    Route route(const Message&) const { return {}; }
    Digest128 digest(const Message&) const { return {}; }
};

// clang-format off
#define PROMTACT_MISS(Name, hook, level, ...) \
    struct Name : Bare { __VA_ARGS__ };       \
    static_assert(near_misses<Name>[Hook::hook] == NearMiss::level);
PROMTACT_MISS(Miss1, crash, likely, void crash(int); void restart(NodeId);)
PROMTACT_MISS(Miss2, crash, likely, void restart(NodeId); private: void crash(NodeId);)
PROMTACT_MISS(Miss3, restart, likely, void crash(NodeId); void restart(NodeId, bool);)
PROMTACT_MISS(Miss4, restart, possible, void crash(NodeId); void recover(NodeId);)
PROMTACT_MISS(Miss5, disk, possible, const SimDisk& disk(NodeId) const;)
PROMTACT_MISS(Miss6, disk, possible, SimDisk& disk();)
PROMTACT_MISS(Miss7, disk, possible, SimDisk& disk(std::size_t);)
PROMTACT_MISS(Miss8, disk, possible, private: SimDisk& disk(NodeId);)
PROMTACT_MISS(Miss9, set_clock, likely, void set_clock(NodeId, std::chrono::nanoseconds);)
PROMTACT_MISS(Miss10, set_clock, likely, static void set_clock(std::int64_t, NodeId);)
PROMTACT_MISS(Miss11, set_clock, possible, void set_clock(NodeId, int);)
PROMTACT_MISS(Miss12, set_clock, possible, protected: void set_clock(NodeId, std::int64_t);)
PROMTACT_MISS(Miss13, resume, likely, void resume(NodeId);)
PROMTACT_MISS(Miss14, resume, likely, void resume(NodeId, Ticks); void resume();)
PROMTACT_MISS(Miss15, resume, likely, void resume(std::uint32_t, std::uint64_t);)
PROMTACT_MISS(Miss16, submit, possible, void submit(NodeId, ClientOperation&);)
PROMTACT_MISS(Miss17, take_answers, possible, std::vector<ClientAnswer> take_answers(NodeId);)
PROMTACT_MISS(Miss18, take_answers, likely, void submit(NodeId, ClientOperation);
          void take_answers(NodeId, std::vector<ClientAnswer>);)
PROMTACT_MISS(Miss19, corrupt, likely, void corrupt(Message&, std::uint64_t);)
PROMTACT_MISS(Miss20, corrupt, likely, void corrupt(Message&) const;)
PROMTACT_MISS(Miss21, corrupt, likely, void corrupt(Message*, std::uint64_t) const;)
PROMTACT_MISS(Miss22, corrupt, likely, void corrupt(Message, std::uint64_t) const;)
PROMTACT_MISS(Miss23, corrupt, likely, Message corrupt(const Message&, std::uint64_t) const;)
PROMTACT_MISS(Miss24, size, possible, std::size_t size(const Message&); int size() const;)
PROMTACT_MISS(Miss25, size, possible, Bytes size(const Message&) const;)
PROMTACT_MISS(Miss26, clone, possible, std::unique_ptr<Bare> clone() const;)
PROMTACT_MISS(Miss27, fingerprint, possible, Digest128 fingerprint();)
PROMTACT_MISS(Miss28, fingerprint, possible, std::uint64_t fingerprint() const;)
PROMTACT_MISS(Miss29, describe_message, possible, std::string_view describe(const Message&) const;)
PROMTACT_MISS(Miss30, describe_node, possible, std::string describe(Message) const;
          std::string describe(NodeId);)
PROMTACT_MISS(Miss31, describe_node, possible, private: std::string describe(NodeId) const;)
#undef PROMTACT_MISS
// clang-format on

struct Final final : Bare {
    void resume(NodeId);
    void resume(int, int, int);
};
static_assert(near_misses<Final>.likely(Hook::resume));

struct Unrelated : Bare {
    std::size_t size() const;
    std::string describe() const;
    void submit(NodeId, std::uint64_t value);
    bool corrupt = false;
    std::vector<int> disk{};
    static constexpr int crash = 3;
    static constexpr std::string_view not_hooks = "resume";
    void resume(NodeId);
};
static_assert(near_misses<Unrelated> == NearMisses{});

struct Unusual : Bare {
    static bool crash(const NodeId&);
    void restart(NodeId, bool cold = true) const;
    void set_clock(NodeId, std::uint64_t);
    void corrupt(auto&& message, std::uint64_t) const;
    static int size(Message);
    const char* describe(NodeId) const;
    std::unique_ptr<SimDisk>& disk(NodeId);
};
static_assert(near_misses<Unusual> == NearMisses{} && detail::HasIndirectDisks<Unusual>);

/// Why a run with one fault is invalid; empty if it is not.
template <class C>
std::string refusal(C& cluster, FaultKind kind) {
    Engine<C> engine(
        cluster, {.faults = {{.kind = kind, .start = Step(2), .end = Step(3), .a = {only}}}});
    if (engine.run(5)) return {};
    EXPECT_EQ(engine.stop()->verdict, Verdict::invalid);
    return engine.stop()->text;
}

TEST(Hooks, ANearMissIsAWarningUntilTheRunDependsOnIt) {
    Final cluster;
    ::testing::internal::CaptureStderr();
    EXPECT_EQ(refusal(cluster, FaultKind::isolate), "");
    EXPECT_THAT(::testing::internal::GetCapturedStderr(), HasSubstr(signature_of(Hook::resume)));
    EXPECT_THAT(refusal(cluster, FaultKind::pause), HasSubstr(signature_of(Hook::resume)));
    EXPECT_THAT(refusal(cluster, FaultKind::crash), HasSubstr(signature_of(Hook::restart)));
}

/// Has one unsynced change.
struct WithDisk : Bare {
    WithDisk() { EXPECT_TRUE(device.submit({.kind = IoKind::create, .name = "f"})); }
    void crash(NodeId) {
        if (crashes_own_disk) device.crash();
    }
    void restart(NodeId) {}
    disk::Pool pool{512};
    SimDisk device{pool, {}};
    bool crashes_own_disk = false;
};

struct AsStorage : WithDisk {
    Storage& disk(NodeId) { return *storage; }
    Storage* storage = &device;
};

TEST(Hooks, AStorageWorksIfItIsASimDisk) {
    AsStorage cluster;
    EXPECT_EQ(refusal(cluster, FaultKind::pause), "");
    EXPECT_FALSE(cluster.device.model().pending().empty());
    EXPECT_EQ(refusal(cluster, FaultKind::crash), "");
    EXPECT_TRUE(cluster.device.model().pending().empty());
    disk::ModelStorage other(cluster.pool, {}, {});
    cluster.storage = &other;
    EXPECT_THAT(refusal(cluster, FaultKind::crash), HasSubstr(signature_of(Hook::disk)));
}

class Hidden : public WithDisk {
    SimDisk& disk(NodeId) { return device; }
};

TEST(Hooks, ADiskThatSurvivesItsNodeMakesTheRunInvalid) {
    Hidden cluster;
    EXPECT_THAT(refusal(cluster, FaultKind::crash), HasSubstr(signature_of(Hook::disk)));
    cluster.crashes_own_disk = true;
    EXPECT_EQ(refusal(cluster, FaultKind::crash), "");
}

TEST(Hooks, ADiskWithoutAnyHookIsAWarning) {
    WithDisk cluster;
    ::testing::internal::CaptureStderr();
    EXPECT_EQ(refusal(cluster, FaultKind::crash), "");
    EXPECT_THAT(::testing::internal::GetCapturedStderr(), HasSubstr(signature_of(Hook::disk)));
}

} // namespace hooks_test
} // namespace promtact::engine
