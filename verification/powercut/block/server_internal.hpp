// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The process that serves the modelled disk over FUSE, and how its owner steers it.
#pragma once

#include <atomic>
#include <cstdint>

#include <promtact/block/volume.hpp>

namespace promtact::block {

/// Memory shared by the owner and the server. Setting a switch never blocks.
struct Panel {
    using Number = std::atomic<std::uint64_t>;

    std::atomic<bool> off{false};
    std::atomic<bool> hold{true}; // while off
    std::atomic<bool> cut_inside_flush{false};
    Number cut_at_write{UINT64_MAX}; // the value of `writes` at which the power fails
    Number cut_at_flush{UINT64_MAX};
    std::atomic<bool> cut_needs_unflushed_data{false};

    Number flush_us{0};
    Number write_us{0};
    Number slow_ppm{0};
    Number failing_ppm{0};
    Number ignoring_ppm{0};
    std::atomic<bool> stalled{false};
    std::atomic<bool> failing{false};
    std::atomic<bool> unreadable{false};
    std::atomic<bool> ignores_flushes{false};

    Number writes{0};
    Number flushes{0};
    Number delayed{0};
    Number stalls{0};
    Number failed{0};
    Number ignored_flushes{0};
    Number flipped_bits{0};
    Number rotten_reads{0};
    Number memory_peak_bytes{0};
    std::atomic<bool> out_of_memory{false};

    Number unflushed_bytes{0};
    std::atomic<FlushHold> flush_hold{FlushHold::none};
};

/// One message on the control socket. The reply to `cut` is a Cut and the reply to `flip_bit` a
/// bool. An export gets one message per page, its offset first. It ends, like the rest, with a
/// single byte.
struct Order {
    enum class Kind : std::uint32_t { cut, flip_bit, export_image, export_pinned, pin, unpin };
    Kind kind = Kind::cut;
    std::uint32_t keep = 0;
    std::uint64_t seed = 0;
    std::uint64_t offset = 0;
    std::uint64_t length = 0;
};

struct ServerSetup {
    int fuse = -1;
    int control = -1;
    int owner_stat = -1; // the owner's /proc/self/stat
    Panel* panel = nullptr;
    std::uint64_t size_bytes = 0;
    std::uint64_t memory_max_bytes = 0;
};

/// Closes every other descriptor and serves until the owner starts to exit. Any name in the root
/// directory is the disk.
[[noreturn]] void serve_disk(const ServerSetup& setup);

} // namespace promtact::block
