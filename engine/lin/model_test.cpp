// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <promtact/base/choice.hpp>
#include <promtact/lin/model.hpp>

namespace promtact::lin {
namespace model_test {

using Items = std::vector<std::uint64_t>;
enum class Kind : std::uint8_t { push, pop, size };

/// One queue per key.
struct Queues {
    struct Input {
        Kind kind = Kind::push;
        std::uint64_t value = 0;
        std::uint64_t key = 0;
        bool operator==(const Input&) const = default;
    };
    struct Output {
        std::uint64_t value = 0; // of a pop; 0: empty
        bool operator==(const Output&) const = default;
        [[nodiscard]] std::string describe() const { return std::to_string(value); }
    };
    using State = Items;

    static Access access(const Input& input) {
        return input.kind == Kind::size ? Access::read : Access::update;
    }
    static std::uint64_t partition(const Input& input) { return input.key; }
    static std::string describe(const State& state) { return ::testing::PrintToString(state); }
    static Output apply(State& state, const Input& input) {
        if (input.kind == Kind::size) return {state.size()};
        if (input.kind == Kind::push) state.push_back(input.value);
        if (input.kind == Kind::push || state.empty()) return {};
        const Output front{state.front()};
        state.erase(state.begin());
        return front;
    }
};

/// A pop returns any item.
struct Bags : Queues {
    static std::vector<State>
    step(const State& state, const Input& input, const std::optional<Output>& output) {
        std::vector<State> next;
        State after = state;
        for (std::size_t i = 0; i < (input.kind == Kind::pop ? state.size() : 0); ++i) {
            std::swap(after.front(), after[i]);
            if (!output || output->value == after.front())
                next.emplace_back(after.begin() + 1, after.end());
        }
        if (input.kind == Kind::pop && !state.empty()) return next;
        const Output result = apply(after, input);
        if (!output || *output == result) next.push_back(after);
        return next;
    }
};

template <class Model>
using History = std::vector<ModelCall<Model>>;

/// Tries every order of every subset of the unknown operations, with all keys in one state.
template <class Model>
bool brute_force(const History<Model>& left, const std::vector<Items>& states) {
    if (std::ranges::none_of(left, [](const auto& one) { return one.output.has_value(); }))
        return true;
    for (std::size_t i = 0; i < left.size(); ++i) {
        const ModelCall<Model>& call = left[i];
        const auto before = [&](const auto& other) {
            return other.output && other.end < call.begin;
        };
        if (std::ranges::any_of(left, before)) continue;
        History<Model> rest = left;
        rest.erase(rest.begin() + static_cast<std::ptrdiff_t>(i));
        std::vector<Items> next{states[call.input.key]};
        if constexpr (std::is_same_v<Model, Bags>) {
            next = Bags::step(states[call.input.key], call.input, call.output);
        } else if (const auto result = Model::apply(next[0], call.input);
                   call.output && *call.output != result) {
            continue;
        }
        for (const Items& state : next) {
            std::vector<Items> after = states;
            after[call.input.key] = state;
            if (brute_force(rest, after)) return true;
        }
    }
    return false;
}

struct Shape {
    std::uint64_t operations = 0;
    std::uint64_t overlap = 0; // how far an operation extends to each side of its effect
    std::uint64_t keys = 1;
    std::uint64_t values = 0; // 0: unique
    std::uint64_t unknown_percent = 0;
    std::uint64_t wrong_percent = 0;
};

/// A run of the queues. Half of the unknown operations take effect.
template <class Model>
History<Model> random_history(std::uint64_t seed, const Shape& shape) {
    const ChoiceStream stream(seed, Purpose::workload, 0);
    std::uint64_t draws = 0;
    const auto below = [&](std::uint64_t bound) { return stream.below({draws++}, bound); };
    std::vector<Items> states(shape.keys);
    History<Model> history;
    for (std::uint64_t i = 0; i < shape.operations; ++i) {
        ModelCall<Model> call{.input = {static_cast<Kind>(below(3)), 0, below(shape.keys)}};
        Items& state = states[call.input.key];
        if (state.size() > 3) call.input.kind = Kind::pop;
        if (call.input.kind == Kind::push)
            call.input.value = 1 + (shape.values == 0 ? i : below(shape.values));
        call.begin = shape.overlap + i - below(shape.overlap + 1);
        call.end = shape.overlap + i + below(shape.overlap + 1);
        const bool unknown = below(100) < shape.unknown_percent;
        if (!unknown || below(2) == 0) call.output = Queues::apply(state, call.input);
        if (below(100) < shape.wrong_percent) call.output = Queues::Output{below(3)};
        if (unknown) call.output.reset();
        history.push_back(call);
    }
    return history;
}

template <class Model>
void compare_with_brute_force() {
    constexpr std::uint64_t histories = 6000;
    std::uint64_t violations = 0;
    for (std::uint64_t seed = 0; seed < histories; ++seed) {
        const Shape shape{4 + seed % 5, seed % 4, 1 + seed % 7 / 5, seed % 3, 25, 20};
        const History<Model> history = random_history<Model>(seed, shape);
        const bool legal = brute_force(history, std::vector<Items>(shape.keys));
        ASSERT_EQ(
            decide_model(Model{}, history, {.answered_min = 0}).verdict,
            legal ? Verdict::linearizable : Verdict::violation)
            << "seed " << seed;
        violations += legal ? 0 : 1;
    }
    EXPECT_GT(violations, histories / 5);
    EXPECT_LT(violations, histories * 4 / 5);
}

TEST(LinModel, AgreesWithBruteForce) {
    compare_with_brute_force<Queues>();
}

TEST(LinModel, AgreesWithBruteForceOnANondeterministicModel) {
    compare_with_brute_force<Bags>();
}

TEST(LinModel, DecidesLongHistoriesWithUnknownOutcomes) {
    for (std::uint64_t seed = 0; seed < 10; ++seed) {
        const auto history =
            random_history<Queues>(seed, {.operations = 300, .overlap = 2, .unknown_percent = 4});
        EXPECT_EQ(decide_model(Queues{}, history).verdict, Verdict::linearizable) << seed;
    }
    const auto history = random_history<Queues>(1, {.operations = 20'000, .overlap = 2});
    EXPECT_EQ(decide_model(Queues{}, history).verdict, Verdict::linearizable);
}

ModelCall<Queues> pushed(std::uint64_t value, std::uint64_t at, std::uint64_t key = 0) {
    return {{Kind::push, value, key}, Queues::Output{}, at, at};
}
ModelCall<Queues> popped(std::uint64_t value, std::uint64_t at, std::uint64_t key = 0) {
    return {{Kind::pop, 0, key}, Queues::Output{value}, at, at};
}

TEST(LinModel, ExplainsTheEarliestViolationOfAllPartitions) {
    const ModelDecision decision = decide_model(
        Queues{}, {pushed(5, 1, 7), pushed(6, 2, 7), popped(6, 3, 7), popped(9, 4, 1)});
    EXPECT_EQ(decision.verdict, Verdict::violation);
    EXPECT_EQ(decision.partition, 7U);
    EXPECT_EQ(decision.blocked, 2U);
    EXPECT_THAT(decision.order, ::testing::ElementsAre(0U, 1U));
    EXPECT_EQ(decision.state, "{ 5, 6 }");
    EXPECT_EQ(decision.expected, "5");
}

TEST(LinModel, NeverPassesWhatItDidNotDecide) {
    EXPECT_EQ(decide_model(Queues{}, {}).verdict, Verdict::vacuous);
    History<Queues> history;
    for (std::uint64_t value = 1; value <= 12; ++value)
        history.push_back({.input = {Kind::push, value}});
    EXPECT_EQ(decide_model(Queues{}, history).verdict, Verdict::vacuous);
    history.push_back(popped(99, 1));
    const CheckOptions little{.states_max = 1000};
    EXPECT_EQ(decide_model(Queues{}, history, little).verdict, Verdict::budget_exhausted);
    const CheckOptions impatient{.give_up = [] { return true; }};
    EXPECT_EQ(decide_model(Queues{}, {pushed(1, 1)}, impatient).verdict, Verdict::budget_exhausted);
    // A hard partition does not hide a violation in another.
    history.push_back(popped(99, 2, 1));
    EXPECT_EQ(decide_model(Queues{}, history, little).verdict, Verdict::violation);
}

} // namespace model_test
} // namespace promtact::lin
