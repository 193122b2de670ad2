// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "client_command.hpp"

#include <algorithm>

#include <promtact/base/assert.hpp>

namespace promtact::raft_sim {

using engine::ClientCommand;
using engine::ClientOperation;

namespace {

kv::Operation operation_of(ClientCommand command) {
    switch (command) {
    case ClientCommand::write:
        return kv::Operation::put;
    case ClientCommand::compare_and_set:
        return kv::Operation::compare_and_set;
    case ClientCommand::remove:
        return kv::Operation::remove;
    case ClientCommand::open_session:
        return kv::Operation::open_session;
    case ClientCommand::read:
        break;
    }
    PROMTACT_UNREACHABLE();
}

} // namespace

std::string key_of(const ClientOperation& operation) {
    return "k" + std::to_string(operation.key);
}

std::vector<std::byte> encoded(const kv::Command& command) {
    std::vector<std::byte> bytes;
    kv::encode(command, bytes);
    return bytes;
}

std::vector<std::byte> command_of(const ClientOperation& operation, kv::LogTime time) {
    const std::string key = key_of(operation);
    const std::string value = std::to_string(operation.value);
    const std::string expected = std::to_string(operation.expected.value_or(0));
    kv::Command command{.operation = operation_of(operation.command), .time = time};
    if (command.operation != kv::Operation::open_session) command.key = key;
    if (command.operation == kv::Operation::put ||
        command.operation == kv::Operation::compare_and_set)
        command.value = value;
    if (operation.expected) command.expected = expected;
    if (operation.session != 0) {
        command.request = {
            .session = operation.session,
            .number = operation.number,
            // Clients say late what they have the answer to.
            .first_unanswered = std::max<std::uint64_t>(operation.number, 2) - 1};
    }
    return encoded(command);
}

} // namespace promtact::raft_sim
