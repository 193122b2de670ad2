// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Client reads and writes, from admission to response.
#include <algorithm>

#include <promtact/base/text.hpp>

#include "machine/session_ids.hpp"
#include "replica/replica.hpp"

namespace promtact::service {
namespace {

static_assert(wire::key_bytes_max == kv::key_bytes_max);
static_assert(wire::value_bytes_max == kv::value_bytes_max);
static_assert(wire::session_window == kv::Limits{}.outstanding_max);

std::optional<kv::Operation> operation_of(wire::Op op) {
    switch (op) {
    case wire::Op::put:
    case wire::Op::command:
        return kv::Operation::put;
    case wire::Op::remove:
        return kv::Operation::remove;
    case wire::Op::compare_and_set:
        return kv::Operation::compare_and_set;
    case wire::Op::open_session:
        return kv::Operation::open_session;
    case wire::Op::close_session:
        return kv::Operation::close_session;
    case wire::Op::keep_alive:
        return kv::Operation::keep_alive;
    default:
        return std::nullopt;
    }
}

wire::Status status_of(kv::Status status) {
    switch (status) {
    case kv::Status::ok:
        return wire::Status::ok;
    case kv::Status::mismatch:
        return wire::Status::mismatch;
    case kv::Status::invalid:
        return wire::Status::invalid;
    case kv::Status::session_expired:
        return wire::Status::session_expired;
    case kv::Status::stale_request:
        return wire::Status::stale_request;
    case kv::Status::too_many:
        return wire::Status::overloaded;
    }
    PROMTACT_UNREACHABLE();
}

/// Names the limit that the request exceeds; empty if there is none.
std::string_view exceeded_limit(const wire::Request& request) {
    if (request.op == wire::Op::command)
        return request.value.size() > wire::value_bytes_max ? "a command is limited to 1 MiB" : "";
    if (request.op == wire::Op::query)
        return request.value.size() > wire::query_bytes_max ? "a query is limited to 64 KiB" : "";
    // The next page of a range starts at the last key plus a zero byte.
    const std::size_t key_max = wire::key_bytes_max + (request.op == wire::Op::range ? 1 : 0);
    const std::size_t expected = request.expected ? request.expected->size() : 0;
    const bool fits = std::max(request.key.size(), request.end.size()) <= key_max &&
                      std::max(request.value.size(), expected) <= wire::value_bytes_max;
    return fits ? "" : "keys are limited to 4 KiB and values to 1 MiB";
}

} // namespace

void Replica::on_request(ConnectionId client, const wire::Frame& frame) {
    ++in_flight_;
    Caller caller{.connection = client, .op = wire::Op{}, .arrived = now()};
    if (frame.payload.size() >= sizeof caller.id)
        caller.id = load_le<std::uint64_t>(frame.payload, 0);
    auto request = wire::decode_request(frame.payload);
    if (!request) {
        const bool newer = request.error().code == Errc::unsupported;
        return reject(
            caller, newer ? Status::unsupported : Status::invalid, request.error().context);
    }
    caller.op = request->op;
    caller.stale = request->stale;
    const wire::ClusterId& ours = directory_.identity().cluster;
    if (request->cluster != ours && request->cluster != wire::ClusterId{})
        return reject(caller, Status::wrong_cluster, "this is cluster " + strings::hex(ours));
    if (!machine_serves(caller)) return;
    if (const std::string_view limit = exceeded_limit(*request); !limit.empty())
        return reject(caller, Status::too_large, limit);
    dispatch(caller, *request);
}

bool Replica::machine_serves(const Caller& caller) {
    using wire::Op;
    const Op op = caller.op;
    const bool of_keys = op == Op::put || op == Op::remove || op == Op::get ||
                         op == Op::compare_and_set || op == Op::range;
    const bool of_application = op == Op::command || op == Op::query;
    if (options_.machine.make ? !of_keys : !of_application) return true;
    reject(
        caller, Status::unsupported,
        "this cluster has the state machine \"" + options_.machine.name + "\", which takes " +
            (of_keys ? "commands and queries" : "operations on keys"));
    return false;
}

std::optional<Replica::Refusal> Replica::refusal_to_queue() const {
    std::string_view why = why_state_is_suspect();
    if (why.empty()) why = admission_.why_refused();
    if (why.empty() && overtaken()) why = overtaken_advice;
    // This status sends the client to another member.
    if (!why.empty()) return Refusal{Status::no_leader, std::string(why)};
    if (shutdown_deadline_) return Refusal{Status::unavailable, "this member is stopping"};
    if (in_flight_ <= cluster_.queue_capacity) return std::nullopt;
    return Refusal{Status::overloaded, "the request queue is full"};
}

/// Administration bypasses the queue, so that an overloaded cluster can still be managed. Only one
/// request of each kind can be waiting.
void Replica::dispatch(const Caller& caller, wire::Request& request) {
    using wire::Op;
    const Op op = request.op;
    if (op == Op::status) {
        wire::NodeStatus node = status();
        std::vector<wire::Item> items = wire::status_items(node);
        return respond(
            caller, {.message = network_.explain(why_not_ready()),
                     .items = std::move(items),
                     .node = std::move(node)});
    }
    if (diverged() || forks_.verdict() != ForkWatch::Verdict::clear)
        return reject(caller, Status::no_leader, why_state_is_suspect());
    if (op == Op::accept_loss) return accept_loss(caller);
    if (op == Op::transfer) return transfer(caller, request.member);
    if (op == Op::member_add || op == Op::member_promote || op == Op::member_remove)
        return change_members(caller, request);
    if (op == Op::backup && (request.offset > 0 || snapshots_.streams_to(caller.connection)))
        return snapshots_.continue_backup(caller.connection, request.offset, answer_to(caller));
    if (const auto no = refusal_to_queue()) return reject(caller, no->status, no->why);
    if (operation_of(op)) return write(caller, request);
    if (op != Op::barrier && execution_ && execution_->passive()) return refuse_to_execute(caller);
    if (op == Op::get && request.key.empty())
        return reject(caller, Status::invalid, "the key is empty");
    if (request.stale && lacks_synced_entries()) {
        return reject(
            caller, Status::no_leader, // sends the client to another member
            "this member's log was damaged and lacks synced entries; ask another member, or "
            "stop this one and run `backup create -data-dir`");
    }
    if (abstains() && !leads() && !request.stale) // it would wait for entries that are dropped
        return reject(caller, Status::no_leader, log_watch_.reason());
    if (!request.stale && op != Op::backup && falls_behind()) return redirect(caller);
    const bool stale = request.stale;
    std::string& key = op == Op::query ? request.value : request.key;
    reads_.add({caller, {std::move(key), std::move(request.end), request.limit}}, stale);
}

void Replica::write(const Caller& caller, const wire::Request& request) {
    const auto wall = host_.wall_time();
    const std::uint64_t session = session_index(request.session, directory_.identity().instances);
    const kv::Command command{
        .operation = *operation_of(request.op),
        .time = static_cast<kv::LogTime>(wall / std::chrono::microseconds(1)),
        .request = {session, request.number, request.first_unanswered},
        .key = request.op == wire::Op::command ? command_key : request.key,
        .value = request.value,
        .expected = request.expected};
    if (const auto valid = kv::validate(command); !valid)
        return reject(caller, Status::invalid, valid.error().context);
    if (!leads()) return redirect(caller);
    if (execution_ && !execution_->takes_commands()) return refuse_to_execute(caller);
    if (!fits_quota(caller, command)) return;
    wire::Bytes bytes;
    kv::encode(command, bytes);
    stage(caller, std::move(bytes));
}

/// Every unapplied entry may add a key, including committed ones and those of earlier leaders.
std::uint64_t Replica::promised_bytes() const {
    const raft::Log& log = core_.log();
    const raft::Index applied = std::max(state_.machine->applied(), log.base());
    const std::uint64_t waiting = writes_.staged().size() + (log.last() - applied);
    return state_.machine->used_bytes() + writes_.staged_bytes() +
           log.bytes(applied + 1, log.last()) + waiting * key_overhead_bytes;
}

/// Rejects the request if it returns false.
bool Replica::fits_quota(const Caller& caller, const kv::Command& command) {
    if (caller.op != wire::Op::put && caller.op != wire::Op::compare_and_set) return true;
    const std::uint64_t used = state_.machine->used_bytes();
    const std::uint64_t promised = promised_bytes();
    const std::uint64_t most = command.key.size() + command.value.size() + key_overhead_bytes;
    if (promised + most <= quota_.limit()) return true; // spares the lookup
    const std::uint64_t growth = Quota::growth(state_.machine->table(), command);
    if (growth == 0 || promised + growth <= quota_.limit()) return true;
    const std::string member = "member " + std::to_string(quota_.limited_by());
    // A new leader may not have applied a delete that its predecessor has acknowledged.
    const bool current = core_.log().term(state_.machine->applied()) == core_.term();
    if (!current || used + growth <= quota_.limit()) {
        reject(caller, Status::overloaded, "writes in flight may use up the quota of " + member);
    } else {
        reject(
            caller, Status::refused,
            "the quota of " + std::to_string(quota_.limit()) + " bytes would be exceeded (" +
                std::to_string(used) + R"( are used); delete keys or raise "quotaBytes" on )" +
                member + ", which has the smallest");
    }
    return false;
}

void Replica::stage(const Caller& caller, wire::Bytes command) {
    // A leader stays only if no other voter is fit, and then their logs may be lost too.
    if (log_watch_.lost()) return reject(caller, Status::unavailable, log_watch_.reason());
    if (!health_.lost_file().empty())
        return reject(caller, Status::unavailable, health_.lost_file());
    if (writes_.staged_bytes() + command.size() > write_bytes_max)
        return reject(caller, Status::overloaded, "too many bytes wait to be written");
    writes_.stage(caller, std::move(command));
}

/// Group commit without a timer: writes gather while the leader's previous batch is being synced.
/// Each member then pays for one message, one write and one sync per batch.
bool Replica::may_propose() const {
    if (writes_.staged().empty() || !leads()) return !writes_.staged().empty();
    if (core_.log().stable() != core_.log().last()) return false;
    // A batch much smaller than what is in flight would only queue behind it at the followers.
    return 2 * writes_.staged().size() >= writes_.proposed() ||
           now() - writes_.staged().front().caller.arrived >= std::chrono::milliseconds(2);
}

void Replica::propose_staged() {
    for (const WriteQueue::Write& staged : writes_.staged())
        track(staged.caller, core_.propose(staged.command));
    writes_.clear_staged();
}

void Replica::track(const Caller& caller, const raft::ProposeResult& result) {
    using Proposed = raft::ProposeStatus;
    switch (result.status) {
    case Proposed::accepted:
        if (const auto replaced = writes_.take_proposal(result.index))
            reject(replaced->caller, Status::leadership_lost);
        writes_.add_proposal(result.index, {caller, result.term});
        return;
    case Proposed::not_leader:
        return redirect(caller);
    case Proposed::overloaded:
        return reject(caller, Status::overloaded, "too many bytes wait to be committed");
    case Proposed::invalid_change:
        return reject(caller, Status::refused, "the cluster needs at least one voter");
    case Proposed::would_lose_quorum:
        return reject(caller, Status::refused, "the reachable voters would not form a quorum");
    case Proposed::learner_not_ready:
        return reject(caller, Status::unavailable, "the learner has not caught up");
    default:
        return reject(caller, Status::unavailable, to_string(result.status));
    }
}

void Replica::answer_write(const raft::Entry& entry, kv::Answer answer) {
    const auto waiting = writes_.take_proposal(entry.index);
    if (!waiting) return;
    const Caller& caller = waiting->caller;
    if (waiting->term != entry.term) return reject(caller, Status::leadership_lost);
    if (abstains()) return reject(caller, Status::timeout, log_watch_.reason());
    if (state_.machine->first_deferred() != 0 && entry.kind == raft::EntryKind::command)
        return reject(caller, Status::timeout, "this member no longer executes commands");
    // The write has happened, so this cannot be `overloaded`. A retry gets the stored answer.
    if (answer.value.size() > wire::key_bytes_max) {
        if (network_.congested(caller.connection) || answered_bytes_ >= 4 * write_bytes_max)
            return reject(caller, Status::timeout, "too many responses are unread");
        answered_bytes_ += answer.value.size();
    }
    if (caller.op == wire::Op::command && answer.status == kv::Status::mismatch) {
        return respond_once_confirmed(
            caller, {.status = Status::reply_too_large,
                     .message = "the command was applied, but its reply exceeds 1 MiB"});
    }
    counters_.write_latency.add(now() - caller.arrived);
    wire::Response response{
        .status = status_of(answer.status),
        .found = answer.found,
        .duplicate = answer.duplicate,
        .session = session_id(answer.session, directory_.identity().instances, options_.id),
        .value = std::move(answer.value)};
    if (caller.op == wire::Op::command) return respond_once_confirmed(caller, std::move(response));
    respond(caller, std::move(response));
}

void Replica::request_read_index() {
    const std::uint64_t batch = reads_.begin_round();
    rounds_begun_[batch] = now();
    const raft::ReadStatus asked = core_.read_index(batch);
    if (asked == raft::ReadStatus::accepted) return;
    settle_reads(
        batch, asked == raft::ReadStatus::overloaded ? Status::overloaded : Status::no_leader);
}

bool Replica::falls_behind() const {
    return !leads() && core_.leader() != raft::no_node && !rounds_begun_.empty() &&
           now() - rounds_begun_.begin()->second > 3 * election_timeout();
}

/// A member that applies slowly completes every round, but late, so its beginning is what counts.
void Replica::settle_reads(std::uint64_t batch, Status status) {
    const auto round = rounds_begun_.extract(batch);
    const char* why = core_.leader() == raft::no_node ? "" : "no quorum confirmed the read";
    if (status != Status::ok) return reject(reads_.fail(batch), status, why);
    rounds_begun_.erase(rounds_begun_.begin(), rounds_begun_.lower_bound(batch));
    if (round && !execution_) quorum_seen_ = round.mapped();
    if (round && execution_ && !probe_) probe_.emplace(state_.machine->applied(), round.mapped());
    reads_.confirm(batch);
}

void Replica::answer_reads() {
    // A bounded amount per turn, so that large or slow reads cannot delay heartbeats.
    if (!may_answer_reads()) return;
    const Time deadline = now() + std::chrono::milliseconds(5);
    for (std::size_t bytes = 0; reads_.has_confirmed() && bytes < wire::range_bytes_max;) {
        const ReadQueue::Read read = reads_.take_confirmed();
        if (network_.congested(read.caller.connection)) {
            reject(read.caller, Status::overloaded, "too many responses are unread");
            continue;
        }
        if (read.caller.op != wire::Op::barrier && !has_state()) {
            refuse_to_execute(read.caller);
            continue;
        }
        if (read.caller.op == wire::Op::backup) {
            snapshots_.begin_backup(read.caller.connection, answer_to(read.caller));
            continue;
        }
        wire::Response response;
        if (read.caller.op != wire::Op::barrier)
            bytes += state_.machine->read(read.caller.op, read.query, response);
        const Time answered = now();
        counters_.read_latency.add(answered - read.caller.arrived);
        if (read.caller.op == wire::Op::query) {
            respond_once_confirmed(read.caller, std::move(response));
        } else {
            respond(read.caller, std::move(response));
        }
        if (answered >= deadline) return;
    }
}

void Replica::answer_failures() {
    for (const raft::FailedRead& read : output_.failed_reads)
        settle_reads(read.context, Status::no_leader);
    for (const raft::FailedProposals& failed : output_.failed_proposals)
        reject(writes_.fail_proposals(failed.first, failed.last), Status::leadership_lost);
    if (transfer_ && output_.transfer && output_.transfer->failure) {
        reject(transfer_->caller, Status::timeout, "the target did not take over in time");
        transfer_.reset();
    }
}

void Replica::expire(Time arrived_before) {
    reject(
        writes_.expire_staged(arrived_before), Status::unavailable,
        "the leader's disk is full or stalled");
    reject(writes_.expire_proposals(arrived_before), Status::timeout, "not committed in time");
    reject(reads_.expire(arrived_before), Status::no_leader, "no quorum confirmed the read");
    if (options_.machine.make) {
        reject(
            reads_.expire_confirmed(arrived_before), Status::unavailable,
            "the state machine is busy with a snapshot or other queries");
        drop_withheld(arrived_before);
    }
    if (transfer_ && transfer_->caller.arrived < arrived_before) {
        reject(transfer_->caller, Status::timeout, "no leader was elected in time");
        transfer_.reset();
    }
}

void Replica::respond(const Caller& caller, wire::Response response) {
    PROMTACT_ASSERT(in_flight_ > 0);
    --in_flight_;
    ++counters_.responses[{caller.op, response.status}];
    wire::Bytes* out = network_.response_buffer(caller.connection);
    if (out == nullptr) return;
    response.id = caller.id;
    response.leader = core_.leader();
    response.term = core_.term();
    if (response.index == 0) response.index = state_.machine->applied();
    wire::encode(response, *out);
}

Snapshotter::Answer Replica::answer_to(const Caller& caller) {
    return [this, caller](wire::Response response) { respond(caller, std::move(response)); };
}

void Replica::reject(const Caller& caller, Status status, std::string_view why) {
    if (status == Status::no_leader) {
        const std::string cause = network_.explain(why.empty() ? why_not_ready() : why);
        return respond(caller, {.status = status, .message = cause});
    }
    respond(caller, {.status = status, .message = std::string(why)});
}

void Replica::reject(const Callers& callers, Status status, std::string_view why) {
    for (const Caller& caller : callers)
        reject(caller, status, why);
}

void Replica::refuse_to_execute(const Caller& caller) {
    if (!leads()) return redirect(caller);
    const std::string_view why = execution_->problem();
    reject(caller, Status::unavailable, why.empty() ? "the leader executes no commands" : why);
}

void Replica::redirect(const Caller& caller) {
    if (core_.leader() == raft::no_node) return reject(caller, Status::no_leader);
    respond(
        caller,
        {.status = Status::not_leader, .leader_address = address_of(core_.leader()).client});
}

} // namespace promtact::service
