// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <charconv>
#include <string>

#include <promtact/base/json_reader.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/json_writer.hpp>
#include <promtact/workload/json_lines.hpp>
#include <promtact/workload/padding.hpp>

namespace promtact::workload {
namespace {

// `which` names the requests that may have a mismatch.
history::Outcome read_outcome(ObjectReader& fields, bool may_mismatch, std::string_view which) {
    const std::string type = fields.require_string("type");
    if (type == "ok") return history::Outcome::ok;
    if (type == "fail") return history::Outcome::fail;
    if (type == "mismatch" && may_mismatch) return history::Outcome::mismatch;
    if (type != "info")
        fields.complain("type", format_text("must be ok, fail, info or, for {}, mismatch", which));
    return history::Outcome::info;
}

// A forgotten value must not pass for an absent key, which would look like a lost write.
std::optional<std::string> read_value(ObjectReader& fields) {
    const JsonValue* value = fields.any("value");
    if (value != nullptr && value->kind == JsonKind::integer)
        return (value->negative ? "-" : "") + std::to_string(value->integer);
    return fields.require_string_or_null("value");
}

std::string_view update_name(Type type) {
    return type == Type::rw_register ? "w" : "append";
}

std::string arguments_of(const Spec& spec, const Call& call) {
    switch (call.action) {
    case Action::setup:
        if (spec.type != Type::bank) return {};
        return format_text(R"("accounts": {}, "balance": {}, )", spec.keys, spec.balance);
    case Action::read:
    case Action::dequeue:
    case Action::end:
        return {};
    case Action::add:
    case Action::enqueue:
        return format_text(R"("value": {}, )", call.value);
    case Action::transfer:
        return format_text(
            R"("from": {}, "to": {}, "amount": {}, )", call.key, call.to, call.value);
    case Action::acquire:
    case Action::release:
        return format_text(R"("key": "k{}", "token": {}, )", call.key, call.value);
    case Action::append:
        return format_text(
            R"("value": [{}], )",
            strings::joined(call.entries, ", ", [](const LogEntry& one) { return *one.value; }));
    case Action::compact:
        return format_text(R"("position": {}, )", *call.position);
    case Action::watch:
        return format_text(
            R"("reader": {}, "from": {}, )", call.key,
            call.position ? std::to_string(*call.position) : "null");
    case Action::poll:
        return format_text(R"("reader": {}, )", call.key);
    case Action::txn:
        break;
    }
    const auto show = [&spec](const ListStep& step) {
        if (!step.append) return format_text(R"(["r", {}, null])", step.key);
        return format_text(R"(["{}", {}, {}])", update_name(spec.type), step.key, *step.append);
    };
    return "\"value\": [" + strings::joined(call.steps, ", ", show) + "], ";
}

// Many servers return numbers as text, so that is accepted too.
std::int64_t read_integer(const JsonValue& value, JsonProblems& problems) {
    std::string digits = value.kind == JsonKind::text ? value.text : "";
    if (value.kind == JsonKind::integer)
        digits = (value.negative ? "-" : "") + std::to_string(value.integer);
    std::int64_t number = 0;
    const char* const end = digits.data() + digits.size();
    const auto parsed = std::from_chars(digits.data(), end, number);
    if (parsed.ec != std::errc{} || parsed.ptr != end)
        problems.add(value.at, "expected a signed 64-bit integer");
    return number;
}

std::vector<std::int64_t> read_integers(const JsonValue& value, JsonProblems& problems) {
    std::vector<std::int64_t> numbers;
    if (value.kind != JsonKind::array) problems.add(value.at, "expected an array of integers");
    numbers.reserve(value.children.size());
    for (const JsonValue& item : value.children)
        numbers.push_back(read_integer(item, problems));
    return numbers;
}

void read_steps(const JsonValue& value, Type type, Call& call, JsonProblems& problems) {
    if (value.kind != JsonKind::array || value.children.size() != call.steps.size()) {
        return problems.add(
            value.at, format_text("expected the {} steps of the request", call.steps.size()));
    }
    for (std::size_t i = 0; i < call.steps.size(); ++i) {
        ListStep& step = call.steps[i];
        const JsonValue& given = value.children[i];
        const auto& parts = given.children;
        const bool same = given.kind == JsonKind::array && parts.size() == 3 &&
                          parts[0].text == (step.append ? update_name(type) : "r") &&
                          read_integer(parts[1], problems) == static_cast<std::int64_t>(step.key) &&
                          (!step.append || read_integer(parts[2], problems) == *step.append);
        if (!same) {
            problems.add(given.at, format_text("expected step {} of the request", i + 1));
        } else if (!step.append && type == Type::rw_register) {
            if (parts[2].kind != JsonKind::null) step.list = {read_integer(parts[2], problems)};
        } else if (!step.append) {
            // Not null: a client that returns the request unchanged must not seem to have read.
            step.list = read_integers(parts[2], problems);
        }
    }
}

std::int64_t read_position(const JsonValue& value, JsonProblems& problems) {
    const std::int64_t position = read_integer(value, problems);
    if (position < -1 || position > log_position_max)
        problems.add(value.at, "expected a position from -1 to 2^62");
    return position;
}

void read_log_result(ObjectReader& fields, Call& call, JsonProblems& problems) {
    if (call.action == Action::compact || call.action == Action::watch) return;
    const JsonValue* value = fields.any("value");
    if (value == nullptr) return fields.complain("value", "is missing");
    if (call.action != Action::poll) {
        call.position = read_position(*value, problems);
        return;
    }
    if (value->kind != JsonKind::array)
        return problems.add(value->at, "expected an array of [position, value]");
    for (const JsonValue& pair : value->children) {
        if (pair.kind != JsonKind::array || pair.children.size() != 2)
            return problems.add(pair.at, "expected [position, value]");
        LogEntry& entry = call.entries.emplace_back();
        entry.position = read_position(pair.children[0], problems);
        if (pair.children[1].kind != JsonKind::null)
            entry.value = read_integer(pair.children[1], problems);
    }
    const JsonValue* compacted = fields.any("compacted");
    if (compacted != nullptr && compacted->kind != JsonKind::null)
        call.position = read_position(*compacted, problems);
}

void read_result(ObjectReader& fields, Type type, Call& call, JsonProblems& problems) {
    if (type == Type::log) return read_log_result(fields, call, problems);
    if (call.action != Action::read && call.action != Action::dequeue && call.action != Action::txn)
        return;
    const JsonValue* value = fields.any("value");
    if (value == nullptr) return fields.complain("value", "is missing");
    if (call.action == Action::txn) return read_steps(*value, type, call, problems);
    if (type == Type::set || type == Type::bank) {
        call.result = read_integers(*value, problems);
    } else if (type == Type::counter || value->kind != JsonKind::null) {
        call.result = {read_integer(*value, problems)};
    }
}

} // namespace

std::string to_line(const Request& request) {
    JsonWriter json;
    json.field("id", request.id);
    json.field("f", request.function);
    if (const history::Operation* operation = request.operation) {
        json.field("key", operation->key);
        if (operation->value) json.field("value", *operation->value);
        if (operation->expected) {
            json.field("expected", *operation->expected);
        } else if (operation->function == history::Function::cas) {
            json.field_null("expected");
        }
    }
    json.field_signed("timeoutMs", request.timeout.count());
    std::string line = json.finish();
    std::erase(line, '\n');
    return line + '\n';
}

Result<Reply> parse_reply(std::string_view line, const Request& request) {
    const std::string source = "reply to " + std::string(request.function);
    PROMTACT_TRY_ASSIGN(const JsonValue root, read_json(line, source));
    if (root.kind != JsonKind::object) return Error{Errc::format, 0, source + ": not an object"};
    JsonProblems problems;
    ObjectReader fields(root, problems);
    // Other fields are allowed, so that a client can return the request with its answer added.
    if (fields.optional_u64("id").value_or(request.id) != request.id)
        fields.complain("id", "is not that of the request, " + std::to_string(request.id));
    Reply reply{.outcome = read_outcome(fields, request.function == "cas", "a cas")};
    if (reply.outcome != history::Outcome::ok) {
        if (const JsonValue* error = fields.any("error")) reply.error = error->text.substr(0, 200);
    } else if (request.function == "read") {
        reply.value = read_value(fields);
    } else if (request.function == "open") {
        const JsonValue* pad = fields.any("storesPad");
        reply.stores_pad = pad != nullptr && pad->truth;
    } else if (request.function == "status" && fields.require_bool("leader")) {
        reply.leader_term = fields.optional_u64("term").value_or(0);
    }
    if (!problems.empty()) return problems.to_error(source);
    return reply;
}

std::string to_line(const Request& request, const Spec& spec, const Call& call) {
    std::string arguments = arguments_of(spec, call);
    if (call.pad_bytes > 0) {
        const std::string pad = filler(std::to_string(call.record.begin_ns), call.pad_bytes);
        arguments += R"("pad": ")" + pad + "\", ";
    }
    return format_text(
        "{{\"id\": {}, \"workload\": \"{}\", \"f\": \"{}\", {}\"timeoutMs\": {}}}\n", request.id,
        to_string(spec.type), to_string(call.action), arguments, request.timeout.count());
}

Result<void> parse_reply(std::string_view line, const Request& request, Type type, Call& call) {
    const std::string source = "reply to " + std::string(to_string(call.action));
    PROMTACT_TRY_ASSIGN(const JsonValue root, read_json(line, source));
    if (root.kind != JsonKind::object) return Error{Errc::format, 0, source + ": not an object"};
    JsonProblems problems;
    ObjectReader fields(root, problems);
    if (fields.optional_u64("id").value_or(request.id) != request.id)
        fields.complain("id", "is not that of the request, " + std::to_string(request.id));
    const bool may_mismatch = call.action == Action::acquire || call.action == Action::transfer;
    const history::Outcome outcome = read_outcome(fields, may_mismatch, "an acquire or transfer");
    if (outcome == history::Outcome::ok) {
        read_result(fields, type, call, problems);
    } else if (const JsonValue* error = fields.any("error")) {
        call.record.error = error->text.substr(0, 200);
    }
    if (!problems.empty()) return problems.to_error(source);
    call.record.outcome = outcome;
    return {};
}

} // namespace promtact::workload
