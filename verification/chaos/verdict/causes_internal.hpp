// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Sets a failure beside the faults around it. Nothing here changes a verdict.
#pragma once

#include <string>
#include <vector>

#include <promtact/chaos/run.hpp>

namespace promtact::chaos {

/// The last sentence for a failure on `posix`.
inline constexpr std::string_view confirm_on_ext4 =
    "only the POSIX model has shown this failure, and it loses more than a real file system may; "
    "to confirm it, set cluster.disk.fileSystem to \"ext4\" and run again with several seeds";

/// The value of Report::causes. Requires: all else in the report is final
std::vector<std::string> find_causes(const Plan& plan, const Report& report);

/// The faults that the causes name, in their order and with repeats.
std::vector<const FaultReport*> cited_faults(const Report& report);

} // namespace promtact::chaos
