// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Sends a descriptor with a message over a Unix socket. Both functions are async-signal-safe, and
// return what sendmsg() and recvmsg() do.
#pragma once

#include <cstddef>

#include <sys/types.h>

#include <promtact/base/unique_fd.hpp>

namespace promtact {

/// With a negative `passed`, only the data is sent.
/// Requires: size > 0
ssize_t send_with_descriptor(
    const UniqueFd& socket, const void* data, std::size_t size, int passed, int flags) noexcept;
/// Sets `passed`, which closes on exec, only if the message has a descriptor.
ssize_t receive_with_descriptor(
    const UniqueFd& socket, void* data, std::size_t size, UniqueFd& passed, int flags) noexcept;

} // namespace promtact
