// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Which syncs of a recording are made to fail first.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include <promtact/posix/model.hpp>

namespace promtact::durability {

/// Every sync of a file with unsynced writes, once, as the number of syncs that come before it.
struct SyncsToFail {
    /// A kind is a call, a file pattern and the change before it.
    std::vector<std::uint64_t> first_of_kind{};
    /// Those with rare neighbouring operations and the last of each kind; then in random order.
    std::vector<std::uint64_t> others{};
};

SyncsToFail syncs_to_fail(const posix::Model& model, std::size_t kinds_max, std::uint64_t seed);

std::uint64_t syncs_before(const posix::Model& model, posix::Index point);

} // namespace promtact::durability
