// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/json_reader.hpp>
#include <promtact/base/list_directory.hpp>
#include <promtact/base/private_files.hpp>
#include <promtact/base/read_file.hpp>
#include <promtact/base/saved_failure.hpp>

#include "report/saved_case_internal.hpp"

namespace promtact::durability {
namespace {

// A recheck runs neither the setup nor a command that runs once.
std::vector<std::string*> recheck_words(Plan& plan, bool with_writer) {
    std::vector<std::string*> words;
    for (Command* command : {&plan.checker, &plan.writer}) {
        for (std::string& word : *command)
            if (with_writer || command == &plan.checker) words.push_back(&word);
    }
    return words;
}

// The modes of the tested files are inside the image, so this does not change them.
void give_case_to_invoker(const std::filesystem::path& directory) {
    std::vector<std::filesystem::path> paths{directory};
    for (const std::string& name : list_directory(directory).value_or({}))
        paths.push_back(directory / name);
    make_private(paths);
}

} // namespace

Result<void> save_plan(Plan plan, const std::filesystem::path& directory) {
    const std::filesystem::path file = directory / "plan.json";
    PROMTACT_TRY(save_origin({file, plan.directory, recheck_words(plan, true)}));
    return write_file_atomic(file, to_json(plan));
}

Result<void> follow_case(Plan& plan, const std::filesystem::path& directory, bool with_writer) {
    std::string root = plan.root.string();
    std::vector<std::string*> words = recheck_words(plan, with_writer);
    words.push_back(&root);
    PROMTACT_TRY_ASSIGN(
        plan.directory,
        follow_move({directory / "plan.json", plan.directory, words, !root.empty()}));
    plan.root = root;
    return {};
}

Result<void> check_output(const std::filesystem::path& out) {
    std::error_code ignored;
    std::filesystem::path existing = std::filesystem::absolute(out, ignored);
    while (!std::filesystem::exists(std::filesystem::symlink_status(existing, ignored)) &&
           existing.has_relative_path())
        existing = existing.parent_path();
    if (std::filesystem::is_directory(existing, ignored) && ::access(existing.c_str(), W_OK) == 0)
        return {};
    return Error{
        Errc::invalid_argument, 0, "--out: " + existing.string() + " is not a writable directory"};
}

Result<std::filesystem::path> new_case_directory(const std::filesystem::path& out) {
    PROMTACT_TRY(create_invoker_directories(out));
    for (std::uint64_t number = 1;; ++number) {
        const std::filesystem::path directory = out / fmt::format("failure-{}", number);
        // An image holds files of any owner and mode, so no other user may read it at any time.
        if (::mkdir(directory.c_str(), 0700) == 0) {
            give_to_invoker(directory);
            return directory;
        }
        if (errno != EEXIST) return Error::from_errno(errno, "create " + directory.string());
    }
}

Result<void>
save_case(const Plan& plan, Rig& rig, const std::filesystem::path& out, Report& report) {
    PROMTACT_TRY_ASSIGN(const std::filesystem::path directory, new_case_directory(out));
    std::error_code ignored;
    Plan saved = plan;
    saved.file_systems = {rig.kind()};
    saved.posix = false;
    PROMTACT_TRY(rig.volume().save_image(directory / "disk.img"));
    PROMTACT_TRY(write_file_atomic(directory / "acks", rig.acknowledged));
    PROMTACT_TRY(save_plan(saved, directory));
    PROMTACT_TRY(save_outside(plan, rig.outside_at_cut(), directory));
    for (const char* role : {"writer", "checker"})
        std::filesystem::copy_file(log_of(role), directory / log_of(role).filename(), ignored);
    report.failure->directory = directory;
    return save_report(report);
}

Result<void> save_report(const Report& report) {
    const auto save = [](const Report& one,
                         const std::filesystem::path& directory) -> Result<void> {
        if (directory.empty()) return {};
        PROMTACT_TRY(write_file_atomic(directory / "report.json", to_json(one)));
        PROMTACT_TRY(write_file_atomic(directory / "report.html", to_html(one)));
        give_case_to_invoker(directory);
        return {};
    };
    if (report.failure) return save(report, report.failure->directory);
    for (const Finding& finding : report.causes) {
        Report one = report;
        one.causes = {finding};
        PROMTACT_TRY(save(one, finding.directory));
    }
    return {};
}

Result<Plan> load_case(const std::filesystem::path& directory) {
    return load_plan(directory / "plan.json");
}

Result<SavedCase> read_case(const std::filesystem::path& directory) {
    SavedCase saved{.image = directory / "disk.img"};
    PROMTACT_TRY_ASSIGN(saved.acknowledged, read_text_file(directory / "acks", Bytes{128U << 20}));
    const std::filesystem::path path = directory / "report.json";
    PROMTACT_TRY_ASSIGN(const std::string text, read_text_file(path, Bytes{32U << 20}));
    PROMTACT_TRY_ASSIGN(const JsonValue report, read_json(text, path.string()));
    const JsonValue* failure = report.find("failure");
    const JsonValue* run = failure != nullptr ? failure->find("run") : nullptr;
    if (run == nullptr || run->kind != JsonKind::integer)
        return Error{Errc::format, 0, path.string() + " is not the report of a failed power cut"};
    saved.run = run->integer;
    const auto is_zero = [&](std::string_view name) {
        const JsonValue* value = failure->find(name);
        return value != nullptr && value->kind == JsonKind::integer && value->integer == 0;
    };
    saved.was_cut = !is_zero("cut");
    saved.before_first_line = is_zero("acknowledged");
    const JsonValue* checked = failure->find("checked"); // older reports lack it
    saved.writer_came_first =
        checked != nullptr && checked->kind == JsonKind::boolean && !checked->truth;
    const JsonValue* files = report.find("outside_files");
    const JsonValue* total = report.find("outside_files_total");
    if (files != nullptr && total != nullptr && total->integer == files->children.size()) {
        saved.program_names.emplace();
        for (const JsonValue& file : files->children)
            saved.program_names->insert(std::filesystem::path(file.text).filename());
    }
    return saved;
}

} // namespace promtact::durability
