// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// How a node gets and answers the operations of a workload other than the register.
#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include <promtact/base/text/format.hpp>
#include <promtact/sim/workloads.hpp>

#include "host_internal.hpp"
#include "run/call_log_internal.hpp"
#include "serve/node_server_internal.hpp"

namespace promtact::sim {
namespace {

/// Values differ in length, so that a node cannot rely on one.
std::string spelled_value(std::uint64_t value) {
    return format_text(
        "{}{}", value, std::string_view(": a value of another length").substr(0, value % 4 * 9));
}

/// The reverse; nullopt if no number is spelled like that.
std::optional<std::uint64_t> number_spelled(const std::string& text) {
    std::uint64_t value = 0;
    std::from_chars(text.data(), text.data() + text.size(), value);
    return spelled_value(value) == text ? std::optional(value) : std::nullopt;
}

} // namespace

WorkloadType StringMap::workload() {
    return {.name = std::string(register_workload)};
}

StringMap::Input StringMap::input_for(const Request& request) {
    const bool writes =
        request.command == Command::write || request.command == Command::compare_and_set;
    // The slash stops a node that would use its clients' keys as file names.
    return {
        request.command, format_text("key/{}", request.key),
        writes ? spelled_value(request.value) : "", request.expected.transform(spelled_value)};
}

const std::any* NodeBase::input_of(const Request& request) const {
    if (host_.world_.server != nullptr) return host_.world_.server->input_of(request);
    if (host_.register_input(request) != nullptr) return nullptr;
    const detail::CallLog* calls = host_.world_.calls.get();
    const Call* call = calls == nullptr ? nullptr : calls->find(request.id);
    return call == nullptr ? nullptr : &call->invocation.input;
}

void NodeBase::reply_with(const Request& request, std::any output) {
    detail::NodeServer* server = host_.world_.server;
    const auto* strings = std::any_cast<StringMap::Output>(&output);
    detail::CallLog* calls = host_.world_.calls.get();
    // A unit test gives its own strings, and has a call for each such request.
    const bool as_strings =
        server != nullptr ? server->passes_strings() : calls != nullptr && calls->find(request.id);
    if (strings != nullptr && !as_strings) {
        if (request.command == Command::compare_and_set)
            return reply_cas(request, strings->swapped);
        if (request.command != Command::read || !strings->value) return reply(request);
        const std::optional<std::uint64_t> value = number_spelled(*strings->value);
        if (!value) return check(false, "a read returns a string that a client wrote");
        return reply(request, value);
    }
    if (server != nullptr) return server->reply_with(request, std::move(output));
    if (calls == nullptr) return host_.misuse("reply_with() in the register workload: use reply()");
    const Call* call = calls->find(request.id);
    if (call == nullptr) {
        return host_.misuse(format_text("reply to request {}, which nobody sent", request.id));
    }
    const auto answer = calls->answer(*call, std::move(output));
    if (!answer) return host_.misuse("the reply does not fit \"" + call->invocation.text + "\"");
    host_.effects_.emplace_back(*answer);
}

} // namespace promtact::sim
