// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Which certificates are accepted, and as whom.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <openssl/x509.h>

#include "openssl_internal.hpp"

namespace promtact::wire {

struct TlsTrust {
    /// The configured CAs: those of the CA file and of our own chain. An intermediate that only the
    /// other side presents could be a client certificate with CA:TRUE.
    std::vector<Owned<X509>> issuers{};
    std::int64_t expiry = 0;

    void add(X509* issuer);
    /// By public key, so that a renewed CA certificate still counts.
    [[nodiscard]] bool has_key_of(const X509* certificate) const;
};

/// What a session has learnt about the other side.
struct TlsRemote {
    std::shared_ptr<const TlsTrust> trust{}; // shared: a session may outlive its context
    std::string name{};
    std::string refusal{};

    /// Verifies the chain and the identity that it claims. Sets `name`, or else `refusal`.
    bool verify(X509_STORE_CTX* check);
};

/// The member id in a certificate; 0 for a client's or for nullptr.
std::uint64_t member_in(const X509* certificate);
/// In Unix seconds.
std::int64_t expiry_of(const X509* certificate);
/// Why X509_verify_cert() failed, naming the certificate at fault.
std::string verification_failure(X509_STORE_CTX* check);

} // namespace promtact::wire
