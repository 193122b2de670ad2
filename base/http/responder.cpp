// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/http/responder.hpp>

namespace promtact::http {

std::optional<std::string> respond(std::string_view received, const PageAt& page_at) {
    constexpr auto none = std::string_view::npos;
    const std::string_view line = received.substr(0, received.find('\n'));
    const bool head = line.starts_with("HEAD ");
    Page page;
    if (received.size() > request_bytes_max) {
        page.status = "431 Request Header Fields Too Large";
    } else if (received.find("\n\r\n") == none && received.find("\n\n") == none) {
        return std::nullopt;
    } else if (line.find(" HTTP/1.") == none) {
        page.status = "400 Bad Request";
    } else if (!head && !line.starts_with("GET ")) {
        page.status = "405 Method Not Allowed";
    } else {
        const std::string_view target = line.substr(line.find(' ') + 1);
        page = page_at(target.substr(0, target.find_first_of(" ?")));
    }
    return "HTTP/1.1 " + page.status + "\r\nAllow: GET, HEAD\r\nConnection: close\r\n" +
           "Content-Type: text/plain; version=0.0.4; charset=utf-8\r\nContent-Length: " +
           std::to_string(page.body.size()) + "\r\n\r\n" + (head ? "" : page.body);
}

} // namespace promtact::http
