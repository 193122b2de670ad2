// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <array>
#include <map>
#include <optional>
#include <string_view>

#include <promtact/lin/history.hpp>

namespace promtact::lin {
namespace {

/// The first words of a text, one more than any operation has. Lifetime: the text outlives them.
struct Words {
    std::array<std::string_view, 4> all{};
    std::size_t count = 0;
};
Words words_of(std::string_view text) {
    Words words;
    while (!text.empty() && words.count < words.all.size()) {
        const std::size_t space = text.find(' ');
        words.all[words.count++] = text.substr(0, space);
        text = space == std::string_view::npos ? std::string_view{} : text.substr(space + 1);
    }
    return words;
}

Error at_event(std::size_t index, const std::string& why) {
    return {Errc::format, 0, "event " + std::to_string(index + 1) + ": " + why};
}

/// Kind and arguments; false when the words do not fit.
bool read_question(const HistoryEvent& event, Operation& operation) {
    const Words found = words_of(event.value);
    const auto& words = found.all;
    const auto has = [&](std::string_view f, std::size_t count) {
        return event.f == f && found.count == count && !words[0].empty();
    };
    if (has("read", 1)) {
        operation.kind = OperationKind::read;
    } else if (has("erase", 1)) {
        operation.kind = OperationKind::erase;
    } else if (has("write", 2)) {
        operation.kind = OperationKind::write;
        operation.argument = words[1];
    } else if (has("cas", 3)) {
        operation.kind = OperationKind::compare_and_set;
        if (words[1] != "-") operation.expected = words[1];
        operation.argument = words[2];
    } else {
        return false;
    }
    operation.key = words[0];
    return true;
}

bool read_answer(const HistoryEvent& event, Operation& operation) {
    operation.answered = true;
    if (operation.kind == OperationKind::compare_and_set) {
        operation.succeeded = event.value == "true";
        return event.value == "true" || event.value == "false";
    }
    if (operation.kind == OperationKind::read && !event.value.empty())
        operation.value = event.value;
    return true;
}

} // namespace

Result<std::vector<Operation>> operations_of(std::span<const HistoryEvent> events) {
    std::vector<Operation> operations;
    operations.reserve(events.size() / 2 + 1); // each has a question and mostly an answer
    // The operation that a client waits for. Clients stay in it: they ask again.
    std::map<std::uint64_t, std::optional<std::size_t>> open;
    std::vector<bool> dropped;
    for (std::size_t i = 0; i < events.size(); ++i) {
        const HistoryEvent& event = events[i];
        if (event.phase == HistoryPhase::invoke) {
            Operation operation{.client = event.client, .id = event.op_id, .begin = i};
            if (!read_question(event, operation))
                return at_event(i, "\"" + event.f + " " + event.value + "\" is no operation");
            std::optional<std::size_t>& waits = open[event.client];
            if (waits) {
                return at_event(
                    i, "client " + std::to_string(event.client) + " asks again without an answer");
            }
            waits = operations.size();
            operations.push_back(std::move(operation));
            dropped.push_back(false);
            continue;
        }
        const auto found = open.find(event.client);
        if (found == open.end() || !found->second || operations[*found->second].id != event.op_id) {
            return at_event(
                i, "an answer to client " + std::to_string(event.client) + " without its question");
        }
        Operation& operation = operations[*found->second];
        if (event.phase == HistoryPhase::ok) {
            operation.end = i;
            if (!read_answer(event, operation))
                return at_event(i, "the answer of a cas is \"true\" or \"false\"");
        }
        dropped[*found->second] = event.phase == HistoryPhase::fail;
        found->second.reset();
    }
    std::size_t kept = 0;
    for (std::size_t i = 0; i < operations.size(); ++i) {
        if (dropped[i]) continue;
        if (kept != i) operations[kept] = std::move(operations[i]);
        ++kept;
    }
    operations.resize(kept);
    return operations;
}

} // namespace promtact::lin
