// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The limit on the size of the state. The leader checks it before it proposes, so it is not
// replicated and may change at any time. Used by the replica's thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <map>
#include <string_view>
#include <utility>

#include <promtact/raft/configuration.hpp>

#include "machine/hosted_machine.hpp"

namespace promtact::service {

class Quota {
  public:
    /// By how much a put or compare-and-set would enlarge the state as it is now.
    [[nodiscard]] static std::uint64_t
    growth(const kv::StateMachine& machine, const kv::Command& command) {
        // A retry must get its stored answer.
        if (const kv::Session* session = machine.sessions().find(command.request.session)) {
            const auto& answers = session->answers;
            if (std::ranges::count(answers, command.request.number, &kv::KeptAnswer::number) > 0)
                return 0;
        }
        const auto old = machine.get(command.key);
        if (!old) return command.key.size() + command.value.size() + key_overhead_bytes;
        return command.value.size() - std::min(command.value.size(), old->size());
    }

    /// Notes what a member, or this one, can store. 0 leaves it out.
    void set(raft::NodeId member, std::uint64_t bytes) { bytes_[member] = bytes; }
    /// Every voter holds all data, so the smallest decides.
    void update(const raft::Configuration& members) {
        limit_ = std::numeric_limits<std::uint64_t>::max();
        limited_by_ = raft::no_node;
        for (const auto& [member, bytes] : bytes_) {
            if (bytes == 0 || !members.is_voter(member) || bytes >= limit_) continue;
            limit_ = bytes;
            limited_by_ = member;
        }
    }
    [[nodiscard]] std::uint64_t limit() const noexcept { return limit_; }
    /// The voter whose quota is the limit; no_node if there is no limit.
    [[nodiscard]] raft::NodeId limited_by() const noexcept { return limited_by_; }
    /// 0 if the member has not stated one.
    [[nodiscard]] std::uint64_t of(raft::NodeId member) const {
        return bytes_.contains(member) ? bytes_.at(member) : 0;
    }

    /// Becomes true at 80% of the limit and false below 70%, so that it does not flap. Returns
    /// whether nearly_used() has changed.
    bool watch(std::uint64_t used) {
        const bool near = used >= limit_ / 10 * (nearly_used_ ? 7 : 8);
        return near != std::exchange(nearly_used_, near);
    }
    [[nodiscard]] bool nearly_used() const noexcept { return nearly_used_; }

  private:
    std::map<raft::NodeId, std::uint64_t> bytes_{};
    std::uint64_t limit_ = std::numeric_limits<std::uint64_t>::max();
    raft::NodeId limited_by_ = raft::no_node;
    bool nearly_used_ = false;
};

} // namespace promtact::service
