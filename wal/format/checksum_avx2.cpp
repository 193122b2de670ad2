// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Compiled with -mavx2. Call no C++ inline function here: the linker could keep this copy of it for
// the whole program. xxHash's own functions are static.
#include "checksum_avx2_internal.hpp"

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace promtact::wal {

std::uint32_t block_checksum_avx2(const void* data, std::size_t bytes) noexcept {
    return static_cast<std::uint32_t>(XXH3_128bits(data, bytes).low64);
}

} // namespace promtact::wal
