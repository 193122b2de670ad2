// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>

#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <promtact/wire/tls.hpp>

#include "trust_internal.hpp"

namespace promtact::wire {
namespace {

/// Data passes through the memory BIOs one record at a time, because they never shrink.
constexpr std::size_t record_bytes = 16 << 10;

void drain_records(SSL* ssl, Bytes& to_socket) {
    const std::size_t pending = BIO_ctrl_pending(SSL_get_wbio(ssl));
    if (pending == 0) return;
    to_socket.resize(to_socket.size() + pending);
    BIO_read(SSL_get_wbio(ssl), &to_socket[to_socket.size() - pending], static_cast<int>(pending));
}

int verify_remote(X509_STORE_CTX* check, void* /*unused*/) {
    const auto* ssl =
        static_cast<SSL*>(X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx()));
    return static_cast<TlsRemote*>(SSL_get_ex_data(ssl, 0))->verify(check) ? 1 : 0;
}

Result<Owned<X509_STORE_CTX>> begin_check(SSL_CTX* context, X509* leaf, STACK_OF(X509) * chain) {
    Owned<X509_STORE_CTX> check(X509_STORE_CTX_new(), X509_STORE_CTX_free);
    if (check &&
        X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context), leaf, chain) == 1)
        return check;
    return openssl_error(Errc::system, "TLS");
}

Result<void> collect_trust(SSL_CTX* context, const TlsFiles& files, TlsTrust& trust) {
    const auto* listed = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
    for (int i = 0; i < sk_X509_OBJECT_num(listed); ++i)
        trust.add(X509_OBJECT_get0_X509(sk_X509_OBJECT_value(listed, i)));
    X509* own = SSL_CTX_get0_certificate(context);
    trust.expiry = expiry_of(own);
    STACK_OF(X509)* presented = nullptr;
    SSL_CTX_get0_chain_certs(context, &presented);
    PROMTACT_TRY_ASSIGN(const auto check, begin_check(context, own, presented));
    if (X509_verify_cert(check.get()) != 1) {
        ERR_clear_error();
        if (member_in(own) == 0) return {}; // a client may belong to another CA than the members
        // Members share one CA file, so every peer would reject this certificate.
        return Error{
            Errc::invalid_argument, 0,
            "certificate " + files.cert + " has expired or was not issued by " + files.ca + " (" +
                verification_failure(check.get()) + ")"};
    }
    const auto* chain = X509_STORE_CTX_get0_chain(check.get());
    for (int i = 1; i < sk_X509_num(chain); ++i) {
        trust.add(sk_X509_value(chain, i));
        trust.expiry = std::min(trust.expiry, expiry_of(sk_X509_value(chain, i)));
    }
    return {};
}

/// OpenSSL's own functions for paths leave the file to a program that another thread starts.
Owned<BIO> open_pem(const std::string& path) {
    return {BIO_new_file(path.c_str(), "re"), BIO_free_all};
}

/// An encrypted key is an error; a daemon must not prompt for its password.
int refuse_password(char* /*buffer*/, int /*size*/, int /*writing*/, void* asked) {
    if (asked != nullptr) *static_cast<bool*>(asked) = true;
    return -1;
}

bool load_authorities(SSL_CTX* context, const std::string& path) {
    const Owned<BIO> file = open_pem(path);
    if (!file) return false;
    const Owned<STACK_OF(X509_INFO)> items(
        PEM_X509_INFO_read_bio(file.get(), nullptr, refuse_password, nullptr),
        [](STACK_OF(X509_INFO) * all) { sk_X509_INFO_pop_free(all, X509_INFO_free); });
    X509_STORE* store = SSL_CTX_get_cert_store(context);
    bool found = false;
    for (int i = 0; i < sk_X509_INFO_num(items.get()); ++i) {
        const X509_INFO* item = sk_X509_INFO_value(items.get(), i);
        if (item->x509 != nullptr && X509_STORE_add_cert(store, item->x509) != 1) return false;
        if (item->crl != nullptr && X509_STORE_add_crl(store, item->crl) != 1) return false;
        found = found || item->x509 != nullptr || item->crl != nullptr;
    }
    if (!found) ERR_raise(ERR_LIB_X509, X509_R_NO_CERTIFICATE_OR_CRL_FOUND);
    return found;
}

bool load_chain(SSL_CTX* context, const std::string& path) {
    const Owned<BIO> file = open_pem(path);
    if (!file) return false;
    const Owned<X509> own(
        PEM_read_bio_X509_AUX(file.get(), nullptr, refuse_password, nullptr), X509_free);
    if (!own || SSL_CTX_use_certificate(context, own.get()) != 1) return false;
    while (const Owned<X509> issuer{
        PEM_read_bio_X509(file.get(), nullptr, refuse_password, nullptr), X509_free}) {
        if (SSL_CTX_add1_chain_cert(context, issuer.get()) != 1) return false;
    }
    if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) return false;
    ERR_clear_error(); // that is the end of the file
    return true;
}

bool load_key(SSL_CTX* context, const std::string& path, bool& encrypted) {
    const Owned<BIO> file = open_pem(path);
    if (!file) return false;
    const Owned<EVP_PKEY> key(
        PEM_read_bio_PrivateKey(file.get(), nullptr, refuse_password, &encrypted), EVP_PKEY_free);
    return key && SSL_CTX_use_PrivateKey(context, key.get()) == 1;
}

/// These alerts are sent only during a handshake.
bool is_certificate_alert(int reason) {
    constexpr std::array alerts{
        SSL_AD_BAD_CERTIFICATE,     SSL_AD_UNSUPPORTED_CERTIFICATE, SSL_AD_CERTIFICATE_REVOKED,
        SSL_AD_CERTIFICATE_EXPIRED, SSL_AD_CERTIFICATE_UNKNOWN,     SSL_AD_UNKNOWN_CA,
        SSL_AD_DECRYPT_ERROR,       SSL_AD_CERTIFICATE_REQUIRED,    SSL_AD_HANDSHAKE_FAILURE};
    return std::ranges::count(alerts, reason - SSL_AD_REASON_OFFSET) != 0;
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
    SSL_CTX_set_cert_verify_callback(context, verify_remote, nullptr);
    // The cluster's CA may be an intermediate, whose root also signs for others.
    X509_STORE_set_flags(SSL_CTX_get_cert_store(context), X509_V_FLAG_PARTIAL_CHAIN);
    SSL_CTX_set_num_tickets(context, 0); // no resumption: every connection shows its certificate
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
    if (!load_authorities(context, files.ca))
        return openssl_error(Errc::invalid_argument, "CA certificate " + files.ca);
    if (!load_chain(context, files.cert))
        return openssl_error(Errc::invalid_argument, "certificate " + files.cert);
    bool encrypted = false;
    if (!load_key(context, files.key, encrypted) || SSL_CTX_check_private_key(context) != 1) {
        Error error = openssl_error(Errc::invalid_argument, "private key " + files.key);
        if (encrypted) {
            error.context =
                "private key " + files.key + " is encrypted; decrypt it with `openssl pkey`";
        }
        return error;
    }
    auto trust = std::make_shared<TlsTrust>(); // shared: see TlsContext
    PROMTACT_TRY(collect_trust(context, files, *trust));
    loaded.trust_ = std::move(trust);
    return loaded;
}

std::uint64_t TlsContext::member() const {
    return member_in(SSL_CTX_get0_certificate(context_.get()));
}

std::int64_t TlsContext::expiry() const {
    return trust_->expiry;
}

bool TlsContext::trusts_all_of(const TlsContext& other) const {
    return std::ranges::all_of(other.trust_->issuers, [this](const Owned<X509>& issuer) {
        return trust_->has_key_of(issuer.get());
    });
}

TlsSession::TlsSession(const TlsContext& context, Side side)
    : remote_(
          std::make_unique<TlsRemote>().release(),
          [](TlsRemote* remote) { std::default_delete<TlsRemote>()(remote); }),
      ssl_(SSL_new(context.context_.get()), SSL_free) {
    PROMTACT_ASSERT(ssl_ != nullptr);
    remote_->trust = context.trust_;
    SSL_set_ex_data(ssl_.get(), 0, remote_.get());
    SSL_set_bio(ssl_.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    side == Side::connect ? SSL_set_connect_state(ssl_.get()) : SSL_set_accept_state(ssl_.get());
}

const std::string& TlsSession::remote_name() const noexcept {
    return remote_->name;
}

Result<void> TlsSession::recheck(const TlsContext& context) {
    PROMTACT_ASSERT(established_);
    remote_->trust = context.trust_;
    PROMTACT_TRY_ASSIGN(
        const auto check, begin_check(
                              context.context_.get(), SSL_get0_peer_certificate(ssl_.get()),
                              SSL_get_peer_cert_chain(ssl_.get())));
    if (remote_->verify(check.get())) return {};
    ERR_clear_error();
    return Error{Errc::denied, 0, "TLS: " + remote_->refusal};
}

Error TlsSession::failure() {
    const int reason = ERR_GET_REASON(ERR_peek_error());
    certificate_refused_ = is_certificate_alert(reason);
    Error error = openssl_error(
        Errc::denied, certificate_refused_ ? "TLS: the other side refused our certificate" : "TLS");
    if (!remote_->refusal.empty()) error.context = "TLS: we refused the " + remote_->refusal;
    if (reason == SSL_R_WRONG_VERSION_NUMBER) error.context += " (only one side uses TLS)";
    return error;
}

/// Also drives the handshake.
Result<void> TlsSession::read_records(Bytes& plain) {
    SSL* ssl = ssl_.get();
    std::array<std::byte, record_bytes> buffer;
    do {
        const int count = SSL_read(ssl, buffer.data(), static_cast<int>(buffer.size()));
        if (count > 0) {
            plain.insert(plain.end(), buffer.begin(), buffer.begin() + count);
            continue;
        }
        if (SSL_want_read(ssl)) return {};
        if (SSL_get_error(ssl, count) != SSL_ERROR_ZERO_RETURN) return failure();
        return Error{Errc::cancelled, 0, "TLS: closed by the other side"};
    } while (BIO_ctrl_pending(SSL_get_rbio(ssl)) > 0 || SSL_has_pending(ssl) != 0);
    return {};
}

Result<void>
TlsSession::receive(std::span<const std::byte> from_socket, Bytes& plain, Bytes& to_socket) {
    SSL* ssl = ssl_.get();
    Result<void> read;
    do {
        const std::size_t count = std::min(from_socket.size(), record_bytes);
        if (count > 0) BIO_write(SSL_get_rbio(ssl), from_socket.data(), static_cast<int>(count));
        from_socket = from_socket.subspan(count);
        read = read_records(plain);
        drain_records(ssl, to_socket); // after an error too: the alert tells the other side why
    } while (read && !from_socket.empty());
    // The end of the handshake, data and close_notify may all arrive together.
    if (!read && read.error().code != Errc::cancelled) return read;
    if (established_ || SSL_is_init_finished(ssl) == 0) return read;
    remote_member_ = member_in(SSL_get0_peer_certificate(ssl));
    if (remote_member_ == 0 && SSL_is_server(ssl) == 0)
        return Error{Errc::denied, 0, "TLS: the server's certificate names no member"};
    established_ = true;
    return read;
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
