// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Mutual TLS 1.3, independent of any socket library. A member's certificate has the subject
// alternative name URI:promtact://member/ID. Any other certificate of the CA is a client's.
// Only a configured CA can say who somebody is: one in the CA file or in our own chain.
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

struct TlsTrust;
struct TlsRemote;

/// Paths of PEM files.
struct TlsFiles {
    std::string ca{};
    std::string cert{};
    std::string key{};
    friend bool operator==(const TlsFiles&, const TlsFiles&) = default;
};

/// One identity and the CAs it trusts, which need not be roots. Cheap to copy; thread-safe.
class TlsContext {
  public:
    /// Errors: invalid_argument, naming the file and the cause
    static Result<TlsContext> load(const TlsFiles& files);
    /// The member id in our own certificate; 0 for a client.
    [[nodiscard]] std::uint64_t member() const;
    /// When our certificate expires, or a member's CA if that is earlier, in Unix seconds.
    [[nodiscard]] std::int64_t expiry() const;
    /// False if a CA of `other` is missing here, so that its sessions need a recheck().
    [[nodiscard]] bool trusts_all_of(const TlsContext& other) const;

  private:
    friend class TlsSession;
    std::shared_ptr<ssl_ctx_st> context_{};   // shared by copies
    std::shared_ptr<const TlsTrust> trust_{}; // shared by copies and sessions
};

/// One connection. The caller moves the bytes: whatever a call appends to `to_socket` must be sent,
/// in order. The connecting side starts with receive({}, ...) and only accepts a member.
class TlsSession {
  public:
    enum class Side : std::uint8_t { connect, accept };
    TlsSession(const TlsContext& context, Side side);

    /// Consumes all of `from_socket` and appends what it decrypts to `plain`.
    /// Errors: denied (handshake, certificate or record rejected by either side); cancelled
    /// (closed; what came before is in `plain`, and send() still works)
    Result<void> receive(std::span<const std::byte> from_socket, Bytes& plain, Bytes& to_socket);
    /// Encrypts all of `plain`. Requires: established()
    Result<void> send(std::span<const std::byte> plain, Bytes& to_socket);

    [[nodiscard]] bool established() const noexcept { return established_; }
    /// The member id in the other side's certificate; 0 for a client. Requires: established()
    [[nodiscard]] std::uint64_t remote_member() const noexcept { return remote_member_; }
    /// The common name in that certificate. Empty unless it has exactly one and a configured CA
    /// issued it. Requires: established()
    [[nodiscard]] const std::string& remote_name() const noexcept;
    /// The other side refused our certificate, so it has read none of our data. A client learns
    /// this only after its own part of the handshake is complete.
    [[nodiscard]] bool certificate_refused() const noexcept { return certificate_refused_; }
    /// Checks the other side's certificate against newer CAs. Requires: established()
    /// Errors: denied
    Result<void> recheck(const TlsContext& context);

  private:
    Result<void> read_records(Bytes& plain);
    Error failure();

    std::unique_ptr<TlsRemote, void (*)(TlsRemote*)> remote_;
    std::unique_ptr<ssl_st, void (*)(ssl_st*)> ssl_;
    bool established_ = false;
    bool certificate_refused_ = false;
    std::uint64_t remote_member_ = 0;
};

/// For tests and local clusters: writes ca, client and member-ID, each as NAME.pem and NAME.key,
/// into `directory`, which is created. Existing ones are kept, so members can be added later.
Result<void>
generate_certificates(const std::string& directory, std::span<const std::uint64_t> members);

} // namespace promtact::wire
