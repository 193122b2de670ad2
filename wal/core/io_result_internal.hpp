// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Classes of errors in a storage's completions.
#pragma once

#include <cerrno>
#include <cstdint>
#include <string>

#include <promtact/base/result.hpp>

namespace promtact::wal {

/// The request was not carried out, and may succeed if it is submitted again.
inline bool is_transient(std::int64_t result) noexcept {
    return result == -EAGAIN || result == -EINTR;
}

inline bool out_of_space(std::int64_t result) noexcept {
    return result == -ENOSPC || result == -EDQUOT || result == -EFBIG;
}

/// Another program has deleted, linked or replaced the file.
inline bool is_taken_away(std::int64_t result) noexcept {
    return result == -ENOENT || result == -ELOOP || result == -ESTALE;
}

/// For allocate: the storage cannot reserve space in advance.
inline bool cannot_reserve(std::int64_t result) noexcept {
    return result == -EOPNOTSUPP || result == -EINVAL || result == -ENOSYS;
}

/// The error for a request that failed for good. Never busy, which callers take as back-pressure.
inline Error storage_error(int sys_errno, std::string context) {
    if (sys_errno == ELOOP) context += ", which has a second hard link or is not a regular file";
    Error error = Error::from_errno(sys_errno, std::move(context));
    if (error.code == Errc::busy) error.code = Errc::io;
    return error;
}

} // namespace promtact::wal
