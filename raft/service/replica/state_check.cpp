// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "replica/state_check.hpp"

#include <algorithm>
#include <limits>
#include <tuple>
#include <utility>

#include <promtact/base/os/log.hpp>
#include <promtact/raft/quorum.hpp>

namespace promtact::service {
namespace {

/// Up to this size a check takes about as long as a round trip, so queries can wait for one.
constexpr std::uint64_t cheap_image_bytes = 256 << 10;
/// Of fingerprints for each peer, and of our own images. Only cheap ones come that fast.
constexpr std::size_t checks_kept = 64;
/// A class that serialises 100 MB/s then spends 1 % of its time on routine checks, and 10 %
/// during an upgrade.
constexpr std::chrono::nanoseconds pause_per_byte{1000};
constexpr std::chrono::nanoseconds patience_per_byte{100};

} // namespace

StateCheck::StateCheck(Parts parts, Time election_timeout)
    : parts_(std::move(parts)), election_timeout_(election_timeout) {}

void StateCheck::note_process(raft::NodeId member, std::uint64_t process, bool takes_part) {
    if (peers_[member].process != process) peers_[member] = {process, takes_part};
}

void StateCheck::hear(raft::NodeId member, const ApplicationReport& report) {
    if (report.build == 0) return;
    Peer& peer = peers_[member];
    peer.build = report.build;
    peer.since = report.since;
    if (report.state.index != 0) peer.states[report.state.index] = report.state;
    if (peer.states.size() > checks_kept) peer.states.erase(peer.states.begin());
    peer_wants_ = peer_wants_ || report.wants_check;
    if (report.check_at != 0 && member == parts_.core.leader()) expect(report.check_at);
    if (report.piece.index != 0) on_piece(member, report.piece);
}

ApplicationReport StateCheck::report() const {
    return {
        .build = parts_.program.record().build,
        .since = parts_.program.record().since,
        .wants_check = wanted_ && !round_ && due_ == 0,
        .state = own_};
}

void StateCheck::broadcast(const ApplicationReport& report) {
    for (const raft::NodeId id : members_of(parts_.core.configuration()))
        if (id != parts_.core.id()) parts_.send(id, report);
}

void StateCheck::on_installed() {
    end_round();
    passed_digest_.reset();
    parts_.program.trust();
}

bool StateCheck::builds_differ() const {
    return std::ranges::any_of(peers_, [this](const auto& peer) {
        return peer.second.build != 0 && peer.second.build != parts_.program.record().build &&
               parts_.core.configuration().is_voter(peer.first);
    });
}

bool StateCheck::is_cheap() const {
    return machine().used_bytes() <= cheap_image_bytes;
}

/// Members of earlier releases neither announce checks nor answer them.
bool StateCheck::can_check() const {
    const auto takes_part = [this](raft::NodeId id) {
        return !peers_.contains(id) || peers_.at(id).takes_part;
    };
    const raft::Configuration& members = parts_.core.configuration();
    return !members.voters.empty() && takes_part(parts_.core.leader()) &&
           raft::has_quorum(members, takes_part);
}

bool StateCheck::allows(bool doubt) const {
    if (!parts_.program.trusted()) return false;
    return !doubt || incomparable_ || !is_cheap() || passed_digest_ == machine().digest() ||
           !can_check();
}

StateCheck::Time StateCheck::patience() const {
    return 2 * election_timeout_ +
           patience_per_byte * static_cast<std::int64_t>(machine().used_bytes());
}

bool StateCheck::holds_entries() const {
    return (round_ && round_->holds) || (due_ != 0 && due_ == machine().applied());
}

std::string_view StateCheck::problem() const {
    if (!parts_.program.trusted()) {
        return "this program has executed commands again that another build had executed, and no "
               "peer has checked the result; start a member whose program has not changed, or "
               "start the earlier program here and stop it with SIGTERM. Otherwise `ctl "
               "accept-loss` accepts this program's state";
    }
    if (drifts()) return drift_;
    const bool late = waiting_since_ && parts_.host.now() - *waiting_since_ > 3 * election_timeout_;
    return late ? "no quorum compares its state with this member's" : "";
}

void StateCheck::step(bool waiting) {
    const Time now = parts_.host.now();
    wanted_ = waiting || differs_ || !parts_.program.trusted() || (!ever_passed_ && is_cheap());
    if (!waiting) waiting_since_.reset();
    if (waiting && !waiting_since_) waiting_since_ = now;
    if (due_ < machine().applied()) due_ = 0;
    if (parts_.core.role() == raft::Role::leader) announce_if_due();
    if (due_ != 0 && due_ == machine().applied()) begin_round();

    using Phase = Round::Phase;
    const auto worked = [this](Phase phase) {
        return round_ && round_->phase == phase &&
               round_->job->phase == HostedMachine::Capture::done;
    };
    if (worked(Phase::capturing)) after_capture();
    if (round_ && round_->phase == Phase::comparing) compare();
    if (worked(Phase::restoring)) after_restore();
    if (round_ && !round_->job && now >= round_->deadline) end_round();
    std::erase_if(offers_, [now](const auto& offer) { return offer.second.until < now; });

    const raft::NodeId leader = parts_.core.leader();
    if (leader == raft::no_node || leader == parts_.core.id()) return;
    if (report().wants_check && !std::exchange(asked_, true)) parts_.send(leader, report());
}

/// No member can have applied more than our log holds, and the announcement precedes later entries.
void StateCheck::announce_if_due() {
    if (due_ > parts_.core.log().last()) due_ = 0; // from an earlier leader
    if (round_ || due_ != 0) return;
    const Time waited = parts_.host.now() - announced_at_;
    const Time pause = pause_per_byte * static_cast<std::int64_t>(machine().used_bytes());
    const bool routine = waited >= 2 * election_timeout_ + (builds_differ() ? pause / 10 : pause) &&
                         machine().digest() != announced_digest_;
    const bool asked = (wanted_ || peer_wants_) && (is_cheap() || waited >= pause / 10);
    if ((!routine && !asked) || machine().capture() != HostedMachine::Capture::done || !can_check())
        return;
    announced_at_ = parts_.host.now();
    announced_digest_ = machine().digest();
    peer_wants_ = false;
    expect(parts_.core.log().last());
    ApplicationReport announcement = report();
    announcement.check_at = due_;
    broadcast(announcement);
}

/// A member that lags keeps the oldest index, or it would never reach one.
void StateCheck::expect(raft::Index index) {
    if (index >= machine().applied()) due_ = due_ == 0 ? index : std::min(due_, index);
}

void StateCheck::begin_round() {
    if (round_ && round_->holds) return;
    if (machine().capture() != HostedMachine::Capture::done) {
        if (!is_cheap() || !in_doubt()) due_ = 0; // entries must not wait for a whole snapshot
        return;
    }
    round_ = Round{
        .index = std::exchange(due_, 0),
        .digest = machine().digest(),
        .holds = wanted_,
        .job = machine().inspect(parts_.snapshots.worker())};
}

void StateCheck::after_capture() {
    InspectionRef job = std::move(round_->job);
    if (job->exception) { // snapshots report it, and queries need not suffer
        if (parts_.program.trusted()) passed_digest_ = round_->digest;
        round_->phase = Round::Phase::fetching; // from nobody, which pauses until the deadline
        round_->holds = false;
        round_->deadline = parts_.host.now() + election_timeout_;
        return;
    }
    machine().note_image_bytes(job->image.size());
    own_ = {
        .index = round_->index,
        .hash = job->fingerprint,
        .exact = job->exact,
        .trusted = parts_.program.trusted()};
    round_->phase = Round::Phase::comparing;
    round_->deadline = parts_.host.now() + patience();
    offers_[own_.index] = {std::move(job), round_->deadline + patience()};
    if (offers_.size() > checks_kept) offers_.erase(offers_.begin());
    broadcast(report());
}

const StateFingerprint* StateCheck::state_of(raft::NodeId member) const {
    if (member == parts_.core.id()) return &own_;
    const auto peer = peers_.find(member);
    if (peer == peers_.end()) return nullptr;
    const auto found = peer->second.states.find(own_.index);
    return found == peer->second.states.end() ? nullptr : &found->second;
}

std::uint64_t StateCheck::since_of(raft::NodeId member) const {
    const std::uint64_t since =
        member == parts_.core.id() ? parts_.program.record().since : peers_.at(member).since;
    return since == 0 ? std::numeric_limits<std::uint64_t>::max() : since;
}

/// Bytes in another order may come from a hash table, or from two balances that have changed
/// places. Order counts only where another build is involved, because each difference costs a copy.
bool StateCheck::alike(const StateFingerprint& one, const StateFingerprint& other) const {
    const bool order_counts = !own_.trusted || (is_cheap() && builds_differ());
    return order_counts ? one.exact == other.exact : one.hash == other.hash;
}

/// The trusted voter whose state stands: one that a quorum shares, or else the one whose build has
/// served longest. Nothing while further answers could change that.
std::optional<raft::NodeId> StateCheck::choose_source() const {
    const raft::Configuration& members = parts_.core.configuration();
    std::optional<std::tuple<bool, std::uint64_t, raft::NodeId>> best;
    bool complete = true;
    for (const raft::NodeId id : members.voters) {
        const StateFingerprint* state = state_of(id);
        if (state == nullptr && parts_.network.connected(id) &&
            (!peers_.contains(id) || peers_.at(id).takes_part))
            complete = false;
        if (state == nullptr || !state->trusted) continue;
        const auto shares = [&](raft::NodeId voter) {
            return state_of(voter) != nullptr && alike(*state_of(voter), *state);
        };
        const std::tuple rank(
            !state->passed && !raft::has_quorum(members, shares), since_of(id), id);
        if (!best || rank < *best) best = rank;
    }
    if (!best) return std::nullopt;
    const auto answered = [this](raft::NodeId voter) { return state_of(voter) != nullptr; };
    const bool final =
        (complete || parts_.host.now() >= round_->deadline) && raft::has_quorum(members, answered);
    return !std::get<0>(*best) || final ? std::optional(std::get<2>(*best)) : std::nullopt;
}

void StateCheck::compare() {
    const std::optional<raft::NodeId> source = choose_source();
    if (!source) return;
    round_->source = *source;
    round_->source_state = *state_of(*source);
    if (alike(round_->source_state, own_) || (incomparable_ && own_.trusted)) return pass();
    differs_ = true;
    if (!round_->holds) return end_round(); // the next check holds the entries
    round_->phase = Round::Phase::fetching;
    round_->deadline = parts_.host.now() + patience();
    ApplicationReport request = report();
    request.piece.index = round_->index;
    parts_.send(*source, request);
}

void StateCheck::on_piece(raft::NodeId member, const ImagePiece& piece) {
    ApplicationReport next = report();
    if (!piece.is_answer) {
        const auto offer = offers_.find(piece.index);
        if (offer == offers_.end() || piece.offset > offer->second.job->image.size()) return;
        const std::string& image = offer->second.job->image;
        offer->second.until = parts_.host.now() + patience();
        next.piece = {
            piece.index, true, piece.offset, image.size(),
            image.substr(piece.offset, parts_.host.scale_piece(state_piece_bytes))};
        return parts_.send(member, next);
    }
    if (!round_ || round_->phase != Round::Phase::fetching || round_->source != member ||
        round_->index != piece.index || round_->image.size() != piece.offset)
        return;
    round_->image += piece.bytes;
    round_->deadline = parts_.host.now() + 2 * election_timeout_;
    if (round_->image.size() < piece.total_bytes) {
        next.piece = {.index = piece.index, .offset = round_->image.size()};
        return parts_.send(member, next);
    }
    round_->phase = Round::Phase::restoring;
    round_->job = machine().rebuild(parts_.snapshots.worker(), std::move(round_->image));
}

void StateCheck::after_restore() {
    if (machine().capture() == HostedMachine::Capture::reading_state) return;
    const InspectionRef job = std::move(round_->job);
    // The source may have replaced its own state meanwhile, even between two pieces.
    if (job->restored != round_->source_state.exact) return end_round();
    const bool same_build = peers_.at(round_->source).build == parts_.program.record().build;
    if (job->exception) {
        log_event(
            LogLevel::warn, "cannot compare states, because restore() refuses a peer's snapshot",
            {{"peer", round_->source}, {"reason", *job->exception}});
        incomparable_ = true;
        round_->phase =
            Round::Phase::fetching; // an untrusted member tries again after the deadline
        round_->holds = false;
        if (own_.trusted) pass();
        return;
    }
    const bool faithful = job->fingerprint == round_->source_state.hash;
    if (same_build && !faithful && !std::exchange(incomparable_, true)) {
        log_event(
            LogLevel::warn, "cannot compare states, because snapshot() holds more than the state",
            {{"node", parts_.core.id()}});
    }
    if (job->fingerprint != own_.hash && (faithful || !same_build)) note_repair();
    machine().adopt(parts_.snapshots.worker(), job);
    own_.hash = job->fingerprint;
    own_.exact = job->exact;
    offers_[own_.index] = {job, parts_.host.now() + patience()};
    pass();
}

void StateCheck::note_repair() {
    const std::string member = "member " + std::to_string(round_->source);
    const std::string found = "this member's state differed from that of " + member + " at index " +
                              std::to_string(round_->index);
    const bool newer = peers_.at(round_->source).build != parts_.program.record().build &&
                       since_of(round_->source) < since_of(parts_.core.id());
    // A difference at the first check may come from the snapshot of an earlier build.
    if (ever_passed_ && newer) {
        drift_ = found + ", although the replies agree; start it with the program of " + member +
                 ", and upgrade no further member";
    }
    warning_ =
        found + ", and was replaced; if that repeats, apply() is not the same on all members";
    if (repairs_++ > 0) return;
    parts_.host.note(Event::state_replaced);
    parts_.snapshots.rewrite(); // the newest one may hold the state that was replaced
    log_event(LogLevel::warn, drift_.empty() ? warning_ : drift_, {{"node", parts_.core.id()}});
}

void StateCheck::pass() {
    parts_.program.trust();
    passed_digest_ = round_->digest;
    own_.trusted = ever_passed_ = true;
    own_.passed = own_.hash == round_->source_state.hash;
    differs_ = wanted_ = false;
    waiting_since_.reset();
    end_round();
    broadcast(report()); // for members that do not reach a quorum themselves
}

void StateCheck::end_round() {
    round_.reset();
    asked_ = false;
}

} // namespace promtact::service
