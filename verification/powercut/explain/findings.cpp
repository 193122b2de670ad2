// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cctype>
#include <map>
#include <ranges>
#include <set>
#include <utility>

#include <promtact/base/text/format.hpp>
#include <promtact/crash_model/candidates.hpp>

#include "findings_internal.hpp"
#include "machine/commands_internal.hpp"
#include "source_internal.hpp"

namespace promtact::powercut {
namespace {

using crash_model::Index;

constexpr std::size_t listed_losses_max = 20;

// The events around the losses and the crash, with a remark in place of each stretch between.
void add_timeline(
    const crash_model::Model& model, const crash_model::Crash& crash,
    const crash_model::Cause* cause, std::vector<Event>& events) {
    std::set<Index> shown;
    const auto show = [&](Index around, Index before, Index after) {
        if (around == crash_model::never) return;
        for (Index index = around - std::min(around, before); index <= around + after; ++index)
            if (index < model.size()) shown.insert(index);
    };
    std::map<Index, crash_model::Loss> losses;
    for (const crash_model::Loss& loss : model.closed(crash).losses) {
        losses[loss.op] = loss;
        if (losses.size() <= listed_losses_max) show(loss.op, 8, 8);
    }
    show(crash.point, 12, 5);
    show(model.first_error(), 3, 3);
    if (cause != nullptr) show(cause->culprit, 3, 3);
    if (cause != nullptr) show(cause->witness, 3, 3);
    shown.insert(crash.point);
    Index next = 0;
    for (const Index index : shown) {
        if (index > next) events.push_back({.call = format_text("{} more events", index - next)});
        next = index + 1;
        if (index == crash.point) {
            const bool cut = cause == nullptr || cause->kind != crash_model::CauseKind::io_error;
            events.push_back(
                {Event::Role::crash, 0, "", cut ? "the power fails" : "the files are checked"});
        }
        if (index == model.size()) continue;
        Event event{
            index < crash.point ? Event::Role::plain : Event::Role::later, index + 1U,
            std::string(model.op(index).process), crash_model::call_text(model, index)};
        if (index >= crash.point) {
            event.fate = "would have come next";
        } else if (const auto lost = losses.find(index); lost != losses.end()) {
            event.role = Event::Role::lost;
            event.fate = crash_model::loss_text(model, lost->second);
        } else if (model.op(index).mutates()) {
            event.fate = model.pending(index, crash.point) ? "not synced, but kept" : "durable";
        }
        if (cause != nullptr && index == cause->culprit) event.role = Event::Role::blamed;
        if (cause != nullptr && index == cause->witness) event.role = Event::Role::witness;
        events.push_back(std::move(event));
    }
}

bool looks_like_scratch(std::string path) {
    constexpr std::array<std::string_view, 7> marks{"log",  "tmp",  "temp", "lock",
                                                    ".pid", ".err", ".out"};
    std::ranges::transform(
        path, path.begin(), [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
    return std::ranges::any_of(
        marks, [&](std::string_view mark) { return path.find(mark) != std::string::npos; });
}

// For each operation, whether it is worth a warning that it was not synced.
std::vector<bool>
lasting_operations(const crash_model::Model& model, const std::set<crash_model::Inode>& read) {
    const crash_model::Image end = model.image({model.size()});
    std::vector<bool> lasting(model.size());
    std::set<crash_model::Inode> deleted;
    std::set<crash_model::Inode> renamed;
    for (Index index = model.size(); index-- > 0;) {
        const crash_model::Op& op = model.op(index);
        if (!op.mutates()) continue;
        if (op.call == crash_model::Call::unlink && end.tree[op.inode].links == 0)
            deleted.insert(op.inode);
        const bool superseded = op.changes_names() && renamed.contains(op.inode);
        if (op.to_directory != 0) renamed.insert(op.inode);
        if (op.call == crash_model::Call::unlink || superseded || deleted.contains(op.inode))
            continue;
        lasting[index] =
            read.contains(op.inode) || !looks_like_scratch(std::string(end.tree[op.inode].name));
    }
    return lasting;
}

} // namespace

void name_call(const crash_model::Model& model, Index index, Finding& finding) {
    finding.call = crash_model::call_name(model, index);
    finding.file = model.path(model.facts(index).path);
    finding.process = model.op(index).process;
}

Finding describe(const FailingState& failing, crash_model::Cause cause) {
    const Scenario& scenario = *failing.scenario;
    const crash_model::Model& model = scenario.model;
    cause.at_exit = scenario.run == 0;
    Finding finding{
        .kind = std::string(to_string(cause.kind)),
        .phase = scenario.phase_at(cause.crash.point),
        .explanation = crash_model::explanation(model, cause),
        .remedy = crash_model::remedy(model, cause),
        .symptom = failing.outcome.symptom,
        .output = failing.outcome.output,
        .stuck = failing.outcome.stuck(),
        .after_restart = failing.check == Check::restart,
        .run = scenario.run,
        .acknowledged = count_lines(scenario.lines(cause.crash.point)),
        .command = name_of(failing.outcome.role),
        .output_shortened = failing.outcome.output_shortened};
    // The crash is the earliest that fails, so all was well until that acknowledgement.
    const bool at_line = cause.witness != crash_model::never &&
                         model.op(cause.witness).call == crash_model::Call::acknowledge;
    finding.harm = at_line ? Harm::lost : Harm::destroyed;
    if (model.first_error() < cause.crash.point) {
        finding.error = crash_model::error_name(model.op(model.first_error()));
        if (cause.kind < crash_model::CauseKind::failed_sync) {
            finding.explanation.insert(
                0, "after " + crash_model::call_text(model, model.first_error()) + ", ");
        }
    }
    if (cause.culprit != crash_model::never) name_call(model, cause.culprit, finding);
    const std::vector<crash_model::Loss> losses = model.closed(cause.crash).losses;
    for (std::size_t i = 0; i < std::min(losses.size(), listed_losses_max); ++i) {
        finding.lost.push_back(
            crash_model::call_text(model, losses[i].op) +
            (losses[i].whole() ? "" : ": " + crash_model::loss_text(model, losses[i])));
    }
    // A store reaches the recording only when its page is written back, which may be later.
    if (cause.kind == crash_model::CauseKind::unsynced_data && losses.empty() &&
        model.op(cause.culprit).mapped)
        finding.lost.push_back(crash_model::call_text(model, cause.culprit));
    if (losses.size() > listed_losses_max)
        finding.lost.push_back(format_text("and {} more", losses.size() - listed_losses_max));
    // Only a crash stops the program in a window that it closes by itself.
    const bool closes =
        cause.kind == crash_model::CauseKind::not_atomic && cause.witness != crash_model::never;
    finding.self_inflicted = !finding.error.empty() && finding.lost.empty() && !closes;
    if (scenario.parent != nullptr) {
        add_timeline(scenario.parent->model, scenario.origin, nullptr, finding.timeline);
        finding.timeline.push_back({Event::Role::crash, 0, "", "recovery from that state begins"});
    }
    add_timeline(model, cause.crash, &cause, finding.timeline);
    return finding;
}

Signature signature_of(
    const crash_model::Model& model, const crash_model::Cause& cause, const Finding& finding) {
    using crash_model::CauseKind;
    Signature signature{finding.harm, finding.kind, finding.call, finding.file};
    if (finding.phase >= Phase::after_kill && cause.kind < CauseKind::failed_sync)
        signature.phase = finding.phase;
    if (finding.run > 0 && finding.acknowledged == 0) signature.limits |= only_first_start;
    if (finding.phase == Phase::recovery) signature.limits |= only_recovery;
    if (cause.culprit == crash_model::never) return signature;
    signature.function = source_function(finding);
    if (const std::string script = script_function(finding); !script.empty())
        signature.native_function = std::exchange(signature.function, script);
    const crash_model::Op& op = model.op(cause.culprit);
    if (cause.kind == CauseKind::io_error && op.error == 0) signature.kind = "short_write";
    if (cause.kind == CauseKind::torn_write || cause.kind == CauseKind::size_without_data) {
        const bool size_kept = cause.crash.losses.front().size_kept;
        signature.kind = size_kept ? "torn_write" : "torn_end";
        if (size_kept && model.facts(cause.culprit).resizes) signature.limits |= only_at_end;
    }
    if (crash_model::is_late(model, cause)) signature.kind = "not_written";
    // A temporary file is known by what it becomes. One that does harm under its own name is not
    // temporary, even if it is later rotated or moved away with its directory.
    const bool harms_at_once = finding.harm != Harm::leftover && cause.culprit < cause.crash.point;
    const Index end = harms_at_once ? cause.crash.point : model.size();
    for (Index index = cause.culprit + 1; index < end && op.to_directory == 0; ++index) {
        const crash_model::Op& later = model.op(index);
        if (later.call != crash_model::Call::rename && later.call != crash_model::Call::link)
            continue;
        const std::string& from = model.path(model.facts(index).from_path);
        const bool inside =
            later.call == crash_model::Call::rename && finding.file.starts_with(from + "/");
        if (later.inode != op.inode && !inside) continue;
        signature.file =
            model.path(model.facts(index).path) + (inside ? finding.file.substr(from.size()) : "");
        signature.renamed = true;
        return signature;
    }
    signature.temporary =
        op.to_directory == 0 && (op.inode == 0 || model.end()[op.inode].links == 0);
    return signature;
}

bool is_same_fault(const Finding& one, const Finding& other) {
    if (one.kind != other.kind || one.call != other.call ||
        crash_model::path_pattern(one.file) != crash_model::path_pattern(other.file))
        return false;
    if (one.stack.empty() || other.stack.empty()) return true; // a recovery may lack its own
    return source_function(one) == source_function(other) &&
           script_function(one) == script_function(other);
}

std::vector<Finding>
find_leftovers(const Subject& subject, const Scenario& scenario, AcceptedCauses& accepted) {
    if (subject.files->inputs.empty()) return {};
    const crash_model::Model& model = scenario.model;
    OldOrNew strict = *subject.files;
    strict.inputs.clear();
    const auto outcome = [&](const crash_model::Crash& crash, Index lines) {
        const crash_model::Image disk = model.image(crash);
        const bool finished = !subject.promised(scenario, crash, lines).empty();
        return subject.files->check(disk.tree, finished).failed()
                   ? Outcome{}
                   : strict.check(disk.tree, finished);
    };
    const auto fails = [&](const crash_model::Crash& crash, Index lines) {
        return outcome(crash, lines).failed();
    };
    std::vector<Finding> leftovers;
    std::set<crash_model::Call> found;
    for (Index index = 0; index < model.size(); ++index) {
        const crash_model::Call call = model.op(index).call;
        const bool undone = call == crash_model::Call::unlink && model.pending(index, model.size());
        if ((call != crash_model::Call::create && !undone) || found.contains(call)) continue;
        const crash_model::Crash crash =
            undone ? crash_model::Crash{model.size(), {{index}}} : crash_model::Crash{index + 1};
        if (!fails(crash, crash.point)) continue;
        found.insert(call);
        const crash_model::Cause cause = crash_model::shrink(model, crash, 0, fails);
        Finding finding = describe(
            {&scenario, cause.crash, Check::checker, outcome(cause.crash, cause.crash.point)},
            cause);
        finding.harm = Harm::leftover;
        finding.hazards = including(scenario.hazard_of(cause.crash));
        const Signature signature = signature_of(model, cause, finding);
        finding.signature = signature.line();
        if (!accepted.accepts(signature)) leftovers.push_back(std::move(finding));
    }
    return leftovers;
}

std::vector<std::string> unsynced_at_acknowledgements(
    const crash_model::Model& model, const std::set<crash_model::Inode>& read,
    bool only_attributes) {
    struct Kind {
        std::uint64_t count = 0;
        Index first = 0;
    };
    const std::vector<bool> lasting = lasting_operations(model, read);
    std::map<std::uint64_t, Kind> kinds;
    for (Index index = 0; index < model.size(); ++index) {
        const crash_model::Facts& facts = model.facts(index);
        const Index until = std::min(facts.durable_at, model.size());
        if (!lasting[index] || model.acknowledged(until) <= facts.acknowledged) continue;
        if (model.op(index).call == crash_model::Call::set_time)
            continue; // few programs rely on a time
        if (only_attributes && !model.op(index).changes_attributes()) continue;
        ++kinds.try_emplace(facts.site, Kind{0, index}).first->second.count;
    }
    std::multimap<std::pair<bool, std::uint64_t>, std::string, std::greater<>> sentences;
    for (const auto& [site, kind] : kinds) {
        sentences.emplace(
            std::pair(model.op(kind.first).to_directory != 0, kind.count),
            format_text(
                "{} was not synced at the next acknowledgement{}; if that matters, {}",
                crash_model::call_text(model, kind.first),
                kind.count > 1 ? format_text(", nor were {} like it", kind.count - 1) : "",
                crash_model::sync_text(model, kind.first)));
    }
    return std::ranges::to<std::vector>(std::views::values(sentences));
}

} // namespace promtact::powercut
