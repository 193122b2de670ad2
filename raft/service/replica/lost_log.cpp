// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A member whose log is lost stays up, because its memory may hold the only copy of the state. It
// follows heartbeats and transfers its leadership, but makes no promise that needs a disk.
#include <algorithm>

#include <promtact/base/error_text.hpp>
#include <promtact/base/os/log.hpp>

#include "replica/replica.hpp"

namespace promtact::service {

void Replica::watch_files() {
    log_watch_.check_all();
    record_loss();
    // Otherwise the path may lead to a directory that is not ours.
    if (!log_watch_.lost()) health_.watch_identity(directory_, now());
}

/// Repeated while the loss lasts, since a copy may arrive at the path at any time.
void Replica::record_loss() {
    if (!log_watch_.lost()) return loss_.reset();
    const bool first = !loss_;
    if (first) {
        const raft::Log& log = core_.log();
        const raft::Index stable = std::max(log.stable(), log.base());
        loss_ = LossRecord{
            .reached = {log.term(stable).value_or(0), stable},
            .configuration_index = std::min(stable, core_.configuration_index())};
        if (core_.possible_loss()) loss_->reached = std::max(loss_->reached, synced_);
    }
    loss_->term = core_.term();
    loss_->vote = core_.vote();
    if (const Result<void> left = leave_loss_record(directory_, *loss_); !left && first) {
        log_event(
            LogLevel::warn, "cannot record the loss yet", {{"reason", describe(left.error())}});
    }
}

bool Replica::abstains() const {
    return log_watch_.lost();
}

/// A leader goes on replicating, so that its successor can catch up.
bool Replica::abstains_from(const raft::Message& message) const {
    if (!abstains()) return false;
    using Type = raft::MessageType;
    switch (message.type) {
    case Type::pre_vote:
    case Type::pre_vote_reply:
    case Type::vote:
    case Type::vote_reply:
        return true;
    case Type::append:
    case Type::snapshot:
    case Type::timeout_now:
        return message.from != options_.id;
    case Type::append_reply:
    case Type::snapshot_reply:
        return message.from == options_.id;
    case Type::heartbeat:
    case Type::heartbeat_reply:
    case Type::read:
    case Type::read_reply:
        return false;
    }
    PROMTACT_UNREACHABLE();
}

} // namespace promtact::service
