// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Many crashes and errors leave the same files. A slow checker needs to see them only once.
#pragma once

#include <optional>

#include <promtact/base/trace_hash.hpp>

#include "trial/subject_internal.hpp"

namespace promtact::powercut {

/// Of all that the failing state's check depends on. Times that the kernel chose count only by
/// their order. Empty if the check may depend on more, or would cost little more than its digest.
std::optional<Digest128> check_digest(
    const Subject& subject, const FailingState& failing, std::string_view lines,
    std::chrono::microseconds check_cpu);

} // namespace promtact::powercut
