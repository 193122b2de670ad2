// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Health checks and metrics. They are answered on the event loop, so /livez proves that the loop
// runs and the connection limits apply.
#include <promtact/http/responder.hpp>

#include "net/server.hpp"

namespace promtact::service {
namespace {

http::Page page_at(std::string_view path, const Node& node, const Network& network) {
    if (path == "/healthz" || path == "/livez") return {"200 OK", "ok\n"};
    if (path == "/metrics") return {"200 OK", node.metrics()};
    if (path != "/readyz") return {"404 Not Found", "try /healthz, /livez, /readyz or /metrics\n"};
    const std::string why(node.why_not_ready());
    if (why.empty()) return {"200 OK", "ok\n"};
    return {"503 Service Unavailable", network.explain(why) + "\n"};
}

} // namespace

std::optional<std::string>
answer_http(std::string_view request, const Node& node, const Network& network) {
    return http::respond(
        request, [&](std::string_view path) { return page_at(path, node, network); });
}

} // namespace promtact::service
