// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The recorder sees the sum of the stores between two calls, but SIGKILL or SIGBUS can come between
// any two of them. A checker that accepts their parts shows that the order does not matter. One
// that rejects a part shows nothing, because the program may never store in that order.
#include <algorithm>
#include <map>
#include <ranges>
#include <set>

#include <promtact/crash_model/blocks.hpp>
#include <promtact/crash_model/hash.hpp>

#include "tasks_internal.hpp"

namespace promtact::powercut {
namespace {

using crash_model::Index;

// Calls `visit` with the operation and the bytes of each aligned word that the stores change.
template <class Visit>
void visit_words(const SomeStores& stores, const crash_model::Tree& before, const Visit& visit) {
    constexpr std::uint64_t word_bytes = 8;
    for (Index index = stores.from; index < stores.to; ++index) {
        const crash_model::Op& op = stores.scenario->model.op(index);
        for (std::uint64_t at = 0; at < op.length; at += word_bytes) {
            const crash_model::Extent word{
                op.offset + at, std::min(word_bytes, op.length - at), &op.data[at]};
            if (!before[op.inode].content.holds(word)) visit(index, word);
        }
    }
}

// With the changed words from number `first` up to `end`.
crash_model::Image with_words(
    const SomeStores& stores, const crash_model::Image& before, std::uint64_t first,
    std::uint64_t end) {
    std::map<Index, crash_model::Extent> parts;
    std::uint64_t number = 0;
    visit_words(stores, before.tree, [&](Index index, const crash_model::Extent& word) {
        if (++number <= first || number > end) return;
        crash_model::Extent& part = parts.try_emplace(index, word).first->second;
        part.length = word.end() - part.offset;
    });
    crash_model::Image disk = before;
    for (const auto& [index, part] : parts)
        disk.tree.edit(stores.scenario->model.op(index).inode).content.put(part);
    return disk;
}

Result<bool> accepts_stores(
    Executor& executor, const Subject& subject, const SomeStores& stores, crash_model::Image disk) {
    const Scenario& scenario = *stores.scenario;
    const std::string lines = scenario.lines(stores.from);
    if (subject.files) return !subject.check_files(scenario, disk.tree, lines).failed();
    const Check check =
        lines.empty() && !subject.accepts_unused_disk ? Check::restart : Check::checker;
    ModelTrial trial(executor, std::move(disk), scenario.outside.layers.at(stores.from));
    PROMTACT_TRY_ASSIGN(
        const Outcome outcome, trial.test(check, scenario.run, lines, few_lines(subject.plan)));
    return !outcome.failed();
}

// The first and the latest of its kind stand for the others.
void add_stores(const SomeStores& stores, Lane lane, std::map<std::uint64_t, Group>& groups) {
    const crash_model::Model& model = stores.scenario->model;
    const crash_model::Facts& facts = model.facts(stores.from);
    const crash_model::Facts& next = model.facts(std::min(stores.to, model.size() - 1));
    const std::uint64_t site = crash_model::mixed({facts.site, next.site, next.caller});
    const std::uint64_t key = crash_model::mixed(
        {site, facts.shape, model.facts(stores.to - 1).shape, row_of(lane.history),
         static_cast<std::uint64_t>(lane.phase)});
    Group& group = groups.try_emplace(key, Group{lane, key, site, key, 0, 0, &model, stores.from})
                       .first->second;
    group.rank = crash_model::Classified::ordinary + 2;
    group.tasks.resize(group.total = std::min<std::uint64_t>(group.total + 1, 2));
    group.tasks.back() = stores;
}

} // namespace

std::vector<Group> stores_of(const Scenario& scenario) {
    const crash_model::Model& model = scenario.model;
    PROMTACT_ASSERT(model.first_error() == crash_model::never);
    if (std::ranges::none_of(model.recording().ops, &crash_model::Op::mapped)) return {};
    std::map<std::uint64_t, Group> by_key;
    crash_model::Tree tree = model.recording().start.tree;
    for (Index index = 0; index < model.size();) {
        const Index from = index;
        bool needs_blocks = false;
        for (; index < model.size() && model.op(index).mapped; tree.apply(model.op(index++)))
            needs_blocks = needs_blocks || crash_model::needs_blocks(tree, model.op(index));
        if (index == from) {
            tree.apply(model.op(index++));
            continue;
        }
        const Phase phase = scenario.phase_at(index);
        add_stores({&scenario, from, index}, {phase, Work::window}, by_key);
        if (needs_blocks)
            add_stores({&scenario, from, index}, {phase, Work::window, Hazard::full_disk}, by_key);
    }
    auto groups = std::ranges::to<std::vector>(std::views::values(by_key) | std::views::as_rvalue);
    std::ranges::stable_sort(groups, {}, &Group::op);
    return groups;
}

Result<bool>
accepts_any_order(Executor& executor, const Subject& subject, const SomeStores& stores) {
    const crash_model::Image before = stores.scenario->model.image({stores.from});
    std::uint64_t words = 0;
    visit_words(stores, before.tree, [&](Index, const crash_model::Extent&) { ++words; });
    std::set<std::pair<std::uint64_t, std::uint64_t>> parts{{0, 0}};
    for (const std::uint64_t split : {std::uint64_t{1}, words / 2, words - 1})
        if (split > 0 && split < words) parts.insert({{0, split}, {split, words}});
    for (const auto& [first, end] : parts) {
        Result<bool> accepted =
            accepts_stores(executor, subject, stores, with_words(stores, before, first, end));
        if (!accepted || !*accepted) return accepted;
    }
    return true;
}

} // namespace promtact::powercut
