// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/base/clock.hpp>
#include <promtact/base/os/log.hpp>
#include <promtact/wire/credentials.hpp>

namespace promtact::wire {

namespace {

/// A member both dials and accepts, and its peers have the same CA file. So a handshake with itself
/// finds whatever they would refuse: a key usage, a constraint of the CA, or a weak key.
Result<void> check_both_roles(const TlsContext& context, const std::string& file) {
    TlsSession dialler(context, TlsSession::Side::connect);
    TlsSession listener(context, TlsSession::Side::accept);
    Bytes flight;
    Bytes plain;
    for (TlsSession* side : {&dialler, &listener, &dialler, &listener}) {
        const Result<void> received = side->receive(std::exchange(flight, {}), plain, flight);
        if (received) continue;
        std::string why = "certificate " + file + " cannot be used to " +
                          (side == &dialler ? "accept connections" : "connect to peers") + " (" +
                          received.error().context + ")";
        if (why.find("purpose") != std::string::npos) {
            why += "; it and its CAs must allow the extended key usages serverAuth and clientAuth, "
                   "and it the key usage digitalSignature";
        }
        return Error{Errc::invalid_argument, 0, std::move(why)};
    }
    return {};
}

} // namespace

Result<Credentials> Credentials::open(const TlsFiles& files, std::uint64_t member) {
    PROMTACT_TRY_ASSIGN(TlsContext context, TlsContext::load(files));
    if (context.member() != member) {
        return Error{
            Errc::invalid_argument, 0,
            "certificate " + files.cert +
                " lacks the subject alternative name URI:promtact://member/" +
                std::to_string(member)};
    }
    PROMTACT_TRY(check_both_roles(context, files.cert));
    return Credentials(files, std::move(context));
}

void Credentials::adopt(Credentials fresh) {
    *this = std::move(fresh);
    log_event(
        LogLevel::info, "certificates reloaded",
        {{"node", context_.member()}, {"expires", format_utc(context_.expiry())}});
}

void Credentials::reload() {
    auto fresh = open(files_, context_.member());
    if (fresh) return adopt(std::move(*fresh));
    log_event(
        LogLevel::error, "cannot reload the certificates; the previous ones stay in use",
        {{"node", context_.member()}, {"reason", fresh.error().context}});
}

void Credentials::watch(std::int64_t unix_seconds) {
    constexpr std::int64_t minute = 60;
    constexpr std::int64_t hour = 60 * minute;
    constexpr std::int64_t day = 24 * hour;
    if (context_.expiry() - unix_seconds < minute) {
        auto fresh = open(files_, context_.member());
        if (fresh && fresh->context_.expiry() > context_.expiry()) adopt(std::move(*fresh));
    }
    const std::int64_t left = context_.expiry() - unix_seconds;
    const bool expired = left <= 0;
    if (expired && fault_.empty()) next_warning_ = 0;
    fault_ = expired ? "the certificate or its CA expired at " + format_utc(context_.expiry()) : "";
    if (left > 30 * day || unix_seconds < next_warning_) return;
    next_warning_ = unix_seconds + (left > 2 * day ? day : hour);
    log_event(
        expired ? LogLevel::error : LogLevel::warn,
        expired ? "the certificate or its CA has expired"
                : "the certificate or its CA expires soon",
        {{"node", context_.member()},
         {"file", files_.cert},
         {"expires", format_utc(context_.expiry())}});
}

} // namespace promtact::wire
