// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What a plan takes from its image, and its volumes. A disk with volumes has the two directories
// "data", which is {data}, and "volumes".
#pragma once

#include <promtact/powercut/plan.hpp>
#include <promtact/sandbox/volumes.hpp>

namespace promtact::powercut {

/// Resolves the volumes, and adds the image's. Without a writer or a command, the entry point is
/// the writer if there is a checker, and else the command. Errors: those of sandbox::Root::open()
/// and sandbox::Volumes::add()
Result<Plan> with_image(Plan plan);
/// Unset for root. Errors: not_found
Result<std::optional<sandbox::Account>>
account_of(const Plan& plan, const std::optional<sandbox::Root>& root);
/// Fills a new disk's empty directory, and syncs nothing. Requires: the plan has volumes
Result<void> seed_disk(const Plan& plan, const std::filesystem::path& directory);

} // namespace promtact::powercut
