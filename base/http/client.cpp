// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <charconv>
#include <utility>

#include <promtact/base/numbers.hpp>
#include <promtact/base/text.hpp>
#include <promtact/http/client.hpp>

namespace promtact::http {
namespace {

constexpr auto not_found = std::string_view::npos;

/// Requires: both are in lower case
std::string_view header_value(std::string_view head, const std::string& name) {
    const std::size_t at = head.find("\n" + name + ":");
    if (at == not_found) return {};
    head.remove_prefix(at + name.size() + 2);
    return strings::trimmed(head.substr(0, head.find('\n')));
}

/// Nothing unless the last chunk and its trailers have come.
std::optional<std::string> joined_chunks(std::string_view rest) {
    for (std::string body;;) {
        const std::size_t line = rest.find("\r\n");
        std::size_t size = 0;
        if (line == not_found ||
            std::from_chars(rest.data(), rest.data() + line, size, 16).ec != std::errc{})
            return std::nullopt;
        if (size == 0 && rest.find("\r\n\r\n", line) != not_found) return body;
        rest.remove_prefix(line + 2);
        if (size == 0 || size > rest.size() || rest.substr(size, 2) != "\r\n") return std::nullopt;
        body += rest.substr(0, size);
        rest.remove_prefix(size + 2);
    }
}

std::optional<std::string> whole_body(std::string head, std::string_view rest, bool closed) {
    for (char& c : head)
        if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
    if (header_value(head, "transfer-encoding").ends_with("chunked")) return joined_chunks(rest);
    const auto length = parse_u64(header_value(head, "content-length"));
    if (length ? rest.size() < *length : !closed) return std::nullopt;
    return std::string(length ? rest.substr(0, *length) : rest);
}

} // namespace

std::string
get_request(const std::string& host, const std::string& path, const std::string& headers) {
    return "GET " + path + " HTTP/1.1\r\nHost: " + host + "\r\n" + headers +
           "Connection: close\r\n\r\n";
}

std::optional<Response>
parse_response(std::string_view received, bool closed, std::size_t bytes_max) {
    constexpr std::string_view shortest = "HTTP/1.1 200";
    const bool full = received.size() >= bytes_max;
    if (received.size() >= shortest.size()) {
        const auto status =
            static_cast<std::uint32_t>(parse_u64(received.substr(9, 3)).value_or(0));
        if (!received.starts_with("HTTP/1.") || status < 100) return Response{};
        if (const std::size_t end = received.find("\r\n\r\n"); end != not_found) {
            if (status == 204) return Response{status};
            auto body =
                whole_body(std::string(received.substr(0, end)), received.substr(end + 4), closed);
            if (body) return Response{status, std::move(*body)};
            if (full) return Response{.status = status, .truncated = true};
        }
    }
    if (closed || full) return Response{};
    return std::nullopt;
}

} // namespace promtact::http
