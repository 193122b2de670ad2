// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <sstream>
#include <utility>

#include <promtact/base/durations.hpp>
#include <promtact/base/json_reader.hpp>
#include <promtact/base/os/read_file.hpp>
#include <promtact/base/text.hpp>
#include <promtact/base/text/format.hpp>
#include <promtact/base/text/json_writer.hpp>
#include <promtact/base/text/shell_word.hpp>
#include <promtact/powercut/plan.hpp>
#include <promtact/sandbox/volumes.hpp>

#include "verdict_internal.hpp"

namespace promtact::powercut {
namespace {

using block::FileSystem;

Error invalid(std::string message) {
    return {Errc::invalid_argument, 0, std::move(message)};
}

template <class Value>
Result<void>
set_within(Value& field, Result<Value> parsed, Value min, Value max, const char* range) {
    if (!parsed) return invalid(parsed.error().context);
    if (*parsed < min || *parsed > max) return invalid(std::string("must be ") + range);
    field = *parsed;
    return {};
}

Result<void> set_duration(std::chrono::nanoseconds& field, std::string_view text) {
    return set_within<std::chrono::nanoseconds>(
        field, parse_duration(text), std::chrono::milliseconds(1), std::chrono::minutes(10),
        "between 1ms and 10m");
}

Result<void> set_size(std::uint64_t& field, std::string_view text, Bytes min, const char* range) {
    const auto size = parse_size(text);
    if (!size) return invalid(size.error().context);
    return set_within<std::uint64_t>(
        field, size->value / 4096 * 4096, min.value, 1ULL << 36, range);
}

// `extra` is one more allowed word. Returns whether it was there; empty for a bad list.
std::optional<bool>
read_file_systems(std::string_view text, std::string_view extra, std::vector<FileSystem>& kinds) {
    bool found = false;
    for (std::size_t at = 0; at <= text.size();) {
        const std::string_view raw = text.substr(at, text.find(',', at) - at);
        const std::string_view word = strings::trimmed(raw);
        at += raw.size() + 1;
        if (word == extra && !std::exchange(found, true)) continue;
        if (word == "all" && kinds.empty()) {
            kinds = {
                FileSystem::ext4, FileSystem::ext4_nojournal, FileSystem::xfs, FileSystem::btrfs};
            continue;
        }
        const auto kind = block::file_system_named(word);
        if (!kind || std::ranges::count(kinds, *kind) > 0) return std::nullopt;
        kinds.push_back(*kind);
    }
    return found;
}

Result<void> set_file_systems(Plan& plan, std::string_view text) {
    std::vector<FileSystem> kinds;
    const std::optional<bool> posix = read_file_systems(text, "posix", kinds);
    if (!posix) {
        return invalid("must be all, or any of ext4, ext4-nojournal, xfs and btrfs, each once, "
                       "separated by commas; or posix, alone or with those");
    }
    plan.file_systems = kinds;
    plan.posix = *posix;
    return {};
}

Result<void> set_confirm(Plan& plan, std::string_view text) {
    std::vector<FileSystem> kinds;
    const std::optional<bool> none = read_file_systems(text, "none", kinds);
    if (!none || *none != kinds.empty() ||
        std::ranges::count(kinds, FileSystem::ext4_nojournal) > 0) {
        return invalid(
            "must be none, or any of ext4, xfs and btrfs, each once, separated by commas");
    }
    plan.confirm = kinds;
    return {};
}

Result<void> set_survives(Plan& plan, std::string_view text) {
    std::set<Hazard> chosen;
    std::istringstream words(std::string(text) + ',');
    for (std::string word; std::getline(words, word, ',');) {
        const auto* found = std::ranges::find(
            all_hazards, strings::trimmed(word), [](Hazard one) { return to_string(one); });
        if (found == all_hazards.end()) {
            return invalid("must be any of kill, full-disk, power-cut, disk-errors and posix, "
                           "separated by commas");
        }
        chosen.insert(*found);
    }
    plan.survives = chosen;
    return {};
}

Result<void> set_switch(bool& field, std::string_view text) {
    if (text != "true" && text != "false") return invalid("must be true or false");
    field = text == "true";
    return {};
}

Result<void> set_search_field(Plan& plan, std::string_view name, std::string_view text) {
    using Number = std::uint64_t;
    if (name == "confirm") return set_confirm(plan, text);
    if (name == "survives") return set_survives(plan, text);
    if (name == "keepGoing") return set_switch(plan.keep_going, text);
    if (name == "quick") return set_switch(plan.quick, text);
    if (name == "failedSyncs") return set_switch(plan.failed_syncs, text);
    if (name == "ioErrors") return set_switch(plan.io_errors.emplace(), text);
    if (name == "promise") {
        if (text != "atomic" && text != "durable") return invalid("must be atomic or durable");
        plan.promise = text == "atomic" ? Promise::atomic : Promise::durable;
        return {};
    }
    if (name == "accept") {
        std::error_code error;
        plan.accept = std::filesystem::absolute(text, error);
        return error ? Result<void>(invalid("must name a file")) : Result<void>{};
    }
    if (name == "jobs") return set_within<Number>(plan.jobs, parse_u64(text), 0, 256, "0 to 256");
    if (name == "states") {
        return set_within<Number>(
            plan.states.emplace(), parse_u64(text), 0, 10'000'000, "0 to 10000000");
    }
    PROMTACT_ASSERT(name == "duration");
    return set_within<std::chrono::nanoseconds>(
        plan.time.emplace(), parse_duration(text), std::chrono::seconds(1), std::chrono::hours(24),
        "between 1s and 24h");
}

std::vector<std::string_view> kind_names(const std::vector<FileSystem>& kinds, const char* extra) {
    std::vector<std::string_view> names = names_of(kinds);
    if (extra != nullptr) names.insert(names.begin(), extra);
    return names;
}

Command* command_named(Plan& plan, std::string_view name) {
    if (name == "setup") return &plan.setup;
    if (name == "writer") return &plan.writer;
    if (name == "test") plan.test = true;
    if (name == "command" || name == "test") return &plan.command;
    return name == "checker" ? &plan.checker : nullptr;
}

bool has_steps(const JsonValue& value) {
    const bool list = value.kind == JsonKind::array && !value.children.empty();
    return (list ? value.children[0] : value).kind == JsonKind::object;
}

// The form of chaos files: {"command": [...]}, or a list of those that stops at a failure.
Result<void> read_steps(Command& command, const JsonValue& value, JsonProblems& problems) {
    std::vector<std::string> lines;
    for (const JsonValue& one :
         value.kind == JsonKind::array ? value.children : std::vector{value}) {
        if (one.kind != JsonKind::object) return invalid("mixes words and objects");
        ObjectReader step(one, problems);
        const JsonValue* words = step.optional_array("command");
        step.finish();
        command = words != nullptr ? string_items(*words, problems) : Command{};
        if (command.empty() || command[0].empty())
            return invalid(R"(needs a "command" that starts with a program)");
        lines.push_back(strings::joined(command, " ", shell_word));
    }
    if (lines.size() > 1) command = {"sh", "-c", strings::joined(lines, " && ")};
    return {};
}

Result<void> set_volumes(Plan& plan, std::vector<std::string> paths) {
    if (paths.size() > 32) return invalid("has more than 32 paths");
    for (const std::string& path : paths) {
        if (const Result<void> valid = sandbox::check_volume(path); !valid)
            return invalid("is invalid: " + valid.error().context);
    }
    plan.volumes = std::move(paths);
    return {};
}

Result<void> add_ignored(Plan& plan, std::string_view glob) {
    if (glob.find_first_not_of('/') == std::string_view::npos)
        return invalid("must be a glob for files below {data}, such as '*.log', or a full path");
    plan.ignore.emplace_back(glob);
    return {};
}

Result<void> read_field(Plan& plan, const JsonValue& value, JsonProblems& problems) {
    Command* command = command_named(plan, value.name);
    if (value.name == "setup" && has_steps(value)) return read_steps(plan.setup, value, problems);
    const bool names_kinds = value.name == "fs" || value.name == "fileSystem" ||
                             value.name == "confirm" || value.name == "survives";
    if (value.kind == JsonKind::array && (command != nullptr || names_kinds)) {
        const std::vector<std::string> words = string_items(value, problems);
        if (command == nullptr) return set_field(plan, value.name, strings::joined(words, ","));
        if (words.empty() || words[0].empty()) return invalid("must start with a program");
        *command = words;
        return {};
    }
    if (value.name == "share" && value.kind == JsonKind::array) {
        plan.share = string_items(value, problems);
        return {};
    }
    if (value.name == "ignore" && value.kind == JsonKind::array) {
        for (const std::string& glob : string_items(value, problems))
            PROMTACT_TRY(add_ignored(plan, glob));
        return {};
    }
    if (value.name == "volumes" && value.kind == JsonKind::array)
        return set_volumes(plan, string_items(value, problems));
    if (value.name == "root") {
        if (value.kind != JsonKind::text || value.text.empty())
            return invalid("must name a directory or an image");
        plan.root = plan.directory / value.text;
        return {};
    }
    if (value.name == "accept") {
        if (value.kind != JsonKind::text || value.text.empty()) return invalid("must name a file");
        plan.accept = plan.directory / value.text;
        return {};
    }
    if (value.kind == JsonKind::text) return set_field(plan, value.name, value.text);
    if (command != nullptr) return invalid("must be an array of words, or a shell command");
    if (value.name == "keepGoing" || value.name == "failedSyncs" || value.name == "ioErrors" ||
        value.name == "quick") {
        if (value.kind != JsonKind::boolean) return invalid("must be true or false");
        return set_field(plan, value.name, value.truth ? "true" : "false");
    }
    if (value.kind != JsonKind::integer) return invalid("must be a string or a whole number");
    return set_field(plan, value.name, (value.negative ? "-" : "") + std::to_string(value.integer));
}

} // namespace

Result<void> set_field(Plan& plan, std::string_view name, std::string_view text) {
    using Number = std::uint64_t;
    if (Command* command = command_named(plan, name)) {
        if (strings::trimmed(text).empty()) return invalid("must be a command");
        *command = {"sh", "-c", std::string(text)};
        return {};
    }
    if (name == "share" || name == "volumes") {
        std::istringstream paths{std::string(text)};
        std::vector<std::string> all;
        for (std::string path; std::getline(paths, path, ',');)
            all.push_back(path);
        if (name == "volumes") return set_volumes(plan, std::move(all));
        plan.share = std::move(all);
        return {};
    }
    if (name == "root") {
        std::error_code error;
        plan.root = std::filesystem::absolute(text, error);
        return error ? Result<void>(invalid("must name a directory or an image")) : Result<void>{};
    }
    if (name == "recorder") {
        if (text != "fuse" && text != "ptrace") return invalid("must be fuse or ptrace");
        plan.recorder = text == "fuse" ? Recorder::fuse : Recorder::ptrace;
        return {};
    }
    if (name == "ignore") return add_ignored(plan, text);
    if (name == "fs" || name == "fileSystem") return set_file_systems(plan, text);
    if (name == "seed") return set_within<Number>(plan.seed, parse_seed(text), 0, UINT64_MAX, "");
    if (name == "cuts")
        return set_within<Number>(plan.cuts, parse_u64(text), 1, 1'000'000, "1 to 1000000");
    if (name == "cutsPerDisk")
        return set_within<Number>(plan.cuts_per_disk, parse_u64(text), 1, 1000, "1 to 1000");
    if (name == "load") return set_duration(plan.load, text);
    if (name == "timeout") return set_duration(plan.timeout, text);
    if (name == "size") return set_size(plan.size_bytes, text, {320U << 20}, "320MiB to 64GiB");
    if (name == "memory") return set_size(plan.memory_bytes, text, {32U << 20}, "32MiB to 64GiB");
    if (name != "sector") return set_search_field(plan, name, text);
    if (text != "512" && text != "4096") return invalid("must be 512 or 4096");
    plan.sector_bytes = text == "512" ? 512 : 4096;
    return {};
}

Result<Plan> read_plan(std::string_view text, const std::filesystem::path& source) {
    constexpr std::array<std::string_view, 30> names{
        "setup",   "writer", "checker",    "fs",      "cuts",      "cutsPerDisk",
        "seed",    "sector", "load",       "timeout", "size",      "memory",
        "command", "states", "duration",   "jobs",    "keepGoing", "failedSyncs",
        "confirm", "root",   "fileSystem", "share",   "volumes",   "ioErrors",
        "promise", "accept", "survives",   "test",    "ignore",    "quick"};
    JsonProblems problems;
    const std::optional<JsonValue> root = parse_json(text, problems);
    if (!root) return problems.to_error(source.string());
    require_printable(*root, problems);
    Plan plan;
    ObjectReader fields(*root, problems);
    plan.name = fields.optional_string("name").value_or("");
    const std::string directory = fields.optional_string("directory").value_or("");
    std::error_code ignored;
    const std::filesystem::path home = std::filesystem::absolute(source, ignored).parent_path();
    plan.directory = directory.empty() ? home : home / directory;
    for (const std::string_view name : names) {
        const JsonValue* value = fields.any(name);
        if (value == nullptr) continue;
        const Result<void> read = read_field(plan, *value, problems);
        if (!read) fields.complain(name, read.error().context);
    }
    plan.as_image = fields.optional_bool("asImage").value_or(false);
    if (plan.test && root->find("command") != nullptr)
        fields.complain("test", R"(takes the place of "command"; give only one)");
    const bool has_fs = root->find("fs") != nullptr;
    const bool has_long_name = root->find("fileSystem") != nullptr;
    if (has_fs && has_long_name)
        fields.complain("fileSystem", R"(is another name for "fs"; give only one)");
    if (!plan.command.empty() && !has_fs && !has_long_name)
        PROMTACT_TRY(set_file_systems(plan, "posix"));
    fields.finish();
    if (!problems.empty()) return problems.to_error(source.string());
    return plan;
}

Result<Plan> load_plan(const std::filesystem::path& path) {
    PROMTACT_TRY_ASSIGN(const std::string text, read_text_file(path, Bytes{1U << 20}));
    return read_plan(text, path);
}

std::string to_json(const Plan& plan) {
    JsonWriter json;
    if (!plan.name.empty()) json.field("name", plan.name);
    if (!plan.setup.empty()) json.strings("setup", plan.setup);
    if (!plan.writer.empty()) json.strings("writer", plan.writer);
    if (!plan.checker.empty()) json.strings("checker", plan.checker);
    if (!plan.command.empty()) json.strings(plan.test ? "test" : "command", plan.command);
    json.field("directory", plan.directory.string());
    if (!plan.root.empty()) json.field("root", plan.root.string());
    if (!plan.share.empty()) json.strings("share", plan.share);
    if (!plan.volumes.empty()) json.strings("volumes", plan.volumes);
    if (plan.as_image) json.field_bool("asImage", true);
    json.strings("fs", kind_names(plan.file_systems, plan.posix ? "posix" : nullptr));
    json.field("cuts", plan.cuts);
    json.field("cutsPerDisk", plan.cuts_per_disk);
    json.field("seed", format_seed(plan.seed));
    json.field("sector", plan.sector_bytes);
    json.field("load", format_duration(plan.load));
    json.field("timeout", format_duration(plan.timeout));
    json.field("size", format_size({plan.size_bytes}));
    json.field("memory", format_size({plan.memory_bytes}));
    if (plan.states) json.field("states", *plan.states);
    if (plan.time) json.field("duration", format_duration(*plan.time));
    if (plan.jobs > 0) json.field("jobs", plan.jobs);
    if (plan.keep_going) json.field_bool("keepGoing", true);
    if (plan.quick) json.field_bool("quick", true);
    if (!plan.failed_syncs) json.field_bool("failedSyncs", false);
    if (plan.io_errors) json.field_bool("ioErrors", *plan.io_errors);
    if (plan.promise == Promise::atomic) json.field("promise", "atomic");
    if (!plan.accept.empty()) json.field("accept", plan.accept.string());
    if (!plan.ignore.empty()) json.strings("ignore", plan.ignore);
    if (!plan.survives.empty()) json.strings("survives", names_of(plan.survives));
    if (plan.confirm != Plan{}.confirm)
        json.strings("confirm", kind_names(plan.confirm, plan.confirm.empty() ? "none" : nullptr));
    return json.finish();
}

void use_default_file_systems(Plan& plan) {
    if (plan.states == 0U) return; // only sampled cuts are left
    plan.posix = plan.linux_only = true;
    // An image's entry point is the writer if there is a checker, and otherwise runs once.
    if (!plan.command.empty() || (plan.writer.empty() && plan.checker.empty()))
        plan.file_systems.clear();
}

Result<void> check_plan(const Plan& plan) {
    if (plan.test && (!plan.writer.empty() || !plan.setup.empty() || !plan.volumes.empty())) {
        return invalid(
            "--test takes no writer, setup or volumes: its fixture makes its files, in $TMPDIR");
    }
    if (!plan.command.empty() && !plan.writer.empty())
        return invalid("give a writer or a command that runs once, not both");
    if (plan.command.empty() && (plan.writer.empty() || plan.checker.empty())) {
        return invalid(
            "give a writer and a checker, in a file (-c) or as --writer and --checker; or "
            "a command after --; or a --test");
    }
    const auto is_inside = [](const std::string& glob) { return !glob.starts_with('/'); };
    if (std::ranges::any_of(plan.ignore, is_inside) && (!plan.checker.empty() || plan.test)) {
        return invalid(
            "a checker chooses its own files below {data}, so --ignore then takes only "
            "the full paths of files outside");
    }
    if (plan.write_accept && plan.accept.empty()) return invalid("--write-accept needs a file");
    if (!plan.posix && plan.file_systems.empty()) return invalid("give a file system");
    if (plan.states == 0U && (plan.posix || !plan.command.empty()))
        return invalid("--states 0 is only for a writer on a real file system");
    if (plan.states == 0U && !plan.survives.empty())
        return invalid("--survives needs the model's causes, which --states 0 lacks");
    const bool unjournalled = std::ranges::count(plan.file_systems, FileSystem::ext4_nojournal) > 0;
    if ((plan.promise == Promise::atomic || !plan.accept.empty()) &&
        (plan.states == 0U || unjournalled)) {
        return invalid("--promise atomic and --accept need the model's causes, which --states 0 "
                       "and ext4-nojournal lack");
    }
    if (!plan.command.empty() && plan.file_systems == std::vector{FileSystem::ext4_nojournal})
        return invalid("a command that runs once is tried on posix, ext4, xfs or btrfs");
    std::error_code ignored;
    if (!std::filesystem::is_directory(plan.directory, ignored))
        return invalid("the commands' directory " + plan.directory.string() + " does not exist");
    if (plan.cuts < plan.file_systems.size()) {
        return invalid(
            format_text("{} file systems need at least as many cuts", plan.file_systems.size()));
    }
    return {};
}

} // namespace promtact::powercut
