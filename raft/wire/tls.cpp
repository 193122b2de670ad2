// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <promtact/base/bytes.hpp>
#include <promtact/base/numbers.hpp>
#include <promtact/wire/tls.hpp>

#include "openssl_internal.hpp"

namespace promtact::wire {
namespace {

/// Data passes through the memory BIOs one record at a time, because they never shrink.
constexpr std::size_t record_bytes = 16 << 10;

std::uint64_t member_in(const X509* certificate) {
    if (certificate == nullptr) return 0;
    const Owned<GENERAL_NAMES> names(
        static_cast<GENERAL_NAMES*>(
            X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)),
        GENERAL_NAMES_free);
    for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
        const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
        if (name->type != GEN_URI) continue;
        const ASN1_STRING* uri = name->d.uniformResourceIdentifier;
        const auto length = static_cast<std::size_t>(ASN1_STRING_length(uri));
        const auto text = text_of(std::as_bytes(std::span(ASN1_STRING_get0_data(uri), length)));
        if (text.starts_with(member_uri))
            return parse_u64(text.substr(member_uri.size())).value_or(0);
    }
    return 0;
}

void drain_records(SSL* ssl, Bytes& to_socket) {
    const std::size_t pending = BIO_ctrl_pending(SSL_get_wbio(ssl));
    if (pending == 0) return;
    to_socket.resize(to_socket.size() + pending);
    BIO_read(SSL_get_wbio(ssl), &to_socket[to_socket.size() - pending], static_cast<int>(pending));
}

/// Also drives the handshake.
Result<void> read_records(SSL* ssl, Bytes& plain) {
    std::array<std::byte, record_bytes> buffer;
    do {
        const int count = SSL_read(ssl, buffer.data(), static_cast<int>(buffer.size()));
        if (count > 0) {
            plain.insert(plain.end(), buffer.begin(), buffer.begin() + count);
            continue;
        }
        if (SSL_want_read(ssl)) return {};
        if (SSL_get_error(ssl, count) == SSL_ERROR_ZERO_RETURN)
            return Error{Errc::cancelled, 0, "TLS: closed by the other side"};
        Error error = openssl_error(Errc::denied, "TLS");
        if (const long verdict = SSL_get_verify_result(ssl); verdict != X509_V_OK)
            error.context.append(": ").append(X509_verify_cert_error_string(verdict));
        return error;
    } while (BIO_ctrl_pending(SSL_get_rbio(ssl)) > 0 || SSL_has_pending(ssl) != 0);
    return {};
}

} // namespace

Result<TlsContext> TlsContext::load(const TlsFiles& files) {
    if (files.ca.empty() || files.cert.empty() || files.key.empty())
        return Error{Errc::invalid_argument, 0, "TLS needs a CA, a certificate and a key"};
    TlsContext loaded;
    loaded.context_.reset(SSL_CTX_new(TLS_method()), SSL_CTX_free);
    SSL_CTX* context = loaded.context_.get();
    if (context == nullptr) return openssl_error(Errc::system, "TLS");
    SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
    SSL_CTX_set_num_tickets(context, 0); // no resumption: every connection shows its certificate
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
    // An encrypted key is an error; a daemon must not prompt for its password.
    SSL_CTX_set_default_passwd_cb(context, [](char*, int, int, void*) { return -1; });
    if (SSL_CTX_load_verify_file(context, files.ca.c_str()) != 1)
        return openssl_error(Errc::invalid_argument, "CA certificate " + files.ca);
    if (SSL_CTX_use_certificate_chain_file(context, files.cert.c_str()) != 1)
        return openssl_error(Errc::invalid_argument, "certificate " + files.cert);
    if (SSL_CTX_use_PrivateKey_file(context, files.key.c_str(), SSL_FILETYPE_PEM) != 1 ||
        SSL_CTX_check_private_key(context) != 1) {
        return openssl_error(Errc::invalid_argument, "private key " + files.key);
    }
    // Members share one CA file, so every peer would reject this certificate.
    constexpr long check_chain = SSL_BUILD_CHAIN_FLAG_UNTRUSTED | SSL_BUILD_CHAIN_FLAG_NO_ROOT;
    if (loaded.member() != 0 && SSL_CTX_build_cert_chain(context, check_chain) != 1) {
        return openssl_error(
            Errc::invalid_argument,
            "certificate " + files.cert + " has expired or was not issued by " + files.ca);
    }
    return loaded;
}

std::uint64_t TlsContext::member() const {
    return member_in(SSL_CTX_get0_certificate(context_.get()));
}

TlsSession::TlsSession(const TlsContext& context, Side side)
    : ssl_(SSL_new(context.context_.get()), SSL_free) {
    PROMTACT_ASSERT(ssl_ != nullptr);
    SSL_set_bio(ssl_.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    side == Side::connect ? SSL_set_connect_state(ssl_.get()) : SSL_set_accept_state(ssl_.get());
}

Result<void>
TlsSession::receive(std::span<const std::byte> from_socket, Bytes& plain, Bytes& to_socket) {
    SSL* ssl = ssl_.get();
    do {
        const std::size_t count = std::min(from_socket.size(), record_bytes);
        if (count > 0) BIO_write(SSL_get_rbio(ssl), from_socket.data(), static_cast<int>(count));
        from_socket = from_socket.subspan(count);
        Result<void> read = read_records(ssl, plain);
        drain_records(ssl, to_socket); // after an error too: the alert tells the other side why
        if (!read) return read;
    } while (!from_socket.empty());
    if (established_ || SSL_is_init_finished(ssl) == 0) return {};
    remote_member_ = member_in(SSL_get0_peer_certificate(ssl));
    if (remote_member_ == 0 && SSL_is_server(ssl) == 0)
        return Error{Errc::denied, 0, "TLS: the server's certificate names no member"};
    established_ = true;
    return {};
}

Result<void> TlsSession::send(std::span<const std::byte> plain, Bytes& to_socket) {
    PROMTACT_ASSERT(established_);
    while (!plain.empty()) {
        const std::size_t count = std::min(plain.size(), record_bytes);
        if (SSL_write(ssl_.get(), plain.data(), static_cast<int>(count)) <= 0)
            return openssl_error(Errc::denied, "TLS");
        drain_records(ssl_.get(), to_socket);
        plain = plain.subspan(count);
    }
    return {};
}

} // namespace promtact::wire
