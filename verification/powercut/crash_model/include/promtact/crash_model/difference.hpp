// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Where a program can tell the recorder from a real file system.
#pragma once

#include <cstdint>
#include <string>

namespace promtact::crash_model {

/// A difference that a program has met.
enum class Difference : std::uint8_t {
    interruptible_calls,
    ignored_signal,
    own_listener,
    direct_buffer,
    direct_alignment,
    extending_write,
    no_wait,
    ranged_sync,
    statistics,
    holes,
    ioctl,
    acl,
    large_attribute,
};

/// A warning for a report.
std::string warning_of(Difference difference);

} // namespace promtact::crash_model
