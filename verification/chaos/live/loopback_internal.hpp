// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A private localhost, and the run of a scenario that has one in place of nodes.
#pragma once

#include <promtact/chaos/run.hpp>
#include <promtact/ebpf/attachment.hpp>

namespace promtact::chaos::live {

/// The interface of one end of a link.
Result<ebpf::AttachTarget> target_at(const netns::Fabric& fabric, std::uint32_t end);
/// Sends the near end's loopback traffic over the link and back, for as long as the result lives.
Result<std::vector<ebpf::Attachment>> detour_localhost(const netns::Fabric& fabric);

/// Runs the command, and fills in the report. Errors: those of a link
/// Requires: the plan has Cluster::loopback; the network has 2 nodes; options.out is claimed
Result<void>
run_on_loopback(const Plan& plan, const RunOptions& options, Network& network, Report& report);

} // namespace promtact::chaos::live
