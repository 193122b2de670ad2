// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The session ids that clients see. The state machine names a session by its log index, and a
// rebuilt cluster reaches the same indexes again. The leader therefore adds the instance number of
// its data directory, which is random and known to all members. An id from any other cluster then
// maps to an index that does not exist, and is answered with session_expired.
//
// Members of earlier releases know only plain indexes. A cluster in which one of them created a
// directory keeps handing those out, so that sessions survive a rolling upgrade. No cluster created
// since accepts them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <map>

namespace promtact::service {

/// Instance numbers by member.
using Instances = std::map<std::uint64_t, std::uint64_t>;

/// The low 16 bits of an instance number that is added to session ids.
inline constexpr std::uint64_t instance_mark = 0x5e55;

/// The instance number of a new data directory, with 46 bits of `random`. Session ids stay below
/// 2^63, and those of a restored cluster are above those of one that started empty.
constexpr std::uint64_t new_instance(std::uint64_t random, bool restored = false) {
    return (restored ? std::uint64_t{1} << 62 : 0) | (random >> 18 << 16) | instance_mark;
}

/// What a member with this instance number adds to a log index.
constexpr std::uint64_t session_offset(std::uint64_t instance) {
    return (instance & 0xffffU) == instance_mark ? instance : 0;
}

/// The id under which member `self` hands out the session opened at `index`. 0 stays 0.
inline std::uint64_t
session_id(std::uint64_t index, const Instances& instances, std::uint64_t self) {
    const bool plain = std::ranges::any_of(
        instances, [](const auto& instance) { return session_offset(instance.second) == 0; });
    return index == 0 || plain ? index : index + session_offset(instances.at(self));
}

/// The inverse of session_id() for any member of this cluster. 0 stays 0.
inline std::uint64_t session_index(std::uint64_t id, const Instances& instances) {
    if (id == 0) return 0;
    std::uint64_t index = std::numeric_limits<std::uint64_t>::max();
    for (const auto& [member, instance] : instances) {
        const std::uint64_t offset = session_offset(instance);
        if (id > offset) index = std::min(index, id - offset);
    }
    return index;
}

} // namespace promtact::service
