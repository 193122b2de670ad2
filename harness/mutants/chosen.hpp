// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Which mistake is switched on in this process.
#pragma once

namespace promtact::raft_mutants {

namespace detail {
inline unsigned chosen = 0;
} // namespace detail

/// The number of the mistake, from 1; 0: none.
inline unsigned chosen() noexcept {
    return detail::chosen;
}
/// From here on all clusters of this process make this mistake.
inline void choose(unsigned number) noexcept {
    detail::chosen = number;
}

} // namespace promtact::raft_mutants
