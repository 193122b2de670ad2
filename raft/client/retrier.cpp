// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <utility>

#include <promtact/client/client.hpp>

#include "transport_text.hpp"

namespace promtact::client {
namespace {

using wire::Op;
using wire::Status;

bool is_write(Op op) {
    return op == Op::put || op == Op::remove || op == Op::compare_and_set || op == Op::command;
}

// A session that was opened without our knowledge only expires, so it does not count.
bool has_effect(Op op) {
    return is_write(op) || op == Op::member_add || op == Op::member_promote ||
           op == Op::member_remove || op == Op::transfer;
}

// A cluster that was rebuilt hands out the same session ids again. If none of our attempts can have
// been applied, a request number that is already used means that somebody else has our id.
bool is_of_another_client(const Reply& reply) {
    return reply.outcome != Outcome::unknown &&
           (reply.duplicate || reply.status == Status::stale_request);
}

// Otherwise a leader that cannot be used would leave nothing but a follower's `not_leader`.
void explain_redirect(Reply& reply, const std::map<std::string, std::string>& failures) {
    const auto failure = failures.find(reply.leader_address);
    if (reply.status == Status::not_leader && failure != failures.end())
        reply.message = "the leader cannot be used: " + failure->second;
}

} // namespace

void Retrier::begin(wire::Request request, Deadline now) {
    request_ = std::move(request);
    if (options_.addresses.empty()) return refuse(Status::invalid, "no member address was given");
    // Checked here because a server drops the connection on an oversized frame, and that would
    // look like an unknown outcome. A range bound may be a key followed by a zero byte.
    const std::size_t key_max = wire::key_bytes_max + (request_.op == Op::range ? 1 : 0);
    if (std::max(request_.key.size(), request_.end.size()) > key_max)
        return refuse(Status::too_large, "a key is limited to 4096 bytes");
    if (request_.op == Op::query && request_.value.size() > wire::query_bytes_max)
        return refuse(Status::too_large, "a query is limited to 64 KiB");
    if (request_.op == Op::command && request_.value.size() > wire::value_bytes_max)
        return refuse(Status::too_large, "a command is limited to 1 MiB");
    if (std::max(request_.value.size(), request_.expected ? request_.expected->size() : 0) >
        wire::value_bytes_max)
        return refuse(Status::too_large, "a value is limited to 1 MiB");
    deadline_ = now + options_.timeout;
    if (is_write(request_.op) && request_.session == 0) return begin_write();
    begin_exchange(Phase::other);
}

void Retrier::begin_close(Deadline now) {
    request_ = {.op = Op::close_session, .session = std::exchange(session_, 0)};
    deadline_ = now + options_.attempt_timeout;
    begin_exchange(request_.session == 0 ? Phase::done : Phase::other);
}

void Retrier::refuse(Status status, std::string message) {
    phase_ = Phase::done;
    reply_ = {};
    reply_.status = status;
    reply_.message = std::move(message);
}

void Retrier::begin_exchange(Phase phase) {
    refuse(Status::unavailable, "no time was left to send the request");
    phase_ = phase;
    patience_ = options_.attempt_timeout;
    silent_.clear();
    failures_.clear();
    refusals_ = 0;
    transfers_ = 0;
    probe_ = Probe::none;
}

void Retrier::begin_write() {
    if (session_ == 0) return begin_exchange(Phase::opening);
    // Advancing first_unanswered also fences an earlier write of unknown outcome: it cannot be
    // applied after this one.
    request_.session = session_;
    request_.number = ++last_number_;
    request_.first_unanswered = request_.number;
    begin_exchange(Phase::writing);
}

void Retrier::end_exchange() {
    const Phase ended = std::exchange(phase_, Phase::done);
    if (ended == Phase::opening && reply_.ok()) {
        session_ = reply_.session;
        last_number_ = 0;
        begin_write();
    } else if (ended == Phase::writing && reply_.status == Status::session_expired) {
        session_ = 0;
        // A new session would not recognise an attempt made under the old one.
        if (reply_.outcome != Outcome::unknown) begin_write();
    }
}

std::optional<Retrier::Attempt> Retrier::next(Deadline now) {
    while (!done() && (now >= deadline_ || refusals_ >= options_.addresses.size()))
        end_exchange();
    if (done()) return std::nullopt;
    ++reply_.attempts;
    if (address_.empty())
        address_ = options_.addresses[next_address_++ % options_.addresses.size()];
    // A slow query would stall each member in turn, so silence does not move it on. It therefore
    // goes only to a member that has just answered, if need be a request for its status.
    const bool alive = address_ == alive_ && (probe_ == Probe::answered || now < alive_until_);
    probe_ = request_.op == Op::query && !alive ? Probe::in_flight : Probe::none;
    wire::Request& own = phase_ == Phase::opening ? open_ : request_;
    wire::Request& sent = probe_ == Probe::in_flight ? status_ : own;
    sent.id = ++last_id_;
    sent.cluster = options_.cluster;
    if (sent.op == Op::query)
        return Attempt{.connect_by = std::min(deadline_, now + patience_), .respond_by = deadline_};
    // Repeating a large write that is still being replicated would slow it down further.
    const std::size_t bytes = sent.value.size() + (sent.expected ? sent.expected->size() : 0);
    const auto transmission = options_.attempt_timeout * static_cast<int>(bytes / (256 << 10));
    return Attempt{
        .connect_by = std::min(deadline_, now + patience_),
        .respond_by = std::min(deadline_, now + patience_ + transmission)};
}

Deadline Retrier::finish(bool connected, Result<wire::Response> response, Deadline now) {
    const Op op = request().op;
    // Once an attempt is in doubt, only the state machine's own answer settles the call.
    const bool unread = !response && response.error().code == Errc::refused;
    const bool in_doubt =
        response ? wire::is_outcome_unknown(response->status) : connected && !unread;
    if (in_doubt && has_effect(op)) reply_.outcome = Outcome::unknown;
    alive_ = response ? address_ : "";
    alive_until_ = now + options_.attempt_timeout / 10;
    if (!response) return on_silence(response.error(), now);
    if (probe_ == Probe::in_flight && response->status == Status::ok) {
        // Each member that is not ready is passed over once, since another may answer at once.
        if (response->node && !response->node->ready && !request_.stale &&
            options_.addresses.size() > 1 &&
            failures_.emplace(address_, response->message).second) {
            prefer("");
            return now;
        }
        probe_ = Probe::answered;
        --reply_.attempts;
        return now;
    }
    static_cast<wire::Response&>(reply_) = std::move(*response);
    reply_.answered = true;
    reply_.address = address_;
    failures_.erase(address_);
    explain_redirect(reply_, failures_);
    if (session_ != 0 && request().session == session_ && is_of_another_client(reply_))
        reply_.status = Status::session_expired;
    if (reply_.status == Status::ok) reply_.outcome = Outcome::success;
    if (reply_.status == Status::mismatch) reply_.outcome = Outcome::failure;
    // The caller can neither use the reply nor assume that nothing happened.
    if (reply_.status == Status::reply_too_large) reply_.outcome = Outcome::unknown;
    // Each attempt to transfer leadership pauses all writes for an election timeout.
    const bool enough = op == Op::transfer && in_doubt && ++transfers_ == 2;
    const bool foreign = reply_.status == Status::wrong_cluster;
    if (enough || (!foreign && !wire::is_retryable(reply_.status))) {
        end_exchange();
        return now;
    }
    refusals_ = foreign ? refusals_ + 1 : 0;
    // A member that is busy, or that knows a leader and asks us to wait, is the right one.
    const bool wait_here =
        reply_.status == Status::overloaded ||
        (reply_.status == Status::unavailable && has_effect(op) && reply_.leader != 0);
    if (!wait_here) prefer(options_.follow_leader ? reply_.leader_address : "");
    return back_off(wait_here, now);
}

Deadline Retrier::on_silence(const Error& error, Deadline now) {
    // A member that we keep returning to may be slow rather than dead.
    if (error.code == Errc::timeout && !silent_.insert(address_).second) patience_ *= 2;
    if (error.code == Errc::denied || error.code == Errc::refused) ++refusals_;
    if (!reply_.answered) reply_.message = transport_text(error);
    // The last attempt is cut short by the deadline, which must not hide an earlier cause.
    if (error.code != Errc::timeout || !failures_.contains(address_))
        failures_[address_] = transport_text(error);
    explain_redirect(reply_, failures_);
    prefer("");
    return back_off(false, now);
}

// The first retries are immediate, because they usually follow a redirect. Later ones wait up to
// 64 ms, with jitter from the clock so that clients do not return together.
Deadline Retrier::back_off(bool overloaded, Deadline now) const {
    if (reply_.attempts < 3 && !overloaded) return now;
    const std::chrono::nanoseconds half =
        std::chrono::microseconds(250 << std::min(reply_.attempts, 7U));
    const auto jitter = now.time_since_epoch() % std::chrono::microseconds(1);
    return std::min(deadline_, now + half + half * jitter.count() / 1000);
}

void Retrier::prefer(const std::string& address) {
    disconnect_ = disconnect_ || address != address_;
    address_ = address;
}

} // namespace promtact::client
