// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What to tell a user who lacks capabilities. Root can lack them too, as in a container.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include <unistd.h>

#include <promtact/base/assert.hpp>

namespace promtact {

/// For names such as "CAP_BPF". Requires: there is at least one
inline std::string capability_advice(const std::vector<std::string_view>& names) {
    constexpr std::string_view prefix = "CAP_";
    PROMTACT_ASSERT(!names.empty());
    if (::geteuid() != 0) return "run as root";
    std::string advice = "in a container, start the engine as root and add:";
    for (const std::string_view name : names) {
        advice.append(" --cap-add ")
            .append(name.substr(name.starts_with(prefix) ? prefix.size() : 0));
    }
    return advice;
}

} // namespace promtact
