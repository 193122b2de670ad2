// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a listener remembers of a plug-pull test. A block's content follows from its run and its
// sequence number, so the count of acknowledged blocks describes all of them.
#pragma once

#include <cstdint>

#include "wire_internal.hpp"

namespace promtact::gates::peer {

/// How the writer's reports ended.
enum class Ending : std::uint8_t {
    silent,      // without notice, or not yet
    stopped,     // the writer said that it was ending
    disk_failed, // the writer said that its disk returned an error
    closed,      // the writer's kernel closed the connection right after a report
};

struct Ledger {
    std::uint64_t place = 0; // digest of the writer's host and directory
    std::uint64_t run = 0;
    std::uint64_t mount = 0; // digest of the mount point, filesystem type and size
    std::uint64_t boot = 0;
    std::uint64_t blocks = 0; // those with a lower sequence number were acknowledged as durable
    Ending ending = Ending::silent;
    bool flushes_withheld = false; // the kernel sent none to the writer's disk, despite its cache

    static constexpr std::uint64_t withheld_bit = 0x100; // beside the ending
    [[nodiscard]] Values values() const {
        const auto last =
            static_cast<std::uint64_t>(ending) | (flushes_withheld ? withheld_bit : 0);
        return {place, run, mount, boot, blocks, last};
    }
    static Ledger from(const Values& values) {
        const Ending ending = ending_from(values[5] & ~withheld_bit);
        const bool withheld = (values[5] & withheld_bit) != 0;
        return {values[0], values[1], values[2], values[3], values[4], ending, withheld};
    }
    /// An unknown ending is `stopped`, which cannot pass.
    static Ending ending_from(std::uint64_t value) {
        return value <= static_cast<std::uint64_t>(Ending::closed) ? static_cast<Ending>(value)
                                                                   : Ending::stopped;
    }
};

} // namespace promtact::gates::peer
