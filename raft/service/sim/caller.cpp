// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "sim/caller.hpp"

#include <algorithm>
#include <cerrno>
#include <utility>

#include <promtact/base/text/format.hpp>

namespace promtact::service_sim {

Caller::Caller(
    const World& world, Sockets& sockets, const service::Host& clock, client::Options options,
    std::uint64_t id)
    : world_(world), sockets_(sockets), clock_(clock), options_(std::move(options)),
      retrier_(options_), id_(id), draws_(world.seed, Draws::Stream::caller, id) {}

void Caller::call(wire::Request request, Done done) {
    PROMTACT_ASSERT(idle());
    done_ = std::move(done);
    not_before_ = {};
    retrier_.begin(std::move(request), now());
}

void Caller::run() {
    if (deadline_ && now() >= *deadline_)
        end_attempt(Error::from_errno(ETIMEDOUT, "wait for a response"));
    if (idle() || deadline_ || now() < not_before_) return;
    downloaded_ ? ask_for_piece() : attempt();
}

void Caller::attempt() {
    const auto next = retrier_.next(now());
    if (!next) return complete(retrier_.take_reply());
    deadline_ = next->respond_by;
    if (connection_ != 0) return transmit(retrier_.request());
    const Endpoint to = world_.resolve(retrier_.address());
    if (to.machine == NodeId(0) || to.port != client_port)
        return world_.violate("a redirect names a client address", retrier_.address());
    connection_ = sockets_.connect(to.machine, client_port);
}

void Caller::transmit(const wire::Request& request) {
    if (request.session != sent_.session || request.number != sent_.number)
        sent_ = {request.session, request.number};
    ++sent_.attempts;
    wire::Bytes bytes;
    wire::encode(request, bytes);
    send_bytes(sockets_, connection_, bytes);
}

void Caller::take(const Sockets::Event& event) {
    if (event.change == Change::connected) {
        connected_ = true;
        transmit(retrier_.request());
    } else if (event.change != Change::received) {
        if (deadline_ || downloaded_) end_attempt(Error::from_errno(ECONNRESET, "read a response"));
        disconnect();
    } else {
        const wire::Bytes& bytes = (*event.payload)->bytes;
        input_.insert(input_.end(), bytes.begin(), bytes.end());
        const auto frame = wire::parse_frame(input_);
        if (frame && !*frame) return;
        auto response = frame ? wire::decode_response((*frame)->payload) : frame.error();
        const bool asked = response && deadline_ && response->id == retrier_.request().id &&
                           (*frame)->size() == input_.size();
        input_.clear();
        if (asked) on_response(std::move(*response));
        if (!asked) world_.violate("a request gets one readable response", retrier_.address());
    }
}

void Caller::on_response(wire::Response response) {
    if (downloaded_) {
        client::Reply chunk;
        static_cast<wire::Response&>(chunk) = std::move(response);
        return download(std::move(chunk));
    }
    if (sent_.number != 0) check(response);
    const bool losable = id_ != 0 && sent_.number != 0 && world_.reply_lost_every != 0;
    if (!losable || !draws_.one_in(world_.reply_lost_every))
        return end_attempt(std::move(response));
    // The retry comes late, so that other writes, a snapshot or an election can fall in between.
    end_attempt(Error::from_errno(ECONNRESET, "read a response"));
    not_before_ =
        std::max(not_before_, now() + world_.steps(draws_.between(0, 3 * election_steps)));
}

/// The client library hides these two errors of a server where it can, but other clients need not.
void Caller::check(const wire::Response& response) {
    if (response.duplicate) world_.reach(goal::duplicate);
    if (response.status == wire::Status::timeout) world_.reach(goal::timed_out);
    if (response.status == wire::Status::session_expired) world_.reach(goal::expired);
    const bool seen_before = response.duplicate || response.status == wire::Status::stale_request;
    if (!seen_before || sent_.in_doubt || world_.rewound) return;
    world_.violate(
        sent_.attempts == 1 ? "a session belongs to one client"
                            : "an attempt that was refused has no effect",
        format_text(
            "{} answered {}{} to attempt {} of write {} in session {}, of which no earlier attempt "
            "can have been applied",
            retrier_.address(), wire::to_string(response.status),
            response.duplicate ? " (duplicate)" : "", sent_.attempts, sent_.number, sent_.session));
}

void Caller::end_attempt(Result<wire::Response> response) {
    deadline_.reset();
    if (downloaded_) return complete({});
    if (response ? wire::is_outcome_unknown(response->status) : connected_) sent_.in_doubt = true;
    not_before_ = retrier_.finish(connected_, std::move(response), now());
    if (retrier_.take_disconnect()) disconnect();
    if (!retrier_.done()) return;
    client::Reply reply = retrier_.take_reply();
    if (!reply.ok() || retrier_.request().op != wire::Op::backup) return complete(reply);
    downloaded_.emplace();
    download(std::move(reply));
}

void Caller::download(client::Reply chunk) {
    if (chunk.status != wire::Status::ok) return complete({});
    *downloaded_ += chunk.value;
    if (!chunk.more) {
        chunk.outcome = client::Outcome::success;
        chunk.value = *downloaded_;
        return complete(chunk);
    }
    // A slow download lets snapshots be written and installed in the meantime.
    const bool slow = world_.varied && world_.now() < world_.calm && draws_.one_in(2);
    deadline_.reset();
    not_before_ = now() + world_.steps(slow ? draws_.between(0, election_steps) : 0);
}

void Caller::ask_for_piece() {
    wire::Request request = retrier_.request();
    request.offset = downloaded_->size();
    deadline_ = now() + options_.timeout;
    transmit(request);
}

void Caller::complete(const client::Reply& reply) {
    if (std::exchange(downloaded_, std::nullopt)) disconnect();
    deadline_.reset();
    std::exchange(done_, nullptr)(reply);
}

void Caller::disconnect() {
    sockets_.close(std::exchange(connection_, 0));
    connected_ = false;
    input_.clear();
}

void Caller::crash() {
    disconnect();
    retrier_ = client::Retrier(options_);
    sent_ = {};
    client::Reply lost;
    lost.outcome = client::Outcome::unknown;
    if (!idle()) complete(lost);
}

} // namespace promtact::service_sim
