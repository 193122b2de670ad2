// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "replica/admission.hpp"

#include <cstddef>
#include <utility>

#include <promtact/base/assert.hpp>
#include <promtact/base/os/log.hpp>
#include <promtact/wire/codec.hpp>

namespace promtact::service {
namespace {

constexpr std::size_t kept_bytes_max = 256 << 10; // beyond it frames are dropped, as Raft allows
constexpr std::size_t text_bytes_max = 1024;
// In election timeouts.
constexpr std::uint64_t claim_lifetime = 8;
constexpr std::uint64_t warning_lifetime = 10;

} // namespace

std::string Admission::Claim::name() const {
    return "process " + std::to_string(process) + (origin.dialled ? " at " : " from ") +
           origin.host + ":" + std::to_string(origin.port) +
           (place.empty() ? "" : " (" + place + ")");
}

void Admission::on_opened(ConnectionId connection, PeerOrigin origin, bool has_address) {
    PROMTACT_ASSERT(origin.member != 0);
    PROMTACT_ASSERT(!claims_.contains(connection));
    claims_[connection] = {
        .origin = std::move(origin), .has_address = has_address, .opened = ticks_};
}

void Admission::on_closed(ConnectionId connection) {
    claims_.erase(connection);
    changed_ = true;
}

void Admission::tick() {
    ++ticks_;
    changed_ = true;
}

Result<std::uint64_t> Admission::on_frame(ConnectionId connection, const wire::Frame& frame) {
    const auto found = claims_.find(connection);
    if (found == claims_.end()) return std::uint64_t{0}; // it was refused and is closing
    Claim& claim = found->second;
    claim.heard = ticks_;
    if (frame.kind == wire::FrameKind::ping && !frame.payload.empty()) {
        PROMTACT_TRY_ASSIGN(const wire::Report report, wire::decode_report(frame.payload));
        if (report.standing) PROMTACT_TRY(on_report(claim, report));
    }
    // Without a full report after the hello, a clone or a second history would go unnoticed.
    if (claim.process == 0) {
        return Error{
            Errc::refused, 0,
            "member " + std::to_string(claim.origin.member) +
                " runs a release before 0.6.0; upgrade every member to 0.9.0 first"};
    }
    if (claim.admitted) return claim.origin.member;
    changed_ = true;
    if (claim.frames.size() + frame.size() <= kept_bytes_max) {
        const std::size_t start = wire::begin_frame(claim.frames);
        wire::Writer(claim.frames).raw(frame.payload);
        wire::end_frame(claim.frames, start, frame.kind);
    }
    return std::uint64_t{0};
}

Result<void> Admission::on_report(Claim& claim, const wire::Report& report) {
    const std::uint64_t member = claim.origin.member;
    if (claim.process == 0) {
        claim.process = report.process;
        claim.place = report.text.substr(0, text_bytes_max / 4);
        claim.copy = report.refused == report.process || members_[member].copy == report.process;
    }
    if (report.echo != 0 && claim.admitted) {
        changed_ = true;
        for (auto& [id, other] : claims_) {
            if (!other.admitted && other.origin.member == member && other.process == report.echo)
                other.copy = true;
        }
    }
    if (report.refused != process_) return {};
    changed_ = true;
    if (why_refused_.empty()) {
        why_refused_ = "member " + std::to_string(member) +
                       " refuses this process: " + report.text.substr(0, text_bytes_max);
        log_event(
            LogLevel::error, "this process is a second copy of its member",
            {{"reason", why_refused_}});
    }
    return Error{Errc::refused, 0, why_refused_};
}

const Admission::Claim* Admission::holder_of(std::uint64_t member) const {
    const Claim* holder = nullptr;
    for (const auto& [id, claim] : claims_) {
        if (!claim.admitted || claim.origin.member != member) continue;
        if (holder == nullptr || claim.heard > holder->heard) holder = &claim;
    }
    return holder;
}

/// Equal numbers are not enough: the clone of a virtual machine's memory has the same. But a member
/// dials only while it has no connection.
bool Admission::same_process(const Claim& claim, const Claim& holder) const {
    if (claim.process != holder.process) return false;
    if (claim.origin.dialled || claim.origin.host == holder.origin.host) return true;
    return claim.origin.dialled != holder.origin.dialled &&
           claim.opened <= holder.opened + election_ticks_;
}

std::optional<Admission::Decision> Admission::decide(Claim& claim) {
    using Kind = Decision::Kind;
    if (!why_refused_.empty()) return Decision{.kind = Kind::refuse, .reason = why_refused_};
    if (claim.admitted) return std::nullopt;
    if (claim.copy) return refuse_copy(claim);
    const std::uint64_t waited = ticks_ - claim.opened;
    if (waited > claim_lifetime * election_ticks_)
        return Decision{.kind = Kind::refuse, .reason = "the connection was not admitted in time"};
    const std::uint64_t process = claim.process;
    if (process == 0) return std::nullopt;
    const Claim* holder = holder_of(claim.origin.member);
    if (holder == nullptr) {
        const bool known = process == members_[claim.origin.member].process;
        if (known || claim.origin.dialled || !claim.has_address || waited >= election_ticks_)
            return admit(claim);
        return std::nullopt; // our own connection will show who has the member's address
    }
    if (same_process(claim, *holder)) return admit(claim);
    if (holder->process == process) {
        // No echo can help. Late frames are no proof, so this refusal does not last.
        if (holder->heard <= claim.opened + election_ticks_) return std::nullopt;
        return refuse_copy(claim);
    }
    if (ticks_ < claim.challenge_at) return std::nullopt;
    claim.challenge_at = ticks_ + election_ticks_;
    return Decision{.kind = Kind::challenge, .process = process};
}

Admission::Decision Admission::admit(Claim& claim) {
    PROMTACT_ASSERT(!claim.admitted);
    PROMTACT_ASSERT(!claim.copy);
    Member& member = members_[claim.origin.member];
    if (claim.origin.dialled || holder_of(claim.origin.member) == nullptr)
        member.name = claim.name();
    member.process = claim.process;
    claim.admitted = true;
    return {.kind = Decision::Kind::admit, .frames = std::exchange(claim.frames, {})};
}

Admission::Decision Admission::refuse_copy(const Claim& claim) {
    PROMTACT_ASSERT(!claim.admitted);
    Member& member = members_[claim.origin.member];
    member.warning = "member " + std::to_string(claim.origin.member) + " runs twice: kept " +
                     member.name + ", refused " + claim.name() + "; stop the refused copy";
    member.warn_until = ticks_ + warning_lifetime * election_ticks_;
    if (claim.copy) member.copy = claim.process;
    return {
        .kind = Decision::Kind::refuse,
        .process = claim.copy ? member.copy : 0,
        .reason = member.warning};
}

std::optional<Admission::Decision> Admission::next() {
    if (!changed_) return std::nullopt;
    for (auto& [id, claim] : claims_) {
        std::optional<Decision> decision = decide(claim);
        if (!decision) continue;
        decision->connection = id;
        decision->member = claim.origin.member;
        if (decision->kind == Decision::Kind::refuse) claims_.erase(decision->connection);
        return decision;
    }
    changed_ = false;
    return std::nullopt;
}

std::vector<std::string> Admission::warnings() const {
    std::vector<std::string> found;
    for (const auto& [id, member] : members_)
        if (ticks_ < member.warn_until) found.push_back(member.warning);
    return found;
}

} // namespace promtact::service
