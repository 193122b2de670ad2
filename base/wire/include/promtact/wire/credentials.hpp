// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// A member's certificates over time: reloading and expiry.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include <promtact/base/result.hpp>
#include <promtact/wire/tls.hpp>

namespace promtact::wire {

/// Used by the event loop's thread.
class Credentials {
  public:
    /// Errors: invalid_argument, also if the certificate is not that of `member`, or if a peer with
    /// the same CA file would refuse it in either direction
    static Result<Credentials> open(const TlsFiles& files, std::uint64_t member);

    /// For new connections.
    [[nodiscard]] const TlsContext& context() const { return context_; }
    /// Reads the files again and logs the result. If they are unusable, nothing changes.
    void reload();
    /// Call about once a second. Warns before expiry, and at expiry takes renewed files unasked.
    void watch(std::int64_t unix_seconds);
    /// Not empty once watch() has seen the certificate expire.
    [[nodiscard]] std::string_view fault() const { return fault_; }

  private:
    Credentials(TlsFiles files, TlsContext context)
        : files_(std::move(files)), context_(std::move(context)) {}
    void adopt(Credentials fresh);

    TlsFiles files_;
    TlsContext context_;
    std::int64_t next_warning_ = 0;
    std::string fault_{};
};

} // namespace promtact::wire
