// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
#include <algorithm>
#include <array>
#include <cctype>
#include <iterator>
#include <sstream>
#include <utility>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <promtact/base/atomic_file.hpp>
#include <promtact/base/bytes.hpp>
#include <promtact/base/text.hpp>

#include "commands_internal.hpp"

namespace promtact::powercut {
namespace {

std::vector<sandbox::Share> shares_of(const Plan& plan) {
    std::vector<sandbox::Share> all =
        sandbox::Volumes(plan.volumes).shares(data_directory() / "volumes");
    if (plan.root.empty()) return all;
    all.push_back({work_directory, work_directory, true});
    all.push_back({plan.directory, sandbox::root_scenario_directory, !plan.share.empty()});
    return all;
}

std::string read_part(const UniqueFd& file, off_t offset, off_t length) {
    std::string part(static_cast<std::size_t>(length), '\0');
    const ssize_t got = ::pread(file.get(), part.data(), part.size(), offset);
    part.resize(got > 0 ? static_cast<std::size_t>(got) : 0);
    return part;
}

bool sounds_like_an_error(std::string_view line) {
    constexpr std::array<std::string_view, 11> marks{
        "error",      "fatal",  "panic",  "panicked", "corrupt",  "corrupted",
        "corruption", "cannot", "failed", "signal",   "assertion"};
    std::string word;
    for (const char c : std::string(line) + ' ') {
        const auto byte = static_cast<unsigned char>(c);
        if (std::isalnum(byte) != 0 || c == '_' || c == '.' || c == '/') {
            word += static_cast<char>(std::tolower(byte));
            continue;
        }
        if (std::ranges::count(marks, strings::trimmed(word, ".")) > 0) return true;
        word.clear();
    }
    return false;
}

// A server names what is wrong first, and may then print pages of consequences.
std::string first_errors(std::string_view start) {
    constexpr int errors_max = 3;
    constexpr std::size_t line_bytes_max = 300;
    std::string text;
    int errors = 0;
    for (std::uint64_t number = 1; !start.empty() && errors < errors_max; ++number) {
        const std::string_view line = start.substr(0, start.find('\n'));
        start.remove_prefix(std::min(line.size() + 1, start.size()));
        if (!sounds_like_an_error(line)) continue;
        text += "line " + std::to_string(number) + ": ";
        text.append(line.substr(0, line_bytes_max)) += '\n';
        ++errors;
    }
    return errors == 0 ? text : text + "...\n";
}

// A shell costs a third of a small checker's crash state. As make does, this leaves it out of a
// command that is only a program's path and plain words.
void skip_shell(process::Options& options) {
    constexpr std::string_view plain =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789 /._-+:,=";
    const Command& argv = options.argv;
    if (argv.size() != 3 || argv[0] != "sh" || argv[1] != "-c" ||
        argv[2].find_first_not_of(plain) != std::string::npos) {
        return;
    }
    std::istringstream text(argv[2]);
    Command words(std::istream_iterator<std::string>(text), {});
    if (words.empty() || words[0].find('/') == std::string::npos ||
        words[0].find('=') != std::string::npos ||
        !process::find_program(options.directory / words[0])) {
        return;
    }
    options.argv = std::move(words);
    options.environment.push_back("PWD=" + options.directory.string());
}

// Paths survive a runner that captures output and closes descriptors.
std::vector<std::string> variables_of_test(Role role, const std::string& work) {
    const std::string disk = work + "/disk";
    if (role != Role::command) {
        return {"PROMTACT_DATA=" + disk + "/data", "PROMTACT_ACKED=" + work + "/acks"};
    }
    return {
        "TMPDIR=" + disk + "/tmp", "PROMTACT_READY=" + disk + "/ready",
        "PROMTACT_ACK=" + disk + "/ack", "PROMTACT_DONE=" + disk + "/done"};
}

} // namespace

void replace_all(std::string& text, std::string_view name, const std::string& value) {
    for (std::size_t at = 0; (at = text.find(name, at)) != std::string::npos; at += value.size())
        text.replace(at, name.size(), value);
}

std::string name_of(Role role) {
    return std::array{
        "setup", "writer", "checker", "command", "control"}[static_cast<std::size_t>(role)];
}

const Command& command_of(const Plan& plan, Role role) {
    const std::array commands{
        &plan.setup, &plan.writer, &plan.checker, &plan.command, &plan.checker};
    return *commands[static_cast<std::size_t>(role)];
}

bool starts_in_data(const Plan& plan, const Command& command) {
    const bool names_data = std::ranges::any_of(
        command, [](const std::string& word) { return word.find("{data}") != std::string::npos; });
    return !plan.command.empty() && !names_data && !plan.test;
}

std::filesystem::path data_directory() {
    return std::filesystem::path(work_directory) / "disk/data";
}

Result<void> check_root(const Plan& plan) {
    if (plan.root.empty()) return {};
    PROMTACT_TRY_ASSIGN(const sandbox::Root root, sandbox::Root::open(plan.root));
    for (const Command* command : {&plan.setup, &plan.writer, &plan.checker, &plan.command}) {
        if (command->empty() || command->front().find('{') != std::string::npos) continue;
        PROMTACT_TRY(root.check_program(command->front(), {}, plan.directory));
    }
    return {};
}

Result<BootImage> BootImage::create(const Plan& plan, OutsideLedger& ledger) {
    sandbox::HostFiles files{.used = {work_directory, plan.directory, "/tmp"}};
    for (const Command* command : {&plan.setup, &plan.writer, &plan.checker, &plan.command})
        files.words.insert(files.words.end(), command->begin(), command->end());
    sandbox::OverlayOptions view{.shared = {work_directory}, .bytes_max = plan.memory_bytes};
    for (const std::string& path : plan.share) {
        std::error_code missing; // where a failure is checked again
        const auto real = std::filesystem::canonical(plan.directory / path, missing);
        if (missing) continue;
        view.shared.push_back(real);
        files.used.push_back(real);
    }
    std::optional<sandbox::Root> root;
    std::optional<sandbox::Account> account;
    if (!plan.root.empty()) {
        PROMTACT_TRY_ASSIGN(root, sandbox::Root::open(plan.root));
        PROMTACT_TRY_ASSIGN(account, account_of(plan, root));
        if (account) root->environment.insert(root->environment.begin(), "HOME=" + account->home);
        ::mkdir(root_graft.c_str(), 0755);
        view.grafts[root_graft] = std::exchange(root->directory, root_graft);
        root->grafted = true;
    }
    // Shared with the recorder.
    return BootImage{
        std::make_shared<Outside>(view, ledger), std::move(root), std::move(files), {}, account};
}

Result<sandbox::Machine>
BootImage::boot(const Plan& plan, const netns::Fabric& fabric, const sandbox::Layer& layer) {
    const auto start = [&]() -> Result<sandbox::Machine> {
        PROMTACT_TRY_ASSIGN(sandbox::Machine machine, base->for_node(fabric, 1));
        if (root) PROMTACT_TRY(root->mount(machine, fabric.host(1), shares_of(plan)));
        const auto create = [&] { return sandbox::Volumes(plan.volumes).create_mount_points(); };
        if (!root && !plan.volumes.empty()) PROMTACT_TRY(machine.run(fabric.host(1), create));
        return machine;
    };
    const auto prepare = [&]() -> Result<void> {
        PROMTACT_TRY_ASSIGN(base, sandbox::Machine::for_clients(fabric, files));
        // Mount points are not the program's files.
        if (root || !plan.volumes.empty()) PROMTACT_TRY(start());
        return {};
    };
    PROMTACT_TRY(outside->boot(layer, prepare));
    return start();
}

Result<process::Options> command_options(
    const Plan& plan, const Start& start, const std::filesystem::path& files,
    const std::filesystem::path& work) {
    const Command& command = command_of(plan, start.role);
    const std::filesystem::path acks = files / "acks";
    const std::filesystem::path log = files / (name_of(start.role) + ".log");
    ::unlink(acks.c_str());
    const UniqueFd lines(::open(acks.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644));
    if (!lines) return Error::from_errno(errno, "create " + acks.string());
    PROMTACT_TRY(write_all(lines.get(), bytes_of(start.lines), acks.native()));
    ::fchmod(lines.get(), 0644);
    ::unlink(log.c_str());
    const bool in_data = starts_in_data(plan, command);
    const std::filesystem::path data =
        work / (plan.volumes.empty() ? "disk/data" : "disk/data/data");
    process::Options options{
        .argv = command,
        .directory = in_data ? data : plan.directory,
        .input = &command == &plan.checker ? acks : "/dev/null",
        .log = log};
    if (plan.test) options.environment = variables_of_test(start.role, work);
    for (std::string& word : options.argv) {
        replace_all(word, "{data}", data.string());
        replace_all(word, "{acks}", work / "acks");
        replace_all(word, "{run}", std::to_string(start.run));
    }
    // Replacing {seed} would change commands that have a ${seed} of their own.
    options.environment.push_back("PROMTACT_POWERCUT_SEED=" + std::to_string(plan.seed));
    if (start.role == Role::checker && plan.root.empty() && !in_data) skip_shell(options);
    if (options.argv[0].find('/') != std::string::npos)
        options.program = (plan.directory / options.argv[0]).string();
    return options;
}

Result<PreparedCommand> prepare_command(
    const Plan& plan, const Start& start, const std::filesystem::path& files,
    const sandbox::Machine& machine, const BootImage& base) {
    PROMTACT_TRY_ASSIGN(
        process::Options options, command_options(plan, start, files, work_directory));
    std::filesystem::path directory = options.directory;
    machine.place(options);
    options.directory.clear(); // it may exist only on the machine, which changes to it
    if (!base.root) return PreparedCommand{std::move(options), nullptr, shares_of(plan)};
    if (!starts_in_data(plan, command_of(plan, start.role)))
        directory = sandbox::root_scenario_directory;
    if (plan.as_image && (start.role == Role::writer || start.role == Role::command))
        directory = base.root->image.working_directory;
    auto rooted =
        std::make_unique<sandbox::RootProgram>(*base.root, options, shares_of(plan), directory);
    return PreparedCommand{std::move(options), std::move(rooted), {}, base.account};
}

LogTail tail_of(const std::filesystem::path& log, std::size_t lines_max) {
    const auto bytes_max = static_cast<off_t>(std::max<std::size_t>(8192, 256 * lines_max));
    const UniqueFd file(::open(log.c_str(), O_RDONLY | O_CLOEXEC));
    const off_t skipped = std::max<off_t>(::lseek(file.get(), 0, SEEK_END) - bytes_max, 0);
    const std::string tail = read_part(file, skipped, bytes_max);
    const std::string_view text = strings::trimmed(tail, "\r\n");
    std::size_t from = text.size();
    for (std::size_t breaks = 0; from > 0; --from)
        if (text[from - 1] == '\n' && ++breaks == lines_max) break;
    if (skipped == 0 && from == 0) return {std::string(text), false};
    constexpr off_t searched_bytes_max = 1 << 20;
    const off_t omitted = skipped + static_cast<off_t>(from);
    const std::string start = read_part(file, 0, std::min(omitted, searched_bytes_max));
    return {first_errors(start).append(text.substr(from)), true};
}

std::string LogTail::with_remark() const {
    return (shortened ? "(earlier lines are omitted)\n" : "") + text;
}

std::string last_lines(const std::filesystem::path& log, std::size_t lines_max) {
    return tail_of(log, lines_max).with_remark();
}

std::string quoted_output(std::string_view output) {
    std::string text;
    while (!output.empty()) {
        const std::string_view line = output.substr(0, output.find('\n'));
        text.append("  | ").append(line) += '\n';
        output.remove_prefix(std::min(line.size() + 1, output.size()));
    }
    return text;
}

std::uint64_t count_lines(std::string_view text) {
    return static_cast<std::uint64_t>(std::ranges::count(text, '\n'));
}

} // namespace promtact::powercut
