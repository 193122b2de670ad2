// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Runs work that may crash or hang in a child process.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include <promtact/base/result.hpp>

namespace promtact::sim {

/// What a process of its own came to.
struct Apart {
    std::string told{};     // what it told last, whole; empty: nothing
    std::string ended{};    // how it ended, when it was not done
    bool timed_out = false; // by alarm(2)
};
/// Sends a text to the parent.
using Tell = std::function<void(std::string_view text)>;

/// Carries out the work in another process. When interrupted() it is asked for an end by SIGTERM,
/// and made to after a few seconds. heard() is called whenever the work tells something.
/// Errors: what pipe(2) and fork(2) answer
Result<Apart> apart(
    const std::function<void(const Tell& tell)>& work, const std::function<bool()>& interrupted,
    const std::function<void()>& heard = [] {});

} // namespace promtact::sim
