// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The checker for a sequential model of your own. docs/simulate/library.md describes models.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <promtact/lin/check.hpp>

namespace promtact::lin {

/// What an operation may do with the state of a model.
enum class Access : std::uint8_t {
    read,   // its result depends on the state, which it never changes
    write,  // it changes the state, and its result says nothing about it
    update, // both
};

/// One operation. Leave out those that certainly had no effect.
template <class Model>
struct ModelCall {
    typename Model::Input input{};
    /// nullopt: unknown. It may take effect at any time after `begin`, or never.
    std::optional<typename Model::Output> output{};
    std::uint64_t begin = 0; // in any unit; it precedes the operations that begin after its `end`
    std::uint64_t end = 0;   // at least `begin`; ignored without an output
};

/// The verdict, and for a violation where the search got furthest. Indices are into the history.
struct ModelDecision {
    Verdict verdict = Verdict::linearizable;
    std::uint64_t partition = 0;      // that has the violation, or could not be decided
    std::size_t blocked = 0;          // no legal order gets past the end of this operation
    std::vector<std::size_t> order{}; // a legal order of the partition up to there
    std::string state{};              // after `order`; empty if the model does not describe states
    std::string expected{};           // the model's result for `blocked` there, if it has only one
    std::uint64_t states = 0;         // visited
};

namespace detail {

using StateId = std::uint32_t;

struct ModelOperation {
    std::uint64_t partition = 0;
    std::uint64_t begin = 0;
    std::uint64_t end = 0;
    bool answered = false;
    bool read_only = false;
};

/// A model and a history without their types, so that the search is compiled once.
class ErasedModel {
  public:
    virtual ~ErasedModel() = default;
    /// Forgets all states but the initial one, which is number 0.
    virtual void reset() = 0;
    /// Appends the states in which the operation can end; none if its result is illegal.
    virtual void step(StateId state, std::size_t operation, std::vector<StateId>& next) = 0;
    [[nodiscard]] virtual bool same_input(std::size_t a, std::size_t b) const = 0;
    virtual void explain(StateId state, ModelDecision& decision) const = 0;
};

ModelDecision decide_erased(
    ErasedModel& model, std::span<const ModelOperation> history, const CheckOptions& options);

// Optional members are found by name alone, so that a wrong signature does not compile.
template <class Model>
std::uint64_t partition_of(const Model& model, const typename Model::Input& input) {
    if constexpr (requires { &Model::partition; }) return model.partition(input);
    return 0;
}

template <class Model>
class TypedModel final : public ErasedModel {
    using State = typename Model::State;
    static constexpr bool deterministic = !requires { &Model::step; };

  public:
    TypedModel(const Model& model, std::span<const ModelCall<Model>> history)
        : model_(model), history_(history) {}

    void reset() override {
        numbers_.clear();
        states_.clear();
        if constexpr (requires { &Model::initial; }) {
            number(model_.initial());
        } else {
            number(State{});
        }
    }
    void step(StateId from, std::size_t operation, std::vector<StateId>& next) override {
        const ModelCall<Model>& call = history_[operation];
        if constexpr (deterministic) {
            State state = *states_[from];
            const typename Model::Output output = model_.apply(state, call.input);
            if (!call.output || output == *call.output) next.push_back(number(std::move(state)));
        } else {
            for (State& state : model_.step(*states_[from], call.input, call.output))
                next.push_back(number(std::move(state)));
        }
    }
    [[nodiscard]] bool same_input(std::size_t a, std::size_t b) const override {
        if constexpr (std::equality_comparable<typename Model::Input>)
            return history_[a].input == history_[b].input;
        return a == b;
    }
    void explain(StateId at, ModelDecision& decision) const override {
        State state = *states_[at];
        if constexpr (requires { &Model::describe; }) decision.state = model_.describe(state);
        if constexpr (deterministic)
            decision.expected = model_.apply(state, history_[decision.blocked].input).describe();
    }

  private:
    StateId number(State state) {
        const auto [at, added] =
            numbers_.try_emplace(std::move(state), static_cast<StateId>(states_.size()));
        if (added) states_.push_back(&at->first);
        return at->second;
    }

    const Model& model_;
    std::span<const ModelCall<Model>> history_;
    std::map<State, StateId> numbers_{};
    std::vector<const State*> states_{};
};

} // namespace detail

/// Whether the history is linearizable for the model. Each partition has the budget of `options`,
/// and keeps a copy of every distinct state that it visits. Requires: fewer than 2^31 operations
template <class Model>
ModelDecision decide_model(
    const Model& model, const std::vector<ModelCall<Model>>& history,
    const CheckOptions& options = {.states_max = 1'000'000}) {
    std::vector<detail::ModelOperation> operations;
    operations.reserve(history.size());
    for (const ModelCall<Model>& call : history) {
        operations.push_back(
            {.partition = detail::partition_of(model, call.input),
             .begin = call.begin,
             .end = call.end,
             .answered = call.output.has_value(),
             .read_only = model.access(call.input) == Access::read});
    }
    detail::TypedModel<Model> typed(model, history);
    return detail::decide_erased(typed, operations, options);
}

} // namespace promtact::lin
