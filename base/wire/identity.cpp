// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <cctype>
#include <charconv>

#include <arpa/inet.h>
#include <sys/random.h>

#include <promtact/base/numbers.hpp>
#include <promtact/base/text.hpp>
#include <promtact/wire/identity.hpp>

namespace promtact::wire {
namespace {

template <class T>
bool parse_whole(std::string_view text, T& value) {
    const auto parsed = std::from_chars(text.data(), text.data() + text.size(), value);
    return parsed.ec == std::errc{} && parsed.ptr == text.data() + text.size();
}

bool is_host_character(unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '-' || c == '_';
}

} // namespace

Result<ClusterId> parse_cluster_id(std::string_view text) {
    ClusterId id{};
    if (strings::from_hex(text, id) && id != ClusterId{}) return id;
    return Error{
        Errc::invalid_argument, 0,
        detail::quoted(text) + " is not a cluster id (32 hexadecimal digits, not all zero)"};
}

ClusterId random_cluster_id() {
    ClusterId id{};
    const int failed = ::getentropy(id.data(), id.size());
    PROMTACT_ASSERT(failed == 0);
    return id;
}

bool Address::is_loopback() const {
    std::array<std::uint8_t, 16> bytes{};
    if (::inet_pton(AF_INET, host.c_str(), bytes.data()) == 1) return bytes[0] == 127;
    if (::inet_pton(AF_INET6, host.c_str(), bytes.data()) == 1)
        return bytes[15] == 1 && std::ranges::count(bytes, 0) == 15;
    return host == "localhost";
}

Result<Address> parse_address(std::string_view text) {
    const std::size_t colon = text.rfind(':');
    Address address{.host = std::string(text.substr(0, colon))};
    bool good = colon != std::string_view::npos && text.size() <= address_bytes_max &&
                text.find('\0') == std::string_view::npos &&
                parse_whole(text.substr(colon + 1), address.port) && address.port != 0;
    if (address.host.starts_with('[') && address.host.ends_with(']')) {
        address.host = address.host.substr(1, address.host.size() - 2);
        in6_addr parsed{};
        good = good && ::inet_pton(AF_INET6, address.host.c_str(), &parsed) == 1;
    } else {
        good = good && std::ranges::all_of(address.host, is_host_character);
    }
    if (address.host.empty()) address.host = "0.0.0.0";
    if (good) return address;
    return Error{
        Errc::invalid_argument, 0,
        detail::quoted(text) + " is not host:port (port 1..65535, IPv6 in brackets)"};
}

std::string dialable(const std::string& listening, const std::string& peer) {
    const auto address = parse_address(listening);
    if (!address || (address->host != "0.0.0.0" && address->host != "::") || !parse_address(peer))
        return listening;
    return peer.substr(0, peer.rfind(':') + 1) + std::to_string(address->port);
}

} // namespace promtact::wire
