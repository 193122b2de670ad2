// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A missing sync does the most harm when it has been missing the longest. One state for each kind
// of operation therefore finds most of them, however many groups the recording has.
#include <algorithm>
#include <functional>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include <promtact/crash_model/candidates.hpp>
#include <promtact/crash_model/hash.hpp>

namespace promtact::crash_model {
namespace {

struct Overtaken {
    Candidate candidate{};
    Index by = 0;
};

bool is_idle(const Model& model, Index index) {
    const Facts& facts = model.facts(index);
    return model.op(index).call == Call::write && !facts.resizes &&
           facts.changed_from == facts.changed_to;
}

// Real file systems lose renames most readily: syncing a new file usually saves its name, and a
// file that comes back is mostly harmless.
std::uint8_t urgency_of(const Op& op) {
    if (op.to_directory != 0 || op.call == Call::link) return 0;
    if (op.changes_data()) return 1;
    return op.call == Call::create ? 2 : 3;
}

void visit_urgent(
    const Model& model, const Candidate& candidate, std::uint64_t group, std::uint8_t urgency,
    const std::function<void(const Classified&)>& visit) {
    const std::uint64_t shape = model.facts(candidate.op).shape;
    visit({candidate, group, mixed({static_cast<std::uint64_t>(Variant::one), shape}), 0, urgency});
}

// A file gets its name before its last write is durable. The harm ends with the next sync, which
// may follow at once.
void enumerate_published(
    const Model& model, Index first, const std::function<void(const Classified&)>& visit) {
    std::unordered_map<Inode, Index> last_write;
    std::unordered_set<std::uint64_t> seen;
    for (Index index = 0; index < model.size(); ++index) {
        const Op& op = model.op(index);
        if (op.call == Call::write && !is_idle(model, index)) last_write[op.inode] = index;
        if (index < first || urgency_of(op) != 0) continue;
        const auto write = last_write.find(op.inode);
        if (write == last_write.end() || !model.pending(write->second, index + 1)) continue;
        const Facts& facts = model.facts(index);
        const std::uint64_t group =
            mixed({facts.site, facts.caller, facts.acknowledged == 0, true});
        if (seen.insert(group).second)
            visit_urgent(model, {index + 1, write->second, Variant::one}, group, 1, visit);
    }
}

} // namespace

void enumerate_overtaken(
    const Model& model, Index first, const std::function<void(const Classified&)>& visit) {
    // For each point: the acknowledgements and syncs before it, and the last event's point.
    std::vector<Index> passed(model.size() + 1);
    std::vector<Index> settled(model.size() + 1);
    for (Index index = 0; index < model.size(); ++index) {
        const Op& op = model.op(index);
        const bool line = op.call == Call::acknowledge;
        passed[index + 1] = passed[index] + (line || op.syncs() ? 1 : 0);
        settled[index + 1] = line || op.mutates() ? index + 1 : settled[index];
    }
    std::vector<Overtaken> worst;
    std::unordered_map<std::uint64_t, std::size_t> by_site;
    for (Index index = 0; index < model.size(); ++index) {
        const Facts& facts = model.facts(index);
        const Index until = std::min(facts.durable_at, model.size());
        const Index point = settled[until];
        if (point <= first || is_idle(model, index) || !model.pending(index, point)) continue;
        const Overtaken one{{point, index, Variant::one}, passed[until] - passed[index]};
        if (one.by == 0 || point == index + 1) continue;
        const auto [entry, fresh] =
            by_site.try_emplace(mixed({facts.site, facts.caller}), worst.size());
        if (fresh) worst.push_back(one);
        if (one.by > worst[entry->second].by) worst[entry->second] = one;
    }
    std::ranges::stable_sort(worst, std::greater(), &Overtaken::by);
    for (const Overtaken& one : worst) {
        const Index op = one.candidate.op;
        // Recordings share their groups, and one with nothing to lose must not stand for another.
        const bool early = model.acknowledged(one.candidate.point) == 0;
        const std::uint64_t group = mixed({model.facts(op).site, model.facts(op).caller, early});
        visit_urgent(model, one.candidate, group, urgency_of(model.op(op)), visit);
    }
    enumerate_published(model, first, visit);
}

} // namespace promtact::crash_model
