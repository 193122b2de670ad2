// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <promtact/base/json_reader.hpp>
#include <promtact/base/text/json_writer.hpp>
#include <promtact/workload/json_lines.hpp>

namespace promtact::workload {
namespace {

history::Outcome read_outcome(ObjectReader& fields, const Request& request) {
    const std::string type = fields.require_string("type");
    if (type == "ok") return history::Outcome::ok;
    if (type == "fail") return history::Outcome::fail;
    if (type == "mismatch" && request.function == "cas") return history::Outcome::mismatch;
    if (type != "info") fields.complain("type", "must be ok, fail, info or, for a cas, mismatch");
    return history::Outcome::info;
}

// A forgotten value must not pass for an absent key, which would look like a lost write.
std::optional<std::string> read_value(ObjectReader& fields) {
    const JsonValue* value = fields.any("value");
    if (value != nullptr && value->kind == JsonKind::integer)
        return (value->negative ? "-" : "") + std::to_string(value->integer);
    return fields.require_string_or_null("value");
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
    Reply reply{.outcome = read_outcome(fields, request)};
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

} // namespace promtact::workload
