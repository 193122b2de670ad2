// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <charconv>

#include <promtact/base/text/base64.hpp>
#include <promtact/http/client.hpp>

#include "http_probe_internal.hpp"
#include "support/peer/socket_internal.hpp"

namespace promtact::gates::stalls {
namespace {

constexpr std::size_t url_bytes_max = 2048;

std::string lower_case(std::string_view text) {
    std::string lower(text);
    for (char& c : lower)
        if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
    return lower;
}

Error bad_url(const std::string& why) {
    return {Errc::invalid_argument, 0, "--probe: the URL " + why};
}

Result<std::string> basic_authorization(std::string_view user) {
    std::string plain;
    for (std::size_t at = 0; at < user.size(); ++at) {
        auto byte = static_cast<unsigned char>(user[at]);
        if (byte == '%') {
            const char* digits = user.data() + at + 1;
            at += 2;
            if (at >= user.size() ||
                std::from_chars(digits, digits + 2, byte, 16).ptr != digits + 2)
                return bad_url("has a % without 2 hexadecimal digits; write % itself as %25");
        }
        plain += static_cast<char>(byte);
    }
    if (user.find(':') == std::string_view::npos) plain += ':';
    return "Authorization: Basic " + strings::to_base64(plain) + "\r\n";
}

} // namespace

bool is_url(std::string_view probe) {
    const std::size_t end = lower_case(probe).find_first_not_of("abcdefghijklmnopqrstuvwxyz");
    return end != std::string_view::npos && probe.substr(end).starts_with("://");
}

Result<HttpProbe> parse_probe_url(std::string_view url) {
    constexpr std::string_view scheme = "http://";
    if (lower_case(url.substr(0, scheme.size())) != scheme)
        return bad_url("must start with http://; for TLS, give a command such as curl --fail");
    if (url.size() > url_bytes_max) return bad_url("is longer than 2,048 bytes");
    if (std::ranges::any_of(url, [](char c) { return c <= ' ' || c > '~'; }))
        return bad_url("has a space or another character that must be percent-encoded");
    url = url.substr(0, url.find('#')).substr(scheme.size());
    std::string host(url.substr(0, url.find_first_of("/?")));
    std::string path(url.substr(host.size()));
    if (!path.starts_with('/')) path = "/" + path;
    std::string authorization;
    if (const std::size_t at = host.rfind('@'); at != std::string::npos) {
        PROMTACT_TRY_ASSIGN(authorization, basic_authorization(host.substr(0, at)));
        host.erase(0, at + 1);
    }
    const bool has_port = host.find(':') != std::string::npos && !host.ends_with(']');
    const std::string address = has_port ? host : host + ":80";
    const auto split = peer::split_address(address);
    if (!split || split->port == 0 || split->host == address)
        return bad_url("has no valid HOST, HOST:PORT or [IPv6]:PORT");
    return HttpProbe{
        address, http::get_request(host, path, authorization + "User-Agent: promtact-watch\r\n")};
}

} // namespace promtact::gates::stalls
