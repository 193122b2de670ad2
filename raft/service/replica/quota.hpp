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

#include <promtact/kv/state_machine.hpp>
#include <promtact/raft/configuration.hpp>

namespace promtact::service {

class Quota {
  public:
    /// Memory allowed for a key besides its bytes and those of its value.
    static constexpr std::uint64_t key_overhead = 144;

    [[nodiscard]] static std::uint64_t used(const kv::StateMachine& machine) {
        return machine.stored_bytes() + key_overhead * machine.keys();
    }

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
        if (!old) return command.key.size() + command.value.size() + key_overhead;
        return command.value.size() - std::min(command.value.size(), old->size());
    }

    /// Notes what a member, or this one, can store. 0 leaves it out.
    void set(raft::NodeId member, std::uint64_t bytes) { bytes_[member] = bytes; }
    /// Every voter holds all data, so the smallest decides.
    void update(const raft::Configuration& members) {
        limit_ = std::numeric_limits<std::uint64_t>::max();
        for (const auto& [member, bytes] : bytes_)
            if (bytes != 0 && members.is_voter(member)) limit_ = std::min(limit_, bytes);
    }
    [[nodiscard]] std::uint64_t limit() const noexcept { return limit_; }

  private:
    std::map<raft::NodeId, std::uint64_t> bytes_{};
    std::uint64_t limit_ = std::numeric_limits<std::uint64_t>::max();
};

} // namespace promtact::service
