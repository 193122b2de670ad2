// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Which line of a Node.js script asked for an operation. Node makes most calls on threads that have
// no JavaScript stack, so a preloaded module logs them, in an extra run that decides nothing.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include <promtact/base/result.hpp>
#include <promtact/crash_model/model.hpp>
#include <promtact/powercut/finding.hpp>

namespace promtact::powercut {

/// Whether the frame is in Node.js itself.
bool is_in_node(const SourceFrame& frame);
/// Puts the module and an empty log into the work directory, which the caller reaches as `files`.
/// Returns the environment variable that loads it.
Result<std::string> log_node_calls(const std::filesystem::path& files, const std::string& work);
/// The script's frames of the call that was in flight on the operation's file, without a binary.
/// Empty if calls from several places were.
std::vector<SourceFrame> node_frames(
    const std::filesystem::path& files, const crash_model::Model& model, crash_model::Index op);

} // namespace promtact::powercut
