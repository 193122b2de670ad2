// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include "disk/loss_record.hpp"

#include <algorithm>
#include <string>

#include <promtact/base/json_reader.hpp>
#include <promtact/base/text/json_writer.hpp>

namespace promtact::service {
namespace {

constexpr const char* loss_schema = "promtact.lost-log/1";

Result<LossRecord> read_loss_record(const Host& host, const std::string& file) {
    PROMTACT_TRY_ASSIGN(const std::string text, host.read_file(file));
    PROMTACT_TRY_ASSIGN(const JsonValue root, read_json(text, file));
    JsonProblems problems;
    ObjectReader in(root, problems);
    if (in.require_string("schema") != loss_schema) in.complain("schema", "is not supported");
    const LossRecord record{
        .term = in.require_u64("term"),
        .vote = in.require_u64("vote"),
        .reached = {in.require_u64("lastTerm"), in.require_u64("lastIndex")},
        .configuration_index = in.require_u64("configurationIndex")};
    if (record.reached.term > record.term) in.complain("lastTerm", "is above the term");
    in.finish();
    if (!problems.empty()) return problems.to_error(file);
    return record;
}

} // namespace

Result<void> leave_loss_record(const DataDirectory& directory, const LossRecord& record) {
    JsonWriter out;
    out.field("schema", loss_schema);
    out.field("term", record.term);
    out.field("vote", record.vote);
    out.field("lastTerm", record.reached.term);
    out.field("lastIndex", record.reached.index);
    out.field("configurationIndex", record.configuration_index);
    const std::string text = out.finish();
    const std::string file = directory.path() + loss_record_name;
    if (directory.host().read_file(file).value_or("") == text) return {};
    if (!directory.holds_this_member())
        return Error{Errc::refused, 0, directory.path() + " is no copy of this member's directory"};
    return directory.host().write_file(file, text);
}

Result<void> apply_loss_record(const DataDirectory& directory, raft::Recovered& recovered) {
    const std::string file = directory.path() + loss_record_name;
    if (!directory.host().exists(file)) return {};
    PROMTACT_TRY_ASSIGN(const LossRecord record, read_loss_record(directory.host(), file));
    raft::HardState& hard = recovered.hard;
    const bool forgot_vote =
        hard.term < record.term ||
        (hard.term == record.term && hard.vote == raft::no_node && record.vote != raft::no_node);
    if (forgot_vote) {
        hard.term = record.term;
        hard.vote = record.vote;
    }
    raft::LogPosition end{recovered.snapshot.term, recovered.snapshot.index};
    for (const raft::Entries& run : recovered.entries)
        if (!run.empty()) end = std::max(end, {run.term(run.size() - 1), run.last()});
    if (end >= record.reached)
        return forgot_vote ? Result<void>() : directory.host().remove_file(file);
    if (!hard.possible_loss) hard.possible_loss = hard.loss_bounded = true;
    hard.reached = std::max(hard.reached, record.reached);
    hard.floor = std::max(hard.floor, {record.reached.term, record.configuration_index});
    return {};
}

} // namespace promtact::service
