// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The verdict of a plug-pull test, from what was found after the cut.
#pragma once

#include <cstdint>
#include <optional>

#include <promtact/gates/gate.hpp>

#include "support/peer/ledger_internal.hpp"

namespace promtact::gates::plug_pull {

struct Findings {
    peer::Ledger ledger{};
    bool rebooted = false;
    bool file_missing = false;
    std::optional<std::uint64_t> canary{};
    std::uint64_t checked = 0;
    std::uint64_t lost = 0;
    std::uint64_t torn = 0;
    std::uint64_t unreadable = 0;
};

/// Damage fails, whether or not there was a cut. Intact blocks pass only after a cut.
GateReport report_of(const Findings& found);

} // namespace promtact::gates::plug_pull
