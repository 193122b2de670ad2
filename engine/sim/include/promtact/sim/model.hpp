// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Operations of your own for simulated clients, checked against a sequential model:
//
//     struct Counter {
//         static constexpr std::string_view name = "counter";
//         struct Input { std::string describe() const { return "increment"; } };
//         struct Output { int value; /* describe(), operator== */ };
//         using State = int;
//         Input generate(sim::Draw&) { return {}; }
//         sim::Access access(const Input&) const { return sim::Access::update; }
//         Output apply(State& state, const Input&) const { return {++state}; }
//     };
//     class MyNode : public sim::ModelNode<Counter, sim::Node<Message>> { /* on_operation() */ };
//     ... sim::model_protocol<MyNode>("my") ...
//
// docs/simulate/library.md has the optional members and a complete example.
#pragma once

#include <any>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <promtact/lin/model.hpp>
#include <promtact/sim/node.hpp>
#include <promtact/sim/workload_type.hpp>

namespace promtact::sim {

/// What an operation may do with the state: read, write or update.
using Access = lin::Access;

namespace detail {

lin::CheckOptions model_budget(std::size_t operations, const std::function<bool()>& give_up);
/// calls: those that the decision's indices refer to
HistoryReport model_report(const lin::ModelDecision& decision, std::span<const Call* const> calls);
/// model: its operations are the calls, and the updates among them have no output
HistoryReport final_reads_report(lin::detail::ErasedModel& model, std::span<const Call> calls);

/// How the operations of a model travel between a deployed node and its clients.
struct ModelCodec {
    std::string_view name{};
    std::any (*decode_input)(std::string_view) = nullptr;                   // empty if it is none
    std::optional<std::string> (*encode_output)(const std::any&) = nullptr; // likewise
};
Protocol with_codec(Protocol protocol, ModelCodec codec);

template <class Model>
ModelCodec codec_of() {
    using Input = typename Model::Input;
    using Output = typename Model::Output;
    if constexpr (requires {
                      Model::name;
                  } && Encoding<Input>::exists && Encoding<Output>::exists) {
        return {
            Model::name,
            [](std::string_view bytes) {
                std::optional<Input> input = Encoding<Input>::decode(bytes);
                return input ? std::any(*std::move(input)) : std::any();
            },
            [](const std::any& output) -> std::optional<std::string> {
                const auto* typed = std::any_cast<Output>(&output);
                if (typed == nullptr) return std::nullopt;
                return Encoding<Output>::encode(*typed);
            }};
    } else {
        return {};
    }
}

template <class Model>
class ModelRun final : public WorkloadRun {
    using Input = typename Model::Input;
    using Output = typename Model::Output;

  public:
    explicit ModelRun(Model model) : model_(model), generator_(std::move(model)) {}

    Invocation generate(Draw& draw) override {
        const Input input = generator_.generate(draw);
        return {
            .input = input,
            .text = input.describe(),
            .key = lin::detail::partition_of(model_, input),
            .observes = model_.access(input) != Access::write,
            .changes = model_.access(input) != Access::read};
    }
    [[nodiscard]] std::optional<std::string>
    describe(const std::any& /*input*/, const std::any& output) const override {
        const auto* typed = std::any_cast<Output>(&output);
        return typed == nullptr ? std::nullopt : std::optional<std::string>(typed->describe());
    }
    void observe([[maybe_unused]] const Call& call) override {
        if constexpr (requires { &Model::observe; }) {
            if (call.outcome == HistoryPhase::fail) return;
            const lin::ModelCall<Model> typed = typed_call(call);
            generator_.observe(call.client, typed.input, typed.output);
        }
    }
    HistoryReport
    check(std::span<const Call> calls, const std::function<bool()>& give_up) override {
        std::vector<const Call*> checked;
        std::vector<lin::ModelCall<Model>> history;
        for (const Call& call : calls) {
            if (call.outcome == HistoryPhase::fail) continue;
            checked.push_back(&call);
            history.push_back(typed_call(call));
        }
        lin::CheckOptions budget = model_budget(history.size(), give_up);
        if constexpr (requires { &Model::states_max; }) budget.states_max = model_.states_max;
        return model_report(lin::decide_model(model_, history, budget), checked);
    }
    HistoryReport check_final_reads(std::span<const Call> calls) override {
        std::vector<lin::ModelCall<Model>> history;
        for (const Call& call : calls) {
            history.push_back(typed_call(call));
            if (call.invocation.changes) history.back().output.reset();
        }
        lin::detail::TypedModel<Model> typed(model_, history);
        return final_reads_report(typed, calls);
    }

  private:
    static lin::ModelCall<Model> typed_call(const Call& call) {
        const auto* output = std::any_cast<Output>(&call.output);
        return {
            .input = std::any_cast<const Input&>(call.invocation.input),
            .output = output == nullptr ? std::nullopt : std::optional<Output>(*output),
            .begin = call.begin,
            .end = call.end};
    }

    const Model model_;
    Model generator_; // a copy, so that what it remembers cannot change the specification
};

} // namespace detail

/// The workload of a model, for NodeOptions::workloads. Each run starts with a copy of `model`.
template <class Model>
WorkloadType workload_of(Model model = {}) { // NOLINT(performance-unnecessary-value-param)
    if constexpr (requires { &Model::workload; }) {
        return model.workload();
    } else {
        const auto start = [model](const Workload&) {
            return std::make_unique<detail::ModelRun<Model>>(model);
        };
        return {
            .name = std::string(Model::name),
            .start = start,
            .origin = WorkloadType::Origin::model};
    }
}

/// A node that serves the operations of a model. Base is Node<Message> or ConnectedNode<Message>;
/// on_operation() takes the place of its on_request().
template <class M, class Base>
class ModelNode : public Base {
  public:
    using Model = M;
    using Input = typename Model::Input;
    using Output = typename Model::Output;

    /// Answer with reply() or reject(), now or from a later handler of any node. Of the request,
    /// only `client` and `id` have a meaning. Copy the input if you need it after this call.
    virtual void on_operation(const Request& request, const Input& input) = 0;

    void on_request(const Request& request) final {
        const auto* input = std::any_cast<Input>(this->input_of(request));
        if constexpr (requires { Model::input_for(request); }) {
            if (input == nullptr) return on_operation(request, Model::input_for(request));
        }
        if (input == nullptr) return this->check(false, "a ModelNode runs with model_protocol()");
        on_operation(request, *input);
    }

  protected:
    /// The operation took effect, with this result.
    void reply(const Request& request, Output output) {
        this->reply_with(request, std::move(output));
    }
};

/// node_protocol() for a ModelNode. Without NodeOptions::workloads, it runs that of N::Model.
template <class N, class... Arguments>
Protocol
model_protocol(const std::string& name, NodeOptions<N> options = {}, Arguments... arguments) {
    if (options.workloads.empty()) options.workloads.push_back(workload_of<typename N::Model>());
    return detail::with_codec(
        node_protocol<N>(name, options, std::move(arguments)...),
        detail::codec_of<typename N::Model>());
}

} // namespace promtact::sim
