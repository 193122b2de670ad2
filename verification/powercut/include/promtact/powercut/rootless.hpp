// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Runs the POSIX model for an ordinary user.
#pragma once

#include <string>

#include <promtact/powercut/plan.hpp>

namespace promtact::powercut {

/// Without FUSE or namespaces, it chooses the ptrace recorder and the model, if the plan allows.
/// Without real disks, it limits a default plan to the model, and returns a warning for the report.
/// An ordinary user then continues in a new process, as with sandbox::become_rootless(). `chosen`:
/// the user has named the plan's file systems. Errors: denied for a chosen real file system; denied
/// or unsupported, naming what the host lacks; those of check_plan().
Result<std::string> adapt_to_user(Plan& plan, bool chosen);

} // namespace promtact::powercut
