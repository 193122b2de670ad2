// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "requests.hpp"

#include <algorithm>

#include <promtact/base/assert.hpp>

namespace promtact::raft_sim {

using engine::ClientCommand;
using engine::ClientOperation;

void Requests::proposed(
    const raft::ProposeResult& result, const std::optional<ClientOperation>& operation,
    std::uint64_t now) {
    if (!result.accepted()) return refused(to_string(result.status), operation);
    ++asked_;
    waiting_[result.index] = {result.term, operation, now};
}

void Requests::read_asked(
    std::uint64_t context, const ClientOperation& operation, raft::Index committed,
    std::uint64_t now) {
    ++asked_;
    const bool fresh = reads_.emplace(context, WaitingRead{{operation, committed}, now}).second;
    PROMTACT_ASSERT(fresh);
}

void Requests::refused(std::string_view why, const std::optional<ClientOperation>& operation) {
    ++asked_;
    ++failed_[why];
    if (operation)
        answers_.push_back({.client = operation->client, .id = operation->id, .done = false});
}

/// Whether it happens nobody knows: who has a session asks again, anybody else gives up.
void Requests::unknown(const Waiting& waiting, std::string_view why) {
    ++failed_[why];
    if (!waiting.operation || waiting.operation->session != 0) return;
    answers_.push_back(
        {.client = waiting.operation->client,
         .id = waiting.operation->id,
         .done = false,
         .unknown = true});
}

void Requests::applied(const raft::Entry& entry, const kv::Answer* answer) {
    const auto found = waiting_.find(entry.index);
    if (found == waiting_.end()) return;
    const Waiting waiting = found->second;
    waiting_.erase(found);
    if (waiting.term != entry.term) return unknown(waiting, "overwritten");
    if (!waiting.operation || answer == nullptr) {
        ++answered_;
        return;
    }
    engine::ClientAnswer reply{.client = waiting.operation->client, .id = waiting.operation->id};
    switch (answer->status) {
    case kv::Status::ok:
    case kv::Status::mismatch:
        ++answered_;
        reply.succeeded = answer->status == kv::Status::ok;
        if (waiting.operation->command == ClientCommand::open_session)
            reply.value = answer->session;
        break;
    case kv::Status::session_expired:
    case kv::Status::stale_request:
        ++failed_[to_string(answer->status)];
        reply.done = false;
        reply.unknown = true;
        break;
    case kv::Status::invalid:
    case kv::Status::too_many:
        ++failed_[to_string(answer->status)];
        reply.done = false;
        break;
    }
    answers_.push_back(reply);
}

void Requests::failed(const raft::FailedProposals& proposals) {
    auto waiting = waiting_.lower_bound(proposals.first);
    while (waiting != waiting_.end() && waiting->first <= proposals.last) {
        ++let_down_;
        unknown(waiting->second, to_string(proposals.why));
        waiting = waiting_.erase(waiting);
    }
}

void Requests::failed(const raft::FailedRead& read) {
    const auto asked = take_read(read.context);
    if (!asked) return;
    ++let_down_;
    ++failed_[to_string(read.why)];
    answers_.push_back(
        {.client = asked->operation.client, .id = asked->operation.id, .done = false});
}

std::optional<Requests::Asked> Requests::take_read(std::uint64_t context) {
    const auto found = reads_.find(context);
    if (found == reads_.end()) return std::nullopt;
    const Asked asked = found->second.asked;
    reads_.erase(found);
    return asked;
}

void Requests::answered_read(const Asked& asked, std::optional<std::uint64_t> value) {
    ++answered_;
    answers_.push_back(
        {.client = asked.operation.client, .id = asked.operation.id, .value = value});
}

void Requests::skipped(raft::Index through) {
    while (!waiting_.empty() && waiting_.begin()->first <= through) {
        unknown(waiting_.begin()->second, "skipped_by_snapshot");
        waiting_.erase(waiting_.begin());
    }
}

void Requests::crashed() {
    for (std::size_t n = waiting_.size() + reads_.size(); n > 0; --n)
        ++failed_["crashed"];
    waiting_.clear();
    reads_.clear();
    answers_.clear();
}

std::optional<Requests::Oldest> Requests::oldest() const noexcept {
    // Both are asked in the order of their keys.
    std::optional<Oldest> oldest;
    if (!waiting_.empty())
        oldest = {waiting_.begin()->second.since, "proposal", waiting_.begin()->first};
    if (!reads_.empty() && (!oldest || reads_.begin()->second.since < oldest->since))
        oldest = {reads_.begin()->second.since, "read", reads_.begin()->first};
    return oldest;
}

void Requests::add_to(sim::RequestsReport& report) const {
    report.asked += asked_;
    report.answered += answered_;
    report.open += waiting_.size() + reads_.size();
    for (const auto& [why, times] : failed_) {
        const auto known =
            std::ranges::find(report.failed, why, &sim::RequestsReport::Reason::word);
        if (known == report.failed.end()) {
            report.failed.push_back({std::string(why), times});
        } else {
            known->count += times;
        }
    }
}

} // namespace promtact::raft_sim
