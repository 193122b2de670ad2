// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <span>

#include <promtact/base/text/format.hpp>
#include <promtact/crash_model/candidates.hpp>

#include "source_internal.hpp"
#include "trial/long_run_internal.hpp"

namespace promtact::powercut {
namespace call_source {
namespace {

crash_model::Stack stack_of(const crash_model::Model& model, crash_model::Index index) {
    const auto& stacks = model.recording().stacks;
    const auto found = stacks.find(model.op(index).caller);
    return found != stacks.end() ? found->second : crash_model::Stack{};
}

struct SameCall {
    crash_model::Model model;
    crash_model::Index index = 0;
};

// Runs the scenario's first command again, without a fault.
Result<SameCall> repeat_call(
    Executor& executor, const Subject& subject, const Scenario& scenario,
    crash_model::Index culprit) {
    const Scenario* parent = scenario.parent;
    const bool checks = parent != nullptr && scenario.run == parent->run;
    const bool writes = !checks && !subject.runs_once();
    const std::uint64_t run = !writes ? scenario.run : parent != nullptr ? parent->run + 1 : 1;
    const std::uint64_t lines = scenario.model.acknowledged(culprit);
    crash_model::RecordOptions options{
        .enough_lines = recorded_lines_max, .races = !checks, .stacks = true};
    Enough enough{lines + 2, {}, subject.plan.timeout};
    allow_long_run(scenario, options, enough);
    if (scenario.long_time) {
        options.wants_stack = [&executor, lines](const crash_model::Op&) {
            return executor.backend().status().lines + 100 >= lines; // other threads may be early
        };
    }
    PROMTACT_TRY(executor.boot(
        parent != nullptr ? scenario.model.image({}) : subject.start,
        parent != nullptr ? parent->outside.layers.at(scenario.origin.point) : subject.after_setup,
        options));
    const Result<Outcome> outcome =
        writes ? executor.write(run, scenario.earlier_lines, enough)
               : executor.run(checks ? Role::checker : Role::command, run, scenario.earlier_lines);
    PROMTACT_TRY_ASSIGN(crash_model::Recording recording, executor.shut_down());
    if (!outcome) return outcome.error();
    crash_model::Model again(std::move(recording), subject.plan.sector_bytes);
    const auto kind_of = [](const crash_model::Model& model, crash_model::Index index) {
        const crash_model::Op& op = model.op(index);
        return std::pair(
            op.call == crash_model::Call::error ? op.attempt : op.call,
            crash_model::path_pattern(model.path(model.facts(index).path)));
    };
    const auto kind = kind_of(scenario.model, culprit);
    std::uint64_t earlier = 0;
    for (crash_model::Index index = 0; index < culprit; ++index)
        if (kind_of(scenario.model, index) == kind) ++earlier;
    for (crash_model::Index index = 0; index < again.size(); ++index) {
        if (kind_of(again, index) == kind && earlier-- == 0)
            return SameCall{std::move(again), index};
    }
    return Error{Errc::not_found, 0, "the call was not made again"};
}

// These follow the native frames, and have their interpreter as the binary.
std::span<const SourceFrame> script_frames(std::span<const SourceFrame> stack) {
    const auto in_script = [](const SourceFrame& frame) {
        return frame.address == 0 && frame.line != 0;
    };
    return {std::ranges::find_if(stack, in_script), stack.end()};
}

bool in_python_library(const SourceFrame& frame) {
    const auto holds = [&](const char* name) { return frame.file.find(name) != std::string::npos; };
    return ((holds("/lib/python3") || holds("/lib64/python3")) && !holds("-packages/")) ||
           holds("<frozen ") || holds("/_pytest/") || holds("/pluggy/");
}

bool in_standard_library(const SourceFrame& frame) {
    constexpr std::array<std::string_view, 7> directories{
        "/rustc/", "/rustlib/src/",  "/usr/src/rustc-", "/include/c++/",
        "/bits/",  "/libsanitizer/", "/compiler-rt/"};
    constexpr std::array<std::string_view, 9> go_packages{
        "runtime.", "runtime/", "syscall.", "internal/", "os.", "io.", "io/", "bufio.", "fmt."};
    const auto holds = [&](auto name) { return frame.file.find(name) != std::string::npos; };
    const auto starts = [&](auto name) { return frame.function.starts_with(name); };
    return crash_model::is_runtime_library(frame.binary) ||
           std::ranges::any_of(directories, holds) || std::ranges::any_of(go_packages, starts) ||
           starts("__interceptor_") || starts("___interceptor_");
}

// Without the standard library's frames at both ends. A static one shows as frames without lines
// in a binary that has some.
std::span<const SourceFrame> native_frames(std::span<const SourceFrame> stack) {
    stack = stack.first(stack.size() - script_frames(stack).size());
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

// A script's frames replace those of its interpreter, and of a library that has no lines.
std::vector<SourceFrame> own_frames(std::span<const SourceFrame> stack) {
    const std::span<const SourceFrame> native = native_frames(stack);
    const std::span<const SourceFrame> script = script_frames(stack);
    if (script.empty()) return {native.begin(), native.end()};
    std::vector<SourceFrame> own(
        native.begin(), std::ranges::find_if(native, [&](const SourceFrame& frame) {
            return frame.binary == script[0].binary || frame.line == 0;
        }));
    const bool only_library = std::ranges::all_of(script, in_python_library);
    for (const SourceFrame& frame : script)
        if (only_library || !in_python_library(frame)) own.push_back(frame);
    return own;
}

std::string note_for(const crash_model::Op& op, std::span<const SourceFrame> own) {
    if (op.mapped) return "a store to a mapping makes no call";
    if (op.attempt == crash_model::Call::read && op.length == 0)
        return "the file was not read by a read call";
    if (own.empty()) return "the call was asynchronous, or its stack could not be read";
    if (in_standard_library(own[0])) return "the callers of the standard library could not be read";
    if (!own[0].file.empty()) return "";
    return own[0].binary +
           " has no debug information; build it with -g, or install its debug symbols";
}

std::string frame_text(const SourceFrame& frame) {
    const std::string function = frame.function.empty() ? "" : frame.function + " at ";
    if (frame.file.empty()) return format_text("{}{}+{:#x}", function, frame.binary, frame.address);
    return function + frame.file + (frame.line == 0 ? "" : format_text(":{}", frame.line));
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
    Executor& executor, const Subject& subject, const Scenario& scenario,
    const crash_model::Cause& cause, Finding& finding) {
    if (cause.culprit == crash_model::never) return;
    finding.stack_note = crash_model::why_no_stacks();
    if (!finding.stack_note.empty()) return;
    const crash_model::Op& op = scenario.model.op(cause.culprit);
    crash_model::Stack stack = call_source::stack_of(scenario.model, cause.culprit);
    const bool skipped =
        scenario.long_time && (scenario.phase == Phase::run || cause.culprit < scenario.first);
    if (stack.empty() && (scenario.phase == Phase::recovery || skipped) && !op.mapped) {
        const auto same = call_source::repeat_call(executor, subject, scenario, cause.culprit);
        if (same) stack = call_source::stack_of(same->model, same->index);
    }
    for (const crash_model::SourceLine& one : crash_model::source_lines(stack))
        finding.stack.push_back({one.function, one.file, one.line, one.binary, one.address});
    finding.stack_note = call_source::note_for(op, call_source::own_frames(finding.stack));
}

void find_node_source(
    Executor& executor, const Subject& subject, const Scenario& scenario,
    const crash_model::Cause& cause, Finding& finding) {
    // A thread of Node's pool has only libuv's frames if that is a library of its own.
    const bool named = finding.process == "node" || finding.process == "libuv-worker";
    if (!named && std::ranges::none_of(finding.stack, is_in_node)) return;
    const crash_model::Model& model = scenario.model;
    crash_model::Index culprit = cause.culprit;
    // A short write is recorded as the part that was written, and then the errors.
    const auto is_short = [&](crash_model::Index index) {
        return model.op(index).call == crash_model::Call::error && model.op(index).error == 0;
    };
    if (culprit > 0 && model.op(culprit).call == crash_model::Call::error && is_short(culprit - 1))
        --culprit;
    if (culprit > 0 && is_short(culprit)) --culprit;
    if (scenario.phase >= Phase::after_kill && culprit > scenario.first) return;
    const std::filesystem::path files = executor.log(Role::writer).parent_path();
    const Result<std::string> variable = log_node_calls(files, executor.backend().work());
    if (!variable) return;
    executor.environment = {*variable};
    const auto same = call_source::repeat_call(executor, subject, scenario, culprit);
    executor.environment.clear();
    if (!same) return;
    const std::span<const SourceFrame> native = call_source::native_frames(finding.stack);
    const std::string binary = native.empty() ? "" : native[0].binary;
    for (const SourceFrame& frame : node_frames(files, same->model, same->index)) {
        finding.stack.push_back({frame.function, frame.file, frame.line, binary});
        finding.stack_note.clear();
    }
}

std::string script_function(const Finding& finding) {
    const std::span<const SourceFrame> script = call_source::script_frames(finding.stack);
    const std::span<const SourceFrame> native = call_source::native_frames(finding.stack);
    if (script.empty() || native.empty() || native[0].binary != script[0].binary) return "";
    const SourceFrame own = call_source::own_frames(finding.stack)[0];
    return own.file.substr(own.file.rfind('/') + 1) + ":" + own.function;
}

std::string source_function(const Finding& finding) {
    const std::span<const SourceFrame> own = call_source::native_frames(finding.stack);
    if (!finding.stack_note.empty() || !call_source::note_for({}, own).empty()) return "";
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
    std::vector<SourceFrame> own = call_source::own_frames(finding.stack);
    const auto is_bare = [](auto& frame) { return frame.function.empty() && frame.file.empty(); };
    if (!own.empty()) own.erase(std::remove_if(own.begin() + 1, own.end(), is_bare), own.end());
    const bool has_lines = std::ranges::any_of(own, [](auto& frame) { return frame.line != 0; });
    const bool has_name = !own.empty() && !own[0].function.empty();
    const std::size_t shown = std::min<std::size_t>(own.size(), has_lines ? 16 : has_name ? 4 : 1);
    std::vector<std::string> lines;
    for (const SourceFrame& frame : std::span(own).first(shown))
        lines.push_back((lines.empty() ? "" : "from ") + call_source::frame_text(frame));
    if (has_lines && shown < own.size())
        lines.push_back(format_text("and {} more in the JSON report", own.size() - shown));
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

} // namespace promtact::powercut
