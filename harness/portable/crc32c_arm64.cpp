// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#if defined(__aarch64__)

#include <cstring>
#include <span>

#include <arm_acle.h>
#include <sys/auxv.h>

#include <promtact/base/crc32c.hpp>

#include "portable/crc32c.hpp"

namespace promtact::portable {
namespace {

// False until static initialisation reaches it. The table serves until then.
const bool has_instruction = (::getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;

} // namespace

std::uint32_t crc32c_update(std::uint32_t state, const unsigned char* data, std::size_t bytes) {
    if (!has_instruction)
        return ~crc32c_extend_table(~state, std::as_bytes(std::span(data, bytes)));
#pragma GCC unroll 8
    for (std::uint64_t word = 0; bytes >= sizeof word; data += sizeof word, bytes -= sizeof word) {
        std::memcpy(&word, data, sizeof word);
        state = __crc32cd(state, word);
    }
    for (const unsigned char byte : std::span(data, bytes))
        state = __crc32cb(state, byte);
    return state;
}

} // namespace promtact::portable

#endif
