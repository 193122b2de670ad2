// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// What TLS sessions and certificate generation share.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <system_error>

#include <openssl/err.h>

#include <promtact/base/result.hpp>

namespace promtact::wire {

inline constexpr std::string_view member_uri = "promtact://member/";

template <class T>
using Owned = std::unique_ptr<T, void (*)(T*)>;

/// The first error in this thread's OpenSSL queue, which is the root cause. Empties the queue.
inline Error openssl_error(Errc code, const std::string& what) {
    const unsigned long first = ERR_get_error();
    ERR_clear_error();
    if (ERR_SYSTEM_ERROR(first))
        return {code, 0, what + ": " + std::generic_category().message(ERR_GET_REASON(first))};
    const char* reason = ERR_reason_error_string(first);
    return {code, 0, what + ": " + (reason != nullptr ? reason : "failed")};
}

} // namespace promtact::wire
