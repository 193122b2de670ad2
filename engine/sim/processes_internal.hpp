// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A protocol may end its process or never come back, so what may do that runs in another one.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include <promtact/base/result.hpp>

namespace promtact::sim {

/// How a process ended that did not end by itself. status: of waitpid(2)
std::string how_it_ended(int status);

/// Waits for a child and returns its waitpid(2) status.
int wait_for_exit(int child);

/// In a forked process: it ends with its parent. False when that has ended already.
bool end_with(int parent);

/// What a process of its own came to.
struct Apart {
    std::string told{};     // what it told last, whole; empty: nothing
    std::string ended{};    // how_it_ended(), when it was not done
    bool timed_out = false; // by alarm(2)
};
using Tell = std::function<void(std::string_view text)>;

/// Carries out the work in another process. When interrupted() it is asked for an end by SIGTERM,
/// and made to after a few seconds. Errors: what pipe(2) and fork(2) answer
Result<Apart>
apart(const std::function<void(const Tell& tell)>& work, const std::function<bool()>& interrupted);

} // namespace promtact::sim
