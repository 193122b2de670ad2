// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <cstddef>
#include <cstdint>

namespace promtact::wal {

/// The same value as block_checksum(). Requires: on x86-64, a CPU with AVX2
std::uint32_t block_checksum_avx2(const void* data, std::size_t bytes) noexcept;

} // namespace promtact::wal
