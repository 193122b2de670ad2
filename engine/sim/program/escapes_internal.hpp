// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// The system calls with which a program could reach a real server or change a real file.
#pragma once

#include <cstdint>
#include <string>
#include <variant>

#include <sys/socket.h>

#include <promtact/trace/seccomp_filter.hpp>

namespace promtact::sim::program {

/// Calls of sendmsg() with this flag, which means nothing to a sender, pass the filter.
inline constexpr int unfiltered_send_flag = MSG_CMSG_CLOEXEC;

/// The filter that passes each of those calls to a listener.
trace::SeccompProgram escape_filter();

/// The call has no effect outside the simulation, or only on a cache.
struct Harmless {};
/// A library asks what the host offers, and must be told that it does not.
struct Probe {
    int error = 0;
};
struct Escape {
    std::string call{};   // "connect()"
    std::string target{}; // "to 127.0.0.1:5432"
};
/// A runtime's mkdir() of /proc/promtact-NAME, which cannot exist.
enum class ConfinementRequest : std::uint8_t {
    confine, // the caller's process and its descendants
    release, // the calling thread, until the next request
    suspend, // all threads, while no code of the program is loaded
};
/// The caller may be about to lead a process group of its own.
struct NewGroup {};
using CallKind = std::variant<Harmless, Probe, Escape, ConfinementRequest, NewGroup>;

/// Requires: the thread waits in this call, which one of the rules has matched
CallKind classify_call(int thread, const seccomp_data& call);

} // namespace promtact::sim::program
