// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "disk/program_file.hpp"

#include <promtact/base/json_reader.hpp>
#include <promtact/base/text/json_writer.hpp>

namespace promtact::service {
namespace {

constexpr const char* program_schema = "promtact.program/1";

} // namespace

std::optional<ProgramRecord> read_program_record(const Host& host, const std::string& directory) {
    const std::string file = directory + program_name;
    if (!host.exists(file)) return std::nullopt;
    const auto root = read_json(host.read_file(file).value_or(""), file);
    if (!root) return ProgramRecord{};
    JsonProblems problems;
    ObjectReader in(*root, problems);
    const bool known = in.require_string("schema") == program_schema;
    const ProgramRecord record{
        .build = in.require_u64("build"),
        .since = in.require_u64("since"),
        .stopped = in.optional_bool("stopped").value_or(false)};
    return known && problems.empty() ? record : ProgramRecord{};
}

Result<void>
write_program_record(Host& host, const std::string& directory, const ProgramRecord& record) {
    JsonWriter out;
    out.field("schema", program_schema);
    out.field("build", record.build);
    out.field("since", record.since);
    out.field_bool("stopped", record.stopped);
    return host.write_file(directory + program_name, out.finish());
}

} // namespace promtact::service
