// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "bounds.hpp"

#include <algorithm>
#include <array>
#include <utility>
#include <variant>

#include <promtact/base/assert.hpp>
#include <promtact/engine/duration.hpp>

#include "ghost_internal.hpp"
#include "quorums.hpp"

namespace promtact::raft_sim {
namespace {

/// How much later a message is by it, at most, in steps.
std::uint64_t lateness(const Fault& fault, std::uint64_t tick_ns) noexcept {
    if (const auto* delay = std::get_if<DelayParams>(&fault.params))
        return engine::in_steps(delay->base, tick_ns) + engine::in_steps(delay->jitter, tick_ns);
    const auto* reorder = std::get_if<ReorderParams>(&fault.params);
    return reorder != nullptr ? engine::in_steps(reorder->hold, tick_ns) : 0;
}

/// Whether both strike some message when the first of them begins.
bool meet(const Fault& first, const Fault& other) {
    const auto overlap = [](const std::vector<NodeId>& one, const std::vector<NodeId>& two) {
        return one.empty() || two.empty() || // everybody
               std::find_first_of(one.begin(), one.end(), two.begin(), two.end()) != one.end();
    };
    return other.active(first.start) && overlap(first.a, other.a) && overlap(first.b, other.b);
}

/// The longest way of a message that is neither lost nor held, in steps: ever, or once faults have
/// ended.
enum class During : std::uint8_t { faults, calm };
std::uint64_t longest_way(const engine::RunConfig& config, During when = During::faults) {
    std::vector<const Fault*> delays;
    for (const Fault& fault : config.faults) {
        const bool counts = when == During::faults || fault.end == end_of_run;
        if (counts && lateness(fault, config.tick_ns) > 0) delays.push_back(&fault);
    }
    std::uint64_t longest = 0;
    for (const Fault& last : config.faults) { // of those that make it late
        std::uint64_t way = 0;
        for (const Fault* fault : delays)
            if (meet(last, *fault)) way += lateness(*fault, config.tick_ns);
        longest = std::max(longest, way);
    }
    return config.max_delay.value + longest;
}

/// The time that a healthy disk may take for one batch. On the WAL, `sync_ticks_max` covers one
/// write and its sync, and a new term and a new segment each add as much again.
std::uint64_t batch_ticks(const Settings& settings) {
    return settings.sync_ticks_max * (settings.wal ? 3 : 1);
}

/// Whether a leader keeps its place when nothing is wrong but what lasts for the whole run.
bool is_calm(const engine::RunConfig& config, const Settings& settings) {
    const raft::Options& options = settings.raft;
    if (options.stall_ticks > 0 && batch_ticks(settings) >= options.stall_ticks) return false;
    const bool disturbed = std::ranges::any_of(config.faults, [](const Fault& fault) {
        return fault.end == end_of_run && fault.kind != FaultKind::restart;
    });
    return !disturbed && config.drop <= Permille(20).to_ppm() &&
           2 * (longest_way(config) + options.heartbeat_ticks) < options.election_ticks;
}

/// Whether the node begins anew once the fault is over.
bool starts_after(const engine::RunConfig& config, NodeId node, const Fault& fault) {
    return std::any_of(config.faults.begin(), config.faults.end(), [&](const Fault& other) {
        const bool restarts = other.kind == FaultKind::restart && other.start >= fault.end;
        const bool returns =
            other.kind == FaultKind::crash && other.end >= fault.end && other.end != end_of_run;
        return (restarts || returns) && std::ranges::contains(other.a, node);
    });
}

/// An error of its disk stops a member for good: progress is owed when all of them start again.
bool all_start_again(const engine::RunConfig& config) {
    return std::all_of(config.faults.begin(), config.faults.end(), [&config](const Fault& fault) {
        if (damages(fault)) return true; // see has_failed()
        if (!fails(fault) || fault.end == end_of_run) return true;
        return std::ranges::all_of(
            fault.a, [&](NodeId node) { return starts_after(config, node, fault); });
    });
}

/// What may wait for members that were paused so far: whoever leads or wants to goes on asking
/// them.
std::uint64_t kept_for_paused(const engine::RunConfig& config, Step now, std::size_t nodes) {
    constexpr std::uint64_t each_step = 2; // from one member; some of it is copies
    std::uint64_t kept = 0;
    for (const Fault& fault : config.faults) {
        if (fault.kind != FaultKind::pause || fault.start >= now) continue;
        kept += each_step * fault.a.size() * nodes * (std::min(fault.end, now) - fault.start);
    }
    return kept;
}

/// A member that detects corruption which it cannot repair stops, and counts as lost for good.
bool has_failed(const Member& member, const Settings& settings) {
    return member.core().fault() == raft::Fault::storage &&
           settings.corrupted.contains(member.core().id());
}

} // namespace

/// A change that is under way may need somebody who is gone, and nobody can take it back then.
bool is_quorum_in(const engine::HealedCore& core, const Cluster& cluster) {
    const auto present = [&](raft::NodeId voter) {
        const NodeId id(static_cast<std::uint32_t>(voter));
        return core.contains(id) && !has_failed(cluster.at(id), cluster.settings());
    };
    const auto intact = [&](raft::NodeId voter) {
        return present(voter) && !cluster.members()[voter - 1].core().possible_loss();
    };
    const auto elects = [&](const std::vector<raft::NodeId>& voters) {
        return is_majority(voters, intact) || std::ranges::all_of(voters, present);
    };
    const auto decides = [&](const raft::Configuration& configuration) {
        return elects(configuration.voters) && elects(configuration.outgoing);
    };
    const raft::Index committed = cluster.ghost().configuration_index();
    return decides(cluster.ghost().configuration()) &&
           std::all_of(core.nodes.begin(), core.nodes.end(), [&](NodeId id) {
               const raft::Core& member = cluster.at(id).core();
               return member.configuration_index() <= committed || decides(member.configuration());
           });
}

bool Bounds::is_timely(const Settings& settings, const engine::RunConfig& config) {
    const raft::Options& options = settings.raft;
    const std::uint64_t disk = batch_ticks(settings);
    return longest_way(config, During::calm) <= options.election_ticks &&
           disk <= std::uint64_t{4} * options.election_ticks &&
           (options.stall_ticks == 0 || disk <= std::uint64_t{2} * options.stall_ticks) &&
           all_start_again(config);
}

std::uint64_t Bounds::within(const Settings& settings, const engine::RunConfig& config) {
    const std::uint64_t patience = settings.preferred == 0 ? 1 : 2; // of who is not preferred
    return 1000 + 50 * longest_way(config) + 20 * patience * settings.raft.election_ticks;
}

Transfers::Transfers(const engine::Engine<Cluster>& engine, const Cluster& cluster)
    : engine_(engine), cluster_(cluster), receivers_(cluster.members().size()) {
    const auto core = engine::healed_core(engine.config(), cluster.nodes());
    faults_end_ = engine::healed_at(engine.config()).value_or(core ? core->from : end_of_run);
}

void Transfers::look() {
    // A new leader starts a transfer again. One that starts again and again does not advance.
    constexpr std::uint64_t attempts_max = 4;
    const auto chunks_of_largest = [this] {
        std::uint64_t bytes = 0;
        for (const Member& member : cluster_.members())
            bytes = std::max(bytes, member.core().snapshot().bytes);
        return bytes / cluster_.settings().raft.snapshot_chunk_bytes + 1;
    };
    for (std::size_t i = 0; i < receivers_.size(); ++i) {
        const auto& counters = cluster_.members()[i].core().counters();
        Receiver& one = receivers_[i];
        const bool received = counters.chunks_received > one.chunks;
        if (counters.snapshots_installed != one.installed || engine_.now() < faults_end_)
            one.unfinished = 0;
        one.chunks = counters.chunks_received;
        one.installed = counters.snapshots_installed;
        if (received && ++one.unfinished / attempts_max < chunks_of_largest())
            advanced_at_ = engine_.now();
    }
}

Bounds::Bounds(const Engine& engine, Cluster& cluster)
    : engine_(engine), cluster_(cluster),
      healed_(engine::healed_core(engine.config(), std::as_const(cluster).nodes())),
      within_(within(cluster.settings(), engine.config())), transfers_(engine, cluster),
      timely_(is_timely(cluster.settings(), engine.config())),
      may_compact_(std::ranges::none_of(engine.config().faults, fails)),
      calm_(is_calm(engine.config(), cluster.settings())),
      applied_lately_(16 * (cluster.settings().sync_ticks_max + 1)) {
    // Of each link: windows both ways, heartbeats and their answers while they travel, copies.
    const std::uint64_t way = longest_way(engine.config());
    const std::uint64_t link = 4 * cluster.settings().raft.inflight_messages + 8 * (way + 2);
    const Settings& settings = cluster.settings();
    const std::uint64_t moment = 12 * (way + 1 + settings.sync_ticks_max);
    const auto peace_from = engine::healed_at(engine.config());
    if (peace_from && engine.config().drop == Ppm{} && moment < settings.raft.heartbeat_ticks) {
        moment_ = moment;
        peace_from_ = *peace_from;
    }
    under_way_max_ = 2 * cluster.nodes().size() * cluster.nodes().size() * link;
}

std::span<const std::string_view> Bounds::properties() {
    static constexpr std::array names{
        std::string_view("changes of members end"),
        std::string_view("queues and logs are bounded"),
        std::string_view("requests are answered"),
        std::string_view("terms stand still in peace"),
    };
    return names;
}

std::optional<engine::Broken> Bounds::broken(std::string_view property, std::string text) {
    PROMTACT_ASSERT(std::ranges::contains(properties(), property));
    if (cluster_.settings().to_the_end) {
        cluster_.ghost().note(property);
        return std::nullopt;
    }
    name_ = property;
    return engine::Broken{.text = std::move(text), .key = std::string(property)};
}

std::optional<engine::Broken> Bounds::check() {
    transfers_.look();
    if (auto found = look_at_logs()) return found;
    if (auto found = look_at_pace()) return found;
    const raft::Configuration& members = cluster_.ghost().configuration();
    if (!members.is_joint() || !members.auto_leave) {
        joint_since_.reset();
    } else if (!joint_since_) {
        joint_since_ = engine_.now();
    }
    if (!timely_ || !healed_ || engine_.now() < healed_->from + within_) return std::nullopt;
    if (!is_quorum_in(*healed_, cluster_)) return std::nullopt;
    if (transfers_.advanced_within(within_ / 2)) {
        let_down_ = let_down(); // a member that installs a snapshot fails what it owes
        return look_at_terms();
    }
    if (auto found = look_at_requests()) return found;
    if (auto found = look_at_change()) return found;
    return look_at_terms();
}

/// L5: a log keeps what its snapshot does not hold and what trails it, and so does its disk.
std::optional<engine::Broken> Bounds::look_at_logs() {
    constexpr std::string_view property = "queues and logs are bounded";
    const std::uint64_t under_way = engine_.under_way();
    if (under_way > under_way_max_) { // seldom, so that only then is asked who was paused
        const std::uint64_t kept =
            kept_for_paused(engine_.config(), engine_.now(), cluster_.nodes().size());
        if (under_way > under_way_max_ + kept)
            return broken(property, number(under_way) + " messages are in flight");
    }
    const Settings& settings = cluster_.settings();
    if (settings.snapshot_every == 0 || !may_compact_) return std::nullopt;
    // The real store may still have what it was about to let go in a crash, makes no snapshot while
    // a newer one arrives, and goes on while it writes one.
    const std::uint64_t more = settings.wal ? 3 : 1;
    const std::uint64_t meanwhile = settings.wal ? applied_lately() : 0;
    for (const Member& member : cluster_.members()) {
        const raft::Core& core = member.core();
        // A new member can make no snapshot until it has applied a configuration.
        if (core.snapshot().configuration.voters.empty() && !core.snapshot_at(core.applied()))
            continue;
        const raft::Index kept = core.applied() - std::min(core.applied(), core.log().base());
        if (kept > more * (settings.snapshot_every + settings.raft.trailing_entries) + meanwhile)
            return broken(property, who(core.id()) + " keeps " + number(kept) + " applied entries");
        // After a start the first entry found is where the log begins.
        const std::uint64_t on_disk = member.disk().entries.size();
        const bool written = member.is_at_rest() && !core.has_output();
        if (written && on_disk > core.log().last() - core.log().base() + 1)
            return broken(property, who(core.id()) + " has " + number(on_disk) + " on its disk");
        if (core.reads_waiting() > settings.raft.reads_max)
            return broken(property, who(core.id()) + " has too many reads waiting");
    }
    return std::nullopt;
}

/// Entries that were applied while a disk may have been busy with one snapshot.
std::uint64_t Bounds::applied_lately() {
    PROMTACT_ASSERT(!applied_lately_.empty());
    const raft::Index applied = cluster_.ghost().applied();
    if (applied_at_ != engine_.now()) {
        applied_at_ = engine_.now();
        applied_before_ =
            std::exchange(applied_lately_[applied_at_.value() % applied_lately_.size()], applied);
    }
    return applied - std::min(applied, applied_before_); // a run may be set back
}

/// L3
std::optional<engine::Broken> Bounds::look_at_requests() {
    for (const NodeId id : healed_->nodes) {
        const Member& member = std::as_const(cluster_).at(id);
        if (member.oldest_request() <= within_) continue;
        return broken(
            "requests are answered",
            who(member.core().id()) + " owes " + std::string(member.requests().oldest()->what) +
                " " + number(member.requests().oldest()->number) + " an answer since " +
                number(member.oldest_request()) + " ticks");
    }
    return std::nullopt;
}

/// Whoever leads leaves a joint configuration, also one that another has entered.
std::optional<engine::Broken> Bounds::look_at_change() {
    if (!joint_since_ || engine_.now() < *joint_since_ + within_) return std::nullopt;
    return broken(
        "changes of members end", "since step " + number(joint_since_->value()) + " they are " +
                                      to_string(cluster_.ghost().configuration()));
}

/// L4
std::optional<engine::Broken> Bounds::look_at_terms() {
    if (!calm_) return std::nullopt;
    const raft::Term term = cluster_.ghost().highest_term();
    const std::uint64_t operated = cluster_.operations();
    // What an operator does may move leadership, and take as long as a fault to be over.
    if (operated != operated_) {
        operated_ = operated;
        settled_.reset();
        quiet_from_ = engine_.now() + within_;
    }
    if (engine_.now() < quiet_from_) return std::nullopt;
    if (!settled_) {
        settled_ = term;
        let_down_ = let_down();
    }
    if (let_down() > let_down_)
        return broken("requests are answered", "one was let down, and nothing was wrong");
    if (term == *settled_) return std::nullopt;
    return broken(
        "terms stand still in peace",
        "from " + number(*settled_) + " to " + number(term) + ", and nothing was wrong");
}

std::uint64_t Bounds::let_down() const noexcept {
    std::uint64_t sum = 0;
    for (const Member& member : cluster_.members()) {
        if (cluster_.ghost().configuration().contains(member.core().id()))
            sum += member.requests().let_down();
    }
    return sum;
}

/// Nobody waits for a timer where a message would do: it would take until the next heartbeat, or
/// until somebody stands.
std::optional<engine::Broken> Bounds::look_at_pace() {
    if (moment_ == 0 || engine_.now() < peace_from_) return std::nullopt;
    constexpr std::string_view property = "requests are answered";
    const Step now = engine_.now();
    PROMTACT_ASSERT(!led_since_ || *led_since_ <= now);
    PROMTACT_ASSERT(!led_since_ || !unled_since_);
    // What faults have left undone is found by heartbeats, lost chunks of snapshots later. Whom an
    // operator tells to stand disturbs as a fault does.
    const raft::Options& timers = cluster_.settings().raft;
    const std::uint64_t settled = 2 * timers.heartbeat_ticks + timers.election_ticks + moment_;
    if (cluster_.ghost().campaigns() != campaigns_) {
        campaigns_ = cluster_.ghost().campaigns();
        led_since_.reset();
        unled_since_.reset();
    }
    const bool was_settled = led_since_ && now - *led_since_ > settled;
    const auto& members = cluster_.members();
    const bool led = std::any_of(members.begin(), members.end(), [this](const Member& member) {
        return member.core().role() == raft::Role::leader &&
               member.core().term() == cluster_.ghost().highest_term();
    });
    if (!led) {
        if (was_settled) unled_since_ = now;
        led_since_.reset();
        if (!unled_since_ || now - *unled_since_ <= moment_) return std::nullopt;
        return broken(property, "nobody leads since step " + number(unled_since_->value()));
    }
    if (!led_since_) led_since_ = now;
    if (unled_since_) led_since_ = Step(now.value() - settled - 1); // all was well a moment ago
    unled_since_.reset();
    if (!was_settled) {
        timed_out_ = transfers_timed_out();
        return std::nullopt;
    }
    if (transfers_.advanced_within(moment_)) return std::nullopt;
    if (transfers_timed_out() > timed_out_)
        return broken(property, "leadership could not be handed over, and nothing was wrong");
    for (const Member& member : members) {
        const bool takes_part = cluster_.ghost().configuration().contains(member.core().id());
        const std::uint64_t waits = member.oldest_request();
        if (!takes_part || waits <= moment_ || now - *led_since_ <= settled + waits) continue;
        return broken(
            property, who(member.core().id()) + " owes " +
                          std::string(member.requests().oldest()->what) + " an answer since " +
                          number(waits) + " ticks, and no message was lost");
    }
    return std::nullopt;
}

std::uint64_t Bounds::transfers_timed_out() const noexcept {
    std::uint64_t sum = 0;
    for (const Member& member : cluster_.members())
        sum += member.tally().transfers_timed_out;
    return sum;
}

Recovery::Recovery(const engine::Engine<Cluster>& engine, Cluster& cluster)
    : engine_(engine), cluster_(cluster),
      healed_(engine::healed_core(engine.config(), std::as_const(cluster).nodes())),
      within_(Bounds::within(cluster.settings(), engine.config())),
      faults_end_(engine::healed_at(engine.config())), transfers_(engine, cluster) {}

bool Recovery::is_expected() const {
    return (!healed_ || is_quorum_in(*healed_, cluster_)) &&
           !transfers_.advanced_within(within_ / 2);
}

void Recovery::step() {
    transfers_.look();
    constexpr std::uint64_t every = 16;
    const Step now = engine_.now();
    if (!healed_ || now < healed_->from || now.value() % every != 0 || served()) return;
    for (const NodeId id : std::as_const(cluster_).nodes()) {
        if (!engine_.runs(id)) continue;
        if (const auto entry = cluster_.at(id).probe()) asked_.push_back(*entry);
    }
}

bool Recovery::served() const {
    return std::any_of(asked_.begin(), asked_.end(), [this](const auto& entry) {
        return cluster_.ghost().was_applied(entry.first, entry.second);
    });
}

bool Recovery::converged() {
    if (!goal_) {
        // Not what is committed when faults end: whom the last one left behind for ever lacks
        // nothing yet. Half of the time is left to get it.
        if (!faults_end_ || engine_.now() < *faults_end_ + within_ / 2) return false;
        goal_ = cluster_.ghost().committed();
    }
    const auto& members = cluster_.members();
    const bool led = std::any_of(members.begin(), members.end(), [](const Member& member) {
        return member.core().role() == raft::Role::leader;
    });
    return led && std::all_of(members.begin(), members.end(), [this](const Member& member) {
               return !cluster_.ghost().configuration().contains(member.core().id()) ||
                      has_failed(member, cluster_.settings()) ||
                      (member.core().applied() >= *goal_ && !member.core().possible_loss());
           });
}

} // namespace promtact::raft_sim
