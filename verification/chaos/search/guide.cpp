// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <ranges>
#include <utility>

#include <promtact/base/text.hpp>

#include "guide_internal.hpp"

namespace promtact::chaos {
namespace {

// The first two go before all others, which share the episodes as in `pool_shares`.
enum Pool : std::uint8_t { new_group, new_call, general, steady_call, caused_call, log_line };
constexpr std::array<std::uint64_t, 6> pool_shares{0, 0, 6, 8, 4, 1};

Prelude pick_prelude(const Occasion& occasion, const std::vector<Kind>& kinds, Dice& dice) {
    std::vector<std::uint64_t> weights;
    weights.reserve(occasion.preludes.size());
    for (const Prelude& one : occasion.preludes)
        weights.push_back(kinds[one.fault.kind].weight * (1 + last_level - one.fault.level));
    return occasion.preludes[dice.pick(weights)];
}

bool can_share_run(const ScenarioFile& file, const Kind& first, const Kind& other) {
    return first.is_sharp() || is_survivable(file, {first.sample, other.sample});
}

// The 3 ways to take a node out: its process ends, it is paused, or it is cut off.
Effect outage_of(const Kind& kind) {
    return std::max(kind.effect, Effect::stop);
}

// The main role's leader if that is reported, and every member of which that says nothing.
std::vector<NodeId> possible_leaders(const Plan& plan, const Position& main) {
    const std::vector<std::uint32_t> members = members_of(plan);
    std::vector<NodeId> nodes;
    if (!plan.cluster.outage_max || members.size() < 2) return nodes;
    if (main.led) nodes.push_back(scenario::role_leader);
    for (const std::uint32_t member : members) {
        if (!main.led || std::ranges::count(main.nodes, NodeId(member)) == 0)
            nodes.emplace_back(member);
    }
    return nodes;
}

// By their weights alone, the rarest kinds would wait for about 70 episodes. So every other
// episode catches up on those that have not fired.
std::size_t next_kind(
    const std::vector<double>& due, const std::vector<std::size_t>& waiting, bool catches_up) {
    const auto order = [&](std::size_t kind) {
        return std::pair(catches_up ? SIZE_MAX - waiting[kind] : 0, due[kind]);
    };
    return std::ranges::min(std::views::iota(std::size_t{0}, due.size()), {}, order);
}

} // namespace

std::uint64_t failover_length_ns(const Cluster& cluster) {
    PROMTACT_ASSERT(cluster.outage_max);
    const auto length = *cluster.outage_max * 9 / 8 + cluster.client_timeout;
    return whole_ms(static_cast<std::uint64_t>(length.count()));
}

Guide::Guide(const ScenarioFile& file, const std::vector<Kind>& kinds, const SearchOptions& options)
    : file_(file), kinds_(kinds), options_(options), positions_(positions_of(file.plan())),
      seen_(file.plan(), kinds, positions_),
      meter_(file.load_steps() * file.plan().scenario.tick_ns), variations_(file),
      uniform_(is_uniform(file, options.kinds)),
      persists_(file.plan().cluster.disk || file.has_own_data()),
      unforced_(possible_leaders(file.plan(), positions_[0])) {
    // Some kinds can never fire, such as a reset of servers that use UDP.
    constexpr std::size_t extra_turns = 3;
    for (const Kind& one : kinds)
        extra_turns_.push_back(one.listed || uniform_ ? 0 : extra_turns);
}

bool Guide::can_hit(const FaultChoice& choice, bool on_event) const {
    const Kind& kind = kinds_[choice.kind];
    const Position& position = positions_[choice.position];
    if (on_event && kind.sample.is_action() &&
        std::ranges::count(kinds_, Effect::pause, &Kind::effect) == 0)
        return false;
    if (const auto& detail = kind.sample.detail;
        detail && std::holds_alternative<PortFault>(*detail)) {
        if (!seen_.ports.contains(position.group) || seen_.ports.at(position.group).empty())
            return false;
    }
    if (choice.relation != Relation::peers && position.rank != Rank::all) return true;
    return position.nodes.size() > 1 && kind.takes_node_out() && !kind.hits_one_node() &&
           kind.sample.fault.b.empty() && (persists_ || !kind.ends_process());
}

bool Guide::can_follow(const Episode& episode, const FaultChoice& second) const {
    const Kind& first = kinds_[episode.first.kind];
    const Kind& kind = kinds_[second.kind];
    const bool on_all = positions_[episode.first.position].rank == Rank::all;
    const bool same = second.relation == Relation::same || on_all || positions_.size() == 1;
    if (!can_hit(second, true) || kind.sample.once || !can_share_run(file_, first, kind))
        return false;
    if (second.relation != Relation::position && (first.effect == Effect::quiet || on_all))
        return false;
    if (!persists_ && kind.ends_process() && !same) {
        if (first.ends_process() || episode.prelude || !episode.seconds.empty()) return false;
    }
    if (!second.during) return true;
    if (first.is_instant() || (first.sample.is_action() && kind.sample.is_action())) return false;
    // A node that does not run notices nothing, unless only one of its threads is held.
    const bool held =
        first.effect == Effect::pause && episode.first.variant && !episode.moment->name.empty();
    return !same || held || (first.effect > Effect::pause && second.kind != episode.first.kind);
}

// A role without files or a leader has few moments. It still gets half of an equal share of each
// way to take a node out.
bool Guide::is_neglected(std::size_t group, const Kind& kind) const {
    if (!kind.takes_node_out()) return false;
    if (group == 0) {
        return std::ranges::none_of(
            outages_, [](const auto& way) { return way.second.contains(0); });
    }
    const auto way = outages_.find(outage_of(kind));
    if (way == outages_.end() || !way->second.contains(group)) return true;
    std::size_t total = 0;
    for (const auto& [other, count] : way->second)
        total += count;
    return 2 * (positions_.back().group + 1) * way->second.at(group) < total;
}

// The moments and positions among which the next fault of a kind is chosen.
std::vector<Episode>
Guide::openings(std::size_t kind, std::size_t room, bool early, Dice& dice) const {
    const Kind& one = kinds_[kind];
    std::array<std::vector<Episode>, pool_shares.size()> pools;
    // A short test has ended before most events come.
    const bool hurried = file_.test_steps() && *file_.test_steps() * file_.plan().scenario.tick_ns <
                                                   meter_.pace().length_ns(first_long_level + 1);
    for (const auto& [key, moment] : seen_.moments) {
        if (hurried && moment.on) continue;
        const bool observed = !moment.name.empty();
        const bool logged = observed && moment.on->kind == EventKind::log;
        if (observed && (!options_.feedback || one.sample.form == ItemForm::call)) continue;
        if ((observed && moment.sightings < 2) || (logged && moment.at_startup)) continue;
        for (const auto& [position, occasion] : moment.positions) {
            Episode episode{
                .moment = &moment,
                .period_ns = occasion.period_ns.value_or(0),
                .first = {kind, position}};
            if (!can_hit(episode.first, moment.on.has_value())) continue;
            // An event that seldom comes by itself needs the whole run, or a fault.
            const bool rare = episode.period_ns > meter_.pace().run_ns / 2;
            const bool comes = occasion.period_ns && occasion.value_bytes <= value_bytes_;
            const bool needs_load = comes && occasion.value_bytes > 0;
            if (!comes || (rare && !(early && (needs_load || dice.one_in(2))))) {
                if (occasion.preludes.empty() || (room < 2 && !(observed && early))) continue;
                episode.prelude = pick_prelude(occasion, kinds_, dice);
                const Kind& before = kinds_[episode.prelude->fault.kind];
                if (one.effect == Effect::packets || one.effect == Effect::quiet) continue;
                if (!persists_ && one.ends_process() && before.ends_process()) continue;
                if (!can_share_run(file_, one, before)) continue;
            } else if (!observed && moment.on && one.effect != Effect::power) {
                continue; // only a cut undoes a write
            }
            Pool pool = !observed         ? general
                        : logged          ? log_line
                        : episode.prelude ? caused_call
                                          : steady_call;
            if (observed && !logged && !tried_moments_.contains(moment.id)) pool = new_call;
            // Only some runs write enough for it, so each of those begins with such a call.
            if (needs_load && early && !logged && !episode.prelude) pool = new_call;
            if (!moment.on && is_neglected(positions_[position].group, one)) pool = new_group;
            pools[pool].push_back(std::move(episode));
        }
    }
    if (!pools[new_group].empty()) return pools[new_group];
    if (!pools[new_call].empty())
        return pools[one.is_sharp() && !dice.one_in(4) ? new_call : general];
    std::vector<std::uint64_t> shares(pool_shares.begin(), pool_shares.end());
    for (const Pool pool : {steady_call, caused_call, log_line})
        if (pools[pool].empty() || (pool != steady_call && !one.is_sharp())) shares[pool] = 0;
    return pools[dice.pick(shares)];
}

// Of any kind, on the same node, its peers or any position.
std::optional<FaultChoice>
Guide::draw_second(const Episode& episode, bool during, Dice& dice) const {
    constexpr int draws_max = 24; // nothing at all can come during some faults
    std::vector<std::uint64_t> weights(kinds_.size());
    std::ranges::transform(kinds_, weights.begin(), &Kind::weight);
    for (int draws = 0; draws < draws_max; ++draws) {
        FaultChoice one{
            dice.pick(weights),
            episode.first.position,
            dice.below(first_long_level + 2),
            dice.one_in(2),
            static_cast<Relation>(dice.below(3)),
            during};
        if (one.relation == Relation::position) one.position = dice.below(positions_.size());
        if (kinds_[one.kind].is_instant()) one.level = 0;
        if (can_follow(episode, one)) return one;
    }
    return std::nullopt;
}

void Guide::add_seconds(Episode& episode, std::size_t room, Dice& dice) const {
    for (const bool during : {true, false}) {
        if (episode.faults() >= room || dice.one_in(2)) continue;
        if (const auto second = draw_second(episode, during, dice))
            episode.seconds.push_back(*second);
    }
}

// A replica may keep a part of a message from a broken connection, and harm others with it only
// once it leads or follows another node.
void Guide::add_failover(Episode& episode, Dice& dice) const {
    std::vector<std::uint64_t> weights;
    weights.reserve(kinds_.size());
    for (const Kind& one : kinds_)
        weights.push_back(one.keeps_node_away() ? one.weight : 0);
    if (std::ranges::max(weights) == 0) return;
    const FaultChoice failover{
        .kind = dice.pick(weights), .level = first_long_level + 1, .during = dice.one_in(2)};
    if (can_follow(episode, failover)) episode.seconds.push_back(failover);
}

// The baseline against which choose() is measured.
std::optional<Episode> Guide::draw_uniformly(std::size_t room, Dice& dice) const {
    Episode episode{
        .moment = &seen_.moments.at(""),
        .first = {dice.below(kinds_.size()), dice.below(positions_.size()), 0, dice.one_in(2)}};
    if (!can_hit(episode.first, false)) return std::nullopt;
    if (!kinds_[episode.first.kind].is_instant()) episode.first.level = dice.below(1 + last_level);
    add_seconds(episode, room, dice);
    return episode;
}

// `room`: how many faults it may have. `early`: it is the first of its run.
std::optional<Episode>
Guide::choose(std::size_t kind, std::size_t room, bool early, Dice& dice) const {
    const Kind& one = kinds_[kind];
    const std::vector<Episode> all = openings(kind, room, early, dice);
    if (all.empty()) return std::nullopt;
    std::vector<std::uint64_t> weights(all.size());
    std::ranges::transform(all, weights.begin(), [&](const Episode& opening) {
        // Only a cut of all nodes at once leaves no replica to repair the others.
        const Position& position = positions_[opening.first.position];
        return (one.effect == Effect::power && position.rank == Rank::all ? positions_[0]
                                                                          : position)
            .weight;
    });
    Episode episode = all[dice.pick(weights)];
    FaultChoice& first = episode.first;
    const bool calls = one.sample.form == ItemForm::call;
    // Nothing happens while the only node is down.
    const bool brief = one.is_instant() || (one.ends_process() && positions_.size() == 1
                                                ? !dice.one_in(8)
                                                : one.takes_node_out() && dice.one_in(5));
    first.level = brief ? dice.below(first_long_level)
                        : first_long_level + dice.below(1 + last_level - first_long_level);
    if (one.effect == Effect::packets || positions_[first.position].rank == Rank::all || calls)
        first.level = std::min(first.level, first_long_level + (one.takes_node_out() ? 0 : 1));
    if (one.is_instant()) first.level = 0;
    first.variant = dice.one_in(2);
    if (!episode.moment->name.empty()) {
        episode.side =
            static_cast<CallSide>(dice.below(one.effect == Effect::power || brief ? 3 : 2));
    }
    if (one.sample.fault.kind == FaultKind::reset && episode.faults() < room && !dice.one_in(3))
        add_failover(episode, dice);
    if (episode.seconds.empty()) add_seconds(episode, room, dice);
    const auto quiet = std::ranges::find(kinds_, Effect::quiet, &Kind::effect);
    if (quiet != kinds_.end() && one.takes_node_out() && dice.one_in(episode.prelude ? 3 : 6))
        episode.quiet = static_cast<std::size_t>(quiet - kinds_.begin());
    // A race needs several tries, and a brief fault leaves the time for them.
    if (brief && episode.faults() == 1 && !one.hits_one_node()) episode.times = 3;
    return episode;
}

// The first episode of a run is compressed until it fits.
bool Guide::append(Proposal& proposal, const Episode& episode, std::uint64_t step, Dice& dice) {
    std::vector<Item> items;
    for (Pace pace = meter_.pace();;
         pace = {pace.reaction_ns * 3 / 4, pace.recovery_ns * 3 / 4, pace.run_ns * 3 / 4}) {
        items = proposal.items;
        lay_out({file_, kinds_, positions_, seen_, pace, dice}, episode, step, items);
        if (file_.fits(items.back().slot_end)) break;
        if (!proposal.items.empty() || pace.run_ns == 0) return false;
    }
    if (!is_survivable(file_, items) || !file_.accepts(items)) return false;
    const Kind& kind = kinds_[episode.first.kind];
    turns_[episode.first.kind] += 1 / static_cast<double>(kind.weight);
    if (extra_turns_[episode.first.kind] > 0) --extra_turns_[episode.first.kind];
    tried_moments_.insert(episode.moment->id);
    if (kind.takes_node_out())
        ++outages_[outage_of(kind)][positions_[episode.first.position].group];
    proposal.items = std::move(items);
    return true;
}

// A cluster that only waits for its leader keeps any limit that is longer than the faults.
void Guide::force_failover(Proposal& proposal, std::uint64_t step, Dice& dice) {
    const auto kind = std::ranges::find_if(kinds_, &Kind::keeps_node_away);
    if (unforced_.empty() || kind == kinds_.end()) return;
    const Plan& plan = file_.plan();
    const Pace pace = meter_.pace();
    const FaultChoice choice{static_cast<std::size_t>(kind - kinds_.begin()), 0, last_level};
    Item item = draw_item({file_, kinds_, positions_, seen_, pace, dice}, choice, {unforced_[0]});
    item.process.clear();
    item.fault.start = Step(step);
    item.timing.name = file_.unused_name({});
    item.timing.length_ns = failover_length_ns(plan.cluster);
    item.slot_begin = step;
    item.slot_end = step + 1 + (item.timing.length_ns + pace.recovery_ns) / plan.scenario.tick_ns;
    if (!file_.fits(item.slot_end) || !is_survivable(file_, {item}) || !file_.accepts({item}))
        return;
    proposal.items.push_back(std::move(item));
    unforced_.erase(unforced_.begin());
}

// Some bugs need maintenance beside a fault, and it hides others, so half of the runs have each.
void Guide::add_maintenance(Proposal& proposal, Dice& dice) const {
    const std::uint64_t steps = file_.load_steps();
    for (std::size_t kind = 0; kind < kinds_.size(); ++kind) {
        const Item& sample = kinds_[kind].sample;
        if (sample.form != ItemForm::call || sample.once || dice.one_in(2)) continue;
        for (std::size_t position = 0;
             position < std::min<std::size_t>(positions_[0].nodes.size(), 2); ++position) {
            Item& call = proposal.items.emplace_back(draw_item(
                {file_, kinds_, positions_, seen_, {}, dice}, {kind, position},
                positions_[position].draw(dice)));
            call.fault.start = Step(steps * dice.scale(8, 24) / 100);
            call.every = 1 + steps * dice.scale(5, 24) / 100;
            if (!file_.accepts(proposal.items)) proposal.items.pop_back();
        }
    }
}

Proposal Guide::propose(std::uint64_t seed) {
    if (options_.faults == 0) return {};
    Dice dice(seed, 0);
    while (turns_.size() < kinds_.size()) {
        turns_.push_back(
            static_cast<double>(1 + dice.below(100)) /
            static_cast<double>(100 * kinds_[turns_.size()].weight));
    }
    // A log rotation or a compaction comes only after a long stretch of work.
    const bool calm = options_.feedback && proposed_ % 8 == 1;
    Proposal proposal{.strategy = calm ? SearchStrategy::calm : SearchStrategy::drawn};
    Dice other_dice(seed, 1);
    proposal.variation = variations_.draw(proposed_, other_dice);
    value_bytes_ = proposal.variation.value_bytes();
    const std::uint64_t steps = file_.load_steps();
    const std::uint64_t begin = file_.plan().scenario.workload.value_or(Workload{}).start.value();
    std::uint64_t step = begin + (steps - begin) * (calm ? 70 : dice.scale(10, 40)) / 100;
    std::uint64_t test_end = file_.test_steps().value_or(UINT64_MAX);
    // Once large values are known to work, one run shows what a server does by itself when it has
    // taken many. That may need 4 times the file's run, and only one episode follows.
    if (options_.feedback && Variations::fills(proposed_) && variations_.pads() &&
        !std::exchange(filled_calmly_, true)) {
        proposal.strategy = SearchStrategy::calm;
        for (int rounds = 1; rounds <= 4 && file_.fits(step + 2 * steps); ++rounds)
            step += steps;
        test_end = step;
    }
    if (file_.test_steps()) {
        const std::uint64_t percent = dice.below(76);
        step = file_.contact_step(percent);
        // The file's own faults and actions keep their times from the first request.
        if (file_.schedule().items.empty() && file_.actions().empty()) {
            proposal.test_percent = percent;
            test_end -= std::min(test_end, std::exchange(step, 0));
        }
    }
    force_failover(proposal, step, dice);
    if (!proposal.items.empty()) step = proposal.items.back().slot_end;
    std::vector<double> due = turns_;
    std::vector<std::size_t> waiting = extra_turns_;
    std::vector<std::string> targets;
    for (std::size_t used = proposal.items.size(), refused = 0, turn = 0;
         used < options_.faults && refused < 4 * kinds_.size();) {
        const std::size_t kind = next_kind(due, waiting, turn++ % 2 == 1);
        waiting[kind] = 0;
        due[kind] += 1 / static_cast<double>(kinds_[kind].weight);
        const std::size_t room = options_.faults - used;
        const std::optional<Episode> episode =
            uniform_ ? draw_uniformly(room, dice) : choose(kind, room, used == 0, dice);
        if (!episode || !append(proposal, *episode, step, dice)) {
            ++refused;
            continue;
        }
        used += episode->faults();
        step = proposal.items.back().slot_end + dice.below(1 + steps / options_.faults / 2);
        const std::string& target = episode->moment->name;
        if (!target.empty() && !std::ranges::contains(targets, target)) targets.push_back(target);
        if (step >= test_end) break;
        if (!file_.fits(step + meter_.pace().length_ns(4) / file_.plan().scenario.tick_ns)) break;
    }
    add_maintenance(proposal, dice);
    if (proposed_++ > 0) proposal.origin = "earlier runs";
    if (targets.empty()) return proposal;
    if (proposal.strategy != SearchStrategy::calm) proposal.strategy = SearchStrategy::aimed;
    proposal.origin = "earlier runs, aimed at " + strings::joined(targets);
    return proposal;
}

std::uint64_t Guide::learn(
    const Proposal& proposal, std::span<const ItemOutcome> outcomes, const Report& report) {
    meter_.learn(report);
    for (const auto& [item, outcome] : std::views::zip(proposal.items, outcomes))
        if (item.choice && outcome.fired) extra_turns_[item.choice->kind] = 0;
    return seen_.learn(proposal.items, outcomes, report, proposal.variation.value_bytes());
}

} // namespace promtact::chaos
