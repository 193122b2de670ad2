// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <functional>
#include <vector>

#include <fcntl.h>
#include <unistd.h>

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/os/list_directory.hpp>
#include <promtact/base/os/sys.hpp>
#include <promtact/base/storage/directory_lock.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/unique_fd.hpp>
#include <promtact/wire/identity.hpp>
#include <promtact/wire/tls.hpp>

#include "openssl_internal.hpp"

namespace promtact::wire {
namespace {

struct Credential {
    Owned<EVP_PKEY> key{nullptr, EVP_PKEY_free};
    Owned<X509> certificate{nullptr, X509_free};
};

struct Extension {
    int nid = 0;
    std::string value{};
};

Result<Owned<BIO>> open_pem(const std::string& path, int flags, mode_t mode = 0) {
    const int fd = ::open(path.c_str(), flags | O_CLOEXEC, mode);
    if (fd < 0) return Error::from_errno(errno, "open " + path);
    return Owned<BIO>(BIO_new_fd(fd, BIO_CLOSE), BIO_free_all);
}

/// The file gets its name once it is durable. Requires: the directory is locked
Result<void>
write_pem(const std::filesystem::path& path, mode_t mode, const std::function<int(BIO*)>& encode) {
    const std::string part = path.string() + ".part";
    ::unlink(part.c_str()); // left by an interrupted attempt
    PROMTACT_TRY_ASSIGN(const auto file, open_pem(part, O_WRONLY | O_CREAT | O_EXCL, mode));
    if (encode(file.get()) != 1) return openssl_error(Errc::io, "write " + part);
    if (sys().fsync(static_cast<int>(BIO_get_fd(file.get(), nullptr))) != 0)
        return Error::from_errno(errno, "fsync " + part);
    if (sys().rename(part.c_str(), path.c_str()) != 0)
        return Error::from_errno(errno, "rename " + part);
    return sync_directory(path.parent_path());
}

/// An interrupted attempt may have left a key without its certificate.
Result<Owned<EVP_PKEY>> ensure_key(const std::string& path) {
    Owned<EVP_PKEY> key(nullptr, EVP_PKEY_free);
    if (file_kind(path) != FileKind::absent) {
        PROMTACT_TRY_ASSIGN(const auto file, open_pem(path, O_RDONLY));
        key.reset(PEM_read_bio_PrivateKey(file.get(), nullptr, nullptr, nullptr));
        if (!key) return openssl_error(Errc::format, "read " + path);
        return key;
    }
    key.reset(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
    if (!key) return openssl_error(Errc::system, "generate " + path);
    PROMTACT_TRY(write_pem(path, 0600, [&](BIO* file) {
        return PEM_write_bio_PrivateKey(file, key.get(), nullptr, nullptr, 0, nullptr, nullptr);
    }));
    return key;
}

Result<Credential> read_credential(const std::string& stem) {
    PROMTACT_TRY_ASSIGN(const auto key, open_pem(stem + ".key", O_RDONLY));
    PROMTACT_TRY_ASSIGN(const auto pem, open_pem(stem + ".pem", O_RDONLY));
    Credential found;
    found.key.reset(PEM_read_bio_PrivateKey(key.get(), nullptr, nullptr, nullptr));
    found.certificate.reset(PEM_read_bio_X509(pem.get(), nullptr, nullptr, nullptr));
    if (!found.key || !found.certificate) return openssl_error(Errc::format, "read " + stem);
    return found;
}

/// Adds the key usage and key identifiers that RFC 5280 requires.
bool extend(X509* subject, X509* issuer, std::vector<Extension> extensions) {
    const bool ca = subject == issuer;
    extensions.push_back({NID_basic_constraints, ca ? "critical,CA:TRUE" : "critical,CA:FALSE"});
    extensions.push_back(
        {NID_key_usage, ca ? "critical,keyCertSign,cRLSign" : "critical,digitalSignature"});
    extensions.push_back({NID_subject_key_identifier, "hash"});
    // An existing CA may have no key identifier. It is then named by its serial number.
    if (!ca) extensions.push_back({NID_authority_key_identifier, "keyid,issuer"});
    X509V3_CTX context{};
    X509V3_set_ctx(&context, issuer, subject, nullptr, nullptr, 0);
    return std::ranges::all_of(extensions, [&](const Extension& wanted) {
        const Owned<X509_EXTENSION> made(
            X509V3_EXT_conf_nid(nullptr, &context, wanted.nid, wanted.value.c_str()),
            X509_EXTENSION_free);
        return made && X509_add_ext(subject, made.get(), -1) == 1;
    });
}

/// Self-signed without an issuer.
bool certify(
    const Credential& subject, const Credential* issuer, const std::string& name,
    const std::vector<Extension>& extensions) {
    constexpr long day = 86'400;
    const Credential& signer = issuer != nullptr ? *issuer : subject;
    X509* x = subject.certificate.get();
    const std::vector<unsigned char> common(name.begin(), name.end());
    X509_set_version(x, X509_VERSION_3);
    ASN1_INTEGER_set_uint64(
        X509_get_serialNumber(x), load_le<std::uint64_t>(random_cluster_id(), 0));
    X509_gmtime_adj(X509_getm_notBefore(x), -day);
    X509_gmtime_adj(X509_getm_notAfter(x), 3650 * day);
    X509_NAME_add_entry_by_txt(
        X509_get_subject_name(x), "CN", MBSTRING_ASC, common.data(),
        static_cast<int>(common.size()), -1, 0);
    X509_set_issuer_name(x, X509_get_subject_name(signer.certificate.get()));
    return X509_set_pubkey(x, subject.key.get()) == 1 &&
           extend(x, signer.certificate.get(), extensions) &&
           X509_sign(x, signer.key.get(), EVP_sha256()) > 0;
}

Result<Credential> ensure_credential(
    const std::string& directory, const std::string& name, const Credential* issuer,
    const std::vector<Extension>& extensions) {
    const std::string stem = directory + "/" + name;
    if (file_kind(stem + ".pem") != FileKind::absent) return read_credential(stem);
    Credential made;
    PROMTACT_TRY_ASSIGN(made.key, ensure_key(stem + ".key"));
    made.certificate.reset(X509_new());
    // Two CAs in one file need different names if either of them has no key identifier.
    const std::string suffix =
        issuer == nullptr ? " " + strings::hex(random_cluster_id()).substr(0, 12) : "";
    if (!made.certificate || !certify(made, issuer, "promtact " + name + suffix, extensions))
        return openssl_error(Errc::system, "generate " + stem);
    PROMTACT_TRY(write_pem(stem + ".pem", 0644, [&](BIO* file) {
        return PEM_write_bio_X509(file, made.certificate.get());
    }));
    return made;
}

} // namespace

Result<void>
generate_certificates(const std::string& directory, std::span<const std::uint64_t> members) {
    std::error_code failure;
    std::filesystem::create_directories(directory, failure);
    if (failure) return Error::from_errno(failure.value(), "create " + directory);
    const UniqueFd lock(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!lock) return Error::from_errno(errno, "open " + directory);
    PROMTACT_TRY(lock_descriptor(lock.get(), LockMode::exclusive, std::chrono::seconds(10)));
    PROMTACT_TRY(sync_ancestors(lock.get()));
    PROMTACT_TRY_ASSIGN(const Credential ca, ensure_credential(directory, "ca", nullptr, {}));
    PROMTACT_TRY(ensure_credential(directory, "client", &ca, {{NID_ext_key_usage, "clientAuth"}}));
    for (const std::uint64_t member : members) {
        const std::string id = std::to_string(member);
        const std::string uri = "URI:" + std::string(member_uri) + id;
        const std::vector<Extension> extensions{
            {NID_subject_alt_name, uri}, {NID_ext_key_usage, "serverAuth,clientAuth"}};
        PROMTACT_TRY(ensure_credential(directory, "member-" + id, &ca, extensions));
    }
    return sync_directory(directory); // also the names that a killed attempt left
}

} // namespace promtact::wire
