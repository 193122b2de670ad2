// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Mutual TLS 1.3, independent of any socket library. A member's certificate has the subject
// alternative name URI:promtact://member/ID. Any other certificate of the CA is a client's.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include <promtact/base/result.hpp>
#include <promtact/wire/frame.hpp>

struct ssl_ctx_st; // NOLINT(readability-identifier-naming): OpenSSL's SSL_CTX
struct ssl_st;     // NOLINT(readability-identifier-naming): OpenSSL's SSL

namespace promtact::wire {

/// Paths of PEM files.
struct TlsFiles {
    std::string ca{};
    std::string cert{};
    std::string key{};
    friend bool operator==(const TlsFiles&, const TlsFiles&) = default;
};

/// One identity and the CA it trusts. Cheap to copy; usable from several threads.
class TlsContext {
  public:
    /// Errors: invalid_argument, naming the file and the cause
    static Result<TlsContext> load(const TlsFiles& files);
    /// The member id in our own certificate; 0 for a client.
    [[nodiscard]] std::uint64_t member() const;

  private:
    friend class TlsSession;
    std::shared_ptr<ssl_ctx_st> context_{}; // shared by copies
};

/// One connection. The caller moves the bytes: whatever a call appends to `to_socket` must be sent,
/// in order. The connecting side starts with receive({}, ...) and only accepts a member.
class TlsSession {
  public:
    enum class Side : std::uint8_t { connect, accept };
    TlsSession(const TlsContext& context, Side side);

    /// Consumes all of `from_socket` and appends what it decrypts to `plain`.
    /// Errors: denied (handshake, certificate or record rejected by either side); cancelled
    /// (closed)
    Result<void> receive(std::span<const std::byte> from_socket, Bytes& plain, Bytes& to_socket);
    /// Encrypts all of `plain`. Requires: established()
    Result<void> send(std::span<const std::byte> plain, Bytes& to_socket);

    [[nodiscard]] bool established() const noexcept { return established_; }
    /// The member id in the other side's certificate; 0 for a client. Requires: established()
    [[nodiscard]] std::uint64_t remote_member() const noexcept { return remote_member_; }

  private:
    std::unique_ptr<ssl_st, void (*)(ssl_st*)> ssl_;
    bool established_ = false;
    std::uint64_t remote_member_ = 0;
};

/// For tests and local clusters: writes ca, client and member-ID, each as NAME.pem and NAME.key,
/// into `directory`, which is created. Existing ones are kept, so members can be added later.
Result<void>
generate_certificates(const std::string& directory, std::span<const std::uint64_t> members);

} // namespace promtact::wire
