// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// Tells a log line on the writer's standard output from an acknowledgement that the program broke.
#include <algorithm>
#include <cctype>
#include <map>
#include <string>
#include <string_view>

#include <promtact/base/text/format.hpp>

#include "explainer_internal.hpp"

namespace promtact::powercut {
namespace {

// "put 17-a3" becomes "w #-#", like "del 18-b4".
std::string form_of(std::string_view line) {
    std::string form;
    bool in_word = false;
    for (const char c : line) {
        const auto byte = static_cast<unsigned char>(c);
        const bool word = std::isalnum(byte) != 0;
        if (!word || !in_word) form += word ? 'w' : c;
        if (std::isdigit(byte) != 0) form.back() = '#';
        in_word = word;
    }
    return form;
}

} // namespace

Result<void> refuse_stray_line(
    Executor& executor, const Subject& subject, const Scenario& scenario,
    const crash_model::Cause& cause) {
    if (cause.kind != crash_model::CauseKind::not_written || cause.witness == crash_model::never ||
        subject.runs_once() || scenario.parent != nullptr || scenario.phase == Phase::after_kill) {
        return {};
    }
    const crash_model::Model& model = scenario.model;
    const std::string_view line = model.op(cause.witness).data;
    std::map<std::string, std::string> by_form;
    for (const crash_model::Op& op : model.recording().ops) {
        if (op.call == crash_model::Call::acknowledge)
            by_form[form_of(op.data)].append(op.data) += '\n';
    }
    by_form.erase(form_of(line));
    constexpr int forms_max = 3; // the commonest
    for (int tried = 0; tried < forms_max && !by_form.empty(); ++tried) {
        const auto commonest = std::ranges::max_element(
            by_form, {}, [](const auto& form) { return count_lines(form.second); });
        const std::string lines = std::move(by_form.extract(commonest).mapped());
        const auto check = [&](crash_model::Index point) {
            return subject.test(executor, scenario, Check::checker, {point}, lines);
        };
        PROMTACT_TRY_ASSIGN(const Checked written, check(model.size()));
        if (written.outcome.failed()) continue;
        PROMTACT_TRY_ASSIGN(const Checked unwritten, check(0));
        if (!unwritten.outcome.failed() || unwritten.outcome.hasty) continue;
        return Error{
            Errc::invalid_argument, 0,
            format_text(
                "the writer printed a line that does not look like its acknowledgements, and the "
                "checker rejects it even with nothing lost:\n{}Only acknowledgements may go to the "
                "writer's standard output; redirect the rest with >&2. If this is one, the program "
                "never wrote it",
                quoted_output(line.empty() ? " " : line.substr(0, 300)))};
    }
    return {};
}

} // namespace promtact::powercut
