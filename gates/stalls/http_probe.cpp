// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <charconv>

#include <promtact/base/base64.hpp>
#include <promtact/base/kernel_text.hpp>
#include <promtact/base/text.hpp>

#include "http_probe_internal.hpp"
#include "peer_support/socket_internal.hpp"

namespace promtact::gates::stalls {
namespace {

constexpr std::size_t url_bytes_max = 2048;
constexpr std::size_t response_bytes_max = 64 << 10;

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

std::string_view header_value(std::string_view head, const std::string& name) {
    const std::size_t at = head.find("\n" + name + ":");
    if (at == std::string_view::npos) return {};
    head.remove_prefix(at + name.size() + 2);
    return strings::trimmed(head.substr(0, head.find('\n')));
}

// A server may send its status first, and only then do the work.
bool is_whole_response(std::string_view received, std::uint64_t status, bool closed) {
    const std::size_t end = received.find("\r\n\r\n");
    if (end == std::string_view::npos) return false;
    const std::string head = lower_case(received.substr(0, end));
    if (status == 204 || received.size() >= response_bytes_max) return true;
    if (header_value(head, "transfer-encoding").ends_with("chunked")) {
        return received.find("\r\n0\r\n", end) != std::string_view::npos &&
               received.ends_with("\r\n\r\n");
    }
    const auto length = parse_number(header_value(head, "content-length"));
    return length ? received.size() - end - 4 >= *length : closed;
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
        address, "GET " + path + " HTTP/1.1\r\nHost: " + host + "\r\n" + authorization +
                     "User-Agent: promtact-watch\r\nConnection: close\r\n\r\n"};
}

std::optional<std::uint32_t> response_status(std::string_view received, bool closed) {
    constexpr std::string_view shortest = "HTTP/1.1 200";
    if (received.size() >= shortest.size()) {
        const std::uint64_t status = parse_number(received.substr(9, 3)).value_or(0);
        if (!received.starts_with("HTTP/1.") || status < 100) return 0;
        if (is_whole_response(received, status, closed)) return static_cast<std::uint32_t>(status);
    }
    if (closed || received.size() >= response_bytes_max) return 0;
    return std::nullopt;
}

} // namespace promtact::gates::stalls
