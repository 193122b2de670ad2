// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cstdint>
#include <optional>
#include <string>

#include <gmock/gmock.h>

#include <promtact/workload/padding.hpp>

namespace promtact::chaos::padding_test {

using history::Function;

struct Register : workload::Client {
    Result<void> invoke(history::Operation& operation) override {
        const bool differs = operation.function == Function::cas && operation.expected != stored;
        operation.outcome = differs ? history::Outcome::mismatch : history::Outcome::ok;
        if (operation.function == Function::read) operation.value = stored;
        if (!differs) stored = operation.value;
        return {};
    }
    Result<std::optional<std::uint64_t>> leader_term() override { return Error{Errc::unsupported}; }

    std::optional<std::string> stored{};
};

TEST(ChaosPadding, TheServerSeesLargeValuesAndTheHistoryShortOnes) {
    workload::Padding padding;
    padding.set({.value_bytes = 9000});
    padding.add("31");
    Register store;
    const auto perform = [&](history::Operation operation) {
        EXPECT_TRUE(padding.invoke(store, operation));
        return operation;
    };
    EXPECT_EQ(perform({.function = Function::write, .value = "31"}).value, "31");
    const std::string whole = store.stored.value();
    EXPECT_EQ(whole.size(), 9000U);
    EXPECT_EQ(perform({}).value, "31");
    std::string flipped = whole;
    flipped[5000] ^= 1;
    for (const std::string& damaged : {flipped, whole.substr(0, 8999), std::string("31")}) {
        store.stored = damaged;
        EXPECT_THAT(perform({}).value.value(), ::testing::HasSubstr("damaged"));
    }
    store.stored = whole;
    history::Operation swap{.function = Function::cas, .value = "32"};
    swap.expected = "31";
    EXPECT_EQ(perform(swap).outcome, history::Outcome::ok);
    EXPECT_EQ(store.stored, "32");
    EXPECT_EQ(perform({}).value, "32");
}

TEST(ChaosPadding, KeepsItsPaceAndItsTotal) {
    workload::Padding padding;
    padding.set({.value_bytes = 100, .total_bytes = 1000, .spread_ns = 10});
    for (const auto& [now_ns, used] : {std::pair{0U, 100U}, {5U, 600U}, {99U, 1000U}}) {
        for (int update = 0; update < 20; ++update)
            padding.take(now_ns);
        EXPECT_EQ(padding.used(), used) << now_ns;
    }
}

} // namespace promtact::chaos::padding_test
