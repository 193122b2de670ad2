// SPDX-License-Identifier: Apache-2.0
// Copyright the Promtact authors
//
// How the plan's commands are started, on a real file system and on the POSIX model alike.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <promtact/base/os/process.hpp>
#include <promtact/powercut/plan.hpp>
#include <promtact/sandbox/machine.hpp>
#include <promtact/sandbox/root.hpp>
#include <promtact/sandbox/volumes.hpp>

#include "outside_internal.hpp"

namespace promtact::powercut {

/// The same in every run, so that it needs no quoting and a saved disk's absolute paths stay valid.
inline constexpr const char* work_directory = "/run/promtact-powercut";
/// The checker's input once a command that runs once has succeeded.
inline constexpr std::string_view success_line = "exit 0";

/// What {data} stands for, unless there are volumes.
std::filesystem::path data_directory();
/// Unpacks the plan's root, if it has one, and looks for the commands' programs there.
/// Errors: those of sandbox::Root::open(); not_found
Result<void> check_root(const Plan& plan);

/// What every boot of the machine starts from.
struct BootImage {
    std::shared_ptr<Outside> outside; // shared with the recorder, which may outlive this
    std::optional<sandbox::Root> root{};
    sandbox::HostFiles files{};
    std::optional<sandbox::Machine> base{}; // in the overlay's current mounts
    std::optional<sandbox::Account> account{};

    /// Views the mounts of the calling thread.
    static Result<BootImage> create(const Plan& plan, OutsideLedger& ledger);
    /// The machine has the host's files, with `layer` on top.
    Result<sandbox::Machine>
    boot(const Plan& plan, const netns::Fabric& fabric, const sandbox::Layer& layer);
};

/// Also names the log.
std::string name_of(Role role);
const Command& command_of(const Plan& plan, Role role);
/// Otherwise it starts in the plan's directory.
bool starts_in_data(const Plan& plan, const Command& command);

/// One start of a command. A checker or a control gets `lines` as input.
struct Start {
    Role role;
    std::uint64_t run = 0;
    std::string_view lines{};
};

struct PreparedCommand {
    process::Options options{};
    std::unique_ptr<sandbox::RootProgram> rooted{}; // null on the host
    std::vector<sandbox::Share> volumes{};          // on the host
    std::optional<sandbox::Account> account{};

    /// For the `inside` function of a sandbox, in this order. Each returns 0 or an errno.
    [[nodiscard]] int enter() const noexcept {
        return rooted ? rooted->enter() : sandbox::bind_shares(volumes);
    }
    [[nodiscard]] int exec() const noexcept {
        const int error = account ? account->become() : 0;
        return rooted && error == 0 ? rooted->exec() : error;
    }
    [[nodiscard]] Error explain(const Error& error) const {
        return rooted ? rooted->explain(error) : error;
    }
};

/// Writes {acks} and removes the previous log. `files` is how the caller reaches the directory
/// that the command sees as `work`.
Result<process::Options> command_options(
    const Plan& plan, const Start& start, const std::filesystem::path& files,
    const std::filesystem::path& work);
/// The same, on a machine.
Result<PreparedCommand> prepare_command(
    const Plan& plan, const Start& start, const std::filesystem::path& files,
    const sandbox::Machine& machine, const BootImage& base);

struct LogTail {
    std::string text{};
    bool shortened = false;

    /// Returns the text, after a remark if it is not the whole log.
    [[nodiscard]] std::string with_remark() const;
};
constexpr std::size_t tail_lines = 12;
/// The last lines, after the first few of the omitted ones that sound like errors.
LogTail tail_of(const std::filesystem::path& log, std::size_t lines_max);
/// The end of a log, after a remark if that is not all of it.
std::string last_lines(const std::filesystem::path& log, std::size_t lines_max = tail_lines);
/// Each line behind a bar.
std::string quoted_output(std::string_view output);
void replace_all(std::string& text, std::string_view name, const std::string& value);
std::uint64_t count_lines(std::string_view text);

/// Whether this is a shell's exit code for a command that is missing or not executable.
[[nodiscard]] inline bool could_not_run(std::optional<int> code) {
    const int value = code.value_or(0);
    return value == 126 || value == 127;
}
constexpr const char* checker_could_not_run =
    ", which means a command that is missing or not executable; correct the checker";

/// Resolves the volumes, and adds the image's. Without a writer or a command, the entry point is
/// the writer if there is a checker, and else the command. Errors: those of sandbox::Root::open()
/// and sandbox::Volumes::add()
Result<Plan> with_image(Plan plan);
/// Unset for root. Errors: not_found
Result<std::optional<sandbox::Account>>
account_of(const Plan& plan, const std::optional<sandbox::Root>& root);
/// Fills a new disk's empty directory, and syncs nothing. Requires: the plan has volumes
Result<void> seed_disk(const Plan& plan, const std::filesystem::path& directory);

} // namespace promtact::powercut
