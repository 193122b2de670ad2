// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Starts and ends the command after --, on a link and in a cluster.
#pragma once

#include <promtact/chaos/invoker.hpp>
#include <promtact/sandbox/sandbox.hpp>

namespace promtact::chaos {

/// As `invoker`, or as ourselves if that is null. `as_root` runs in the test's mount namespace
/// before it takes the invoker's ids, like `inside`. Errors: those of Sandbox::start()
Result<sandbox::Sandbox> start_test(
    const netns::Namespace& where, process::Options test, const Invoker* invoker,
    const std::function<int()>& as_root = {});

/// Returns an `as_root` that empties the directories of a run which only root may read. pytest and
/// `go test ./...` walk the whole project, and fail at those. `with_siblings` also hides the other
/// runs beside `out`.
std::function<int()> hide_nodes_files(const std::filesystem::path& out, bool with_siblings);

/// Passes on what `signal` returns, and waits up to 10 s for the test to tear down, or until that
/// is SIGKILL. `meanwhile` is called every few milliseconds.
void end_test(
    sandbox::Sandbox& test, const std::function<int()>& signal,
    const std::function<void()>& meanwhile,
    const std::function<void(const std::string&)>& progress);

} // namespace promtact::chaos
