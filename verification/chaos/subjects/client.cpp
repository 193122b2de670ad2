// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <cerrno>
#include <iostream>
#include <string>

#include <poll.h>

#include <promtact/base/json_reader.hpp>

#include "link_internal.hpp"
#include "programs_internal.hpp"

namespace promtact::subject {
namespace {

std::string ask(Link& link, const wire::Bytes& request, Millis timeout) {
    link.output = request;
    link.flush();
    pollfd polled{link.socket.get(), link.events(), 0};
    const Millis deadline = read_clock() + timeout;
    for (Millis left = timeout; link.socket && left > Millis(0); left = deadline - read_clock()) {
        polled.events = link.events();
        ::poll(&polled, 1, static_cast<int>(left.count()));
        link.flush();
        const auto frames = link.receive();
        if (frames.empty()) continue;
        std::string reply;
        wire::Reader{frames.front().payload}(reply);
        return reply;
    }
    link.close(ETIMEDOUT); // a late reply must not answer the next request
    return link.output.empty() ? R"({"type": "info", "error": "no reply"})"
                               : R"({"type": "fail", "error": "not connected"})";
}

} // namespace

Result<void> run_client(in_addr server) {
    std::ios::sync_with_stdio(false);
    Link link;
    for (std::string line; std::getline(std::cin, line);) {
        PROMTACT_TRY_ASSIGN(const JsonValue request, read_json(line, "request"));
        const auto field = [&](const char* name) {
            const JsonValue* found = request.find(name);
            return found == nullptr ? JsonValue{} : *found;
        };
        std::string reply = R"({"type": "ok"})";
        if (field("f").text != "open") {
            if (!link.socket) link = Link::dial(server, client_port);
            const wire::Bytes frame = framed(
                wire::FrameKind::request, field("f").text, field("key").text, field("value").text);
            reply = ask(link, frame, Millis(field("timeoutMs").integer));
        }
        std::cout << reply << '\n' << std::flush;
    }
    return {};
}

} // namespace promtact::subject
