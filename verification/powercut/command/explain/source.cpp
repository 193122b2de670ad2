// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <span>

#include <fmt/format.h>

#include "explain/source_internal.hpp"

namespace promtact::durability {
namespace call_source {
namespace {

posix::Stack stack_of(const posix::Model& model, posix::Index index) {
    const auto& stacks = model.recording().stacks;
    const auto found = stacks.find(model.op(index).caller);
    return found != stacks.end() ? found->second : posix::Stack{};
}

Result<posix::Stack> stack_in_recovery(
    Station& station, const Plan& plan, const Scenario& scenario, posix::Index culprit) {
    const bool restart = scenario.run > scenario.parent->run;
    PROMTACT_TRY(station.boot(
        scenario.model.image({}), scenario.parent->outside.layers.at(scenario.origin.point),
        {.enough_lines = recorded_lines_max, .races = restart, .stacks = true}));
    const Enough enough{scenario.model.acknowledged(culprit) + 2, {}, plan.timeout};
    const Result<Outcome> outcome =
        restart ? station.write(scenario.run, scenario.earlier_lines, enough)
                : station.run(Role::checker, scenario.run, scenario.earlier_lines);
    PROMTACT_TRY_ASSIGN(posix::Recording recording, station.shut_down());
    if (!outcome) return outcome.error();
    const posix::Model again(std::move(recording), plan.sector_bytes);
    const auto alike = [&](const posix::Model& model, posix::Index index) {
        return model.op(index).call == scenario.model.op(culprit).call &&
               model.facts(index).site == scenario.model.facts(culprit).site;
    };
    std::uint64_t earlier = 0;
    for (posix::Index index = 0; index < culprit; ++index)
        if (alike(scenario.model, index)) ++earlier;
    for (posix::Index index = 0; index < again.size(); ++index)
        if (alike(again, index) && earlier-- == 0) return stack_of(again, index);
    return posix::Stack{};
}

bool in_standard_library(const SourceFrame& frame) {
    constexpr std::array<std::string_view, 7> directories{
        "/rustc/", "/rustlib/src/",  "/usr/src/rustc-", "/include/c++/",
        "/bits/",  "/libsanitizer/", "/compiler-rt/"};
    constexpr std::array<std::string_view, 9> go_packages{
        "runtime.", "runtime/", "syscall.", "internal/", "os.", "io.", "io/", "bufio.", "fmt."};
    const auto holds = [&](auto name) { return frame.file.find(name) != std::string::npos; };
    const auto starts = [&](auto name) { return frame.function.starts_with(name); };
    return posix::is_runtime_library(frame.binary) || std::ranges::any_of(directories, holds) ||
           std::ranges::any_of(go_packages, starts) || starts("__interceptor_") ||
           starts("___interceptor_");
}

// Without the standard library's frames at both ends. A static one shows as frames without lines
// in a binary that has some.
std::span<const SourceFrame> own_frames(std::span<const SourceFrame> stack) {
    const auto own = [&](const SourceFrame& frame) {
        const auto has_lines = [&](const SourceFrame& other) {
            return other.binary == frame.binary && other.line != 0 && !in_standard_library(other);
        };
        return !in_standard_library(frame) &&
               (!frame.file.empty() || std::ranges::none_of(stack, has_lines));
    };
    const auto first = std::ranges::find_if(stack, own);
    if (first == stack.end()) return stack;
    return {first, std::find_if(stack.rbegin(), stack.rend(), own).base()};
}

std::string note_for(const posix::Op& op, std::span<const SourceFrame> own) {
    if (op.mapped) return "a store to a mapping makes no call";
    if (op.attempt == posix::Call::read && op.length == 0)
        return "the file was not read by a read call";
    if (own.empty()) return "the call was asynchronous, or its stack could not be read";
    if (in_standard_library(own[0])) return "the callers of the standard library could not be read";
    if (!own[0].file.empty()) return "";
    return own[0].binary +
           " has no debug information; build it with -g, or install its debug symbols";
}

std::string frame_text(const SourceFrame& frame) {
    const std::string function = frame.function.empty() ? "" : frame.function + " at ";
    if (frame.file.empty()) return fmt::format("{}{}+{:#x}", function, frame.binary, frame.address);
    return function + frame.file + (frame.line == 0 ? "" : fmt::format(":{}", frame.line));
}

void write_frame(JsonWriter& json, const SourceFrame& frame) {
    json.field("function", frame.function);
    json.field("file", frame.file);
    json.field("line", frame.line);
    json.field("binary", frame.binary);
    json.field("address", frame.address);
}

} // namespace
} // namespace call_source

void find_source(
    Station& station, const Plan& plan, const Scenario& scenario, const posix::Cause& cause,
    Finding& finding) {
    if (cause.culprit == posix::never) return;
    finding.stack_note = posix::why_no_stacks();
    if (!finding.stack_note.empty()) return;
    const posix::Op& op = scenario.model.op(cause.culprit);
    posix::Stack stack = call_source::stack_of(scenario.model, cause.culprit);
    if (stack.empty() && scenario.phase == Phase::recovery && !op.mapped)
        stack = call_source::stack_in_recovery(station, plan, scenario, cause.culprit).value_or({});
    for (const posix::SourceLine& one : posix::source_lines(stack))
        finding.stack.push_back({one.function, one.file, one.line, one.binary, one.address});
    finding.stack_note = call_source::note_for(op, call_source::own_frames(finding.stack));
}

std::string source_function(const Finding& finding) {
    const std::span<const SourceFrame> own = call_source::own_frames(finding.stack);
    if (own.empty() || !finding.stack_note.empty()) return "";
    // Scopes, and Rust's hash, are known only for a function that the compiler has not inlined.
    std::string name = own[0].function;
    replace_all(name, "(anonymous namespace)", "");
    replace_all(name, ".(*", ".");
    constexpr std::size_t hash_bytes = 19;
    if (name.size() > hash_bytes && name.rfind("::h") == name.size() - hash_bytes)
        name.resize(name.size() - hash_bytes);
    name = name.substr(0, name.find_first_of("(<[", 1));
    std::erase(name, ')');
    return name.substr(name.find_last_of(": ") + 1);
}

std::vector<std::string> source_text(const Finding& finding) {
    const std::span<const SourceFrame> own = call_source::own_frames(finding.stack);
    const bool has_lines = std::ranges::any_of(own, [](auto& frame) { return frame.line != 0; });
    const bool has_name = !own.empty() && !own[0].function.empty();
    const std::size_t shown = std::min<std::size_t>(own.size(), has_lines ? 16 : has_name ? 4 : 1);
    std::vector<std::string> lines;
    for (const SourceFrame& frame : own.first(shown))
        lines.push_back((lines.empty() ? "" : "from ") + call_source::frame_text(frame));
    if (has_lines && shown < own.size())
        lines.push_back(fmt::format("and {} more in the JSON report", own.size() - shown));
    if (!finding.stack_note.empty())
        lines.push_back((own.empty() ? "unknown: " : "") + finding.stack_note);
    return lines;
}

void write_source(JsonWriter& json, const Finding& finding) {
    if (!finding.stack.empty()) {
        json.object("source");
        call_source::write_frame(json, call_source::own_frames(finding.stack)[0]);
        json.end();
    }
    json.array("stack");
    for (const SourceFrame& frame : finding.stack) {
        json.object_item();
        call_source::write_frame(json, frame);
        json.end();
    }
    json.end();
    json.field("stack_note", finding.stack_note);
}

} // namespace promtact::durability
