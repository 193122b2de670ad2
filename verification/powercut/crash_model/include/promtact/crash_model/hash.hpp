// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#pragma once

#include <cstdint>
#include <initializer_list>

#include <promtact/base/choice.h>

namespace promtact::crash_model {

/// A key for a combination of numbers.
inline std::uint64_t mixed(std::initializer_list<std::uint64_t> words) {
    std::uint64_t hash = 0;
    for (const std::uint64_t word : words)
        hash = promtact_mix64(promtact_mix64(hash + 1) + word);
    return hash;
}

} // namespace promtact::crash_model
