// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <ctime>
#include <span>

#include <openssl/x509v3.h>

#include <promtact/base/bytes.hpp>
#include <promtact/base/numbers.hpp>

#include "trust_internal.hpp"

namespace promtact::wire {
namespace {

std::string common_name_of(const X509* certificate) {
    const X509_NAME* subject = X509_get_subject_name(certificate);
    const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (at < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, at) >= 0) return {};
    unsigned char* text = nullptr;
    const int length =
        ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    if (length < 0) return {};
    std::string name(text, text + length);
    OPENSSL_free(text);
    return name;
}

std::string label_of(const X509* certificate) {
    if (certificate == nullptr) return "certificate";
    return "certificate '" + common_name_of(certificate).substr(0, 64) + "'";
}

} // namespace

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

std::int64_t expiry_of(const X509* certificate) {
    std::tm time{};
    return ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &time) == 1 ? ::timegm(&time) : 0;
}

std::string verification_failure(X509_STORE_CTX* check) {
    return label_of(X509_STORE_CTX_get_current_cert(check)) + ": " +
           X509_verify_cert_error_string(X509_STORE_CTX_get_error(check));
}

void TlsTrust::add(X509* issuer) {
    if (issuer != nullptr && X509_up_ref(issuer) == 1) issuers.emplace_back(issuer, X509_free);
}

bool TlsTrust::has_key_of(const X509* certificate) const {
    return std::ranges::any_of(issuers, [certificate](const Owned<X509>& issuer) {
        return X509_PUBKEY_eq(
                   X509_get_X509_PUBKEY(issuer.get()), X509_get_X509_PUBKEY(certificate)) == 1;
    });
}

bool TlsRemote::verify(X509_STORE_CTX* check) {
    name.clear();
    if (X509_verify_cert(check) != 1) {
        refusal = verification_failure(check);
        return false;
    }
    const auto* chain = X509_STORE_CTX_get0_chain(check);
    X509* leaf = sk_X509_value(chain, 0);
    const X509* issuer = sk_X509_value(chain, sk_X509_num(chain) > 1 ? 1 : 0);
    const bool vouched_for = trust->has_key_of(issuer);
    const bool member = member_in(leaf) != 0;
    if (member && !vouched_for) {
        refusal = label_of(leaf) + ": it names a member, but its issuer, " + label_of(issuer) +
                  ", is not in the CA file";
    } else if (!member && trust->has_key_of(leaf) && X509_check_ca(leaf) != 0) {
        refusal = label_of(leaf) + ": a CA that can issue members cannot be a client";
    } else {
        if (vouched_for) name = common_name_of(leaf);
        return true;
    }
    X509_STORE_CTX_set_error(check, X509_V_ERR_CERT_REJECTED);
    return false;
}

} // namespace promtact::wire
