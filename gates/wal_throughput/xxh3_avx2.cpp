// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Compiled with -mavx2. Call no C++ inline function here: the linker could keep this copy of it for
// the whole program. xxHash's own functions are static.
#include "wal_throughput/frame_loop_internal.hpp"

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace promtact::gates::wal_throughput {

std::uint64_t xxh3_low_avx2(const void* data, std::size_t bytes) noexcept {
    return XXH3_128bits(data, bytes).low64;
}

} // namespace promtact::gates::wal_throughput
