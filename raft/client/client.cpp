// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <thread>

#include <promtact/client/client.hpp>

#include "transport_text.hpp"

namespace promtact::client {

std::string_view to_string(Outcome outcome) noexcept {
    if (outcome == Outcome::success) return "success";
    return outcome == Outcome::failure ? "failure" : "unknown";
}

Error Reply::error() const {
    PROMTACT_ASSERT(!ok());
    std::string text = message;
    if (answered) {
        text = address + " answered " + std::string(wire::to_string(status));
        if (!message.empty()) text += ": " + message;
    }
    if (outcome == Outcome::unknown) return {Errc::indeterminate, 0, text};
    if (!wire::is_retryable(status)) return {Errc::refused, 0, text};
    return {answered ? Errc::busy : Errc::not_found, 0, text};
}

Result<Options> options_for(const wire::ClusterFile& file) {
    Options options{.cluster = file.id()};
    for (const wire::NodeConfig& node : file.nodes) {
        std::string address = wire::dialable(node.client, node.peer);
        if (std::ranges::count(options.addresses, address) == 0) // a replacement may reuse one
            options.addresses.push_back(std::move(address));
    }
    if (file.tls) {
        PROMTACT_TRY_ASSIGN(options.tls, wire::TlsContext::load(*file.tls));
    }
    return options;
}

Result<wire::NodeStatus> status_of(const std::string& address, const Options& options) {
    const Deadline deadline = after(options.attempt_timeout);
    const wire::Request request{.id = 1, .op = wire::Op::status, .cluster = options.cluster};
    auto connection = Connection::open(address, deadline, options.tls);
    auto response = connection ? connection->call(request, deadline) : connection.error();
    if (!response) return Error{Errc::not_found, 0, transport_text(response.error())};
    if (!response->node) return Error{Errc::refused, 0, address + ": " + response->message};
    response->node->problem = std::move(response->message);
    wire::read_status_items(response->items, *response->node);
    return std::move(*response->node);
}

Reply Client::put(std::string key, std::string value) {
    return call({.op = wire::Op::put, .key = std::move(key), .value = std::move(value)});
}

Reply Client::get(std::string key) {
    return call({.op = wire::Op::get, .key = std::move(key)});
}

Reply Client::remove(std::string key) {
    return call({.op = wire::Op::remove, .key = std::move(key)});
}

Reply Client::compare_and_set(
    std::string key, std::optional<std::string> expected, std::string value) {
    return call(
        {.op = wire::Op::compare_and_set,
         .key = std::move(key),
         .value = std::move(value),
         .expected = std::move(expected)});
}

Reply Client::range(std::string from, std::string end, std::uint32_t limit) {
    return call(
        {.op = wire::Op::range, .key = std::move(from), .end = std::move(end), .limit = limit});
}

Reply Client::command(std::string command) {
    return call({.op = wire::Op::command, .value = std::move(command)});
}

Reply Client::query(std::string query) {
    return call({.op = wire::Op::query, .value = std::move(query)});
}

Reply Client::barrier() {
    return call({.op = wire::Op::barrier});
}

Reply Client::call(wire::Request request) {
    retrier_.begin(std::move(request), after({}));
    return complete();
}

Reply Client::complete() {
    while (const auto attempt = retrier_.next(after({}))) {
        const Result<void> connected = connect(attempt->connect_by);
        auto response = connected ? connection_->call(retrier_.request(), attempt->respond_by)
                                  : connected.error();
        const Deadline again =
            retrier_.finish(connected.has_value(), std::move(response), after({}));
        if (retrier_.take_disconnect()) connection_.reset();
        std::this_thread::sleep_until(again);
    }
    return retrier_.take_reply();
}

Result<void> Client::connect(Deadline deadline) {
    // Noticing a closed connection before sending keeps the request out of doubt.
    if (connection_ && connection_->read()) return {};
    // The list may begin with retired hosts. One that is only distant gets its turn later.
    const Options& options = retrier_.options();
    const std::chrono::nanoseconds silence_max =
        retrier_.has_untried_addresses() ? std::chrono::milliseconds(200) : options.timeout;
    // A name may list all members, and the first may accept connections but be of no use.
    const std::string& address = retrier_.address();
    PROMTACT_TRY_ASSIGN(
        connection_,
        Connection::open(address, deadline, options.tls, silence_max, dials_[address]++));
    return {};
}

void Client::prefer(const std::string& address) {
    retrier_.prefer(address);
    if (retrier_.take_disconnect()) connection_.reset();
}

void Client::close() {
    retrier_.begin_close(after({}));
    static_cast<void>(complete());
    connection_.reset();
}

} // namespace promtact::client
