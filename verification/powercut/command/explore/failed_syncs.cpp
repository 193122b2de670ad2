// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include <promtact/base/assert.hpp>
#include <promtact/posix/hash.hpp>

#include "explore/failed_syncs_internal.hpp"

namespace promtact::durability {
namespace {

struct DirtySync {
    std::uint64_t number = 0;
    std::uint64_t kind = 0;
    std::uint64_t neighbours = 0;
};

// Other operations around a sync hint at another place in the program.
std::uint64_t hash_of_neighbours(const posix::Model& model, posix::Index sync) {
    constexpr posix::Index reach = 3;
    const posix::Index end = std::min(model.size(), sync + reach + 1);
    std::uint64_t hash = 0;
    for (posix::Index index = sync - std::min(sync, reach); index < end; ++index)
        hash = posix::mixed({hash, model.facts(index).site});
    return hash;
}

std::vector<DirtySync> dirty_syncs(const posix::Model& model) {
    std::vector<DirtySync> syncs;
    // Whether a write has filled a page, which the next append then does not repair.
    std::map<posix::Inode, bool> dirty;
    std::uint64_t number = 0;
    std::uint64_t change = 0;
    for (posix::Index index = 0; index < model.size(); ++index) {
        const posix::Op& op = model.op(index);
        const posix::Facts& facts = model.facts(index);
        if (op.mutates()) change = facts.shape;
        if (op.call == posix::Call::write)
            dirty[op.inode] |= posix::whole_pages(op.offset + 1) <= op.offset + op.length;
        if (op.call != posix::Call::sync) continue;
        if (const auto file = dirty.extract(op.inode)) {
            const std::uint64_t kind =
                posix::mixed({facts.site, change, facts.acknowledged == 0, file.mapped()});
            syncs.push_back({number, kind, hash_of_neighbours(model, index)});
        }
        ++number;
    }
    return syncs;
}

} // namespace

SyncsToFail syncs_to_fail(const posix::Model& model, std::size_t kinds_max, std::uint64_t seed) {
    const std::vector<DirtySync> syncs = dirty_syncs(model);
    std::map<std::uint64_t, std::uint64_t> last_of_kind;
    std::map<std::uint64_t, std::uint64_t> alike;
    for (const DirtySync& sync : syncs) {
        last_of_kind[sync.kind] = sync.number;
        ++alike[sync.neighbours];
    }
    SyncsToFail order;
    std::set<std::uint64_t> kinds;
    std::set<std::uint64_t> neighbours;
    // A fixed stride could miss an error that is ignored periodically, so ties go by a hash.
    std::set<std::tuple<std::uint64_t, std::uint64_t, std::uint64_t>> by_rarity;
    for (const DirtySync& sync : syncs) {
        const bool new_neighbours = neighbours.insert(sync.neighbours).second;
        const bool new_kind = kinds.insert(sync.kind).second;
        if (new_kind && kinds.size() <= kinds_max) {
            order.first_of_kind.push_back(sync.number);
            continue;
        }
        std::uint64_t rarity = new_neighbours ? alike[sync.neighbours] : UINT64_MAX;
        if (new_kind || last_of_kind[sync.kind] == sync.number)
            rarity = std::min<std::uint64_t>(rarity, 2);
        by_rarity.emplace(rarity, posix::mixed({seed, sync.number}), sync.number);
    }
    for (const auto& [rarity, draw, number] : by_rarity)
        order.others.push_back(number);
    PROMTACT_ASSERT(order.first_of_kind.size() + order.others.size() == syncs.size());
    return order;
}

std::uint64_t syncs_before(const posix::Model& model, posix::Index point) {
    std::uint64_t syncs = 0;
    for (posix::Index index = 0; index < point; ++index)
        if (model.op(index).call == posix::Call::sync) ++syncs;
    return syncs;
}

} // namespace promtact::durability
