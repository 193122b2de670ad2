// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Who belongs to the cluster: the peer handshake, addresses, membership changes and transfers.
#include <algorithm>
#include <tuple>
#include <utility>

#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/wire/peer.hpp>

#include "replica/instances.hpp"
#include "replica/replica.hpp"

namespace promtact::service {
namespace {

Error refusal(std::string why) {
    return {Errc::refused, 0, std::move(why)};
}

std::string member_name(raft::NodeId id) {
    return "member " + std::to_string(id);
}

/// An application's type precedes the settings in a hello.
constexpr std::string_view machine_setting = "machine=";

} // namespace

Result<std::string> Replica::check_machine(const wire::Hello& hello) const {
    std::string_view settings = hello.settings;
    std::string_view type = key_value_type;
    if (settings.starts_with(machine_setting)) {
        settings.remove_prefix(machine_setting.size());
        type = settings.substr(0, settings.find(' '));
        settings.remove_prefix(std::min(settings.size(), type.size() + 1));
    }
    if (type == options_.machine.name) return std::string(settings);
    return other_machine(member_name(hello.from), type, options_.machine.name);
}

/// An empty directory keeps the verdict, or a restart while the witness is down would found a
/// cluster. One with data does not: the witness may have met an empty stand-in for it.
Error Replica::stop_as_wiped(const std::string& witness) {
    Identity ours = directory_.identity();
    const std::string why = "was wiped: " + witness + " knew " + member_name(ours.member) +
                            " with other data; mount or put back that data, or remove this "
                            "member and add one with a new id. If a majority is lost for good, "
                            "run `backup create -data-dir` on each survivor, and `backup restore` "
                            "the latest";
    ours.refusal = why;
    if (core_.term() == 0) stop_on(directory_.save_identity(ours));
    stop_on(refusal("data directory " + directory_.path() + " " + why));
    return *failure_;
}

Result<void> Replica::check_instances(const wire::Hello& hello) {
    const std::string sender = member_name(hello.from);
    const raft::Configuration& members = core_.configuration();
    switch (compare_instances(hello, directory_.identity(), members, core_.term() == 0)) {
    case Acquaintance::member:
        disowned_by_.erase(hello.from);
        return {};
    case Acquaintance::sender_wiped:
        return refusal("the data directory of " + sender + " was wiped");
    case Acquaintance::we_are_wiped:
        return stop_as_wiped(sender);
    case Acquaintance::disowns_us:
        // Until the file says "founded", we may be the second cluster, that of a wiped founder.
        if (!cluster_.founded && cluster_.find(hello.from) != nullptr) {
            disowned_by_.insert(hello.from);
            if (!members.voters.empty() && disowned_by_.size() > members.voters.size())
                return stop_as_wiped(sender);
        }
        [[fallthrough]];
    case Acquaintance::stranger:
        return refusal(
            sender + " belongs to another cluster with the same id; stop the nodes of the earlier "
                     "one and empty their data directories");
    }
    PROMTACT_UNREACHABLE();
}

/// Voters also dial joining nodes that nobody has added. Storing such a hello would use up the
/// node's id, or bind the node to whichever cluster called first. So a member stores the instance
/// only once the node is added, and the node follows only a member that has stored it.
Result<void> Replica::check_joining(const wire::Hello& hello) {
    const Identity& ours = directory_.identity();
    if (ours.origin == 0 &&
        std::ranges::count(hello.instances, ours.member, &wire::Instance::member) == 0)
        return Error{Errc::busy, 0, member_name(hello.from) + " does not know this node yet"};
    if (hello.origin != 0 || core_.configuration().contains(hello.from) ||
        ours.instances.contains(hello.from))
        return {};
    founding_.answered(hello.from);
    return Error{Errc::busy, 0, "it is not a member; `member add` lets it join"};
}

void Replica::write_hello(wire::Bytes& out) const {
    const Identity& ours = directory_.identity();
    const wire::NodeConfig& self = *cluster_.find(ours.member);
    // A peer that does not know our peer address yet could not replace a wildcard host.
    const std::string client = wire::dialable(self.client, self.peer);
    wire::Hello hello{ours.cluster, ours.member, ours.origin, cluster_.shared_settings(), client};
    if (options_.machine.make)
        hello.settings.insert(0, std::string(machine_setting) + options_.machine.name + " ");
    for (const auto& [member, number] : ours.instances)
        hello.instances.push_back({member, number});
    wire::encode(hello, out);
    wire::Report report = own_report(); // so the leader knows our quota before it could promote us
    report.text = "data in " + directory_.path() + ", listening on " +
                  (self.bind.empty() ? self.peer : self.bind);
    if (!admission_.why_refused().empty()) report.refused = process_;
    wire::encode(report, out);
}

void Replica::on_peer_opened(ConnectionId connection, PeerOrigin origin) {
    const bool has_address = !peers()[origin.member].empty();
    admission_.on_opened(connection, std::move(origin), has_address);
}

Result<void> Replica::on_peer_frame(ConnectionId connection, const wire::Frame& frame) {
    Result<std::uint64_t> admitted = admission_.on_frame(connection, frame);
    if (!admitted && !admission_.why_refused().empty()) host_.note(Event::refused_as_copy);
    PROMTACT_TRY_ASSIGN(const std::uint64_t member, std::move(admitted));
    return member == 0 ? Result<void>() : on_message(member, frame);
}

void Replica::decide_admissions() {
    using Kind = Admission::Decision::Kind;
    while (const std::optional<Admission::Decision> decision = admission_.next()) {
        if (decision->kind == Kind::admit) {
            network_.admit_peer(decision->connection);
            Result<void> handled;
            for (std::span<const std::byte> rest = decision->frames; handled && !rest.empty();) {
                const wire::Frame frame = **wire::parse_frame(rest);
                handled = on_message(decision->member, frame);
                rest = rest.subspan(frame.size());
            }
            if (!handled) network_.refuse_peer(decision->connection, handled.error(), {});
            // The member has missed the instances that we learnt since our hello.
            if (handled) send_report(decision->member, own_report());
            continue;
        }
        wire::Report report = own_report();
        if (decision->kind == Kind::challenge) {
            report.challenge = decision->process;
            send_report(decision->member, report);
            continue;
        }
        report.refused = decision->process;
        report.text = decision->reason;
        wire::Bytes notice;
        if (report.refused != 0) wire::encode(report, notice);
        network_.refuse_peer(decision->connection, refusal(decision->reason), notice);
    }
}

/// Both sides run these checks, so both log the reason for a refusal.
Result<std::uint64_t> Replica::on_hello(const wire::Frame& frame, std::uint64_t expected) {
    PROMTACT_TRY_ASSIGN(const wire::Hello hello, wire::decode_hello(frame.payload));
    Identity ours = directory_.identity();
    const std::string sender = member_name(hello.from);
    if (hello.from == ours.member) return refusal("the peer uses our own id");
    if (expected != 0 && hello.from != expected)
        return refusal("expected " + member_name(expected) + ", but the peer says it is " + sender);
    PROMTACT_TRY_ASSIGN(const std::string settings, check_machine(hello));
    if (!cluster_.agrees_with(settings)) {
        if (core_.term() == 0 && hello.cluster == ours.cluster && knows_other_instance(hello, ours))
            return stop_as_wiped(sender);
        return refusal(
            "cluster files disagree: " + sender + " has [" + settings.substr(0, 2048) +
            "], we have [" + cluster_.shared_settings() + "]");
    }
    if (hello.cluster != ours.cluster)
        return refusal(sender + " belongs to cluster " + strings::hex(hello.cluster));
    if (ours.origin == 0) ours.origin = hello.origin;
    if (hello.origin != 0 && hello.origin != ours.origin) {
        const std::string why =
            sender + " started from another backup or with other founding members";
        // Otherwise founders that missed a restore would elect a leader and serve an empty store.
        if (core_.term() == 0 && !cluster_.find(ours.member)->join) {
            Identity refused = directory_.identity();
            refused.refusal = "is empty, but " + why + "; delete it and restore the same backup";
            stop_on(directory_.save_identity(refused));
            stop_on(refusal("data directory " + directory_.path() + " " + refused.refusal));
        }
        return refusal(why);
    }

    PROMTACT_TRY(check_instances(hello));
    for (const wire::Instance& instance : hello.instances)
        ours.instances.emplace(instance.member, instance.number);
    if (!ours.instances.contains(hello.from) || ours.instances.size() > wire::instances_max)
        return refusal(sender + " sent an invalid list of instances");
    PROMTACT_TRY(check_joining(hello));
    if (ours != directory_.identity()) PROMTACT_TRY(learn_identity(ours));
    if (wire::parse_address(hello.client_address)) advertised_[hello.from] = hello.client_address;
    founding_.answered(hello.from);
    return hello.from;
}

/// The file overrides the log, so that an operator can give any member a new address.
wire::Member Replica::address_of(raft::NodeId id) const {
    wire::Member member{.id = id};
    const wire::NodeConfig* listed = cluster_.find(id);
    if (listed != nullptr) member = {id, listed->peer, listed->client};
    if (addresses_.contains(id) && listed == nullptr) member = addresses_.at(id);
    if (addresses_.contains(id) && member.client.empty() && listed != nullptr && listed->join)
        member.client = addresses_.at(id).client;
    if (member.client.empty() && advertised_.contains(id)) member.client = advertised_.at(id);
    member.client = wire::dialable(member.client, member.peer);
    return member;
}

/// A configuration is in force as soon as it is in the log, so its addresses must be too.
Result<void> Replica::note_addresses(const std::vector<raft::Entries>& runs) {
    for (const raft::Entries& run : runs) {
        if (run.empty() || run.first() > core_.configuration_index()) continue;
        for (const raft::Entry& entry : run)
            PROMTACT_TRY(note_address(entry, addresses_));
    }
    return {};
}

/// After a rollback, members outside our configuration may run another history: nodes of the file
/// that our log has never heard of, and removed ones. A fork shows that it is time to ask those.
std::vector<raft::NodeId> Replica::outsiders_to_dial() const {
    std::vector<raft::NodeId> ids;
    if (!core_.configuration().is_voter(options_.id)) return ids;
    for (const wire::NodeConfig& node : cluster_.nodes)
        if (node.join && !addresses_.contains(node.id)) ids.push_back(node.id);
    const auto shows_fork = [this](const auto& peer) {
        return peer.second.forked && network_.connected(peer.first);
    };
    if (std::ranges::none_of(forks_.peers(), shows_fork)) return ids;
    for (const auto& [id, address] : addresses_)
        ids.push_back(id);
    return ids;
}

std::map<std::uint64_t, std::string> Replica::peers() const {
    if (role() == "removed") return {};
    std::map<std::uint64_t, std::string> found = founding_.unanswered();
    for (const raft::NodeId id : members_of(core_.configuration()))
        if (id != options_.id) found[id] = address_of(id).peer;
    for (const raft::NodeId id : outsiders_to_dial())
        if (address_of(id).peer != address_of(options_.id).peer) found[id] = address_of(id).peer;
    return found;
}

Result<void> Replica::check_addition(const wire::Request& request) const {
    for (const std::string& text : {request.peer_address, request.client_address}) {
        PROMTACT_TRY_ASSIGN(const wire::Address address, wire::parse_address(text));
        if (!address.is_loopback() && !cluster_.tls && !cluster_.insecure)
            return refusal(text + R"( is not a loopback address, which needs "tls" or "insecure")");
    }
    if (request.peer_address == request.client_address)
        return refusal("the peer and client addresses are the same");
    const bool repeated = addresses_.contains(request.member) &&
                          addresses_.at(request.member).peer == request.peer_address &&
                          addresses_.at(request.member).client == request.client_address;
    const std::vector<raft::NodeId> members = members_of(core_.configuration());
    for (const raft::NodeId id : members) {
        const wire::Member known = address_of(id);
        const bool peer = known.peer == request.peer_address;
        const bool client =
            known.client == wire::dialable(request.client_address, request.peer_address);
        if (id == request.member && ((peer && client) || repeated)) return {};
        if (id == request.member || peer || client)
            return refusal(member_name(id) + " already has " + known.peer + " and " + known.client);
    }
    if (state_.addresses.contains(request.member))
        return refusal(member_name(request.member) + " was removed; ids cannot be reused");
    if (members.size() >= wire::members_max)
        return refusal("a cluster has at most " + std::to_string(wire::members_max) + " members");
    return {};
}

std::optional<Replica::Refusal> Replica::refusal_to_promote(const wire::Request& request) const {
    const raft::NodeId id = request.member;
    const std::uint64_t quota = quota_.of(id);
    const std::uint64_t used = state_.machine->used_bytes();
    // The core only checks the lag, which is small on a short log even if nothing runs there.
    const raft::Progress* learner = core_.progress(id);
    const auto heard = forks_.peers().find(id);
    const wire::Standing standing =
        heard == forks_.peers().end() ? wire::Standing{} : heard->second.standing;
    if (standing.diverged || forks_.forked(id)) {
        return Refusal{
            Status::refused,
            member_name(id) + " has diverged, so it would raise the quorum without adding a vote; "
                              "`ctl status` says how to repair it"};
    }
    if (quota != 0 && used > quota) {
        return Refusal{
            Status::refused, format_text(
                                 "member {} has a quota of {} bytes, but {} are used; delete keys, "
                                 R"(or restart it with more memory, disk or "quotaBytes")",
                                 id, quota, used)};
    }
    if (quota != 0 && promised_bytes() > quota) {
        return Refusal{
            Status::unavailable, "writes in flight may use up the quota of " + member_name(id)};
    }
    const bool lags = !network_.connected(id) || learner == nullptr || learner->match == 0 ||
                      (execution_ && !standing.ready); // its replies are not compared yet
    if (request.force || !lags) return std::nullopt;
    return Refusal{Status::unavailable, "the learner is down or has not caught up"};
}

void Replica::change_members(const Caller& caller, const wire::Request& request) {
    const raft::NodeId id = request.member;
    if (id == 0 || id > wire::member_id_max)
        return reject(caller, Status::invalid, "member ids range from 1 to 4294967295");
    if (!leads()) return redirect(caller);
    // The checks below read the applied address book.
    if (core_.configuration_index() > state_.machine->applied())
        return reject(caller, Status::unavailable, "another membership change is in progress");
    const raft::Configuration& members = core_.configuration();
    raft::ConfigurationChange change;
    if (request.op == wire::Op::member_add) {
        if (const auto allowed = check_addition(request); !allowed) {
            const Error& why = allowed.error();
            return reject(
                caller, why.code == Errc::refused ? Status::refused : Status::invalid, why.context);
        }
        if (members.contains(id)) return respond(caller, {});
        change.steps = {{raft::StepKind::add_learner, id}};
        change.context = address_context({id, request.peer_address, request.client_address});
    } else if (!members.contains(id)) {
        if (request.op == wire::Op::member_remove && state_.addresses.contains(id))
            return respond(caller, {});
        return reject(caller, Status::refused, "there is no " + member_name(id));
    } else if (request.op == wire::Op::member_promote) {
        if (members.is_voter(id)) return respond(caller, {});
        if (const auto no = refusal_to_promote(request)) return reject(caller, no->status, no->why);
        change.steps = {{raft::StepKind::add_voter, id}};
    } else {
        change.steps = {{raft::StepKind::remove, id}};
        change.context = address_context(address_of(id));
    }
    track(caller, core_.propose_config(change, request.force ? raft::Force::yes : raft::Force::no));
    quota_.update(core_.configuration());
}

raft::NodeId Replica::best_successor() const {
    const auto rank = [this](const raft::Progress& follower) {
        const bool passive = execution_ && execution_->is_passive(follower.id);
        return std::tuple(!unfit_.contains(follower.id), !passive, follower.match);
    };
    const raft::Progress* best = nullptr;
    for (const raft::Progress& follower : core_.followers()) {
        const bool alive =
            network_.connected(follower.id) && follower.silent < cluster_.election_ticks;
        if (!alive || !core_.configuration().is_voter(follower.id)) continue;
        if (best == nullptr || rank(follower) > rank(*best)) best = &follower;
    }
    return best == nullptr ? raft::no_node : best->id;
}

void Replica::transfer(const Caller& caller, raft::NodeId to) {
    if (!leads()) return redirect(caller);
    if (to == options_.id) return respond(caller, {});
    if (to == raft::no_node) to = best_successor();
    if (to == raft::no_node) return reject(caller, Status::refused, "no other voter is reachable");
    if (!core_.configuration().is_voter(to))
        return reject(caller, Status::refused, member_name(to) + " is not a voter");
    // Writes pause during a transfer, so do not start one that cannot succeed.
    if (!network_.connected(to))
        return reject(caller, Status::unavailable, member_name(to) + " is unreachable");
    if (transfer_ || core_.transfer(to) != raft::TransferStatus::accepted)
        return reject(caller, Status::unavailable, "another transfer is in progress");
    transfer_ = Transfer{caller, to};
}

} // namespace promtact::service
