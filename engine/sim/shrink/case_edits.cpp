// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <utility>

#include <promtact/base/choice.hpp>
#include <promtact/sim/run.hpp>

#include "case_edits_internal.hpp"

namespace promtact::sim {
namespace {

bool cuts_off(const Fault& cut, const engine::FateKey& key) {
    const bool from = std::ranges::contains(cut.a, key.from);
    if (cut.kind == FaultKind::link) return from && std::ranges::contains(cut.b, key.to);
    return from || std::ranges::contains(cut.a, key.to);
}

Case with_fates_named(const Protocol& protocol, const Case& run, DecisionKey naming) {
    class Recorder final : public engine::FateEditor, public EventSink {
      public:
        void on_event(const engine::Event&, std::string_view) override {}
        void on_send(Step step, std::uint64_t) override { now_ = step.value(); }
        void edit(const engine::FateKey& key, engine::Fate& fate) override {
            auto& [step, count] = places_[{key.from, key.to}];
            if (step != now_) count = 0;
            step = now_;
            const std::uint64_t position =
                by_index ? count++ : ChoicePosition::at(now_, count++).value;
            if (!fate.is_neutral()) book[{key.from, key.to, position}] = fate;
        }

        bool by_index = false; // then it is not the sink, and sees no step
        engine::FateBook book{};

      private:
        std::uint64_t now_ = 0;
        std::map<std::pair<NodeId, NodeId>, std::pair<std::uint64_t, std::uint32_t>> places_{};
    };
    Recorder recorder;
    recorder.by_index = naming == DecisionKey::index;
    EventSink* sink = recorder.by_index ? nullptr : &recorder;
    static_cast<void>(run_case(protocol, run, {.sink = sink, .editor = &recorder}));
    Case named = run;
    named.scenario.key = naming;
    named.fates = std::move(recorder.book);
    return named;
}

} // namespace

std::uint64_t step_of(const engine::FateKey& key) {
    return key.position / ChoicePosition::at(1, 0).value;
}

Case numbered(Case run) {
    keep_faults(run, [](const Fault&) { return true; });
    return run;
}

void keep_faults(Case& run, const std::function<bool(Fault&)>& keep) {
    std::vector<Fault> faults;
    std::vector<std::uint32_t> ids;
    for (std::size_t i = 0; i < run.scenario.faults.size(); ++i) {
        Fault fault = run.scenario.faults[i];
        if (!keep(fault)) continue;
        faults.push_back(std::move(fault));
        ids.push_back(run.fault_ids.empty() ? static_cast<std::uint32_t>(i) : run.fault_ids[i]);
    }
    run.scenario.faults = std::move(faults);
    run.fault_ids = std::move(ids);
}

Case truncated(Case run, Step last) {
    run.scenario.steps = last.value();
    std::erase_if(
        run.scenario.operations, [last](const Operation& one) { return one.start > last; });
    keep_faults(run, [last](const Fault& fault) { return fault.start <= last; });
    if (run.fates && run.scenario.key == DecisionKey::time_and_ordinal) {
        std::erase_if(
            *run.fates, [last](const auto& one) { return Step(step_of(one.first)) > last; });
    }
    return run;
}

void add_fault(Case& run, Fault fault) {
    run = numbered(std::move(run));
    const auto last = std::max_element(run.fault_ids.begin(), run.fault_ids.end());
    run.fault_ids.push_back(last == run.fault_ids.end() ? 0 : *last + 1);
    run.scenario.faults.push_back(std::move(fault));
}

Case without_node(const Case& all, NodeId node) {
    Case run = all;
    --run.scenario.nodes;
    const auto moved = [node](NodeId id) {
        return id > node && !scenario::is_role(id) ? NodeId(id.value() - 1) : id;
    };
    keep_faults(run, [&](Fault& fault) {
        const bool named = !fault.a.empty();
        const bool named_too = !fault.b.empty();
        for (auto* nodes : {&fault.a, &fault.b}) {
            std::erase(*nodes, node);
            std::transform(nodes->begin(), nodes->end(), nodes->begin(), moved);
        }
        return (!named || !fault.a.empty()) && (!named_too || !fault.b.empty());
    });
    std::erase_if(run.scenario.operations, [&](Operation& operation) {
        const bool named = !operation.nodes.empty();
        std::erase(operation.nodes, node);
        std::ranges::transform(operation.nodes, operation.nodes.begin(), moved);
        return named && operation.nodes.empty();
    });
    if (!all.fates) return run;
    run.fates->clear();
    for (const auto& [key, fate] : *all.fates) {
        if (key.from == node || key.to == node) continue;
        run.fates->insert(
            {{.from = moved(key.from), .to = moved(key.to), .position = key.position}, fate});
    }
    return run;
}

Case with_fates_by_time(const Protocol& protocol, const Case& run) {
    return with_fates_named(protocol, run, DecisionKey::time_and_ordinal);
}

Case with_fates_by_index(const Protocol& protocol, const Case& run) {
    return with_fates_named(protocol, run, DecisionKey::index);
}

std::vector<Fault> cuts_for_losses(const Case& run) {
    if (!run.fates || run.scenario.key != DecisionKey::time_and_ordinal) return {};
    std::vector<std::pair<std::size_t, Fault>> cuts; // with how many losses they explain
    const auto add = [&](Fault cut) {
        std::vector<std::uint64_t> steps;
        for (const auto& [key, fate] : *run.fates)
            if (fate.is_lost() && cuts_off(cut, key)) steps.push_back(step_of(key));
        std::sort(steps.begin(), steps.end());
        for (std::size_t length = steps.size(); length >= 2; length = length * 2 / 3) {
            for (std::size_t first = 0; first + length <= steps.size(); ++first) {
                cut.start = Step(steps[first]);
                cut.end = Step(steps[first + length - 1] + 1);
                cuts.emplace_back(length, cut);
            }
        }
    };
    for (std::uint32_t a = 1; a <= run.scenario.nodes; ++a) {
        add({.kind = FaultKind::isolate, .a = {NodeId(a)}});
        for (std::uint32_t b = 1; b <= run.scenario.nodes; ++b)
            if (a != b) add({.kind = FaultKind::link, .a = {NodeId(a)}, .b = {NodeId(b)}});
    }
    std::stable_sort(
        cuts.begin(), cuts.end(), [](const auto& a, const auto& b) { return a.first > b.first; });
    std::vector<Fault> sorted;
    sorted.reserve(cuts.size());
    for (auto& [length, cut] : cuts)
        sorted.push_back(std::move(cut));
    return sorted;
}

Case with_cut(const Case& run, const Fault& cut) {
    Case joined = run;
    std::erase_if(*joined.fates, [&cut](const auto& named) {
        const auto& [key, fate] = named;
        return fate.is_lost() && cuts_off(cut, key) && cut.active(Step(step_of(key)));
    });
    add_fault(joined, cut);
    return joined;
}

} // namespace promtact::sim
